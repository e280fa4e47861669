/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog shows which symptoms are intended. */
#include "admin/findings/symptoms.h"

#include "base/cursor.h"
#include "broker/policy/alert_silence.h"
#include "broker/policy/policy.h"
#include "core/catalog/catalog.h"

#define ROUTE_MAX (2 * UINT8_MAX + 2)

/* It lives for one round, under one pin. */
struct excuses {
    struct policy_cache policies;
    json_t *routes; /* for each vhost that was needed, the set of the routes of its dead letters */
};

/* ---- queues that park dead letters ---- */

/* Of the dead letters that go to an exchange: any, those that keep their routing key, or those that get a certain one. */
enum route_kind { ROUTE_ANY, ROUTE_OWN_KEY, ROUTE_FIXED_KEY };

static struct str write_route(char out[ROUTE_MAX], enum route_kind kind, struct str exchange,
                              struct str key)
{
    struct writer w = writer_of(out, ROUTE_MAX);

    writer_u8(&w, (uint8_t)kind);
    writer_u8(&w, (uint8_t)exchange.len);
    writer_str(&w, exchange);
    if (kind == ROUTE_FIXED_KEY)
        writer_str(&w, key);
    return writer_text(&w);
}

static bool has_route(const json_t *routes, enum route_kind kind, struct str exchange,
                      struct str key)
{
    char text[ROUTE_MAX];
    struct str route = write_route(text, kind, exchange, key);

    return json_object_getn(routes, route.data, route.len) != NULL;
}

static void add_routes(json_t *routes, struct str table, struct str exchange_entry,
                       struct str key_entry)
{
    enum route_kind kinds[] = {ROUTE_ANY, ROUTE_OWN_KEY};
    struct str key = STR("");
    struct str exchange;

    if (!table_find_longstr(table, exchange_entry, &exchange))
        return;
    if (table_find_longstr(table, key_entry, &key))
        kinds[1] = ROUTE_FIXED_KEY;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        char text[ROUTE_MAX];
        struct str route = write_route(text, kinds[i], exchange, key);

        json_object_setn_new_nocheck(routes, route.data, route.len, json_true());
    }
}

static const json_t *routes_of(struct excuses *excuses, struct str vhost,
                               const struct vhost_view *view)
{
    json_t *routes = json_object_getn(excuses->routes, vhost.data, vhost.len);
    const struct queue_record *queue;
    const struct setting *setting;
    struct hamt_iter iter;

    if (routes)
        return routes;
    routes = json_object();
    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter)))
        add_routes(routes, queue->arguments, STR("x-dead-letter-exchange"),
                   STR("x-dead-letter-routing-key"));
    settings_iter_init(&iter, view->settings, SETTING_POLICY);
    while ((setting = setting_next(&iter))) {
        struct policy_value policy;

        policy_read(setting->value, &policy);
        add_routes(routes, policy.definition, STR("dead-letter-exchange"),
                   STR("dead-letter-routing-key"));
    }
    json_object_setn_new_nocheck(excuses->routes, vhost.data, vhost.len, routes);
    return routes;
}

static bool gets_dead_letters(const json_t *routes, const struct vhost_view *view,
                              const struct queue_record *queue)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter))) {
        const struct exchange *exchange = view_find_exchange(view, binding->source);
        enum route_kind kind =
            exchange && exchange->type == EXCHANGE_DIRECT ? ROUTE_OWN_KEY : ROUTE_ANY;

        if (has_route(routes, kind, binding->source, STR("")) ||
            has_route(routes, ROUTE_FIXED_KEY, binding->source, binding->routing_key))
            return true;
    }
    return has_route(routes, ROUTE_FIXED_KEY, STR(""), queue->name);
}

/* A queue that is declared with a dead letter exchange of its own is a step in a cycle of retries, and needs consumers.
 * So does one that has lost its consumers and keeps growing, such as a work queue behind a delay queue. */
static bool is_parking(struct excuses *excuses, const struct vhost_view *view,
                       const struct queue_record *queue, const struct symptom *symptom)
{
    struct str own;

    return (symptom->rule == &finding_rules[FINDING_NO_CONSUMER] ||
            (symptom->rule == &finding_rules[FINDING_GROWS_NO_CONSUMERS] &&
             !symptom->had_consumers)) &&
           !table_find_longstr(queue->arguments, STR("x-dead-letter-exchange"), &own) &&
           gets_dead_letters(routes_of(excuses, symptom->vhost, view), view, queue);
}

/* ---- all excuses ---- */

static bool is_silenced(struct excuses *excuses, const struct vhost_view *view, enum type_bit type,
                        const struct symptom *symptom)
{
    struct policy_match match;

    return policy_find(&excuses->policies, view, type, symptom->name, &match) &&
           (alert_silence_covers(match.definition, symptom->rule->kind) ||
            alert_silence_covers(match.operator_definition, symptom->rule->kind));
}

static bool is_excused(const struct node *node, struct excuses *excuses,
                       const struct symptom *symptom)
{
    const struct queue_record *queue;
    const struct vhost_view *view;
    const struct vhost *vhost;

    if (symptom->rule->object != ABOUT_QUEUE && symptom->rule->object != ABOUT_EXCHANGE)
        return false;
    vhost = catalog_find_vhost(node->catalog, symptom->vhost);
    if (!vhost)
        return true;
    view = catalog_view(vhost);
    if (symptom->rule->object == ABOUT_EXCHANGE)
        return is_silenced(excuses, view, TYPE_EXCHANGE, symptom);
    queue = view_find_queue(view, symptom->name);
    return !queue || is_silenced(excuses, view, type_bit_of(queue->ref.type), symptom) ||
           is_parking(excuses, view, queue, symptom);
}

static json_t *known_routes(const struct node *node, struct symptom_memory *memory)
{
    uint64_t version = atomic_load(&node->catalog_commits);

    if (!memory->routes || version != memory->routes_version) {
        json_decref(memory->routes);
        memory->routes = json_object();
        memory->routes_version = version;
    }
    return memory->routes;
}

void symptoms_excuse(const struct node *node, struct symptom_memory *memory,
                     struct listing *symptoms)
{
    struct excuses excuses = {.routes = known_routes(node, memory)};
    struct symptom *rows = symptoms->rows;
    struct reclaim_pin pin;
    size_t kept = 0;

    reclaim_pin(node->reclaim, &pin);
    for (size_t i = 0; i < symptoms->count; i++) {
        rows[i].is_excused |= is_excused(node, &excuses, &rows[i]);
        if (!rows[i].is_excused || rows[i].rule->trigger == ON_EVENTS)
            rows[kept++] = rows[i];
    }
    reclaim_unpin(node->reclaim, &pin);
    symptoms->count = kept;
    policy_cache_fini(&excuses.policies);
}
