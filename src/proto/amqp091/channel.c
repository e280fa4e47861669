/* SPDX-License-Identifier: Apache-2.0 */
/* A channel from open to close: its frames, its methods, errors. */
#include "proto/amqp091/channel.h"

#include "base/bug.h"
#include "base/mem.h"
#include "base/ring.h"
#include "broker/exchange/interceptors.h"
#include "broker/limits/entry.h"
#include "broker/ops/session_close.h"
#include "proto/amqp091/conn_log.h"
#include "proto/amqp091/deliver.h"
#include "proto/amqp091/publish.h"

#include <stdarg.h>
#include <stdio.h>

/* ---- what the session tells ---- */

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct amqp_channel *channel = CHANNEL_OF(session);
    struct amqp_basic_ack ack = {tag, answer == CONFIRM_ALL_UP_TO};
    struct amqp_basic_nack nack = {.delivery_tag = tag};

    if (channel->state != CHANNEL_OPEN)
        return;
    if (UNLIKELY(answer == CONFIRM_REFUSED))
        channel_send(channel, AMQP_BASIC_NACK, &nack);
    else
        channel_send(channel, AMQP_BASIC_ACK, &ack);
}

static void tell_cancelled(struct amqp_channel *channel, struct str tag)
{
    struct amqp_basic_cancel args = {tag, true};

    if (channel->state == CHANNEL_OPEN && channel->conn->wants_cancel_notify)
        channel_send(channel, AMQP_BASIC_CANCEL, &args);
}

static void on_cancelled(struct subscription *subscription)
{
    struct amqp_channel *channel = CHANNEL_OF(subscription->session);

    if (channel->cancels)
        *RING_PUSH(channel->cancels, struct str) = str_dup(subscription->tag);
    else
        tell_cancelled(channel, subscription->tag);
}

void channel_hold_cancels(struct amqp_channel *channel)
{
    channel->cancels = mem_alloc_zero(sizeof *channel->cancels);
}

void channel_release_cancels(struct amqp_channel *channel)
{
    struct ring *cancels = channel->cancels;

    channel->cancels = NULL;
    for (; cancels->count > 0; ring_pop(cancels)) {
        struct str tag = *RING_AT(cancels, struct str, 0);
        tell_cancelled(channel, tag);
        str_free(tag);
    }
    mem_free(cancels->items);
    mem_free(cancels);
}

static void on_timed_out(struct session *session, uint64_t timeout_ms)
{
    struct amqp_channel *channel = CHANNEL_OF(session);

    if (channel->state == CHANNEL_OPEN)
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, 0,
                     "delivery acknowledgement on channel %u timed out. Timeout value used: %llu "
                     "ms. This timeout value can be configured, see consumers doc guide to learn "
                     "more",
                     channel->number, (unsigned long long)timeout_ms);
}

/* Parked frames and the rest of a commit would follow the publish without asking the parser. */
static bool can_pause(const struct session *session)
{
    const struct amqp_channel *channel = CONTAINER_OF(session, const struct amqp_channel, session);

    return channel->conn->is_parsing && channel->parked_len == 0 && channel->mode != CHANNEL_TX;
}

static void deliver_stamped(struct subscription *subscription, struct message *message,
                            uint64_t tag)
{
    interceptors_deliver(subscription, message, tag, amqp_deliver);
}

#define SESSION_EVENTS(delivery)                                                                   \
    {                                                                                              \
        .deliver = (delivery), .confirm = on_confirm, .unroutable = publish_return,                \
        .cancelled = on_cancelled, .timed_out = on_timed_out, .overdue = channel_on_overdue,       \
        .describe = channel_describe, .can_pause = can_pause,                                      \
        .visit_uncommitted = transaction_visit_settles                                             \
    }

/* There are two tables, so that a delivery needs no test for the interceptor. */
static const struct session_events *session_events_of(const struct broker_shard *here)
{
    static const struct session_events plain = SESSION_EVENTS(amqp_deliver);
    static const struct session_events stamping = SESSION_EVENTS(deliver_stamped);

    return interceptors_stamp_deliveries(here) ? &stamping : &plain;
}

/* ---- the end ---- */

static void replay_orphans(struct amqp_conn *conn, uint8_t *frames, size_t len)
{
    struct amqp_frame frame;
    size_t used;

    for (size_t at = 0; at < len && conn->state == CONN_OPEN; at += used) {
        if (amqp_frame_parse(frames + at, len - at, UINT32_MAX, &frame, &used) != AMQP_FRAME_OK)
            break;
        conn_frame(conn, &frame);
    }
    mem_free(frames);
}

/* Free the channel when its session has ended and the client owes us no close-ok. */
static void channel_maybe_free(struct amqp_channel *channel)
{
    struct amqp_conn *conn = channel->conn;
    uint8_t *frames = channel->parked;
    size_t len = channel->parked_len;

    if (channel->has_session || channel->awaits_close_ok)
        return;
    conn->broker->other_bytes -= channel->parked_capacity;
    conn->pending_bytes -= channel->parked_capacity;
    conn->base.safety.held_back -= channel->parked_capacity > 0;
    if (channel->owed_close_oks > 0)
        conn->close_ok_received = conn->stream.received_total;
    for (; channel->owed_close_oks > 0; channel->owed_close_oks--)
        channel_send(channel, AMQP_CHANNEL_CLOSE_OK, NULL);
    conn_clear_channel(conn, channel->number);
    list_remove(&channel->link);
    list_remove(&channel->crowded);
    mem_free((void *)(uintptr_t)channel->last_queue.data);
    mem_free((void *)(uintptr_t)channel->server_name.data);
    mem_free(channel);
    conn_channel_gone(conn);
    /* The client may have opened the number again already. */
    replay_orphans(conn, frames, len);
}

static void on_session_closed(struct broker_shard *broker, void *context)
{
    struct amqp_channel *channel = context;
    (void)broker;
    channel->has_session = false;
    channel_note_stopped(channel);
    channel_maybe_free(channel);
}

void channel_end_session(struct amqp_channel *channel)
{
    if (channel->busy > 0 || channel->session_ending)
        return;
    channel->session_ending = true;
    publish_assembly_free(channel);
    conn_count_input(channel->conn);
    publish_template_free(channel);
    transaction_free(channel);
    session_close(&channel->session, on_session_closed, channel);
}

void channel_end(struct amqp_channel *channel)
{
    channel->awaits_close_ok = false;
    channel->state = CHANNEL_ENDING;
    session_set_gate(&channel->session, GATE_CLOSING, true);
    channel_stop_asking(channel);
    channel_drop_parked(channel);
    if (!channel->has_session)
        channel_maybe_free(channel);
    else
        channel_end_session(channel);
}

void channel_refuse(struct amqp_channel *channel, const struct refusal *refusal, uint32_t method)
{
    char text[REFUSAL_TEXT_MAX + 64];
    struct amqp_channel_close args = {
        .reply_code = (uint16_t)refusal->code,
        .reply_text = refusal_format(refusal, text, sizeof text),
        .class_id = amqp_class_of(method),
        .method_id = amqp_method_of(method),
    };

    if (refusal->code == REFUSAL_LATER) {
        channel->conn->asking = channel->state == CHANNEL_OPEN ? channel : NULL;
        return;
    }
    if (amqp_reply_is_hard(refusal->code)) {
        conn_refuse(channel->conn, refusal, method);
        return;
    }
    if (channel->state != CHANNEL_OPEN)
        return;
    conn_log_channel_refusal(channel->conn, channel->number, refusal, method);
    channel_send(channel, AMQP_CHANNEL_CLOSE, &args);
    channel->state = CHANNEL_CLOSING;
    channel->awaits_close_ok = true;
    session_set_gate(&channel->session, GATE_CLOSING, true);
    channel_stop_asking(channel);
    channel_answer_parked_closes(channel);
    channel_drop_parked(channel);
    channel_end_session(channel);
}

void channel_fail(struct amqp_channel *channel, enum refusal_code code, uint32_t method,
                  const char *fmt, ...)
{
    struct refusal refusal = {.code = (int)code};
    va_list args;

    va_start(args, fmt);
    vsnprintf(refusal.text, sizeof refusal.text, fmt, args);
    va_end(args);
    channel_refuse(channel, &refusal, method);
}

/* ---- frames ---- */

static uint32_t method_of(const struct amqp_frame *frame)
{
    return frame->type == AMQP_FRAME_METHOD ? load_u32(frame->payload.data) : 0;
}

/* Other threads of a client write to a channel until they learn that it is closed. For this long
 * such frames are ignored; RabbitMQ ignores them for about a millisecond, until its close-ok is
 * sent. */
#define LATE_FRAMES_MS 2000U

/* A frame without an answer can be ignored: no client waits for one. */
static bool is_one_way(uint32_t id, const struct amqp_frame *frame)
{
    return frame->type == AMQP_FRAME_HEADER || frame->type == AMQP_FRAME_BODY ||
           id == AMQP_BASIC_PUBLISH || id == AMQP_BASIC_ACK || id == AMQP_BASIC_NACK ||
           id == AMQP_BASIC_REJECT;
}

/* Did the client send this frame before it could know that the channel is closed? */
static bool is_late(const struct amqp_conn *conn, const struct amqp_frame *frame, uint32_t id)
{
    uint64_t at = conn->stream.received_total - (conn->input.end - conn->input.start);

    if (!conn_was_closed(conn, frame->channel))
        return false;
    return at < conn->close_ok_received ||
           (is_one_way(id, frame) && conn->stream.shard->now_ms - conn->closed_ms < LATE_FRAMES_MS);
}

static void frame_without_channel(struct amqp_conn *conn, const struct amqp_frame *frame,
                                  uint32_t id)
{
    if (is_late(conn, frame, id)) {
        if (id == AMQP_CHANNEL_CLOSE)
            conn_send(conn, frame->channel, AMQP_CHANNEL_CLOSE_OK, NULL);
    } else if (frame->type == AMQP_FRAME_METHOD) {
        conn_fail(conn, REFUSAL_CHANNEL_ERROR, id, "expected 'channel.open'");
    } else {
        conn_fail(conn, REFUSAL_UNEXPECTED_FRAME, 0,
                  "expected method frame, got non method frame instead");
    }
}

void channel_first_frame(struct amqp_conn *conn, const struct amqp_frame *frame)
{
    struct amqp_channel *channel;
    uint32_t id = method_of(frame);

    if (id != AMQP_CHANNEL_OPEN) {
        frame_without_channel(conn, frame, id);
        return;
    }
    if (conn->channel_count >= conn->channel_max) {
        conn_fail(conn, REFUSAL_NOT_ALLOWED, 0,
                  "number of channels opened (%u) has reached the negotiated channel_max (%u)",
                  conn->channel_count, conn->channel_max);
        return;
    }
    if (connection_check_channels(conn->broker, &conn->base, &conn->refusal) != 0) {
        conn_refuse(conn, &conn->refusal, 0);
        return;
    }
    channel = mem_alloc_zero(sizeof *channel);
    channel->conn = conn;
    channel->number = frame->channel;
    channel->has_session = true;
    list_init(&channel->held);
    list_init(&channel->crowded);
    session_open(&channel->session, conn->broker, &conn->base, conn->base.vhost,
                 &conn->base.identity, session_events_of(conn->broker));
    if (conn->flow.is_output_full)
        channel->session.gate |= GATE_OUTPUT_FULL;
    conn_set_channel(conn, frame->channel, channel);
    list_push_back(&conn->channels, &channel->link);
    conn->channel_count++;
    channel_send(channel, AMQP_CHANNEL_OPEN_OK, NULL);
}

static void closing_frame(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    uint32_t id = method_of(frame);

    if (channel->awaits_close_ok) {
        if (id == AMQP_CHANNEL_CLOSE)
            channel_send(channel, AMQP_CHANNEL_CLOSE_OK, NULL);
        if (id != AMQP_CHANNEL_CLOSE_OK)
            return;
        channel->awaits_close_ok = false;
        channel_maybe_free(channel);
    } else if (channel->state == CHANNEL_CLOSING || id == AMQP_CHANNEL_OPEN ||
               channel->parked_len > 0) {
        channel_park(channel, frame); /* for the number's next channel */
    } else if (id == AMQP_CHANNEL_CLOSE) {
        channel->owed_close_oks++;
    }
}

static void content_frame(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    struct amqp_conn *conn = channel->conn;

    if (publish_wants_header(channel)) {
        if (frame->type == AMQP_FRAME_HEADER && load_u16(frame->payload.data + 2) == 0)
            publish_header(channel, frame->payload);
        else
            conn_fail(conn, REFUSAL_UNEXPECTED_FRAME, AMQP_BASIC_PUBLISH,
                      "expected content header for class 60, got non content header frame instead");
    } else if (frame->type == AMQP_FRAME_BODY) {
        publish_body(channel, frame->payload);
    } else {
        conn_fail(conn, REFUSAL_UNEXPECTED_FRAME, AMQP_BASIC_PUBLISH,
                  "expected content body, got non content body frame instead");
    }
}

static void on_publish(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    if (args->basic_publish.immediate) {
        channel_fail(channel, REFUSAL_NOT_IMPLEMENTED, id, "immediate=true");
        return;
    }
    publish_begin(channel, &args->basic_publish);
}

static void on_close(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)args;
    (void)id;
    channel->owed_close_oks++;
    channel_end(channel);
}

static void on_flow(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct amqp_channel_flow_ok ok = {true};

    if (args->channel_flow.active)
        channel_send(channel, AMQP_CHANNEL_FLOW_OK, &ok);
    else
        channel_fail(channel, REFUSAL_NOT_IMPLEMENTED, id, "active=false");
}

static void on_second_open(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)args;
    channel_fail(channel, REFUSAL_CHANNEL_ERROR, id, "second 'channel.open' seen");
}

static void on_access_request(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct amqp_access_request_ok ok = {1};
    (void)args;
    (void)id;
    channel_send(channel, AMQP_ACCESS_REQUEST_OK, &ok);
}

static const struct {
    uint32_t id;
    channel_method_fn handle;
} handlers[] = {
    {AMQP_BASIC_PUBLISH, on_publish},
    {AMQP_BASIC_ACK, channel_basic_ack},
    {AMQP_BASIC_NACK, channel_basic_nack},
    {AMQP_BASIC_REJECT, channel_basic_reject},
    {AMQP_BASIC_GET, channel_basic_get},
    {AMQP_BASIC_CONSUME, channel_basic_consume},
    {AMQP_BASIC_CANCEL, channel_basic_cancel},
    {AMQP_BASIC_QOS, channel_basic_qos},
    {AMQP_BASIC_RECOVER, channel_basic_recover},
    {AMQP_BASIC_RECOVER_ASYNC, channel_basic_recover},
    {AMQP_QUEUE_DECLARE, channel_queue_declare},
    {AMQP_QUEUE_BIND, channel_queue_bind},
    {AMQP_QUEUE_UNBIND, channel_queue_unbind},
    {AMQP_QUEUE_PURGE, channel_queue_purge},
    {AMQP_QUEUE_DELETE, channel_queue_delete},
    {AMQP_EXCHANGE_DECLARE, channel_exchange_declare},
    {AMQP_EXCHANGE_DELETE, channel_exchange_delete},
    {AMQP_EXCHANGE_BIND, channel_exchange_bind},
    {AMQP_EXCHANGE_UNBIND, channel_exchange_unbind},
    {AMQP_CONFIRM_SELECT, channel_confirm_select},
    {AMQP_TX_SELECT, channel_tx_select},
    {AMQP_TX_COMMIT, channel_tx_commit},
    {AMQP_TX_ROLLBACK, channel_tx_rollback},
    {AMQP_CHANNEL_CLOSE, on_close},
    {AMQP_CHANNEL_FLOW, on_flow},
    {AMQP_CHANNEL_OPEN, on_second_open},
    {AMQP_ACCESS_REQUEST, on_access_request},
};

static channel_method_fn find_handler(uint32_t id)
{
    for (size_t i = 0; i < ARRAY_LEN(handlers); i++)
        if (handlers[i].id == id)
            return handlers[i].handle;
    return NULL;
}

static void method_frame(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    struct amqp_conn *conn = channel->conn;
    struct cursor in = cursor_of_str(frame->payload);
    union amqp_args args;
    uint32_t id = cursor_u32(&in);
    const struct amqp_method *method = amqp_method_find(id);
    channel_method_fn handle = find_handler(id);

    if (!method || !conn_decode(conn, method, &in, &args)) {
        if (!method)
            conn_fail(conn, REFUSAL_COMMAND_INVALID, id, "unimplemented method");
        return;
    }
    if (!handle) {
        conn_fail(conn, REFUSAL_COMMAND_INVALID, id, "unimplemented method");
        return;
    }
    if (UNLIKELY(conn->base.has_departed) && method_consumes(id))
        return;
    if (UNLIKELY(channel_may_look_up(channel)) && channel_lacks_name(channel, &args, id)) {
        channel_repeat(channel, frame);
        channel_look_up(channel);
        return;
    }
    channel->has_looked_up = false;
    handle(channel, &args, id);
    if (UNLIKELY(conn->asking != NULL)) {
        conn->asking = NULL;
        channel_repeat(channel, frame);
        channel_ask(channel);
    }
}

void channel_frame(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    if (UNLIKELY(channel->state != CHANNEL_OPEN))
        closing_frame(channel, frame);
    else if (UNLIKELY(channel->busy > 0) && !channel_may_join(channel, frame))
        channel_park(channel, frame);
    else if (channel->assembly)
        content_frame(channel, frame);
    else if (frame->type == AMQP_FRAME_METHOD)
        method_frame(channel, frame);
    else
        conn_fail(channel->conn, REFUSAL_UNEXPECTED_FRAME, 0,
                  "expected method frame, got non method frame instead");
}

/* ---- names ---- */

bool channel_queue_name(struct amqp_channel *channel, struct str *name, uint32_t id)
{
    if (name->len > 0)
        return true;
    *name = channel->last_queue;
    if (name->len == 0)
        channel_fail(channel, REFUSAL_NOT_FOUND, id, "no previously declared queue");
    return name->len > 0;
}
