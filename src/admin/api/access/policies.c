/* SPDX-License-Identifier: Apache-2.0 */
/* Policies, and operators' policies, which limit them. */
#include "admin/api/routes.h"
#include "admin/request/row.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "core/catalog/catalog.h"

#include <math.h>

/* ---- listings ---- */

static json_t *describe(struct str vhost, const struct setting *setting)
{
    struct policy_value value;
    bool is_whole;

    policy_read(setting->value, &value);
    is_whole = value.priority == floor(value.priority) && fabs(value.priority) < 0x1p53;
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o}", "vhost", json_of_text(vhost), "name",
        json_of_text(setting->name), "pattern", json_of_text(value.pattern), "apply-to",
        json_of_text(value.apply_to), "definition", json_of_table(value.definition), "priority",
        is_whole ? json_integer((json_int_t)value.priority) : json_real(value.priority));
}

static void list_all(struct request *request, enum setting_kind kind)
{
    request_answer(request, request_list_settings(request, kind, NULL, NULL, describe));
}

static void list_of_vhost(struct request *request, enum setting_kind kind)
{
    const struct str *vhost = &request->names[0];

    if (request_finds_vhost(request, *vhost))
        request_answer(request, request_list_settings(request, kind, vhost, NULL, describe));
}

static void show(struct request *request, enum setting_kind kind)
{
    request_answer_first(request, request_list_settings(request, kind, &request->names[0],
                                                        &request->names[1], describe));
}

/* ---- which are for an object: names are vhost, "queue" or "exchange", and its name ---- */

/* False: there is no such object; the request was refused. */
static bool find_type(struct request *request, const struct vhost_view *view, enum type_bit *out)
{
    bool is_exchange = str_equals(request->names[1], STR("exchange"));
    const struct queue_record *queue =
        is_exchange ? NULL : view_find_queue(view, request->names[2]);

    if (queue || (is_exchange && view_find_exchange(view, request->names[2]))) {
        *out = is_exchange ? TYPE_EXCHANGE : type_bit_of(queue->ref.type);
        return true;
    }
    request_refuse(request, REQUEST_NOT_FOUND, "not_found");
    return false;
}

/* The highest priority first: that one holds. */
static void insert_by_priority(json_t *rows, json_t *row)
{
    double priority = json_number_value(json_object_get(row, "priority"));
    size_t at = 0;

    while (at < json_array_size(rows) &&
           json_number_value(json_object_get(json_array_get(rows, at), "priority")) >= priority)
        at++;
    json_array_insert_new(rows, at, row);
}

static void get_policies_that_match(struct request *request)
{
    const struct vhost *vhost;
    const struct setting *setting;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    enum type_bit type;
    json_t *rows = NULL;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost && find_type(request, catalog_view(vhost), &type)) {
        rows = json_array();
        settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_POLICY);
        while ((setting = setting_next(&iter)))
            if (policy_matches(setting, type, request->names[2]))
                insert_by_priority(rows, describe(vhost->name, setting));
    }
    reclaim_unpin(request->node->reclaim, &pin);
    if (rows)
        request_answer(request, rows);
    else if (!vhost)
        (void)request_finds_vhost(request, request->names[0]);
}

/* ---- in rows of queues ---- */

static json_t *name_or_null(struct str name)
{
    return name.len > 0 ? json_of_text(name) : json_null();
}

json_t *policies_merged_json(const struct policy_match *match)
{
    size_t size = match->definition.len + match->operator_definition.len;
    struct writer table = writer_of(mem_alloc(size + 1), size);
    json_t *definition;

    policy_write_effective(match, &table);
    definition = json_of_table(str_of(table.start, writer_len(&table)));
    mem_free(table.start);
    return definition;
}

void request_add_policies(const struct request *request, json_t *row, struct policy_cache *cache,
                          const struct vhost_view *view, enum type_bit type, struct str name)
{
    struct policy_match match;

    if (!request_wants(request, "policy") && !request_wants(request, "operator_policy") &&
        !request_wants(request, "effective_policy_definition"))
        return;
    (void)policy_find(cache, view, type, name, &match);
    row_add(request, row, "policy", name_or_null(match.name));
    row_add(request, row, "operator_policy", name_or_null(match.operator_name));
    if (request_wants(request, "effective_policy_definition"))
        row_add(request, row, "effective_policy_definition", policies_merged_json(&match));
}

/* ---- changes: names are vhost and policy ---- */

static void put(struct request *request, enum setting_kind kind)
{
    struct refusal refusal;
    struct writer table;
    struct str policy;
    bool was_there = false;
    int rc;

    if (!request_finds_vhost(request, request->names[0]) ||
        !request_may_put(request, kind, &request->names[0], request->names[1], STR("")))
        return;
    table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    rc = json_write_table(request->body, &table);
    policy = str_of(table.start, writer_len(&table));
    if (rc == 0)
        rc = policies_put(request->node, caller_identity(&request->caller), request->names[0], kind,
                          request->names[1], policy, &was_there, &refusal);
    if (rc == ERR_REFUSED)
        request_refuse(request, REQUEST_BAD, "%s", refusal.text);
    else
        request_end_put(request, rc, was_there);
    mem_free(table.start);
}

static void delete (struct request *request, enum setting_kind kind)
{
    request_end_delete(request,
                       setting_delete(request->node, caller_identity(&request->caller),
                                      request->names[0], kind, request->names[1], STR("")));
}

/* ---- the same for both kinds ---- */

#define HANDLER(name, what, kind)                                                                  \
    static void name(struct request *request)                                                      \
    {                                                                                              \
        what(request, kind);                                                                       \
    }

HANDLER(get_policies, list_all, SETTING_POLICY)
HANDLER(get_policies_of_vhost, list_of_vhost, SETTING_POLICY)
HANDLER(get_policy, show, SETTING_POLICY)
HANDLER(put_policy, put, SETTING_POLICY)
HANDLER(delete_policy, delete, SETTING_POLICY)

HANDLER(get_operator_policies, list_all, SETTING_OPERATOR_POLICY)
HANDLER(get_operator_policies_of_vhost, list_of_vhost, SETTING_OPERATOR_POLICY)
HANDLER(get_operator_policy, show, SETTING_OPERATOR_POLICY)
HANDLER(put_operator_policy, put, SETTING_OPERATOR_POLICY)
HANDLER(delete_operator_policy, delete, SETTING_OPERATOR_POLICY)

/* ---- routes ---- */

static const struct admin_operation policy_operations[] = {
    ROUTE("GET", "/api/policies", get_policies, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "all policies"),
    ROUTE("GET", "/api/policies/*", get_policies_of_vhost, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list the policies of a virtual host", .vhost = 1),
    ROUTE("GET", "/api/policies/*/*", get_policy, FOR_MANAGEMENT, .help = "one policy", .vhost = 1),
    ROUTE("PUT", "/api/policies/*/*", put_policy, FOR_POLICYMAKERS,
          .help = "{\"pattern\": \"^a\", \"definition\": {\"max-length\": 10}, \"priority\": 0, "
                  "\"apply-to\": \"queues\"}",
          .vhost = 1),
    ROUTE("DELETE", "/api/policies/*/*", delete_policy, FOR_POLICYMAKERS, .help = "delete a policy",
          .vhost = 1),
    ROUTE("GET", "/api/vhosts/*/policies/*/*", get_policies_that_match, FOR_TOOLS),
    ROUTE("GET", "/api/operator-policies", get_operator_policies, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "list operator policies"),
    ROUTE("GET", "/api/operator-policies/*", get_operator_policies_of_vhost, FOR_MANAGEMENT,
          .order = BY_NAME, .help = "list the operator policies of a virtual host", .vhost = 1),
    ROUTE("GET", "/api/operator-policies/*/*", get_operator_policy, FOR_MANAGEMENT,
          .help = "one operator policy", .vhost = 1),
    ROUTE("PUT", "/api/operator-policies/*/*", put_operator_policy, FOR_ADMINISTRATORS,
          .restriction = RESTRICT_OPERATOR_POLICIES,
          .help = "set an operator policy; the body is that of a policy", .vhost = 1),
    ROUTE("DELETE", "/api/operator-policies/*/*", delete_operator_policy, FOR_ADMINISTRATORS,
          .restriction = RESTRICT_OPERATOR_POLICIES, .help = "delete an operator policy",
          .vhost = 1),
};
const struct route_table policy_routes = ROUTE_TABLE(policy_operations);
