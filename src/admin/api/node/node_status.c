/* SPDX-License-Identifier: Apache-2.0 */
/* How the node is, with the members of "rabbitmqctl status --formatter json". */
#include "admin/api/routes.h"
#include "admin/totals/node_rows.h"
#include "admin/views/advice.h"
#include "admin/views/reasons.h"
#include "base/descriptors.h"
#include "base/machine.h"
#include "base/mem.h"
#include "base/open_files.h"
#include "broker/limits/alarm.h"
#include "broker/state/description.h"
#include "broker/state/memory_use.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define ANSWER_MS 5000U

/* ---- resources ---- */

static void add_connection(struct listing *listing, struct connection *connection)
{
    struct connection_description description;

    connection->events->describe(connection, &description);
    *(uint64_t *)listing->context += description.memory_bytes;
}

/* 0 when the shards do not answer. */
static uint64_t connection_bytes(struct node *node)
{
    static const struct collector collector = {.connection = add_connection};
    struct listing *listing;
    uint64_t bytes;

    if (listing_collect(node, &collector, mem_alloc_zero(sizeof bytes), ANSWER_MS, &listing) != 0)
        return 0;
    bytes = *(const uint64_t *)listing->context;
    listing_free(listing);
    return bytes;
}

/* The parts add up to the total. "binary" is what is on its way: input, output, records of the log. */
static json_t *describe_memory(struct node *node)
{
    uint64_t total = node_memory_used(node);
    uint64_t used = MIN(node_bytes_in_use(node), total);
    uint64_t queues = MIN(node_queue_bytes(node), used);
    uint64_t connections = MIN(connection_bytes(node), total - used);

    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:{s:I, s:I}}", "strategy", "rss", "queue_procs",
                     (json_int_t)queues, "connection_other", (json_int_t)connections, "binary",
                     (json_int_t)(used - queues), "other_system",
                     (json_int_t)(total - used - connections), "total", "rss", (json_int_t)total,
                     "allocated", (json_int_t)total);
}

/* RabbitMQ shows only the form that was set. Scripts for earlier releases read "absolute" in either case. */
static json_t *describe_watermark(const struct limits *limits)
{
    char part[32];

    (void)snprintf(part, sizeof part, "%.4g",
                   (double)limits->memory_bytes / (double)MAX(limits->memory_total_bytes, 1U));
    return json_pack("{s:I, s:f}", "absolute", (json_int_t)limits->memory_bytes, "relative",
                     strtod(part, NULL));
}

static json_t *describe_descriptors(const struct node *node)
{
    struct rlimit limit = {0};

    getrlimit(RLIMIT_NOFILE, &limit);
    return json_pack("{s:I, s:I, s:I, s:I}", "total_used", (json_int_t)open_files_count(),
                     "total_limit", (json_int_t)limit.rlim_cur, "sockets_used",
                     (json_int_t)atomic_load(&node->open_connections), "sockets_limit",
                     (json_int_t)limit.rlim_cur - descriptor_reserve(DESCRIPTOR_CLIENT));
}

static json_t *describe_totals(const struct node *node)
{
    json_int_t queues = 0;
    json_int_t vhosts = 0;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    for (uint16_t i = 0; i < node->shards->count; i++)
        queues += atomic_load_explicit(&node->queue_counts[i], memory_order_relaxed);
    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while (catalog_next_vhost(&iter))
        vhosts++;
    reclaim_unpin(node->reclaim, &pin);
    return json_pack("{s:I, s:I, s:I}", "connection_count",
                     (json_int_t)atomic_load(&node->open_connections), "queue_count", queues,
                     "virtual_host_count", vhosts);
}

json_t *node_memory_row(const struct request *request)
{
    return describe_memory(request->node);
}

static json_t *describe_cluster_name(const struct node *node)
{
    struct reclaim_pin pin;
    json_t *name;

    reclaim_pin(node->reclaim, &pin);
    name = json_of_text(node_cluster_name(node));
    reclaim_unpin(node->reclaim, &pin);
    return name;
}

static void add_tags(const struct node *node, json_t *status)
{
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    json_object_set_new(status, "cluster_tags", json_of_table(node_cluster_tags(node)));
    reclaim_unpin(node->reclaim, &pin);
    json_object_set_new(status, "tags", json_of_table(node->settings.tags));
}

static json_t *describe_advice(const struct node *node)
{
    json_t *array = json_array();
    struct lines advice = {0};
    struct str text;

    advice_add(node, &advice);
    text = lines_end(&advice);
    while (text.len > 0)
        json_array_append_new(array, json_of_text(lines_take(&text)));
    lines_fini(&advice);
    return array;
}

static void get_node_status(struct request *request)
{
    const struct program_access *program = request->program;
    const struct limits *limits = node_limits(request->node);
    json_t *status = program->describe(program->program);
    json_int_t memory_limit = (json_int_t)limits->memory_bytes;
    const char *pause_reason = node_pause_reason(request->node);

    json_object_set_new(status, "rabbitmq_version",
                        json_string(compatibility_of(limits->level)->version));
    json_object_set_new(status, "compatibility",
                        json_string(compatibility_of(limits->level)->name));
    json_object_update_new(
        status,
        json_pack("{s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o, s:s, s:I, s:o, s:I, s:I, s:o, s:o}",
                  "node", json_of_text(program->node_name), "enabled_plugin_file",
                  json_of_text(program->plugins_file), "active_plugins", node_plugin_names(request),
                  "cluster_name", describe_cluster_name(request->node), "is_under_maintenance",
                  (int)atomic_load(&request->node->is_drained), "alarms", node_alarm_rows(request),
                  "listeners", node_listener_rows(request), "memory",
                  describe_memory(request->node), "vm_memory_calculation_strategy", "rss",
                  "vm_memory_high_watermark_limit", memory_limit,
                  "vm_memory_high_watermark_setting", describe_watermark(limits), "disk_free",
                  (json_int_t)atomic_load(&request->node->disk_free_bytes), "disk_free_limit",
                  (json_int_t)limits->disk_free_bytes, "file_descriptors",
                  describe_descriptors(request->node), "totals", describe_totals(request->node)));
    json_object_set_new(status, "total_memory",
                        json_integer((json_int_t)limits->memory_total_bytes));
    json_object_set_new(status, "cpu_cores", json_integer(machine_cores()));
    json_object_set_new(status, "peer_alarms", node_peer_alarm_rows(request));
    json_object_set_new(status, "partitions", node_partitions(request));
    json_object_set_new(status, "advice", describe_advice(request->node));
    json_object_set_new(status, "history",
                        json_integer((json_int_t)atomic_load(&request->node->peers.history)));
    if (pause_reason)
        json_object_set_new(status, "pause_reason", json_string(pause_reason));
    add_tags(request->node, status);
    row_add_alarm_times(request, status);
    request_answer(request, status);
}

/* ---- routes ---- */

static const struct admin_operation node_status_operations[] = {
    ROUTE("GET", "/api/node/status", get_node_status, FOR_TOOLS),
};
const struct route_table node_status_routes = ROUTE_TABLE(node_status_operations);
