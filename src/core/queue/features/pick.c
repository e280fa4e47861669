/* SPDX-License-Identifier: Apache-2.0 */
/* lane->dead counts what was picked, too: dispatch then knows that there may be messages from `next` on that are not ready. */
#include "core/queue/features/pick.h"

#include "core/amqp10/annotate.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/stories.h"

bool queue_pick(struct queue *queue, struct queue_place place)
{
    struct lane *lane = queue_lane(queue, place.lane);

    if (!lane || !queue_serves(queue) || !lane_take_ready(lane, place.position))
        return false;
    lane->unacked++;
    lane->dead++;
    return true;
}

struct message_key queue_take_key(struct queue *queue, struct queue_place place)
{
    struct message_keys *keys = queue_lane(queue, place.lane)->entries.keys;
    const struct message_key *found = message_keys_at(keys, place.position);
    struct message_key key = found ? *found : (struct message_key){0};

    message_keys_forget(keys, place.position);
    return key;
}

void queue_return_key(struct queue *queue, struct queue_place place, const struct message_key *key)
{
    struct lane *lane = queue_lane(queue, place.lane);

    if (key->word[0] != 0 || key->word[1] != 0)
        lane->entries.keys = message_keys_set(lane->entries.keys, place.position, key);
}

void queue_drop_picked(struct queue *queue, struct queue_place place)
{
    struct lane *lane = queue_lane(queue, place.lane);

    (void)queue_settle(queue, position_with_lane(lane, place.position), 1, QUEUE_SETTLE_DEAD, NULL);
}

void queue_purge_picked(struct queue *queue, struct queue_place place)
{
    struct lane *lane = queue_lane(queue, place.lane);
    uint64_t dead = lane->dead - 1;
    lsn_t lsn = 0;

    if (queue->state != QUEUE_LIVE) {
        queue_drop_picked(queue, place);
        return;
    }
    (void)lane_purge_unready(lane, (struct position_run){place.position, 1}, QUEUE_SETTLE_DEAD,
                             &lsn);
    lane->dead = dead;
}

void queue_return_picked(struct queue *queue, struct queue_place place)
{
    lane_return_taken(queue_lane(queue, place.lane), place.position);
}

/* ---- delayed messages ---- */

bool queue_delete_delayed(struct queue *queue, struct queue_place place)
{
    struct lane *lane = queue_lane(queue, place.lane);

    if (!lane || !is_held(lane, place.position))
        return false;
    stories_leave(lane, place.position, "deleted");
    lane_drop(lane, place.position, place.position + 1);
    return true;
}

/* The log and the other replicas get a new due time, which replaces the old one. */
bool queue_release_delayed(struct queue *queue, struct queue_place place)
{
    struct lane *lane = queue_lane(queue, place.lane);
    uint64_t ready_bytes;

    if (!lane || !is_held(lane, place.position))
        return false;
    flush_held(lane, &(struct held_run){place.position, queue->host->shard->now_ms, 1, true});
    ready_bytes = lane->ready_bytes;
    lane_release_range(lane, place.position, place.position + 1);
    classic_note_moved_arrival(queue, lane->ready_bytes - ready_bytes);
    return true;
}

/* No header causes the wait for a retry, unless the consumer has chosen its time. */
void queue_note_release(struct queue *queue, struct queue_place place, bool has_disk_alarm)
{
    const struct lane *lane = queue_lane(queue, place.lane);
    bool is_retry = return_counts_get(lane->entries.returns, place.position) > 0;
    uint8_t bytes[AMQP10_DELIVERY_TIME_BYTES];
    struct writer w = writer_of(bytes, sizeof bytes);

    if (queue->is_hidden || (is_retry && lane_retry_time_ms(lane, place.position) == 0))
        return;
    amqp10_put_delivery_time(&w, stage_wall_ms(queue->host->stage, queue->host->shard->now_ms));
    queue_annotate(queue, position_with_lane(lane, place.position), writer_text(&w),
                   has_disk_alarm);
}
