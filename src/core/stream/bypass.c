/* SPDX-License-Identifier: Apache-2.0 */
/* Under a heavy load a stream's chunks bypass the log, so that they are written only once.
 *
 *     unlogged --the copier has synced the file--> filed --the log has synced CHANGE_FILED--> committed and stored
 *
 * These are two syncs in a row, which pays only for many bytes. Unlogged chunks are still in memory. So whenever
 * something relies on the log, or the copier fails, they are logged after all and go the usual way. */
#include "core/stream/internal.h"

/* The load is heavy when so many bytes of a stream wait for their confirms ... */
#define HEAVY_BYTES (768U * 1024U)
/* ... and until so many passes have begun without that. */
#define HEAVY_PASSES 4U
/* Confirms wait this long at most for a copier that is busy with other files. */
#define PATIENCE_MS 1000U

static void restart_patience(struct stream_host *host)
{
    struct shard *shard = host->queues->shard;

    timer_start(&shard->timers, &host->bypass.patience, shard->now_ms + PATIENCE_MS);
}

/* Replicas and transactions may take chunks back, which files do not allow. */
static bool is_allowed(const struct stream_queue *stream)
{
    const struct stream_host *host = stream_host_of(stream);

    return !stream->queue.copy && stream->queue.state == QUEUE_LIVE &&
           list_is_empty(&stream->holds) && !host->must_retry && !host->bypass.is_copier_late &&
           !host->queues->shard->stopping && tape_has_term(&stream->tape, stream->term);
}

bool bypass_append(struct stream_queue *stream, struct fresh_chunk *chunk)
{
    struct stream_host *host = stream_host_of(stream);
    struct tape *tape = &stream->tape;

    if (tape->end.position + chunk->bytes - tape->committed.position >= HEAVY_BYTES)
        stream->heavy_passes = HEAVY_PASSES;
    if (stream->heavy_passes == 0 || !is_allowed(stream))
        return false;
    if (list_is_empty(&host->bypass.streams))
        restart_patience(host);
    if (!list_is_linked(&stream->bypassing))
        list_push_back(&host->bypass.streams, &stream->bypassing);
    tape_append_unlogged(tape, chunk);
    return true;
}

void bypass_note_pass(struct stream_queue *stream)
{
    stream->cached_from = MIN(stream->cached_from, stream->tape.stored.position);
    stream->heavy_passes -= stream->heavy_passes > 0;
    restart_patience(stream_host_of(stream));
}

/* The log knows all chunks now. */
static void leave(struct stream_queue *stream)
{
    list_remove(&stream->bypassing);
    stream_host_await_round(stream, stream->round, stream->tape.end.position);
}

void bypass_note_filed(struct stream_queue *stream, uint64_t round, uint64_t position)
{
    if (stream->tape.unlogged_bytes > 0)
        stream_host_await_round(stream, round, position);
    else
        leave(stream);
}

void bypass_end(struct stream_queue *stream)
{
    stream->heavy_passes = 0;
    if (LIKELY(!list_is_linked(&stream->bypassing)))
        return;
    tape_log_rest(&stream->tape);
    leave(stream);
}

void bypass_end_all(struct stream_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->bypass.streams)
        bypass_end(CONTAINER_OF(link, struct stream_queue, bypassing));
}

static void on_patience_over(struct timer *timer)
{
    struct stream_host *host = CONTAINER_OF(timer, struct stream_host, bypass.patience);

    host->bypass.is_copier_late = host->pass != NULL;
    bypass_end_all(host);
}

void bypass_init(struct stream_host *host)
{
    list_init(&host->bypass.streams);
    timer_init(&host->bypass.patience, on_patience_over);
}
