/* SPDX-License-Identifier: Apache-2.0 */
/* The queues that are unavailable, or have a replica that is down or out of sync, as this node's catalog shows them. */
#include "admin/api/routes.h"
#include "admin/views/copies.h"

struct degraded {
    const struct node *node;
    json_t *rows;
};

static json_t *list_nodes(const struct node *node, const struct copies *copies, bool is_online)
{
    json_t *names = json_array();

    for (uint32_t i = 0; i < copies->group.count; i++) {
        struct str name = home_name(node, copies->group.members[i].node);
        if (name.data && copies->is_online[i] == is_online && !copies_can_lead(copies, i))
            json_array_append_new(names, json_of_text(name));
    }
    return names;
}

static void add_if_degraded(const struct visited_queue *queue, void *context)
{
    const struct degraded *all = context;
    const struct copies *copies = &queue->copies;
    bool is_whole = copies_serve(copies);

    for (uint32_t i = 0; i < copies->group.count; i++)
        is_whole &= copies_can_lead(copies, i);
    if (is_whole)
        return;
    json_array_append_new(
        all->rows, json_pack("{s:o, s:o, s:b, s:o, s:o}", "vhost", json_of_text(queue->vhost->name),
                             "name", json_of_text(queue->record->name), "available",
                             copies_serve(copies), "down", list_nodes(all->node, copies, false),
                             "out_of_sync", list_nodes(all->node, copies, true)));
}

static void get_degraded_queues(struct request *request)
{
    struct degraded all = {.node = request->node, .rows = json_array()};

    /* A node that is alone has no replicas, and need not walk its queues. */
    if (!request->node->agreed || copies_visit(request, STR(""), STR(""), add_if_degraded, &all))
        request_answer(request, all.rows);
    else
        json_decref(all.rows);
}

static const struct admin_operation operations[] = {
    ROUTE("GET", "/api/degraded-queues", get_degraded_queues, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "queues that are unavailable, or have a replica that is down or out of sync"),
};
const struct route_table degraded_queue_routes = ROUTE_TABLE(operations);
