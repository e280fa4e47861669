/* SPDX-License-Identifier: Apache-2.0 */
/* What the vhosts that have max-bytes use of it, on each node. */
#include "admin/api/routes.h"
#include "admin/json/json.h"
#include "broker/limits/share.h"

static json_t *describe(const struct request *request, const struct share *share)
{
    json_t *row = json_pack("{s:o, s:o, s:I, s:b}", "vhost", json_of_text(share->vhost->name),
                            "node", json_of_text(request->program->node_name), "max_bytes",
                            (json_int_t)share->limit_bytes, "limit_reached",
                            (share->vhost->alarms & ALARM_SHARE) != 0);
    uint64_t all_bytes = 0;

    for (enum share_kind kind = 0; kind < SHARE_KINDS; kind++) {
        uint64_t bytes = share->bytes[kind];
        json_object_set_new(row, share_kind_name(kind), json_integer((json_int_t)bytes));
        all_bytes += bytes;
    }
    json_object_set_new(row, "bytes", json_integer((json_int_t)all_bytes));
    return row;
}

/* `name` NULL: of all vhosts. */
static void answer_usage(struct request *request, const struct str *name)
{
    json_t *rows = json_array();
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        const struct share *share = share_if_limited(vhost);
        if (share && (!name || str_equals(*name, vhost->name)))
            json_array_append_new(rows, describe(request, share));
    }
    reclaim_unpin(request->node->reclaim, &pin);
    request_answer(request, rows);
}

static void get_usage(struct request *request)
{
    answer_usage(request, NULL);
}

static void get_usage_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        answer_usage(request, &request->names[0]);
}

static const struct admin_operation usage_operations[] = {
    ROUTE("GET", "/api/vhost-usage", get_usage, FOR_MANAGEMENT, .order = "vhost,node",
          .reach = REACH_ROWS, .help = "what virtual hosts use of their max-bytes on each node"),
    ROUTE("GET", "/api/vhost-usage/*", get_usage_of_vhost, FOR_MANAGEMENT, .order = "vhost,node",
          .reach = REACH_ROWS, .vhost = 1,
          .help = "what one virtual host uses of its max-bytes on each node"),
};
const struct route_table vhost_usage_routes = ROUTE_TABLE(usage_operations);
