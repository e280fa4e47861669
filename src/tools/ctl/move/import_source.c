/* SPDX-License-Identifier: Apache-2.0 */
/* Only reads: nothing is changed at the old broker from here. */
#include "tools/ctl/move/import_source.h"

#include "admin/json/json.h"
#include "tools/ctl/client/ask.h"

#include <curl/curl.h>
#include <stdio.h>

#define ANSWER_MAX (1U << 30)

const char *import_source_escape(struct import_source *source, const char *text)
{
    char *escaped = curl_easy_escape(NULL, text, 0);
    const char *copy = arena_copy(&source->arena, str_from_c(escaped)).data;

    curl_free(escaped);
    return copy;
}

static bool complain(const char *why)
{
    print_error(why);
    return false;
}

/* A URL without a user gets that of the AMQP URI. */
static const char *with_login(struct import_source *source, const char *url)
{
    const char *host = strstr(url, "://") + 3;
    int len = (int)strlen(host) - (url[strlen(url) - 1] == '/');
    const char *login =
        strchr(host, '@') ? ""
                          : arena_print(&source->arena, "%s:%s@",
                                        import_source_escape(source, source->address.uri.user),
                                        import_source_escape(source, source->address.uri.password))
                                .data;

    return arena_print(&source->arena, "%.*s%s%.*s", (int)(host - url), url, login, len, host).data;
}

bool import_source_open(struct import_source *source, const char *uri, const char *management)
{
    struct http_client_settings settings = {.connect_ms = 10000, .total_ms = 600000};
    const struct address *address = &source->address;
    char why[HTTP_ERROR_MAX];
    const char *host;

    if (!uri || !address_is_http(str_from_c(management)))
        return complain("name the old broker: import-from amqp://user:password@host --management "
                        "http://host:15672");
    if (address_parse(str_from_c(uri), &source->address, why) != 0)
        return complain(why);
    if (address_is_local(address) || strcmp(address->uri.vhost, "/") != 0)
        return complain("the URI needs a host and no virtual host; -p chooses one");
    host = strstr(uri, "://") + 3;
    source->server = str_of(uri, (size_t)(host - uri) + strcspn(host, "/?"));
    source->query = uri + strcspn(uri, "?");
    source->management = with_login(source, management);
    settings.tls = address_tls(address);
    settings.tls.server_name = NULL; /* the URI names that of the AMQP port only */
    return http_client_new(&settings, &source->http, why) == 0 || complain(why);
}

void import_source_close(struct import_source *source)
{
    http_client_free(source->http);
    arena_fini(&source->arena);
}

static json_t *get(struct import_source *source, const char *what, const char *vhost,
                   const char *query)
{
    struct str url =
        arena_print(&source->arena, "%s/api/%s%s%s%s", source->management, what, vhost ? "/" : "",
                    vhost ? import_source_escape(source, vhost) : "", query);
    struct http_reply reply = {.most = ANSWER_MAX};
    int rc = http_client_ask(source->http, url.data, NULL, &reply);
    json_t *answer = rc == 0 && reply.status == 200
                         ? json_loadb(reply.body, reply.len, JSON_ALLOW_NUL, NULL)
                         : NULL;
    char shown[ADDRESS_SHOWN_MAX];

    address_show(url, shown);
    if (rc == 0)
        snprintf(reply.error, sizeof reply.error, "HTTP status %ld%s", reply.status,
                 reply.status == 401 ? " (an administrator's user name and password are required)"
                                     : "");
    if (!answer)
        print_errorf("cannot read the %s of %s: %s", what, shown, reply.error);
    http_reply_fini(&reply);
    return answer;
}

/* Remove the rows whose `key` is one of `words`, and count them. */
static size_t remove_rows(json_t *rows, const char *key, struct str words)
{
    size_t before = json_array_size(rows);

    for (size_t i = before; i-- > 0;)
        if (str_has_word(words, json_text(json_object_get(json_array_get(rows, i), key))))
            json_array_remove(rows, i);
    return before - json_array_size(rows);
}

/* Is `object`, a queue or an exchange as `type` says, one end of the binding? */
static bool is_bound(const json_t *binding, const json_t *object, struct str type)
{
    const json_t *name = json_object_get(object, "name");

    if (!str_equals(json_text(json_object_get(binding, "vhost")),
                    json_text(json_object_get(object, "vhost"))))
        return false;
    if (str_equals(type, STR("exchange")) && json_equal(json_object_get(binding, "source"), name))
        return true;
    return json_equal(json_object_get(binding, "destination"), name) &&
           str_equals(json_text(json_object_get(binding, "destination_type")), type);
}

/* What a federation link has made would fill up here with nobody to read it. */
static void remove_unwanted(json_t *objects, struct str type, json_t *bindings)
{
    for (size_t i = json_array_size(objects); i-- > 0;) {
        const json_t *object = json_array_get(objects, i);
        const json_t *arguments = json_object_get(object, "arguments");
        if (!json_object_get(arguments, "x-internal-purpose"))
            continue;
        for (size_t k = json_array_size(bindings); k-- > 0;)
            if (is_bound(json_array_get(bindings, k), object, type))
                json_array_remove(bindings, k);
        json_array_remove(objects, i);
    }
}

json_t *import_source_definitions(struct import_source *source, const char *vhost, bool with_links)
{
    json_t *definitions = get(source, "definitions", vhost, "");
    size_t links = with_links ? 0
                              : remove_rows(json_object_get(definitions, "parameters"), "component",
                                            STR("shovel federation-upstream"));

    remove_unwanted(json_object_get(definitions, "queues"), STR("queue"),
                    json_object_get(definitions, "bindings"));
    remove_unwanted(json_object_get(definitions, "exchanges"), STR("exchange"),
                    json_object_get(definitions, "bindings"));
    /* Two brokers of one name would share the queues of federation. */
    remove_rows(json_object_get(definitions, "global_parameters"), "name",
                STR("cluster_name internal_cluster_id"));
    if (links > 0)
        fprintf(stderr,
                "Left out: %zu shovels and upstreams, which would run on both brokers. "
                "--with-links takes them.\n",
                links);
    return definitions;
}

json_t *import_source_queues(struct import_source *source, const char *vhost)
{
    return get(source, "queues", vhost,
               "?columns=vhost,name,type,exclusive,auto_delete,arguments,messages,consumers");
}

json_t *import_source_shovel(struct import_source *source, const char *vhost, const char *queue)
{
    const char *path = import_source_escape(source, vhost);

    return json_pack("{s:o, s:s, s:b, s:b, s:s, s:o, s:s, s:b, s:b, s:s}", "src-uri",
                     json_sprintf("%.*s/%s%s", STR_ARG(source->server), path, source->query),
                     "src-queue", queue, "src-predeclared", 1, "src-watch-length", 1,
                     "dest-protocol", "local", "dest-uri", json_sprintf("amqp:///%s", path),
                     "dest-queue", queue, "dest-predeclared", 1, "dest-keep-address", 1,
                     "internal_owner", "import-from");
}
