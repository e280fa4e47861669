/* SPDX-License-Identifier: Apache-2.0 */
/* Limits of users and vhosts: numbers by name; a negative one is no limit. */
#include "admin/api/access/limits.h"

#include "admin/api/routes.h"
#include "admin/definitions/definitions.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/limits/share.h"
#include "core/table.h"

#include <stdio.h>
#include "broker/policy/queue_controls.h"

/* An empty set of limits is not listed. */
static json_t *describe_user(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    if (setting->value.len == 0)
        return NULL;
    return json_pack("{s:o, s:o}", "user", json_of_text(setting->name), "value",
                     json_of_table(setting->value));
}

static json_t *describe_vhost(struct str vhost, const struct setting *setting)
{
    if (setting->value.len == 0)
        return NULL;
    return json_pack("{s:o, s:o}", "vhost", json_of_text(vhost), "value",
                     json_of_table(setting->value));
}

static void get_user_limits(struct request *request)
{
    request_answer(request,
                   request_list_settings(request, SETTING_USER_LIMITS, NULL, NULL, describe_user));
}

static void get_limits_of_user(struct request *request)
{
    const struct str *user = &request->names[0];

    if (request_finds_user(request, *user))
        request_answer(request, request_list_settings(request, SETTING_USER_LIMITS, NULL, user,
                                                      describe_user));
}

static void get_vhost_limits(struct request *request)
{
    request_answer(
        request, request_list_settings(request, SETTING_VHOST_LIMITS, NULL, NULL, describe_vhost));
}

static void get_limits_of_vhost(struct request *request)
{
    const struct str *vhost = &request->names[0];

    if (request_finds_vhost(request, *vhost))
        request_answer(request, request_list_settings(request, SETTING_VHOST_LIMITS, vhost, NULL,
                                                      describe_vhost));
}

/* ---- changes ---- */

static bool are_limits(struct request *request, const json_t *limits, const char *const *names)
{
    char reason[300];

    if (json_are_limits(limits, names, reason, sizeof reason))
        return true;
    request_refuse(request, REQUEST_BAD, "%s", reason);
    return false;
}

static int store(const struct request *request, enum setting_kind kind, struct str vhost,
                 struct str name, const json_t *limits)
{
    uint8_t table[500];
    struct writer w = writer_of(table, sizeof table);
    struct catalog_setting setting = {.kind = kind, .name = name};
    int rc = json_write_table(limits, &w);

    setting.value = str_of(table, writer_len(&w));
    return rc != 0 ? rc
                   : setting_put(request->node, caller_identity(&request->caller), vhost, &setting,
                                 NULL);
}

static json_t *former_limits(const struct request *request)
{
    return definitions_stored_setting(request->node, STR(""), SETTING_USER_LIMITS,
                                      request->names[0]);
}

bool user_limits_check(struct request *request, const json_t *limits)
{
    static const char *const names[] = {"max-connections", "max-channels", LIMIT_PUBLISH_RATE,
                                        NULL};

    return are_limits(request, limits, names);
}

int user_limits_add(const struct request *request, const json_t *limits)
{
    json_t *all = former_limits(request);
    int rc;

    json_object_update(all, (json_t *)(uintptr_t)limits);
    rc = store(request, SETTING_USER_LIMITS, STR(""), request->names[0], all);
    json_decref(all);
    return rc;
}

static void patch_user_limits(struct request *request)
{
    if (user_limits_check(request, request->body) && request_finds_user(request, request->names[0]))
        request_end(request, user_limits_add(request, request->body));
}

static void put_vhost_limits(struct request *request)
{
    static const char *const names[] = {"max-connections", "max-queues", LIMIT_PUBLISH_RATE,
                                        LIMIT_BYTES, NULL};
    const json_t *bytes = json_object_get(request->body, LIMIT_BYTES);
    struct str vhost = request->names[0];
    struct refusal refusal;

    if (!are_limits(request, request->body, names) || !request_finds_vhost(request, vhost))
        return;
    if (parameters_check_room(request->node, vhost, SETTING_VHOST_LIMITS, STR(""), &refusal) != 0 ||
        (bytes && share_check_limit(request->node, json_integer_value(bytes), &refusal) != 0))
        request_refuse(request, REQUEST_BAD, "%s", refusal.text);
    else
        request_end(request, store(request, SETTING_VHOST_LIMITS, vhost, STR(""), request->body));
}

/* ---- one limit: names are user or vhost, and the limit ---- */

/* {"value": 5} as {"max-queues": 5}. */
static json_t *one_limit(const struct request *request)
{
    const json_t *value = json_object_get(request->body, "value");
    json_t *limits = json_object();

    if (value)
        json_object_setn(limits, request->names[1].data, request->names[1].len,
                         (json_t *)(uintptr_t)value);
    return limits;
}

static void with_one_limit(struct request *request, operation_handler *change)
{
    const json_t *body = request->body;
    json_t *limits = one_limit(request);

    request->body = limits;
    change(request);
    request->body = body;
    json_decref(limits);
}

static bool has_value(struct request *request)
{
    if (json_object_get(request->body, "value"))
        return true;
    request_refuse(request, REQUEST_BAD, "[{key_missing,value}]");
    return false;
}

/* As request_may_put, for one limit among those of a setting. This takes `rows`, which have the limits as they are. */
static bool may_put_limit(struct request *request, json_t *rows)
{
    const json_t *limits = json_object_get(json_array_get(rows, 0), "value");
    const json_t *limit = json_object_getn(limits, request->names[1].data, request->names[1].len);
    bool is_refused = request->must_be_new && limit && json_integer_value(limit) >= 0;

    json_decref(rows);
    if (is_refused)
        request_end(request, ERR_EXISTS);
    return !is_refused;
}

static void put_user_limit(struct request *request)
{
    if (has_value(request) &&
        may_put_limit(request, request_list_settings(request, SETTING_USER_LIMITS, NULL,
                                                     &request->names[0], describe_user)))
        with_one_limit(request, patch_user_limits);
}

/* The vhost's others stay. */
static void change_vhost_limit(struct request *request)
{
    const json_t *changed = request->body;
    json_t *rows = request_list_settings(request, SETTING_VHOST_LIMITS, &request->names[0], NULL,
                                         describe_vhost);
    json_t *limits = json_object_get(json_array_get(rows, 0), "value");

    limits = limits ? json_incref(limits) : json_object();
    json_object_update(limits, (json_t *)(uintptr_t)changed);
    if (json_object_size(changed) == 0)
        json_object_deln(limits, request->names[1].data, request->names[1].len);
    request->body = limits;
    put_vhost_limits(request);
    request->body = changed;
    json_decref(limits);
    json_decref(rows);
}

static void put_vhost_limit(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]) && has_value(request) &&
        may_put_limit(request, request_list_settings(request, SETTING_VHOST_LIMITS,
                                                     &request->names[0], NULL, describe_vhost)))
        with_one_limit(request, change_vhost_limit);
}

static void delete_vhost_limit(struct request *request)
{
    with_one_limit(request, change_vhost_limit);
}

/* That there was none is no error. */
static void end_delete(struct request *request, int rc)
{
    request_end(request, rc == ERR_NOT_FOUND ? 0 : rc);
}

/* One, or "all". */
static void delete_user_limit(struct request *request)
{
    json_t *limits;
    char name[32];

    if (!request_finds_user(request, request->names[0]))
        return;
    if (str_equals(request->names[1], STR("all"))) {
        end_delete(request,
                   setting_delete(request->node, caller_identity(&request->caller), STR(""),
                                  SETTING_USER_LIMITS, request->names[0], STR("")));
        return;
    }
    limits = former_limits(request);
    snprintf(name, sizeof name, "%.*s", STR_ARG(request->names[1]));
    request_end(request,
                json_object_del(limits, name) == 0
                    ? store(request, SETTING_USER_LIMITS, STR(""), request->names[0], limits)
                    : 0);
    json_decref(limits);
}

static void delete_vhost_limits(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        end_delete(request,
                   setting_delete(request->node, caller_identity(&request->caller),
                                  request->names[0], SETTING_VHOST_LIMITS, STR(""), STR("")));
}

/* ---- routes ---- */

static const struct admin_operation limit_operations[] = {
    ROUTE("GET", "/api/user-limits", get_user_limits, FOR_ADMINISTRATORS, .order = BY_USER,
          .help = "limits of users"),
    ROUTE("GET", "/api/user-limits/*", get_limits_of_user, FOR_ADMINISTRATORS,
          .help = "limits of one user"),
    ROUTE("PATCH", "/api/user-limits/*", patch_user_limits, FOR_ADMINISTRATORS,
          .help = "update the given limits of a user"),
    ROUTE("PUT", "/api/user-limits/*/*", put_user_limit, FOR_ADMINISTRATORS,
          .help = "max-connections or max-channels: {\"value\": 10}"),
    ROUTE("DELETE", "/api/user-limits/*/*", delete_user_limit, FOR_ADMINISTRATORS,
          .help = "clear one limit of a user, or all"),
    ROUTE("GET", "/api/vhost-limits", get_vhost_limits, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .order = BY_USER, .help = "limits of virtual hosts"),
    ROUTE("GET", "/api/vhost-limits/*", get_limits_of_vhost, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_MONITORS, .help = "limits of one virtual host", .vhost = 1),
    ROUTE("PUT", "/api/vhost-limits/*", put_vhost_limits, FOR_ADMINISTRATORS,
          .help = "set all limits of a virtual host"),
    ROUTE("DELETE", "/api/vhost-limits/*", delete_vhost_limits, FOR_ADMINISTRATORS,
          .help = "clear all limits of a virtual host"),
    ROUTE("PUT", "/api/vhost-limits/*/*", put_vhost_limit, FOR_ADMINISTRATORS,
          .help = "max-connections, max-queues or max-bytes: {\"value\": 10}"),
    ROUTE("DELETE", "/api/vhost-limits/*/*", delete_vhost_limit, FOR_ADMINISTRATORS,
          .help = "clear one limit of a virtual host"),
};
const struct route_table limit_routes = ROUTE_TABLE(limit_operations);
