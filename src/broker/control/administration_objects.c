/* SPDX-License-Identifier: Apache-2.0 */
/* An administrator's changes of queues, exchanges and bindings are the requests that clients make, without a client. */
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/control/super_stream.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "core/table.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 30000U

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct change_call {
    struct call call;
    bool is_tool; /* it may do everything */
    struct identity identity;
    struct str vhost;
    struct object_change change;
    uint64_t dropped;
    struct refusal refusal;
    char text[];
};

static void free_call(struct change_call *ask)
{
    identity_fini(&ask->identity);
    mem_free(ask);
}

static void on_given_up(struct call *call)
{
    free_call(CONTAINER_OF(call, struct change_call, call));
}

/* ---- answers ---- */

static void end(struct operation *operation, uint64_t dropped)
{
    struct change_call *ask = operation->context;

    ask->dropped = dropped;
    ask->refusal = operation->refusal;
    call_end(&ask->call, operation->refusal.code == 0 ? 0 : ERR_REFUSED);
}

static void on_changed(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    end(operation, 0);
}

static void on_purged(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    end(operation, CONTAINER_OF(operation, struct queue_purge, operation)->message_count);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    end(operation, CONTAINER_OF(operation, struct queue_delete, operation)->message_count);
}

/* ---- requests ---- */

static struct operation operation_of(struct change_call *ask, operation_step done)
{
    return (struct operation){
        .by = {.identity = ask->is_tool ? NULL : &ask->identity, .name = TOOL_NAME},
        .done = done,
        .context = ask};
}

static void change_queue(struct change_call *ask, struct broker_shard *here, struct vhost *vhost)
{
    const struct object_change *change = &ask->change;

    if (change->kind == QUEUE_DECLARE)
        queue_declare_start(here,
                            &(struct queue_declare){.operation = operation_of(ask, on_changed),
                                                    .vhost = vhost,
                                                    .name = change->name,
                                                    .arguments = change->arguments,
                                                    .durable = change->durable,
                                                    .auto_delete = change->auto_delete,
                                                    .is_restored = change->is_restored,
                                                    .place_here = change->is_placed});
    else if (change->kind == QUEUE_DELETE)
        queue_delete_start(here, &(struct queue_delete){.operation = operation_of(ask, on_deleted),
                                                        .vhost = vhost,
                                                        .name = change->name,
                                                        .if_unused = change->if_unused,
                                                        .if_empty = change->if_empty,
                                                        .ignores_owner = ask->is_tool});
    else
        queue_purge_start(here, &(struct queue_purge){.operation = operation_of(ask, on_purged),
                                                      .vhost = vhost,
                                                      .name = change->name,
                                                      .ignores_owner = ask->is_tool});
}

static void change_exchange(struct change_call *ask, struct broker_shard *here, struct vhost *vhost)
{
    const struct object_change *change = &ask->change;

    if (change->kind == EXCHANGE_DECLARE)
        exchange_declare_start(
            here, &(struct exchange_declare){.operation = operation_of(ask, on_changed),
                                             .vhost = vhost,
                                             .name = change->name,
                                             .type = change->type,
                                             .arguments = change->arguments,
                                             .durable = change->durable,
                                             .auto_delete = change->auto_delete,
                                             .internal = change->internal});
    else
        exchange_delete_start(here,
                              &(struct exchange_delete){.operation = operation_of(ask, on_changed),
                                                        .vhost = vhost,
                                                        .name = change->name,
                                                        .if_unused = change->if_unused});
}

static void change_binding(struct change_call *ask, struct broker_shard *here, struct vhost *vhost)
{
    const struct object_change *change = &ask->change;

    bind_start(here, &(struct bind){.operation = operation_of(ask, on_changed),
                                    .vhost = vhost,
                                    .source = change->source,
                                    .destination = change->name,
                                    .routing_key = change->routing_key,
                                    .arguments = change->arguments,
                                    .is_to_exchange = change->is_to_exchange,
                                    .is_unbind = change->kind == UNBIND});
}

static void change_super_stream(struct change_call *ask, struct broker_shard *here,
                                struct vhost *vhost)
{
    const struct object_change *change = &ask->change;
    struct super_stream_change request = {.operation = operation_of(ask, on_changed),
                                          .vhost = vhost,
                                          .name = change->name,
                                          .arguments = change->arguments};
    struct partitions *partitions = &request.partitions;
    struct table_iter iter;
    struct table_value key;
    struct str stream;

    partitions->all = mem_alloc((table_count(change->partitions) + 1) * sizeof *partitions->all);
    table_iter_init(&iter, change->partitions);
    for (; table_next(&iter, &stream, &key); partitions->count++)
        partitions->all[partitions->count] =
            (struct partition){stream, key.bytes, partitions->count};
    if (change->kind == SUPER_STREAM_CREATE)
        super_stream_create_start(here, &request);
    else
        super_stream_delete_start(here, &request);
    mem_free(partitions->all);
}

static void start(struct call *call, struct shard *shard)
{
    struct change_call *ask = CONTAINER_OF(call, struct change_call, call);
    struct broker_shard *here = broker_of(shard);
    struct vhost *vhost = catalog_find_vhost(here->node->catalog, ask->vhost);

    if (!vhost) {
        call_end(&ask->call, ERR_NOT_FOUND);
        return;
    }
    switch (ask->change.kind) {
    case QUEUE_DECLARE:
    case QUEUE_DELETE:
    case QUEUE_PURGE:
        change_queue(ask, here, vhost);
        return;
    case EXCHANGE_DECLARE:
    case EXCHANGE_DELETE:
        change_exchange(ask, here, vhost);
        return;
    case BIND:
    case UNBIND:
        change_binding(ask, here, vhost);
        return;
    case SUPER_STREAM_CREATE:
    case SUPER_STREAM_DELETE:
        change_super_stream(ask, here, vhost);
        return;
    }
}

/* ---- asking ---- */

static struct change_call *make_call(const struct identity *by, struct str vhost,
                                     const struct object_change *change)
{
    size_t len = vhost.len + change->name.len + change->source.len + change->type.len +
                 change->routing_key.len + change->arguments.len + change->partitions.len;
    struct change_call *ask = mem_alloc_zero(sizeof *ask + len);
    char *at = ask->text;

    ask->call.ended = on_given_up;
    ask->is_tool = !by;
    if (by)
        ask->identity = identity_copy(by);
    ask->change = *change;
    ask->vhost = str_place(vhost, &at);
    ask->change.name = str_place(change->name, &at);
    ask->change.source = str_place(change->source, &at);
    ask->change.type = str_place(change->type, &at);
    ask->change.routing_key = str_place(change->routing_key, &at);
    ask->change.arguments = str_place(change->arguments, &at);
    ask->change.partitions = str_place(change->partitions, &at);
    return ask;
}

int objects_change(struct node *node, const struct identity *by, struct str vhost,
                   const struct object_change *change, uint64_t *dropped, struct refusal *refusal)
{
    struct change_call *ask = make_call(by, vhost, change);
    int rc = call_wait(&ask->call,
                       node->shards->shards[change->is_placed ? change->shard : CATALOG_SHARD],
                       start, TIMEOUT_MS);

    if (rc == -ETIMEDOUT)
        return rc; /* and `ask` is the call's */
    if (dropped)
        *dropped = ask->dropped;
    *refusal = ask->refusal;
    free_call(ask);
    return rc;
}
