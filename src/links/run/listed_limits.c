/* SPDX-License-Identifier: Apache-2.0 */
/* The listings come from another machine, so they may have any shape. */
#include "links/run/listed_limits.h"

#include "broker/policy/argument_rules.h"
#include "links/run/listed_text.h"
#include "links/run/own_policies.h"

const struct listed_rule_names listed_rules[LISTED_RULES] = {
    [LISTED_LENGTH] = {"max-length", "x-max-length", "messages"},
    [LISTED_BYTES] = {"max-length-bytes", "x-max-length-bytes", "message_bytes"},
    [LISTED_TTL] = {"message-ttl", "x-message-ttl", NULL},
    [LISTED_EXPIRY] = {"expires", "x-expires", NULL},
};

/* Between equal priorities the name decides, as it does in TokkiMQ. */
static bool outranks(const json_t *policy, const json_t *other)
{
    if (listed_policy_priority(policy) != listed_policy_priority(other))
        return listed_policy_priority(policy) > listed_policy_priority(other);
    return str_compare(listed_text(policy, "name"), listed_text(other, "name")) < 0;
}

const json_t *listed_policy_prefer(const json_t *best, const json_t *policy, const json_t *queue)
{
    struct str type = listed_text(queue, "type");

    if (best && !outranks(policy, best))
        return best;
    return listed_policy_covers(policy, listed_text(queue, "name"),
                                type.len > 0 ? type : STR("classic"))
               ? policy
               : best;
}

static void tighten(struct listed_limits *limits, const json_t *queue, const json_t *table,
                    bool is_arguments)
{
    struct str overflow = listed_text(table, is_arguments ? "x-overflow" : "overflow");
    const json_t *max_age = json_object_get(table, is_arguments ? "x-max-age" : "max-age");
    const json_t *returns =
        json_object_get(table, is_arguments ? "x-delivery-limit" : "delivery-limit");
    bool refuses = str_equals(overflow, STR("reject-publish")) ||
                   (str_equals(overflow, STR("reject-publish-dlx")) &&
                    !str_equals(listed_text(queue, "type"), STR("quorum")));

    for (enum listed_rule i = 0; i < LISTED_RULES; i++) {
        const json_t *value =
            json_object_get(table, is_arguments ? listed_rules[i].argument : listed_rules[i].key);
        long long number = MAX(json_integer_value(value), 0);

        if (json_is_integer(value) && number < limits->most[i])
            limits->most[i] = MIN(number, LISTED_NEVER_REACHED);
    }
    if (max_age)
        limits->max_age = max_age;
    limits->has_delivery_limit |= json_is_integer(returns) && json_integer_value(returns) >= 0;
    limits->lifts_delivery_limit |= json_integer_value(returns) < 0;
    if (!limits->dead_letter_exchange) /* An argument comes first, and outranks a policy. */
        limits->dead_letter_exchange = json_object_get(
            table, is_arguments ? "x-dead-letter-exchange" : "dead-letter-exchange");
    limits->delivers_once |= json_is_integer(returns) && json_integer_value(returns) == 0;
    limits->asks_to_refuse |= refuses;
    limits->dead_letters_refusals |= refuses && str_equals(overflow, STR("reject-publish-dlx"));
    limits->asks_to_drop |= overflow.len > 0 && !refuses;
}

struct listed_limits listed_limits_of(const json_t *queue, const json_t *definition,
                                      const json_t *operator_definition)
{
    struct listed_limits limits = {0};

    for (enum listed_rule i = 0; i < LISTED_RULES; i++)
        limits.most[i] = LISTED_UNLIMITED;
    tighten(&limits, queue, json_object_get(queue, "arguments"), true);
    tighten(&limits, queue, definition, false);
    tighten(&limits, queue, operator_definition, false);
    return limits;
}

/* A queue ignores a policy that has a key for another type of queue. */
static bool suits_type(const json_t *policy, const json_t *queue)
{
    unsigned type =
        str_equals(listed_text(queue, "type"), STR("quorum")) ? TYPE_QUORUM : TYPE_CLASSIC;
    json_t *definition = json_object_get(policy, "definition");

    for (void *at = json_object_iter(definition); at; at = json_object_iter_next(definition, at)) {
        const struct argument_rule *rule = rule_of_key(str_from_c(json_object_iter_key(at)));

        if (rule && !(rule->policy_types & type))
            return false;
    }
    return true;
}

/* The queue's own word counts, since RabbitMQ leaves open which of two equal policies wins. */
static const json_t *find_definition(const json_t *policies, const json_t *queue,
                                     const char *member)
{
    struct str name = listed_text(queue, member);
    const json_t *best = NULL;

    for (size_t i = 0; name.len > 0 && !best && i < json_array_size(policies); i++)
        if (str_equals(listed_text(json_array_get(policies, i), "name"), name))
            best = json_array_get(policies, i);
    if (best)
        return json_object_get(best, "definition");
    for (size_t i = 0; i < json_array_size(policies); i++)
        if (suits_type(json_array_get(policies, i), queue))
            best = listed_policy_prefer(best, json_array_get(policies, i), queue);
    return json_object_get(best, "definition");
}

/* Without statistics, RabbitMQ 3 does not list the effective definition. */
struct listed_limits listed_limits_find(const json_t *queue, const json_t *policies,
                                        const json_t *operator_policies)
{
    const json_t *effective = json_object_get(queue, "effective_policy_definition");

    if (effective)
        return listed_limits_of(queue, effective, NULL);
    return listed_limits_of(queue, find_definition(policies, queue, "policy"),
                            find_definition(operator_policies, queue, "operator_policy"));
}

bool listed_limits_refuse(const struct listed_limits *limits, enum listed_rule rule)
{
    return listed_rules[rule].count && limits->asks_to_refuse && !limits->asks_to_drop;
}

long long listed_limits_drop_above(const struct listed_limits *limits, enum listed_rule rule)
{
    return listed_limits_refuse(limits, rule) ? LISTED_UNLIMITED : limits->most[rule];
}

json_t *listed_limits_for_shovel(const struct listed_limits *remote)
{
    bool is_overflow_known = !(remote->asks_to_refuse && remote->asks_to_drop);
    json_t *limits = json_object();

    for (enum listed_rule i = 0; i < LISTED_RULES; i++)
        if (listed_rule_acts_during_move(i) && (is_overflow_known || !listed_rules[i].count))
            json_object_set_new(limits, listed_rules[i].key,
                                json_integer(listed_limits_drop_above(remote, i) == LISTED_UNLIMITED
                                                 ? -1
                                                 : listed_limits_drop_above(remote, i)));
    if (remote->dead_letters_refusals && is_overflow_known &&
        remote->most[LISTED_LENGTH] != LISTED_UNLIMITED)
        json_object_set_new(limits, "dead-letters-above",
                            json_integer(remote->most[LISTED_LENGTH]));
    return limits;
}
