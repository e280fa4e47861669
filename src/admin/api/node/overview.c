/* SPDX-License-Identifier: Apache-2.0 */
/* Which node answers, with which version, and what it has done. */
#include "admin/api/routes.h"
#include "admin/http/http_policy.h"
#include "admin/http/statistics_switch.h"
#include "admin/json/json_text.h"
#include "admin/request/message_stats.h"
#include "admin/request/reach.h"
#include "admin/request/row.h"
#include "admin/totals/node_facts.h"
#include "admin/totals/node_rows.h"
#include "admin/totals/object_totals.h"
#include "admin/totals/sums.h"
#include "admin/views/reasons.h"
#include "broker/state/peer_versions.h"
#include "broker/state/product.h"
#include "core/catalog/catalog.h"

#include <openssl/crypto.h>

/* Who may not see the whole node gets the sums of his vhosts. NULL: the request is refused. */
static struct sums *collect(struct request *request)
{
    bool sees_all = caller_is_monitor(&request->caller);
    struct sums *sums = sums_collect(request, sees_all ? TALLY_OF_NODE : TALLY_OF_VHOST);
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    if (!sums)
        return NULL;
    if (sees_all)
        sums_add(sums, STR(""), 0);
    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while (!sees_all && (vhost = catalog_next_vhost(&iter)))
        if (caller_sees_vhost(&request->caller, vhost))
            sums_add(sums, vhost->name, 0);
    reclaim_unpin(request->node->reclaim, &pin);
    return sums;
}

/* RabbitMQ's members: name, and where it listens. */
static json_t *describe_listeners(const struct request *request)
{
    json_t *listeners = node_listener_rows(request);
    json_t *listener;
    size_t i;

    json_array_foreach(listeners, i, listener)
    {
        struct str where = json_text(json_object_get(listener, "interface"));
        if (where.len > 2 && where.data[0] == '[') /* an address of IPv6 */
            where = str_of(where.data + 1, where.len - 2);
        json_object_set_new(listener, "ip_address", json_of_text(where));
        json_object_del(listener, "interface");
        json_object_del(listener, "purpose");
    }
    return listeners;
}

static void get_own_listeners(struct request *request)
{
    request_answer(request, json_pack("[{s:o, s:o}]", "listeners", describe_listeners(request),
                                      "contexts", fact_contexts(request, true)));
}

/* Those of all nodes. */
static void add_listeners(const struct request *request, json_t *overview)
{
    json_t *others = reach_collect(request, "/api/cluster/listeners");
    json_t *listeners = describe_listeners(request);
    json_t *contexts = fact_contexts(request, true);

    for (size_t i = 0; i < json_array_size(others); i++) {
        json_array_extend(listeners, json_object_get(json_array_get(others, i), "listeners"));
        json_array_extend(contexts, json_object_get(json_array_get(others, i), "contexts"));
    }
    json_decref(others);
    row_add(request, overview, "listeners", listeners);
    row_add(request, overview, "contexts", contexts);
}

/* RabbitMQ names an age by the range of its charts that is within a tenth of it, and any other age as 0. */
static json_int_t chart_range(json_int_t age_s)
{
    static const json_int_t ranges[] = {60, 600, 3600, 28800, 86400};

    for (size_t i = 0; i < ARRAY_LEN(ranges); i++)
        if (age_s * 10 <= ranges[i] * 11 && (i == 0 || age_s * 10 >= ranges[i] * 9))
            return ranges[i];
    return 0;
}

/* The configured ages, in seconds, replace those of the sorted array `ages`. */
static json_t *with_ages(json_t *ages, const struct sample_retention *retention)
{
    if (retention->count > 0)
        json_array_clear(ages);
    for (uint32_t i = 0; i < retention->count; i++) {
        json_int_t age = chart_range((json_int_t)retention->grains[i].reach * TICK_MS / 1000);
        size_t at = 0;

        while (at < json_array_size(ages) && json_integer_value(json_array_get(ages, at)) < age)
            at++;
        json_array_insert_new(ages, at, json_integer(age));
    }
    return ages;
}

static json_t *describe_retention(const struct node_settings *settings)
{
    const struct sample_retention *more = settings->retention;
    json_t *global = with_ages(json_pack("[iiii]", 600, 3600, 28800, 86400), &more[HISTORY_DAY]);
    json_t *basic = with_ages(json_pack("[ii]", 600, 3600), &more[HISTORY_HOUR]);
    json_t *detailed = with_ages(json_pack("[i]", 600), &settings->detailed_retention);

    return json_pack("{s:o, s:o, s:o}", "global", global, "basic", basic, "detailed", detailed);
}

/* What is the same for everybody, and seldom changes. */
static void add_facts(const struct request *request, json_t *overview)
{
    struct str queue_type = request->node->settings.default_queue_type;
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    row_add_text(request, overview, "cluster_name", node_cluster_name(request->node));
    row_add(request, overview, "cluster_tags", json_of_table(node_cluster_tags(request->node)));
    row_add(request, overview, "node_tags", json_of_table(request->node->settings.tags));
    reclaim_unpin(request->node->reclaim, &pin);
    row_add_word(request, overview, "management_version",
                 node_compatibility(request->node)->version);
    row_add_word(request, overview, "erlang_version", NO_ERLANG);
    row_add_word(request, overview, "erlang_full_version", NO_ERLANG);
    row_add_word(request, overview, "crypto_lib_version", OpenSSL_version(OPENSSL_VERSION));
    row_add_text(request, overview, "default_queue_type",
                 queue_type.len > 0 ? queue_type : STR("classic"));
    row_add_flag(request, overview, "is_op_policy_updating_enabled",
                 !request->policy || !request->policy->locks_operator_policies);
    row_add_word(request, overview, "rates_mode", fact_rates_mode(request));
    row_add_flag(request, overview, "disable_stats", statistics_are_off(request));
    row_add_flag(request, overview, "enable_queue_totals", statistics_keep_totals(request));
    row_add_flag(request, overview, "require_definition_json_extension",
                 request->policy && request->policy->needs_json_extension);
    row_add_number(request, overview, "statistics_db_event_queue",
                   0); /* nothing waits to be counted */
    row_add(request, overview, "exchange_types", fact_exchange_types());
    row_add(request, overview, "sample_retention_policies",
            describe_retention(&request->node->settings));
}

/* False: the request is refused. */
static bool add_numbers(struct request *request, json_t *overview)
{
    struct sums *sums = collect(request);
    json_t *totals =
        sums && request_wants(request, "object_totals") ? object_totals(request) : NULL;

    if (sums)
        row_add_overview_stats(request, overview, sums_total(sums));
    if (request->node)
        row_add_cluster_alarm_times(request, overview);
    sums_free(sums);
    if (totals)
        json_object_set_new(overview, "object_totals", totals);
    return request->status == 0;
}

static void get_overview(struct request *request)
{
    const struct compatibility *level = request_compatibility(request);
    json_t *overview =
        json_pack("{s:o, s:o, s:o, s:s, s:s}", "node", json_of_text(request->program->node_name),
                  "product_name", json_of_text(product_name(request->node)), "product_version",
                  json_of_text(product_version(request->node)), "rabbitmq_version", level->version,
                  "compatibility", level->name);

    if (request->node && !add_numbers(request, overview)) {
        json_decref(overview);
        return;
    }
    if (request->node)
        add_facts(request, overview);
    if (request->node && caller_is_monitor(&request->caller))
        add_listeners(request, overview);
    if (request->caller.is_local)
        row_add_flag(request, overview, "has_nodes_before_0_12",
                     request->node && request->node->agreed &&
                         !peer_versions_are_stated(request->node, PEER_VERSION_0_12));
    if (request->program->rabbitmq_data && caller_is_monitor(&request->caller))
        row_add_text(request, overview, "unread_rabbitmq_data",
                     str_from_c(request->program->rabbitmq_data));
    request_answer(request, overview);
}

static void get_version(struct request *request)
{
    struct json_text out = {0};

    json_text_print(&out, "\"%s\"", request_compatibility(request)->version);
    request_answer_text(request, "application/json", json_text_end(&out));
}

/* ---- routes ---- */

static const struct admin_operation overview_operations[] = {
    ROUTE("GET", "/api/overview", get_overview, FOR_MANAGEMENT,
          .help = "totals, rates and listeners of the node", .need = NEEDS_NOTHING),
    ROUTE("GET", "/api/version", get_version, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .help = "the version of RabbitMQ that the node behaves like"),
    ROUTE("GET", "/api/cluster/listeners", get_own_listeners, FOR_TOOLS),
};
const struct route_table overview_routes = ROUTE_TABLE(overview_operations);
