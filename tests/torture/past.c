/* SPDX-License-Identifier: Apache-2.0 */
/* What is purged, acknowledged or deleted stays as long as it should, and nothing else does. */
#include "torture.h"
#include "base/mem.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/features/remains.h"

uint64_t on_undo_window(const struct queue_host *host)
{
    return CONTAINER_OF(host, const struct sim_shard, host)->sim->undo_window_ms;
}

static struct retention retention_of(const struct sim_queue *queue, enum past_reason reason)
{
    if (reason == PAST_ACKED)
        return queue->queue->settings.effective.history;
    return (struct retention){.ms =
                                  queue->queue->settings.durable ? queue->sim->undo_window_ms : 0};
}

/* One that has expired may die first. */
void past_expect(const struct sim_queue *queue, struct live_message *live, enum past_reason reason)
{
    struct retention kept = retention_of(queue, reason);
    bool is_late = live->expires_ms != 0 && live->expires_ms <= queue->sim->now_ms;

    live->must_go = true;
    live->must_retire = kept.ms + kept.bytes > 0 && !is_late;
    live->reason = reason;
}

bool past_observe(struct sim *sim, const struct sim_queue *queue, struct live_message *live)
{
    bool is_retired = lane_is_retired(queue_lane(queue->queue, lane_number(live->position)),
                                      live->position & LANE_REST);

    CHECK(sim, is_retired || !live->must_retire || sim->is_unreadable,
          "queue %u does not keep message %u", queue->name, live->number);
    if (is_retired && !live->is_retired) {
        CHECK(sim, live->must_go || sim->is_unreadable, "queue %u retires message %u", queue->name,
              live->number);
        live->must_go = live->must_retire = live->is_unacked = live->is_leaving = false;
        live->is_retired = true;
        live->retired_ms = sim->now_ms;
        shard_note_change(sim, queue, live, EVENT_RETIRE);
        torture_counts.retired++;
    } else if (!is_retired && live->is_retired) {
        CHECK(sim,
              live->retired_ms == 0 ||
                  sim->now_ms >= live->retired_ms + retention_of(queue, live->reason).ms,
              "queue %u forgets message %u early", queue->name, live->number);
        live->must_go = true;
        torture_counts.forgotten++;
    }
    return is_retired;
}

void past_end_remains(struct sim *sim, bool is_crash)
{
    struct queue *queue = sim->remains;

    if (!queue)
        return;
    shard_current = queue->host->shard;
    if (!is_crash) {
        remains_end(queue);
        shard_hand_over(sim, queue->ref.shard, false);
    }
    queue_table_set(queue->host->table, queue->ref.slot, NULL);
    queue_free(queue);
    sim->remains = NULL;
    mem_free(sim->last_letters);
    sim->last_letters = NULL;
}

void past_prepare_remains(struct sim *sim, struct queue *queue)
{
    queue->sends_last_letters = last_letters_count(queue) > 0;
    if (queue_undo_window_ms(queue) == 0 && !queue->sends_last_letters)
        return;
    past_end_remains(sim, false);
    shard_current = queue->host->shard;
    remains_begin(queue, STR(""));
    shard_hand_over(sim, queue->ref.shard, false);
}
