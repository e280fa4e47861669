/* SPDX-License-Identifier: Apache-2.0 */
/* Queues that do not respond: those of a shard that does not, and those without a leader or a majority. */
#include "admin/api/routes.h"
#include "admin/request/live.h"
#include "admin/request/reach.h"
#include "admin/request/row.h"
#include "admin/views/copies.h"
#include "broker/state/silence.h"
#include "core/catalog/catalog.h"

#define TIMEOUT_MS 15000U /* RabbitMQ's */

static json_t *describe(const struct request *request, const struct visited_queue *visited)
{
    const struct queue_record *queue = visited->record;
    struct str home = home_name(request->node, visited->copies.group.leader);
    json_t *json = json_object();
    char pid[PID_TEXT_MAX];

    row_add_text(request, json, "name", queue->name);
    row_add_word(request, json, "type", queue_type_name(visited->copies.type));
    row_add_flag(request, json, "durable", queue->durable);
    row_add_flag(request, json, "auto_delete", queue->auto_delete);
    row_add_text(request, json, "pid",
                 home.data ? copy_pid(home, queue->ref.incarnation, pid)
                           : queue_pid(request->node, queue->ref.incarnation, pid));
    request_add_arguments(request, json, queue->arguments);
    return json;
}

struct search {
    const struct request *request;
    uint64_t silent_shards;
    json_t *rows;
};

/* A node judges the queues that it serves. Those that nobody serves are listed by the node that the tool has asked. */
static bool is_unresponsive(const struct search *search, const struct visited_queue *queue)
{
    const struct request *request = search->request;
    bool is_here = queue_home(queue->record) == request->node->home;

    if (!copies_serve(&queue->copies))
        return !request_argument(request, REACH_ARGUMENT) &&
               (is_here || !request_argument(request, "only"));
    return is_here && queue->record->ref.shard < request->node->shards->count &&
           (search->silent_shards >> queue->record->ref.shard & 1);
}

static void add_if_unresponsive(const struct visited_queue *queue, void *context)
{
    const struct search *search = context;

    if (str_equals(queue->vhost->name, search->request->names[0]) && is_unresponsive(search, queue))
        json_array_append_new(search->rows, describe(search->request, queue));
}

static void get_unresponsive_queues_of_vhost(struct request *request)
{
    struct search search = {.request = request};

    if (!request_finds_vhost(request, request->names[0]))
        return;
    search.silent_shards =
        node_silent_shards(request->node, request->timeout_ms ? request->timeout_ms : TIMEOUT_MS);
    search.rows = json_array();
    (void)copies_visit(request, STR(""), STR(""), add_if_unresponsive, &search);
    request_answer(request, search.rows);
}

/* ---- routes ---- */

static const struct admin_operation unresponsive_queue_operations[] = {
    ROUTE("GET", "/api/unresponsive-queues/*", get_unresponsive_queues_of_vhost, FOR_TOOLS,
          .reach = REACH_ROWS),
};
const struct route_table unresponsive_queue_routes = ROUTE_TABLE(unresponsive_queue_operations);
