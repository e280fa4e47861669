/* SPDX-License-Identifier: Apache-2.0 */
/* Reading a connection: from bytes to frames, from frames to channels; frames that are wrong. */
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/limits/disk_budget.h"
#include "broker/session/deliver.h"
#include "broker/state/port.h"
#include "broker/stats/sampler.h"
#include "io/transport.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/conn_log.h"
#include "proto/amqp091/publish.h"

#include <errno.h>
#include <stdio.h>

/* RabbitMQ accepts frames that are up to this many bytes too large. */
#define FRAME_TOLERANCE 8U

static bool is_printable(struct str s)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.data[i] < 0x20 || s.data[i] > 0x7E)
            return false;
    return s.len > 0;
}

/* The first `max` bytes as <<1,2,3>>. */
static void format_numbers(struct str payload, size_t max, char *out, size_t cap)
{
    size_t n = MIN(payload.len, max);
    size_t at = (size_t)snprintf(out, cap, "<<");

    for (size_t i = 0; i < n && at < cap; i++)
        at += (size_t)snprintf(out + at, cap - at, "%s%u", i ? "," : "", (uint8_t)payload.data[i]);
    if (at < cap)
        snprintf(out + at, cap - at, ">>");
}

/* The first `max` bytes as Erlang prints them: <<"abc">> or <<1,2,3>>. */
static void format_bytes(struct str payload, size_t max, char *out, size_t cap)
{
    struct str shown = str_of(payload.data, MIN(payload.len, max));

    if (is_printable(shown))
        snprintf(out, cap, "<<\"%.*s\">>", STR_ARG(shown));
    else
        format_numbers(payload, max, out, cap);
}

void conn_fail_frame(struct amqp_conn *conn, enum refusal_code code, const struct amqp_frame *frame,
                     const char *what)
{
    char bytes[128];

    format_bytes(frame->payload, 16, bytes, sizeof bytes);
    conn_fail(conn, code, 0, "type %u, %s octets = %s%s%s", frame->type,
              frame->payload.len > 16 ? "first 16" : "all", bytes, what[0] ? ": " : "", what);
}

static void frame_error(struct amqp_conn *conn, struct amqp_frame *frame,
                        enum amqp_frame_status status, size_t size)
{
    char what[64];

    conn->discards_input = true;
    if (status == AMQP_FRAME_TOO_LARGE) {
        frame->payload = STR(""); /* RabbitMQ has not read it */
        snprintf(what, sizeof what, "{frame_too_large,%zu,%u}", size,
                 conn->frame_max - AMQP_FRAME_OVERHEAD);
    } else {
        snprintf(what, sizeof what, "{invalid_frame_end_marker,%u}",
                 (uint8_t)frame->payload.data[frame->payload.len]);
    }
    conn_fail_frame(conn, REFUSAL_FRAME_ERROR, frame, what);
}

/* Frames that cannot be decoded (RabbitMQ: unknown_frame). */
static bool is_unknown(const struct amqp_frame *frame)
{
    switch (frame->type) {
    case AMQP_FRAME_METHOD:
        return frame->payload.len < 4;
    case AMQP_FRAME_HEADER:
        return frame->payload.len < MESSAGE_HEADER_FIXED + 2;
    case AMQP_FRAME_BODY:
        return false;
    case AMQP_FRAME_HEARTBEAT:
        return frame->payload.len > 0;
    default:
        return true;
    }
}

static void channel_0_frame(struct amqp_conn *conn, const struct amqp_frame *frame)
{
    const struct amqp_method *method;
    union amqp_args args;
    struct cursor in = cursor_of_str(frame->payload);
    uint32_t id;

    /* A connection.close must not overtake the parked frames of a client that has left. The end of the input follows. */
    if (frame->type == AMQP_FRAME_HEARTBEAT ||
        (conn->base.has_departed && conn_has_busy_channel(conn)))
        return;
    if (frame->type != AMQP_FRAME_METHOD) {
        conn_fail_frame(conn, REFUSAL_UNEXPECTED_FRAME, frame, "");
        return;
    }
    id = cursor_u32(&in);
    method = amqp_method_find(id);
    if (!method)
        conn_fail(conn, REFUSAL_COMMAND_INVALID, id, "unimplemented method");
    else if (conn_decode(conn, method, &in, &args))
        conn_on_method(conn, method, &args);
}

bool conn_decode(struct amqp_conn *conn, const struct amqp_method *method, struct cursor *in,
                 union amqp_args *args)
{
    struct str arguments = str_of(in->pos, cursor_left(in));
    char text[REFUSAL_TEXT_MAX];
    int rc = amqp_method_decode(method, in, args);

    if (rc == 0)
        return true;
    if (rc == -EILSEQ) {
        conn_fail(conn, REFUSAL_FRAME_ERROR, 0, "Malformed UTF-8 in shortstr");
        return false;
    }
    format_numbers(arguments, 100, text, sizeof text);
    conn_fail(conn, REFUSAL_FRAME_ERROR, method->id, "cannot decode %s", text);
    return false;
}

void conn_frame(struct amqp_conn *conn, const struct amqp_frame *frame)
{
    struct amqp_channel *channel;

    if (UNLIKELY(is_unknown(frame))) {
        conn_fail_frame(conn, REFUSAL_FRAME_ERROR, frame, "unknown_frame");
        return;
    }
    if (frame->channel == 0) {
        channel_0_frame(conn, frame);
        return;
    }
    if (conn->state >= CONN_CLOSING)
        return;
    if (conn->state != CONN_OPEN || frame->type == AMQP_FRAME_HEARTBEAT) {
        conn_fail_frame(conn, REFUSAL_UNEXPECTED_FRAME, frame, "");
        return;
    }
    channel = conn_channel(conn, frame->channel);
    if (channel)
        channel_frame(channel, frame);
    else
        channel_first_frame(conn, frame);
}

/* Handle the first frame of the input. Returns its size, 0 when it is not complete. */
static size_t parse_frame(struct amqp_conn *conn, const uint8_t *p, size_t n)
{
    uint32_t max = conn->frame_max - AMQP_FRAME_OVERHEAD + FRAME_TOLERANCE;
    struct amqp_frame frame = {0};
    size_t used = 0;
    enum amqp_frame_status status = amqp_frame_parse(p, n, max, &frame, &used);

    if (status == AMQP_FRAME_INCOMPLETE)
        return 0;
    if (status != AMQP_FRAME_OK) {
        frame_error(conn, &frame, status, used);
        return n;
    }
    /* A connection.close would drop the messages that wait. */
    if (UNLIKELY(frame.channel == 0) && frame.type == AMQP_FRAME_METHOD &&
        conn->state == CONN_OPEN && !conn->base.has_departed && conn_awaits_room(conn)) {
        flow_stop(&conn->flow, STOP_CONGESTION);
        return 0;
    }
    conn_frame(conn, &frame);
    return conn->is_moving || conn->inquiry ? 0 : used;
}

/* With SASL or without. */
static bool is_of_amqp10(const uint8_t *header)
{
    return memcmp(header, "AMQP\3\1\0\0", 8) == 0 || memcmp(header, "AMQP\0\1\0\0", 8) == 0;
}

/* Handle what comes first in the input. Returns its size, 0 when more bytes are needed. */
static HOT size_t parse_next(struct amqp_conn *conn, const uint8_t *p, size_t n)
{
    size_t used = 0;

    if (conn->discards_input)
        return n;
    if (LIKELY(conn->state == CONN_OPEN)) {
        switch (publish_in_place(conn, p, n, &used)) {
        case PUBLISH_DONE:
            return used;
        case PUBLISH_NEED_MORE:
            return 0;
        case PUBLISH_NOT:
            break;
        }
    }
    if (conn->state != CONN_HEADER)
        return parse_frame(conn, p, n);
    if (n < 8)
        return 0;
    conn->is_moving = is_of_amqp10(p) && conn->base.port->rules.adopt;
    if (conn->is_moving)
        return 0;
    conn_on_header(conn, p);
    return 8;
}

/* May the parser handle another frame? It stops when the client does not read its answers, when
 * many gets are under way that will add to them, and when this connection has made much work (a
 * fanout multiplies messages). */
static inline bool may_go_on(const struct amqp_conn *conn, uint64_t work_limit)
{
    if (conn->stream.fd == -1 || conn->is_moving)
        return false;
    if (conn->state != CONN_OPEN)
        return !(conn->flow.stops & STOP_WAIT);
    return !flow_exceeds_output(&conn->flow, &conn->stream) && conn->gets < CONN_GETS_MAX &&
           conn->broker->work < work_limit;
}

/* Must the frame at `p` wait, because it brings a message or commits some? It need not be complete. */
static bool is_held(struct amqp_conn *conn, const uint8_t *p, size_t n)
{
    const struct amqp_channel *channel;
    bool has_publishes;
    uint32_t method = 0;

    if (conn->state != CONN_OPEN || conn->discards_input || n < AMQP_FRAME_HEADER_SIZE)
        return false;
    if (p[0] == AMQP_FRAME_METHOD && n >= AMQP_FRAME_HEADER_SIZE + sizeof method)
        method = load_u32(p + AMQP_FRAME_HEADER_SIZE);
    channel = conn_channel(conn, load_u16(p + 1));
    has_publishes =
        channel && channel->transaction && transaction_has_publishes(channel->transaction);
    if (method == AMQP_TX_COMMIT)
        return has_publishes && flow_holds_transaction(&conn->flow);
    if (method != AMQP_BASIC_PUBLISH && p[0] != AMQP_FRAME_HEADER && p[0] != AMQP_FRAME_BODY)
        return false;
    return has_publishes ? flow_holds_transaction(&conn->flow) : flow_holds_publish(&conn->flow);
}

static HOT void parse(struct amqp_conn *conn)
{
    struct input *input = &conn->input;
    uint64_t work_limit = flow_work_limit(&conn->flow, conn->broker);
    bool may_be_held = flow_may_hold(&conn->flow);

    conn->is_parsing = true;
    while (input->start < input->end && may_go_on(conn, work_limit)) {
        const uint8_t *p = input->block->data + input->start;
        size_t n = input->end - input->start;
        size_t used;
        if (UNLIKELY(may_be_held) && is_held(conn, p, n))
            break;
        used = parse_next(conn, p, n);
        if (used == 0)
            break;
        input->start += (uint32_t)used;
    }
    conn->is_parsing = false;
    conn->flow.is_overworked = conn->broker->work >= work_limit;
    conn->unparsed_bytes = input->end - input->start;
    conn_count_input(conn);
    if (UNLIKELY(conn->flow.buffers.incoming_bytes > 0) && !conn->is_moving &&
        share_buffers_are_excessive(&conn->flow.buffers))
        conn_fail(
            conn, REFUSAL_RESOURCE_ERROR, 0,
            "the unfinished messages of the connection do not fit into max-bytes of its vhost");
}

/* The client has left, and these reasons can keep the end of its input away for long. */
static void depart_if_stopped(struct amqp_conn *conn)
{
    if (conn->state == CONN_OPEN && (conn->flow.stops & (STOP_ALARM | STOP_CONGESTION)))
        conn_depart(conn);
}

void conn_take_input(struct amqp_conn *conn)
{
    struct shard *shard = conn->stream.shard;

    parse(conn);
    if (conn->stream.fd == -1) {
        input_fini(&conn->input, shard);
        return;
    }
    if (conn->is_moving) {
        /* The other shard publishes this input at once, and would count it too late. */
        disk_budget_count_input(conn->broker->node, conn->unparsed_bytes);
        conn_move_now(conn);
        return;
    }
    input_settle(&conn->input, shard);
    if (UNLIKELY(conn->flow.stops & STOP_ALARM))
        input_release_block(&conn->input, shard);
    broker_dispatch(conn->broker);
    conn->flow.may_be_congested |= conn->gets >= CONN_GETS_MAX;
    if (conn->state == CONN_OPEN)
        flow_check(&conn->flow);
    if (UNLIKELY(conn->stream.peer_has_left))
        depart_if_stopped(conn);
}

void conn_take_leftover(struct amqp_conn *conn)
{
    if (conn->stream.fd == -1)
        return;
    input_resume(&conn->input, conn->stream.shard);
    conn_take_input(conn);
}

/* A TLS handshake that failed has a reason, of which the client may have learned less. */
static void log_lost(struct amqp_conn *conn)
{
    const struct transport *transport = conn->stream.transport;
    const char *why = transport ? transport->ops->why(transport) : NULL;

    if (why)
        conn_log_closing(conn, LOG_ERROR, "%s", why);
    else if (!conn->has_log_end)
        conn_log_closing(conn, LOG_WARN, "client unexpectedly closed TCP connection");
}

static void on_readable(struct stream *stream)
{
    struct amqp_conn *conn = CONTAINER_OF(stream, struct amqp_conn, stream);
    long n;

    /* A blocked connection is only readable when its peer has closed it. */
    if (UNLIKELY(conn->flow.stops & STOP_ALARM)) {
        conn_depart(conn);
        return;
    }
    if (conn->state == CONN_OPEN && flow_postpones_read(&conn->flow))
        return;
    n = input_fill(&conn->input, stream, flow_read_limit(&conn->flow));
    if (n == ERR_AGAIN) {
        input_settle(&conn->input, stream->shard);
        return;
    }
    if (n < 0) {
        if (conn->state <= CONN_OPEN)
            log_lost(conn);
        input_settle(&conn->input, stream->shard);
        conn_end_input(conn);
        return;
    }
    connection_note_traffic(conn->broker, &conn->base);
    /* What another client was told before these bytes were sent must be true here. */
    shard_read_mail(stream->shard);
    conn_take_input(conn);
}

static void on_failed(struct stream *stream, int error)
{
    struct amqp_conn *conn = CONTAINER_OF(stream, struct amqp_conn, stream);

    /* During an alarm the socket may hold publishes that were not read yet. */
    if (conn->state == CONN_OPEN && flow_may_hold(&conn->flow)) {
        conn->is_settled = true;
        flow_set_output_full(&conn->flow, true);
        stream_outlive_peer(stream);
        depart_if_stopped(conn);
        return;
    }
    if (!conn->has_log_end && conn->state <= CONN_OPEN)
        conn_log_closing(conn, LOG_WARN, "client unexpectedly closed TCP connection (%s)",
                         err_text(error));
    conn_drop(conn);
}

const struct stream_events amqp_stream_events = {
    .readable = on_readable,
    .sent = conn_flow_sent,
    .failed = on_failed,
};
