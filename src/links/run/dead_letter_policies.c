/* SPDX-License-Identifier: Apache-2.0 */
/* The copies depend on the vhost's policies alone, so the command and a node always agree on them. */
#include "links/run/dead_letter_policies.h"

#include "links/run/own_policies.h"

#define COPY_PREFIX MIGRATION_DROPPED "."
#define FALLBACK_NAME COPY_PREFIX "fallback"
#define FALLBACK_PRIORITY (-1000000000)
/* RabbitMQ does not apply a policy with one of these keys to a quorum queue. */
#define KEYS_OF_OTHER_TYPES                                                                        \
    "max-priority queue-mode ha-mode queue-master-locator max-age stream-max-segment-size-bytes "  \
    "initial-cluster-size"

bool dead_letter_policies_copies(const json_t *policy)
{
    struct str kinds = listed_policy_text(policy, "apply-to");

    return !str_starts_with(listed_policy_text(policy, "name"), STR(MIGRATION_NAME)) &&
           (kinds.len == 0 || str_has_word(STR("all queues quorum_queues"), kinds)) &&
           !listed_policy_has_any(policy, KEYS_OF_OTHER_TYPES);
}

static const json_t *find_policy(const json_t *policies, struct str name)
{
    for (size_t i = 0; i < json_array_size(policies); i++)
        if (str_equals(listed_policy_text(json_array_get(policies, i), "name"), name))
            return json_array_get(policies, i);
    return NULL;
}

bool dead_letter_policies_are_set(const json_t *policies)
{
    return find_policy(policies, STR(FALLBACK_NAME)) != NULL;
}

/* Takes `policy`. The list begins with the highest priority. */
static void insert_by_priority(json_t *list, json_t *policy)
{
    size_t at = 0;

    while (at < json_array_size(list) &&
           listed_policy_priority(json_array_get(list, at)) >= listed_policy_priority(policy))
        at++;
    json_array_insert_new(list, at, policy);
}

static json_t *next_priority(const json_t *policy)
{
    const json_t *priority = json_object_get(policy, "priority");

    return json_is_real(priority)
               ? json_real(json_real_value(priority) + 1)
               : json_integer(MIN(json_integer_value(priority), INT64_MAX - 1LL) + 1);
}

/* A policy with its own exchange needs a copy too, or the copy of a lower policy could outrank it. */
static json_t *copy_policy(const json_t *policy)
{
    json_t *keys = json_deep_copy(json_object_get(policy, "definition"));
    uint64_t hash = str_hash(listed_policy_text(policy, "name"), 0);

    if (!json_object_get(keys, "dead-letter-exchange"))
        json_object_set_new(keys, "dead-letter-exchange", json_string(MIGRATION_DROPPED));
    return json_pack("{s:o, s:O*, s:s, s:o, s:o*}", "name",
                     json_sprintf(COPY_PREFIX "%016llx", (unsigned long long)hash), "pattern",
                     json_object_get(policy, "pattern"), "apply-to", "quorum_queues", "priority",
                     next_priority(policy), "definition", keys);
}

static json_t *plan_copies(const json_t *policies)
{
    json_t *copies = json_array();
    json_int_t lowest = FALLBACK_PRIORITY;

    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);

        if (!dead_letter_policies_copies(policy))
            continue;
        insert_by_priority(copies, copy_policy(policy));
        lowest = MIN(lowest, json_integer_value(json_object_get(policy, "priority")));
    }
    json_array_append_new(copies, json_pack("{s:s, s:s, s:s, s:I, s:{s:s}}", "name", FALLBACK_NAME,
                                            "pattern", "^(?!tokkimq[.]migration)", "apply-to",
                                            "quorum_queues", "priority", lowest, "definition",
                                            "dead-letter-exchange", MIGRATION_DROPPED));
    return copies;
}

static bool is_current(const json_t *listed, const json_t *copy)
{
    static const char *const members[] = {"pattern", "priority", "definition"};

    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        if (!json_equal(json_object_get(listed, members[i]), json_object_get(copy, members[i])))
            return false;
    return true;
}

static bool delete_others(const json_t *policies, const json_t *kept, policy_writer *write,
                          void *context)
{
    json_t *others = json_array();
    bool has_worked = true;

    for (size_t i = 0; i < json_array_size(policies); i++) {
        json_t *policy = json_array_get(policies, i);
        struct str name = listed_policy_text(policy, "name");

        if (str_starts_with(name, STR(COPY_PREFIX)) && !find_policy(kept, name))
            insert_by_priority(others, json_incref(policy));
    }
    for (size_t i = json_array_size(others); i-- > 0 && has_worked;)
        has_worked = write(context, json_array_get(others, i), true);
    json_decref(others);
    return has_worked;
}

bool dead_letter_policies_set(const json_t *policies, policy_writer *write, void *context)
{
    json_t *copies = plan_copies(policies);
    bool has_worked = true;

    for (size_t i = 0; i < json_array_size(copies) && has_worked; i++) {
        const json_t *copy = json_array_get(copies, i);

        has_worked = is_current(find_policy(policies, listed_policy_text(copy, "name")), copy) ||
                     write(context, copy, false);
    }
    has_worked = has_worked && delete_others(policies, copies, write, context);
    json_decref(copies);
    return has_worked;
}

bool dead_letter_policies_delete(const json_t *policies, policy_writer *write, void *context)
{
    return delete_others(policies, NULL, write, context);
}
