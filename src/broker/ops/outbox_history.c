/* SPDX-License-Identifier: Apache-2.0 */
/* A running forwarding has made most records already. This file makes those that it has missed. */
#include "broker/ops/outbox_history.h"

#include "base/mem.h"
#include "broker/metadata/propose.h"
#include "broker/session/outbox.h"
#include "core/table.h"

/* A record has this many bytes at most, without the binding's own arguments. */
#define RECORD_BYTES 1024U
/* Auto-delete exchanges may be bound in a circle. */
#define CASCADE_DEPTH_MAX 32U

struct str outbox_history_model(const struct exchange *source)
{
    static const char *const built_in[] = {[EXCHANGE_DIRECT] = "amq.direct",
                                           [EXCHANGE_FANOUT] = "amq.fanout",
                                           [EXCHANGE_TOPIC] = "amq.topic",
                                           [EXCHANGE_HEADERS] = "amq.headers"};

    return str_from_c(source && source->type <= EXCHANGE_HEADERS ? built_in[source->type] : "");
}

struct str outbox_history_describe(const struct catalog_binding *binding, struct str model)
{
    size_t room = RECORD_BYTES + binding->arguments.len;
    struct writer w = writer_of(mem_alloc(room), room);

    table_put_table(&w, STR("arguments"), binding->arguments);
    table_put_longstr(&w, STR("key"), binding->routing_key);
    table_put_longstr(&w, STR("routes-like"), model);
    table_put_longstr(&w, STR("source"), binding->source);
    table_put_bool(&w, STR("to-exchange"), binding->kind == DESTINATION_EXCHANGE);
    return str_of(w.start, writer_len(&w));
}

static void on_recorded(struct operation *operation, struct broker_shard *here,
                        const struct catalog_result *result)
{
    (void)result;
    operation_return(operation, here);
}

/* This changes only the history and the outbox, so callers may be walking over the bindings of another exchange. */
static void record(struct broker_shard *here, struct vhost *vhost, const struct exchange *source,
                   const struct binding *binding)
{
    const struct catalog_binding deleted = {
        .source = binding->source,
        .kind = binding->kind,
        .routing_key = binding->routing_key,
        .arguments = source->type == EXCHANGE_HEADERS ? binding->arguments : STR("")};
    struct str arguments = outbox_history_describe(&deleted, outbox_history_model(source));
    struct catalog_command command = {.kind = CATALOG_BIND,
                                      .vhost = vhost->name,
                                      .vhost_incarnation = vhost->incarnation,
                                      .binding = {.source = STR(OUTBOX_HISTORY),
                                                  .kind = DESTINATION_QUEUE,
                                                  .destination = STR(OUTBOX_QUEUE),
                                                  .routing_key = binding->destination,
                                                  .arguments = arguments}};

    if (!catalog_find_binding(here->node->catalog, vhost, &command.binding))
        catalog_propose(operation_new(here, &(struct operation){0}, sizeof(struct operation), 0),
                        here, &command, on_recorded);
    str_free(arguments);
}

/* An auto-delete exchange goes with its last binding, and takes along the bindings that lead to it. */
static void record_cascade(struct broker_shard *here, struct vhost *vhost,
                           const struct binding *binding, unsigned depth)
{
    const struct exchange *source =
        view_find_exchange(catalog_working_view(vhost), binding->source);
    struct hamt_iter iter;

    if (str_starts_with(binding->source, STR(MIGRATION_NAME)) ||
        str_equals(binding->destination, STR(OUTBOX_QUEUE)))
        return;
    record(here, vhost, source, binding);
    if (!source->auto_delete || source->bindings_from.count > 1 || depth == CASCADE_DEPTH_MAX)
        return;
    hamt_iter_init(&iter, &source->bindings_to);
    while ((binding = view_next_binding_to(catalog_working_view(vhost), &iter)))
        record_cascade(here, vhost, binding, depth + 1);
}

static bool has_forwarding(const struct vhost *vhost)
{
    const struct vhost_view *view = catalog_working_view(vhost);

    return view->has_outbox && outbox_parameter(view).len > 0;
}

void outbox_history_note_unbind(struct broker_shard *here, struct vhost *vhost,
                                const struct catalog_binding *unbind)
{
    const struct binding *binding =
        has_forwarding(vhost) ? catalog_find_binding(here->node->catalog, vhost, unbind) : NULL;

    if (binding)
        record_cascade(here, vhost, binding, 0);
}

void outbox_history_note_exchange(struct broker_shard *here, struct vhost *vhost, struct str name)
{
    const struct exchange *exchange = view_find_exchange(catalog_working_view(vhost), name);
    const struct binding *binding;
    struct hamt_iter iter;

    if (!exchange || !has_forwarding(vhost) || str_starts_with(name, STR(MIGRATION_NAME)))
        return;
    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter)))
        record_cascade(here, vhost, binding, 0);
    hamt_iter_init(&iter, &exchange->bindings_to);
    while ((binding = view_next_binding_to(catalog_working_view(vhost), &iter)))
        record_cascade(here, vhost, binding, 0);
}
