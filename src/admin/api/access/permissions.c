/* SPDX-License-Identifier: Apache-2.0 */
/* What users may do: in a vhost, and with the routing keys of a topic exchange. */
#include "admin/api/routes.h"
#include "base/err.h"
#include "core/catalog/catalog.h"

static json_t *describe(struct str vhost, const struct setting *setting)
{
    struct permission_patterns patterns;

    permission_patterns_read(setting->value, &patterns);
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "user", json_of_text(setting->name), "vhost",
                     json_of_text(vhost), "configure",
                     json_of_text(patterns.of[PERMISSION_CONFIGURE]), "write",
                     json_of_text(patterns.of[PERMISSION_WRITE]), "read",
                     json_of_text(patterns.of[PERMISSION_READ]));
}

static json_t *describe_topic(struct str vhost, const struct setting *setting)
{
    json_t *row = describe(vhost, setting);

    json_object_del(row, "configure");
    json_object_set_new(row, "exchange", json_of_text(setting->second));
    return row;
}

static void list_all(struct request *request, enum setting_kind kind, describe_setting *row)
{
    request_answer(request, request_list_settings(request, kind, NULL, NULL, row));
}

static void list_of_vhost(struct request *request, enum setting_kind kind, describe_setting *row)
{
    const struct str *vhost = &request->names[0];

    if (request_finds_vhost(request, *vhost))
        request_answer(request, request_list_settings(request, kind, vhost, NULL, row));
}

static void list_of_user(struct request *request, enum setting_kind kind, describe_setting *row)
{
    const struct str *user = &request->names[0];

    if (request_finds_user(request, *user))
        request_answer(request, request_list_settings(request, kind, NULL, user, row));
}

static void get_permissions(struct request *request)
{
    list_all(request, SETTING_PERMISSION, describe);
}

static void get_permissions_of_vhost(struct request *request)
{
    list_of_vhost(request, SETTING_PERMISSION, describe);
}

static void get_permissions_of_user(struct request *request)
{
    list_of_user(request, SETTING_PERMISSION, describe);
}

/* Everybody may know his own: a page does not offer what would be refused. */
static void get_permissions_of_caller(struct request *request)
{
    const struct str name = identity_name(&request->caller.identity);

    request_answer(request,
                   request_list_settings(request, SETTING_PERMISSION, NULL, &name, describe));
}

/* Names are vhost and user. */
static void answer_pair(struct request *request, enum setting_kind kind, describe_setting *row,
                        bool is_one)
{
    json_t *rows;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    rows = request_list_settings(request, kind, &request->names[0], &request->names[1], row);
    if (is_one || json_array_size(rows) == 0)
        request_answer_first(request, rows);
    else
        request_answer(request, rows);
}

static void get_permissions_of_pair(struct request *request)
{
    answer_pair(request, SETTING_PERMISSION, describe, true);
}

static void get_topic_permissions_of_pair(struct request *request)
{
    answer_pair(request, SETTING_TOPIC_PERMISSION, describe_topic, false);
}

static void get_topic_permissions(struct request *request)
{
    list_all(request, SETTING_TOPIC_PERMISSION, describe_topic);
}

static void get_topic_permissions_of_vhost(struct request *request)
{
    list_of_vhost(request, SETTING_TOPIC_PERMISSION, describe_topic);
}

static void get_topic_permissions_of_user(struct request *request)
{
    list_of_user(request, SETTING_TOPIC_PERMISSION, describe_topic);
}

/* ---- changes: names are vhost, user and perhaps exchange ---- */

static bool finds_both(struct request *request)
{
    return request_finds_vhost(request, request->names[0]) &&
           request_finds_user(request, request->names[1]);
}

/* Over HTTP RabbitMQ answers 400 to a grant that names what is not there. */
static bool may_grant(struct request *request)
{
    if (finds_both(request))
        return true;
    if (!request->caller.is_local)
        request_refuse(request, REQUEST_BAD, "vhost_or_user_not_found");
    return false;
}

/* Has this user one in this vhost, for whatever exchange? */
static bool is_there(const struct request *request, enum setting_kind kind)
{
    json_t *rows = request_list_settings(request, kind, &request->names[0], &request->names[1],
                                         kind == SETTING_PERMISSION ? describe : describe_topic);
    bool is_any = json_array_size(rows) > 0;

    json_decref(rows);
    return is_any;
}

static void end_put(struct request *request, int rc, bool was_there)
{
    if (rc == ERR_CORRUPT)
        request_refuse(request, REQUEST_BAD,
                       "A permission pattern is not a valid regular expression");
    else
        request_end_put(request, rc, was_there);
}

static void put_permissions(struct request *request)
{
    bool was_there = is_there(request, SETTING_PERMISSION);
    struct permission_patterns patterns;

    if (request_text(request, "configure", &patterns.of[PERMISSION_CONFIGURE]) &&
        request_text(request, "write", &patterns.of[PERMISSION_WRITE]) &&
        request_text(request, "read", &patterns.of[PERMISSION_READ]) && may_grant(request) &&
        request_may_put(request, SETTING_PERMISSION, &request->names[0], request->names[1],
                        STR("")))
        end_put(request,
                permissions_put(request->node, caller_identity(&request->caller), request->names[0],
                                request->names[1], &patterns),
                was_there);
}

static json_t *vhost_names(const struct request *request)
{
    json_t *names = json_array();
    const struct vhost *vhost;
    struct hamt_iter iter;
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        json_array_append_new(names, json_of_text(vhost->name));
    reclaim_unpin(request->node->reclaim, &pin);
    return names;
}

/* Of a user, in all virtual hosts that there are. One that is deleted meanwhile needs none. */
static void put_permissions_everywhere(struct request *request)
{
    struct permission_patterns patterns;
    json_t *names;
    const json_t *name;
    size_t i;
    int rc = 0;

    if (!request_text(request, "configure", &patterns.of[PERMISSION_CONFIGURE]) ||
        !request_text(request, "write", &patterns.of[PERMISSION_WRITE]) ||
        !request_text(request, "read", &patterns.of[PERMISSION_READ]) ||
        !request_finds_user(request, request->names[0]))
        return;
    names = vhost_names(request);
    json_array_foreach(names, i, name)
    {
        if (rc == 0 || rc == ERR_NOT_FOUND)
            rc = permissions_put(request->node, caller_identity(&request->caller), json_text(name),
                                 request->names[0], &patterns);
    }
    json_decref(names);
    end_put(request, rc == ERR_NOT_FOUND ? 0 : rc, true);
}

static void put_topic_permissions(struct request *request)
{
    struct permission_patterns patterns = {{STR(""), STR(""), STR("")}};
    struct str exchange;
    bool was_there;

    if (!request_text(request, "exchange", &exchange) ||
        !request_text(request, "write", &patterns.of[PERMISSION_WRITE]) ||
        !request_text(request, "read", &patterns.of[PERMISSION_READ]) || !may_grant(request) ||
        !request_may_put(request, SETTING_TOPIC_PERMISSION, &request->names[0], request->names[1],
                         exchange))
        return;
    was_there = is_there(request, SETTING_TOPIC_PERMISSION);
    end_put(request,
            topic_permissions_put(request->node, caller_identity(&request->caller),
                                  request->names[0], request->names[1], exchange, &patterns),
            was_there);
}

/* That there was nothing to delete is no error for RabbitMQ's tools, but for its HTTP API. */
static int delete_one(const struct request *request, enum setting_kind kind, struct str second)
{
    int rc = setting_delete(request->node, caller_identity(&request->caller), request->names[0],
                            kind, request->names[1], second);
    return rc == ERR_NOT_FOUND && request->caller.is_local ? 0 : rc;
}

static void delete_permissions(struct request *request)
{
    if (finds_both(request))
        request_end(request, delete_one(request, SETTING_PERMISSION, STR("")));
}

/* For the HTTP API they exist as long as the user has any in the vhost, for whatever exchange. */
static bool finds_topic_permissions(struct request *request)
{
    if (!finds_both(request))
        return false;
    if (request->caller.is_local || is_there(request, SETTING_TOPIC_PERMISSION))
        return true;
    request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
    return false;
}

static void delete_topic_permissions_of_exchange(struct request *request)
{
    int rc;

    if (!finds_topic_permissions(request))
        return;
    rc = delete_one(request, SETTING_TOPIC_PERMISSION, request->names[2]);
    request_end(request, rc == ERR_NOT_FOUND ? 0 : rc);
}

/* Of all exchanges. */
static void delete_topic_permissions(struct request *request)
{
    const json_t *row;
    json_t *rows;
    size_t i;
    int rc = 0;

    if (!finds_topic_permissions(request))
        return;
    rows = request_list_settings(request, SETTING_TOPIC_PERMISSION, &request->names[0],
                                 &request->names[1], describe_topic);
    json_array_foreach(rows, i, row) if (rc == 0) rc =
        delete_one(request, SETTING_TOPIC_PERMISSION, json_text(json_object_get(row, "exchange")));
    json_decref(rows);
    request_end(request, rc);
}

/* ---- routes ---- */

static const struct admin_operation own_permission_operations[] = {
    ROUTE("GET", "/api/whoami/permissions", get_permissions_of_caller, FOR_MANAGEMENT,
          .help = "permissions of the current user in each virtual host"),
};
const struct route_table own_permission_routes = ROUTE_TABLE(own_permission_operations);

static const struct admin_operation permission_operations[] = {
    ROUTE("GET", "/api/permissions", get_permissions, FOR_ADMINISTRATORS, .order = BY_USER,
          .help = "list all permissions"),
    ROUTE("GET", "/api/vhosts/*/permissions", get_permissions_of_vhost, FOR_ADMINISTRATORS,
          .order = BY_USER, .help = "list the permissions in a virtual host"),
    ROUTE("GET", "/api/users/*/permissions", get_permissions_of_user, FOR_ADMINISTRATORS,
          .order = BY_USER, .help = "list the permissions of a user"),
    ROUTE("PUT", "/api/users/*/permissions", put_permissions_everywhere, FOR_TOOLS),
    ROUTE("GET", "/api/permissions/*/*", get_permissions_of_pair, FOR_ADMINISTRATORS,
          .help = "a user's permissions in a virtual host"),
    ROUTE("PUT", "/api/permissions/*/*", put_permissions, FOR_ADMINISTRATORS,
          .help = "set permissions: {\"configure\": \".*\", \"write\": \".*\", \"read\": \".*\"}"),
    ROUTE("DELETE", "/api/permissions/*/*", delete_permissions, FOR_ADMINISTRATORS,
          .help = "revoke a user's access to a virtual host"),
    ROUTE("GET", "/api/topic-permissions", get_topic_permissions, FOR_ADMINISTRATORS,
          .order = BY_USER, .help = "list all topic permissions"),
    ROUTE("GET", "/api/vhosts/*/topic-permissions", get_topic_permissions_of_vhost,
          FOR_ADMINISTRATORS, .order = BY_USER,
          .help = "list the topic permissions in a virtual host"),
    ROUTE("GET", "/api/users/*/topic-permissions", get_topic_permissions_of_user,
          FOR_ADMINISTRATORS, .order = BY_USER, .help = "list the topic permissions of a user"),
    ROUTE("GET", "/api/topic-permissions/*/*", get_topic_permissions_of_pair, FOR_ADMINISTRATORS,
          .order = BY_USER, .help = "a user's topic permissions in a virtual host"),
    ROUTE("PUT", "/api/topic-permissions/*/*", put_topic_permissions, FOR_ADMINISTRATORS,
          .help = "{\"exchange\": \"amq.topic\", \"write\": \"^a\", \"read\": \".*\"}"),
    ROUTE("DELETE", "/api/topic-permissions/*/*", delete_topic_permissions, FOR_ADMINISTRATORS,
          .help = "clear a user's topic permissions for all exchanges"),
    ROUTE("GET", "/api/topic-permissions/*/*/*", get_topic_permissions_of_pair, FOR_ADMINISTRATORS,
          .order = BY_USER,
          .help = "a user's topic permissions; the exchange in the path does not count"),
    ROUTE("PUT", "/api/topic-permissions/*/*/*", put_topic_permissions, FOR_ADMINISTRATORS,
          .help = "set topic permissions for the exchange that the body names"),
    ROUTE("DELETE", "/api/topic-permissions/*/*/*", delete_topic_permissions_of_exchange,
          FOR_ADMINISTRATORS, .help = "clear a user's topic permissions for one exchange"),
};
const struct route_table permission_routes = ROUTE_TABLE(permission_operations);
