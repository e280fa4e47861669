/* SPDX-License-Identifier: Apache-2.0 */
/* Browsing a stream. Positions are offsets. A cursor reads the records, so no consumer appears and no delivery is counted. */
#include "broker/control/browse.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "core/queue/model/extension.h"
#include "core/stream/cursor.h"
#include "core/stream/stream.h"
#include "core/stream/unpack.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 30000U
#define POLL_MS 1U

/* While its cursor is open, the call is an extension of the stream, whose end then closes the cursor. So the calls for one
 * stream take turns. Owner: who asked or, after a timeout, the call. */
struct stream_call {
    struct call call;
    struct queue_extension extension;
    struct tape_cursor cursor; /* without a stream while it is closed */
    struct timer poll;
    struct shard *shard;
    struct queue_ref queue;
    uint64_t offset;
    uint64_t end; /* behind the last committed record */
    uint64_t body_max;
    uint64_t bytes;
    struct browsed_message *batch;
    uint32_t count;
};

static void free_call(struct call *call)
{
    struct stream_call *ask = CONTAINER_OF(call, struct stream_call, call);

    for (uint32_t i = 0; i < ask->count; i++)
        mem_free(ask->batch[i].copy);
    mem_free(ask->batch);
    mem_free(ask);
}

/* ---- on the stream's shard ---- */

static void close_cursor(struct queue *queue)
{
    struct stream_call *ask =
        CONTAINER_OF(queue_find_extension(queue, close_cursor), struct stream_call, extension);

    queue_remove_extension(queue, &ask->extension);
    tape_cursor_close(&ask->cursor);
    ask->cursor.stream = NULL;
}

/* Returns false while it is another call's turn. */
static bool open_cursor(struct stream_call *ask, struct queue *queue)
{
    if (ask->cursor.stream)
        return true;
    if (queue_find_extension(queue, close_cursor))
        return false;
    queue_add_extension(queue, &ask->extension, close_cursor);
    ask->cursor.stream = CONTAINER_OF(queue, struct stream_queue, queue);
    ask->end = ask->cursor.stream->tape.committed.offset;
    tape_cursor_seek(&ask->cursor, SEEK_OFFSET, MIN(ask->offset, ask->end));
    return true;
}

static bool copy_record(void *context, struct message *message, uint64_t offset)
{
    struct stream_call *ask = context;
    struct message_copy *copy =
        message_copy_new(message_whole_image(message), message->names_len, ask->body_max);
    uint32_t part = 0;

    while (copy->room > 0 && message_copy_part(copy, message, part))
        part++;
    ask->batch[ask->count++] = (struct browsed_message){.place = {0, offset}, .copy = copy};
    ask->bytes += copy->properties.len + copy->body.len;
    return ask->count < BROWSE_BATCH && ask->bytes < BROWSE_BYTES;
}

/* Returns ERR_AGAIN if the batch is not complete yet. */
static int fill_batch(struct stream_call *ask, struct queue *queue)
{
    uint64_t limit = ask->cursor.stream->tape.committed.position;

    while (ask->offset < ask->end && ask->cursor.position < limit) {
        const uint8_t *chunk = NULL;
        enum tape_answer answer = tape_cursor_peek(&ask->cursor, limit, &chunk);
        struct chunk_header header;

        if (answer == TAPE_UNREADABLE)
            return ask->count > 0 ? 0 : ERR_CORRUPT;
        if (answer == TAPE_WAIT)
            return ERR_AGAIN;
        header = chunk_header_read(chunk);
        if (header.type == CHUNK_ENTRIES &&
            !stream_unpack_from(queue, chunk, &ask->offset, copy_record, ask))
            return 0;
        ask->cursor.position += chunk_bytes(&header);
        if (!call_has_time(ask->shard))
            return ERR_AGAIN;
    }
    ask->offset = MAX(ask->offset, ask->end);
    return 0;
}

static void look(struct call *call, struct shard *shard)
{
    struct stream_call *ask = CONTAINER_OF(call, struct stream_call, call);
    struct queue *queue = queue_find(&broker_of(shard)->queues, ask->queue);
    int rc = ERR_NOT_FOUND;

    if (shard->stopping || call_is_given_up(call))
        rc = ERR_STOPPED;
    else if (queue && queue->state == QUEUE_LIVE)
        rc = open_cursor(ask, queue) ? fill_batch(ask, queue) : ERR_AGAIN;
    if (rc == ERR_AGAIN) {
        timer_start(&shard->timers, &ask->poll, shard->now_ms + POLL_MS);
        return;
    }
    if (ask->cursor.stream)
        close_cursor(&ask->cursor.stream->queue);
    call_end(call, rc);
}

static void on_poll(struct timer *timer)
{
    struct stream_call *ask = CONTAINER_OF(timer, struct stream_call, poll);

    call_go_on(&ask->call, ask->shard, look);
}

/* ---- the thread that browses ---- */

int browse_stream_next(struct browsing *browsing)
{
    struct stream_call *ask = mem_alloc_zero(sizeof *ask);
    int rc;

    ask->call.ended = free_call;
    ask->shard = browsing->node->shards->shards[browsing->queue.shard];
    ask->queue = browsing->queue;
    ask->offset = browsing->next.position;
    ask->body_max = browsing->body_max;
    ask->batch = mem_alloc_zero(BROWSE_BATCH * sizeof *ask->batch);
    timer_init(&ask->poll, on_poll);
    rc = call_wait(&ask->call, ask->shard, look, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc;
    if (browsing->is_bounded && !browsing->ends) {
        browsing->ends = mem_alloc_zero(QUEUE_LANES_MAX * sizeof *browsing->ends);
        browsing->ends[0] = ask->end;
    }
    browsing->batch = ask->batch;
    browsing->count = ask->count;
    browsing->next = (struct queue_place){0, ask->offset};
    browsing->is_over =
        ask->offset >= (browsing->ends ? MIN(browsing->ends[0], ask->end) : ask->end);
    mem_free(ask);
    return rc;
}
