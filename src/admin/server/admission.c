/* SPDX-License-Identifier: Apache-2.0 */
/* The rules are RabbitMQ's: a tag for the kind of operation, then a permission in the vhost. */
#include "admin/server/admission.h"

#include "admin/http/http_policy.h"
#include "admin/request/reach.h"

#include <strings.h>

/* ---- is there such an operation? ---- */

static bool is_served(enum http_role role, const struct admin_operation *operation)
{
    switch (role) {
    case HTTP_TOOLS:
        return true;
    case HTTP_MANAGEMENT:
        return operation->access != FOR_TOOLS && operation->access != FOR_SCRAPERS;
    case HTTP_METRICS:
        return operation->access == FOR_SCRAPERS;
    }
    return false;
}

/* ---- who is it? ---- */

/* Backends are told it at the login. `operation->vhost` names only a vhost that the user must be able to enter, which
 * the routes that administer a vhost do not ask for. */
static struct str vhost_in_path(const struct admin_operation *operation,
                                const struct request *request)
{
    static const char *const administering[] = {
        "/api/vhosts/*",       "/api/permissions/*", "/api/topic-permissions/*",
        "/api/vhost-limits/*", "/api/traces/*",      "/api/stream/connections/*"};

    if (operation->vhost != 0)
        return request->names[operation->vhost - 1];
    for (size_t i = 0; i < ARRAY_LEN(administering); i++)
        if (str_starts_with(str_from_c(operation->path), str_from_c(administering[i])))
            return request->names[0];
    return STR("");
}

static bool log_in(struct node *node, struct request *request, struct str vhost)
{
    struct sockaddr_storage peer;
    char *password;
    char *name;
    enum login_result result;

    if (!http_credentials(request, &name, &password)) {
        request_refuse(request, REQUEST_NOT_AUTHORISED, "Login failed");
        return false;
    }
    http_peer(request, &peer);
    identity_fini(&request->caller.identity);
    result =
        caller_log_in(node, str_from_c(name), str_from_c(password), vhost, &peer, &request->caller);
    http_forget(name);
    http_forget(password);
    if (result == LOGIN_REFUSED)
        request_refuse(request, REQUEST_NOT_AUTHORISED, "Login failed");
    else if (result == LOGIN_REFUSED_BY_ADDRESS)
        request_refuse(request, REQUEST_NOT_AUTHORISED, "User can only log in via localhost");
    else if (result == LOGIN_IMPOSSIBLE)
        request_refuse(request, REQUEST_UNAVAILABLE, "The node is not responding");
    return result == LOGIN_DONE;
}

/* ---- may he? ---- */

static bool has_tag(struct request *request, enum operation_access access)
{
    static const struct {
        unsigned tag;
        const char *reason;
    } needed[] = {
        [FOR_MANAGEMENT] = {TAG_MANAGEMENT, "Not management user"},
        [FOR_POLICYMAKERS] = {TAG_POLICYMAKER, "Not policymaker"},
        [FOR_MONITORS] = {TAG_MONITORING, "Not monitor user"},
        [FOR_ADMINISTRATORS] = {TAG_ADMINISTRATOR, "Not administrator user"},
    };

    if (request->caller.tags & needed[access].tag)
        return true;
    request_refuse(request, REQUEST_NOT_AUTHORISED, "%s", needed[access].reason);
    return false;
}

static bool needs_vhost_access(const struct admin_operation *operation, const struct caller *caller)
{
    bool acts_as_client =
        operation->access == FOR_MANAGEMENT && strcmp(operation->method, "GET") != 0;

    if (operation->outsiders == OUTSIDERS_MONITORS)
        return !caller_is_monitor(caller);
    return operation->outsiders == OUTSIDERS_NONE || acts_as_client ||
           !caller_is_administrator(caller);
}

/* One that is not there is the handler's matter. */
static void check_vhost(struct node *node, const struct admin_operation *operation,
                        struct request *request)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool may;

    if (operation->vhost == 0 || !needs_vhost_access(operation, &request->caller))
        return;
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, request->names[operation->vhost - 1]);
    may = !vhost || caller_may_enter(&request->caller, vhost);
    reclaim_unpin(node->reclaim, &pin);
    if (!may)
        request_refuse(request, REQUEST_NOT_AUTHORISED,
                       "User not authorised to access virtual host");
}

/* ---- does the configuration allow it? ---- */

static bool changes_operator_policy(const struct admin_operation *operation,
                                    const struct request *request)
{
    return operation->restriction == RESTRICT_OPERATOR_POLICIES ||
           (operation->restriction == RESTRICT_PARAMETERS &&
            str_equals(request->names[0], STR("operator_policy")));
}

static bool is_allowed(const struct http_policy *policy, const struct admin_operation *operation,
                       struct request *request)
{
    const char *login = request_header(request, "Authorization");
    bool has_password = operation->restriction == RESTRICT_PASSWORDS ||
                        (login && strncasecmp(login, "Basic", strlen("Basic")) == 0);

    if (policy->refuses_passwords && has_password)
        request_refuse(request, REQUEST_NOT_AUTHORISED, "HTTP access denied: basic auth disabled");
    else if (policy->locks_operator_policies && changes_operator_policy(operation, request))
        request_refuse(request, REQUEST_NO_METHOD,
                       "Broker settings disallow editing of operator policies.");
    else if (policy->locks_replicas && operation->restriction == RESTRICT_REPLICAS)
        request_refuse(request, REQUEST_NO_METHOD,
                       "Broker settings disallow quorum queue replica operations.");
    else
        return true;
    return false;
}

static void check_user(struct node *node, const struct http_policy *policy,
                       const struct admin_operation *operation, struct request *request)
{
    bool is_guarded = policy->guards_reference && operation->restriction == RESTRICT_REFERENCE;
    enum operation_access access = is_guarded ? FOR_MANAGEMENT : operation->access;

    if (!is_allowed(policy, operation, request) || access == FOR_EVERYBODY)
        return;
    if (!node)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "The node is not running; start it with 'rabbitmqctl start_app'");
    else if (log_in(node, request, vhost_in_path(operation, request)) && has_tag(request, access))
        check_vhost(node, operation, request);
}

/* ---- can these be names? ---- */

/* Nothing has a longer name, so there is nothing to read or to delete. A name that a PUT stores must survive an export
 * to JSON; older objects with other names can still be read and deleted. */
static void check_names(const struct admin_operation *operation, struct request *request)
{
    bool only_finds = str_has_word(STR("GET DELETE"), str_from_c(operation->method));
    bool stores = strcmp(operation->method, "PUT") == 0;

    for (size_t i = 0; i < REQUEST_NAMES_MAX && request->status == 0; i++) {
        struct str name = request->names[i];
        if (i + 1 == operation->any_text || name.len == 0)
            continue;
        if (name.len > UINT8_MAX)
            request_refuse(request, only_finds ? REQUEST_NOT_FOUND : REQUEST_BAD,
                           "A name must not be longer than 255 bytes");
        else if (stores && (!str_is_utf8(name) || memchr(name.data, '\0', name.len)))
            request_refuse(request, REQUEST_BAD, "A name must be valid UTF-8, without NUL");
    }
}

void admission_check(struct node *node, enum http_role role,
                     const struct admin_operation *operation, const char *methods,
                     struct request *request)
{
    request->caller.is_local = role == HTTP_TOOLS;
    reach_take_caller(request);
    if (operation && !is_served(role, operation)) {
        operation = NULL;
        methods = "";
    }
    if (!operation && methods[0]) {
        request_refuse(request, REQUEST_NO_METHOD, "This path does not support the method");
        if (!request->policy || !request->policy->hides_methods)
            request_add_header(request, "Allow", "%s", methods);
    } else if (!operation) {
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such path");
    } else if (role == HTTP_MANAGEMENT) {
        check_user(node, request->policy, operation, request);
    }
    if (operation)
        check_names(operation, request);
}

void admission_check_monitor(struct node *node, struct request *request)
{
    if (!node)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "The node is not running; start it with 'rabbitmqctl start_app'");
    else if (log_in(node, request, STR("")))
        (void)has_tag(request, FOR_MONITORS);
}

/* ---- the answer ---- */

/* Monitors see connections everywhere, but no queues where they have no permission. */
static bool sees_all(const struct request *request, const struct admin_operation *operation)
{
    return (operation->rows != ROWS_IN_VHOSTS || operation->outsiders == OUTSIDERS_MONITORS) &&
           (request->caller.tags & TAG_MONITORING);
}

static bool is_own(const struct request *request, const json_t *row)
{
    const json_t *user = json_object_get(row, "user");

    if (!user)
        user = json_object_get(json_object_get(row, "channel_details"), "user");
    return user && str_equals(json_text(user), identity_name(&request->caller.identity));
}

static bool sees_vhost(const struct request *request, const json_t *name)
{
    const struct vhost *vhost =
        name ? catalog_find_vhost(request->node->catalog, json_text(name)) : NULL;
    return vhost && caller_sees_vhost(&request->caller, vhost);
}

static bool sees(const struct request *request, const struct admin_operation *operation,
                 const json_t *row)
{
    switch (operation->rows) {
    case ROWS_OF_USERS:
        return is_own(request, row);
    case ROWS_IN_VHOSTS:
        return operation->vhost != 0 || sees_vhost(request, json_object_get(row, "vhost"));
    case ROWS_ARE_VHOSTS:
        return sees_vhost(request, json_object_get(row, "name"));
    case ROWS_ARE_PUBLIC:
        break;
    }
    return true;
}

/* A single object that belongs to nobody, such as the overview, is for all. A vhost has neither member, but is not. */
static bool is_shared(const struct admin_operation *operation, const json_t *object)
{
    return operation->rows != ROWS_ARE_VHOSTS && !json_object_get(object, "vhost") &&
           !json_object_get(object, "user");
}

void admission_filter(const struct admin_operation *operation, struct request *request)
{
    json_t *answer = request->answer;
    struct reclaim_pin pin;
    json_t *seen;

    if (request->caller.is_local || !request->node || request->status != 200 ||
        operation->access == FOR_ADMINISTRATORS || sees_all(request, operation))
        return;
    reclaim_pin(request->node->reclaim, &pin);
    if (json_is_array(answer)) {
        seen = json_array();
        for (size_t i = 0; i < json_array_size(answer); i++)
            if (sees(request, operation, json_array_get(answer, i)))
                json_array_append(seen, json_array_get(answer, i));
        request->answer = seen;
        json_decref(answer);
    } else if (json_is_object(answer) && !is_shared(operation, answer) &&
               !sees(request, operation, answer)) {
        request_refuse(request, REQUEST_NOT_AUTHORISED, "Not monitor user");
    }
    reclaim_unpin(request->node->reclaim, &pin);
}
