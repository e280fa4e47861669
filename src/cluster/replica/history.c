/* SPDX-License-Identifier: Apache-2.0 */
/* The leader and its followers keep the history of their copies (core/queue/replica/copy_history.h) up to date: rule 30.
 *
 * Only a round that has put something into the log is recorded. Else each round of transient messages would cost a sync. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"

/* The commit point travels with the next round. It is sent alone when none comes for so long, since that costs a sync. */
#define IDLE_MS 20U

/* ---- the leader ---- */

/* The sum rises with each record of the queue that a failover must not lose. */
static uint64_t count_records(const struct queue *queue)
{
    uint64_t sum = stream_of(queue) ? stream_of(queue)->tape.end.position : 0;
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        sum += lane->sequence + lane->marked;
    return sum;
}

static void record_round(struct leader *leader, uint64_t round)
{
    struct replica *replica = leader->replica;

    leader->history.round = round;
    leader->history.records = count_records(replica->queue);
    leader->history.must_record = false;
    copy_history_set_rounds(replica->queue, (struct round_id){replica->epoch, round},
                            history_committed(leader));
}

struct round_id history_committed(const struct leader *leader)
{
    const struct replica *replica = leader->replica;

    if (leader->history.committed == 0)
        return copy_history_of(replica->queue)->committed;
    return (struct round_id){replica->epoch, leader->history.committed};
}

void history_force_round(struct leader *leader)
{
    leader->history.must_record = true;
    leader->is_changed = true;
    replica_mark_dirty(leader->replica);
}

/* A directory that has a history already cannot be read by an older version anyway. */
bool history_may_keep(struct replica *replica)
{
    return replica->queue->settings.durable &&
           (copy_history_exists(replica->queue) ||
            !replica->host->events->has_older_nodes(replica->host));
}

/* Rounds that are open already must not commit before the disk has the new epoch. */
void history_start_keeping(struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (!history_may_keep(replica))
        return;
    leader->history.is_kept = true;
    record_round(leader, replica->round);
    leader->first_lsn = replica_sync_log(replica);
    history_force_round(leader);
}

uint64_t history_seal(struct leader *leader, uint64_t round)
{
    if (leader->history.is_kept &&
        (leader->history.must_record ||
         leader->history.records != count_records(leader->replica->queue)))
        record_round(leader, round);
    return leader->history.round;
}

void history_send_committed(struct feed *feed)
{
    uint64_t round = MIN(feed->replica->leader->history.committed, feed->sent_recorded);

    if (round <= feed->told_committed || feed_misses_messages(feed) ||
        !OBEYS(feed->replica, RULE_KEEPCOMMIT))
        return;
    feed->told_committed = round;
    feed_send(feed, (struct replica_note){.kind = NOTE_COMMITTED, .value = round});
}

void history_look(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t idle_ms = host_now(replica->host) - leader->committed_ms;

    if (leader->history.told == leader->history.committed)
        return;
    if (idle_ms < IDLE_MS) {
        replica_look_in(replica, IDLE_MS - idle_ms);
        return;
    }
    leader->history.told = leader->history.committed;
    copy_history_set_rounds(replica->queue, copy_history_of(replica->queue)->reached,
                            history_committed(leader));
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->state == FEED_MATCHED)
            history_send_committed(leader->feeds[i]);
}

static void send_gaps(struct feed *feed)
{
    const struct copy_history *history = copy_history_of(feed->replica->queue);

    for (uint32_t i = 0; i < history->gap_count; i++) {
        const struct history_gap *gap = &history->gaps[i];

        for (uint32_t lane = 0; gap->is_unwitnessed && lane < MAX(gap->lane_count, 1U); lane++)
            feed_send(feed,
                      (struct replica_note){.kind = NOTE_UNWITNESSED,
                                            .lane = (uint16_t)lane,
                                            .first = lane < gap->lane_count ? gap->ends[lane] : 0});
        feed_send(feed, (struct replica_note){.kind = NOTE_GAP,
                                              .first = gap->after.epoch,
                                              .end = gap->after.round,
                                              .value = gap->next_epoch});
    }
}

/* A member that is not in sync may be cut below the round that it has reached. */
void history_send(struct feed *feed)
{
    if (!feed->is_needed && feed->member.reached.epoch != 0)
        feed_send(feed, (struct replica_note){.kind = NOTE_FORGET});
    send_gaps(feed);
}

void history_take_back(struct feed *feed)
{
    if (feed->sent_recorded == 0)
        return;
    feed->sent_recorded = feed->told_committed = 0;
    feed_send(feed, (struct replica_note){.kind = NOTE_FORGET});
    send_gaps(feed);
}

void history_take_answer(struct feed *feed, const struct replica_note *note)
{
    feed->member.keeps_history = true;
    feed->member.reached = (struct round_id){(uint32_t)(note->value >> 32), note->first};
    feed->member.committed = (struct round_id){(uint32_t)note->value, note->end};
}

/* ---- a follower ---- */

/* Under a leader of an older version the history would fall behind the messages. */
void history_describe(struct replica *replica)
{
    const struct copy_history *history = copy_history_of(replica->queue);

    if (!replica->following.asks_history)
        copy_history_forget(replica->queue);
    else if (copy_history_exists(replica->queue))
        follower_answer(replica,
                        (struct replica_note){.kind = NOTE_ROUNDS,
                                              .first = history->reached.round,
                                              .end = history->committed.round,
                                              .value = (uint64_t)history->reached.epoch << 32 |
                                                       history->committed.epoch});
}

/* An empty history tells a copy that was never whole from one that an upgrade has left without a history (match.c). */
void history_begin_empty(struct replica *replica)
{
    if (replica->following.asks_history && history_may_keep(replica))
        copy_history_begin(replica->queue);
}

void history_forget_announced_gap(struct replica *replica)
{
    mem_free(replica->following.gap.ends);
    replica->following.gap = (struct history_gap){0};
}

void history_obey(struct replica *replica, const struct replica_note *note)
{
    struct queue *queue = replica->queue;
    const struct copy_history *history = copy_history_of(queue);
    struct history_gap *gap = &replica->following.gap;

    switch (note->kind) {
    case NOTE_SEAL:
        copy_history_set_rounds(queue, (struct round_id){note->epoch, note->end},
                                history->committed);
        break;
    case NOTE_COMMITTED:
        copy_history_set_rounds(queue, history->reached,
                                (struct round_id){note->epoch, note->value});
        break;
    case NOTE_UNWITNESSED:
        gap->is_unwitnessed = true;
        if (note->lane == gap->lane_count && note->lane < replica_lane_count(replica))
            history_gap_add_end(gap, note->first);
        break;
    case NOTE_GAP:
        gap->after = (struct round_id){(uint32_t)note->first, note->end};
        gap->next_epoch = (uint32_t)note->value;
        copy_history_add_gap(queue, *gap);
        *gap = (struct history_gap){0};
        break;
    default:
        copy_history_forget(queue);
        break;
    }
}
