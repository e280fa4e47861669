/* SPDX-License-Identifier: Apache-2.0 */
/* The fault "no room": another program fills the disk, and takes every byte that becomes free. The node must go on, free
 * the files of what is consumed or purged, and confirm and deliver again when the disk has room (storage/FORMAT.md,
 * section 10). */
#include "torture.h"

#include "storage/clean/clean.h"
#include "storage/log/log_internal.h"
#include "storage/log/room.h"

/* Steps in which checkpoints and compaction come to their end. */
#define STEPS_MAX 20000U

/* False: the life ends, as it was planned to. */
static bool step(struct sim *sim)
{
    bool goes_on;

    mail_deliver_all(sim);
    for (uint16_t i = 0; i < sim->shard_count; i++)
        shard_hand_over(sim, i, true);
    sim->senders = 0;
    transactions_go_on(sim);
    goes_on = write_some(sim);
    CHECK(sim, log_failure(sim->log) == 0 || disk_memory_is_cut(sim->disk) || sim->span.is_over,
          "a lack of room has stopped the node");
    if (goes_on)
        fetched(sim);
    return goes_on;
}

/* Nobody asks for a checkpoint here: the log has to do that itself. */
static bool come_to_rest(struct sim *sim)
{
    uint32_t quiet_steps = 0;

    for (uint32_t steps = 0; quiet_steps < 2; steps++) {
        bool is_checkpointing = sim->wants_checkpoint || sim->checkpoint.step != CHECKPOINT_NONE;

        CHECK(sim, steps < STEPS_MAX, "on a full disk checkpoints never come to an end");
        if (is_checkpointing)
            checkpoint_go_on(sim);
        if (!step(sim))
            return false;
        quiet_steps =
            is_checkpointing || sim->log->cleaner->phase != CLEAN_IDLE ? 0 : quiet_steps + 1;
    }
    return true;
}

/* Consumers leave some messages at first, so that compaction has to move those. */
static bool take_from_queues(struct sim *sim, uint64_t keep_of_100)
{
    for (int i = 0; i < SIM_QUEUES; i++) {
        struct sim_queue *queue = &sim->queues[i];

        if (!queue->queue)
            continue;
        shard_current = shard_of(sim, queue)->shard;
        if (hits(sim, 1, 3))
            operation_purge(sim, queue);
        if (!bulk_consume(sim, queue, keep_of_100)) {
            (void)step(sim); /* it checks why the life ends */
            return false;
        }
        if (!come_to_rest(sim))
            return false;
    }
    return true;
}

static void check_room_is_back(const struct sim *sim)
{
    uint64_t bytes = log_clean_counts(sim->log).total;

    for (int i = 0; i < SIM_QUEUES; i++)
        if (sim->queues[i].count > 0)
            return;
    torture_counts.full_disks_emptied++;
    CHECK(sim, bytes == sim->log->current->header.bytes,
          "all queues are empty on a full disk, and the log keeps %llu octets",
          (unsigned long long)bytes);
}

/* When the cause is gone, the node confirms and delivers again. */
static bool check_service(struct sim *sim)
{
    if (!come_to_rest(sim))
        return false;
    CHECK(sim, !sim->log->has_told_low, "the disk has room again, and the alarm stays");
    bulk_fill_all(sim);
    if (!come_to_rest(sim))
        return false;
    for (uint16_t i = 0; i < sim->shard_count; i++) {
        const struct log_stream *stream = log_stream(sim->log, i);

        CHECK(sim, log_durable(stream) == stream->last,
              "the disk has room again, and shard %u confirms nothing", i);
    }
    return take_from_queues(sim, 0);
}

void no_room_end(struct sim *sim)
{
    disk_memory_set_limit(sim->disk, UINT64_MAX);
}

bool no_room_come(struct sim *sim)
{
    /* Dead letters are publishes, which no alarm blocks here; nor does an alarm end the time for an undo. */
    if (sim->has_failed_call || sim->has_rules || sim->undo_window_ms != 0 || sim->remains)
        return true;
    bulk_fill_all(sim);
    if (!come_to_rest(sim))
        return false;
    say(sim, "the disk is full");
    torture_counts.full_disks++;
    disk_memory_set_limit(sim->disk, 0);
    log_set_short_of_room(sim->log, true);
    if (!take_from_queues(sim, roll(sim, 40)) || hits(sim, 1, 6) || !take_from_queues(sim, 0))
        return false; /* the next life starts on the full disk */
    /* A page whose last transient message goes leaves no record. A node's clock brings the checkpoint for that. */
    sim->wants_checkpoint = true;
    if (!come_to_rest(sim))
        return false;
    check_room_is_back(sim);
    say(sim, "the disk has room again");
    no_room_end(sim);
    log_set_short_of_room(sim->log, false);
    return check_service(sim);
}
