/* SPDX-License-Identifier: Apache-2.0 */
/* Words are those of "rabbitmq-diagnostics listeners" and "rabbitmqctl status". */
#include "admin/http/open_ports.h"
#include "admin/totals/node_rows.h"

#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/limits/alarm.h"
#include "broker/node/disk_watch.h"
#include "broker/state/port.h"
#include "proto/peer/peers.h"

#include <stdio.h>

/* ---- listeners ---- */

static json_t *describe_listener(const struct request *request, const char *interface,
                                 uint16_t port, const char *protocol, const char *purpose)
{
    return json_pack("{s:o, s:s, s:i, s:s, s:s}", "node", json_of_text(request->program->node_name),
                     "interface", interface, "port", port, "protocol", protocol, "purpose",
                     purpose);
}

static void add_http(const struct request *request, json_t *rows, struct http_numbers ports,
                     const char *const protocols[2], const char *const purposes[2])
{
    const uint16_t numbers[] = {ports.plain, ports.tls};
    const char *const addresses[] = {ports.address, ports.tls_address};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        const char *address = addresses[i][0] ? addresses[i] : "::";
        char interface[ADDRESS_TEXT_MAX];
        if (numbers[i] == 0)
            continue;
        (void)snprintf(interface, sizeof interface, strchr(address, ':') ? "[%s]" : "%s", address);
        json_array_append_new(
            rows, describe_listener(request, interface, numbers[i], protocols[i], purposes[i]));
    }
}

static json_t *http_rows(const struct request *request)
{
    static const char *const management[] = {"http", "https"};
    static const char *const management_purposes[] = {"HTTP API", "HTTP API over TLS (HTTPS)"};
    static const char *const metrics[] = {"http/prometheus", "https/prometheus"};
    static const char *const metrics_purposes[] = {"Prometheus exporter API over HTTP",
                                                   "Prometheus exporter API over TLS (HTTPS)"};
    static const char *const tools[] = {NULL, "clustering"}; /* over TLS only */
    static const char *const tools_purposes[] = {NULL, "inter-node and CLI tool communication"};
    json_t *rows = json_array();

    add_http(request, rows, request->far_tools, tools, tools_purposes);
    add_http(request, rows, request->management, management, management_purposes);
    add_http(request, rows, open_ports_second_numbers(request->ports), management,
             management_purposes);
    add_http(request, rows, request->metrics, metrics, metrics_purposes);
    return rows;
}

json_t *node_listener_rows(const struct request *request)
{
    json_t *rows = http_rows(request);

    for (uint32_t i = 0; i < request->node->port_count && !node_is_paused(request->node); i++) {
        const struct port *port = &request->node->ports[i];
        char text[ADDRESS_TEXT_MAX];
        char purpose[64];
        if (port->is_disabled)
            continue;
        address_format(listener_where(port->listener), text);
        *strrchr(text, ':') = '\0'; /* the port */
        (void)snprintf(purpose, sizeof purpose, "%s%s", port->protocol->title,
                       port->tls ? " over TLS" : "");
        json_array_append_new(rows, describe_listener(request, text, listener_port(port->listener),
                                                      port_protocol(port), purpose));
    }
    return rows;
}

json_t *node_open_listener_rows(const struct request *request)
{
    return listeners_suspensions(request->node) != 0 ? http_rows(request)
                                                     : node_listener_rows(request);
}

/* ---- alarms ---- */

static void add_alarm(struct str node, json_t *rows, const char *resource)
{
    json_array_append_new(rows, json_pack("{s:s, s:s, s:o}", "type", "resource_limit", "resource",
                                          resource, "node", json_of_text(node)));
}

json_t *node_alarm_rows(const struct request *request)
{
    uint32_t alarms = node_alarms(request->node);
    json_t *rows = json_array();

    if (alarms & ALARMS_OF_DISK)
        add_alarm(request->program->node_name, rows, "disk");
    if (disk_watch_is_hung(request->node))
        add_alarm(request->program->node_name, rows, "disk_io");
    if (alarms & ALARM_MEMORY)
        add_alarm(request->program->node_name, rows, "memory");
    if (alarm_lacks_descriptors(request->node))
        add_alarm(request->program->node_name, rows, "file_descriptors");
    return rows;
}

/* ---- what the links know of other nodes ---- */

static json_t *rows_of_peers(struct node *node,
                             void (*add)(const struct peer_status *peer, json_t *rows))
{
    struct peer_status *peers = mem_alloc(PEERS_MAX * sizeof *peers);
    uint32_t count = node->agreed ? peers_status(node, peers, PEERS_MAX) : 0;
    json_t *rows = json_array();

    for (uint32_t i = 0; i < count; i++)
        add(&peers[i], rows);
    mem_free(peers);
    return rows;
}

static void add_peer_alarms(const struct peer_status *peer, json_t *rows)
{
    if (peer->has_disk_alarm)
        add_alarm(str_from_c(peer->name), rows, "disk");
    if (peer->has_memory_alarm)
        add_alarm(str_from_c(peer->name), rows, "memory");
}

json_t *node_peer_alarm_rows(const struct request *request)
{
    return rows_of_peers(request->node, add_peer_alarms);
}

static void add_partition(const struct peer_status *peer, json_t *rows)
{
    if (peer->is_cut_off)
        json_array_append_new(rows, json_string(peer->name));
}

json_t *node_partitions(const struct request *request)
{
    return rows_of_peers(request->node, add_partition);
}
