/* SPDX-License-Identifier: Apache-2.0 */
/* Queues and exchanges are declared and deleted, and queues emptied; names are vhost and object. */
#include "admin/api/routes.h"
#include "admin/request/object_answer.h"
#include "admin/views/copies.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/exchange/delayed.h"
#include "broker/ops/undo.h"
#include "core/catalog/catalog.h"

/* For AMQP it is no error to delete what is not there. An administrator may have mistyped the name. */
static bool finds(struct request *request, bool is_queue)
{
    if (!request_finds_vhost(request, request->names[0]))
        return false;
    if (object_is_there(request, is_queue))
        return true;
    request_refuse(request, REQUEST_NOT_FOUND, is_queue ? "Queue not found" : "Exchange not found");
    return false;
}

/* ---- declare ---- */

static void declare(struct request *request, struct object_change *change, bool is_queue)
{
    bool was_there;

    change->name = object_name_meant(request, 1, is_queue);
    was_there = object_exists(request, change->name, is_queue);
    if (!object_flag_read(request, "durable", &change->durable) ||
        !object_flag_read(request, "auto_delete", &change->auto_delete) ||
        !object_flag_read(request, "internal", &change->internal) ||
        !object_arguments_read(request, &change->arguments))
        return;
    if (change->name.len == 0)
        request_refuse(request, REQUEST_BAD, "A name must be 1 to 255 bytes long");
    else if (was_there && request->must_be_new)
        request_end(request, ERR_EXISTS);
    else if (object_change_make(request, change, NULL))
        request->status = was_there ? 204 : 201;
    mem_free((void *)(uintptr_t)change->arguments.data);
}

static void put_queue(struct request *request)
{
    bool is_restored =
        request->caller.is_local && json_is_true(json_object_get(request->body, "is_restored"));

    declare(request, &(struct object_change){.kind = QUEUE_DECLARE, .is_restored = is_restored},
            true);
}

static void put_exchange(struct request *request)
{
    const json_t *type = json_object_get(request->body, "type");

    declare(request,
            &(struct object_change){.kind = EXCHANGE_DECLARE,
                                    .type = type ? json_text(type) : STR("direct")},
            false);
}

/* ---- delete ---- */

/* The leader undoes a purge, and any member undoes a deletion. Returns NULL if nothing is known to prevent that. */
static const char *why_final(const struct request *request, const struct object_change *change)
{
    struct str vhost = request->names[0];
    struct reclaim_pin pin;
    struct copies copies;
    const char *why;

    if (!copies_find(request->node, vhost, change->name, &copies))
        return NULL;
    reclaim_pin(request->node->reclaim, &pin);
    why = undo_why_suspended(request->node, vhost, copies.group.leader);
    for (uint32_t i = 0; change->kind == QUEUE_DELETE && i < copies.group.count; i++)
        if (!undo_why_suspended(request->node, vhost, copies.group.members[i].node))
            why = NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    return why;
}

/* The tools print how many messages went. */
static void end_queue_change(struct request *request, const struct object_change *change)
{
    const char *why = why_final(request, change);
    uint64_t dropped;

    if (!object_change_make(request, change, &dropped))
        return;
    if (request->caller.is_local)
        request_answer(
            request,
            json_pack("{s:I, s:o*}", "count", (json_int_t)dropped, "warning",
                      why ? json_sprintf("this cannot be undone, because %s", why) : NULL));
    else
        request_end(request, 0);
}

static void purge_queue(struct request *request)
{
    end_queue_change(request,
                     &(struct object_change){.kind = QUEUE_PURGE, .name = request->names[1]});
}

static void delete_queue(struct request *request)
{
    const struct object_change change = {.kind = QUEUE_DELETE,
                                         .name = request->names[1],
                                         .if_unused = request->if_unused,
                                         .if_empty = request->if_empty};

    if (finds(request, true))
        end_queue_change(request, &change);
}

static void delete_exchange(struct request *request)
{
    const struct object_change change = {
        .kind = EXCHANGE_DELETE, .name = request->names[1], .if_unused = request->if_unused};

    if (finds(request, false) && object_change_make(request, &change, NULL))
        request_end(request, 0);
}

/* ---- messages for later ---- */

/* The queue in which the exchange keeps them; "": it has none. */
static void find_delayed_queue(const struct request *request, char name[DELAYED_NAME_MAX])
{
    const struct vhost *vhost;
    const struct exchange *exchange = NULL;
    struct reclaim_pin pin;

    name[0] = '\0';
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        exchange = view_find_exchange(catalog_view(vhost), request->names[1]);
    if (exchange && delayed_queue_find(catalog_view(vhost), exchange))
        (void)delayed_queue_name(exchange, name);
    reclaim_unpin(request->node->reclaim, &pin);
}

static void purge_delayed(struct request *request)
{
    char name[DELAYED_NAME_MAX];

    if (!finds(request, false))
        return;
    find_delayed_queue(request, name);
    if (name[0] == '\0')
        request_answer(request, json_pack("{s:i}", "count", 0));
    else
        end_queue_change(request,
                         &(struct object_change){.kind = QUEUE_PURGE, .name = str_from_c(name)});
}

/* ---- routes ---- */

static const struct admin_operation exchange_change_operations[] = {
    ROUTE("PUT", "/api/exchanges/*/*", put_exchange, FOR_MANAGEMENT,
          .help = "declare an exchange: {\"type\": \"topic\", \"durable\": true, \"auto_delete\": "
                  "false, \"internal\": false, \"arguments\": {}}",
          .vhost = 1, .is_parallel = true),
    ROUTE("DELETE", "/api/exchanges/*/*", delete_exchange, FOR_MANAGEMENT,
          .help = "delete an exchange; ?if-unused=true", .vhost = 1, .is_parallel = true),
    ROUTE("DELETE", "/api/exchanges/*/*/delayed", purge_delayed, FOR_TOOLS, .vhost = 1,
          .is_parallel = true),
};
const struct route_table exchange_change_routes = ROUTE_TABLE(exchange_change_operations);

static const struct admin_operation queue_change_operations[] = {
    ROUTE("PUT", "/api/queues/*/*", put_queue, FOR_MANAGEMENT,
          .help = "declare a queue: {\"durable\": true, \"auto_delete\": false, \"arguments\": "
                  "{\"x-queue-type\": \"quorum\"}}",
          .vhost = 1, .is_parallel = true),
    ROUTE("DELETE", "/api/queues/*/*", delete_queue, FOR_MANAGEMENT,
          .help = "delete a queue; ?if-empty=true and ?if-unused=true", .vhost = 1,
          .is_parallel = true),
    ROUTE("DELETE", "/api/queues/*/*/contents", purge_queue, FOR_MANAGEMENT,
          .help = "purge the ready messages of a queue", .vhost = 1, .is_parallel = true),
};
const struct route_table queue_change_routes = ROUTE_TABLE(queue_change_operations);
