/* SPDX-License-Identifier: Apache-2.0 */
/* A vhost gets the move's dead-letter queue only if the policies for it can change nothing else. */
#include "tools/ctl/move/checks.h"

#include "links/run/dead_letter_policies.h"
#include "links/run/own_policies.h"
#include "tools/ctl/move/dropped.h"
#include "tools/ctl/move/survey.h"

/* Of two policies with one priority, RabbitMQ chooses by chance. It could choose the other one of their copies. */
static bool has_tied_policies(const json_t *queue, json_t *policies)
{
    const json_t *best = NULL;
    bool is_tied = false;
    const char *name;
    json_t *policy;

    json_object_foreach(policies, name, policy)
    {
        if (!dead_letter_policies_copies(policy) ||
            (best && listed_policy_priority(policy) < listed_policy_priority(best)) ||
            !listed_policy_covers(policy, json_text(json_object_get(queue, "name")), STR("quorum")))
            continue;
        is_tied = best && listed_policy_priority(policy) <= listed_policy_priority(best);
        best = policy;
    }
    return is_tied;
}

/* The move's exchange routes no expired or rejected message, and such a queue would keep those. */
static bool would_keep_unrouted(const json_t *queue)
{
    return !survey_queue_rule(queue, "dead-letter-exchange") &&
           str_equals(json_text(survey_queue_rule(queue, "dead-letter-strategy")),
                      STR("at-least-once"));
}

static const char *obstacle_among(struct move *move, json_t *queues, json_t *policies)
{
    struct arena *arena = &move_remote_side(move)->arena;
    const char *name;
    json_t *queue;

    json_object_foreach(queues, name, queue)
    {
        if (!object_says(queue, "type", "quorum"))
            continue;
        if (has_tied_policies(queue, policies))
            return arena_print(arena, "two policies of one priority match queue '%s'", name).data;
        if (would_keep_unrouted(queue))
            return arena_print(arena, "queue '%s' has the strategy at-least-once without one", name)
                .data;
    }
    return NULL;
}

/* Says why the vhost cannot get the dead-letter queue, or returns NULL. `queues` are those of the source. */
static const char *obstacle_in(struct move *move, const char *vhost, json_t *queues,
                               json_t *policies)
{
    const char *obstacle;

    if (!side_is_at_least(move_remote_side(move), 3, 13))
        return "that needs RabbitMQ 3.13";
    obstacle = obstacle_among(move, queues, policies);
    if (obstacle || !move->options.is_export)
        return obstacle;
    return obstacle_among(move, json_object_get(move->survey.target_queues, vhost), policies);
}

static void report_queues(struct move *move, json_t *queues, const char *obstacle)
{
    const char *name;
    json_t *queue;

    json_object_foreach(queues, name, queue)
    {
        if (obstacle)
            report_warn(&move->report, PART_LIMITS, queue, "These queues " DROPPED_RISK, obstacle);
        else
            report_note(
                &move->report, PART_CHANGES, queue,
                "These queues have a delivery limit and no dead-letter exchange. While the move "
                "reads them at the remote broker, its policies give them one there. Queue "
                "'" MIGRATION_DROPPED "' then keeps the messages that exceed the limit");
    }
}

void move_check_dropped(struct move *move, json_t *queues, const json_t *policies)
{
    json_t *all = objects_index(move->survey.queues);
    const char *vhost;
    json_t *of_vhost;

    move->dropping_vhosts = json_object();
    json_object_foreach(queues, vhost, of_vhost)
    {
        const char *obstacle =
            obstacle_in(move, vhost, json_object_get(all, vhost), json_object_get(policies, vhost));

        report_queues(move, of_vhost, obstacle);
        if (!obstacle)
            json_object_set_new(move->dropping_vhosts, vhost, json_true());
    }
    json_decref(all);
}
