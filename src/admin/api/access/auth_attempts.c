/* SPDX-License-Identifier: Apache-2.0 */
/* How often clients logged in, or tried to. */
#include "admin/api/routes.h"
#include "auth/login/login.h"
#include "base/mem.h"

static json_t *describe(const struct attempt_source *source)
{
    json_t *row = json_pack("{s:s, s:I, s:I, s:I}", "protocol", source->protocol, "auth_attempts",
                            (json_int_t)(source->succeeded + source->failed),
                            "auth_attempts_failed", (json_int_t)source->failed,
                            "auth_attempts_succeeded", (json_int_t)source->succeeded);

    if (source->address[0]) {
        json_object_set_new(row, "remote_address", json_string(source->address));
        json_object_set_new(row, "username", json_of_text(str_from_c(source->user)));
    }
    return row;
}

static void answer(struct request *request, bool by_source)
{
    json_t *rows = json_array();
    size_t count;
    struct attempt_source *sources =
        attempts_copy(login_attempts(request->node->logins), by_source, &count);

    for (size_t i = 0; i < count; i++)
        if (sources[i].succeeded + sources[i].failed > 0)
            json_array_append_new(rows, describe(&sources[i]));
    mem_free(sources);
    request_answer(request, rows);
}

static void get_auth_attempts(struct request *request)
{
    answer(request, false);
}

static void get_auth_attempts_by_source(struct request *request)
{
    answer(request, true);
}

static void delete_auth_attempts(struct request *request)
{
    attempts_reset(login_attempts(request->node->logins));
    request_end(request, 0);
}

static void track_auth_sources(struct request *request)
{
    attempts_track_sources(login_attempts(request->node->logins), true);
    request_end(request, 0);
}

static void forget_auth_sources(struct request *request)
{
    attempts_track_sources(login_attempts(request->node->logins), false);
    request_end(request, 0);
}

/* ---- routes ---- */

static const struct admin_operation auth_attempt_operations[] = {
    ROUTE("GET", "/api/auth/attempts/*", get_auth_attempts, FOR_MONITORS,
          .help = "authentication attempts by protocol", .rows = ROWS_ARE_PUBLIC,
          .is_of_node = true),
    ROUTE("GET", "/api/auth/attempts/*/source", get_auth_attempts_by_source, FOR_MONITORS,
          .help = "authentication attempts by address and user", .rows = ROWS_ARE_PUBLIC,
          .is_of_node = true),
    ROUTE("DELETE", "/api/auth/attempts/*", delete_auth_attempts, FOR_ADMINISTRATORS,
          .help = "reset the authentication attempt counters", .is_of_node = true),
    ROUTE("DELETE", "/api/auth/attempts/*/source", delete_auth_attempts, FOR_ADMINISTRATORS,
          .help = "reset the same counters", .is_of_node = true),
    ROUTE("POST", "/api/auth/source-tracking", track_auth_sources, FOR_TOOLS),
    ROUTE("DELETE", "/api/auth/source-tracking", forget_auth_sources, FOR_TOOLS),
};
const struct route_table auth_attempt_routes = ROUTE_TABLE(auth_attempt_operations);
