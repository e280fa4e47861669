/* SPDX-License-Identifier: Apache-2.0 */
/* What the arguments, the policy and the operator policy of a queue say, and which of those values are in effect. */
#include "admin/api/routes.h"
#include "broker/policy/policy.h"
#include "core/catalog/catalog.h"

/* Strings are borrowed from the catalog. */
struct queue_tables {
    struct rule_tables all;
    struct policy_match match;
    json_t *merged; /* the two policies together */
};

static bool is_in_effect(const struct queue_tables *tables, const struct argument_rule *rule,
                         enum rule_source source, struct str key, const json_t *given)
{
    struct table_value value;
    json_t *operators;
    bool is_theirs;

    /* An operator policy bounds a history that something else asks for. */
    if (rule && rule->value == VALUE_RETENTION && source == SOURCE_OPERATOR_POLICY)
        return rule_find_value(rule, &tables->all, &value) != SOURCE_NONE;
    if (rule && rule->argument.len > 0)
        return rule_find_value(rule, &tables->all, &value) == source;
    if (source == SOURCE_ARGUMENT) /* It is only stored, and has no rival. */
        return true;
    /* Only policies have this key, and some such keys win or lose together (policy_write_effective). */
    if (!json_equal(given, json_object_getn(tables->merged, key.data, key.len)))
        return false;
    if (source == SOURCE_OPERATOR_POLICY || !table_find(tables->all.operator_policy, key, &value))
        return true;
    operators = json_of_value(&value);
    is_theirs = json_equal(given, operators);
    json_decref(operators);
    return !is_theirs;
}

/* `policy` is the name of the policy that `table` is the definition of. */
static void add_rows(json_t *rows, const struct queue_tables *tables, enum rule_source source,
                     struct str table, struct str policy)
{
    static const char *const sources[] = {[SOURCE_ARGUMENT] = "argument",
                                          [SOURCE_POLICY] = "policy",
                                          [SOURCE_OPERATOR_POLICY] = "operator_policy"};
    struct table_value value;
    struct table_iter iter;
    struct str key;

    table_iter_init(&iter, table);
    while (table_next(&iter, &key, &value)) {
        const struct argument_rule *rule =
            source == SOURCE_ARGUMENT ? rule_of_argument(key) : rule_of_key(key);
        json_t *given = json_of_value(&value);
        json_t *row = json_pack("{s:o, s:o, s:O, s:s, s:b}", "setting",
                                json_of_text(rule && rule->key.len > 0 ? rule->key : key), "key",
                                json_of_text(key), "value", given, "source", sources[source],
                                "in_effect", is_in_effect(tables, rule, source, key, given));
        if (source != SOURCE_ARGUMENT)
            json_object_set_new(row, "policy", json_of_text(policy));
        json_array_append_new(rows, row);
        json_decref(given);
    }
}

/* Under a pin of the catalog. */
static json_t *describe(const struct vhost_view *view, const struct queue_record *queue)
{
    struct queue_tables tables = {
        .all = {.type = type_bit_of(queue->ref.type), .arguments = queue->arguments}};
    const struct policy_match *match = &tables.match;
    struct policy_cache policies = {0};
    json_t *rows = json_array();

    (void)policy_find(&policies, view, tables.all.type, queue->name, &tables.match);
    tables.all.policy = match->definition;
    tables.all.operator_policy = match->operator_definition;
    tables.merged = policies_merged_json(match);
    add_rows(rows, &tables, SOURCE_ARGUMENT, queue->arguments, STR(""));
    add_rows(rows, &tables, SOURCE_POLICY, match->definition, match->name);
    add_rows(rows, &tables, SOURCE_OPERATOR_POLICY, match->operator_definition,
             match->operator_name);
    json_decref(tables.merged);
    policy_cache_fini(&policies);
    return rows;
}

static void get_settings(struct request *request)
{
    const struct queue_record *queue = NULL;
    const struct vhost_view *view = NULL;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *rows = NULL;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost) {
        view = catalog_view(vhost);
        queue = view_find_queue(view, request->names[1]);
    }
    if (queue && !queue->is_hidden)
        rows = describe(view, queue);
    reclaim_unpin(request->node->reclaim, &pin);
    if (rows)
        request_answer(request, rows);
    else
        request_refuse(request, REQUEST_NOT_FOUND, "Queue not found");
}

static const struct admin_operation operations[] = {
    ROUTE("GET", "/api/queues/*/*/settings", get_settings, FOR_MANAGEMENT,
          .help = "what a queue's arguments and policies say, and which values are in effect",
          .vhost = 1, .reach = REACH_HOME_OR_HERE),
};
const struct route_table queue_setting_routes = ROUTE_TABLE(operations);
