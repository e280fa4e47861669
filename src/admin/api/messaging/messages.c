/* SPDX-License-Identifier: Apache-2.0 */
/* Messages are published and taken over HTTP, with AMQP's permissions, answers and errors. */
#include "admin/api/routes.h"
#include "broker/control/messages.h"

#include "admin/json/json_base64.h"
#include "admin/request/message_json.h"
#include "admin/request/object_answer.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/limits/entry.h"

#include <stdio.h>

/* Erlang breaks a list into lines when it is longer. */
#define LINE_MAX_CHARS 78U

/* The body must have these; else the request is refused with the names of all that it lacks. `keys` end with NULL. */
static bool has_keys(struct request *request, const json_t *body, const char *const *keys)
{
    char text[2][300] = {"", ""};
    size_t lens[2] = {0};

    for (; *keys; keys++)
        for (int i = 0; !json_object_get(body, *keys) && i < 2; i++)
            lens[i] +=
                (size_t)snprintf(text[i] + lens[i], sizeof text[i] - lens[i], "%s{key_missing,%s}",
                                 lens[i] == 0 ? ""
                                 : i == 0     ? ","
                                              : ",\n ",
                                 *keys);
    if (lens[0] > 0)
        request_refuse(request, REQUEST_BAD, "[%s]", text[lens[0] + 2 > LINE_MAX_CHARS]);
    return lens[0] == 0;
}

/* A number, or a text that is one. False: the request is refused. */
static bool read_count(struct request *request, const json_t *value, uint64_t *out)
{
    struct str text = json_text(value);
    json_int_t number = json_integer_value(value);
    char *end = NULL;

    if (json_is_string(value))
        number = strtoll(text.len > 0 ? text.data : "x", &end, 10);
    if (json_is_integer(value) || (end && *end == '\0' && end != text.data)) {
        *out = number < 0 ? UINT64_MAX : (uint64_t)number;
        return true;
    }
    message_refuse(request, "not_integer", text);
    return false;
}

/* RabbitMQ opens a connection and a channel for each request, so their limits apply. False: the request is refused. */
static bool has_room_to_connect(struct request *request)
{
    const struct identity *identity = caller_identity(&request->caller);
    const struct vhost *vhost;
    struct reclaim_pin pin;
    const char *reached = NULL;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (identity && vhost && !connection_would_fit(request->node, vhost, identity_name(identity)))
        reached = "The vhost or the user has reached max-connections";
    else if (identity && vhost && !channel_would_fit(request->node, identity_name(identity)))
        reached = "The user has reached max-channels";
    reclaim_unpin(request->node->reclaim, &pin);
    if (reached)
        request_refuse(request, REQUEST_NOT_AUTHORISED, "Access refused. %s.", reached);
    return !reached;
}

/* ---- publish ---- */

static const struct {
    int code;
    const char *name;
} refusal_names[] = {
    {REFUSAL_ACCESS_REFUSED, "ACCESS_REFUSED"},
    {REFUSAL_NOT_FOUND, "NOT_FOUND"},
    {REFUSAL_RESOURCE_LOCKED, "RESOURCE_LOCKED"},
    {REFUSAL_PRECONDITION_FAILED, "PRECONDITION_FAILED"},
    {REFUSAL_SYNTAX_ERROR, "SYNTAX_ERROR"},
};

/* With the reason that closes a client's channel. */
static void refuse_publish(struct request *request, const struct refusal *refusal)
{
    const char *name = "INTERNAL_ERROR";

    request->must_ask = refusal->code == REFUSAL_LATER;

    for (size_t i = 0; i < ARRAY_LEN(refusal_names); i++)
        if (refusal_names[i].code == refusal->code)
            name = refusal_names[i].name;
    request_refuse(request, REQUEST_BAD, "%d %s - %s", refusal->code, name, refusal->text);
}

static void answer_publish(struct request *request, int rc, enum publish_outcome outcome,
                           const struct refusal *refusal)
{
    if (rc == ERR_REFUSED)
        refuse_publish(request, refusal);
    else if (rc == ERR_AGAIN)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "Publishers are blocked: the node is low on memory or disk");
    else if (rc == ERR_NOT_FOUND)
        (void)request_finds_vhost(request, request->names[0]);
    else if (rc != 0)
        request_end(request, rc);
    else if (outcome == PUBLISH_REJECTED)
        request_refuse(request, REQUEST_BAD,
                       "rejected Unable to publish message. Check queue limits.");
    else
        request_answer(request, json_pack("{s:b}", "routed", outcome == PUBLISH_SAFE));
}

/* `*is_heap`: the bytes are the caller's. */
static bool read_payload(struct request *request, const json_t *body, struct str *out,
                         bool *is_heap)
{
    const json_t *payload = json_object_get(body, "payload");
    struct str encoding = json_text(json_object_get(body, "payload_encoding"));

    *out = json_text(payload);
    *is_heap = str_equals(encoding, STR("base64"));
    if (!json_is_string(payload))
        request_refuse(request, REQUEST_BAD, "payload_not_string");
    else if (!*is_heap && !str_equals(encoding, STR("string")))
        message_refuse(request, "unsupported_encoding", encoding);
    else if (*is_heap && !base64_read(json_text(payload), out))
        message_refuse(request, "not_base64", json_text(payload));
    else
        return true;
    *is_heap = false;
    return false;
}

static void publish(struct request *request, const json_t *body)
{
    struct message_draft draft = {
        .exchange = exchange_of_path(request->names[1]),
        .routing_key = json_text(json_object_get(body, "routing_key")),
    };
    enum publish_outcome outcome = PUBLISH_UNROUTED;
    struct refusal refusal = {0};
    bool is_heap = false;
    int rc;

    if (!json_is_string(json_object_get(body, "routing_key")) ||
        draft.routing_key.len > UINT8_MAX || draft.exchange.len > UINT8_MAX) {
        request_refuse(request, REQUEST_BAD,
                       "The routing key and the exchange must be strings of at most 255 bytes");
        return;
    }
    if (node_yields_to_older_cluster(request->node)) {
        request_refuse(request, REQUEST_UNAVAILABLE, YIELDING_TEXT);
        return;
    }
    if (read_payload(request, body, &draft.body, &is_heap) &&
        message_properties_read(request, json_object_get(body, "properties"), &draft.properties)) {
        rc = messages_publish(request->node, caller_identity(&request->caller), request->names[0],
                              &draft, &outcome, &refusal);
        answer_publish(request, rc, outcome, &refusal);
    }
    mem_free((void *)(uintptr_t)draft.properties.data);
    if (is_heap)
        mem_free((void *)(uintptr_t)draft.body.data);
}

/* The body is read here: in a payload, "\u0000" is good. */
static void post_message(struct request *request)
{
    static const char *const keys[] = {"routing_key", "properties", "payload", "payload_encoding",
                                       NULL};
    json_t *body = json_loadb(request->raw.data, request->raw.len, JSON_ALLOW_NUL, NULL);

    if (!json_is_object(body))
        request_refuse(request, REQUEST_BAD, "not_json");
    else if (has_keys(request, body, keys) && has_room_to_connect(request))
        publish(request, body);
    json_decref(body);
}

/* ---- get ---- */

static json_t *taken_json(const struct taken_message *message, bool only_base64)
{
    json_t *json = message_json(message->copy, only_base64);

    json_object_set_new(json, "redelivered", json_boolean(message->is_redelivered));
    json_object_set_new(json, "message_count", json_integer(message->messages_left));
    return json;
}

static void answer_taken(struct request *request, const struct taken_messages *taken,
                         bool only_base64)
{
    json_t *list = json_array();

    for (uint64_t i = 0; i < taken->count; i++)
        json_array_append_new(list, taken_json(&taken->list[i], only_base64));
    request_answer(request, list);
}

/* "requeue" is what the body had before RabbitMQ 3.7. */
static bool read_ack_mode(struct request *request, struct message_taking *taking)
{
    struct str mode = json_text(json_object_get(request->body, "ackmode"));

    if (!json_object_get(request->body, "ackmode")) {
        bool requeue;
        taking->how = TAKE_AND_REMOVE;
        if (!object_flag_read(request, "requeue", &requeue))
            return false;
        if (requeue)
            taking->how = TAKE_AND_REQUEUE;
    } else if (str_equals(mode, STR("ack_requeue_true")) ||
               str_equals(mode, STR("reject_requeue_true"))) {
        taking->how = TAKE_AND_REQUEUE;
    } else if (str_equals(mode, STR("ack_requeue_false"))) {
        taking->how = TAKE_AND_REMOVE;
    } else if (str_equals(mode, STR("reject_requeue_false"))) {
        taking->how = TAKE_AND_REJECT;
    } else {
        request_refuse(request, REQUEST_BAD,
                       "'ackmode' must be ack_requeue_true, ack_requeue_false, reject_requeue_true "
                       "or reject_requeue_false");
        return false;
    }
    return true;
}

/* False: the request is refused. */
static bool read_taking(struct request *request, struct message_taking *taking, bool *only_base64)
{
    static const char *const keys[] = {"ackmode", "count", "encoding", NULL};
    const json_t *truncate = json_object_get(request->body, "truncate");
    struct str encoding = json_text(json_object_get(request->body, "encoding"));

    if (!has_keys(request, request->body,
                  json_object_get(request->body, "requeue") ? keys + 1 : keys))
        return false;
    *only_base64 = str_equals(encoding, STR("base64"));
    if (!*only_base64 && !str_equals(encoding, STR("auto"))) {
        request_refuse(request, REQUEST_BAD, "Unsupported encoding. Please use auto or base64.");
        return false;
    }
    taking->queue = request->names[1];
    taking->body_max = UINT64_MAX;
    return read_ack_mode(request, taking) &&
           read_count(request, json_object_get(request->body, "count"), &taking->count) &&
           (!truncate || read_count(request, truncate, &taking->body_max));
}

static void get_messages(struct request *request)
{
    struct message_taking taking = {0};
    struct taken_messages taken;
    struct refusal refusal;
    bool only_base64;
    int rc;

    if (!read_taking(request, &taking, &only_base64) || !has_room_to_connect(request))
        return;
    rc = messages_take(request->node, caller_identity(&request->caller), request->names[0], &taking,
                       &taken, &refusal);
    if (rc == 0)
        answer_taken(request, &taken, only_base64);
    else
        object_refuse(request, rc, &refusal);
    taken_messages_free(&taken);
}

/* ---- routes ---- */

static const struct admin_operation publish_operations[] = {
    ROUTE("POST", "/api/exchanges/*/*/publish", post_message, FOR_MANAGEMENT,
          .help = "publish: {\"routing_key\": \"k\", \"payload\": \"text\", \"payload_encoding\": "
                  "\"string\", \"properties\": {}}",
          .vhost = 1, .is_parallel = true, .takes_any = true, .body_max = BODY_MAX_MESSAGE),
};
const struct route_table publish_routes = ROUTE_TABLE(publish_operations);

static const struct admin_operation get_message_operations[] = {
    ROUTE("POST", "/api/queues/*/*/get", get_messages, FOR_MANAGEMENT,
          .help = "get messages, and optionally requeue them: {\"count\": 5, \"ackmode\": "
                  "\"ack_requeue_true\", \"encoding\": \"auto\"}",
          .vhost = 1, .is_parallel = true, .reach = REACH_HOME),
};
const struct route_table get_message_routes = ROUTE_TABLE(get_message_operations);
