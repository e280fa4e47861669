/* SPDX-License-Identifier: Apache-2.0 */
/* Shovels and federation links: their status, restart and delete. */
#include "admin/api/messaging/channels.h"
#include "admin/api/routes.h"
#include "base/err.h"
#include "links/run/bridges.h"

#include "base/mem.h"
#include "broker/state/peers.h"
#include "links/run/component.h"

#include <stdlib.h>

/* Which bridges a request means; NULL is any. */
struct choice {
    enum bridge_group group;
    const struct str *vhost;
    const struct str *name; /* of a shovel; the id of a federation link */
    bool only_down;
    bool with_static; /* static shovels are in no vhost */
};

static bool has_text(const json_t *row, const char *key, const struct str *text)
{
    return !text || str_equals(json_text(json_object_get(row, key)), *text);
}

static bool is_chosen(const json_t *row, const struct choice *choice)
{
    bool is_static = !json_object_get(row, "vhost");

    return (has_text(row, "vhost", choice->vhost) || (is_static && choice->with_static)) &&
           has_text(row, choice->group == BRIDGES_SHOVELS ? "name" : "id", choice->name) &&
           !(choice->only_down && has_text(row, "status", &STR("running")));
}

/* Those of this node. NULL: the request is refused. */
static json_t *list(struct request *request, const struct choice *choice)
{
    struct str array;
    json_t *rows;
    int rc;

    if (choice->vhost && !request_finds_vhost(request, *choice->vhost))
        return NULL;
    rc = bridges_list(request->node, choice->group, &array);
    rows = rc == 0 ? json_of_array(array) : NULL;
    mem_free((void *)(uintptr_t)array.data);
    if (rc != 0)
        request_end(request, rc);
    for (size_t i = json_array_size(rows); i-- > 0;)
        if (!is_chosen(json_array_get(rows, i), choice))
            json_array_remove(rows, i);
    return rows;
}

static void answer(struct request *request, struct choice choice)
{
    json_t *rows = list(request, &choice);

    if (rows && choice.group == BRIDGES_FEDERATION && !channels_complete_links(request, rows))
        json_decref(rows);
    else if (rows && choice.name)
        request_answer_first(request, rows);
    else if (rows)
        request_answer(request, rows);
}

static void restart(struct request *request, struct choice choice)
{
    json_t *rows = list(request, &choice);
    const char *id = json_string_value(json_object_get(json_array_get(rows, 0), "id"));

    if (id)
        request_end(request, bridges_restart(request->node, strtoull(id, NULL, 16)));
    else if (rows)
        request_refuse(request, REQUEST_NOT_FOUND, "%s",
                       choice.group == BRIDGES_SHOVELS ? "Shovel with the given name was not found"
                                                       : "Link with the given ID was not found");
    json_decref(rows);
}

/* NULL: the path has no '*'. */
static const struct str *vhost_in(const struct request *request)
{
    return request->names[0].data ? &request->names[0] : NULL;
}

/* ---- shovels ---- */

static struct choice named_shovel(const struct request *request)
{
    return (struct choice){
        .group = BRIDGES_SHOVELS,
        .vhost = &request->names[0],
        .name = &request->names[1],
        .with_static = request->caller.is_local || (request->caller.tags & TAG_ADMINISTRATOR),
    };
}

static void get_shovels(struct request *request)
{
    answer(request, (struct choice){.group = BRIDGES_SHOVELS, .vhost = vhost_in(request)});
}

/* Returns true if the node that reported this status is too old to run the shovel. The caller must pin the catalog. */
static bool is_from_too_old_node(const struct node *node, const json_t *row)
{
    const struct vhost *vhost =
        catalog_find_vhost(node->catalog, json_text(json_object_get(row, "vhost")));
    const struct setting *shovel;
    struct peer_facts facts;

    if (!vhost || !peer_find_named(node, json_text(json_object_get(row, "node")), &facts))
        return false;
    shovel = settings_find(catalog_view(vhost)->settings, SETTING_PARAMETER, STR(COMPONENT_SHOVEL),
                           json_text(json_object_get(row, "name")));
    return shovel &&
           facts.version < shovel_needed_version(definition_bytes(shovel->value, "value"));
}

/* An older node reports a shovel with new keys as terminated, although an upgraded node runs it. */
static void drop_rows_of_too_old_nodes(struct request *request)
{
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    for (size_t i = json_array_size(request->answer); i-- > 0;)
        if (is_from_too_old_node(request->node, json_array_get(request->answer, i)))
            json_array_remove(request->answer, i);
    reclaim_unpin(request->node->reclaim, &pin);
}

static void get_shovel(struct request *request)
{
    answer(request, named_shovel(request));
}

static void restart_shovel(struct request *request)
{
    restart(request, named_shovel(request));
}

static json_t *describe_internal(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return definition_flag(definition_bytes(setting->value, "value"), "internal")
               ? json_of_text(setting->second)
               : NULL;
}

static bool is_internal(const struct request *request)
{
    json_t *names = request_list_settings(request, SETTING_PARAMETER, &request->names[0],
                                          &STR(COMPONENT_SHOVEL), describe_internal);
    bool found = false;

    for (size_t i = 0; i < json_array_size(names); i++)
        found |= str_equals(json_text(json_array_get(names, i)), request->names[1]);
    json_decref(names);
    return found;
}

/* As in RabbitMQ, a shovel that is gone already is an error only for the tools. */
static void delete_shovel(struct request *request)
{
    int rc;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    if (!request_has_flag(request, "force") && is_internal(request)) {
        request_refuse(request, REQUEST_BAD, "The shovel is internal: only --force deletes it");
        return;
    }
    rc = setting_delete(request->node, caller_identity(&request->caller), request->names[0],
                        SETTING_PARAMETER, STR(COMPONENT_SHOVEL), request->names[1]);
    request_end_delete(request, rc == ERR_NOT_FOUND && !request->caller.is_local ? 0 : rc);
}

/* ---- federation ---- */

static void get_federation_links(struct request *request)
{
    answer(request, (struct choice){.group = BRIDGES_FEDERATION, .vhost = vhost_in(request)});
}

static void get_federation_links_down(struct request *request)
{
    answer(request, (struct choice){.group = BRIDGES_FEDERATION,
                                    .vhost = vhost_in(request),
                                    .only_down = true});
}

static void restart_federation_link(struct request *request)
{
    restart(request, (struct choice){.group = BRIDGES_FEDERATION,
                                     .vhost = &request->names[0],
                                     .name = &request->names[1]});
}

static void restart_federation_link_by_id(struct request *request)
{
    restart(request, (struct choice){.group = BRIDGES_FEDERATION, .name = &request->names[0]});
}

/* ---- routes ---- */

static const struct admin_operation shovel_and_federation_operations[] = {
    ROUTE("GET", "/api/shovels", get_shovels, FOR_MONITORS, .help = "shovels and their state",
          .reach = REACH_ROWS, .merge = drop_rows_of_too_old_nodes),
    ROUTE("GET", "/api/shovels/*", get_shovels, FOR_MONITORS,
          .help = "list the shovels in a virtual host", .vhost = 1, .reach = REACH_ROWS,
          .merge = drop_rows_of_too_old_nodes),
    ROUTE("GET", "/api/shovels/vhost/*/*", get_shovel, FOR_MONITORS, .help = "one shovel",
          .vhost = 1, .reach = REACH_ANY),
    ROUTE("DELETE", "/api/shovels/vhost/*/*", delete_shovel, FOR_POLICYMAKERS,
          .help = "delete a dynamic shovel", .vhost = 1),
    ROUTE("DELETE", "/api/shovels/vhost/*/*/restart", restart_shovel, FOR_POLICYMAKERS,
          .help = "restart a shovel", .vhost = 1, .is_parallel = true, .reach = REACH_ANY),
    ROUTE("GET", "/api/federation-links", get_federation_links, FOR_MONITORS,
          .help = "federation links and their state", .reach = REACH_ROWS),
    ROUTE("GET", "/api/federation-links/state/down", get_federation_links_down, FOR_MONITORS,
          .help = "list federation links that are down", .reach = REACH_ROWS),
    ROUTE("GET", "/api/federation-links/*", get_federation_links, FOR_MONITORS,
          .help = "list the federation links in a virtual host", .vhost = 1, .reach = REACH_ROWS),
    ROUTE("GET", "/api/federation-links/*/state/down", get_federation_links_down, FOR_MONITORS,
          .help = "list the federation links in a virtual host that are down", .vhost = 1,
          .reach = REACH_ROWS),
    ROUTE("DELETE", "/api/federation-links/vhost/*/*/*/restart", restart_federation_link,
          FOR_POLICYMAKERS, .help = "restart a federation link by id and node", .vhost = 1,
          .is_parallel = true, .reach = REACH_ANY),
    ROUTE("DELETE", "/api/federation-links/id/*/restart", restart_federation_link_by_id,
          FOR_ADMINISTRATORS, .help = "restart a federation link by id", .is_parallel = true,
          .reach = REACH_ANY),
};
const struct route_table shovel_and_federation_routes =
    ROUTE_TABLE(shovel_and_federation_operations);
