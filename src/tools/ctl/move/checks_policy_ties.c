/* SPDX-License-Identifier: Apache-2.0 */
/* Of two policies with equal priority, RabbitMQ applies either, and TokkiMQ the first by name. So a move can change a queue's
 * dead-letter exchange or limits, although both brokers have the same definitions. */
#include "tools/ctl/move/checks.h"

#include "links/run/listed_limits.h"
#include "links/run/own_policies.h"

/* Returns the policies by vhost, as lists. The caller owns the result. */
static json_t *group_policies(const struct move *move, bool of_operators)
{
    json_t *by_vhost = json_object();

    FOR_EACH_OBJECT (row, move_defined(move, of_operators ? "parameters" : "policies")) {
        const char *vhost = json_string_in(row, "vhost");
        json_t *policy;

        if (of_operators && !object_says(row, "component", "operator_policy"))
            continue;
        policy = json_copy(of_operators ? json_object_get(row, "value") : row);
        json_object_set(policy, "name", json_object_get(row, "name"));
        if (!json_object_get(by_vhost, vhost))
            json_object_set_new(by_vhost, vhost, json_array());
        json_array_append_new(json_object_get(by_vhost, vhost), policy);
    }
    return by_vhost;
}

/* Returns a policy that matches the queue with the priority of `first`, but has another definition, or NULL. Unless
 * `in_effect` is empty, only the policy of that name counts. */
static const json_t *find_rival(const json_t *policies, const json_t *first, const json_t *queue,
                                const char *in_effect)
{
    FOR_EACH_OBJECT (policy, first ? policies : NULL)
        if (listed_policy_priority(policy) == listed_policy_priority(first) &&
            (!in_effect[0] || object_says(policy, "name", in_effect)) &&
            !json_equal(json_object_get(policy, "definition"),
                        json_object_get(first, "definition")) &&
            listed_policy_prefer(NULL, policy, queue))
            return policy;
    return NULL;
}

static void check_queue(struct move *move, const json_t *policies, const json_t *queue,
                        const char *member)
{
    const char *in_effect = move->options.is_export ? "" : json_string_in(queue, member);
    const json_t *first = NULL;
    const json_t *rival;

    FOR_EACH_OBJECT (policy, policies)
        first = listed_policy_prefer(first, policy, queue);
    rival = find_rival(policies, first, queue, in_effect);
    if (rival)
        report_warn(&move->report, PART_CHANGES, queue,
                    "'%s' and '%s' have the same priority, so these queues %s another policy at "
                    "the new broker. Give the wanted one a higher priority",
                    json_string_in(first, "name"), json_string_in(rival, "name"),
                    in_effect[0] ? "get" : "may get");
}

void move_check_policy_ties(struct move *move)
{
    json_t *of_users = group_policies(move, false);
    json_t *of_operators = group_policies(move, true);

    FOR_EACH_OBJECT (queue, side_is_tokkimq(move_remote_side(move)) ? NULL : move->survey.queues) {
        const char *vhost = json_string_in(queue, "vhost");

        check_queue(move, json_object_get(of_users, vhost), queue, "policy");
        check_queue(move, json_object_get(of_operators, vhost), queue, "operator_policy");
    }
    json_decref(of_users);
    json_decref(of_operators);
}
