/* SPDX-License-Identifier: Apache-2.0 */
/* Messages are given up chunk by chunk, in the order of their delivery. Nothing is read from the disk for that. */
#include "core/queue/features/last_letters.h"

#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/last_value.h"
#include "core/queue/features/past.h"
#include "core/queue/features/remains.h"
#include "core/queue/lane/dead.h"

bool last_letters_are_wanted(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;

    return effective->dead_letters_on_delete && effective->dead_letter_exchange.data &&
           !queue->is_hidden;
}

uint64_t last_letters_count(const struct queue *queue)
{
    const struct lane *lane;
    uint64_t count = 0;

    if (!last_letters_are_wanted(queue))
        return 0;
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        count += lane->ready + lane->unacked - lane->retired;
    return count;
}

/* A replicated queue sends letters before it has remains. */
bool last_letters_await_route(const struct queue *queue)
{
    const struct remains *remains = remains_of(queue);

    return !queue->settings.auto_delete && queue_undo_window_ms(queue) > 0 &&
           (!remains || queue_undo_seconds_left(queue, remains->deleted_s) > 0);
}

static enum queue_death reason_of(const struct lane *lane)
{
    return lane->queue->has_expired ? DEATH_QUEUE_EXPIRED : DEATH_QUEUE_DELETED;
}

static void give_up_page(struct lane *lane, struct entry_page *page, uint64_t number,
                         bool takes_unacked)
{
    struct entry_bits retired = lane_retired_in(lane, number);
    struct entry_bits ready = bits_without(&page->live, &page->unacked);
    struct entry_bits taken = takes_unacked ? bits_without(&page->live, &retired) : ready;
    struct gone_run none = {.kind = RECORD_SETTLE};

    lane->ready -= bits_count(&ready);
    lane->unacked -= bits_count(&taken) - bits_count(&ready);
    lane->has_gaps = true;
    lane_give_up_in_page(lane, page, number, &taken, &none, reason_of(lane));
}

static void give_up_entry(struct lane *lane, uint64_t position, bool takes_unacked)
{
    struct gone_run none = {.kind = RECORD_SETTLE};

    if (!lane_take_ready(lane, position)) {
        if (!takes_unacked)
            return;
        lane->unacked--;
    }
    lane_give_up(lane, &none, position, entries_at(&lane->entries, position), reason_of(lane));
}

static void give_up_lane(struct lane *lane, bool takes_unacked)
{
    uint64_t position = 0;

    lane_release_all(lane);
    requeued_restore_order(lane);
    while ((position = lane_next_current(lane, position)) < lane->entries.tail) {
        struct entry_page *page = entries_page(&lane->entries, position);

        if (page) {
            give_up_page(lane, page, position / ENTRIES_PER_CHUNK, takes_unacked);
            position = chunk_end(position);
        } else {
            give_up_entry(lane, position++, takes_unacked);
        }
    }
}

void last_letters_give_up_waiting(struct queue *queue)
{
    for (uint32_t i = queue->lane_count + (queue->delayed != NULL); i-- > 0;)
        give_up_lane(queue_lane(queue, i), false);
}

/* An entry does not tell whether it is dead or a consumer had it, so the dead ones are counted anew. */
void last_letters_give_up_all(struct queue *queue)
{
    dead_retry_now(queue);
    while (queue->dead && queue->dead->runs.count > 0)
        dead_drop_first(queue->dead);
    for (uint32_t i = queue->lane_count + (queue->delayed != NULL); i-- > 0;) {
        queue_lane(queue, i)->dead = 0;
        last_values_drop_outdated(queue_lane(queue, i));
        give_up_lane(queue_lane(queue, i), true);
    }
}
