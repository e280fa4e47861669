/* SPDX-License-Identifier: Apache-2.0 */
/* Runtime parameters, of a component in a vhost or global. Limits and policies are such, too. */
#include "admin/api/routes.h"
#include "admin/definitions/definitions.h"
#include "admin/json/parameter_secrets.h"
#include "auth/user/user.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/state/claim_name.h"
#include "broker/state/peer_versions.h"
#include "core/catalog/catalog.h"
#include "core/table.h"
#include "links/client/address.h"
#include "links/run/component.h"

/* ---- of components ---- */

static json_t *describe(struct str vhost, const char *component, struct str name, struct str value)
{
    return json_pack("{s:o, s:o, s:s, s:o}", "value", json_of_table(value), "vhost",
                     json_of_text(vhost), "component", component, "name", json_of_text(name));
}

static json_t *describe_limits(struct str vhost, const struct setting *setting)
{
    return describe(vhost, "vhost-limits", STR("limits"), setting->value);
}

static json_t *describe_operator_policy(struct str vhost, const struct setting *setting)
{
    return describe(vhost, "operator_policy", setting->name, setting->value);
}

static json_t *describe_policy(struct str vhost, const struct setting *setting)
{
    return describe(vhost, "policy", setting->name, setting->value);
}

/* Policies have commands of their own: they are listed only when they are asked for. */
static const struct own_component {
    struct str name;
    enum setting_kind kind;
    describe_setting *describe;
    bool is_hidden;
} components[] = {
    {{"vhost-limits", 12}, SETTING_VHOST_LIMITS, describe_limits, false},
    {{"operator_policy", 15}, SETTING_OPERATOR_POLICY, describe_operator_policy, false},
    {{"policy", 6}, SETTING_POLICY, describe_policy, true},
};

/* It may be of any type, so it is an entry of the setting's table. */
static json_t *value_of(const struct setting *setting)
{
    json_t *table = json_of_table(setting->value);
    json_t *value = json_incref(json_object_get(table, "value"));

    json_decref(table);
    return value;
}

static json_t *describe_parameter(struct str vhost, const struct setting *setting)
{
    return json_pack("{s:o, s:o, s:o, s:o}", "value", value_of(setting), "vhost",
                     json_of_text(vhost), "component", json_of_text(setting->name), "name",
                     json_of_text(setting->second));
}

static bool is_by_administrator(const struct request *request)
{
    return request->caller.is_local || (request->caller.tags & TAG_ADMINISTRATOR);
}

/* A shovel that a tool owns has the tool's login: import-from puts an administrator's password into every vhost. */
static bool may_read(const struct request *request, const json_t *row)
{
    return is_by_administrator(request) ||
           !json_object_get(json_object_get(row, "value"), "internal_owner");
}

/* Those of shovels and federation, with their secrets. */
static void add_others(const struct request *request, const struct str *component,
                       const struct str *vhost, const struct str *name, json_t *all)
{
    json_t *rows = request_list_parameters(request, vhost, component, name, describe_parameter);
    json_t *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        if (may_read(request, row) &&
            (!name || str_equals(json_text(json_object_get(row, "name")), *name)))
            json_array_append(all, row);
    }
    json_decref(rows);
}

/* NULL: all. */
static json_t *list(const struct request *request, const struct str *component,
                    const struct str *vhost, const struct str *name)
{
    json_t *all = json_array();

    for (size_t i = 0; i < ARRAY_LEN(components); i++) {
        const struct own_component *one = &components[i];
        json_t *rows;
        if (component ? !str_equals(one->name, *component) : one->is_hidden)
            continue;
        rows =
            request_list_settings(request, one->kind, vhost,
                                  one->kind == SETTING_VHOST_LIMITS ? NULL : name, one->describe);
        json_array_extend(all, rows);
        json_decref(rows);
    }
    add_others(request, component, vhost, name, all);
    /* Configuration management compares what it reads with what it wants. */
    if (!is_by_administrator(request) || request_has_safeguard(request, "hide_secrets"))
        parameter_secrets_hide(all);
    return all;
}

static void get_parameters(struct request *request)
{
    request_answer(request, list(request, NULL, NULL, NULL));
}

static void get_parameters_of_component(struct request *request)
{
    request_answer(request, list(request, &request->names[0], NULL, NULL));
}

static void get_parameters_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[1]))
        request_answer(request, list(request, &request->names[0], &request->names[1], NULL));
}

static void get_all_parameters_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        request_answer(request, list(request, NULL, &request->names[0], NULL));
}

static void get_parameter(struct request *request)
{
    request_answer_first(request,
                         list(request, &request->names[0], &request->names[1], &request->names[2]));
}

static bool has_all_permissions(const struct vhost_view *view, struct str user)
{
    const struct setting *setting =
        settings_find(view->settings, SETTING_PERMISSION, user, STR(""));
    struct permission_patterns patterns;
    struct hamt_iter iter;

    if (!setting)
        return false;
    permission_patterns_read(setting->value, &patterns);
    for (size_t i = 0; i < PERMISSIONS; i++)
        if (!str_has_word(STR(".* ^.* ^.*$"), patterns.of[i]))
            return false;
    settings_iter_init(&iter, view->settings, SETTING_TOPIC_PERMISSION);
    while ((setting = setting_next(&iter)))
        if (str_equals(setting->name, user))
            return false;
    return true;
}

/* A URI without a host needs no password, so it must not give a policymaker more than their own permissions. */
static bool may_act_as(const struct identity *caller, const struct uri *uri,
                       const struct vhost *vhost)
{
    if (caller->rights) /* a link knows only the catalog's permissions */
        return false;
    if (uri->has_user && strcmp(uri->user, identity_text(caller)) == 0)
        return grants_exist(catalog_view(vhost), identity_name(caller));
    return has_all_permissions(catalog_view(vhost), identity_name(caller));
}

/* For a shovel's URI without a host, an administrator needs access to the shovel's vhost or to the one that the URI
 * names, which may be NULL. Under a pin of the catalog. */
static bool administrator_may_reach(const struct request *request, const struct vhost *named)
{
    const struct vhost *own = catalog_find_vhost(request->node->catalog, request->names[1]);

    return !str_equals(request->names[0], STR(COMPONENT_SHOVEL)) || !own ||
           caller_may_enter(&request->caller, own) ||
           (named && caller_may_enter(&request->caller, named));
}

/* Webhooks are for administrators: they reach whatever the broker's machine reaches. */
static bool may_use_uri(void *context, struct str uri)
{
    const struct request *request = context;
    char why[URI_ERROR_MAX];
    const struct vhost *vhost;
    struct address address;
    struct reclaim_pin pin;
    bool may;

    if (address_parse(uri, &address, why) != 0)
        return is_by_administrator(request);
    if (!address_is_local(&address))
        return true;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, str_from_c(address.uri.vhost));
    may = is_by_administrator(request)
              ? administrator_may_reach(request, vhost)
              : vhost && may_act_as(&request->caller.identity, &address.uri, vhost);
    reclaim_unpin(request->node->reclaim, &pin);
    return may;
}

static uint64_t limit_of(const struct node *node, struct str component)
{
    const struct limits *limits = node_limits(node);

    return str_equals(component, STR(COMPONENT_SHOVEL))         ? limits->shovels_max
           : str_equals(component, STR(COMPONENT_UPSTREAM))     ? limits->upstreams_max
           : str_equals(component, STR(COMPONENT_UPSTREAM_SET)) ? limits->upstream_sets_max
                                                                : NO_LIMIT;
}

static int put_of_component(struct request *request, const struct component *component,
                            struct str setting, bool *was_there, struct refusal *refusal)
{
    const struct str *names = request->names;
    const struct catalog_setting parameter = {
        .kind = SETTING_PARAMETER, .name = names[0], .second = names[2], .value = setting};

    if (component_check(component, names[2], setting, refusal) != 0 ||
        parameters_check_count(request->node, names[1], &parameter,
                               limit_of(request->node, names[0]), refusal) != 0)
        return ERR_REFUSED;
    if (!component_uris_pass(setting, may_use_uri, request))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "user '%s' may not connect to this vhost or URL; webhooks are for "
                      "administrators, and with limited permissions, a "
                      "URI without a host must name the user: amqp://USER@/VHOST",
                      identity_text(&request->caller.identity));
    if (str_equals(names[0], STR(COMPONENT_SHOVEL)) &&
        shovel_needs_upgraded_cluster(definition_bytes(setting, "value")) &&
        request->node->agreed && !peer_versions_are_stated(request->node, PEER_VERSION_0_12))
        return refuse(
            refusal, REFUSAL_PRECONDITION_FAILED,
            "this migration needs version 0.12.0 on all nodes: upgrade the cluster first");
    return setting_put(request->node, caller_identity(&request->caller), names[1], &parameter,
                       was_there);
}

/* `whole` becomes the table of the setting. */
static int put(struct request *request, const struct component *component, json_t *whole,
               bool *was_there, struct refusal *refusal)
{
    const struct str *names = request->names;
    struct writer table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    int rc = json_is_object(whole) ? json_write_table(whole, &table) : 0;
    struct str setting = str_of(table.start, writer_len(&table));

    if (rc == 0 && component)
        rc = put_of_component(request, component, setting, was_there, refusal);
    else if (rc == 0)
        rc = parameters_put(request->node, caller_identity(&request->caller), names[1], names[0],
                            names[2], setting, was_there, refusal);
    mem_free(table.start);
    return rc;
}

/* By this way, too, policymakers must not lift what administrators have set. */
static bool may_change(struct request *request)
{
    if (request->caller.is_local || (request->caller.tags & TAG_ADMINISTRATOR) ||
        !(str_equals(request->names[0], STR("operator_policy")) ||
          str_equals(request->names[0], STR("vhost-limits"))))
        return true;
    request_refuse(request, REQUEST_NOT_AUTHORISED, "Not administrator user");
    return false;
}

/* The salt of a password's hash is new for each user, so no later user of the name has this mark. */
static json_int_t mark_of_caller(const struct request *request)
{
    const struct setting *setting;
    struct user user = {.password_hash = STR("")};
    struct reclaim_pin pin;
    uint64_t mark;

    reclaim_pin(request->node->reclaim, &pin);
    setting = settings_find(catalog_settings(request->node->catalog), SETTING_USER,
                            identity_name(&request->caller.identity), STR(""));
    if (setting)
        user_read(setting->value, &user);
    mark = str_hash(user.password_hash, 0);
    reclaim_unpin(request->node->reclaim, &pin);
    return (json_int_t)(mark >> 1);
}

static json_t *describe_whole(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return json_pack("{s:o, s:o}", "name", json_of_text(setting->second), "table",
                     json_of_table(setting->value));
}

/* Returns the table of the parameter that the request replaces, which is the caller's, or NULL. */
static json_t *find_stored(const struct request *request)
{
    const struct str *names = request->names;
    json_t *rows =
        request_list_parameters(request, &names[1], &names[0], &names[2], describe_whole);
    json_t *found = NULL;
    json_t *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        json_t *table = json_object_get(row, "table");
        if (str_equals(json_text(json_object_get(row, "name")), names[2]) &&
            may_read(request, table))
            found = table;
    }
    json_incref(found);
    json_decref(rows);
    return found;
}

static bool has_same(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* Tools read a parameter, change a part and write it back. A password that the caller cannot see and did not enter must
 * not serve for other messages, so such a link can only be tuned, and keeps its author. False: the request is refused. */
static bool restore_secrets(struct request *request, json_t *whole)
{
    json_t *value = json_object_get(whole, "value");
    json_t *given = json_deep_copy(value);
    json_t *stored = find_stored(request);
    bool is_complete = parameter_secrets_restore(value, stored);
    bool is_borrowed = !is_by_administrator(request) && !json_equal(given, value) &&
                       !(has_same(whole, stored, COMPONENT_AUTHOR) &&
                         has_same(whole, stored, COMPONENT_AUTHOR_MARK));
    bool is_misused =
        is_borrowed && !parameter_has_same_reach(value, json_object_get(stored, "value"));

    if (is_borrowed) {
        json_object_del(whole, COMPONENT_AUTHOR);
        json_object_del(whole, COMPONENT_AUTHOR_MARK);
        json_object_update_missing(whole, stored);
    }
    if (!is_complete)
        request_refuse(request, REQUEST_BAD,
                       "A new or changed URI needs its password in place of ***");
    else if (is_misused)
        request_refuse(request, REQUEST_BAD,
                       "Enter the password in place of ***. Without it, you can change only the "
                       "ack mode, the prefetch count and the reconnect delay of this link");
    json_decref(given);
    json_decref(stored);
    return is_complete && !is_misused;
}

/* Limits and policies are tables themselves. Other values may be of any type, and have their author beside them. */
static json_t *table_to_store(const struct request *request, const struct component *component)
{
    json_t *value = json_object_get(request->body, "value");

    if (!component)
        return json_incref(value);
    if (is_by_administrator(request))
        return json_pack("{s:O}", "value", value);
    return json_pack("{s:O, s:o, s:I}", "value", value, COMPONENT_AUTHOR,
                     json_of_text(identity_name(&request->caller.identity)), COMPONENT_AUTHOR_MARK,
                     mark_of_caller(request));
}

static void put_and_answer(struct request *request, const struct component *component,
                           json_t *whole)
{
    struct refusal refusal;
    bool was_there = false;
    int rc = put(request, component, whole, &was_there, &refusal);

    if (rc == ERR_REFUSED)
        request_refuse(request, REQUEST_BAD, "%s", refusal.text);
    else
        request_end_put(request, rc, was_there);
}

/* Names are component, vhost and parameter. */
static void put_parameter(struct request *request)
{
    const struct component *component = component_find(request->names[0]);
    json_t *whole;

    if (!may_change(request))
        return;
    if (!json_object_get(request->body, "value")) {
        request_refuse(request, REQUEST_BAD, "[{key_missing,value}]");
        return;
    }
    if (!request_finds_vhost(request, request->names[1]) ||
        !request_may_put(request, SETTING_PARAMETER, &request->names[1], request->names[0],
                         request->names[2]))
        return;
    whole = table_to_store(request, component);
    if (!component || restore_secrets(request, whole))
        put_and_answer(request, component, whole);
    json_decref(whole);
}

static void delete_parameter(struct request *request)
{
    const struct str *names = request->names;
    int rc;

    if (!may_change(request))
        return;
    if (str_equals(names[0], STR("policy"))) {
        request_refuse(request, REQUEST_BAD, "policies may not be cleared using this method");
        return;
    }
    if (str_equals(names[0], STR("operator_policy")))
        rc = setting_delete(request->node, caller_identity(&request->caller), names[1],
                            SETTING_OPERATOR_POLICY, names[2], STR(""));
    else if (str_equals(names[0], STR("vhost-limits")))
        rc = setting_delete(request->node, caller_identity(&request->caller), names[1],
                            SETTING_VHOST_LIMITS, STR(""), STR(""));
    else
        rc = setting_delete(request->node, caller_identity(&request->caller), names[1],
                            SETTING_PARAMETER, names[0], names[2]);
    request_end_delete(request, rc);
}

/* ---- global ones ---- */

static json_t *describe_global(struct str vhost, const struct setting *setting)
{
    (void)vhost;
    return json_pack("{s:o, s:o}", "name", json_of_text(setting->name), "value", value_of(setting));
}

/* The record of a move decides which users and permissions are imported, and has topics of all vhosts. A claim decides which
 * queue a federated exchange empties and deletes at its upstream. */
static bool may_use_global(struct request *request)
{
    if (is_by_administrator(request) ||
        (!str_starts_with(request->names[0], STR(MOVE_RECORD_PREFIX)) &&
         !is_claim_name(request->names[0])))
        return true;
    request_refuse(request, REQUEST_NOT_AUTHORISED, "Not administrator user");
    return false;
}

static void get_global_parameters(struct request *request)
{
    bool wants_record = is_by_administrator(request) && request_has_flag(request, "move_record");
    json_t *rows =
        request_list_settings(request, SETTING_GLOBAL_PARAMETER, NULL, NULL, describe_global);

    for (size_t i = json_array_size(rows); i-- > 0;) {
        struct str name = json_text(json_object_get(json_array_get(rows, i), "name"));
        if (str_starts_with(name, STR(MOVE_RECORD_PREFIX)) != wants_record || is_claim_name(name))
            json_array_remove(rows, i);
    }
    request_answer(request, rows);
}

static void get_global_parameter(struct request *request)
{
    if (may_use_global(request))
        request_answer_first(request, request_list_settings(request, SETTING_GLOBAL_PARAMETER, NULL,
                                                            &request->names[0], describe_global));
}

static void put_global_parameter(struct request *request)
{
    json_t *value = json_object_get(request->body, "value");
    struct catalog_setting setting = {.kind = SETTING_GLOBAL_PARAMETER, .name = request->names[0]};
    struct writer table;
    bool was_there = false;
    json_t *body;
    int rc;

    if (!value) {
        request_refuse(request, REQUEST_BAD, "[{key_missing,value}]");
        return;
    }
    if (!may_use_global(request) ||
        !request_may_put(request, SETTING_GLOBAL_PARAMETER, NULL, setting.name, STR("")))
        return;
    body = json_pack("{s:O}", "value", value);
    table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    rc = json_write_table(body, &table);
    setting.value = str_of(table.start, writer_len(&table));
    if (rc == 0)
        rc = setting_put(request->node, caller_identity(&request->caller), STR(""), &setting,
                         &was_there);
    request_end_put(request, rc, was_there);
    mem_free(table.start);
    json_decref(body);
}

static void delete_global_parameter(struct request *request)
{
    if (may_use_global(request))
        request_end_delete(request,
                           setting_delete(request->node, caller_identity(&request->caller), STR(""),
                                          SETTING_GLOBAL_PARAMETER, request->names[0], STR("")));
}

/* ---- routes ---- */

static const struct admin_operation parameter_operations[] = {
    ROUTE("GET", "/api/parameters", get_parameters, FOR_POLICYMAKERS,
          .order = "vhost,name,component", .help = "parameters of all components"),
    ROUTE("GET", "/api/parameters/*", get_parameters_of_component, FOR_POLICYMAKERS,
          .order = "vhost,name,component", .help = "list the parameters of a component"),
    ROUTE("GET", "/api/parameters/*/*", get_parameters_of_vhost, FOR_POLICYMAKERS,
          .order = "vhost,name,component",
          .help = "list the parameters of a component in a virtual host", .vhost = 2),
    ROUTE("GET", "/api/parameters/*/*/*", get_parameter, FOR_POLICYMAKERS, .help = "one parameter",
          .vhost = 2),
    ROUTE("PUT", "/api/parameters/*/*/*", put_parameter, FOR_POLICYMAKERS,
          .restriction = RESTRICT_PARAMETERS, .help = "{\"value\": {...}}", .vhost = 2),
    ROUTE("DELETE", "/api/parameters/*/*/*", delete_parameter, FOR_POLICYMAKERS,
          .restriction = RESTRICT_PARAMETERS, .help = "delete a parameter", .vhost = 2),
    ROUTE("GET", "/api/vhosts/*/parameters", get_all_parameters_of_vhost,
          FOR_TOOLS), /* for the tools */
    ROUTE("GET", "/api/global-parameters", get_global_parameters, FOR_POLICYMAKERS,
          .order = BY_NAME, .help = "list global parameters", .rows = ROWS_ARE_PUBLIC),
    ROUTE("GET", "/api/global-parameters/*", get_global_parameter, FOR_POLICYMAKERS,
          .help = "one global parameter"),
    ROUTE("PUT", "/api/global-parameters/*", put_global_parameter, FOR_POLICYMAKERS,
          .help = "{\"value\": ...}"),
    ROUTE("DELETE", "/api/global-parameters/*", delete_global_parameter, FOR_POLICYMAKERS,
          .help = "delete a global parameter"),
};
const struct route_table parameter_routes = ROUTE_TABLE(parameter_operations);
