/* SPDX-License-Identifier: Apache-2.0 */
/* A feed sends one member the leader's messages, in their order and as fast as the member's disk takes them. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/image.h"
#include "core/queue/classic/classic.h"
#include "core/queue/features/past.h"
#include "core/queue/paging/load.h"

/* What a message counts for beside its bytes. */
#define MESSAGE_OVERHEAD 256U
/* A message that is not in memory after so many requests cannot be read. */
#define REQUESTS_MAX 16U

/* ---- notes ---- */

void feed_send(struct feed *feed, struct replica_note note)
{
    note.feed = feed->id;
    replica_send(feed->replica, feed->peer->node, note);
}

static void send_with_message(struct feed *feed, struct replica_note note, struct message *message)
{
    struct replica *replica = feed->replica;

    note.epoch = replica->epoch;
    note.feed = feed->id;
    note.queue = replica->queue->ref.incarnation;
    replica->host->events->send(replica->host, feed->peer->node, &note, message);
}

/* Annotations do not count towards the window: only the answer to a SEAL frees room there, and there may be none. */
static void send_annotations(struct feed *feed, const struct lane *lane, uint64_t position)
{
    const struct message_draft draft = {
        .properties = NO_PROPERTIES,
        .body = return_counts_annotations(lane->entries.returns, position)};
    struct replica_note note = {.kind = NOTE_ANNOTATE, .lane = (uint16_t)lane->number};
    struct message message;

    if (draft.body.len == 0 || position >= feed->lanes[lane->number].next)
        return;
    note.first = spans_sequence_of(&lane->spans, position);
    message = image_new(lane->host->shard, &lane->host->descriptors, &draft);
    send_with_message(feed, note, &message);
    message_unref(lane->host->shard, &lane->host->descriptors, &message);
}

/* Messages that it was not sent yet come as they are then, or not at all. */
void feed_send_edit(struct feed *feed, const struct lane *lane, const struct lane_edit *edit)
{
    static const uint8_t kinds[] = {
        [LANE_DROPPED] = NOTE_DROP, [LANE_RETURNED] = NOTE_RETURN, [LANE_HELD] = NOTE_HOLD};
    uint64_t end = MIN(edit->end, feed->lanes[lane->number].next);
    uint64_t past_ms = edit->kind == LANE_HELD ? MIN(edit->value, lane->host->shard->now_ms) : 0;

    if (edit->kind == LANE_ANNOTATED)
        send_annotations(feed, lane, edit->first);
    else if (edit->kind == LANE_OUTDATED)
        feed_send_outdated(feed, lane, edit->first, edit->end);
    else if (edit->first < end)
        feed_send(feed, (struct replica_note){.kind = kinds[edit->kind],
                                              .lane = (uint16_t)lane->number,
                                              .first = spans_sequence_of(&lane->spans, edit->first),
                                              .end = spans_sequence_of(&lane->spans, end),
                                              .value = edit->value - past_ms});
}

/* 0: the message is not held. */
static uint64_t held_until(const struct lane *lane, uint64_t position)
{
    const struct holds *holds = entries_holds(&lane->entries, position);
    uint32_t i = (uint32_t)(position % ENTRIES_PER_CHUNK);

    return holds && bits_has(&holds->held, i) ? holds_until(holds, i) : 0;
}

void feed_send_returns(struct feed *feed, const struct lane *lane, uint64_t position)
{
    uint32_t returns = return_counts_get(lane->entries.returns, position);
    uint64_t until_ms = held_until(lane, position);

    send_annotations(feed, lane, position);
    if (returns == 0)
        return;
    feed_send_edit(feed, lane, &(struct lane_edit){LANE_RETURNED, position, position + 1, returns});
    if (until_ms != 0)
        feed_send_edit(feed, lane,
                       &(struct lane_edit){LANE_HELD, position, position + 1, until_ms});
}

/* The delay goes before its message. Else a link that ends between the two would leave a message that is delivered early. */
static void send_delay(struct feed *feed, const struct lane *lane, uint64_t position)
{
    uint64_t until_ms = held_until(lane, position);
    uint64_t now_ms = host_now(feed->replica->host);

    if (until_ms > now_ms)
        feed_send(feed, (struct replica_note){.kind = NOTE_HOLD, .value = until_ms - now_ms});
}

void feed_send_message(struct feed *feed, struct replica_note note, struct message *message)
{
    uint64_t bytes = queue_out_bytes(message) + MESSAGE_OVERHEAD;

    note.kind = NOTE_ADD;
    send_with_message(feed, note, message);
    feed->sent_bytes += bytes;
    feed->peer->in_flight += bytes;
}

static void send_message(struct feed *feed, const struct lane *lane, uint64_t position,
                         struct message *message)
{
    const struct span *span = spans_at(&lane->spans, position);
    const struct replica_note note = {.lane = (uint16_t)lane->number,
                                      .first = span_sequence(span, position),
                                      .value = span->term};

    feed_announce_receipt(feed, lane, note.first);
    if (UNLIKELY(lane->held > 0))
        send_delay(feed, lane, position);
    feed_send_message(feed, note, message);
    feed->lanes[lane->number].next = position + 1;
    feed->requests = 0;
    if (UNLIKELY(lane->entries.returns != NULL))
        feed_send_returns(feed, lane, position);
}

/* ---- the window ---- */

/* Members that catch up get half of the window, so the others never wait for them. A feed that has sent little may exceed
 * it by half, because a queue with a burst takes all room that comes back. */
static uint64_t room_of(const struct feed *feed)
{
    uint64_t bytes = feed->peer->window.bytes;

    if (!feed->is_needed && !feed->has_caught_up)
        return bytes / 2;
    return feed->sent_bytes - feed->acked_bytes < bytes / 8 ? bytes + bytes / 2 : bytes;
}

bool feed_has_room(struct feed *feed)
{
    if (feed->peer->in_flight < room_of(feed))
        return true;
    if (!list_is_linked(&feed->waiting))
        list_push_back(&feed->peer->waiting, &feed->waiting);
    return false;
}

/* Those that have waited longest are looked at first. */
static void give_room_back(struct feed *feed, uint64_t acked_bytes)
{
    struct list *link;

    feed->peer->in_flight -= acked_bytes - feed->acked_bytes;
    feed->acked_bytes = acked_bytes;
    while ((link = list_pop_front(&feed->peer->waiting)))
        replica_mark_dirty(CONTAINER_OF(link, struct feed, waiting)->replica);
}

static bool owes_answer(const struct feed *feed)
{
    return feed->state == FEED_ASKED || feed->acked_round < feed->sent_round ||
           feed->acked_bytes < feed->sent_bytes;
}

uint64_t feed_stalled_ms(const struct feed *feed)
{
    uint64_t now_ms = host_now(feed->replica->host);

    if (owes_answer(feed))
        return now_ms - feed->progress_ms;
    return list_is_linked(&feed->waiting) ? now_ms - feed->peer->progress_ms : 0;
}

bool feed_is_fresh(const struct feed *feed)
{
    return feed->state == FEED_MATCHED &&
           host_now(feed->replica->host) < feed->peer->echo_ms + FRESH_MS;
}

/* ---- messages that it does not get ---- */

/* This is the only way to leave a hole in a copy, because a copy with a hole must have no round in its history. */
static void skip_to(struct feed *feed, struct feed_lane *at, uint64_t position)
{
    history_take_back(feed);
    at->next = at->missing_below = position;
    feed->has_caught_up = false;
    feed->requests = 0;
}

void feed_pass_over(struct feed *feed, const struct lane *lane)
{
    skip_to(feed, &feed->lanes[lane->number], lane->entries.tail);
}

bool feed_misses_messages(const struct feed *feed)
{
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(feed->replica->queue, i)); i++)
        if (feed->lanes[i].missing_below > 0 &&
            lane_next_current(lane, 0) < feed->lanes[i].missing_below)
            return true;
    return false;
}

/* A copy in sync must have every message, so it leaves the set before one is passed over. */
static COLD void skip_unreadable(struct feed *feed, struct feed_lane *at)
{
    log_warn_rarely("cannot read a message to send it to a replica, which stays out of sync until "
                    "that message is gone. Check the disk",
                    QUEUE_FORMAT, QUEUE_ARG(feed->replica));
    feed->requests = 0;
    replica_mark_dirty(feed->replica);
    if (feed->is_needed) {
        feed->state = FEED_UNFIT;
        return;
    }
    skip_to(feed, at, at->next + 1);
    feed->is_cancelled = true;
}

/* ---- sending ---- */

/* Moves to the lane's next message of this round. False: there is none. */
static inline bool find_next(struct feed *feed, const struct lane *lane)
{
    struct feed_lane *at = &feed->lanes[lane->number];

    return at->next < at->goal && (at->next = lane_next_current(lane, at->next)) < at->goal;
}

/* False: it waits for room, for the disk or for the next batch. */
static inline bool send_next(struct feed *feed, struct lane *lane, uint64_t *budget)
{
    struct feed_lane *at = &feed->lanes[lane->number];
    struct message *message = entries_at(&lane->entries, at->next);

    if (*budget == 0 || !feed_has_room(feed))
        return false;
    if (UNLIKELY(!message || (message->flags & MESSAGE_OUT))) {
        if (feed->requests > REQUESTS_MAX)
            skip_unreadable(feed, at);
        else if (lane_load_from(lane, at->next) || feed->requests == 0)
            feed->requests++;
        return false;
    }
    if (UNLIKELY(lane->keys != NULL)) {
        feed->requests = 0;
        if (!feed_pass_ids(feed, lane, at->next, budget) || *budget == 0)
            return false;
        feed_announce_keys(feed, lane, at->next);
    }
    send_message(feed, lane, at->next, message);
    --*budget;
    return true;
}

static HOT bool send_lane(struct feed *feed, struct lane *lane, uint64_t *budget)
{
    while (find_next(feed, lane))
        if (!send_next(feed, lane, budget))
            return false;
    if (UNLIKELY(lane->keys != NULL) &&
        !feed_pass_ids(feed, lane, feed->lanes[lane->number].goal, budget))
        return false;
    feed_pass_receipts(feed, lane, spans_sequence_of(&lane->spans, feed->lanes[lane->number].goal));
    return true;
}

/* A queue whose two priorities take turns also minds which message is older. A member learns that from the order in which
 * it gets them. */
static bool send_in_order_of_arrival(struct feed *feed, struct classic_queue *classic,
                                     uint64_t *budget)
{
    while (find_next(feed, classic->queue.lane_table[0]) &&
           find_next(feed, classic->queue.lane_table[1])) {
        const uint64_t positions[] = {feed->lanes[0].next, feed->lanes[1].next};
        if (!send_next(feed, weighted_older(classic, positions), budget))
            return false;
    }
    return true;
}

/* A feed that is behind aims at one round until it has sent that whole: else none would ever commit. */
static bool send_round(struct feed *feed, uint64_t *budget)
{
    struct queue *queue = feed->replica->queue;
    struct lane *lane;

    if (feed->goal_round == feed->sent_round) {
        feed->goal_round = feed->replica->round;
        feed->goal_recorded = feed->replica->leader->history.round;
        for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
            feed->lanes[i].goal = lane->entries.tail;
        if (stream_of(queue))
            feed->lanes[0].goal = stream_of(queue)->tape.end.position;
    }
    if (stream_of(queue) && !stream_copy_send(feed, budget))
        return false;
    if (!stream_of(queue) && classic_of(queue)->has_weights &&
        !send_in_order_of_arrival(feed, classic_of(queue), budget))
        return false;
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (!send_lane(feed, lane, budget))
            return false;
    feed->sent_round = feed->goal_round;
    feed->sent_recorded = feed->goal_recorded;
    feed->requests = 0;
    return true;
}

static uint8_t seal_flags(const struct feed *feed)
{
    const struct replica *replica = feed->replica;

    return (feed->has_caught_up && !replica->is_newcomer ? NOTE_IS_WHOLE : 0) |
           (replica->copy.awaits_claims ? NOTE_AWAITS_CLAIMS : 0) |
           (replica->had_consumer ? NOTE_HAD_CONSUMER : 0) |
           (feed->sent_recorded != 0 && !feed_misses_messages(feed) ? NOTE_HAS_ROUND : 0);
}

void feed_send_seal(struct feed *feed)
{
    const struct lane *lane;

    for (uint16_t i = 0; (lane = queue_lane(feed->replica->queue, i)); i++) {
        uint64_t mark = MIN(feed->replica->leader->paces[i].mark, feed->lanes[i].next);
        if (mark > feed->lanes[i].mark)
            feed_send(feed, (struct replica_note){.kind = NOTE_MARK,
                                                  .lane = i,
                                                  .first = spans_sequence_of(&lane->spans, mark)});
        feed->lanes[i].mark = mark;
    }
    history_send_committed(feed);
    feed_send(feed, (struct replica_note){.kind = NOTE_SEAL,
                                          .flags = seal_flags(feed),
                                          .first = feed->sent_bytes,
                                          .end = feed->sent_recorded,
                                          .value = feed->sent_round});
}

/* Consumers of a quorum queue can free no disk space while it has no majority. */
static bool lacks_majority(const struct replica *replica)
{
    uint32_t online = 1;

    for (uint32_t i = 0; i < replica->leader->feed_count; i++) {
        const struct feed *feed = replica->leader->feeds[i];
        online += feed->is_needed && feed->peer->reach == REACH_UP;
    }
    return replica->queue->ref.type == QUEUE_QUORUM &&
           online < replica_majority(replica, &replica->group);
}

/* An alarm stops publishers, so a member that keeps up gets little more. One that catches up could get the whole queue. */
static bool waits_for_disk_space(const struct feed *feed)
{
    struct replica_host *host = feed->replica->host;

    if (!host->events->has_disk_alarm(host, feed->peer->node) || lacks_majority(feed->replica))
        return false;
    if (replica_count_messages(feed->replica) > 0)
        log_warn_rarely(
            "a replica is paused by the disk alarm; it catches up when the alarm clears",
            QUEUE_FORMAT, QUEUE_ARG(feed->replica));
    replica_look_in(feed->replica, LOOK_MS);
    return true;
}

/* A member that catches up gets one batch at a time. */
static uint64_t budget_of(const struct feed *feed)
{
    uint64_t now_ms = host_now(feed->replica->host);

    if (feed->is_needed || feed->has_caught_up)
        return UINT64_MAX;
    if (waits_for_disk_space(feed))
        return 0;
    if (now_ms < feed->next_batch_ms) {
        replica_look_in(feed->replica, feed->next_batch_ms - now_ms);
        return 0;
    }
    return feed->acked_bytes < feed->sent_bytes ? 0 : feed->replica->policy.sync_batch;
}

/* A mirror that gets only new messages is not slowed down. */
static void pause_after_batch(struct feed *feed, uint64_t bytes)
{
    uint64_t rate = feed->replica->policy.sync_bytes_per_s;

    if (rate != 0 && bytes > 0 && !feed->has_caught_up && !feed_misses_messages(feed))
        feed->next_batch_ms = host_now(feed->replica->host) + bytes * 1000 / rate;
}

static void send_news(struct feed *feed)
{
    uint64_t budget = budget_of(feed);
    uint64_t bytes_before = feed->sent_bytes;
    uint64_t before = feed->sent_round + feed->sent_bytes + feed->has_caught_up;
    bool owed_answer = owes_answer(feed);

    if (feed->peer->in_flight == 0)
        feed->peer->progress_ms = host_now(feed->replica->host);
    while (feed->sent_round < feed->replica->round && send_round(feed, &budget))
        ;
    if (!feed->has_caught_up && feed->sent_round == feed->replica->round)
        feed->has_caught_up = !feed_misses_messages(feed);
    if (before == feed->sent_round + feed->sent_bytes + feed->has_caught_up)
        return;
    if (!owed_answer)
        feed->progress_ms = host_now(feed->replica->host);
    pause_after_batch(feed, feed->sent_bytes - bytes_before);
    feed_send_seal(feed);
}

/* ---- life ---- */

/* A node that does not know the queue yet ignores a HELLO. So it is sent again when a later BEAT was answered. */
static void greet(struct feed *feed)
{
    struct replica *replica = feed->replica;

    replica_look_in(replica, LOOK_MS);
    if (feed->state == FEED_DOWN) {
        feed->state = FEED_ASKED;
        feed->id = ++replica->last_feed;
        feed->progress_ms = host_now(replica->host);
    } else if (feed->peer->echo_ms <= feed->greeted_ms) {
        return;
    }
    feed->greeted_ms = host_now(replica->host);
    feed_send(feed, (struct replica_note){.kind = NOTE_HELLO,
                                          .flags = NOTE_KNOWS_HISTORY,
                                          .value = replica->group.revision});
}

static bool must_sync_now(const struct feed *feed)
{
    return !feed->has_caught_up && !feed->is_cancelled &&
           (feed->may_sync || feed->replica->policy.syncs_by_itself) && feed_misses_messages(feed);
}

void feed_look(struct feed *feed)
{
    if (feed->state == FEED_MATCHED && must_sync_now(feed))
        feed_reset(feed);
    if (feed->state == FEED_MATCHED)
        send_news(feed);
    else if (feed->state < FEED_MATCHED && feed->peer->reach == REACH_UP)
        greet(feed);
    if (feed->cursor.stream)
        stream_copy_send_mark(feed);
}

static void on_ack(struct feed *feed, const struct replica_note *note)
{
    if (note->value > feed->sent_round || note->first > feed->sent_bytes ||
        note->first < feed->acked_bytes)
        return;
    feed->acked_round = MAX(feed->acked_round, note->value);
    feed->progress_ms = feed->peer->progress_ms = host_now(feed->replica->host);
    feed->may_sync &= !feed->is_needed;
    feed->knows_whole |= (note->flags & NOTE_IS_WHOLE) != 0;
    feed->has_recorded = (note->flags & NOTE_HAS_ROUND) != 0;
    window_note_ack(feed->peer, note->first - feed->acked_bytes, feed->progress_ms);
    give_room_back(feed, note->first);
}

void feed_forget_answer(struct feed *feed)
{
    mem_free(feed->answer.items);
    feed->answer = (struct ring){0};
}

void feed_receive(struct feed *feed, const struct replica_note *note)
{
    if (feed->state == FEED_MATCHED && note->kind == NOTE_ACK) {
        on_ack(feed, note);
    } else if (feed->state == FEED_ASKED && note->kind == NOTE_STATE) {
        survey_take_state(feed, note);
    } else if (feed->state == FEED_ASKED && note->kind == NOTE_ROUNDS) {
        history_take_answer(feed, note);
    } else if (feed->state == FEED_ASKED && note->kind != NOTE_ACK) {
        *RING_PUSH(&feed->answer, struct replica_note) = *note;
    }
    replica_mark_dirty(feed->replica);
}

static size_t lanes_size(const struct replica *replica)
{
    return replica_lane_count(replica) * sizeof(struct feed_lane);
}

void feed_reset(struct feed *feed)
{
    list_remove(&feed->waiting);
    give_room_back(feed, feed->sent_bytes);
    if (feed->cursor.stream)
        tape_cursor_close(&feed->cursor);
    feed_forget_answer(feed);
    *feed = (struct feed){.replica = feed->replica,
                          .peer = feed->peer,
                          .lanes = feed->lanes,
                          .is_needed = feed->is_needed,
                          .may_sync = feed->may_sync,
                          .is_unchecked = feed->is_unchecked};
    memset(feed->lanes, 0, lanes_size(feed->replica));
    list_init(&feed->waiting);
}

/* What is published while the member is greeted is no older than the member. */
struct feed *feed_new(struct replica *replica, uint32_t node)
{
    struct feed *feed = mem_alloc_zero(sizeof *feed);

    feed->replica = replica;
    feed->lanes = mem_alloc_zero(lanes_size(replica));
    feed->peer = host_peer(replica->host, node);
    feed->may_sync = feed->peer->reach == REACH_UP &&
                     (replica->leader->is_new || replica_count_messages(replica) == 0);
    list_init(&feed->waiting);
    return feed;
}

void feed_free(struct feed *feed)
{
    feed_reset(feed);
    mem_free(feed->lanes);
    mem_free(feed);
}
