/* SPDX-License-Identifier: Apache-2.0 */
/* Each open transaction has a hold on the streams that it has published to. */
#include "core/stream/transaction.h"

#include "base/mem.h"
#include "core/stream/internal.h"

/* Owner: its stream. Freed by: the end of the transaction, or of the stream. */
struct stream_hold {
    struct list in_host;
    struct list in_stream; /* in the order of their positions */
    struct stream_queue *stream;
    uint64_t transaction;
    uint64_t position; /* where the chunks of the transaction begin */
};

static struct stream_hold *hold_at(struct list *in_stream)
{
    return CONTAINER_OF(in_stream, struct stream_hold, in_stream);
}

static void hold_free(struct stream_hold *hold)
{
    list_remove(&hold->in_host);
    list_remove(&hold->in_stream);
    mem_free(hold);
}

/* ---- one stream ---- */

void stream_enter_transaction(struct stream_queue *stream, uint64_t transaction)
{
    struct stream_hold *hold;

    stream_close_chunk(stream);
    stream->transaction = transaction;
    if (transaction == 0 || stream->queue.copy)
        return;
    hold = mem_alloc(sizeof *hold);
    *hold = (struct stream_hold){
        .stream = stream, .transaction = transaction, .position = stream->tape.end.position};
    list_push_back(&stream_host_of(stream)->holds, &hold->in_host);
    list_push_back(&stream->holds, &hold->in_stream);
    stream->tape.stage->in_transaction = true;
}

void stream_name_transaction(struct stream_queue *stream)
{
    struct tape *tape = &stream->tape;

    if (list_is_empty(&stream->holds) ||
        hold_at(stream->holds.prev)->transaction != stream->transaction)
        return;
    (void)tape_stage(tape,
                     (struct tape_change){.kind = CHANGE_TRANSACTION,
                                          .numbers = {stream->transaction, tape->end.position}});
    (void)stage_all(tape->stage); /* the commit record may come from another shard */
}

uint64_t stream_held_from(const struct stream_queue *stream)
{
    return list_is_empty(&stream->holds) ? UINT64_MAX : hold_at(stream->holds.next)->position;
}

void stream_drop_holds(struct stream_queue *stream)
{
    LIST_FOR_EACH_SAFE (link, &stream->holds)
        hold_free(hold_at(link));
}

/* ---- all streams of a shard ---- */

bool stream_host_stage_transaction(struct stream_host *host, uint64_t transaction)
{
    bool is_held = false;

    LIST_FOR_EACH (link, &host->holds) {
        const struct stream_hold *hold = CONTAINER_OF(link, struct stream_hold, in_host);
        if (hold->transaction != transaction)
            continue;
        is_held = true;
        if (hold->stream->transaction == transaction && hold->stream->queue.state != QUEUE_DELETING)
            stream_close_chunk(hold->stream);
    }
    return is_held;
}

/* A stream with an open chunk is always due for a dispatch. */
void stream_host_close_chunks(struct stream_host *host)
{
    LIST_FOR_EACH (link, &host->queues->dirty) {
        struct queue *queue = CONTAINER_OF(link, struct queue, dirty);
        if (stream_of(queue) && queue->state != QUEUE_DELETING)
            stream_close_chunk(stream_of(queue));
    }
}

void stream_host_end_transaction(struct stream_host *host, uint64_t transaction)
{
    LIST_FOR_EACH_SAFE (link, &host->holds) {
        struct stream_hold *hold = CONTAINER_OF(link, struct stream_hold, in_host);
        struct stream_queue *stream = hold->stream;
        if (hold->transaction != transaction)
            continue;
        hold_free(hold);
        if (stream->queue.state != QUEUE_DELETING)
            stream_commit_to(stream, stream->safe_position);
    }
}
