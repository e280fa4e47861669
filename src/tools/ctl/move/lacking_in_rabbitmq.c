/* SPDX-License-Identifier: Apache-2.0 */
/* The extensions of this broker that are in use. The lists name what RabbitMQ has, so a new extension is found without a change here. */
#include "tools/ctl/move/lacking.h"

#include "base/text.h"
#include "broker/policy/argument_rules.h"
#include "broker/policy/queue_controls.h"
#include "core/stream/requests.h"
#include "links/run/component.h"
#include "tools/ctl/move/survey.h"

#include <fnmatch.h>

#define OPERATOR_KEYS                                                                              \
    "expires message-ttl max-length max-length-bytes max-in-memory-length max-in-memory-bytes "    \
    "delivery-limit queue-version overflow target-group-size ha-mode ha-params ha-sync-mode"
/* These are keys of policies, or with "x-" arguments of queues. */
#define KEYS                                                                                       \
    OPERATOR_KEYS                                                                                  \
    " alternate-exchange dead-letter-exchange dead-letter-routing-key dead-letter-strategy "       \
    "queue-mode queue-type queue-leader-locator queue-master-locator max-priority "                \
    "single-active-consumer quorum-initial-group-size consumer-timeout max-age "                   \
    "stream-max-segment-size-bytes stream-filter-size-bytes initial-cluster-size"
#define ARGUMENTS_NOT_FOR_CLASSIC "x-delivery-limit x-dead-letter-strategy"
#define LIMITS "max-connections max-channels max-queues"
#define SHOVEL_EXTENSIONS "dest-keep-address src-watch-length src-declarations dest-declarations"
#define SHOVEL_CONSUMER_ARGUMENTS_3 "x-priority x-cancel-on-ha-failover x-stream-offset"

static bool has_key(const struct side *rabbit, struct str key, bool is_of_operator)
{
    if (str_starts_with(key, STR("delayed-retry-")))
        return side_is_at_least(rabbit, 4, 3);
    if (str_starts_with(key, STR("ha-")))
        return !side_is_at_least(rabbit, 4, 0);
    if (is_of_operator)
        return str_has_word(STR(OPERATOR_KEYS), key);
    if (str_starts_with(key, STR("federation-")))
        return side_has_plugin(rabbit, "federation");
    if (str_has_word(STR("shards-per-node routing-key"), key))
        return side_has_plugin(rabbit, "sharding");
    if (str_has_word(STR("message-deduplication x-message-deduplication"), key))
        return side_has_plugin(rabbit, "deduplication");
    return str_has_word(STR(KEYS), key);
}

static bool keeps_policy(void *context, json_t *policy)
{
    struct move *move = context;
    json_t *keys = survey_policy_keys(policy);
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(keys, next, key, value)
    {
        bool is_for_quorum =
            str_has_word(STR("delivery-limit dead-letter-strategy"), str_from_c(key));
        if (has_key(&move->target, str_from_c(key),
                    object_says(policy, "component", "operator_policy")) &&
            !(is_for_quorum && object_says(policy, "apply-to", "classic_queues")))
            continue;
        report_warn(&move->report, PART_LACKING, policy,
                    "The new broker lacks the policy key %s, which is left out", key);
        json_object_del(keys, key);
    }
    return json_object_size(keys) > 0;
}

static void remove_limits(struct move *move, const json_t *owner, json_t *limits)
{
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(limits, next, key, value)
    {
        if (str_has_word(STR(LIMITS), str_from_c(key)))
            continue;
        report_warn(&move->report, PART_LACKING, owner,
                    "RabbitMQ lacks the limit %s, which is left out", key);
        json_object_del(limits, key);
    }
}

static bool has_plugin_for(struct move *move, const json_t *link)
{
    const char *plugin = object_says(link, "component", COMPONENT_SHOVEL) ? "shovel" : "federation";

    if (side_has_plugin(&move->target, plugin))
        return true;
    report_warn(&move->report, PART_LACKING, link,
                "Parameters are left out unless you enable rabbitmq_%s at the new broker", plugin);
    return false;
}

/* Returns what the new broker would refuse in a shovel's consumer arguments, or NULL. */
static const char *refused_consumer_argument(const struct side *rabbit, json_t *definition)
{
    json_t *arguments = json_object_get(definition, "src-consumer-args");
    const char *key;
    json_t *value;

    if (side_is_tokkimq(rabbit))
        return NULL;
    if (arguments && object_says(definition, "src-protocol", "amqp10"))
        return "src-consumer-args for AMQP 1.0";
    json_object_foreach(arguments, key, value)
    {
        if (!side_is_at_least(rabbit, 4, 0) &&
            !str_has_word(STR(SHOVEL_CONSUMER_ARGUMENTS_3), str_from_c(key)))
            return key;
    }
    return NULL;
}

static bool keeps_link(void *context, json_t *link)
{
    struct move *move = context;
    json_t *definition = json_object_get(link, "value");
    const char *refused = refused_consumer_argument(&move->target, definition);
    const char *key;
    json_t *value;

    json_object_foreach(definition, key, value)
    {
        bool is_protocol = str_has_word(STR("src-protocol dest-protocol"), str_from_c(key));
        if (is_protocol && object_says(definition, key, "local") &&
            !side_is_at_least(&move->target, 4, 2)) {
            json_string_set(value, "amqp091");
        } else if ((is_protocol && object_says(definition, key, "http")) ||
                   str_has_word(STR(SHOVEL_EXTENSIONS), str_from_c(key))) {
            refused = is_protocol ? "webhooks" : key;
            break;
        }
    }
    if (refused)
        report_warn(&move->report, PART_LACKING, link,
                    "RabbitMQ lacks %s, so these shovels are left out", refused);
    return !refused && has_plugin_for(move, link);
}

static bool keeps_parameter(void *context, json_t *parameter)
{
    struct move *move = context;
    json_t *value = json_object_get(parameter, "value");

    if (survey_policy_keys(parameter))
        return keeps_policy(move, parameter);
    if (object_says(parameter, "component", COMPONENT_UPSTREAM_SET))
        return has_plugin_for(move, parameter);
    if (object_says(parameter, "component", "vhost-limits")) {
        remove_limits(move, parameter, value);
        return json_object_size(value) > 0;
    }
    report_warn(&move->report, PART_LACKING, parameter,
                "RabbitMQ lacks parameters of the kind %s, which are left out",
                json_string_in(parameter, "component"));
    return false;
}

static bool keeps_exchange(void *context, json_t *exchange)
{
    struct move *move = context;
    const char *type = json_string_in(exchange, "type");

    if (objects_first(json_object_get(move->target.overview, "exchange_types"), "name", type))
        return true;
    report_warn(
        &move->report, PART_LACKING, exchange,
        "Exchanges of the type %s are left out unless you enable its plugin at the new broker",
        type);
    return false;
}

/* TokkiMQ takes a hint with any value. RabbitMQ takes the values that a policy may have. */
static bool is_wrong_hint(struct str key, const json_t *value)
{
    const struct argument_rule *rule = rule_of_argument(key);
    struct table_value given = {.tag = 'V'};

    if (json_is_string(value))
        given = (struct table_value){.tag = 'S', .bytes = json_text(value)};
    else if (json_is_integer(value))
        given = (struct table_value){.tag = 'l', .integer = json_integer_value(value)};
    return rule && rule->is_hint && !rule_check_policy(rule, &given);
}

/* Returns "" if RabbitMQ refuses the argument, "this value of " if it refuses only the value, and otherwise NULL. */
static const char *refused_part(const struct side *rabbit, const json_t *queue, struct str key,
                                const json_t *value)
{
    bool is_version_4 = side_is_at_least(rabbit, 4, 0);

    if (!object_says(queue, "type", "classic") ||
        (is_version_4 && str_equals(key, STR("x-queue-master-locator"))))
        return NULL;
    if (str_has_word(STR(ARGUMENTS_NOT_FOR_CLASSIC), key) ||
        (!is_version_4 && str_equals(key, STR("x-queue-leader-locator"))))
        return "";
    return is_wrong_hint(key, value) ? "this value of " : NULL;
}

static void remove_refused_arguments(const struct side *rabbit, const json_t *queue)
{
    json_t *arguments = json_object_get(queue, "arguments");
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(arguments, next, key, value)
    {
        if (refused_part(rabbit, queue, str_from_c(key), value))
            json_object_del(arguments, key);
    }
}

/* RabbitMQ stores an argument that it does not know, so those stay. */
static void check_queue(struct move *move, const json_t *queue)
{
    const char *key;
    json_t *value;

    json_object_foreach(json_object_get(queue, "arguments"), key, value)
    {
        const char *part = refused_part(&move->target, queue, str_from_c(key), value);

        if (part)
            report_warn(&move->report, PART_LACKING, queue,
                        "RabbitMQ refuses %s%s for a classic queue. It is left out, and "
                        "applications must not declare it",
                        part, key);
        else if (rule_of_argument(str_from_c(key)) &&
                 !has_key(&move->target, str_from_c(key + strlen("x-")), false))
            report_warn(&move->report, PART_LACKING, queue,
                        "The queue argument %s has no effect at the new broker", key);
    }
    if (object_flag(queue, CONTROL_DELIVERY_PAUSED) ||
        object_flag(queue, CONTROL_PUBLISHING_PAUSED))
        report_warn(
            &move->report, PART_LACKING, queue,
            "RabbitMQ cannot pause a queue. Resume these queues, so that their messages can move");
    if (survey_queue_rule(queue, "rate-limit"))
        report_warn(&move->report, PART_LIMITS, queue,
                    "The rate limit of these queues also slows the move. Remove it first");
    if (object_number(queue, "max_publish_rate") > 0)
        report_warn(&move->report, PART_LACKING, queue,
                    "RabbitMQ cannot limit the publish rate of a queue");
    if (survey_mqtt_extension(queue))
        report_warn(&move->report, PART_LACKING, queue, "RabbitMQ lacks %s of MQTT",
                    survey_mqtt_extension(queue));
}

/* RabbitMQ unbinds by the exact arguments, and JSON does not keep the types of their numbers. */
static void check_mqtt5_sessions(struct move *move)
{
    json_t *queues = objects_index(move_defined(move, "queues"));
    json_t *named = json_object();

    FOR_EACH_OBJECT (binding, move_defined(move, "bindings")) {
        json_t *queue = objects_find(queues, binding, "destination");

        if (!queue || !object_argument(binding, "x-mqtt-subscription-opts") ||
            objects_find(named, queue, "name"))
            continue;
        objects_put(named, queue);
        report_warn(&move->report, PART_CHANGES, queue,
                    "At RabbitMQ, these MQTT 5 sessions cannot unsubscribe from the subscriptions "
                    "that move. A clean start removes them");
    }
    json_decref(named);
    json_decref(queues);
}

/* The name of a shard contains its node, and RabbitMQ gives consumers only the shards of its own nodes. */
static bool is_foreign_shard(struct side *rabbit, const char *name)
{
    if (fnmatch("sharding: * - *@* - *", name, 0) != 0 || side_is_tokkimq(rabbit) ||
        !side_has_plugin(rabbit, "sharding"))
        return false;
    FOR_EACH_OBJECT (node, rabbit->nodes)
        if (strstr(name,
                   arena_print(&rabbit->arena, " - %s - ", json_string_in(node, "name")).data))
            return false;
    return true;
}

static bool keeps_binding(void *context, json_t *binding)
{
    struct move *move = context;

    return !is_foreign_shard(&move->target, json_string_in(binding, "destination"));
}

static void unbind_foreign_shards(struct move *move)
{
    FOR_EACH_OBJECT (queue, move->survey.queues)
        if (is_foreign_shard(&move->target, json_string_in(queue, "name")))
            report_warn(&move->report, PART_CHANGES, queue,
                        "RabbitMQ makes its own shards, and the consumers of a sharded exchange do "
                        "not read these. They move without their bindings, so drain them first, or "
                        "by name at the new broker");
    objects_filter(move_defined(move, "bindings"), keeps_binding, move);
}

void remove_what_rabbitmq_lacks(struct move *move)
{
    FOR_EACH_OBJECT (user, move_defined(move, "users")) {
        remove_limits(move, user, json_object_get(user, "limits"));
        if (json_object_del(user, "source_ranges") == 0)
            report_warn(&move->report, PART_LACKING, user,
                        "RabbitMQ lacks source ranges, so these users may log in from anywhere");
    }
    FOR_EACH_OBJECT (queue, move->survey.queues)
        check_queue(move, queue);
    FOR_EACH_OBJECT (consumer, move->survey.consumers)
        if (object_argument(consumer, STREAM_TRACKS_OFFSET))
            report_warn(&move->report, PART_LACKING, json_object_get(consumer, "queue"),
                        "RabbitMQ ignores " STREAM_TRACKS_OFFSET
                        ", so the consumers of these streams must keep their offsets themselves");
    FOR_EACH_OBJECT (queue, move_defined(move, "queues"))
        remove_refused_arguments(&move->target, queue);
    check_mqtt5_sessions(move);
    unbind_foreign_shards(move);
    objects_filter(move_defined(move, "exchanges"), keeps_exchange, move);
    objects_filter(move_defined(move, "policies"), keeps_policy, move);
    objects_filter(move_defined(move, "parameters"), keeps_parameter, move);
    objects_filter(move->survey.links, keeps_link, move);
    report_note(&move->report, PART_UNSEEN, NULL,
                "Leases and delays of single messages show in no listing, nor do headers that "
                "consumers attach. RabbitMQ lacks them");
}
