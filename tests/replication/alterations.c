/* SPDX-License-Identifier: Apache-2.0 */
/* An operator alters queues: their priorities come and go, and they are converted between mirrored and quorum queues. */
#include "sim.h"

#include "core/queue/classic/classic.h"
#include "core/queue/features/alter.h"
#include "core/queue/features/store_transient.h"

static void alter(struct sim *sim, struct sim_queue *queue, enum queue_mode mode,
                  uint8_t max_priority)
{
    struct alterations *alterations = &queue->settings.alterations;

    say(sim, "q%u is altered: mode %d, highest priority %u", queue->id, mode, max_priority);
    alterations->count++;
    alterations->last_lane = (uint8_t)(classic_lanes_needed(&queue->settings) - 1);
    queue->settings.max_priority = max_priority;
    if (mode != queue->mode) {
        alterations->is_converted = true;
        queue->mode = mode;
        queue->policy.syncs_by_itself = true;
        queue->policy.promotes_on_failure = false;
        group_convert(&queue->group, mode == MODE_QUORUM);
    }
    agreement_alter(sim, queue);
}

/* Rule 52. */
static bool prepare_copies(struct sim *sim, const struct sim_queue *queue)
{
    bool are_ready = copy_leads(&sim->nodes[queue->group.leader].copies[queue->id]);

    for (uint32_t i = 0; i < queue->group.count; i++) {
        struct sim_node *node = &sim->nodes[queue->group.members[i].node];
        struct queue *copy = node->copies[queue->id].queue;

        if (node_enter(node) && copy && !node_is(node, NODE_DEAF))
            are_ready &= (sim->broken_rule == RULE_STOREFIRST || queue_store_transient(copy)) &&
                         node->applied == sim->agreed.count &&
                         !replica_may_lack_transient(replica_of(copy));
        else
            are_ready &= queue->group.members[i].copy == 0;
    }
    return are_ready;
}

/* From now on no restart excuses the loss of a message that the leader has. */
static void convert_to_quorum(struct sim *sim, struct sim_queue *queue)
{
    struct content content;

    copy_read(&sim->nodes[queue->group.leader].copies[queue->id], &content);
    for (uint32_t i = 1; i <= queue->count; i++) {
        /* A restart may have taken the id of a transient message that was stored in preparation. */
        bool has_id = queue->fates[i].published_ms >= sim->nodes[queue->group.leader].started_ms;

        if (!queue->fates[i].is_kept && content.has[i])
            queue->fates[i].converted_at = has_id ? queue->count : UINT32_MAX;
        queue->fates[i].is_kept |= content.has[i];
    }
    queue->is_converting = false;
    alter(sim, queue, MODE_QUORUM, queue->settings.max_priority);
}

/* A mirror that gets a transient message only now has no reason to store it. */
static void convert_to_mirrored(struct sim *sim, struct sim_queue *queue)
{
    for (uint32_t i = 1; i <= queue->count; i++)
        queue->fates[i].is_kept &= queue->fates[i].converted_at == 0;
    alter(sim, queue, MODE_SYNCED, queue->settings.max_priority);
}

void alterations_step(struct sim *sim, struct sim_queue *queue)
{
    if (queue->is_stream || queue->is_deleted || queue->group.revision == 0)
        return;
    if (queue->is_converting && prepare_copies(sim, queue))
        convert_to_quorum(sim, queue);
    if (!one_in(sim, 60))
        return;
    if (one_in(sim, 2))
        alter(sim, queue, queue->mode, (uint8_t)roll(sim, SIM_LANES));
    else if (queue->mode == MODE_QUORUM)
        convert_to_mirrored(sim, queue);
    else
        queue->is_converting = queue->settings.durable;
}

void alterations_convert(struct sim *sim, struct sim_queue *queue)
{
    for (uint32_t tries = 0; tries < 300; tries++) {
        if (prepare_copies(sim, queue)) {
            convert_to_quorum(sim, queue);
            return;
        }
        sim_wait(sim, 10);
    }
}

void alterations_set_priorities(struct sim *sim, struct sim_queue *queue, uint8_t max_priority)
{
    alter(sim, queue, queue->mode, max_priority);
}

void alterations_apply(struct sim_copy *copy, const struct sim_alteration *alteration)
{
    struct queue_settings settings = copy->of->settings;

    if (!copy->queue || alteration->alterations.count <= copy->queue->settings.alterations.count)
        return;
    settings.alterations = alteration->alterations;
    settings.max_priority = alteration->max_priority;
    queue_alter(copy->queue, alteration->type, &settings);
    replica_set_policy(replica_of(copy->queue), &copy->of->policy);
}
