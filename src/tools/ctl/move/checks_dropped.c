/* SPDX-License-Identifier: Apache-2.0 */
/* Decides for each queue with a delivery limit where a message goes that exceeds the limit during the move. */
#include "tools/ctl/move/checks.h"

#include "links/run/own_policies.h"
#include "tools/ctl/move/dropped.h"
#include "tools/ctl/move/survey.h"

/* RabbitMQ does not apply a policy with one of these keys to a quorum queue. */
#define KEYS_OF_OTHER_TYPES                                                                        \
    "max-priority queue-mode ha-mode queue-master-locator max-age stream-max-segment-size-bytes "  \
    "initial-cluster-size"

struct dropped_check {
    struct move *move;
    const json_t *policies;
    json_t *routing_exchanges; /* This index has the exchanges with a binding or an alternate. */
    json_t *keeping_vhosts;    /* Its keys are the vhosts with a queue that would_keep_unrouted. */
};

/* The move's exchange routes no expired or rejected message, and such a queue would keep those. */
static bool would_keep_unrouted(const json_t *queue)
{
    return !survey_queue_rule(queue, "dead-letter-exchange") &&
           str_equals(json_text(object_argument(queue, "x-dead-letter-strategy")),
                      STR("at-least-once"));
}

static void index_survey(struct dropped_check *check)
{
    const struct move *move = check->move;

    FOR_EACH_OBJECT (queue, move->survey.queues)
        if (would_keep_unrouted(queue))
            json_object_set(check->keeping_vhosts, json_string_in(queue, "vhost"), queue);
    FOR_EACH_OBJECT (exchange, move_defined(move, "exchanges"))
        if (object_argument(exchange, "alternate-exchange"))
            objects_put(check->routing_exchanges, exchange);
    FOR_EACH_OBJECT (binding, move->survey.bindings) {
        json_t *exchange = json_pack("{s:s, s:s}", "vhost", json_string_in(binding, "vhost"),
                                     "name", json_string_in(binding, "source"));

        objects_put(check->routing_exchanges, exchange);
        json_decref(exchange);
    }
}

static bool has_policy(const struct dropped_check *check, const json_t *queue)
{
    json_t *policies = json_object_get(check->policies, json_string_in(queue, "vhost"));
    const char *name;
    json_t *policy;

    json_object_foreach(policies, name, policy)
    {
        if (!listed_policy_has_any(policy, KEYS_OF_OTHER_TYPES) &&
            listed_policy_covers(policy, json_text(json_object_get(queue, "name")), STR("quorum")))
            return true;
    }
    return false;
}

/* Says why no queue would keep a message that exceeds the limit, or returns NULL. */
static const char *find_obstacle(const struct dropped_check *check, const json_t *queue)
{
    if (json_string_in(queue, REMOTE_DEAD_LETTER_EXCHANGE)[0] && check->move->survey.bindings &&
        !objects_find(check->routing_exchanges, queue, REMOTE_DEAD_LETTER_EXCHANGE))
        return "their own dead-letter exchange is missing or has no binding";
    if (json_object_get(queue, REMOTE_DEAD_LETTER_EXCHANGE))
        return NULL;
    if (has_policy(check, queue))
        return "they have a policy, which the move never overrides";
    if (!side_is_at_least(move_remote_side(check->move), 3, 13))
        return "that needs RabbitMQ 3.13";
    if (json_object_get(check->keeping_vhosts, json_string_in(queue, "vhost")))
        return "a queue of their vhost has the strategy at-least-once without a dead-letter "
               "exchange";
    return NULL;
}

static void check_queue(const struct dropped_check *check, json_t *queue)
{
    struct move *move = check->move;
    const char *obstacle = find_obstacle(check, queue);

    if (obstacle && object_flag(queue, REMOTE_LIMIT_IS_DEFAULT)) {
        MOVE_ANNOUNCE(move, PART_LIMITS, queue,
                      "These queues have the default delivery limit of 20. " DROPPED_RISK,
                      obstacle);
    } else if (obstacle) {
        report_warn(&move->report, PART_LIMITS, queue,
                    "These queues have a delivery limit. " DROPPED_RISK, obstacle);
    } else if (json_object_get(queue, REMOTE_DEAD_LETTER_EXCHANGE)) {
        MOVE_ANNOUNCE(move, PART_CHANGES, queue,
                      "An interruption of the move counts as a delivery in these queues, which "
                      "then dead-letter a message that was on its last one");
    } else {
        report_note(
            &move->report, PART_CHANGES, queue,
            "These queues have a delivery limit and no dead-letter exchange. While the move reads "
            "them at the remote broker, its policy gives them one there. Queue '" MIGRATION_DROPPED
            "' then keeps the messages that exceed the limit");
        objects_put(move->protected_queues, queue);
    }
}

void move_check_dropped(struct move *move, const json_t *queues, const json_t *policies)
{
    struct dropped_check check = {move, policies, json_object(), json_object()};

    move->protected_queues = json_object();
    index_survey(&check);
    FOR_EACH_OBJECT (queue, queues)
        check_queue(&check, queue);
    json_decref(check.routing_exchanges);
    json_decref(check.keeping_vhosts);
}
