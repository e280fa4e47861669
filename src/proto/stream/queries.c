/* SPDX-License-Identifier: Apache-2.0 */
/* Questions to a stream's leader: a publisher's sequence, a stored offset, statistics, where a consumer would begin. */
#include "proto/stream/consumer.h"

#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_stream.h"
#include "broker/state/peers.h"
#include "storage/stream/chunk.h"

/* Readers, members, and as many probes. */
#define SUBSCRIPTIONS_MAX (3 * RSP_IDS)

/* ---- ResolveOffsetSpec ---- */

static void send_resolved(struct rsp_conn *conn, uint32_t correlation, enum rsp_code code,
                          uint64_t offset)
{
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_RESOLVE_OFFSET | RSP_RESPONSE, 16);

    writer_u32(w, correlation);
    rsp_put_code(conn, w, code);
    writer_u16(w, RSP_FROM_OFFSET);
    writer_u64(w, offset);
    rsp_send(conn, &frame);
}

/* A time gets here only when no chunk is that new. */
static uint64_t resolve(struct rsp_start start, const struct stream_facts *facts)
{
    uint64_t next = facts->last_offset + 1;

    if (facts->first_offset == STREAM_NONE || facts->last_offset == STREAM_NONE)
        return next;
    if (start.from == RSP_FROM_FIRST)
        return facts->first_offset;
    if (start.from == RSP_FROM_LAST)
        return facts->last_chunk;
    if (start.from == RSP_FROM_OFFSET && start.value < next)
        return MAX(start.value, facts->first_offset);
    return next;
}

void rsp_end_probe(struct rsp_conn *conn, struct rsp_role *probe, struct str body)
{
    struct cursor in = cursor_of_str(body);
    const uint8_t *chunk;

    (void)cursor_u64(&in);
    chunk = cursor_bytes(&in, CHUNK_HEADER_BYTES);
    send_resolved(conn, probe->correlation, chunk ? RSP_OK : RSP_STREAM_UNAVAILABLE,
                  chunk ? chunk_header_read(chunk).offset : 0);
    probe->kind = ROLE_NONE;
    rsp_review_later(conn);
}

static void on_probing(struct operation *operation, struct broker_shard *here)
{
    struct subscription *made = CONTAINER_OF(operation, struct consume, operation)->subscription;
    struct rsp_conn *conn = rsp_resume(operation);
    struct rsp_role probe = {.kind = ROLE_PROBE, .correlation = conn->current.correlation};

    (void)here;
    if (!made || made->queue.type != QUEUE_STREAM || conn->session.places.count > SUBSCRIPTIONS_MAX)
        rsp_end_probe(conn, &probe, STR(""));
    if (made)
        rsp_set_role(made, probe);
}

/* Only the disk knows which chunk has a time. A probe is a reader that ends with its first delivery. */
static void start_probe(struct rsp_conn *conn, struct str stream)
{
    const struct consume request = {
        .operation = rsp_operation(conn, on_probing),
        .session = &conn->session,
        .queue_name = stream,
        .tag = STR("stream.resolve-offset"),
        .arguments = rsp_reader_arguments(conn->current.start, STR(""), false),
        .prefetch = 1,
    };

    consume_start(conn->client.broker, &request);
    str_free(request.arguments);
}

/* ---- answers ---- */

static void send_tracked(struct rsp_conn *conn, enum rsp_code code, uint64_t value)
{
    struct rsp_frame frame;

    if (code == RSP_OK && value == STREAM_NONE && conn->current.key == RSP_QUERY_OFFSET)
        code = RSP_NO_OFFSET;
    /* An older leader reports STREAM_NONE as the sequence of an unknown publisher. */
    if (code != RSP_OK ||
        (value == STREAM_NONE && peers_have_older(conn->client.broker->node, PEER_VERSION_0_12)))
        value = 0;
    writer_u64(rsp_begin_answer(conn, &frame, code, 8), value);
    rsp_send(conn, &frame);
}

/* Clients read STREAM_NONE as -1, which is what they expect of an empty stream. */
static void send_stats(struct rsp_conn *conn, enum rsp_code code, const struct stream_facts *facts)
{
    const struct {
        struct str name;
        uint64_t value;
    } stats[] = {
        {STR("committed_chunk_id"), facts->last_chunk},
        {STR("first_chunk_id"), facts->first_offset},
        {STR("last_chunk_id"), facts->last_chunk},
        {STR("committed_offset"), facts->last_offset},
    };
    uint32_t count = code == RSP_OK ? ARRAY_LEN(stats) : 0;
    struct rsp_frame frame;
    struct writer *w = rsp_begin_answer(conn, &frame, code, 4 + 32 * count);

    writer_u32(w, count);
    for (uint32_t i = 0; i < count; i++) {
        rsp_put_string(w, stats[i].name);
        writer_u64(w, stats[i].value);
    }
    rsp_send(conn, &frame);
}

static void answer(struct rsp_conn *conn, enum rsp_code code, const struct stream_facts *facts)
{
    if (conn->current.key == RSP_QUERY_SEQUENCE)
        send_tracked(conn, code, facts->tracked[TRACKED_SEQUENCE]);
    else if (conn->current.key == RSP_QUERY_OFFSET)
        send_tracked(conn, code, facts->tracked[TRACKED_OFFSET]);
    else if (conn->current.key == RSP_STATS)
        send_stats(conn, code, facts);
    else
        send_resolved(conn, conn->current.correlation, code,
                      code == RSP_OK ? resolve(conn->current.start, facts) : 0);
}

static void on_facts(struct operation *operation, struct broker_shard *here)
{
    const struct stream_query *query = CONTAINER_OF(operation, struct stream_query, operation);
    struct rsp_conn *conn = rsp_resume(operation);
    struct rsp_start start = conn->current.start;

    (void)here;
    if (operation->refusal.code != REFUSAL_NONE)
        answer(conn, RSP_STREAM_UNAVAILABLE, &(struct stream_facts){0});
    else if (start.from == RSP_FROM_TIME && query->facts.last_time_ms != STREAM_NONE &&
             (int64_t)start.value <= (int64_t)query->facts.last_time_ms)
        start_probe(conn, query->stream);
    else
        answer(conn, RSP_OK, &query->facts);
}

void rsp_on_query(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct stream_query query = {.vhost = conn->session.vhost, .stream = request->stream};
    enum rsp_code code = rsp_find_led(conn, PERMISSION_READ, request->stream, &query.queue);

    if (code != RSP_OK) {
        answer(conn, code, &query.facts);
        return;
    }
    if (conn->current.key == RSP_QUERY_OFFSET)
        rsp_watch_stream(conn, request->stream, query.queue.incarnation);
    if (request->name.len <= RSP_REFERENCE_MAX) /* nothing is stored under a longer one */
        query.name = request->name;
    query.operation = rsp_operation(conn, on_facts);
    stream_query_start(conn->client.broker, &query);
}
