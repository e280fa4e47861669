/* SPDX-License-Identifier: Apache-2.0 */
/* A queue obeys one policy and one operator policy, so a harmless one of each kind displaces all others. */
#include "links/run/own_policies.h"

#include "auth/user/pattern.h"
#include "links/run/listed_text.h"

/* The least priority also outranks most policies that are set later. A double holds the greatest one exactly. */
#define PRIORITY_MIN 1e6
#define PRIORITY_MAX 1e15

/* A length limit harms even with reject-publish, because a proxy drops a reply that the tap refuses. */
#define HARMFUL_KEYS                                                                               \
    "max-length max-length-bytes message-ttl expires delivery-limit consumer-timeout "             \
    "dead-letter-exchange federation-upstream federation-upstream-set x-message-deduplication "    \
    "deduplication-window last-value-key"

/* The tap and the proxies need a policy each, since a queue ignores a policy with a key for another type. */
static const struct own_policy {
    const char *name;
    const char *queue_prefix;
    const char *pattern;
    const char *type;
    const char *key; /* A policy cannot be empty, so it repeats an argument of its queues. */
    int value;
    const char *kept_keys; /* They are copied from the displaced policy. */
} own_policies[] = {
    {FORWARDING_TAP, FORWARDING_TAP, "^tokkimq[.]migration[.]tap$", "quorum", "delivery-limit",
     FORWARDING_DELIVERY_LIMIT, "target-group-size member-placement-tag"},
    {MIGRATION_NAME ".reply", FORWARDING_PROXY_PREFIX, "^tokkimq[.]migration[.]reply[.]", "classic",
     "message-ttl", 0,
     "ha-mode ha-params ha-sync-mode ha-promote-on-shutdown ha-promote-on-failure"},
    {MIGRATION_DROPPED, MIGRATION_DROPPED, "^tokkimq[.]migration[.]dropped$", "quorum",
     "delivery-limit", FORWARDING_DELIVERY_LIMIT, "target-group-size member-placement-tag"},
};

bool listed_policy_covers(const json_t *policy, struct str queue, struct str type)
{
    struct str source = listed_text(policy, "pattern");
    struct str kinds = listed_text(policy, "apply-to");
    struct pattern_prefix prefix = pattern_prefix_of(source);
    struct pattern pattern;
    char why[128];
    bool matches;

    if (kinds.len > 0 && !str_has_word(STR("all queues"), kinds) && !str_starts_with(kinds, type))
        return false;
    if (source.len == 0)
        return true;
    if (!str_starts_with(queue, str_of(prefix.bytes, prefix.len)))
        return false;
    if (prefix.is_sufficient)
        return true;
    matches =
        pattern_init(&pattern, source, why, sizeof why) == 0 && pattern_matches(&pattern, queue);
    pattern_fini(&pattern);
    return matches;
}

double listed_policy_priority(const json_t *policy)
{
    return json_number_value(json_object_get(policy, "priority"));
}

bool listed_policy_is_own(const json_t *policy)
{
    if (str_equals(listed_text(policy, "name"), STR(MIGRATION_DROPPED)))
        return false; /* Its queue outlives the forwarding, so the command deletes it. */
    for (size_t i = 0; i < ARRAY_LEN(own_policies); i++)
        if (str_equals(listed_text(policy, "name"), str_from_c(own_policies[i].name)))
            return true;
    return false;
}

/* Returns the part of the policy's definition that has these keys. The caller owns it. */
static json_t *pick_keys(const json_t *policy, const char *keys)
{
    json_t *definition = json_object_get(policy, "definition");
    json_t *picked = json_object();
    const char *key;
    json_t *value;

    json_object_foreach(definition, key, value)
    {
        if (str_has_word(str_from_c(keys), str_from_c(key)))
            json_object_set(picked, key, value);
    }
    return picked;
}

bool listed_policy_has_any(const json_t *policy, const char *names)
{
    json_t *keys = pick_keys(policy, names);
    bool has_any = json_object_size(keys) > 0;

    json_decref(keys);
    return has_any;
}

static bool outranks(const json_t *policy, const json_t *other)
{
    return policy && (!other || listed_policy_priority(policy) > listed_policy_priority(other));
}

static json_t *write_policy(const struct own_policy *own, const json_t *present,
                            const json_t *displaced)
{
    double least = MAX(listed_policy_priority(present), PRIORITY_MIN);
    double priority = MAX(listed_policy_priority(displaced) + 1, least);
    json_t *definition = pick_keys(displaced, own->kept_keys);

    json_object_set_new(definition, own->key, json_integer(own->value));
    return json_pack("{s:s, s:s, s:s, s:I, s:o}", "name", own->name, "pattern", own->pattern,
                     "apply-to", "queues", "priority", (json_int_t)MIN(priority, PRIORITY_MAX),
                     "definition", definition);
}

static bool has_kept_keys(const struct own_policy *own, const json_t *present,
                          const json_t *displaced)
{
    json_t *kept = pick_keys(present, own->kept_keys);
    json_t *wanted = pick_keys(displaced, own->kept_keys);
    bool has_them = json_object_size(wanted) == 0 || json_equal(kept, wanted);

    json_decref(kept);
    json_decref(wanted);
    return has_them;
}

/* A harmful policy counts even below a harmless one of the user, which the queue's type may ignore. */
static json_t *plan_policy(const struct own_policy *own, const json_t *policies, struct str queue,
                           bool is_precaution)
{
    const json_t *present = NULL;
    const json_t *highest = NULL;
    const json_t *harmful = NULL;

    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);

        if (str_equals(listed_text(policy, "name"), str_from_c(own->name))) {
            present = policy;
        } else if (!str_starts_with(listed_text(policy, "name"), STR(MIGRATION_NAME ".")) &&
                   listed_policy_covers(policy, queue, str_from_c(own->type))) {
            highest = outranks(policy, highest) ? policy : highest;
            harmful = outranks(policy, harmful) && listed_policy_has_any(policy, HARMFUL_KEYS)
                          ? policy
                          : harmful;
        }
    }
    if (is_precaution ? present && has_kept_keys(own, present, highest)
                      : !harmful || outranks(present, harmful))
        return NULL;
    return write_policy(own, present, highest);
}

static json_t *plan_for_queue(const json_t *policies, struct str queue, bool is_precaution)
{
    for (size_t i = 0; i < ARRAY_LEN(own_policies); i++)
        if (str_starts_with(queue, str_from_c(own_policies[i].queue_prefix)))
            return plan_policy(&own_policies[i], policies, queue, is_precaution);
    return NULL;
}

json_t *own_policy_needed(const json_t *policies, struct str queue)
{
    return plan_for_queue(policies, queue, false);
}

json_t *own_policy_as_precaution(const json_t *policies, struct str queue)
{
    return plan_for_queue(policies, queue, true);
}
