/* SPDX-License-Identifier: Apache-2.0 */
/* Disks that go back in time, and what may be lost then. A disk that lied about a sync looks the same to a node. */
#include "sim.h"

#include "core/image.h"
#include "storage/sim/disk_memory.h"

/* A member that has not answered after this time counts as out of reach. */
#define SILENT_MS 3000U

void old_disk_take_snapshot(struct sim_node *node)
{
    say(node->sim, "n%u has a snapshot taken", node->id);
    if (node->snapshot)
        disk_free(node->snapshot);
    node->snapshot = disk_memory_clone(node->disk);
}

void old_disk_restore(struct sim_node *node)
{
    node_end(node, END_KILL);
    say(node->sim, "n%u gets its disk back from the snapshot", node->id);
    disk_free(node->disk);
    node->disk = disk_memory_clone(node->snapshot);
    disk_memory_crash(node->disk, chance_next(&node->sim->chance));
    node->was_wiped = true;
    node->old_copies = (1U << QUEUES_MAX) - 1;
    totals.restores++;
}

/* ---- the limit: the only copies in sync that can be reached went back ---- */

static bool reaches_whole_copy(const struct sim_copy *copy)
{
    const struct sim *sim = copy->node->sim;
    const struct replica_group *group = &replica_of(copy->queue)->group;

    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct sim_copy *other = &sim->nodes[i].copies[copy->of->id];
        if (other->queue && !copy_is_old(other) && other->queue->copy_id != 0 &&
            other->queue->copy_id == group_copy_of(group, i) &&
            sim->links[copy->node->id][i].reach == REACH_UP &&
            sim->now_ms < copy->survey_ms + SILENT_MS)
            return true;
    }
    return false;
}

/* A running member must not give up a confirmed message that the leader lacks, until it is rescued. */
static void watch_missing_messages(struct sim_copy *copy)
{
    struct sim_queue *queue = copy->of;
    uint32_t node = copy->node->id;
    uint64_t holder = copy->node->replicas.run ^ copy->queue->copy_id;
    struct content content;

    if (queue->blind_epoch == 0 || queue->claimed_epoch != 0 || queue->is_stream)
        return;
    copy_read(copy, &content);
    for (uint32_t i = 1; i <= queue->count; i++) {
        struct fate *fate = &queue->fates[i];
        if (!fate->went_with_old_disk || fate->is_rescued || !fate->is_kept ||
            fate->expires_ms != 0)
            continue;
        if (!group_find(&queue->group, node))
            fate->held_by[node] = 0;
        else if (content.has[i])
            fate->held_by[node] = holder;
        CHECK(copy->node->sim, content.has[i] || fate->held_by[node] != holder,
              "(g) a confirmed message is cut off and not rescued: q%u n%u m%u", queue->id, node,
              i);
    }
}

void old_disk_watch(struct sim_node *node)
{
    for (uint32_t i = 0; i < node->sim->queue_count; i++) {
        struct sim_copy *copy = &node->copies[i];
        const struct replica *replica = copy->queue ? replica_of(copy->queue) : NULL;
        if (replica)
            watch_missing_messages(copy);
        if (!replica || !copy_is_old(copy))
            continue;
        if (replica->leader && replica->may_be_old && copy->survey_epoch != replica->epoch) {
            copy->survey_epoch = replica->epoch;
            copy->survey_ms = node->sim->now_ms;
            if (copy_history_of(copy->queue)->reached.epoch == 0)
                copy->of->ids_lost_ms = node->sim->now_ms;
        }
        if (replica->may_be_old)
            continue;
        if (copy->survey_epoch == replica->epoch && !reaches_whole_copy(copy)) {
            say(node->sim, "q%u n%u leads with an old disk, and reaches no whole copy", i,
                node->id);
            copy->of->blind_epoch = MAX(copy->of->blind_epoch, replica->epoch);
            copy->of->awaits_winner = true;
        }
        copy->survey_epoch = 0;
        /* From now on it must be whole, also after a crash. */
        if (replica->leader ||
            (log_staged(node->stage.stream) == 0 && log_under_way(node->stage.stream) == 0))
            node->old_copies &= ~(1U << i);
    }
}

/* ---- the rescue queue ---- */

bool old_disk_may_rescue(struct replica *replica)
{
    return !copy_of(replica->queue)->has_rescue_batch;
}

void old_disk_rescue(struct replica *replica, struct message *message)
{
    struct sim_copy *copy = copy_of(replica->queue);
    struct fate *fate;
    struct str body = {0};

    if (copy->of->is_stream && body_next(&(struct body_reader){.message = message}, &body))
        fate = &copy->of->fates[load_u32(body.data)];
    else
        fate = fate_of(copy, message);
    if (!copy->has_rescue_batch)
        copy->is_rescue_refused = one_in(copy->node->sim, 3);
    copy->has_rescue_batch = true;
    fate->is_rescued |= !copy->is_rescue_refused;
    fate->was_offered_for_rescue = true;
}

void old_disk_rescued(struct replica *replica, uint64_t count, bool is_committed)
{
    struct sim *sim = node_of(replica->host)->sim;
    struct sim_queue *queue = copy_of(replica->queue)->of;

    say(sim, "q%u n%u has rescued %llu messages", queue->id, replica->host->node, U(count));
    /* The winner of a claim looks like an old disk if it crashes before it has stored its epoch. */
    CHECK(sim, count == 0 || !is_committed || queue_may_have_lost(queue),
          "q%u n%u blames a disk that did not go back", queue->id, replica->host->node);
    queue->has_blamed_disk |= count > 0 && is_committed;
    totals.rescued += count;
}

void old_disk_answer_rescues(struct sim_node *node)
{
    for (uint32_t i = 0; i < node->sim->queue_count; i++) {
        struct sim_copy *copy = &node->copies[i];
        if (copy->queue && copy->has_rescue_batch)
            replica_rescued(replica_of(copy->queue), !copy->is_rescue_refused);
        copy->has_rescue_batch = false;
    }
}

void old_disk_check_intact(struct sim *sim, const struct sim_queue *queue)
{
    for (uint32_t i = 1; i <= queue->count; i++)
        CHECK(sim, !queue->fates[i].went_with_old_disk,
              "(a) a confirmed message went with an old disk: q%u m%u", queue->id, i);
}

void old_disk_check_no_rescue(struct sim *sim, const struct sim_queue *queue)
{
    for (uint32_t i = 1; i <= queue->count; i++)
        CHECK(sim, !queue->fates[i].was_offered_for_rescue,
              "a message is rescued without a cause: q%u m%u", queue->id, i);
}

void old_disk_check_rescued(struct sim *sim, const struct sim_queue *queue)
{
    for (uint32_t i = 1; i <= queue->count; i++)
        CHECK(sim, !queue->fates[i].went_with_old_disk || queue->fates[i].is_rescued,
              "(g) a confirmed message is cut off and not rescued: q%u m%u", queue->id, i);
}
