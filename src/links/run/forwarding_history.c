/* SPDX-License-Identifier: Apache-2.0 */
/* A message in the outbox is owed to the queues that were bound when it was published. So a forwarding remembers a
 * deleted binding until the outbox has caught up. To survive a restart, each binding of both brokers has a record in
 * the catalog: a binding from OUTBOX_HISTORY to the outbox. So has the node of each durable classic queue, and
 * each subscriber of this broker (unbindings.h). */
#include "base/mem.h"
#include "broker/ops/outbox_history.h"
#include "links/run/forwarding.h"

/* The record of a queue's node has this many bytes at most. */
#define RECORD_BYTES 1024U

static void add_record(struct binding_set *records, struct str name, struct str table)
{
    binding_set_add(records, (struct topology_binding){.source = STR(OUTBOX_HISTORY),
                                                       .destination = STR(OUTBOX_QUEUE),
                                                       .key = name,
                                                       .arguments = table});
}

/* ---- the nodes of queues ---- */

static void write_homes(const struct topology *remote, struct binding_set *records)
{
    for (size_t i = 0; remote->nodes.count > 1 && i < remote->queues.count; i++) {
        const struct topology_object *queue = &remote->queues.all[i];
        uint8_t bytes[RECORD_BYTES];
        struct writer w = writer_of(bytes, sizeof bytes);

        table_put_longstr(&w, STR("home"), queue->home);
        if (queue->is_classic && queue->home.len > 0 && !w.failed)
            add_record(records, queue->name, writer_text(&w));
    }
}

void forwarding_recall_down_queues(struct forwarding *self, const struct binding_set *bound)
{
    struct topology *remote = &self->remote;
    struct topology_objects hidden = {.all = mem_alloc((bound->count + 1) * sizeof *hidden.all)};

    for (uint32_t i = 0; i < bound->count; i++) {
        const struct topology_binding *record = &bound->all[i];
        const struct topology_object *node =
            topology_find(&remote->nodes, definition_text(record->arguments, "home", STR("")));

        if (node && node->is_down && str_equals(record->source, STR(OUTBOX_HISTORY)) &&
            !topology_find(&remote->queues, record->key))
            hidden.all[hidden.count++] =
                (struct topology_object){.name = arena_copy(&remote->arena, record->key),
                                         .home = node->name,
                                         .is_classic = true,
                                         .is_down = true};
    }
    topology_add_down_queues(remote, &hidden);
    mem_free(hidden.all);
}

/* ---- bindings ---- */

static void write_record(struct binding_set *records, const struct topology_binding *binding)
{
    const struct catalog_binding described = {.source = binding->source,
                                              .kind = binding->is_to_exchange ? DESTINATION_EXCHANGE
                                                                              : DESTINATION_QUEUE,
                                              .routing_key = binding->key,
                                              .arguments = binding->arguments};
    struct str table = outbox_history_describe(&described, binding->routes_like);

    add_record(records, binding->destination, table);
    str_free(table);
}

static bool read_record(const struct topology_binding *record, struct topology_binding *out)
{
    struct table_value arguments;

    if (!str_equals(record->source, STR(OUTBOX_HISTORY)) ||
        !table_find(record->arguments, STR("arguments"), &arguments) || arguments.tag != 'F')
        return false;
    *out = (struct topology_binding){
        .source = definition_text(record->arguments, "source", STR("")),
        .destination = record->key,
        .key = definition_text(record->arguments, "key", STR("")),
        .arguments = arguments.bytes,
        .routes_like = definition_text(record->arguments, "routes-like", STR("")),
        .is_to_exchange = table_is_true(record->arguments, STR("to-exchange")),
    };
    return out->source.len <= UINT8_MAX && out->key.len <= UINT8_MAX &&
           out->routes_like.len <= UINT8_MAX;
}

static void add_if_deleted(const struct forwarding *self, const struct binding_set *current,
                           const struct topology_binding *binding, struct binding_set *deleted)
{
    if (binding->source.len > 0 && !binding_set_has(current, binding) &&
        (binding->is_to_exchange || topology_find(&self->remote.queues, binding->destination) ||
         view_find_queue(catalog_view(self->bridge.plan.vhost), binding->destination)))
        binding_set_add(deleted, *binding);
}

void forwarding_record_subscribers(const struct forwarding *self, struct binding_set *records)
{
    const struct unbindings *unbindings = &self->unbindings;
    const struct binding_set *all =
        unbindings->deleted.count > 0 ? &unbindings->routes : &unbindings->current;

    for (uint32_t i = 0; i < all->count; i++)
        if (all->all[i].is_to_exchange
                ? !topology_find(&self->remote.exchanges, all->all[i].destination)
                : unbindings_lists_subscriber(all, all->all[i].destination))
            write_record(records, &all->all[i]);
}

void forwarding_update_history(struct forwarding *self, struct binding_set current,
                               const struct binding_set *bound, struct binding_set *wanted)
{
    bool keeps_deleted = forwarding_has_old_messages(self);
    struct binding_set deleted = {0};
    bool keeps_records = forwarding_has_fenced_messages(self);
    struct binding_set recalled = {0};
    struct topology_binding recorded;

    for (uint32_t i = 0; i < bound->count; i++) {
        if (!read_record(&bound->all[i], &recorded))
            continue;
        add_if_deleted(self, &current, &recorded, &deleted);
        if (!recorded.is_to_exchange || !binding_set_has(&current, &recorded))
            binding_set_add(&recalled, recorded);
        if (keeps_records)
            binding_set_add(wanted, bound->all[i]);
    }
    unbindings_recall(self, &recalled);
    binding_set_clear(&recalled);
    forwarding_record_subscribers(self, wanted);
    for (uint32_t i = 0; keeps_deleted && i < self->history.count; i++)
        add_if_deleted(self, &current, &self->history.all[i], &deleted);
    if (!self->bridge.mover.source->is_tokkimq)
        write_homes(&self->remote, wanted);
    for (uint32_t i = 0; i < current.count; i++)
        write_record(wanted, &current.all[i]);
    for (uint32_t i = 0; i < deleted.count; i++) {
        /* A queue that only the other broker has unbound is still owed what is published here. */
        bool is_bound_here = binding_set_has(&self->unbindings.current, &deleted.all[i]);

        self->has_local_detour |= is_bound_here;
        binding_set_add(&current, deleted.all[i]);
        /* RabbitMQ may not list the bindings of a queue that is down. */
        if (keeps_deleted || is_bound_here ||
            binding_set_has(&self->unbindings.routes, &deleted.all[i]) ||
            topology_is_down(&self->remote, deleted.all[i].destination))
            write_record(wanted, &deleted.all[i]);
    }
    binding_set_sort(&current);
    binding_set_clear(&self->history);
    self->history = current;
    binding_set_clear(&deleted);
}
