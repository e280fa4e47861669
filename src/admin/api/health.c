/* SPDX-License-Identifier: Apache-2.0 */
/* Health checks: 200 when all is well, 503 and the reason when not; load balancers and probes look at the status only. */
#include "admin/node_rows.h"
#include "admin/protocol_name.h"
#include "admin/operations.h"
#include "broker/administration.h"

#include <stdio.h>
#include <stdlib.h>

#define NO_LISTENER "No active listener"

static void pass(struct request *request)
{
    request_answer(request, json_pack("{s:s}", "status", "ok"));
}

/* Takes `details`, an object. */
static void fail(struct request *request, const char *reason, json_t *details)
{
    json_object_set_new(details, "status", json_string("failed"));
    json_object_set_new(details, "reason", json_string(reason));
    request_answer(request, details);
    request->status = 503;
}

/* ---- alarms ---- */

/* Takes `alarms`. */
static void check_alarms(struct request *request, json_t *alarms, const char *reason)
{
    json_t *alarm;
    size_t i;

    if (json_array_size(alarms) == 0) {
        json_decref(alarms);
        pass(request);
        return;
    }
    json_array_foreach(alarms, i, alarm)
    {
        json_object_del(alarm, "type");
    }
    fail(request, reason, json_pack("{s:o}", "alarms", alarms));
}

void check_all_alarms(struct request *request)
{
    json_t *alarms = node_alarm_rows(request);
    json_t *of_peers = node_peer_alarm_rows(request);

    json_array_extend(alarms, of_peers);
    json_decref(of_peers);
    check_alarms(request, alarms, "There are alarms in effect in the cluster");
}

void check_local_alarms(struct request *request)
{
    check_alarms(request, node_alarm_rows(request), "There are alarms in effect on the node");
}

/* ---- listeners ---- */

/* The values of one column, each once. The caller's. */
static json_t *column_of(const json_t *rows, const char *column)
{
    json_t *values = json_array();
    const json_t *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        json_t *value = json_object_get(row, column);
        size_t k = 0;
        while (k < json_array_size(values) && !json_equal(json_array_get(values, k), value))
            k++;
        if (k == json_array_size(values))
            json_array_append(values, value);
    }
    return values;
}

static bool has(const json_t *values, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(values); i++)
        if (json_equal(json_array_get(values, i), value))
            return true;
    return false;
}

/* Takes `wanted`. */
static void check_listener(struct request *request, const char *column, const char *list,
                           json_t *wanted)
{
    json_t *rows = node_listener_rows(request);
    json_t *there = column_of(rows, column);

    if (has(there, wanted))
        request_answer(request, json_pack("{s:s, s:O}", "status", "ok", column, wanted));
    else
        fail(request, NO_LISTENER, json_pack("{s:O, s:O}", "missing", wanted, list, there));
    json_decref(there);
    json_decref(rows);
    json_decref(wanted);
}

void check_port(struct request *request)
{
    char text[8];
    char *end;
    long port;

    (void)snprintf(text, sizeof text, "%.*s", STR_ARG(request->names[0]));
    port = strtol(text, &end, 10);
    if (end == text || *end != '\0' || request->names[0].len > 5)
        request_refuse(request, REQUEST_BAD, "Invalid port");
    else
        check_listener(request, "port", "ports", json_integer(port));
}

void check_protocol(struct request *request)
{
    struct str name = protocol_listed_name(request->names[0]);

    check_listener(request, "protocol", "protocols", json_of_text(name));
}

/* ---- one node ---- */

/* It answers, so it serves, and no queue waits for another node. */
void check_node(struct request *request)
{
    pass(request);
}

/* RabbitMQ's old check of a node. */
void check_node_health(struct request *request)
{
    json_t *partitions = node_partitions(request);

    if (json_array_size(partitions) > 0)
        fail(request, "cluster partition in effect", json_pack("{s:O}", "partitions", partitions));
    else
        check_all_alarms(request);
    json_decref(partitions);
}

/* Under maintenance, or paused, it takes no clients. */
void check_service(struct request *request)
{
    if (atomic_load(&request->node->is_drained))
        fail(request, "the rabbit node is in maintenance mode", json_object());
    else if (node_is_paused(request->node))
        fail(request, "the rabbit node is paused by a network partition", json_object());
    else
        pass(request);
}

void check_replicas(struct request *request)
{
    request_answer(request,
                   json_pack("{s:s, s:s}", "status", "ok", "reason", "single node cluster"));
}

/* No listener has certificates yet. */
void check_certificates(struct request *request)
{
    static const char *const units[] = {"days", "weeks", "months", "years"};

    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (str_equals(request->names[1], str_from_c(units[i]))) {
            pass(request);
            return;
        }
    request_refuse(request, REQUEST_BAD,
                   "Time unit not recognised. Supported units: days, weeks, months, years.");
}
