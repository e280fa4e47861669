/* SPDX-License-Identifier: Apache-2.0 */
/* The session confirms batches; the client hears the publishing ids of their entries. */
#include "proto/stream/conn.h"

#include "base/mem.h"

/* Of one PublishConfirm or PublishError, so that it fits into a small frame_max. */
#define IDS_PER_FRAME 800U

/* ---- credits ---- */

static uint32_t credits_of(const struct rsp_batch *batch)
{
    return MAX(batch->entries, 1U);
}

void rsp_await_confirm(struct rsp_conn *conn, const struct rsp_batch *batch)
{
    struct rsp_publishing *all = &conn->publishing;

    *RING_PUSH(&all->batches, struct rsp_batch) = *batch;
    all->unconfirmed += credits_of(batch);
    all->is_out_of_credit |= all->unconfirmed >= conn->settings->credits;
}

/* Credits come back in order, so they also bound the ring. */
static void return_credits(struct rsp_conn *conn)
{
    struct rsp_publishing *all = &conn->publishing;

    while (all->batches.count > 0 && RING_AT(&all->batches, struct rsp_batch, 0)->is_answered) {
        all->unconfirmed -= credits_of(RING_AT(&all->batches, struct rsp_batch, 0));
        all->answered++;
        ring_pop(&all->batches);
    }
    if (all->unconfirmed == 0 ||
        all->unconfirmed + conn->settings->credits_to_unblock < conn->settings->credits)
        all->is_out_of_credit = false;
}

void rsp_forget_batches(struct rsp_conn *conn)
{
    struct ring *batches = &conn->publishing.batches;

    for (; batches->count > 0; ring_pop(batches))
        mem_free(RING_AT(batches, struct rsp_batch, 0)->ids);
    mem_free(batches->items);
}

/* ---- frames ---- */

static void put_errors(struct writer *w, struct str ids, enum rsp_code code)
{
    for (struct cursor in = cursor_of_str(ids); cursor_left(&in) > 0;) {
        writer_u64(w, cursor_u64(&in));
        writer_u16(w, (uint16_t)code);
    }
}

static void send_ids(struct rsp_conn *conn, const struct rsp_batch *batch, enum rsp_code code)
{
    struct stream *socket = &conn->client.stream;

    for (size_t first = 0; first < batch->entries; first += IDS_PER_FRAME) {
        size_t count = MIN(batch->entries - first, (size_t)IDS_PER_FRAME);
        struct str ids = str_of(batch->ids + first * RSP_ID_BYTES, count * RSP_ID_BYTES);
        size_t size = RSP_HEADER_BYTES + 5 + ids.len + (code == RSP_OK ? 0 : 2 * count);
        struct writer w = writer_of(stream_reserve(socket, size), size);
        rsp_put_header(&w, code == RSP_OK ? RSP_PUBLISH_CONFIRM : RSP_PUBLISH_ERROR, 1,
                       size - RSP_HEADER_BYTES);
        writer_u8(&w, batch->publisher);
        writer_u32(&w, (uint32_t)count);
        if (LIKELY(code == RSP_OK))
            writer_str(&w, ids);
        else
            put_errors(&w, ids, code);
        stream_commit(socket, size);
    }
}

void rsp_refuse_batch(struct rsp_conn *conn, const struct rsp_batch *batch, enum rsp_code code)
{
    struct rsp_publisher *publisher = conn->publishing.publishers[batch->publisher];

    if (conn->current.must_repeat)
        return;
    if (publisher)
        publisher->facts.errored += batch->entries;
    rsp_count_code(conn, code);
    send_ids(conn, batch, code);
}

/* ---- answers of streams ---- */

/* In a cluster a nack means that the leader was lost. After a MetadataUpdate clients send their unconfirmed entries again;
 * after a PublishError they give them up. */
static void tell(struct rsp_conn *conn, struct rsp_publisher *publisher,
                 const struct rsp_batch *batch, bool is_safe)
{
    if (LIKELY(is_safe)) {
        publisher->facts.confirmed += batch->entries;
        conn->publishing.confirmed += batch->records;
        send_ids(conn, batch, RSP_OK);
    } else if (conn->client.broker->node->agreed || publisher->facts.reference.len > 0) {
        publisher->is_lost = true;
        rsp_review_later(conn);
    } else {
        rsp_refuse_batch(conn, batch, RSP_INTERNAL_ERROR);
    }
}

static void answer_batch(struct rsp_conn *conn, uint64_t seq, bool is_safe)
{
    struct rsp_publishing *all = &conn->publishing;
    struct rsp_batch *batch = RING_AT(&all->batches, struct rsp_batch, seq - all->answered - 1);
    struct rsp_publisher *publisher = all->publishers[batch->publisher];

    if (batch->ids && publisher && seq >= publisher->first_seq)
        tell(conn, publisher, batch, is_safe);
    mem_free(batch->ids);
    batch->ids = NULL;
    batch->is_answered = true;
}

void rsp_on_confirm(struct session *session, uint64_t seq, enum confirm_answer answer)
{
    struct rsp_conn *conn = RSP_OF(session, session);
    uint64_t first = answer == CONFIRM_ALL_UP_TO ? conn->publishing.answered + 1 : seq;

    if (conn->client.state != CLIENT_OPEN || node_has_failed(session->broker->node))
        return;
    for (uint64_t each = first; each <= seq; each++)
        answer_batch(conn, each, answer != CONFIRM_REFUSED);
    return_credits(conn);
}
