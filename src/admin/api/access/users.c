/* SPDX-License-Identifier: Apache-2.0 */
/* Users: name, password, tags. */
#include "admin/api/access/limits.h"
#include "admin/api/access/link_authors.h"
#include "admin/api/routes.h"
#include "admin/json/parameter_secrets.h"
#include "admin/json/source_ranges.h"
#include "admin/json/user_draft.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/catalog/catalog.h"

static json_t *describe_user(struct str vhost, const struct setting *setting)
{
    struct user user;

    (void)vhost;
    user_read(setting->value, &user);
    return json_pack("{s:o, s:o, s:o, s:o}", "name", json_of_text(setting->name), "password_hash",
                     json_of_text(user.password_hash), "hashing_algorithm",
                     json_of_text(password_hashing_name(user.hashing)), "tags",
                     json_of_array(user.tags));
}

/* ---- what is set beside them ---- */

static json_t *describe_ranges(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return json_pack("{s:o, s:o}", "user", json_of_text(setting->name), "value",
                     source_ranges_describe(setting->value));
}

static json_t *describe_limits(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return json_pack("{s:o, s:o}", "user", json_of_text(setting->name), "value",
                     json_of_table(setting->value));
}

/* Settings of this kind become a column of their users. Takes `none`, for those who have none; NULL: no column. */
static void add_column(const struct request *request, json_t *users, const char *column,
                       enum setting_kind kind, describe_setting *describe, json_t *none)
{
    json_t *rows = request_list_settings(request, kind, NULL, NULL, describe);
    json_t *by_user = json_object();
    json_t *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        json_object_set(by_user, json_string_value(json_object_get(row, "user")),
                        json_object_get(row, "value"));
    }
    json_array_foreach(users, i, row)
    {
        json_t *value = json_object_get(by_user, json_string_value(json_object_get(row, "name")));
        if (value || none)
            json_object_set(row, column, value ? value : none);
    }
    json_decref(by_user);
    json_decref(rows);
    json_decref(none);
}

/* Of one user, or (NULL) of all. */
static json_t *list_users(const struct request *request, const struct str *name)
{
    json_t *users = request_list_settings(request, SETTING_USER, NULL, name, describe_user);

    if (request_wants(request, "limits"))
        add_column(request, users, "limits", SETTING_USER_LIMITS, describe_limits, json_object());
    /* RabbitMQ has none: who has no ranges looks as there, unless the column is named. */
    if (request_wants(request, "source_ranges"))
        add_column(request, users, "source_ranges", SETTING_USER_ADDRESSES, describe_ranges,
                   request->columns.text ? json_array() : NULL);
    if (request_has_safeguard(request, "hide_secrets"))
        user_secrets_hide(users);
    return users;
}

static void get_users(struct request *request)
{
    request_answer(request, list_users(request, NULL));
}

static void get_user(struct request *request)
{
    request_answer_first(request, list_users(request, &request->names[0]));
}

static json_t *describe_name(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return json_of_text(setting->name);
}

/* Who can log in and then open no vhost. */
static void get_users_without_permissions(struct request *request)
{
    json_t *users = list_users(request, NULL);
    json_t *names = request_list_settings(request, SETTING_PERMISSION, NULL, NULL, describe_name);
    json_t *known = json_object();
    json_t *rows = json_array();
    json_t *row;
    size_t i;

    json_array_foreach(names, i, row)
    {
        json_object_set_new(known, json_string_value(row), json_true());
    }
    json_array_foreach(users, i, row)
    {
        if (!json_object_get(known, json_string_value(json_object_get(row, "name"))))
            json_array_append(rows, row);
    }
    json_decref(known);
    json_decref(names);
    json_decref(users);
    request_answer(request, rows);
}

/* Is the password in the body right? On this thread, so hashing delays nobody else. */
static void check_password(struct request *request)
{
    const struct setting *setting;
    struct reclaim_pin pin;
    struct str password;
    struct user user;
    bool is_right = false;

    if (!request_text(request, "password", &password))
        return;
    reclaim_pin(request->node->reclaim, &pin);
    setting = settings_find(catalog_settings(request->node->catalog), SETTING_USER,
                            request->names[0], STR(""));
    if (setting) {
        user_read(setting->value, &user);
        is_right = user.password_hash.len > 0 &&
                   password_matches(user.hashing, user.password_hash, password);
    }
    reclaim_unpin(request->node->reclaim, &pin);
    if (is_right)
        request_end(request, 0);
    else
        request_refuse(
            request, REQUEST_NOT_FOUND,
            "Error: failed to authenticate user \"%.*s\"\nuser '%.*s' - invalid credentials",
            STR_ARG(request->names[0]), STR_ARG(request->names[0]));
}

/* ---- changes ---- */

static bool user_exists(const struct request *request)
{
    struct reclaim_pin pin;
    bool is_there;

    reclaim_pin(request->node->reclaim, &pin);
    is_there = settings_find(catalog_settings(request->node->catalog), SETTING_USER,
                             request->names[0], STR("")) != NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    return is_there;
}

/* Only the command-line tools may change or delete a user with the tag "protected". */
static bool is_protected(const struct request *request, struct str name)
{
    const struct setting *setting;
    struct reclaim_pin pin;
    struct user user;
    bool has_tag = false;

    if (request->caller.is_local)
        return false;
    reclaim_pin(request->node->reclaim, &pin);
    setting = settings_find(catalog_settings(request->node->catalog), SETTING_USER, name, STR(""));
    if (setting) {
        user_read(setting->value, &user);
        has_tag = user_has_tag(&user, STR("protected"));
    }
    reclaim_unpin(request->node->reclaim, &pin);
    return has_tag;
}

/* False: the request is refused. */
static bool may_change(struct request *request)
{
    if (!is_protected(request, request->names[0]))
        return true;
    request_refuse(request, REQUEST_BAD, "Protected users cannot be modified via the HTTP API");
    return false;
}

/* What the body names is read over what `draft` has. */
static void store(struct request *request, struct user_draft *draft,
                  enum setting_condition condition)
{
    struct str name = request->names[0];
    bool was_there = condition == SETTING_MUST_EXIST || user_exists(request);
    const json_t *limits = json_object_get(request->body, "limits");
    bool has_limits = json_object_size(limits) > 0;
    char reason[300];
    int rc;

    if (name.len == 0) {
        request_refuse(request, REQUEST_BAD, "A user needs a name");
    } else if (!user_draft_read(draft, &request->node->settings.passwords, request->body, reason,
                                sizeof reason)) {
        request_refuse(request, REQUEST_BAD, "%s", reason);
    } else if (!has_limits || user_limits_check(request, limits)) {
        rc = users_put(request->node, caller_identity(&request->caller), name, &draft->user,
                       draft->has_password ? &draft->password : NULL, condition);
        if (rc == 0 && has_limits)
            rc = user_limits_add(request, limits);
        if (rc == ERR_EXISTS)
            request_refuse(request, REQUEST_EXISTS, "User \"%.*s\" already exists", STR_ARG(name));
        else
            request_end_put(request, rc, was_there);
    }
    user_draft_fini(draft);
}

static void put_user(struct request *request)
{
    struct user_draft draft = {.user = {.hashing = request->node->settings.passwords.hashing}};

    if (!may_change(request))
        return;
    if (!request->caller.is_local && !json_object_get(request->body, "tags"))
        request_refuse(request, REQUEST_BAD, "tags_not_present");
    else
        store(request, &draft, request->must_be_new ? SETTING_MUST_BE_NEW : SETTING_ANY);
}

static void patch_user(struct request *request)
{
    struct user_draft draft = {0};
    const struct setting *setting;
    struct str former; /* heap */
    struct reclaim_pin pin;
    char *at;

    if (!request_finds_user(request, request->names[0]) || !may_change(request))
        return;
    reclaim_pin(request->node->reclaim, &pin);
    setting = settings_find(catalog_settings(request->node->catalog), SETTING_USER,
                            request->names[0], STR(""));
    at = mem_alloc((setting ? setting->value.len : 0) + 1);
    former = str_place(setting ? setting->value : STR(""), &at);
    reclaim_unpin(request->node->reclaim, &pin);
    user_read(former, &draft.user);
    store(request, &draft, SETTING_MUST_EXIST);
    mem_free((void *)(uintptr_t)former.data);
}

/* The links go first, so that no crash leaves them to the name, and again afterwards for those that the user wrote meanwhile. */
static int remove_user(const struct request *request, struct str name)
{
    int rc = link_authors_retire(request, name);

    if (rc == 0)
        rc = users_delete(request->node, caller_identity(&request->caller), name);
    return rc == 0 ? link_authors_retire(request, name) : rc;
}

static void delete_user(struct request *request)
{
    if (request_finds_user(request, request->names[0]) && may_change(request))
        request_end(request, remove_user(request, request->names[0]));
}

/* {"users": ["a", "b"]}. Protected users are passed over. */
static void delete_users(struct request *request)
{
    const json_t *names = json_object_get(request->body, "users");
    const json_t *name;
    size_t i;
    int rc = 0;

    json_array_foreach(names, i, name)
    {
        if ((rc == 0 || rc == ERR_NOT_FOUND) && !is_protected(request, json_text(name)))
            rc = remove_user(request, json_text(name));
    }
    if (json_is_array(names))
        request_end(request, rc == ERR_NOT_FOUND ? 0 : rc);
    else
        request_refuse(request, REQUEST_BAD, "[{key_missing,users}]");
}

/* ---- routes ---- */

static const struct admin_operation user_operations[] = {
    ROUTE("GET", "/api/users", get_users, FOR_ADMINISTRATORS, .order = BY_NAME,
          .help = "all users"),
    ROUTE("POST", "/api/users/*/check-password", check_password, FOR_TOOLS), /* for the tools */
    ROUTE("GET", "/api/users/without-permissions", get_users_without_permissions,
          FOR_ADMINISTRATORS, .order = BY_NAME,
          .help = "list users without access to any virtual host"),
    ROUTE("POST", "/api/users/bulk-delete", delete_users, FOR_ADMINISTRATORS,
          .help = "delete several users: {\"users\": [\"a\", \"b\"]}"),
    ROUTE("GET", "/api/users/*", get_user, FOR_ADMINISTRATORS, .help = "one user"),
    ROUTE("PUT", "/api/users/*", put_user, FOR_ADMINISTRATORS,
          .help = "create or replace a user: {\"password\": \"p\", \"tags\": \"management\"}; "
                  "password_hash can replace password"),
    ROUTE("PATCH", "/api/users/*", patch_user, FOR_ADMINISTRATORS,
          .help = "update the given fields of a user"), /* what the body does not name stays */
    ROUTE("DELETE", "/api/users/*", delete_user, FOR_ADMINISTRATORS,
          .help = "delete a user and close its connections"),
};
const struct route_table user_routes = ROUTE_TABLE(user_operations);
