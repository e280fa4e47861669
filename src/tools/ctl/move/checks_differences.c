/* SPDX-License-Identifier: Apache-2.0 */
/* A row concerns a system if its heading and its text name features that the system uses. So a new row needs no change here. */
#include "tools/ctl/move/checks.h"

#include "tools/ctl/move/differences.h"
#include "tools/ctl/move/survey.h"

#include <ctype.h>

/* A feature is in use if its sign is part of a name that collect_signs finds. */
static const struct {
    const char *words; /* by which the manual names it */
    const char *sign;
} features[] = {
    {"consistent hash", "x-consistent-hash"},
    {"headers:", "headers"},
    {"headers exchange", "headers"},
    {"JMS", "x-jms-topic"},
    {"recent history", "x-recent-history"},
    {"recent-history", "x-recent-history"},
    {"delayed message", "x-delayed-message"},
    {"deduplicat", "deduplication"},
    {"a duplicate", "deduplication"},
    {"sharding", "shards-per-node"},
    {"quorum", "quorum"},
    {"mirror", "ha-mode"},
    {"stream", "stream"},
    {"priorit", "priority"},
    {"dead-letter", "dead-letter"},
    {"dead letter", "dead-letter"},
    {"TTL", "message-ttl"},
    {"length limit", "max-length"},
    {"max-length", "max-length"},
    {"delivery limit", "quorum"},
    {"consumer timeout", "consumer-timeout"},
    {"single active", "single-active"},
    {"exclusive", "exclusive"},
    {"policies", "policies"},
    {"topic permission", "topic_permissions"},
    {"LDAP", "auth_backend_ldap"},
    {"HTTP backend", "auth_backend_http"},
    {"token", "auth_backend_oauth2"},
    {"signing key", "auth_backend_oauth2"},
    {"metrics", "prometheus"},
    {"shovel", "link shovel"},
    {"federation", "federation-upstream"},
    {"cluster", "several nodes"},
    {"MQTT", "mqtt"},
    {"STOMP", "stomp"},
    {"WebSocket", "Web MQTT"},
    {"WebSocket", "Web STOMP"},
    {"AMQP 1.0", "amqp1_0"},
    {"AMQP 0-9-1", "AMQP 0-9-1"},
};

static void add_sign(json_t *signs, const char *sign)
{
    json_object_set_new(signs, sign, json_true());
}

static void add_signs_of(json_t *signs, const json_t *objects)
{
    FOR_EACH_OBJECT (object, objects) {
        add_sign(signs, json_string_in(object, "type"));
        json_object_update(signs, json_object_get(object, "arguments"));
        json_object_update(signs, survey_policy_keys(object));
        if (object_flag(object, "exclusive"))
            add_sign(signs, "exclusive");
    }
}

/* The management API does not show whether an authentication backend or Prometheus is in use, so these plugins count
 * as used when they are enabled. The use of other plugins shows in queues, exchanges or connections. */
static bool is_used_unseen(struct str plugin)
{
    return str_starts_with(plugin, STR("rabbitmq_auth_backend_")) ||
           str_equals(plugin, STR("rabbitmq_prometheus"));
}

/* The queue of a subscription shows a client that may be away. Other queues give "". */
static const char *protocol_of_subscription(struct str queue)
{
    if (str_starts_with(queue, STR("mqtt-subscription-")))
        return "mqtt";
    return str_starts_with(queue, STR("stomp-subscription-")) ? "stomp" : "";
}

/* Returns an object whose keys are the types, arguments, policy keys, plugins and protocols in use. The caller owns it. */
static json_t *collect_signs(const struct move *move)
{
    json_t *signs = json_object();
    const char *kind;
    json_t *list;

    json_object_foreach(move->survey.definitions, kind, list)
    {
        if (json_array_size(list) > 0)
            add_sign(signs, kind);
        add_signs_of(signs, list);
    }
    add_signs_of(signs, move->survey.queues);
    add_signs_of(signs, move->survey.consumers);
    FOR_EACH_OBJECT (connection, move->survey.connections)
        add_sign(signs,
                 survey_is_amqp10(connection) ? "amqp1_0" : json_string_in(connection, "protocol"));
    FOR_EACH_OBJECT (plugin,
                     json_object_get(json_array_get(move->source.nodes, 0), "enabled_plugins"))
        if (!move->survey.connections || is_used_unseen(json_text(plugin)))
            add_sign(signs, json_string_value(plugin));
    FOR_EACH_OBJECT (queue, move->survey.queues)
        add_sign(signs, protocol_of_subscription(json_text(json_object_get(queue, "name"))));
    if (move->options.retained_file)
        add_sign(signs, "mqtt");
    if (objects_first(move->survey.links, "component", "shovel"))
        add_sign(signs, "link shovel");
    if (objects_first(move->survey.bindings, "source", "amq.headers") ||
        objects_first(move->survey.bindings, "source", "amq.match"))
        add_sign(signs, "headers");
    if (json_array_size(move->source.nodes) > 1)
        add_sign(signs, "several nodes");
    return signs;
}

/* "stream" is not part of "upstream". */
static bool has_words(const char *text, const char *words)
{
    for (const char *at = text; (at = strcasestr(at, words)); at++)
        if (at == text || !isalpha((unsigned char)at[-1]))
            return true;
    return false;
}

static bool has_sign(json_t *signs, const char *wanted)
{
    const char *sign;
    json_t *value;

    json_object_foreach(signs, sign, value)
    {
        if (has_words(sign, wanted))
            return true;
    }
    return false;
}

enum relevance { NAMES_NO_FEATURE, NAMES_UNUSED_FEATURES, NAMES_A_USED_FEATURE };

static enum relevance relevance_of(const char *text, json_t *signs)
{
    enum relevance relevance = NAMES_NO_FEATURE;

    for (size_t i = 0; i < ARRAY_LEN(features) && relevance != NAMES_A_USED_FEATURE; i++)
        if (has_words(text, features[i].words))
            relevance =
                has_sign(signs, features[i].sign) ? NAMES_A_USED_FEATURE : NAMES_UNUSED_FEATURES;
    return relevance;
}

/* A heading such as "HTTP API and metrics" is about more than the feature that it names last. */
static enum relevance relevance_of_heading(const char *heading, json_t *signs)
{
    for (size_t i = 0; i < ARRAY_LEN(features); i++)
        if (strcasestr(heading, features[i].words) == heading)
            return relevance_of(heading, signs);
    return NAMES_NO_FEATURE;
}

void move_check_differences(struct move *move)
{
    json_t *signs = collect_signs(move);
    size_t general = 0;

    for (size_t i = 0; i < documented_difference_count; i++) {
        const struct difference *row = &documented_differences[i];
        enum relevance heading = relevance_of_heading(row->section, signs);
        enum relevance text = relevance_of(row->tokkimq, signs);
        if (heading == NAMES_NO_FEATURE && text == NAMES_NO_FEATURE)
            general++;
        else if (heading != NAMES_UNUSED_FEATURES && text != NAMES_UNUSED_FEATURES)
            report_note(&move->report, PART_DIFFERENCES, NULL, "%s: %s%s%s", row->section,
                        row->tokkimq, row->rabbitmq[0] ? ". RabbitMQ: " : "", row->rabbitmq);
    }
    report_note(
        &move->report, PART_DIFFERENCES, NULL,
        "docs/differences.md has %zu more rows, which depend on no feature that a listing shows",
        general);
    json_decref(signs);
}
