/* SPDX-License-Identifier: Apache-2.0 */
/* Ids and last-value keys travel from the leader to a follower, which has each exactly when it has the sequence (rule 65).
 *
 * KEY only announces a key. The follower takes it with the next ADD, or with PASS_ID if the message is gone. */
#include "cluster/replica/replica_internal.h"
#include "core/queue/lane/keys.h"
#include "core/queue/lane/records.h"

/* An id without its message counts for so many bytes in the feed's window. */
#define PASSED_ID_BYTES 128U
/* The flags of a KEY note are those of its key, with the key's kind in the top bit. */
#define KIND_SHIFT 7U
static_assert(LANE_KEY_KINDS == 2, "one bit holds the kind");

/* ---- the leader ---- */

/* The clocks of nodes differ, so an id travels with its age. */
static void announce(struct feed *feed, const struct lane *lane, const struct lane_key *key)
{
    feed_send(feed,
              (struct replica_note){.kind = NOTE_KEY,
                                    .flags = (uint8_t)(key->flags | key->kind << KIND_SHIFT),
                                    .lane = (uint16_t)lane->number,
                                    .first = key->word[0],
                                    .end = key->word[1],
                                    .value = key->kind == LANE_KEY_ID ? lane_id_age_ms(lane, key)
                                                                      : (uint64_t)key->order});
}

void feed_announce_keys(struct feed *feed, const struct lane *lane, uint64_t position)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++) {
        const struct lane_key *key = key_table_at(&lane->keys->tables[kind], position);

        if (key)
            announce(feed, lane, key);
    }
}

void feed_send_outdated(struct feed *feed, const struct lane *lane, uint64_t first, uint64_t end)
{
    const struct key_table *table = &lane->keys->tables[LANE_KEY_LAST_VALUE];
    struct replica_note note = {
        .kind = NOTE_DROP, .flags = NOTE_IS_OUTDATED, .lane = (uint16_t)lane->number};

    end = MIN(end, feed->lanes[lane->number].next);
    for (const struct lane_key *key = key_table_from(table, first); key && key->position < end;
         key = key_table_after(table, key)) {
        if (!(key->flags & LANE_KEY_OUTDATED) || !lane_has_message(lane, key->position))
            continue;
        note.first = note.end = spans_sequence_of(&lane->spans, key->position);
        feed_send(feed, note);
    }
}

static void pass_id(struct feed *feed, const struct lane *lane, const struct lane_key *id)
{
    const struct span *span = spans_at(&lane->spans, id->position);
    uint64_t sequence = span ? span_sequence(span, id->position) : 0;

    BUG_ON(!span || sequence >= span->end, "an id of queue %.*s is in no span",
           STR_ARG(lane->queue->name));
    feed_announce_receipt(feed, lane, sequence);
    announce(feed, lane, id);
    feed_send(feed, (struct replica_note){.kind = NOTE_PASS_ID,
                                          .lane = (uint16_t)lane->number,
                                          .first = sequence,
                                          .value = span->term});
    feed->sent_bytes += PASSED_ID_BYTES;
    feed->peer->in_flight += PASSED_ID_BYTES;
}

bool feed_pass_ids(struct feed *feed, const struct lane *lane, uint64_t end, uint64_t *budget)
{
    const struct lane_key *id =
        lane_next_id(lane, lane_copy_position(lane, feed->lanes[lane->number].told));

    for (; id && id->position < end && OBEYS(feed->replica, RULE_PASSID);
         id = key_table_after(&lane->keys->tables[LANE_KEY_ID], id)) {
        if (*budget == 0 || !feed_has_room(feed))
            return false;
        pass_id(feed, lane, id);
        --*budget;
    }
    return true;
}

/* ---- the follower ---- */

void follower_expect_key(struct replica *replica, const struct replica_note *note)
{
    const uint8_t kind = note->flags >> KIND_SHIFT;
    const uint64_t value = MIN(note->value, (uint64_t)LANE_REST);

    replica->following.keys[kind] = (struct lane_key){
        .word = {note->first | 1, note->end},
        .order = (int64_t)(kind == LANE_KEY_ID ? host_now(replica->host) - value : value),
        .kind = kind,
        .flags = note->flags & (LANE_KEY_PERSISTENT | LANE_KEY_REPLACES | LANE_KEY_CONVERTED |
                                LANE_KEY_OUTDATED)};
    replica->following.key_kinds |= (uint8_t)(1U << kind);
}

void follower_take_keys(struct replica *replica, struct lane *lane)
{
    for (uint32_t kind = 0; kind < LANE_KEY_KINDS; kind++) {
        if (!(replica->following.key_kinds >> kind & 1))
            continue;
        replica->following.keys[kind].position = lane->entries.tail - 1;
        (void)lane_add_key(lane, &replica->following.keys[kind]);
    }
    replica->following.key_kinds = 0;
}

bool follower_take_passed_id(struct replica *replica, struct lane *lane,
                             const struct replica_note *note)
{
    bool is_persistent = replica->following.keys[LANE_KEY_ID].flags & LANE_KEY_PERSISTENT;

    if (replica->following.key_kinds != 1U << LANE_KEY_ID || note->first < lane_copy_end(lane) ||
        note->first >= LANE_REST)
        return false;
    /* The span must begin at the sequence, and the lane must end behind it. */
    lane_copy_skip(lane, note->value, note->first);
    lane_copy_skip(lane, note->value, note->first + 1);
    if (is_persistent && lane_has_log(lane))
        stage_reserve_small(lane->host->stage, RECORDS_AFTER_MESSAGE);
    follower_take_keys(replica, lane);
    follower_take_receipt(replica, lane, note->first, is_persistent);
    return true;
}
