/* SPDX-License-Identifier: Apache-2.0 */
/* The deliveries stand in a small ring, which is searched from end to end. */
#include "core/stream/sharing.h"

#include "base/mem.h"

/* Of STREAM_DELIVERY_BYTES each. Readers that began together drift apart by the time slices of their clients. With 32,
 * ten of them read a stream three to seven times; with 128, once. */
#define DELIVERIES_MAX 128U
#define DELIVERIES_MIN 32U
/* Between these two they take as much as so many passes of the copier, which are small on a node with little memory. */
#define MEMORY_PASSES 2U
#define KEEP_MS 1000U

/* Owner: the stream host. Freed when its last delivery goes. */
struct shared_deliveries {
    struct stream_host *host;
    struct timer timer; /* since the last offer */
    uint32_t next;
    struct shared_delivery all[DELIVERIES_MAX]; /* without a reader: free */
};

static bool takes_part(const struct stream_reader *reader)
{
    return reader->wants_chunks && reader->filter_count == 0 && reader->from_ms == 0 &&
           reader->cursor.seek == SEEK_POSITION && reader->cursor.stream->queue.consumer_count > 1;
}

static uint32_t ring_length(const struct stream_host *host)
{
    uint64_t affordable = MEMORY_PASSES * host->pass_bytes / STREAM_DELIVERY_BYTES;

    return (uint32_t)MIN(MAX(affordable, (uint64_t)DELIVERIES_MIN), (uint64_t)DELIVERIES_MAX);
}

static void drop(const struct stream_host *host, struct shared_delivery *delivery)
{
    if (delivery->reader)
        message_unref(host->queues->shard, &host->queues->descriptors, &delivery->message);
    delivery->reader = NULL;
}

/* `stream` NULL: those of all streams. */
static void drop_all(struct stream_host *host, const struct stream_queue *stream)
{
    struct shared_deliveries *shared = host->shared;
    bool is_empty = true;

    for (uint32_t i = 0; i < DELIVERIES_MAX; i++) {
        struct shared_delivery *delivery = &shared->all[i];
        if (!stream || (delivery->reader && delivery->reader->cursor.stream == stream))
            drop(host, delivery);
        is_empty &= delivery->reader == NULL;
    }
    if (!is_empty)
        return;
    timer_stop(&host->queues->shard->timers, &shared->timer);
    mem_free(shared);
    host->shared = NULL;
}

static void on_timer(struct timer *timer)
{
    drop_all(CONTAINER_OF(timer, struct shared_deliveries, timer)->host, NULL);
}

void sharing_forget(const struct stream_queue *stream)
{
    if (stream_host_of(stream)->shared)
        drop_all(stream_host_of(stream), stream);
}

void sharing_offer(const struct shared_delivery *delivery)
{
    struct stream_host *host = stream_host_of(delivery->reader->cursor.stream);
    struct shard *shard = host->queues->shard;
    struct message message = delivery->message;
    struct shared_delivery *kept;

    if (!takes_part(delivery->reader) || message.body_bytes > 2 * STREAM_DELIVERY_BYTES)
        return;
    if (!host->shared) {
        host->shared = mem_alloc_zero(sizeof *host->shared);
        host->shared->host = host;
        timer_init(&host->shared->timer, on_timer);
    }
    kept = &host->shared->all[host->shared->next++ % ring_length(host)];
    drop(host, kept);
    *kept = *delivery;
    kept->message = message_reference(shard, &message);
    timer_start(&shard->timers, &host->shared->timer, shard->now_ms + KEEP_MS);
}

struct shared_delivery *sharing_find(struct stream_reader *reader)
{
    struct tape_cursor *cursor = &reader->cursor;
    struct shared_deliveries *shared = stream_host_of(cursor->stream)->shared;
    struct shared_delivery *before = NULL;

    if (!shared || !takes_part(reader) || cursor->position < tape_start(&cursor->stream->tape))
        return NULL;
    for (uint32_t i = 0; i < DELIVERIES_MAX; i++) {
        struct shared_delivery *delivery = &shared->all[i];
        if (!delivery->reader || delivery->reader->cursor.stream != cursor->stream)
            continue;
        if (delivery->position == cursor->position && delivery->offset >= reader->from_offset)
            return delivery;
        if (delivery->end == cursor->position)
            before = delivery;
    }
    if (before && before->reader != reader && before->reader->cursor.position == cursor->position) {
        tape_cursor_take_reads(cursor, &before->reader->cursor);
        before->reader = reader;
    }
    return NULL;
}
