/* SPDX-License-Identifier: Apache-2.0 */
/* Requests go to the socket of our node, or over HTTP to the remote broker. */
#include "tools/ctl/move/side.h"

#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <stdlib.h>

#define ANSWER_MAX (1U << 30)
#define CONNECT_MS 10000U
/* RabbitMQ takes minutes to import many queues. */
#define REQUEST_MS 600000U
/* The first request asks only for the overview, so a broker that hangs is given up sooner. */
#define FIRST_REQUEST_MS 60000U

static const char *encode(struct side *side, const char *text)
{
    size_t len = percent_encoded_len(str_from_c(text));
    char *encoded = arena_take(&side->arena, len + 1);
    struct writer w = writer_of(encoded, len);

    percent_encode(&w, str_from_c(text));
    return encoded;
}

const char *side_path(struct side *side, const char *path, const char *name)
{
    return name ? arena_print(&side->arena, "%s/%s", path, encode(side, name)).data : path;
}

void side_open_node(struct side *side, const struct invocation *invocation)
{
    *side = (struct side){.node = invocation, .shown = "this node"};
}

static const char *with_login(struct side *side, const char *url, const struct uri *uri)
{
    const char *host = strstr(url, "://") + 3;
    int len = (int)strlen(host) - (url[strlen(url) - 1] == '/');
    const char *login = "";

    if (!strchr(host, '@'))
        login = arena_print(&side->arena, "%s:%s@", encode(side, uri->user),
                            encode(side, uri->password))
                    .data;
    return arena_print(&side->arena, "%.*s%s%.*s", (int)(host - url), url, login, len, host).data;
}

bool side_open_remote(struct side *side, const char *url, const struct address *address)
{
    struct http_client_settings settings = {
        .connect_ms = CONNECT_MS, .total_ms = REQUEST_MS, .tls = address_tls(address)};
    char why[HTTP_ERROR_MAX];

    *side = (struct side){0};
    side->management = with_login(side, url, &address->uri);
    address_show(str_from_c(side->management), side->shown);
    settings.tls.server_name = NULL; /* The URI gives that name for the AMQP port only. */
    if (http_client_new(&settings, &side->http, why) == 0)
        return true;
    print_error(why);
    return false;
}

void side_close(struct side *side)
{
    http_client_free(side->http);
    json_decref(side->overview);
    json_decref(side->nodes);
    arena_fini(&side->arena);
}

/* ---- requests ---- */

/* Takes `answer`. `error` counts if there is no status. */
static json_t *judge(struct side *side, long status, json_t *answer, const char *error)
{
    const char *reason = json_string_in(answer, "reason");

    side->status = status;
    if (status / 100 == 2)
        return answer ? answer : json_null();
    if (status == 0)
        side->error = arena_copy(&side->arena, str_from_c(error)).data;
    else
        side->error =
            arena_print(&side->arena, "HTTP status %ld%s%s", status, reason[0] ? ", " : "", reason)
                .data;
    json_decref(answer);
    return NULL;
}

static json_t *call_node(struct side *side, const char *method, const char *path,
                         const json_t *body)
{
    struct answer answer;

    client_request(side->node, method, path, body, false, &answer);
    mem_free(answer.rows);
    return judge(side, answer.status, answer.body, answer.error);
}

static json_t *call_remote(struct side *side, const char *method, const char *path,
                           const json_t *body)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    const struct http_request request = {
        .url = arena_print(&side->arena, "%s%s", side->management, path).data,
        .method = method,
        .post = str_from_c(text),
        .headers = headers,
        .total_ms = side->overview ? REQUEST_MS : FIRST_REQUEST_MS,
    };
    struct http_reply reply = {.most = ANSWER_MAX};
    int rc = http_client_send(side->http, &request, &reply);
    json_t *answer = rc == 0 ? json_loadb(reply.body, reply.len, JSON_ALLOW_NUL, NULL) : NULL;

    if (rc == 0 && reply.status == 200 && !answer && !body)
        answer = judge(side, 0, NULL, "the answer is not JSON; is this the management port?");
    else
        answer = judge(side, rc == 0 ? reply.status : 0, answer, reply.error);
    http_reply_fini(&reply);
    free(text);
    return answer;
}

json_t *side_call(struct side *side, const char *method, const char *path, const json_t *body)
{
    return side->node ? call_node(side, method, path, body) : call_remote(side, method, path, body);
}

json_t *side_get(struct side *side, const char *what, const char *vhost, const char *columns)
{
    struct str path = arena_print(&side->arena, "/api/%s%s%s", side_path(side, what, vhost),
                                  columns ? "?columns=" : "", columns ? columns : "");

    return side_call(side, "GET", path.data, NULL);
}

/* Returns what GET /api/definitions/VHOST has: no users or permissions, and objects without their vhost. */
static json_t *definitions_of_vhost(const json_t *all, const char *vhost)
{
    static const char *const kinds[] = {"parameters", "policies", "queues", "exchanges",
                                        "bindings"};
    json_t *part = json_object();

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        json_t *list = json_array();

        FOR_EACH_OBJECT (object, json_object_get(all, kinds[i])) {
            if (!object_says(object, "vhost", vhost))
                continue;
            json_object_del(object, "vhost");
            json_array_append(list, object);
        }
        json_object_set_new(part, kinds[i], list);
    }
    return part;
}

/* RabbitMQ 4.2 fails to export a single vhost with a Korean name, but it can export all vhosts. */
json_t *side_get_definitions(struct side *side, const char *vhost)
{
    json_t *answer = side_get(side, "definitions", vhost, NULL);
    json_t *all;

    if (side->status != 500 || !vhost || text_is_ascii(str_from_c(vhost)))
        return answer;
    all = side_get(side, "definitions", NULL, NULL);
    answer = all ? definitions_of_vhost(all, vhost) : NULL;
    json_decref(all);
    return answer;
}

int side_complain(const struct side *side, const char *action)
{
    print_errorf("cannot %s %s: %s%s", action, side->shown, side->error,
                 side->status == 401 ? " (a move needs an administrator's user name and password)"
                                     : "");
    return EXIT_UNAVAILABLE;
}

/* ---- what the broker is ---- */

static bool passes_check(struct side *side, const char *check, const char *subject)
{
    json_t *answer = side_get(side, side_path(side, "health/checks", check), subject, NULL);
    bool passes = object_says(answer, "status", "ok");

    json_decref(answer);
    return passes;
}

/* The health checks do not say which port has which protocol, so only a protocol's standard port is found. */
static json_t *find_standard_listeners(struct side *side)
{
    static const struct {
        const char *protocol;
        int port;
    } standard[] = {{"mqtt", 1883}, {"mqtt/ssl", 8883}, {"stream", 5552}, {"stream/ssl", 5551}};
    const char *node = json_string_in(side->overview, "node");
    json_t *listeners = json_array();

    for (size_t i = 0; i < ARRAY_LEN(standard); i++)
        if (passes_check(side, "protocol-listener", standard[i].protocol) &&
            passes_check(side, "port-listener",
                         arena_print(&side->arena, "%d", standard[i].port).data))
            json_array_append_new(listeners,
                                  json_pack("{s:s, s:s, s:i}", "node", node, "protocol",
                                            standard[i].protocol, "port", standard[i].port));
    return listeners;
}

bool side_describe(struct side *side)
{
    side->overview = side_get(side, "overview", NULL, NULL);
    if (side->overview)
        side->nodes = side_get(
            side, "nodes", NULL,
            "name,running,enabled_plugins,disk_free,disk_free_limit,mem_alarm,disk_free_alarm");
    if (side_hides_statistics(side) && !json_object_get(side->overview, "listeners"))
        json_object_set_new(side->overview, "listeners", find_standard_listeners(side));
    return side->overview != NULL;
}

const char *side_version(const struct side *side)
{
    return json_string_in(side->overview, "rabbitmq_version");
}

bool side_is_at_least(const struct side *side, unsigned major, unsigned minor)
{
    struct str version = str_from_c(side_version(side));
    uint64_t first;
    uint64_t second;

    return text_to_number(text_cut(&version, '.'), UINT32_MAX, &first) &&
           text_to_number(text_cut(&version, '.'), UINT32_MAX, &second) &&
           (first > major || (first == major && second >= minor));
}

bool side_is_tokkimq(const struct side *side)
{
    return side->node || object_says(side->overview, "product_name", "TokkiMQ") ||
           json_object_get(side->overview, "compatibility"); /* product.name may be set. */
}

bool side_hides_statistics(const struct side *side)
{
    return !side->node && object_flag(side->overview, "disable_stats");
}

bool side_stores_amqp10(const struct side *side)
{
    return side_is_tokkimq(side) || side_is_at_least(side, 4, 0);
}

bool side_has_plugin(const struct side *side, const char *part)
{
    FOR_EACH_OBJECT (node, side->nodes)
        FOR_EACH_OBJECT (plugin, json_object_get(node, "enabled_plugins"))
            if (json_is_string(plugin) && strstr(json_string_value(plugin), part))
                return true;
    return false;
}

const json_t *side_listener(const struct side *side, const char *protocol)
{
    FOR_EACH_OBJECT (listener, json_object_get(side->overview, "listeners"))
        if (object_says(listener, "protocol", protocol) &&
            object_says(listener, "node", json_string_in(side->overview, "node")))
            return listener;
    return NULL;
}

bool side_speaks(const struct side *side, const char *protocol)
{
    FOR_EACH_OBJECT (listener, json_object_get(side->overview, "listeners"))
        if (strstr(json_string_in(listener, "protocol"), protocol))
            return true;
    return false;
}
