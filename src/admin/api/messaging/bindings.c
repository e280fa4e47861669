/* SPDX-License-Identifier: Apache-2.0 */
/* Bindings, as the catalog has them: all, those of one object, those between two. */
#include "admin/api/routes.h"
#include "admin/json/binding_key.h"
#include "admin/request/object_answer.h"
#include "admin/views/binding_rates.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "core/catalog/catalog.h"

/* How a client has written a properties_key. */
enum key_form {
    KEY_AS_LISTED,
    KEY_UNQUOTED,
    KEY_PARTLY_QUOTED, /* The topology operator quotes '~' and nothing else. */
};

/* Which are meant. A NULL string: any. */
struct binding_filter {
    struct str source;
    struct str destination;
    bool has_kind;
    enum destination_kind kind;
    struct str key; /* its properties_key */
    enum key_form key_form;
};

/* What is bound to the default exchange, by its name, is stored nowhere. */
struct binding_row {
    struct str source;
    struct str destination;
    enum destination_kind kind;
    struct str routing_key;
    struct str arguments;
    const struct exchange *exchange; /* NULL: the default one */
};

/* Only a literal '~' begins the hash of the arguments, so the key is split before it is decoded. */
static bool has_partly_quoted_key(struct str given, const struct binding_row *row)
{
    char key[BINDING_KEY_MAX];
    char decoded[BINDING_KEY_MAX];
    struct writer w = writer_of(decoded, sizeof decoded);
    struct str routing_key = percent_decode(&w, text_cut(&given, '~'));
    struct str hash = binding_key(STR(""), row->arguments, key);

    (void)text_cut(&hash, '~');
    return !w.failed && str_equals(routing_key, row->routing_key) && str_equals(given, hash);
}

static bool has_key(const struct binding_filter *filter, const struct binding_row *row)
{
    char key[BINDING_KEY_MAX];

    if (filter->key_form == KEY_AS_LISTED)
        return str_equals(filter->key, binding_key(row->routing_key, row->arguments, key));
    if (filter->key_form == KEY_UNQUOTED)
        return str_equals(filter->key, binding_key_unquoted(row->routing_key, row->arguments, key));
    return has_partly_quoted_key(filter->key, row);
}

static bool is_meant(const struct binding_filter *filter, const struct binding_row *row)
{
    return (!filter->source.data || str_equals(filter->source, row->source)) &&
           (!filter->destination.data || str_equals(filter->destination, row->destination)) &&
           (!filter->has_kind || filter->kind == row->kind) &&
           (!filter->key.data || has_key(filter, row));
}

static json_t *describe(const struct request *request, struct str vhost,
                        const struct binding_row *row)
{
    char key[BINDING_KEY_MAX];
    json_t *json =
        json_pack("{s:o, s:o, s:o, s:s, s:o, s:o}", "source", json_of_text(row->source), "vhost",
                  json_of_text(vhost), "destination", json_of_text(row->destination),
                  "destination_type", row->kind == DESTINATION_QUEUE ? "queue" : "exchange",
                  "routing_key", json_of_text(row->routing_key), "properties_key",
                  json_of_text(binding_key(row->routing_key, row->arguments, key)));

    request_add_arguments(request, json, row->arguments);
    return json;
}

typedef void take_binding(void *context, const struct vhost *vhost, const struct binding_row *row);

/* Who gets the bindings of a vhost that the filter lets through. */
struct walk {
    const struct vhost *vhost;
    const struct vhost_view *view;
    const struct binding_filter *filter;
    take_binding *take;
    void *context;
};

static void offer_default_binding(const struct walk *walk, const struct queue_record *queue)
{
    struct binding_row row = {STR(""), queue->name, DESTINATION_QUEUE, queue->name, STR(""), NULL};

    if (is_meant(walk->filter, &row))
        walk->take(walk->context, walk->vhost, &row);
}

/* `source` is NULL for the bindings to a destination, which have many sources. */
static void offer_bindings(const struct walk *walk, const struct hamt *bindings,
                           const struct exchange *source)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, bindings);
    while ((binding = view_next_binding_to(walk->view, &iter))) {
        struct binding_row row = {
            binding->source,    binding->destination,
            binding->kind,      binding->routing_key,
            binding->arguments, source ? source : view_find_exchange(walk->view, binding->source)};
        if (is_meant(walk->filter, &row))
            walk->take(walk->context, walk->vhost, &row);
    }
}

static void walk_to_destination(const struct walk *walk)
{
    const struct queue_record *queue = view_find_queue(walk->view, walk->filter->destination);
    const struct exchange *exchange = view_find_exchange(walk->view, walk->filter->destination);

    if (queue) {
        offer_default_binding(walk, queue);
        offer_bindings(walk, &queue->bindings_to, NULL);
    }
    if (exchange)
        offer_bindings(walk, &exchange->bindings_to, NULL);
}

static void walk_from_sources(const struct walk *walk)
{
    struct str source = walk->filter->source;
    const struct queue_record *queue;
    const struct exchange *exchange;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &walk->view->queues);
    while (source.len == 0 && (queue = view_next_queue(&iter)))
        offer_default_binding(walk, queue);
    hamt_iter_init(&iter, &walk->view->exchanges);
    while (!source.data && (exchange = view_next_exchange(&iter)))
        offer_bindings(walk, &exchange->bindings_from, exchange);
    exchange = source.data ? view_find_exchange(walk->view, source) : NULL;
    if (exchange)
        offer_bindings(walk, &exchange->bindings_from, exchange);
}

/* Under a pin of the catalog. */
static void walk(const struct vhost *vhost, const struct binding_filter *filter, take_binding *take,
                 void *context)
{
    const struct walk self = {vhost, catalog_view(vhost), filter, take, context};

    if (filter->destination.data)
        walk_to_destination(&self);
    else
        walk_from_sources(&self);
}

/* ---- listings ---- */

struct rows {
    const struct request *request;
    json_t *array;
    struct binding_rates *rates;
};

static void add_row(void *context, const struct vhost *vhost, const struct binding_row *row)
{
    struct rows *rows = context;
    json_t *json = describe(rows->request, vhost->name, row);

    row_add_binding_rate(json, rows->rates, catalog_view(vhost), row->exchange,
                         row->kind == DESTINATION_QUEUE);
    json_array_append_new(rows->array, json);
}

/* NULL: there is no such vhost, and the request is refused. */
static json_t *list(struct request *request, const struct binding_filter *filter)
{
    struct rows rows = {.request = request};
    const struct vhost *vhost;
    struct reclaim_pin pin;

    if (!binding_rates_collect(request, &rows.rates))
        return NULL;
    rows.array = json_array();
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        walk(vhost, filter, add_row, &rows);
    reclaim_unpin(request->node->reclaim, &pin);
    binding_rates_free(rows.rates);
    if (vhost || request_finds_vhost(request, request->names[0]))
        return rows.array;
    json_decref(rows.array);
    return NULL;
}

static void answer_list(struct request *request, const struct binding_filter *filter)
{
    json_t *rows = list(request, filter);

    if (rows)
        request_answer(request, rows);
}

static void get_bindings(struct request *request)
{
    const struct binding_filter all = {.has_kind = false};
    struct rows rows = {.request = request};
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    if (!binding_rates_collect(request, &rows.rates))
        return;
    rows.array = json_array();
    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        if (caller_sees_vhost(&request->caller, vhost))
            walk(vhost, &all, add_row, &rows);
    reclaim_unpin(request->node->reclaim, &pin);
    binding_rates_free(rows.rates);
    request_answer(request, rows.array);
}

static void get_bindings_of_vhost(struct request *request)
{
    answer_list(request, &(struct binding_filter){.has_kind = false});
}

static void get_bindings_from_exchange(struct request *request)
{
    answer_list(request, &(struct binding_filter){.source = exchange_of_path(request->names[1])});
}

static void get_bindings_to_exchange(struct request *request)
{
    answer_list(request, &(struct binding_filter){.destination = request->names[1],
                                                  .has_kind = true,
                                                  .kind = DESTINATION_EXCHANGE});
}

static void get_bindings_to_queue(struct request *request)
{
    answer_list(request, &(struct binding_filter){.destination = request->names[1],
                                                  .has_kind = true,
                                                  .kind = DESTINATION_QUEUE});
}

/* ---- between two: names are vhost, source, destination and perhaps the properties_key ---- */

static void note_found(void *context, const struct vhost *vhost, const struct binding_row *row)
{
    (void)vhost;
    (void)row;
    *(bool *)context = true;
}

/* The first form of the key that names a binding counts. "~" always stands for the empty routing key. */
static struct binding_filter between(const struct request *request, enum destination_kind kind)
{
    struct binding_filter filter = {.source = exchange_of_path(request->names[1]),
                                    .destination = request->names[2],
                                    .has_kind = true,
                                    .kind = kind,
                                    .key = request->names[3]};
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is_found = false;

    if (!filter.key.data || str_equals(filter.key, STR("~")))
        return filter;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    for (; vhost && filter.key_form != KEY_PARTLY_QUOTED; filter.key_form++) {
        walk(vhost, &filter, note_found, &is_found);
        if (is_found)
            break;
    }
    reclaim_unpin(request->node->reclaim, &pin);
    return filter;
}

static void get_bindings_exchange_queue(struct request *request)
{
    struct binding_filter filter = between(request, DESTINATION_QUEUE);
    answer_list(request, &filter);
}

static void get_bindings_exchange_exchange(struct request *request)
{
    struct binding_filter filter = between(request, DESTINATION_EXCHANGE);
    answer_list(request, &filter);
}

static void answer_one(struct request *request, enum destination_kind kind)
{
    struct binding_filter filter = between(request, kind);
    json_t *rows = list(request, &filter);

    if (rows)
        request_answer_first(request, rows);
}

static void get_binding_exchange_queue(struct request *request)
{
    answer_one(request, DESTINATION_QUEUE);
}

static void get_binding_exchange_exchange(struct request *request)
{
    answer_one(request, DESTINATION_EXCHANGE);
}

/* ---- changes ---- */

static void add(struct request *request, enum destination_kind kind)
{
    char key[BINDING_KEY_MAX];
    char quoted[3 * BINDING_KEY_MAX];
    struct object_change change = {.kind = BIND,
                                   .source = exchange_of_path(object_name_meant(request, 1, false)),
                                   .name = object_name_meant(request, 2, kind == DESTINATION_QUEUE),
                                   .routing_key =
                                       json_text(json_object_get(request->body, "routing_key")),
                                   .is_to_exchange = kind == DESTINATION_EXCHANGE};
    char encoded[3 * UINT8_MAX];
    struct writer destination = writer_of(encoded, sizeof encoded);
    struct str shown;

    if (change.routing_key.len > UINT8_MAX) {
        request_refuse(request, REQUEST_BAD, "A routing key must not be longer than 255 bytes");
        return;
    }
    if (!object_arguments_read(request, &change.arguments))
        return;
    if (object_change_make(request, &change, NULL)) {
        shown = binding_key(change.routing_key, change.arguments, key);
        request->status = 201;
        shown = binding_key_in_path(shown, quoted);
        percent_encode(&destination, change.name);
        request_add_header(request, "Location", "%.*s/%.*s", STR_ARG(writer_text(&destination)),
                           STR_ARG(shown));
    }
    mem_free((void *)(uintptr_t)change.arguments.data);
}

static void add_binding_exchange_queue(struct request *request)
{
    add(request, DESTINATION_QUEUE);
}

static void add_binding_exchange_exchange(struct request *request)
{
    add(request, DESTINATION_EXCHANGE);
}

/* The first that has the key; its strings are the heap's. */
static void keep(void *context, const struct vhost *vhost, const struct binding_row *row)
{
    struct object_change *change = context;
    char *text;

    (void)vhost;
    if (change->arguments.data)
        return;
    text = mem_alloc(row->arguments.len + row->routing_key.len + 1);
    change->arguments = str_place(row->arguments, &text);
    change->routing_key = str_place(row->routing_key, &text);
}

static void end(struct request *request, enum destination_kind kind)
{
    struct binding_filter filter = between(request, kind);
    struct object_change change = {.kind = UNBIND,
                                   .source = filter.source,
                                   .name = filter.destination,
                                   .is_to_exchange = kind == DESTINATION_EXCHANGE};
    const struct vhost *vhost;
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        walk(vhost, &filter, keep, &change);
    reclaim_unpin(request->node->reclaim, &pin);
    if (!change.arguments.data)
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such binding");
    else if (object_change_make(request, &change, NULL))
        request->status = 204;
    mem_free((void *)(uintptr_t)change.arguments.data);
}

static void delete_binding_exchange_queue(struct request *request)
{
    end(request, DESTINATION_QUEUE);
}

static void delete_binding_exchange_exchange(struct request *request)
{
    end(request, DESTINATION_EXCHANGE);
}

/* ---- routes ---- */

static const struct admin_operation exchange_binding_operations[] = {
    ROUTE("GET", "/api/exchanges/*/*/bindings/source", get_bindings_from_exchange, FOR_MANAGEMENT,
          .order = BY_SOURCE, .help = "list the bindings that have this exchange as their source",
          .vhost = 1),
    ROUTE("GET", "/api/exchanges/*/*/bindings/destination", get_bindings_to_exchange,
          FOR_MANAGEMENT, .order = BY_SOURCE,
          .help = "list the bindings that have this exchange as their destination", .vhost = 1),
};
const struct route_table exchange_binding_routes = ROUTE_TABLE(exchange_binding_operations);

static const struct admin_operation binding_operations[] = {
    ROUTE("GET", "/api/bindings", get_bindings, FOR_MANAGEMENT, .order = BY_SOURCE,
          .help = "bindings", .is_shared = true),
    ROUTE("GET", "/api/bindings/*", get_bindings_of_vhost, FOR_MANAGEMENT, .order = BY_SOURCE,
          .help = "list the bindings in a virtual host", .vhost = 1, .is_shared = true),
    ROUTE("GET", "/api/bindings/*/e/*/q/*", get_bindings_exchange_queue, FOR_MANAGEMENT,
          .order = BY_SOURCE, .help = "list the bindings between an exchange and a queue",
          .vhost = 1),
    ROUTE("POST", "/api/bindings/*/e/*/q/*", add_binding_exchange_queue, FOR_MANAGEMENT,
          .help = "bind: {\"routing_key\": \"k\", \"arguments\": {}}", .vhost = 1,
          .is_parallel = true),
    ROUTE("GET", "/api/bindings/*/e/*/q/*/*", get_binding_exchange_queue, FOR_MANAGEMENT,
          .any_text = 4, .help = "one binding, by its properties_key", .vhost = 1),
    ROUTE("DELETE", "/api/bindings/*/e/*/q/*/*", delete_binding_exchange_queue, FOR_MANAGEMENT,
          .any_text = 4, .help = "unbind", .vhost = 1, .is_parallel = true),
    ROUTE("GET", "/api/bindings/*/e/*/e/*", get_bindings_exchange_exchange, FOR_MANAGEMENT,
          .order = BY_SOURCE, .help = "list the bindings between two exchanges", .vhost = 1),
    ROUTE("POST", "/api/bindings/*/e/*/e/*", add_binding_exchange_exchange, FOR_MANAGEMENT,
          .help = "bind", .vhost = 1, .is_parallel = true),
    ROUTE("GET", "/api/bindings/*/e/*/e/*/*", get_binding_exchange_exchange, FOR_MANAGEMENT,
          .any_text = 4, .help = "one binding, by its properties_key", .vhost = 1),
    ROUTE("DELETE", "/api/bindings/*/e/*/e/*/*", delete_binding_exchange_exchange, FOR_MANAGEMENT,
          .any_text = 4, .help = "unbind", .vhost = 1, .is_parallel = true),
};
const struct route_table binding_routes = ROUTE_TABLE(binding_operations);

static const struct admin_operation queue_binding_operations[] = {
    ROUTE("GET", "/api/queues/*/*/bindings", get_bindings_to_queue, FOR_MANAGEMENT,
          .order = BY_SOURCE, .help = "list the bindings of a queue", .vhost = 1),
};
const struct route_table queue_binding_routes = ROUTE_TABLE(queue_binding_operations);
