/* SPDX-License-Identifier: Apache-2.0 */
/* The copies of a stream: what leader and follower do with a tape in place of lanes. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/image.h"

/* Groups, elections, rounds and acknowledgements are those of a quorum queue. The notes mean this:
 *
 *     SPAN   [first, end) are the positions of the term `value`
 *     HAS    I cannot cut before `end`, which is committed
 *     CUT    forget the chunks from position `first` on
 *     DROP   forget everything, and begin at position `first`
 *     ADD    the chunk at position `first`; in TRACKING_LANE, a trailer with what earlier chunks have tracked
 *     MARK   the chunks before `first` are committed
 *
 * Each copy has its own files, and applies retention by itself. */
#define TRACKING_LANE 1U
/* A feed waits this long before it retries a chunk that cannot be read. */
#define UNREADABLE_MS 10000U
/* Consumers leave a replica that is out of sync and has received nothing for this long. After a mere pause of its node,
 * replication resumes sooner. */
#define STANDSTILL_MS 5000U
#define STANDSTILL_LOOK_MS 1000U

/* ---- the leader compares ---- */

static uint64_t term_end(const struct tape *tape, uint32_t i)
{
    return i + 1 < tape->terms.count ? tape_term(tape, i + 1)->position : tape->end.position;
}

/* Rule 11. */
static uint64_t common_in_term(const struct tape *tape, const struct replica_note *span)
{
    for (uint32_t i = tape->terms.count; i-- > 0;)
        if (tape_term(tape, i)->term == span->value)
            return MIN(span->end, term_end(tape, i));
    return 0;
}

uint64_t stream_copy_common(const struct feed *feed)
{
    uint64_t common = 0;

    for (uint32_t i = 0; i < feed->answer.count; i++) {
        const struct replica_note *note = RING_AT(&feed->answer, struct replica_note, i);
        if (note->kind == NOTE_SPAN)
            common = MAX(common, common_in_term(&stream_of(feed->replica->queue)->tape, note));
    }
    return common;
}

uint64_t stream_copy_end_of_epoch(const struct stream_queue *stream, uint32_t epoch)
{
    const struct tape *tape = &stream->tape;

    for (uint32_t i = 0; i < tape->terms.count; i++)
        if (epoch_of_term(tape_term(tape, i)->term) > epoch)
            return tape_term(tape, i)->position;
    return tape->end.position;
}

static void send_bytes(struct feed *feed, struct replica_note note, struct str bytes)
{
    struct queue_host *host = feed->replica->host->queues;
    struct message message =
        image_new(host->shard, &host->descriptors,
                  &(struct message_draft){.properties = NO_PROPERTIES, .body = bytes});

    feed_send_message(feed, note, &message);
    message_unref(host->shard, &host->descriptors, &message);
}

static void send_tracking(void *feed, struct str trailer)
{
    send_bytes(feed, (struct replica_note){.lane = TRACKING_LANE}, trailer);
}

/* The member drops its copy. It gets the tracking first if retention may have removed the chunks that set it.
 * Old chunks then set some values back; they are right again when the member has caught up. Otherwise the chunks alone
 * bring the tracking, so that a member that never catches up has no publishing id of an entry that it lacks. */
static void start_afresh(struct feed *feed, const struct tape *tape)
{
    feed->cursor.position = tape_start(tape);
    feed_send(feed, (struct replica_note){.kind = NOTE_DROP, .first = tape_start(tape)});
    if (tape_start(tape) > 0)
        tracking_emit(&tape->stored_tracking, send_tracking, feed);
    feed_send_seal(feed);
}

bool stream_copy_match(struct feed *feed, const struct replica_note *state)
{
    struct stream_queue *stream = stream_of(feed->replica->queue);
    uint64_t least = tape_start(&stream->tape);
    uint64_t common = stream_copy_common(feed);
    bool can_go_on;

    for (uint32_t i = 0; i < feed->answer.count; i++) {
        const struct replica_note *note = RING_AT(&feed->answer, struct replica_note, i);
        if (note->kind == NOTE_HAS)
            least = MAX(least, note->end);
    }
    can_go_on = common >= least && !(state->flags & NOTE_MAY_HAVE_LOST);
    if (feed->is_needed && (!can_go_on || common < stream->tape.committed.position))
        return false;
    feed->cursor = (struct tape_cursor){.stream = stream, .position = common};
    if (can_go_on)
        feed_send(feed, (struct replica_note){.kind = NOTE_CUT, .first = common});
    else
        start_afresh(feed, &stream->tape);
    return true;
}

/* ---- the leader sends ---- */

/* Only a member that is not in sync needs chunks from files. So only such a one begins afresh, or waits for a repair. */
static bool send_chunk(struct feed *feed)
{
    struct tape_cursor *cursor = &feed->cursor;
    uint64_t position = cursor->position;
    const uint8_t *chunk = NULL;
    struct chunk_header header;
    enum tape_answer answer;

    /* A gap in a new copy would be permanent, and another copy in sync may have the chunk. */
    cursor->ignores_skipping = group_in_sync_count(&feed->replica->group) > 1;
    answer = tape_cursor_peek(cursor, cursor->stream->tape.end.position, &chunk);
    if (cursor->position != position) /* retention has overtaken it */
        start_afresh(feed, &cursor->stream->tape);
    if (answer == TAPE_UNREADABLE) {
        feed->resting_until_ms = host_now(feed->replica->host) + UNREADABLE_MS;
        replica_mark_dirty(feed->replica);
    }
    if (answer != TAPE_CHUNK)
        return false;
    header = chunk_header_read(chunk);
    send_bytes(feed, (struct replica_note){.first = cursor->position},
               str_of(chunk, chunk_bytes(&header)));
    cursor->position += chunk_bytes(&header);
    return true;
}

bool stream_copy_send(struct feed *feed, uint64_t *budget)
{
    if (host_now(feed->replica->host) < feed->resting_until_ms) {
        replica_look_in(feed->replica, LOOK_MS);
        return false;
    }
    for (; feed->cursor.position < feed->lanes[0].goal; --*budget)
        if (*budget == 0 || !feed_has_room(feed) || !send_chunk(feed))
            return false;
    return true;
}

void stream_copy_send_mark(struct feed *feed)
{
    uint64_t mark = MIN(feed->cursor.stream->tape.committed.position, feed->cursor.position);

    if (mark > feed->lanes[0].mark)
        feed_send(feed, (struct replica_note){.kind = NOTE_MARK, .first = mark});
    feed->lanes[0].mark = mark;
}

/* ---- the follower ---- */

void stream_copy_describe(struct replica *replica)
{
    const struct tape *tape = &stream_of(replica->queue)->tape;

    for (uint32_t i = 0; i < tape->terms.count; i++)
        follower_answer(replica, (struct replica_note){.kind = NOTE_SPAN,
                                                       .first = tape_term(tape, i)->position,
                                                       .end = term_end(tape, i),
                                                       .value = tape_term(tape, i)->term});
    follower_answer(replica, (struct replica_note){.kind = NOTE_HAS,
                                                   .first = tape_start(tape),
                                                   .end = tape->committed.position});
}

static bool add_chunk(struct tape *tape, const struct message *message)
{
    struct fresh_chunk *chunk = fresh_chunk_new(message->body_bytes);
    struct str bytes = body_copy(message, chunk->data);
    bool fits =
        chunk_claimed_bytes(bytes) == bytes.len && chunk_is_whole(bytes, tape->end.position);

    if (fits)
        tape_append(tape, chunk);
    else
        fresh_chunk_unref(chunk);
    return fits;
}

static bool add_tracking(struct tape *tape, const struct message *message)
{
    uint8_t trailer[TRACKING_EMIT_MAX];

    if (message->body_bytes > sizeof trailer || tape->fresh.count > 0)
        return false;
    tape_inherit(tape, body_copy(message, trailer));
    return true;
}

bool stream_copy_obey(struct stream_queue *stream, const struct replica_note *note,
                      const struct message *message)
{
    struct tape *tape = &stream->tape;

    switch (note->kind) {
    case NOTE_ADD:
        if (note->lane == TRACKING_LANE)
            return add_tracking(tape, message);
        return note->first == tape->end.position && add_chunk(tape, message);
    case NOTE_CUT:
        if (note->first < tape->end.position)
            stream_cut(stream, note->first); /* rule 7 */
        return note->first == tape->end.position;
    case NOTE_DROP:
        stream_reset(stream, note->first);
        return true;
    case NOTE_MARK:
        stream_commit_to(stream, note->first);
        return true;
    default:
        return false;
    }
}

/* The cause may be a disk alarm, a disk that hangs, or a chunk that the leader cannot read. Without a leader in reach the
 * readers stay, because they would be cancelled elsewhere. */
void stream_copy_watch_readers(struct replica *replica)
{
    struct stream_queue *stream = stream_of(replica->queue);
    struct replica_host *host = replica->host;
    uint64_t position = stream->tape.committed.position;

    if (stream->queue.consumer_count == 0 || replica->group.leader == host->node ||
        group_copy_of(&replica->group, host->node) != 0) {
        replica->standstill.since_ms = 0;
        return;
    }
    if (replica->standstill.since_ms == 0 || replica->standstill.position != position ||
        replica_host_misses(host, replica->group.leader)) {
        replica->standstill.position = position;
        replica->standstill.since_ms = host_now(host);
    } else if (host_now(host) >= replica->standstill.since_ms + STANDSTILL_MS) {
        stream_evict_idle_readers(stream);
    }
    replica_look_in(replica, STANDSTILL_LOOK_MS);
}

void stream_copy_discard(struct stream_queue *stream)
{
    if (stream->tape.end.position > 0 || stream->queue.consumer_count > 0)
        stream_reset(stream, 0);
}

void stream_copy_claim(const struct stream_queue *stream, struct group_claim *claim)
{
    const struct tape *tape = &stream->tape;

    if (tape->terms.count == 0)
        return;
    claim->term = tape_term(tape, tape->terms.count - 1)->term;
    claim->end = tape->end.position;
}
