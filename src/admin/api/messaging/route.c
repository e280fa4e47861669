/* SPDX-License-Identifier: Apache-2.0 */
/* Which queues a message would reach, and by which bindings. Nothing is published. */
#include "admin/api/routes.h"
#include "admin/json/binding_key.h"
#include "admin/json/json_meter.h"
#include "admin/request/object_answer.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "broker/session/publication.h"
#include "core/catalog/catalog.h"
#include "core/content.h"
#include "core/routing/explain.h"

#include <stdio.h>
#include <stdlib.h>

#define HEADERS_MAX 65536U

/* Routing outside of a shard. */
struct router {
    struct route_result route;
    struct policy_cache policies;
};

static struct str find_alternate(struct route_result *route, const struct vhost_view *view,
                                 const struct exchange *exchange)
{
    return policy_alternate(&CONTAINER_OF(route, struct router, route)->policies, view, exchange);
}

/* ---- one way ---- */

static json_t *describe_hop(const struct route_hop *hop)
{
    const struct binding *binding = hop->binding;
    bool is_queue = hop->kind == DESTINATION_QUEUE;
    char key[BINDING_KEY_MAX];
    json_t *json = json_pack("{s:o, s:o, s:s, s:s}", "source", json_of_text(hop->source->name),
                             "destination", json_of_text(hop->destination), "destination_type",
                             is_queue ? "queue" : "exchange", "by",
                             binding    ? "binding"
                             : is_queue ? "queue name"
                                        : "alternate exchange");

    if (!binding)
        return json;
    json_object_set_new(json, "routing_key", json_of_text(binding->routing_key));
    json_object_set_new(json, "arguments", json_of_table(binding->arguments));
    json_object_set_new(json, "properties_key",
                        json_of_text(binding_key(binding->routing_key, binding->arguments, key)));
    return json;
}

static void tell_hop(FILE *out, const struct route_hop *hop)
{
    const struct binding *binding = hop->binding;
    json_t *table;

    if (hop->before == HOP_NONE)
        (void)fprintf(
            out, "%.*s",
            STR_ARG(hop->source->name.len > 0 ? hop->source->name : STR("(default exchange)")));
    (void)fprintf(out, " -> %.*s (", STR_ARG(hop->destination));
    if (binding) {
        (void)fprintf(out, "binding '%.*s'", STR_ARG(binding->routing_key));
        if (binding->arguments.len > 0) {
            table = json_of_table(binding->arguments);
            (void)fputc(' ', out);
            (void)json_dumpf(table, out, JSON_COMPACT);
            json_decref(table);
        }
    } else {
        (void)fputs(hop->kind == DESTINATION_QUEUE ? "queue name" : "alternate exchange", out);
    }
    (void)fputc(')', out);
}

/* "shop -> audit (binding 'eu.#') -> audit.eu (binding '')": the way that ends with hop `last`. */
static json_t *describe_way(const struct vhost *vhost, const struct route_hops *hops, uint32_t last)
{
    json_t *path = json_array();
    json_t *reason;
    uint32_t *way;
    uint32_t count = 0;
    size_t len;
    char *text;
    FILE *out = open_memstream(&text, &len);

    for (uint32_t i = last; i != HOP_NONE; i = hops->all[i].before)
        count++;
    way = mem_alloc(count * sizeof *way);
    for (uint32_t i = last, at = count; i != HOP_NONE; i = hops->all[i].before)
        way[--at] = i;
    for (uint32_t i = 0; i < count && !json_meter_is_spent(); i++) {
        json_array_append_new(path, describe_hop(&hops->all[way[i]]));
        tell_hop(out, &hops->all[way[i]]);
    }
    (void)fclose(out);
    reason = json_of_text(str_of(text, len));
    free(text);
    mem_free(way);
    return json_pack("{s:o, s:o, s:o, s:o}", "queue", json_of_text(hops->all[last].destination),
                     "vhost", json_of_text(vhost->name), "reason", reason, "path", path);
}

static json_t *describe_ways(const struct vhost *vhost, const struct route_hops *hops)
{
    json_t *rows = json_array();

    for (uint32_t i = 0; i < hops->count && !json_meter_is_spent(); i++)
        if (hops->all[i].kind == DESTINATION_QUEUE)
            json_array_append_new(rows, describe_way(vhost, hops, i));
    return rows;
}

/* ---- the request ---- */

/* Answers or refuses the request. Under a pin of the catalog. */
static void explain(struct request *request, const struct vhost *vhost,
                    const struct route_input *input)
{
    struct router router = {.policies = {0}};
    struct route_hops hops = {0};
    const struct vhost_view *view = catalog_view(vhost);
    const struct exchange *exchange = view_find_exchange(view, exchange_of_path(request->names[1]));

    if (!exchange) {
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such exchange");
        return;
    }
    route_result_init(&router.route);
    router.route.find_alternate = find_alternate;
    router.route.shards = request->node->settings.shards;
    if (route_explain(view, exchange, input, &router.route, &hops))
        request_answer(request, describe_ways(vhost, &hops));
    else
        request_refuse(request, REQUEST_BAD, ROUTE_TOO_COSTLY);
    route_hops_fini(&hops);
    route_result_fini(&router.route);
    policy_cache_fini(&router.policies);
}

static void answer(struct request *request, const struct route_input *input)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        explain(request, vhost, input);
    reclaim_unpin(request->node->reclaim, &pin);
    if (!vhost && request_finds_vhost(request, request->names[0]))
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such exchange");
}

/* The body has "routing_key" and "headers", both as a client would send them. */
static void explain_route(struct request *request)
{
    const json_t *headers = json_object_get(request->body, "headers");
    struct writer table = writer_of(mem_alloc(HEADERS_MAX), HEADERS_MAX);
    struct publication publication = {0};
    struct route_input input = {.routing_key =
                                    json_text(json_object_get(request->body, "routing_key"))};
    struct refusal refusal;
    struct str *copies = NULL;

    if (!input.routing_key.data)
        input.routing_key = STR("");
    if (headers && (!json_is_object(headers) || json_write_table(headers, &table) != 0)) {
        request_refuse(request, REQUEST_BAD, "'headers' must be an object of less than %u bytes",
                       HEADERS_MAX);
    } else if (input.routing_key.len > UINT8_MAX) {
        request_refuse(request, REQUEST_BAD, "A routing key must not be longer than 255 bytes");
    } else {
        publication.props.flags = CONTENT_HAS_HEADERS;
        publication.props.headers = input.headers = str_of(table.start, writer_len(&table));
        input.properties = &publication.props;
        if (publication_copies(&publication, &copies, &input.more_key_count, &refusal) != 0) {
            request_refuse(request, REQUEST_BAD, "%s", refusal.text);
        } else {
            input.more_keys = copies;
            answer(request, &input);
        }
    }
    mem_free(copies);
    mem_free(table.start);
}

/* ---- routes ---- */

static const struct admin_operation routing_operations[] = {
    ROUTE("POST", "/api/exchanges/*/*/route", explain_route, FOR_MANAGEMENT,
          .help = "which queues a message would reach, and by which bindings: {\"routing_key\": "
                  "\"k\", \"headers\": {}}",
          .vhost = 1, .is_parallel = true, .only_reads = true),
};
const struct route_table routing_routes = ROUTE_TABLE(routing_operations);
