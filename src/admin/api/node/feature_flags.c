/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's feature flags: here a version has a feature or not, and nothing is left to enable. */
#include "admin/api/routes.h"
#include "admin/totals/node_rows.h"

#define MQTT "rabbitmq_mqtt"

static const struct feature_flag {
    const char *name;
    const char *desc;
    const char *since;  /* the first RabbitMQ that lists it; NULL: every level does */
    const char *plugin; /* It is listed only while this plugin is enabled; NULL: always. */
} flags[] = {
    {"classic_mirrored_queue_version", .desc = "Versions of classic mirrored queues"},
    {"classic_queue_type_delivery_support", .desc = "Deliveries of classic queues by type"},
    {"delete_ra_cluster_mqtt_node", "MQTT client ids need no cluster of their own", .plugin = MQTT},
    {"detailed_queues_endpoint", .desc = "The route /api/queues/detailed"},
    {"direct_exchange_routing_v2", .desc = "Faster routing of direct exchanges"},
    {"drop_unroutable_metric", .desc = "Count unroutable publishes to be dropped"},
    {"empty_basic_get_metric", .desc = "Count basic.get on empty queues"},
    {"feature_flags_v2", .desc = "Feature flags, second version"},
    {"implicit_default_bindings", .desc = "Bindings of the default exchange are not stored"},
    {"khepri_db", .desc = "A majority of the nodes agrees on each change of metadata"},
    {"listener_records_in_ets", .desc = "Listeners are not in the database"},
    {"maintenance_mode_status", .desc = "Maintenance mode"},
    {"message_containers", .desc = "One message format for all protocols"},
    {"message_containers_deaths_v2", .desc = "Dead letters record their deaths in order"},
    {"mqtt_v5", "MQTT 5.0", .plugin = MQTT},
    {"quorum_queue", .desc = "Queues of type 'quorum'"},
    {"quorum_queue_non_voters",
     .desc = "New members of quorum queues vote once they have caught up"},
    {"rabbit_exchange_type_local_random", .desc = "Exchanges of type 'x-local-random'"},
    {"rabbit_mqtt_qos0_queue", "Subscriptions with QoS 0 store nothing", .plugin = MQTT},
    {"rabbitmq_4.0.0", "The features of RabbitMQ 4.0", .since = "4.0"},
    {"rabbitmq_4.1.0", "The features of RabbitMQ 4.1", .since = "4.1"},
    {"rabbitmq_4.2.0", "The features of RabbitMQ 4.2", .since = "4.2"},
    {"rabbitmq_4.3.0", "The features of RabbitMQ 4.3", .since = "4.3"},
    {"restart_streams", .desc = "Streams can be restarted"},
    {"stream_filtering", .desc = "Filters for consumers of streams"},
    {"stream_queue", .desc = "Queues of type 'stream'"},
    {"stream_sac_coordinator_unblock_group",
     .desc = "A consumer group continues when its active consumer leaves"},
    {"stream_single_active_consumer", .desc = "Single active consumer for streams"},
    {"stream_update_config_command", .desc = "Policies change running streams"},
    {"tie_binding_to_dest_with_keep_while_cond", "Bindings are deleted with their destination",
     .since = "4.3"},
    {"topic_binding_projection_v4", "An index of topic bindings", .since = "4.3"},
    {"topic_binding_projection_v5", "An index of topic bindings", .since = "4.3"},
    {"track_qq_members_uids", "A replaced member of a quorum queue is recognised", .since = "4.3"},
    {"tracking_records_in_ets", .desc = "Connections are not in the database"},
    {"user_limits", .desc = "Limits of connections and channels for a user"},
    {"virtual_host_metadata", .desc = "Description and tags of virtual hosts"},
};

static bool is_listed(const struct request *request, const json_t *plugins,
                      const struct feature_flag *flag)
{
    bool has_plugin = !flag->plugin;

    for (size_t i = 0; !has_plugin && i < json_array_size(plugins); i++)
        has_plugin = str_equals(json_text(json_array_get(plugins, i)), str_from_c(flag->plugin));
    return has_plugin && (!flag->since || request_claims_version(request, flag->since));
}

static void get_feature_flags(struct request *request)
{
    json_t *plugins = node_plugin_names(request);
    json_t *rows = json_array();

    for (const struct feature_flag *flag = flags; flag < flags + ARRAY_LEN(flags); flag++)
        if (is_listed(request, plugins, flag))
            json_array_append_new(rows,
                                  json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "name",
                                            flag->name, "state", "enabled", "stability", "stable",
                                            "provided_by", flag->plugin ? flag->plugin : "rabbit",
                                            "desc", flag->desc, "doc_url", "", "require_level",
                                            "none", "experiment_level", "supported"));
    json_decref(plugins);
    request_answer(request, rows);
}

/* An upgrade script may enable a flag that this level does not list. */
static void enable_feature_flag(struct request *request)
{
    bool is_there = str_equals(request->names[0], STR("all"));

    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        is_there |= str_equals(request->names[0], str_from_c(flags[i].name));
    if (is_there)
        request_end(request, 0);
    else
        request_refuse(request, request->caller.is_local ? REQUEST_NOT_SUPPORTED : REQUEST_BAD,
                       "This feature flag is not supported by node %.*s",
                       STR_ARG(request->program->node_name));
}

/* ---- routes ---- */

static const struct admin_operation feature_flag_operations[] = {
    ROUTE("GET", "/api/feature-flags", get_feature_flags, FOR_MANAGEMENT,
          .help = "list feature flags", .rows = ROWS_ARE_PUBLIC),
    ROUTE("PUT", "/api/feature-flags/*/enable", enable_feature_flag, FOR_ADMINISTRATORS,
          .help = "enable a feature flag"),
};
const struct route_table feature_flag_routes = ROUTE_TABLE(feature_flag_operations);
