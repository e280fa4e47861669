/* SPDX-License-Identifier: Apache-2.0 */
/* Frames to the client, but for confirms and chunks. */
#include "proto/stream/conn.h"

#include "base/mem.h"
#include "broker/stats/sampler.h"

struct writer *rsp_begin(struct rsp_frame *frame, unsigned key, size_t bytes)
{
    bytes += RSP_HEADER_BYTES;
    frame->w = writer_of(bytes <= sizeof frame->room ? frame->room : mem_alloc(bytes), bytes);
    rsp_put_header(&frame->w, key, 1, 0);
    return &frame->w;
}

void rsp_count_code(const struct rsp_conn *conn, enum rsp_code code)
{
    static_assert(RSP_OTHER_USER < STREAM_ANSWER_CODES, "a counter for each code");

    if (code != RSP_OK && !conn->current.must_repeat)
        sampler_of(conn->client.broker)->stream_answers[code]++;
}

void rsp_put_code(const struct rsp_conn *conn, struct writer *w, enum rsp_code code)
{
    rsp_count_code(conn, code);
    writer_u16(w, (uint16_t)code);
}

struct writer *rsp_begin_answer(const struct rsp_conn *conn, struct rsp_frame *frame,
                                enum rsp_code code, size_t bytes)
{
    struct writer *w = rsp_begin(frame, conn->current.key | RSP_RESPONSE, 6 + bytes);

    writer_u32(w, conn->current.correlation);
    rsp_put_code(conn, w, code);
    return w;
}

void rsp_send(struct rsp_conn *conn, struct rsp_frame *frame)
{
    struct writer *w = &frame->w;

    BUG_ON(w->failed, "a frame outgrew %zu bytes", (size_t)(w->end - w->start));
    store_u32(w->start, (uint32_t)(writer_len(w) - RSP_SIZE_BYTES));
    if (conn->client.state <= CLIENT_OPEN && !conn->current.must_repeat)
        stream_write(&conn->client.stream, w->start, writer_len(w));
    if (w->start != frame->room)
        mem_free(w->start);
}

void rsp_answer(struct rsp_conn *conn, enum rsp_code code)
{
    struct rsp_frame frame;

    rsp_begin_answer(conn, &frame, code, 0);
    rsp_send(conn, &frame);
}

void rsp_fail(struct rsp_conn *conn, enum rsp_code code, const char *reason)
{
    struct str text = str_of(reason, strnlen(reason, INT16_MAX));
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_CLOSE, 8 + text.len);

    writer_u32(w, ++conn->last_correlation);
    rsp_put_code(conn, w, code);
    rsp_put_string(w, text);
    rsp_send(conn, &frame);
    client_close_for(&conn->client, LOG_ERROR, "%s", reason);
}
