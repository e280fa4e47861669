/* SPDX-License-Identifier: Apache-2.0 */
/* Words are those of "rabbitmq-diagnostics listeners" and "rabbitmqctl status". */
#include "admin/node_rows.h"

#include "broker/alarm.h"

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

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (numbers[i] != 0)
            json_array_append_new(
                rows, describe_listener(request, "[::]", numbers[i], protocols[i], purposes[i]));
}

json_t *node_listener_rows(const struct request *request)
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
    add_http(request, rows, request->metrics, metrics, metrics_purposes);
    for (uint32_t i = 0; i < request->node->port_count; i++) {
        const struct port *port = &request->node->ports[i];
        char text[ADDRESS_TEXT_MAX];
        char purpose[40];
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

/* ---- alarms ---- */

static void add_alarm(const struct request *request, json_t *rows, const char *resource)
{
    json_array_append_new(rows,
                          json_pack("{s:s, s:s, s:o}", "type", "resource_limit", "resource",
                                    resource, "node", json_of_text(request->program->node_name)));
}

json_t *node_alarm_rows(const struct request *request)
{
    uint32_t alarms = node_alarms(request->node);
    json_t *rows = json_array();

    if (alarms & (ALARM_DISK | ALARM_SPILL | ALARM_DISK_FREE))
        add_alarm(request, rows, "disk");
    if (alarms & ALARM_MEMORY)
        add_alarm(request, rows, "memory");
    for (uint32_t i = 0; i < request->node->port_count; i++)
        if (listener_is_starved(request->node->ports[i].listener)) {
            add_alarm(request, rows, "file_descriptors");
            break;
        }
    return rows;
}
