/* SPDX-License-Identifier: Apache-2.0 */
/* A follower has messages that its leader never had and that may be committed, as when the leader's disk went back in time. Before
 * they are cut off, the follower passes them to the host in batches, and the host puts them into another queue (rule 32).
 *
 * The copy does not change until all of them are safe. So a crash loses nothing; the rescue then starts over, and makes duplicates. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/queue/features/past.h"
#include "core/queue/paging/load.h"
#include "core/stream/unpack.h"

#define BATCH_MESSAGES 1024U
#define BATCH_BYTES (4U * 1024U * 1024U)
#define POLL_MS 10U
/* A batch that was refused is tried again after this time. */
#define RETRY_MS 2000U
/* A message that is not in memory after so many requests cannot be read. */
#define REQUESTS_MAX 16U

/* Owner: the replica. Freed by: rescue_cancel. */
struct rescue {
    uint32_t lanes_named; /* by NOTE_RESCUE; the work begins when all are */
    uint32_t lane;        /* the lanes before this one are done */
    uint32_t requests;
    uint32_t epoch; /* of the leader that has ordered it */
    enum rescue_cause cause;
    uint64_t next;  /* the position behind the open batch */
    uint32_t count; /* the messages of the open batch; 0: there is none */
    uint64_t bytes;
    uint64_t saved;
    uint64_t resting_until_ms;
    struct tape_cursor cursor; /* of a stream */
    uint64_t from[];           /* for each lane, the first position that is not safe yet */
};

/* ---- a batch ---- */

static void add_to_batch(void *context, struct message *message)
{
    struct replica *replica = context;

    replica->rescue->count++;
    replica->rescue->bytes += message->body_bytes;
    replica->host->events->rescue(replica, message);
}

static bool is_full(const struct rescue *rescue)
{
    return rescue->count >= BATCH_MESSAGES || rescue->bytes >= BATCH_BYTES;
}

static void report_unreadable(const struct replica *replica)
{
    log_error("committed messages cannot be read from the disk, so they are not rescued. Check the "
              "disk",
              QUEUE_FORMAT, QUEUE_ARG(replica));
}

/* Returns true when the end of the lane is reached. */
static bool read_lane(struct replica *replica, struct lane *lane)
{
    struct rescue *rescue = replica->rescue;

    while ((rescue->next = lane_next_current(lane, rescue->next)) < lane->entries.tail) {
        struct message *message = entries_at(&lane->entries, rescue->next);
        if (is_full(rescue))
            return false;
        if (message && !(message->flags & MESSAGE_OUT)) {
            add_to_batch(replica, message);
        } else if (rescue->requests > REQUESTS_MAX) {
            report_unreadable(replica);
        } else {
            rescue->requests += lane_load_from(lane, rescue->next) || rescue->requests == 0;
            return false;
        }
        rescue->requests = 0;
        rescue->next++;
    }
    return true;
}

static bool read_tape(struct replica *replica, struct stream_queue *stream)
{
    struct rescue *rescue = replica->rescue;
    enum tape_answer answer = TAPE_CHUNK;
    const uint8_t *chunk = NULL;

    rescue->cursor.stream = stream;
    rescue->cursor.position = rescue->next;
    while (!is_full(rescue) &&
           (answer = tape_cursor_peek(&rescue->cursor, stream->tape.end.position, &chunk)) ==
               TAPE_CHUNK)
        rescue->cursor.position +=
            stream_unpack_chunk(replica->queue, chunk, add_to_batch, replica);
    rescue->next = rescue->cursor.position;
    if (answer == TAPE_UNREADABLE && rescue->count == 0) {
        report_unreadable(replica);
        return true;
    }
    return rescue->next >= stream->tape.end.position;
}

void replica_rescued(struct replica *replica, bool is_safe)
{
    struct rescue *rescue = replica->rescue;

    if (!rescue || rescue->count == 0)
        return;
    if (is_safe) {
        rescue->from[rescue->lane] = rescue->next;
        rescue->saved += rescue->count;
        replica->host->rescued_messages += rescue->count;
    } else {
        rescue->resting_until_ms = host_now(replica->host) + RETRY_MS;
    }
    if (!is_safe && rescue->cursor.stream) {
        tape_cursor_close(&rescue->cursor);
        rescue->cursor = (struct tape_cursor){0};
    }
    rescue->count = 0;
    rescue->bytes = 0;
    replica_mark_dirty(replica);
}

bool rescue_reads(const struct rescue *rescue, const struct lane *lane, uint64_t number)
{
    return rescue->requests > 0 && rescue->lane == lane->number &&
           rescue->next / ENTRIES_PER_CHUNK == number;
}

/* ---- life ---- */

void rescue_take_order(struct replica *replica, const struct replica_note *note)
{
    uint32_t lanes = replica_lane_count(replica);
    const struct lane *lane = queue_lane(replica->queue, note->lane);
    struct rescue *rescue = replica->rescue;

    if (note->lane >= lanes || note->lane != (rescue ? rescue->lanes_named : 0))
        return;
    if (!rescue)
        rescue = replica->rescue = mem_alloc_zero(sizeof *rescue + lanes * sizeof *rescue->from);
    rescue->cause = (enum rescue_cause)MIN(note->value, (uint64_t)RESCUE_WIDE_GAP);
    rescue->epoch = note->epoch;
    rescue->from[rescue->lanes_named++] =
        lane ? lane_copy_position(lane, note->first) : note->first;
    replica_mark_dirty(replica);
}

/* New lanes are empty, so a rescue that is under way needs no order for them. */
void rescue_add_lanes(struct replica *replica, uint32_t first)
{
    uint32_t lanes = replica_lane_count(replica);
    struct rescue *rescue = replica->rescue;

    if (!rescue)
        return;
    rescue = replica->rescue = mem_resize(rescue, sizeof *rescue + lanes * sizeof *rescue->from);
    while (rescue->lanes_named >= first && rescue->lanes_named < lanes)
        rescue->from[rescue->lanes_named++] = 0;
}

bool rescue_is_under_way(const struct replica *replica)
{
    return replica->rescue && replica->rescue->lanes_named == replica_lane_count(replica);
}

void rescue_cancel(struct replica *replica)
{
    if (replica->rescue && replica->rescue->cursor.stream)
        tape_cursor_close(&replica->rescue->cursor);
    mem_free(replica->rescue);
    replica->rescue = NULL;
}

/* Without its commit point the copy is like any other that has too much. A leader that has come meanwhile may lack
 * more than the one that gave the order, so it must see the history. A commit point outside the gaps stays valid:
 * without it the copy would look like an old disk. */
static void finish(struct replica *replica)
{
    bool is_same_leader = replica->rescue->epoch == replica->epoch;
    enum rescue_cause cause = replica->rescue->cause;

    replica->host->events->rescued(replica, replica->rescue->saved, cause == RESCUE_COMMITTED);
    rescue_cancel(replica);
    if (is_same_leader)
        replica->following.rescued_epoch = replica->epoch;
    if (is_same_leader && cause != RESCUE_DOUBTFUL)
        copy_history_forget(replica->queue);
    (void)replica_sync_log(replica);
    if (replica->following.feed != 0)
        follower_describe(replica);
}

void rescue_look(struct replica *replica)
{
    struct rescue *rescue = replica->rescue;
    struct stream_queue *stream = stream_of(replica->queue);

    replica_look_in(replica, POLL_MS);
    if (rescue->count > 0 || host_now(replica->host) < rescue->resting_until_ms)
        return;
    for (; rescue->lane < rescue->lanes_named; rescue->lane++) {
        struct lane *lane = queue_lane(replica->queue, rescue->lane);
        bool is_read;
        rescue->next = rescue->from[rescue->lane];
        if (stream ? rescue->next >= stream->tape.end.position
                   : lane_next_current(lane, rescue->next) >= lane->entries.tail)
            continue;
        if (!replica->host->events->may_rescue(replica))
            return;
        is_read = stream ? read_tape(replica, stream) : read_lane(replica, lane);
        if (rescue->count > 0)
            return;
        rescue->from[rescue->lane] = rescue->next;
        if (!is_read)
            return;
    }
    finish(replica);
}
