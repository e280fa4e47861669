/* SPDX-License-Identifier: Apache-2.0 */
/* A follower tells its leader what it has, does what the leader says, and answers when that is on the disk. */
#include "cluster/replica/replica_internal.h"
#include "core/amqp10/annotate.h"
#include "core/image.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/features/alter.h"
#include "core/queue/features/store_transient.h"
#include "core/queue/lane/keys.h"

/* No leader counts that far. */
#define SEQUENCE_MAX LANE_REST

void follower_answer(struct replica *replica, struct replica_note note)
{
    note.feed = replica->following.feed;
    replica_send(replica, replica->following.peer->node, note);
}

static void cut_all(struct replica *replica)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(replica->queue, i)); i++)
        lane_copy_cut(lane, 0);
    if (stream_of(replica->queue))
        stream_copy_discard(stream_of(replica->queue));
}

/* A leader that knows a newer group has added this node again. */
void follower_discard(struct replica *replica)
{
    if (replica->group.revision < replica->following.revision)
        return;
    replica->following.feed = 0;
    replica->is_newcomer = true;
    replica->has_followed = false;
    rescue_cancel(replica);
    copy_history_forget(replica->queue);
    cut_all(replica);
}

/* ---- HELLO ---- */

/* The run that holds the message at position `timed` is cut behind it, so that its note can tell that message's time. */
static void describe_run(struct replica *replica, const struct lane *lane, struct sequence_run run,
                         uint64_t timed)
{
    struct replica_note note = {
        .kind = NOTE_HAS, .lane = (uint16_t)lane->number, .first = run.first, .end = run.end};
    uint64_t sequence = spans_sequence_of(&lane->spans, timed);

    if (timed < lane->entries.tail && sequence >= run.first && sequence < run.end) {
        note.end = sequence + 1;
        note.value = 1 + lane_copy_time_left_ms(lane, timed);
        follower_answer(replica, note);
        note.first = note.end;
        note.end = run.end;
        note.value = 0;
    }
    if (note.first < note.end)
        follower_answer(replica, note);
}

static void describe_lane(struct replica *replica, const struct lane *lane)
{
    uint64_t timed = replica->is_newcomer ? lane_copy_newest_timed(lane) : lane->entries.tail;
    uint16_t number = (uint16_t)lane->number;
    struct sequence_run run;
    uint64_t position = 0;

    for (uint32_t i = 0; i < lane->spans.count; i++) {
        const struct span *span = &lane->spans.items[i];
        follower_answer(replica, (struct replica_note){.kind = NOTE_SPAN,
                                                       .lane = number,
                                                       .first = span->first,
                                                       .end = span_end(span, lane->entries.tail),
                                                       .value = span->term});
    }
    while (lane_copy_next_run(lane, &position, &run))
        describe_run(replica, lane, run, timed);
}

/* A start loses transient messages, of which a quorum queue has none. */
static uint8_t state_flags(const struct replica *replica)
{
    uint8_t transient = queue_may_have_transient(replica->queue) ? NOTE_MAY_HAVE_TRANSIENT : 0;

    if (!replica->is_newcomer)
        return transient;
    return transient | NOTE_IS_NEWCOMER |
           (!replica_is_quorum(replica) || replica_was_damaged(replica) ? NOTE_MAY_HAVE_LOST : 0);
}

void follower_describe(struct replica *replica)
{
    uint8_t rescued = replica->following.rescued_epoch == replica->epoch ? NOTE_HAS_RESCUED : 0;
    uint8_t old = replica->may_be_old ? NOTE_MAY_BE_OLD : 0;
    const struct lane *lane;

    replica->following.messages = replica_count_messages(replica);
    history_describe(replica);
    for (uint32_t i = 0; (lane = queue_lane(replica->queue, i)); i++)
        describe_lane(replica, lane);
    if (stream_of(replica->queue))
        stream_copy_describe(replica);
    follower_answer(replica, (struct replica_note){.kind = NOTE_STATE,
                                                   .flags = state_flags(replica) |
                                                            NOTE_KNOWS_HISTORY | rescued | old,
                                                   .first = replica->queue->copy_id,
                                                   .value = replica->host->run});
}

/* Rule 6: it drops nothing yet. */
static void on_hello(struct replica *replica, struct replica_peer *peer,
                     const struct replica_note *note)
{
    struct lane *lane = queue_lane(replica->queue, 0);

    replica_accept_epoch(replica, note->epoch);
    if (replica->leader ||
        (replica->following.peer == peer && note->feed <= replica->following.feed))
        return;
    replica->epoch = note->epoch;
    replica->following.peer = peer;
    replica->following.feed = note->feed;
    replica->following.revision = note->value;
    replica->following.due_ms = 0;
    replica->following.announced = (struct receipt){0};
    replica->following.key_kinds = 0;
    history_forget_announced_gap(replica);
    undelivered_forget(replica);
    replica->following.asks_history = (note->flags & NOTE_KNOWS_HISTORY) != 0;
    replica_mark_dirty(replica);
    if (replica_name_copy(replica) && lane)
        lane_copy_begin_span(lane, 0, 0, lane->entries.tail);
    if (!OBEYS(replica, RULE_CUTASK))
        cut_all(replica);
    if (rescue_is_under_way(replica))
        return; /* it answers when that is over */
    rescue_cancel(replica);
    follower_describe(replica);
}

/* ---- what follows it ---- */

/* Rule 9: the answer waits for the disk. */
static void on_seal(struct replica *replica, const struct replica_note *note)
{
    struct replica_note ack = *note;
    lsn_t lsn;

    if (note->flags & NOTE_HAS_ROUND)
        history_obey(replica, note);
    else
        history_begin_empty(replica);
    lsn = replica_sync_log(replica);
    ack.kind = NOTE_ACK;
    host_send_when_durable(replica->host, replica->following.peer->node, &ack,
                           OBEYS(replica, RULE_SYNCACK) ? lsn : 0);
    if (!(note->flags & NOTE_AWAITS_CLAIMS))
        replica->delivered_epoch = replica->epoch; /* rule 43 */
    replica->has_followed = true;
    replica->had_consumer |= (note->flags & NOTE_HAD_CONSUMER) != 0;
    replica->election.tries = 0;
    if (note->flags & NOTE_IS_WHOLE)
        replica->is_newcomer = replica->may_be_old = false;
}

static void on_resign(struct replica *replica)
{
    replica->following.has_resigned = true;
    replica_mark_dirty(replica);
}

static void on_edit(struct lane *lane, enum lane_edit_kind kind, const struct replica_note *note,
                    uint64_t value)
{
    lane_copy_edit(lane, &(struct lane_edit){kind, lane_copy_position(lane, note->first),
                                             lane_copy_position(lane, note->end), value});
}

static void on_drop(struct lane *lane, const struct replica_note *note)
{
    if (LIKELY(!(note->flags & NOTE_IS_OUTDATED)))
        on_edit(lane, LANE_DROPPED, note, note->value);
    else if (lane_copy_position(lane, note->first) < lane_copy_position(lane, note->first + 1))
        lane_outdate_value(lane, lane_copy_position(lane, note->first));
}

static void on_hold(struct replica *replica, struct lane *lane, const struct replica_note *note)
{
    uint64_t until_ms = host_now(replica->host) + MIN(note->value, HOLD_MAX_MS);

    if (note->first == note->end)
        replica->following.due_ms = until_ms;
    else
        on_edit(lane, LANE_HELD, note, until_ms);
}

/* It answers no more, so the leader takes it out of the set in sync and asks again. */
static COLD void give_up_feed(struct replica *replica)
{
    log_warn(
        "the leader sent a change that does not match this replica; it will be synchronised again",
        QUEUE_FORMAT, QUEUE_ARG(replica));
    replica->following.feed = 0;
}

static bool on_add(struct replica *replica, struct lane *lane, const struct replica_note *note,
                   const struct message *message)
{
    if (note->first < lane_copy_end(lane) || note->first >= SEQUENCE_MAX) {
        give_up_feed(replica);
        return false;
    }
    lane_copy_add(lane, note->value, note->first, message, replica->following.due_ms);
    if (UNLIKELY(replica->following.key_kinds != 0))
        follower_take_keys(replica, lane);
    follower_take_receipt(replica, lane, note->first, message->flags & MESSAGE_PERSISTENT);
    replica->following.due_ms = 0;
    return true;
}

static COLD void on_annotate(struct replica *replica, struct lane *lane,
                             const struct replica_note *note, const struct message *message)
{
    uint64_t position = lane_copy_position(lane, note->first);
    uint8_t bytes[AMQP10_ANNOTATIONS_MAX];
    struct str annotations =
        message->body_bytes <= sizeof bytes ? body_copy(message, bytes) : STR("");

    if (!amqp10_annotations_are_valid(annotations))
        give_up_feed(replica);
    else if (position < lane_copy_position(lane, note->first + 1))
        lane_set_annotations(
            lane, position, annotations,
            replica->host->events->has_disk_alarm(replica->host, replica->host->node));
}

/* The drops before a CUT are of messages that were settled without this copy. */
static COLD void on_cut(struct replica *replica, struct lane *lane, const struct replica_note *note)
{
    if (replica_count_messages(replica) != replica->following.messages)
        replica_note_missed_acks(replica);
    lane_copy_cut(lane, note->first); /* rule 7 */
    replica->following.messages = replica_count_messages(replica);
    if (lane->keys && OBEYS(replica, RULE_STALEID)) { /* rule 61 */
        lane_forget_ids(lane, lane_copy_position(lane, note->value));
        lane_forget_transient_ids(lane, lane_copy_position(lane, note->end));
    }
    history_begin_empty(replica);
}

static void obey(struct replica *replica, struct lane *lane, const struct replica_note *note)
{
    switch (note->kind) {
    case NOTE_CUT:
        on_cut(replica, lane, note);
        break;
    case NOTE_DROP:
        on_drop(lane, note);
        break;
    case NOTE_RETURN:
        on_edit(lane, LANE_RETURNED, note, note->value);
        break;
    case NOTE_HOLD:
        on_hold(replica, lane, note);
        break;
    case NOTE_MARK:
        lane_copy_flag(lane, lane_copy_position(lane, note->first));
        break;
    case NOTE_UNDELIVERED:
        undelivered_receive(replica, note);
        break;
    case NOTE_KEY:
        follower_expect_key(replica, note);
        break;
    case NOTE_PASS_ID:
        if (!follower_take_passed_id(replica, lane, note))
            give_up_feed(replica);
        break;
    case NOTE_SENDER:
    case NOTE_NUMBERS:
    case NOTE_PASS:
        if (!follower_obey_receipt(replica, lane, note))
            give_up_feed(replica);
        break;
    }
}

/* Rule 50: the leader may learn of an alteration before this copy does. Returns NULL for a stream. */
static struct lane *lane_of_note(struct queue *queue, const struct replica_note *note)
{
    struct lane *lane = queue_lane(queue, note->lane);

    if (LIKELY(lane) || stream_of(queue) || note->lane > UINT8_MAX ||
        !OBEYS(replica_of(queue), RULE_ADDLANES))
        return lane;
    queue_add_lanes(queue, note->lane + 1U);
    return queue_lane(queue, note->lane);
}

/* Returns true when it has taken the reference of `message`. */
static bool follow(struct replica *replica, const struct replica_note *note,
                   struct message *message)
{
    struct stream_queue *stream = stream_of(replica->queue);
    struct lane *lane = lane_of_note(replica->queue, note);

    if (note->kind == NOTE_SEAL)
        on_seal(replica, note);
    else if (note->kind == NOTE_COMMITTED || note->kind == NOTE_FORGET || note->kind == NOTE_GAP ||
             note->kind == NOTE_UNWITNESSED)
        history_obey(replica, note);
    else if (note->kind == NOTE_RESCUE)
        rescue_take_order(replica, note);
    else if (note->kind == NOTE_RESIGN)
        on_resign(replica);
    else if (lane && note->kind == NOTE_ADD)
        return on_add(replica, lane, note, message);
    else if (lane && note->kind == NOTE_ANNOTATE)
        on_annotate(replica, lane, note, message);
    else if (lane)
        obey(replica, lane, note);
    else if (stream && !stream_copy_obey(stream, note, message))
        give_up_feed(replica);
    return false;
}

/* Rule 8: only the feed counts whose HELLO it has answered last. */
static bool is_followed(const struct replica *replica, const struct replica_peer *peer,
                        const struct replica_note *note)
{
    return peer == replica->following.peer && note->epoch == replica->epoch &&
           note->feed == replica->following.feed;
}

bool follower_receive(struct replica *replica, struct replica_peer *peer,
                      const struct replica_note *note, struct message *message)
{
    if (note->epoch < replica->epoch && OBEYS(replica, RULE_REFUSE)) { /* rule 3 */
        if (note->kind == NOTE_HELLO || note->kind == NOTE_SEAL)
            replica_send(replica, peer->node, (struct replica_note){.kind = NOTE_REFUSED});
    } else if (note->kind == NOTE_HELLO) {
        on_hello(replica, peer, note);
    } else if (is_followed(replica, peer, note)) {
        return follow(replica, note, message);
    }
    return false;
}
