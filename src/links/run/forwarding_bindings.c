/* SPDX-License-Identifier: Apache-2.0 */
/* The tap is bound like this broker's subscribers, and the outbox like those of the other broker. */
#include "links/run/forwarding.h"

#include "base/mem.h"
#include "broker/ops/outbox_history.h"
#include "broker/session/deliver.h"
#include "broker/state/moved_queue.h"
#include "links/run/exchange_copies.h"
#include "links/run/host.h"
#include "links/run/queue_move.h"

#include <stdlib.h>

static const struct vhost_view *view_of(const struct forwarding *self)
{
    return catalog_view(self->bridge.plan.vhost);
}

static bool is_own_object(struct str name)
{
    return str_starts_with(name, STR(MIGRATION_NAME)) || migration_names_queue(name);
}

bool forwarding_is_common_queue(const struct forwarding *self, struct str name)
{
    const struct topology_object *there = topology_find(&self->remote.queues, name);
    const struct queue_record *here = view_find_queue(view_of(self), name);

    return here && there && !here->exclusive && !there->is_private &&
           !(here->auto_delete && there->is_auto_delete);
}

static bool has_common_destination(const struct forwarding *self,
                                   const struct topology_binding *binding)
{
    if (!binding->is_to_exchange)
        return forwarding_is_common_queue(self, binding->destination);
    return view_find_exchange(view_of(self), binding->destination) &&
           topology_find(&self->remote.exchanges, binding->destination);
}

/* With the other types, one more binding would change what the remaining ones get. */
static bool is_forwarded(const struct forwarding *self, const struct exchange *exchange)
{
    return exchange && exchange->type <= EXCHANGE_HEADERS && exchange->name.len > 0 &&
           !is_own_object(exchange->name) &&
           !str_starts_with(exchange->name, STR("amq.rabbitmq.")) &&
           topology_find(&self->remote.exchanges, exchange->name);
}

/* ---- collecting ---- */

/* Protocols keep options in a binding's arguments, but only a headers exchange routes by them. */
static void add_for_routing(struct binding_set *set, const struct exchange *exchange,
                            struct topology_binding binding)
{
    if (exchange->type != EXCHANGE_HEADERS)
        binding.arguments = STR("");
    binding_set_add(set, binding);
}

static struct topology_binding from_catalog(const struct binding *binding)
{
    return (struct topology_binding){.source = binding->source,
                                     .destination = binding->destination,
                                     .key = binding->routing_key,
                                     .arguments = binding->arguments,
                                     .is_to_exchange = binding->kind == DESTINATION_EXCHANGE};
}

static struct topology_binding redirected(struct topology_binding binding, struct str queue)
{
    binding.destination = queue;
    binding.routes_like = STR("");
    binding.is_to_exchange = false;
    return binding;
}

/* The other broker's copy of this common queue may expire during an outage. Ours is then a subscriber, and gets what
 * the tap has collected. That would repeat messages if the queue had consumers there, or still were a subscriber. */
static bool needs_spare_copies(const struct forwarding *self, struct str queue)
{
    const struct topology_object *there = topology_find(&self->remote.queues, queue);
    const struct setting *parameter;
    const struct bridge *shovel;

    if (self->stage != FORWARDING_RUNS || !there || !there->may_expire ||
        unbindings_lists_subscriber(&self->unbindings.routes, queue))
        return false;
    parameter = moved_queue_find_shovel(view_of(self), queue);
    if (!parameter)
        return false;
    shovel =
        host_find(self->bridge.host, shovel_id(self->bridge.plan.vhost->name, parameter->second));
    return shovel && queue_move_is_consumed_here(shovel);
}

static bool has_alternate(const struct forwarding *self, struct str name)
{
    const struct exchange *exchange = view_find_exchange(view_of(self), name);

    return exchange &&
           (exchange->has_alternate ||
            policy_alternate(&bridge_broker(&self->bridge)->policies, view_of(self), exchange).len >
                0);
}

/* If the queue is unbound there, the tap must not take the messages that are due to an alternate or a return. */
static void add_spare_bindings(const struct forwarding *self, const struct binding_set *listed,
                               struct binding_set *wanted)
{
    uint32_t count = wanted->count;

    for (uint32_t i = 0; i < count; i++) {
        const struct topology_binding binding = wanted->all[i];

        if (!binding.is_to_exchange && needs_spare_copies(self, binding.destination) &&
            binding_set_has(listed, &binding) && !has_alternate(self, binding.source))
            binding_set_add(wanted, redirected(binding, STR(FORWARDING_TAP)));
    }
    if (wanted->count > count)
        binding_set_sort(wanted);
}

/* Returns the bindings that the other broker needs in order to route for this one. */
static struct binding_set collect_local(const struct forwarding *self)
{
    struct binding_set set = {0};
    const struct exchange *exchange;
    struct hamt_iter exchanges;

    hamt_iter_init(&exchanges, &view_of(self)->exchanges);
    while (self->stage < FORWARDING_DRAINS_TAP && (exchange = view_next_exchange(&exchanges))) {
        const struct binding *next;
        struct hamt_iter bindings;
        if (!is_forwarded(self, exchange) && !exchange_copies_is_due(self, exchange))
            continue;
        hamt_iter_init(&bindings, &exchange->bindings_from);
        while ((next = view_next_binding(&bindings))) {
            struct topology_binding binding = from_catalog(next);
            if (!has_common_destination(self, &binding))
                binding = redirected(binding, STR(FORWARDING_TAP));
            if (!is_own_object(next->destination))
                add_for_routing(&set, exchange, binding);
        }
    }
    binding_set_sort(&set);
    return set;
}

static struct binding_set collect_remote(const struct forwarding *self)
{
    struct binding_set set = {0};

    for (uint32_t i = 0; i < self->remote.bindings.count; i++) {
        const struct topology_binding *binding = &self->remote.bindings.all[i];
        const struct exchange *exchange = view_find_exchange(view_of(self), binding->source);
        if (is_forwarded(self, exchange))
            add_for_routing(&set, exchange, *binding);
    }
    binding_set_sort(&set);
    return set;
}

static struct topology_binding as_in_history(const struct forwarding *self,
                                             struct topology_binding binding)
{
    const struct exchange *exchange = view_find_exchange(view_of(self), binding.source);

    binding.routes_like = outbox_history_model(exchange);
    if (!exchange || exchange->type != EXCHANGE_HEADERS)
        binding.arguments = STR("");
    return binding;
}

static void add_for_history(const struct forwarding *self, struct binding_set *set,
                            struct topology_binding binding)
{
    if (!is_own_object(binding.source))
        binding_set_add(set, as_in_history(self, binding));
}

/* Between common objects, the bindings of the other broker count. This also sets `has_local_detour`. */
static struct binding_set collect_both(struct forwarding *self)
{
    struct binding_set set = {0};
    const struct exchange *exchange;
    struct hamt_iter exchanges;

    for (uint32_t i = 0; i < self->remote.bindings.count; i++)
        add_for_history(self, &set, self->remote.bindings.all[i]);
    self->has_local_detour = false;
    hamt_iter_init(&exchanges, &view_of(self)->exchanges);
    while ((exchange = view_next_exchange(&exchanges))) {
        bool is_only_here = !topology_find(&self->remote.exchanges, exchange->name);
        const struct binding *next;
        struct hamt_iter bindings;

        hamt_iter_init(&bindings, &exchange->bindings_from);
        while ((next = view_next_binding(&bindings))) {
            const struct topology_binding binding = from_catalog(next);
            bool is_common = has_common_destination(self, &binding);
            if (is_own_object(binding.destination) || (is_common && !is_only_here))
                continue;
            add_for_history(self, &set, binding);
            self->has_local_detour |= is_common && exchange->bindings_to.count > 0;
        }
    }
    binding_set_sort(&set);
    return set;
}

struct binding_set forwarding_collect_here(const struct forwarding *self)
{
    struct binding_set set = {0};
    const struct exchange *exchange;
    struct hamt_iter exchanges;

    hamt_iter_init(&exchanges, &view_of(self)->exchanges);
    while ((exchange = view_next_exchange(&exchanges))) {
        const struct binding *next;
        struct hamt_iter bindings;

        hamt_iter_init(&bindings, &exchange->bindings_from);
        while ((next = view_next_binding(&bindings)))
            if (!is_own_object(next->destination))
                add_for_history(self, &set, from_catalog(next));
    }
    binding_set_sort(&set);
    return set;
}

/* ---- asking ---- */

static void on_remote_bound(void *context, const struct end_reply *reply)
{
    forwarding_of(context)->remote_binds--;
    forwarding_note_reply(context, reply);
}

static void bind_at(struct forwarding *self, struct end *end,
                    const struct topology_binding *binding)
{
    const struct amqp_queue_bind to_queue = {.queue = binding->destination,
                                             .exchange = binding->source,
                                             .routing_key = binding->key,
                                             .arguments = binding->arguments};
    const struct amqp_exchange_bind to_exchange = {.destination = binding->destination,
                                                   .source = binding->source,
                                                   .routing_key = binding->key,
                                                   .arguments = binding->arguments};
    end_replied *then = end == self->bridge.mover.source ? on_remote_bound : forwarding_note_reply;

    self->remote_binds += then == on_remote_bound;
    if (then == on_remote_bound)
        exchange_copies_make_there(self, binding->source);
    if (binding->is_to_exchange)
        end_try(end, AMQP_EXCHANGE_BIND, &to_exchange, then);
    else
        end_try(end, AMQP_QUEUE_BIND, &to_queue, then);
}

static void declare_again(struct end *end, const struct exchange *exchange)
{
    const struct amqp_exchange_declare request = {
        .exchange = exchange->name,
        .type = str_from_c(exchange_type_name(exchange->type)),
        .durable = exchange->durable,
        .auto_delete = true,
        .internal = exchange->internal,
        .arguments = exchange->arguments};

    end_try(end, AMQP_EXCHANGE_DECLARE, &request, NULL);
}

/* An auto-delete exchange goes with its last subscriber, but must outlive the end of the forwarding. */
static void unbind_at(struct forwarding *self, struct end *end,
                      const struct topology_binding *binding)
{
    const struct exchange *exchange = view_find_exchange(view_of(self), binding->source);
    const struct amqp_queue_unbind request = {.queue = binding->destination,
                                              .exchange = binding->source,
                                              .routing_key = binding->key,
                                              .arguments = binding->arguments};

    end_try(end, AMQP_QUEUE_UNBIND, &request, forwarding_note_reply);
    if (self->stage != FORWARDING_RUNS && exchange && exchange->auto_delete &&
        !exchange_copies_is_copy(self, end, exchange))
        declare_again(end, exchange);
}

/* ---- the other broker ---- */

static bool is_of_tap(const struct topology_binding *binding)
{
    return str_equals(binding->destination, STR(FORWARDING_TAP));
}

static void unbind_tap(struct forwarding *self, const struct binding_set *bound,
                       const struct binding_set *wanted)
{
    for (uint32_t i = 0; i < bound->count; i++) {
        if (!is_of_tap(&bound->all[i]) || binding_set_has(wanted, &bound->all[i]))
            continue;
        tap_strays_note_unbind(&self->strays, &bound->all[i]);
        unbind_at(self, self->bridge.mover.source, &bound->all[i]);
    }
}

/* If the last step restored a deleted binding, the messages that have missed its queue would seem to have arrived. */
static bool stays_deleted(const struct forwarding *self, const struct topology_binding *binding)
{
    const struct topology_binding known = as_in_history(self, *binding);

    return self->stage != FORWARDING_RUNS && binding_set_has(&self->history, &known);
}

/* A common queue's binding is the application's own. It is passed on once for each witness, and never removed. */
static void mirror(struct forwarding *self, const struct binding_set *listed, bool is_listing_new)
{
    struct binding_set wanted;

    unbindings_update(self);
    wanted = collect_local(self);
    add_spare_bindings(self, listed, &wanted);
    self->mirrored_version = view_of(self)->version;
    witnesses_update(self, is_listing_new);
    for (uint32_t i = 0; i < wanted.count; i++) {
        const struct topology_binding *binding = &wanted.all[i];
        bool is_new = !binding_set_has(&self->mirrored, binding);
        bool is_missing = !binding_set_has(listed, binding);
        bool is_due = is_of_tap(binding) ? is_new || (is_missing && is_listing_new)
                                         : is_new && is_missing && !stays_deleted(self, binding);
        /* The set has dropped or widened a binding's arguments, so repeating one that has any would add a second. */
        bool is_plain =
            binding->arguments.len == 0 && binding_set_has(&self->remote.bindings, binding);
        bool may_repeat = !binding->is_to_exchange && (is_missing || is_plain);
        if (is_due || (may_repeat && witnesses_is_new(self, binding->destination)))
            bind_at(self, self->bridge.mover.source, binding);
    }
    unbind_tap(self, &self->mirrored, &wanted);
    if (is_listing_new)
        unbind_tap(self, &self->remote.bindings, &wanted);
    binding_set_clear(&self->mirrored);
    self->mirrored = wanted;
}

/* A binding may be deleted again before the next snapshot, so its record does not wait for that. */
static void record_changes(struct forwarding *self)
{
    struct binding_set before = self->recorded;
    struct binding_set records = {0};

    forwarding_record_subscribers(self, &records);
    binding_set_sort(&records);
    for (uint32_t i = 0; i < records.count; i++)
        if (!binding_set_has(&before, &records.all[i]))
            bind_at(self, self->bridge.mover.destination, &records.all[i]);
    self->recorded = records;
    binding_set_clear(&before);
}

void forwarding_mirror_changes(struct forwarding *self)
{
    struct binding_set listed;

    if (self->stage == FORWARDING_STARTS || self->mirrored_version == view_of(self)->version)
        return;
    listed = collect_remote(self);
    mirror(self, &listed, false);
    record_changes(self);
    binding_set_clear(&listed);
}

/* ---- this broker ---- */

static void add_name(struct binding_set *set, struct str list, struct str name)
{
    binding_set_add(set, (struct topology_binding){.source = list,
                                                   .destination = STR(OUTBOX_QUEUE),
                                                   .key = name,
                                                   .arguments = STR("")});
}

static void want_for_copies(struct forwarding *self, struct binding_set *set)
{
    for (uint32_t i = 0; i < self->remote.bindings.count; i++) {
        const struct topology_binding *binding = &self->remote.bindings.all[i];
        if (is_own_object(binding->source) || is_own_object(binding->destination) ||
            !exchange_copies_make_here(self, binding))
            continue;
        binding_set_add(set, redirected(*binding, STR(OUTBOX_QUEUE)));
        add_name(set, STR(OUTBOX_COMMON_EXCHANGES), binding->source);
    }
}

static void want_for_outbox(struct forwarding *self, const struct binding_set *listed,
                            struct binding_set *set)
{
    const struct topology *remote = &self->remote;

    want_for_copies(self, set);
    for (uint32_t i = 0; i < listed->count; i++)
        if (!is_own_object(listed->all[i].destination) &&
            !binding_set_has(&self->mirrored, &listed->all[i]))
            binding_set_add(set, redirected(listed->all[i], STR(OUTBOX_QUEUE)));
    for (uint32_t i = 0; i < self->history.count; i++) {
        const struct topology_binding *binding = &self->history.all[i];
        if (topology_is_down(remote, binding->destination) &&
            !is_own_object(binding->destination) && !has_common_destination(self, binding) &&
            is_forwarded(self, view_find_exchange(view_of(self), binding->source)))
            binding_set_add(set, redirected(*binding, STR(OUTBOX_QUEUE)));
    }
    for (size_t i = 0; i < remote->queues.count; i++) {
        struct str name = remote->queues.all[i].name;
        if (!is_own_object(name) && !view_find_queue(view_of(self), name))
            add_name(set, STR(OUTBOX_REMOTE_QUEUES), name);
    }
    for (size_t i = 0; i < remote->exchanges.count; i++) {
        const struct topology_object *exchange = &remote->exchanges.all[i];
        if (!exchange->is_private &&
            is_forwarded(self, view_find_exchange(view_of(self), exchange->name)))
            add_name(set, STR(OUTBOX_COMMON_EXCHANGES), exchange->name);
    }
}

static struct binding_set collect_outbox(const struct vhost_view *view)
{
    const struct queue_record *outbox = view_find_queue(view, STR(OUTBOX_QUEUE));
    struct binding_set set = {0};
    const struct binding *binding;
    struct hamt_iter iter;

    if (!outbox)
        return set;
    hamt_iter_init(&iter, &outbox->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        binding_set_add(&set, from_catalog(binding));
    binding_set_sort(&set);
    return set;
}

/* A caller's queue may be newer than the snapshot. */
static bool is_of_recent_caller(const struct forwarding *self,
                                const struct topology_binding *binding)
{
    return str_equals(binding->source, STR(OUTBOX_REMOTE_QUEUES)) &&
           forwarding_knows_caller(self, binding->key);
}

void forwarding_reconcile(struct forwarding *self)
{
    struct end *here = self->bridge.mover.destination;
    struct binding_set listed = collect_remote(self);
    struct binding_set bound = collect_outbox(view_of(self));
    struct binding_set wanted = {0};

    forwarding_recall_down_queues(self, &bound);
    forwarding_update_history(self, collect_both(self), &bound, &wanted);
    mirror(self, &listed, true);
    if (self->stage == FORWARDING_RUNS)
        want_for_outbox(self, &listed, &wanted);
    binding_set_sort(&wanted);
    for (uint32_t i = 0; i < wanted.count; i++)
        if (!binding_set_has(&bound, &wanted.all[i]))
            bind_at(self, here, &wanted.all[i]);
    for (uint32_t i = 0; i < bound.count; i++)
        if (!binding_set_has(&wanted, &bound.all[i]) && !is_of_recent_caller(self, &bound.all[i]))
            unbind_at(self, here, &bound.all[i]);
    binding_set_clear(&listed);
    binding_set_clear(&bound);
    binding_set_clear(&self->recorded);
    self->recorded = wanted;
}

/* ---- where the other broker routes a message ---- */

static int compare_targets(const void *left, const void *right)
{
    const struct topology_target *a = left;
    const struct topology_target *b = right;
    int order = str_compare(a->name, b->name);

    return order != 0 ? order : b->is_certain - a->is_certain;
}

struct topology_targets forwarding_find_queues(const struct forwarding *forwarding,
                                               const struct topology *topology,
                                               const struct message_draft *draft,
                                               bool doubts_dead_ends)
{
    struct publication publication;

    if (!forwarding_read_address(draft, &publication))
        return (struct topology_targets){0};
    return forwarding_route_in(forwarding, topology, &publication, doubts_dead_ends);
}

struct topology_targets forwarding_route_in(const struct forwarding *forwarding,
                                            const struct topology *topology,
                                            const struct publication *publication,
                                            bool doubts_dead_ends)
{
    struct topology_question question = {.view = catalog_view(forwarding->bridge.plan.vhost),
                                         .policies = &bridge_broker(&forwarding->bridge)->policies,
                                         .exchange = publication->exchange,
                                         .doubts_dead_ends = doubts_dead_ends};
    struct topology_targets queues = {0};
    struct refusal refusal;
    uint32_t kept = 0;

    if (publication_input(publication, &question.input, &refusal) != 0)
        return queues;
    topology_route(topology, &question, &queues);
    mem_free((void *)(uintptr_t)question.input.more_keys);
    if (queues.count > 0)
        qsort(queues.all, queues.count, sizeof *queues.all, compare_targets);
    for (uint32_t i = 0; i < queues.count; i++) {
        struct topology_target queue = queues.all[i];
        if (kept == 0 || !str_equals(queues.all[kept - 1].name, queue.name))
            queues.all[kept++] = queue;
    }
    queues.count = kept;
    return queues;
}
