/* SPDX-License-Identifier: Apache-2.0 */
/* Rules that say which messages get a biography, and the search for one. */
#include "admin/api/routes.h"
#include "admin/jobs/queue_request.h"
#include "admin/json/json.h"
#include "broker/control/administration.h"
#include "broker/events/biography.h"
#include "broker/events/biography_log.h"
#include "core/table.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include "base/mem.h"
#include "base/err.h"

/* Of each node, the newest. */
#define EVENTS_MAX 1000U

/* ---- rules: names are vhost, scope and name ---- */

static json_t *describe_rule(struct str vhost, const struct setting *rule)
{
    return json_pack("{s:o, s:o, s:o, s:I}", "vhost", json_of_text(vhost), "scope",
                     json_of_text(rule->name), "name", json_of_text(rule->second), "sample",
                     (json_int_t)table_number(rule->value, STR("sample")));
}

static void get_message_traces(struct request *request)
{
    request_answer(request,
                   request_list_settings(request, SETTING_BIOGRAPHY, NULL, NULL, describe_rule));
}

static bool is_scope(const struct str *names)
{
    if (str_equals(names[1], STR("vhost")))
        return str_equals(names[2], names[0]);
    return str_has_word(STR("queue user"), names[1]) && names[2].len <= UINT8_MAX;
}

static void put_message_trace(struct request *request)
{
    const json_t *given = json_object_get(request->body, "sample");
    json_int_t sample = given ? json_integer_value(given) : 1;
    struct catalog_setting rule = {
        .kind = SETTING_BIOGRAPHY, .name = request->names[1], .second = request->names[2]};
    uint8_t table[32];
    struct writer w = writer_of(table, sizeof table);

    table_put_i64(&w, STR("sample"), sample);
    rule.value = str_of(table, writer_len(&w));
    if (!is_scope(request->names))
        request_refuse(
            request, REQUEST_BAD,
            "The scope of a trace must be 'queue', 'user' or 'vhost', followed by its name");
    else if (sample < 1)
        request_refuse(request, REQUEST_BAD,
                       "'sample' must be 1 or more: one in that many messages is traced");
    else if (request_finds_no_old_node(request) &&
             request_may_put(request, rule.kind, &request->names[0], rule.name, rule.second))
        request_end(request, setting_put(request->node, caller_identity(&request->caller),
                                         request->names[0], &rule, NULL));
}

static void delete_message_trace(struct request *request)
{
    request_end_delete(request,
                       is_scope(request->names)
                           ? setting_delete(request->node, caller_identity(&request->caller),
                                            request->names[0], SETTING_BIOGRAPHY, request->names[1],
                                            request->names[2])
                           : ERR_NOT_FOUND);
}

/* ---- events: names are vhost and what is looked for ---- */

static bool says(struct str table, struct str name, struct str wanted)
{
    struct table_value value;
    char number[24];

    if (!table_find(table, name, &value))
        return false;
    if (value.tag == 'S')
        return str_equals(value.bytes, wanted);
    snprintf(number, sizeof number, "%lld", (long long)value.integer);
    return str_equals(str_from_c(number), wanted);
}

static bool is_about(struct str event, struct str text)
{
    const char *sign = memchr(text.data, '=', text.len);
    size_t name_len = sign ? (size_t)(sign - text.data) : 0;
    struct table_value headers;

    if (says(event, STR("message_id"), text) || says(event, STR("correlation_id"), text) ||
        says(event, STR("trace_id"), text))
        return true;
    return sign && table_find(event, STR("headers"), &headers) &&
           says(headers.bytes, str_of(text.data, name_len),
                str_of(sign + 1, text.len - name_len - 1));
}

static json_t *describe_event(const struct request *request, const struct biography_event *event)
{
    json_t *row = json_of_table(event->table);
    time_t second = (time_t)(event->time_us / 1000000);
    char text[32];
    struct tm utc;

    json_object_del(row, BIOGRAPHY_VHOST_ID);
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&second, &utc));
    json_object_set_new(row, "time",
                        json_sprintf("%s.%06uZ", text, (unsigned)(event->time_us % 1000000)));
    json_object_set_new(row, "node", json_of_text(request->node->settings.name));
    return row;
}

static void get_biography(struct request *request)
{
    struct biography_log *log = biographies_of(request->node);
    uint64_t end = biography_log_end(log);
    struct biography_event event;
    json_t *rows = json_array();
    struct reclaim_pin pin;
    uint64_t vhost_id;

    reclaim_pin(request->node->reclaim, &pin);
    vhost_id = biography_vhost_id(request->node, request->names[0]);
    reclaim_unpin(request->node->reclaim, &pin);
    for (uint64_t number = 0; number < end && biography_log_read(log, &number, &event);) {
        if (says(event.table, STR("vhost"), request->names[0]) &&
            table_number(event.table, STR(BIOGRAPHY_VHOST_ID)) == vhost_id &&
            is_about(event.table, request->names[1]))
            json_array_append_new(rows, describe_event(request, &event));
        if (json_array_size(rows) > EVENTS_MAX)
            json_array_remove(rows, 0);
        str_free(event.table);
    }
    request_answer(request, rows);
}

static int compare_times(const void *a, const void *b)
{
    return str_compare(json_text(json_object_get(*(json_t *const *)a, "time")),
                       json_text(json_object_get(*(json_t *const *)b, "time")));
}

static void sort_biography(struct request *request)
{
    size_t count = json_array_size(request->answer);
    json_t **rows = mem_alloc((count + 1) * sizeof(json_t *));

    for (size_t i = 0; i < count; i++)
        rows[i] = json_incref(json_array_get(request->answer, i));
    qsort(rows, count, sizeof(json_t *), compare_times);
    for (size_t i = 0; i < count; i++)
        json_array_set_new(request->answer, i, rows[i]);
    mem_free(rows);
}

/* ---- routes ---- */

static const struct admin_operation message_trace_operations[] = {
    ROUTE("GET", "/api/message-traces", get_message_traces, FOR_ADMINISTRATORS,
          .help = "list message traces"),
    ROUTE("PUT", "/api/message-traces/*/*/*", put_message_trace, FOR_ADMINISTRATORS,
          .outsiders = OUTSIDERS_NONE,
          .help = "trace the messages of queue/NAME, user/NAME or vhost/NAME; one in a hundred: "
                  "{\"sample\": 100}",
          .vhost = 1),
    ROUTE("DELETE", "/api/message-traces/*/*/*", delete_message_trace, FOR_ADMINISTRATORS,
          .outsiders = OUTSIDERS_NONE, .help = "stop a message trace", .vhost = 1),
    ROUTE(
        "GET", "/api/biography/*/*", get_biography, FOR_ADMINISTRATORS, .outsiders = OUTSIDERS_NONE,
        .any_text = 2,
        .help =
            "what happened to the messages with this id, correlation id, trace id or HEADER=VALUE",
        .vhost = 1, .reach = REACH_ROWS, .gathered = sort_biography),
};
const struct route_table message_trace_routes = ROUTE_TABLE(message_trace_operations);
