/* SPDX-License-Identifier: Apache-2.0 */
/* The nodes of the cluster, which is this one: resources and their limits, files, what it serves. */
#include "admin/api/routes.h"
#include "admin/request/message_stats.h"
#include "admin/request/reach.h"
#include "admin/request/row.h"
#include "admin/totals/etcd_voters.h"
#include "admin/totals/node_facts.h"
#include "admin/totals/node_rows.h"
#include "admin/totals/sums.h"
#include "base/descriptors.h"
#include "base/machine.h"
#include "broker/limits/alarm.h"
#include "broker/state/drops.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* ---- memory ---- */

/* RabbitMQ's parts. Those that are nothing here take nothing, so that the parts still add up. */
static const char *const memory_parts[] = {
    "connection_readers",
    "connection_writers",
    "connection_channels",
    "connection_other",
    "queue_procs",
    "queue_slave_procs",
    "quorum_queue_procs",
    "quorum_queue_dlx_procs",
    "stream_queue_procs",
    "stream_queue_replica_reader_procs",
    "stream_queue_coordinator_procs",
    "plugins",
    "metadata_store",
    "metadata_store_ets",
    "other_proc",
    "metrics",
    "mgmt_db",
    "mnesia",
    "quorum_ets",
    "other_ets",
    "binary",
    "msg_index",
    "code",
    "atom",
    "other_system",
    "allocated_unused",
    "reserved_unallocated",
};

static json_t *describe_memory(const struct request *request)
{
    json_t *memory = node_memory_row(request);
    json_t *total = json_object_get(memory, "total");

    for (size_t i = 0; i < ARRAY_LEN(memory_parts); i++)
        if (!json_object_get(memory, memory_parts[i]))
            json_object_set_new(memory, memory_parts[i], json_integer(0));
    json_object_set(total, "erlang", json_object_get(total, "allocated"));
    return memory;
}

/* What of it are bodies of messages, and frames on their way. */
static json_t *describe_binaries(const struct request *request)
{
    static const char *const parts[] = {"connection_readers",
                                        "connection_writers",
                                        "connection_channels",
                                        "connection_other",
                                        "queue_slave_procs",
                                        "quorum_queue_procs",
                                        "quorum_queue_dlx_procs",
                                        "stream_queue_procs",
                                        "stream_queue_replica_reader_procs",
                                        "stream_queue_coordinator_procs",
                                        "plugins",
                                        "mgmt_db",
                                        "msg_index"};
    uint64_t used = node_bytes_in_use(request->node);
    uint64_t queues = MIN(node_queue_bytes(request->node), used);
    json_t *binaries = json_pack("{s:I, s:I}", "queue_procs", (json_int_t)queues, "other",
                                 (json_int_t)(used - queues));

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        json_object_set_new(binaries, parts[i], json_integer(0));
    return binaries;
}

static void get_node_memory(struct request *request)
{
    request_answer(request, json_pack("{s:o}", "memory", describe_memory(request)));
}

/* In percent, rounded up. */
static void get_node_memory_relative(struct request *request)
{
    json_t *parts = json_object();
    json_t *memory = describe_memory(request);
    json_int_t total = json_integer_value(json_object_get(json_object_get(memory, "total"), "rss"));
    json_object_set_new(parts, "total", json_integer(100));
    for (size_t i = 0; i < ARRAY_LEN(memory_parts) && total > 0; i++) {
        json_int_t bytes = json_integer_value(json_object_get(memory, memory_parts[i]));
        json_object_set_new(parts, memory_parts[i],
                            json_integer((bytes * 100 + total - 1) / total));
    }
    json_decref(memory);
    request_answer(request, json_pack("{s:o}", "memory", parts));
}

/* ETS tables are Erlang's, so there are none. */
static void get_table_memory(struct request *request)
{
    request_answer(request, json_pack("{s:{s:i}}", "ets_tables_memory", "total", 0));
}

static void get_memory_of_tables(struct request *request)
{
    request_answer(request, json_pack("{s:s}", "ets_tables_memory", "no_tables"));
}

/* ---- the node ---- */

/* A soft limit of this process; the kernel's own where there is none. */
static uint64_t limit_of(__rlimit_resource_t resource, const char *kernel_limit)
{
    struct rlimit limit = {0};
    unsigned long long number = 0;
    FILE *file;

    getrlimit(resource, &limit);
    if (limit.rlim_cur != RLIM_INFINITY)
        return limit.rlim_cur;
    file = fopen(kernel_limit, "re");
    if (file && fscanf(file, "%llu", &number) != 1)
        number = 0;
    if (file)
        fclose(file);
    return number;
}

static uint64_t count_threads(void)
{
    static const char name[] = "Threads:";
    FILE *file = fopen("/proc/self/status", "re");
    uint64_t count = 0;
    char line[128];

    while (count == 0 && file && fgets(line, sizeof line, file))
        if (strncmp(line, name, sizeof name - 1) == 0)
            count = strtoull(line + sizeof name - 1, NULL, 10);
    if (file)
        fclose(file);
    return count;
}

/* What it has now; statistics are up to 5 s old, and a node that has done nothing yet has none. */
static void add_resources(const struct request *request, json_t *row)
{
    const struct node *node = request->node;
    const struct limits *limits = node_limits(node);
    uint64_t descriptors = limit_of(RLIMIT_NOFILE, "/proc/sys/fs/nr_open");
    uint32_t alarms = node_alarms(node);
    const struct {
        const char *column;
        uint64_t value;
    } numbers[] = {
        {"fd_used", atomic_load(&node->open_files)},
        {"fd_total", descriptors},
        {"sockets_used", atomic_load(&node->open_connections)},
        {"sockets_total", descriptors - descriptor_reserve(DESCRIPTOR_CLIENT)},
        {"mem_used", node_memory_used(node)},
        {"mem_limit", limits->memory_bytes},
        {"disk_free", atomic_load(&node->disk_free_bytes)},
        {"disk_free_limit", limits->disk_free_bytes},
        {"proc_used", count_threads()},
        {"proc_total", limit_of(RLIMIT_NPROC, "/proc/sys/kernel/threads-max")},
        {"processors", machine_cores()},
    };

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        row_add_number(request, row, numbers[i].column, numbers[i].value);
    row_add_flag(request, row, "mem_alarm", alarms & ALARM_MEMORY);
    row_add_flag(request, row, "disk_free_alarm", alarms & ALARMS_OF_DISK);
    row_add_word(request, row, "mem_calculation_strategy", "allocated");
}

static json_t *describe_drops(const struct node *node)
{
    json_t *drops = json_object();

    for (enum drop_reason reason = 0; reason < DROP_REASONS; reason++)
        json_object_set_new(drops, drop_reason_name(reason),
                            json_integer((json_int_t)drops_total(node, reason)));
    return drops;
}

/* What the program says of itself, by RabbitMQ's names. */
static void add_program(const struct request *request, json_t *row)
{
    json_t *program = request->program->describe(request->program->program);

    row_add(request, row, "os_pid",
            json_sprintf("%lld", json_integer_value(json_object_get(program, "pid"))));
    row_add_number(request, row, "uptime",
                   (uint64_t)json_integer_value(json_object_get(program, "uptime")) * 1000);
    row_add(request, row, "log_files", json_incref(json_object_get(program, "log_files")));
    row_add(request, row, "config_files", json_incref(json_object_get(program, "config_files")));
    row_add(request, row, "db_dir", json_incref(json_object_get(program, "data_directory")));
    row_add(request, row, "enabled_plugins", node_plugin_names(request));
    row_add(request, row, "applications",
            json_pack("[{s:s, s:s, s:s}]", "name", "rabbit", "description",
                      "TokkiMQ " TOKKIMQ_VERSION, "version",
                      node_compatibility(request->node)->version));
    json_decref(program);
}

static void add_names(const struct request *request, json_t *row)
{
    /* add_stopped_nodes needs it, whatever columns are asked for. */
    json_object_set_new(row, "name", json_of_text(request->program->node_name));
    row_add_word(request, row, "type", "disc");
    row_add_flag(request, row, "running", true);
    row_add_word(request, row, "rabbitmq_version", node_compatibility(request->node)->version);
    row_add_word(request, row, "erlang_version", NO_ERLANG);
    row_add_word(request, row, "erlang_full_version", NO_ERLANG);
    row_add_word(request, row, "crypto_lib_version", OpenSSL_version(OPENSSL_VERSION));
    row_add_word(request, row, "rates_mode", fact_rates_mode(request));
    row_add(request, row, "partitions", node_partitions(request));
    row_add_flag(request, row, "being_drained", atomic_load(&request->node->is_drained));
    row_add(request, row, "messages_dropped", describe_drops(request->node));
    row_add(request, row, "cluster_links", json_array());
    row_add(request, row, "exchange_types", fact_exchange_types());
    row_add(request, row, "auth_mechanisms", fact_auth_mechanisms(request));
    row_add(request, row, "contexts", fact_contexts(request, false));
}

/* NULL: the request is refused. */
static json_t *describe(struct request *request)
{
    struct sums *sums = sums_collect_own(request, TALLY_OF_NODE);
    json_t *row;

    if (!sums)
        return NULL;
    row = json_object();
    row_add_node_stats(request, row, sums_find(sums, STR(""), 0));
    sums_free(sums);
    add_names(request, row);
    add_program(request, row);
    add_resources(request, row);
    etcd_voters_add_to_row(request, row);
    return row;
}

static void get_nodes(struct request *request)
{
    json_t *row = describe(request);

    if (row)
        request_answer(request, json_pack("[o]", row));
}

static bool has_row(const json_t *rows, struct str name)
{
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (str_equals(json_text(json_object_get(json_array_get(rows, i), "name")), name))
            return true;
    return false;
}

static json_t *describe_stopped(const struct peer_facts *facts)
{
    return json_pack("{s:o, s:s, s:b}", "name", json_of_text(facts->name), "type",
                     facts->is_ram ? "ram" : "disc", "running", false);
}

static void add_stopped_nodes(struct request *request)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(request->node->reclaim, &pin);
    peers_iter_init(&iter, request->node);
    while (peer_next(&iter, &facts))
        if (!has_row(request->answer, facts.name))
            json_array_append_new(request->answer, describe_stopped(&facts));
    reclaim_unpin(request->node->reclaim, &pin);
}

static void get_other_node(struct request *request)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    json_t *stopped = NULL;

    reclaim_pin(request->node->reclaim, &pin);
    if (peer_find_named(request->node, request->names[0], &facts))
        stopped = describe_stopped(&facts);
    reclaim_unpin(request->node->reclaim, &pin);
    if (!stopped)
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such node");
    else if (!reach_node(&(struct admin_operation){.method = "GET"}, request,
                         json_string_in(stopped, "name")))
        request_answer(request, json_incref(stopped));
    json_decref(stopped);
}

static void get_node_of_cluster(struct request *request)
{
    json_t *row;

    if (!str_equals(request->names[0], request->program->node_name)) {
        get_other_node(request);
        return;
    }
    row = describe(request);
    if (!row)
        return;
    if (request_has_flag(request, "memory"))
        json_object_set_new(row, "memory", describe_memory(request));
    if (request_has_flag(request, "binary"))
        json_object_set_new(row, "binary", describe_binaries(request));
    request_answer(request, row);
}

/* ---- routes ---- */

static const struct admin_operation node_list_operations[] = {
    ROUTE("GET", "/api/nodes", get_nodes, FOR_MONITORS, .order = BY_NAME,
          .help = "list nodes, with memory, disk, file descriptors and counters",
          .rows = ROWS_ARE_PUBLIC, .reach = REACH_ROWS, .gathered = add_stopped_nodes),
    ROUTE("GET", "/api/nodes/*", get_node_of_cluster, FOR_MONITORS,
          .help = "one node; ?memory=true adds a memory breakdown"),
    ROUTE("GET", "/api/nodes/*/memory", get_node_memory, FOR_MONITORS,
          .help = "memory breakdown in bytes", .is_of_node = true),
    ROUTE("GET", "/api/nodes/*/memory/relative", get_node_memory_relative, FOR_MONITORS,
          .help = "memory breakdown in percent", .is_of_node = true),
    ROUTE("GET", "/api/nodes/*/memory/ets", get_table_memory, FOR_MONITORS,
          .help = "memory of Erlang's tables (always 0)", .is_of_node = true),
    ROUTE("GET", "/api/nodes/*/memory/ets/relative", get_table_memory, FOR_MONITORS,
          .is_of_node = true),
    ROUTE("GET", "/api/nodes/*/memory/ets/*", get_memory_of_tables, FOR_MONITORS,
          .is_of_node = true),
    ROUTE("GET", "/api/nodes/*/memory/ets/*/relative", get_memory_of_tables, FOR_MONITORS,
          .is_of_node = true),
};
const struct route_table node_list_routes = ROUTE_TABLE(node_list_operations);
