/* SPDX-License-Identifier: Apache-2.0 */
/* What only the command-line tools ask of a node, for diagnosis and for the test suites of clients. */
#include "admin/api/routes.h"
#include "auth/login/login.h"
#include "auth/user/loopback_users.h"
#include "base/arena.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/session/message_sizes.h"
#include "broker/stats/listing.h"

#define ANSWER_MS 60000U

static void get_cookie_hash(struct request *request)
{
    char hash[COOKIE_HASH_MAX];

    if (request->program->cookie_hash(request->program->program, hash))
        request_answer(request, json_pack("{s:s, s:s}", "result", "ok", "value", hash));
    else
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "The node has no Erlang cookie; see the broker's log for the reason");
}

/* ---- message sizes ---- */

static void add_sizes(struct listing *listing, const struct broker_shard *here)
{
    for (uint32_t i = 0; i < PROTOCOL_LABELS; i++)
        histogram_read(&message_sizes_of(here)[i], listing->context);
}

static void get_message_sizes(struct request *request)
{
    static const struct collector collector = {.shard = add_sizes};
    const struct histogram_counts *sizes;
    struct listing *listing;
    json_t *counts;
    int rc = listing_collect(request->node, &collector, mem_alloc_zero(sizeof *sizes), ANSWER_MS,
                             &listing);

    if (rc != 0) {
        request_end(request, rc);
        return;
    }
    sizes = listing->context;
    counts = json_array();
    for (uint32_t i = 0; i < message_size_ranges.count; i++)
        json_array_append_new(counts, json_integer((json_int_t)sizes->counts[i]));
    listing_free(listing);
    request_answer(request, json_pack("[{s:o, s:o}]", "name",
                                      json_of_text(request->program->node_name), "counts", counts));
}

/* ---- changes that last until the node stops ---- */

static void hold_alarm(struct request *request, bool is_held)
{
    bool is_memory = str_equals(request->names[0], STR("memory"));

    if (!is_memory && !str_equals(request->names[0], STR("disk"))) {
        request_refuse(request, REQUEST_BAD, "The resource of an alarm is memory or disk");
        return;
    }
    if (is_held)
        log_warn("an administrator has set an alarm by hand; it lasts until it is cleared in the "
                 "same way or the node stops",
                 "resource=%.*s", STR_ARG(request->names[0]));
    alarm_hold(request->node, is_memory ? ALARM_MEMORY : ALARM_DISK_FREE, is_held);
    request_end(request, 0);
}

static void put_alarm(struct request *request)
{
    hold_alarm(request, true);
}

static void delete_alarm(struct request *request)
{
    hold_alarm(request, false);
}

/* The answer has no "term" if the setting has no value. */
static void get_term(struct request *request)
{
    const struct program_access *program = request->program;
    struct arena arena = {0};
    struct str term = program->get_term(program->program, request->names[0],
                                        request->node ? node_limits(request->node) : NULL, &arena);

    request_answer(request, json_pack("{s:o*}", "term", term.data ? json_of_text(term) : NULL));
    arena_fini(&arena);
}

static void put_term(struct request *request)
{
    const struct program_access *program = request->program;
    struct node *node = request->node;
    struct limits limits = node ? *node_limits(node) : (struct limits){0};
    struct lines remarks = {0};
    struct str term;

    if (!request_text(request, "term", &term))
        return;
    if (program->set_term(program->program, request->names[0], term, node ? &limits : NULL,
                          &remarks) != 0) {
        request_refuse(request, REQUEST_BAD, "The value is not valid");
        request_list_reasons(request, &remarks);
    } else {
        if (node) {
            node_set_limits(node, &limits);
            alarm_check_memory(node);
        }
        log_warn("an administrator has changed a setting; put it into the configuration to keep it "
                 "after a reload or restart",
                 "name=%.*s", STR_ARG(request->names[0]));
        request_answer(request,
                       json_pack("{s:o*}", "warnings",
                                 remarks.count > 0 ? json_of_text(lines_end(&remarks)) : NULL));
    }
    lines_fini(&remarks);
}

static void add_name(void *names, struct str name)
{
    json_array_append_new(names, json_of_text(name));
}

static void get_loopback_users(struct request *request)
{
    json_t *names = json_array();

    loopback_users_each(login_loopback_users(request->node->logins), add_name, names);
    request_answer(request, names);
}

static void put_loopback_users(struct request *request)
{
    const json_t *given = json_object_get(request->body, "users");
    size_t count = json_array_size(given);
    struct str *names = mem_alloc_zero((count + 1) * sizeof *names);
    bool is_valid = json_is_array(given);

    for (size_t i = 0; i < count; i++) {
        is_valid &= json_is_string(json_array_get(given, i));
        names[i] = json_text(json_array_get(given, i));
    }
    if (is_valid) {
        loopback_users_replace(login_loopback_users(request->node->logins), names, count);
        log_warn("an administrator has replaced loopback_users; the configured list applies again "
                 "when the node starts next",
                 "users=%zu", count);
        request_end(request, 0);
    } else {
        request_refuse(request, REQUEST_BAD, "'users' must be an array of strings");
    }
    mem_free(names);
}

static void clear_auth_cache(struct request *request)
{
    login_clear_caches(request->node->logins);
    request_end(request, 0);
}

static void add_signing_key(struct request *request)
{
    const char *pem = json_string_value(json_object_get(request->body, "pem"));
    const struct configured_key key = {json_string_in(request->body, "name"),
                                       pem ? KEY_AS_PEM : KEY_AS_JSON,
                                       pem ? pem : json_string_in(request->body, "json")};
    char error[HTTP_ERROR_MAX];

    if (login_add_signing_key(request->node->logins, &key, error) != 0) {
        request_refuse(request, REQUEST_BAD, "%s", error);
        return;
    }
    log_warn("an administrator has added an OAuth 2 signing key; put it into the configuration to "
             "keep it after a restart",
             "key='%.100s'", key.name);
    request_end(request, 0);
}

/* ---- routes ---- */

static const struct admin_operation diagnostic_operations[] = {
    ROUTE("GET", "/api/node/cookie-hash", get_cookie_hash, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("GET", "/api/cluster/message-sizes", get_message_sizes, FOR_TOOLS, .reach = REACH_ROWS),
    ROUTE("PUT", "/api/node/alarms/*", put_alarm, FOR_TOOLS),
    ROUTE("DELETE", "/api/node/alarms/*", delete_alarm, FOR_TOOLS),
    ROUTE("GET", "/api/node/settings/*", get_term, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("PUT", "/api/node/settings/*", put_term, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("GET", "/api/node/loopback-users", get_loopback_users, FOR_TOOLS),
    ROUTE("PUT", "/api/node/loopback-users", put_loopback_users, FOR_TOOLS),
    ROUTE("POST", "/api/node/signing-keys", add_signing_key, FOR_TOOLS),
    ROUTE("DELETE", "/api/auth/cache", clear_auth_cache, FOR_TOOLS, .reach = REACH_ALL,
          .is_parallel = true),
};
const struct route_table diagnostic_routes = ROUTE_TABLE(diagnostic_operations);
