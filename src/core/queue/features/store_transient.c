/* SPDX-License-Identifier: Apache-2.0 */
/* Replay can only append to a queue, so no command can add a message at an old position. Instead each transient message gets a
 * BODY record, and is persistent in memory from then on. The next checkpoint lists it like any other message. A crash before
 * that checkpoint loses only messages that were transient.
 *
 * Their ids follow in a second checkpoint. An id that was stored before its message could outlive that in a crash, and
 * would keep out its repetition. */
#include "core/queue/features/store_transient.h"

#include "base/mem.h"
#include "core/queue/classic/classic.h"
#include "core/queue/lane/keys.h"
#include "core/queue/lane/records.h"
#include "core/queue/model/extension.h"
#include "core/queue/paging/load.h"
#include "storage/log/pin.h"
#include "storage/log/room.h"

#define ABANDONED_MS 60000U
#define STEP_MS 1U
#define WAIT_MS 100U
/* One step reads or writes at most so many chunks, and about so many bytes. */
#define STEP_CHUNKS 32U
#define STEP_BYTES (2U * 1024U * 1024U)
/* The work waits for the disk after so many bytes. */
#define UNSYNCED_BYTES_MAX (4U * 1024U * 1024U)
/* A message that is not in memory after so many requests cannot be read. */
#define REQUESTS_MAX 16U

/* Owner: the queue. Freed by: free_storing. */
struct storing {
    struct queue_extension extension;
    struct queue *queue;
    struct timer timer;
    uint64_t asked_ms;
    uint32_t lane;     /* the earlier lanes are done */
    uint64_t position; /* and so are the earlier messages of this lane */
    uint32_t requests; /* for the message at `position` */
    uint64_t unsynced_bytes;
    lsn_t awaited_lsn;
    bool has_seen_messages;
    bool has_skipped; /* an unreadable message, whose id must not be stored */
    bool is_written;
    bool has_marked_ids;
    uint64_t checkpoint; /* the first one that has all that is written; 0: none is awaited */
};

/* ---- messages ---- */

/* A checkpoint leaves out a lane that never had a command. */
static void ensure_command(struct lane *lane)
{
    struct queue_identity identity = identity_of(lane);

    if (lane->sequence == 0)
        (void)stage_settle(lane->host->stage, &identity, RECORD_SETTLE, 0, 0);
}

static void store_last_value_key(const struct lane *lane, uint64_t position)
{
    struct lane_key *key = lane_value_at(lane, position);

    if (key)
        key->flags |= LANE_KEY_PERSISTENT;
}

static void store_message(struct lane *lane, uint64_t position, struct message *message)
{
    struct queue_host *host = lane->host;
    struct entry_chunk *chunk = entry_chunk_of(&lane->entries, position);

    ensure_command(lane);
    note_spilled_gone(lane, position);
    lane_disown_page(lane, chunk);
    chunk->spilled_page = 0;
    if (message->flags & MESSAGE_CHAINED) /* Its chunks may be the spill's, or another queue's. */
        message_separate(host->shard, &host->descriptors, message);
    message->flags |= MESSAGE_PERSISTENT;
    entries_set_body(&lane->entries, &host->store, position, stage_own_body(host->stage, message));
    store_last_value_key(lane, position);
    lane->queue->stats.disk_writes++;
}

/* Stores the messages from `position` to the end of its chunk, and adds their size to `*bytes`. Returns the position of the
 * first one that is not in memory, or else the end. */
static uint64_t store_chunk(struct lane *lane, uint64_t position, uint64_t *bytes)
{
    const struct entry_page *page = entries_page(&lane->entries, position);
    uint64_t end = MIN(chunk_end(position), lane->entries.tail);

    if (page) {
        struct entry_bits transient = bits_without(&page->live, &page->kept);
        uint32_t index = (uint32_t)(position % ENTRIES_PER_CHUNK);

        return position - index + bits_next(&transient, index);
    }
    for (; position < end; position++) {
        struct message *message = entries_at(&lane->entries, position);

        if (!message || body_is_in_log(entries_body(&lane->entries, position)))
            continue;
        if (message->flags & MESSAGE_OUT)
            break;
        store_message(lane, position, message);
        *bytes += entry_bytes(message);
    }
    return position;
}

/* Returns about how many bytes are on their way. An unreadable message is skipped: its load has reported it. */
static uint64_t request_message(struct storing *storing, struct lane *lane, uint64_t position)
{
    const struct entry_chunk *chunk = entries_chunk(&lane->entries, position);

    if (lane_load_from(lane, position) && position == storing->position &&
        ++storing->requests > REQUESTS_MAX) {
        storing->position = chunk ? position + 1 : chunk_end(position);
        storing->has_skipped = true;
        storing->requests = 0;
    }
    return chunk ? chunk->out_bytes : 0;
}

/* Works on several chunks at once, so that their reads overlap. Returns true when the lane is done. */
static bool step_in_lane(struct storing *storing, struct lane *lane)
{
    const struct entries *entries = &lane->entries;
    uint64_t position = entries_next_live(entries, storing->position);
    bool is_waiting = false;
    uint64_t requested = 0;
    uint64_t written = 0;

    lane_write_deferred(lane, UINT64_MAX);
    lane->storing_from = position / ENTRIES_PER_CHUNK;
    for (uint32_t i = 0;
         i < STEP_CHUNKS && position < entries->tail && requested + written < STEP_BYTES; i++) {
        uint64_t reached = store_chunk(lane, position, &written);

        storing->has_seen_messages = true;
        if (!is_waiting && reached != storing->position) {
            storing->position = reached;
            storing->requests = 0;
        }
        if (reached < MIN(chunk_end(position), entries->tail)) {
            is_waiting = true;
            lane->storing_to = position / ENTRIES_PER_CHUNK + 1;
            requested += request_message(storing, lane, reached);
        }
        position = entries_next_live(entries, chunk_end(position));
    }
    storing->unsynced_bytes += written;
    if (!is_waiting)
        lane->storing_to = 0;
    return !is_waiting && position >= entries->tail;
}

/* ---- ids ---- */

/* Makes the lane's ids persistent. Returns whether any was transient. */
static bool mark_ids_in(struct lane *lane)
{
    bool has_marked = false;

    for (struct lane_key *id = lane_next_id(lane, 0); id;
         id = key_table_after(&lane->keys->tables[LANE_KEY_ID], id)) {
        if (id->flags & LANE_KEY_PERSISTENT)
            continue;
        id->flags |= LANE_KEY_PERSISTENT | LANE_KEY_CONVERTED;
        has_marked = true;
    }
    return has_marked;
}

static void mark_ids(struct storing *storing)
{
    struct lane *lane;

    storing->has_marked_ids = true;
    for (uint32_t i = 0; !storing->has_skipped && (lane = queue_lane(storing->queue, i)); i++) {
        if (!mark_ids_in(lane))
            continue;
        ensure_command(lane);
        storing->checkpoint = log_ask_for_checkpoint(lane->host->stage->stream->log);
    }
}

/* ---- steps ---- */

static void write_some(struct storing *storing)
{
    struct stage *stage = storing->queue->host->stage;
    struct lane *lane;

    while ((lane = queue_lane(storing->queue, storing->lane))) {
        if (storing->unsynced_bytes >= UNSYNCED_BYTES_MAX) {
            storing->awaited_lsn = stage_all(stage);
            storing->unsynced_bytes = 0;
        }
        if (log_durable(stage->stream) < storing->awaited_lsn || !step_in_lane(storing, lane))
            return;
        storing->lane++;
        storing->position = 0;
        storing->requests = 0;
    }
    storing->is_written = true;
    if (storing->has_seen_messages)
        storing->checkpoint = log_ask_for_checkpoint(stage->stream->log);
}

static bool has_checkpoint(const struct storing *storing)
{
    return storing->is_written &&
           log_has_checkpoint(storing->queue->host->stage->stream->log, storing->checkpoint);
}

static bool is_done(const struct storing *storing)
{
    return storing->has_marked_ids && has_checkpoint(storing);
}

/* Returns the time until the next step. */
static uint64_t step(struct storing *storing)
{
    struct log *log = storing->queue->host->stage->stream->log;

    if (!storing->is_written) {
        if (log_is_short_of_room(log))
            return WAIT_MS;
        write_some(storing);
    } else if (!has_checkpoint(storing)) {
        (void)log_ask_for_checkpoint(log); /* The last one may have failed. */
    }
    if (!storing->has_marked_ids && has_checkpoint(storing))
        mark_ids(storing);
    if (is_done(storing))
        return ABANDONED_MS;
    return storing->is_written ? WAIT_MS : STEP_MS;
}

static void on_timer(struct timer *timer)
{
    struct storing *storing = CONTAINER_OF(timer, struct storing, timer);
    struct queue *queue = storing->queue;
    struct shard *shard = queue->host->shard;
    bool is_over = queue->ref.type == QUEUE_QUORUM
                       ? is_done(storing)
                       : shard->now_ms >= storing->asked_ms + ABANDONED_MS;

    if (is_over || queue->state == QUEUE_DELETING || shard->stopping)
        queue_stop_storing(queue);
    else
        timer_start(&shard->timers, timer, shard->now_ms + step(storing));
}

/* ---- life ---- */

static void free_storing(struct queue *queue);

static struct storing *find_storing(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, free_storing);

    return extension ? CONTAINER_OF(extension, struct storing, extension) : NULL;
}

static void free_storing(struct queue *queue)
{
    struct storing *storing = find_storing(queue);
    struct lane *lane = queue_lane(queue, storing->lane);

    if (lane)
        lane->storing_to = 0;
    timer_stop(&queue->host->shard->timers, &storing->timer);
    queue_remove_extension(queue, &storing->extension);
    mem_free(storing);
}

static void set_converting(struct queue *queue, bool is_converting)
{
    struct classic_queue *classic = classic_of(queue);

    classic->is_converting = is_converting;
    classic_configure(queue, classic->policy, classic->observer);
}

bool queue_store_transient(struct queue *queue)
{
    struct shard *shard = queue->host->shard;
    struct storing *storing = find_storing(queue);

    if (!lane_has_log(queue_lane(queue, 0)))
        return true;
    if (!storing) {
        storing = mem_alloc_zero(sizeof *storing);
        storing->queue = queue;
        queue_add_extension(queue, &storing->extension, free_storing);
        set_converting(queue, true);
        timer_init(&storing->timer, on_timer);
    }
    timer_start(&shard->timers, &storing->timer, shard->now_ms + step(storing));
    storing->asked_ms = shard->now_ms;
    return is_done(storing);
}

bool queue_may_have_transient(const struct queue *queue)
{
    const struct storing *storing = find_storing(queue);

    return storing ? !is_done(storing) : queue->ref.type == QUEUE_CLASSIC;
}

void queue_stop_storing(struct queue *queue)
{
    if (!find_storing(queue))
        return;
    free_storing(queue);
    set_converting(queue, false);
}
