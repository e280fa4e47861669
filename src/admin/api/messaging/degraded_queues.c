/* SPDX-License-Identifier: Apache-2.0 */
/* The queues that are unavailable, or have a replica that is down, out of sync or missing, as this node's catalog shows them. */
#include "admin/api/routes.h"
#include "admin/views/copies.h"
#include "broker/remote/replicas.h"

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

    if (copies_serve(copies) && copies_are_whole(copies))
        return;
    json_array_append_new(
        all->rows,
        json_pack("{s:o, s:o, s:b, s:o, s:o, s:i}", "vhost", json_of_text(queue->vhost->name),
                  "name", json_of_text(queue->record->name), "available", copies_serve(copies),
                  "down", list_nodes(all->node, copies, false), "out_of_sync",
                  list_nodes(all->node, copies, true), "missing_replicas", (int)copies->missing));
}

static void get_degraded_queues(struct request *request)
{
    struct degraded all = {.node = request->node, .rows = json_array()};
    bool is_alone = !request->node->agreed && !replicas_expect_nodes(request->node);

    /* A node that stays alone has no replicas, and need not walk its queues. */
    if (is_alone || copies_visit(request, STR(""), STR(""), add_if_degraded, &all))
        request_answer(request, all.rows);
    else
        json_decref(all.rows);
}

static const struct admin_operation operations[] = {
    ROUTE(
        "GET", "/api/degraded-queues", get_degraded_queues, FOR_MANAGEMENT, .order = BY_NAME,
        .help =
            "queues that are unavailable, or have a replica that is down, out of sync or missing"),
};
const struct route_table degraded_queue_routes = ROUTE_TABLE(operations);
