/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the features that RabbitMQ has deprecated. They all stay in TokkiMQ, unless the configuration denies one. */
#include "admin/api/routes.h"
#include "admin/jobs/traces.h"
#include "base/text.h"
#include "broker/policy/policy.h"
#include "core/table.h"

static bool has_mirroring_policy(const struct vhost_view *view, enum setting_kind kind)
{
    const struct setting *setting;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->settings->kinds[kind].entries);
    while ((setting = setting_next(&iter))) {
        struct policy_value policy;
        struct str mode;
        policy_read(setting->value, &policy);
        if (table_find_longstr(policy.definition, STR("ha-mode"), &mode))
            return true;
    }
    return false;
}

static bool uses_mirroring(const struct vhost_view *view)
{
    return has_mirroring_policy(view, SETTING_POLICY) ||
           has_mirroring_policy(view, SETTING_OPERATOR_POLICY);
}

static bool uses_transient_queues(const struct vhost_view *view)
{
    const struct queue_record *queue;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter)))
        if (!queue->durable && !queue->exclusive && !queue->is_hidden &&
            !str_starts_with(queue->name, STR(TRACE_QUEUE_PREFIX)))
            return true;
    return false;
}

static const struct deprecated_feature {
    const char *name;
    const char *description;
    const char *since; /* the first RabbitMQ that lists it */
    /* RabbitMQ looks for the use of only some features, from this version on. */
    const char *detected_since;
    bool (*is_used_in)(const struct vhost_view *view);
} features[] = {
    {"amqp_address_v1", "AMQP 1.0 addresses of RabbitMQ 3", .since = "4.0"},
    {"amqp_filter_set_bug", "AMQP 1.0 filters whose descriptor is ignored", .since = "4.1"},
    {"classic_queue_mirroring", "Policies with ha-mode", "3.13", "3.13", uses_mirroring},
    {"global_qos", "A prefetch limit for a whole channel", .since = "3.13"},
    {"management_metrics_collection", "Statistics in the HTTP API", .since = "3.13"},
    {"queue_master_locator", "The older name of queue-leader-locator", .since = "4.0"},
    {"ram_node_type", "Nodes of the type ram", .since = "3.13"},
    {"transient_nonexcl_queues", "Queues that are neither durable nor exclusive", "3.13", "4.0",
     uses_transient_queues},
};

/* A tenant learns nothing about other tenants' vhosts. */
static bool is_used(const struct request *request, const struct deprecated_feature *feature)
{
    bool sees_all = (request->caller.tags & TAG_MONITORING) != 0;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    bool is_found = false;

    if (!feature->is_used_in || !request_claims_version(request, feature->detected_since))
        return false;
    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while (!is_found && (vhost = catalog_next_vhost(&iter)))
        is_found = (sees_all || caller_sees_vhost(&request->caller, vhost)) &&
                   feature->is_used_in(catalog_view(vhost));
    reclaim_unpin(request->node->reclaim, &pin);
    return is_found;
}

static bool is_denied(const json_t *settings, const struct deprecated_feature *feature)
{
    for (size_t i = 0; i < json_array_size(settings); i++) {
        const json_t *setting = json_array_get(settings, i);
        struct str name = str_from_c(json_string_in(setting, "name"));
        if (text_skip(&name, STR("deprecated_features.permit.")) &&
            str_equals(name, str_from_c(feature->name)))
            return strcmp(json_string_in(setting, "value"), "false") == 0;
    }
    return false;
}

static json_t *describe(const json_t *settings, const struct deprecated_feature *feature)
{
    bool is_of_management = str_starts_with(str_from_c(feature->name), STR("management_"));

    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "name", feature->name, "desc",
                     feature->description, "deprecation_phase", "permitted_by_default", "state",
                     is_denied(settings, feature) ? "denied" : "permitted", "provided_by",
                     is_of_management ? "rabbitmq_management_agent" : "rabbit", "doc_url", "");
}

static void list_features(struct request *request, bool wants_only_used)
{
    const struct program_access *program = request->program;
    json_t *settings = program->settings(program->program, node_limits(request->node));
    json_t *rows = json_array();

    for (size_t i = 0; i < ARRAY_LEN(features); i++)
        if (wants_only_used ? is_used(request, &features[i])
                            : request_claims_version(request, features[i].since))
            json_array_append_new(rows, describe(settings, &features[i]));
    json_decref(settings);
    request_answer(request, rows);
}

static void get_features(struct request *request)
{
    list_features(request, false);
}

static void get_used_features(struct request *request)
{
    list_features(request, true);
}

/* ---- routes ---- */

static const struct admin_operation deprecated_feature_operations[] = {
    ROUTE("GET", "/api/deprecated-features", get_features, FOR_MANAGEMENT,
          .help = "list the features that RabbitMQ has deprecated", .rows = ROWS_ARE_PUBLIC),
    ROUTE("GET", "/api/deprecated-features/used", get_used_features, FOR_MANAGEMENT,
          .help = "list deprecated features that are in use", .rows = ROWS_ARE_PUBLIC),
};
const struct route_table deprecated_feature_routes = ROUTE_TABLE(deprecated_feature_operations);
