/* SPDX-License-Identifier: Apache-2.0 */
/* A connection from accept to close: sending, errors, heartbeats. */
#include "auth/login/login.h"
#include "proto/amqp091/publish.h"
#include "proto/amqp091/conn.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/events/event.h"
#include "broker/node/connections.h"
#include "broker/ops/operation_queue.h"
#include "broker/state/port.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/conn_log.h"

#include <stdarg.h>
#include <stdio.h>

/* How long a client may take to answer connection.close. */
#define CLOSE_OK_MS 10000U
/* How long it may take to close the socket after our close-ok, as in RabbitMQ. */
#define CLIENT_CLOSE_MS 30000U
/* How long RabbitMQ waits before it closes the socket of a client whose frames are broken. */
#define BROKEN_LINGER_MS 3000U
/* How long clients may take to answer while the node stops. */
#define STOP_MS 2000U

static void conn_maybe_free(struct amqp_conn *conn);

/* ---- sending ---- */

void conn_send(struct amqp_conn *conn, uint16_t channel, uint32_t method, const void *args)
{
    struct stream *stream = &conn->stream;
    struct writer w;

    if (stream->fd == -1)
        return;
    w = writer_of(stream_reserve(stream, STREAM_RESERVE_MAX), STREAM_RESERVE_MAX);
    amqp_frame_method(&w, channel, method, args);
    BUG_ON(w.failed, "method %08x does not fit", method);
    stream_commit(stream, writer_len(&w));
}

struct str refusal_format(const struct refusal *refusal, char *text, size_t cap)
{
    const char *name = amqp_reply_name(refusal->code);
    int n = snprintf(text, cap, "%s - %s", name ? name : "INTERNAL_ERROR", refusal->text);
    size_t len = n < 0 ? 0 : MIN((size_t)n, cap - 1);
    /* A short string holds 255 bytes. RabbitMQ cuts longer texts in the same way, but also within a
     * character, which clients then fail to decode. */
    if (len > 255) {
        len = str_cut_utf8(str_of(text, len), 252).len;
        memcpy(text + len, "...", 3);
        len += 3;
    }
    return str_of(text, len);
}

void conn_set_state(struct amqp_conn *conn, enum conn_state state)
{
    BUG_ON(conn->state == CONN_DONE && state != CONN_DONE, "state %d after the end", state);
    conn->state = state;
}

static void start_close_timer(struct amqp_conn *conn, uint64_t ms)
{
    if (conn->has_input_end)
        ms = FLOW_ANSWER_POLL_MS;
    timer_start(&conn->stream.shard->timers, &conn->timer, conn->stream.shard->now_ms + ms);
}

void conn_tell_refusal(struct amqp_conn *conn, const struct refusal *refusal, uint32_t method)
{
    char text[REFUSAL_TEXT_MAX + 64];
    struct amqp_connection_close args = {
        .reply_code = (uint16_t)refusal->code,
        .reply_text = refusal_format(refusal, text, sizeof text),
        .class_id = amqp_class_of(method),
        .method_id = amqp_method_of(method),
    };

    conn_send(conn, 0, AMQP_CONNECTION_CLOSE, &args);
    conn_set_state(conn, CONN_CLOSING);
    flow_forget(&conn->flow);
    start_close_timer(conn, conn->discards_input ? BROKEN_LINGER_MS : CLOSE_OK_MS);
    conn_end_channels(conn);
}

void conn_refuse(struct amqp_conn *conn, const struct refusal *refusal, uint32_t method)
{
    if (conn->state >= CONN_CLOSING)
        return;
    conn_log_refusal(conn, refusal, method);
    conn_tell_refusal(conn, refusal, method);
}

void conn_fail(struct amqp_conn *conn, enum refusal_code code, uint32_t method, const char *fmt,
               ...)
{
    struct refusal refusal = {.code = (int)code};
    va_list args;

    va_start(args, fmt);
    vsnprintf(refusal.text, sizeof refusal.text, fmt, args);
    va_end(args);
    conn_refuse(conn, &refusal, method);
}

/* ---- the end ---- */

static void free_conn(struct deferred *work, struct shard *shard)
{
    struct amqp_conn *conn = CONTAINER_OF(work, struct amqp_conn, deferred);

    (void)shard;
    for (uint32_t i = 0; i < conn->page_count; i++)
        mem_free(conn->pages[i]);
    mem_free(conn->pages);
    mem_free((void *)(uintptr_t)conn->client_properties.data);
    conn_drop_secret(conn);
    mem_free((void *)(uintptr_t)conn->challenged_user.data);
    conn->challenged_user = str_of(NULL, 0);
    identity_fini(&conn->base.identity);
    mem_free(conn);
}

void conn_cut(struct amqp_conn *conn)
{
    conn->discards_input = true;
    conn_set_state(conn, CONN_CLOSING);
    flow_forget(&conn->flow);
    start_close_timer(conn, BROKEN_LINGER_MS);
    conn_end_channels(conn);
}

static void conn_maybe_free(struct amqp_conn *conn)
{
    struct shard *shard = conn->stream.shard;

    if (conn->state != CONN_DONE || conn->channel_count > 0 || !conn->queues_are_gone ||
        conn->is_freeing)
        return;
    conn->is_freeing = true;
    timer_stop(&shard->timers, &conn->timer);
    if (conn->is_counted)
        atomic_fetch_sub(&conn->base.port->clients, 1);
    flow_fini(&conn->flow);
    broker_remove_connection(conn->broker, &conn->base);
    shard_defer(shard, &conn->deferred, free_conn);
}

void conn_drop(struct amqp_conn *conn)
{
    if (conn->stream.fd != -1) {
        conn_log_end(conn);
        event_connection_closed(conn->broker, &conn->base);
        stream_close(&conn->stream);
        flow_count_output(
            &conn->flow); /* Its channels may wait for a get that the count holds up. */
        if (conn->base.has_departed)
            flow_forget(&conn->flow);
        /* The parser still reads the input; it frees it when it returns. */
        if (!conn->is_parsing)
            input_fini(&conn->input, conn->stream.shard);
    }
    conn_set_state(conn, CONN_DONE);
    conn_end_channels(conn);
    conn_maybe_free(conn);
}

void conn_end_input(struct amqp_conn *conn)
{
    bool has_frames = conn_has_busy_channel(conn);
    bool is_busy = has_frames || stream_holds_output(&conn->stream) ||
                   (conn->state == CONN_ENDING && !conn->queues_are_gone);

    /* The publishes that an alarm has held back have no deadline. */
    if (!(has_frames && conn->base.has_departed) && !flow_awaits_answers(&conn->flow, is_busy)) {
        conn_drop(conn);
        return;
    }
    conn->has_input_end = true;
    conn->is_settled = true;
    stream_pause(&conn->stream);
    start_close_timer(conn, FLOW_ANSWER_POLL_MS);
}

/* Channels and exclusive queues are gone: now a client that asked for the close gets its answer. */
static void conn_ended(struct amqp_conn *conn)
{
    if (conn->state == CONN_ENDING) {
        conn_send(conn, 0, AMQP_CONNECTION_CLOSE_OK, NULL);
        /* The client closes the socket; if it does not, we do. */
        conn->discards_input = true;
        start_close_timer(conn, CLIENT_CLOSE_MS);
    }
    conn_maybe_free(conn);
}

static void on_queues_gone(struct operation *operation, struct broker_shard *here)
{
    struct amqp_conn *conn = operation->context;

    (void)here;
    conn->queues_are_gone = true;
    conn_ended(conn);
}

static void end_queues(struct amqp_conn *conn)
{
    struct exclusive_queues_delete request = {.vhost = conn->base.vhost, .connection = &conn->base};

    if (conn->has_queue_end)
        return;
    conn->has_queue_end = true;
    if (conn->base.vhost) {
        request.operation.done = on_queues_gone;
        request.operation.context = conn;
        exclusive_queues_delete_start(conn->broker, &request);
        return;
    }
    conn->queues_are_gone = true;
    conn_ended(conn);
}

void conn_end_channels(struct amqp_conn *conn)
{
    if (conn->login)
        login_forget(conn->login, "AMQP 0-9-1");
    conn->login = NULL;
    if (conn->inquiry)
        inquiry_forget(conn->inquiry);
    conn->inquiry = NULL;
    conn->channel_count++; /* the last channel must not end the connection inside the loop */
    LIST_FOR_EACH_SAFE (link, &conn->channels)
        channel_end(conn_channel_at(link));
    conn_channel_gone(conn);
}

void conn_channel_gone(struct amqp_conn *conn)
{
    BUG_ON(conn->channel_count == 0, "more channels gone than came");
    conn->channel_count--;
    if (conn->channel_count == 0 && conn->state >= CONN_CLOSING)
        end_queues(conn);
}

void conn_set_channel(struct amqp_conn *conn, uint16_t number, struct amqp_channel *channel)
{
    uint32_t index = number / CHANNELS_PER_PAGE;
    struct channel_page *page;

    if (index >= conn->page_count) {
        conn->pages = mem_resize(conn->pages, (index + 1) * sizeof *conn->pages);
        memset(conn->pages + conn->page_count, 0,
               (index + 1 - conn->page_count) * sizeof *conn->pages);
        conn->page_count = index + 1;
    }
    if (!conn->pages[index])
        conn->pages[index] = mem_alloc_zero(sizeof *conn->pages[index]);
    page = conn->pages[index];
    page->channels[number % CHANNELS_PER_PAGE] = channel;
    page->closed &= ~(1ULL << number % CHANNELS_PER_PAGE);
}

void conn_clear_channel(struct amqp_conn *conn, uint16_t number)
{
    struct channel_page *page = conn->pages[number / CHANNELS_PER_PAGE];

    page->channels[number % CHANNELS_PER_PAGE] = NULL;
    page->closed |= 1ULL << number % CHANNELS_PER_PAGE;
    conn->closed_ms = conn->stream.shard->now_ms;
}

bool conn_was_closed(const struct amqp_conn *conn, uint16_t number)
{
    uint32_t index = number / CHANNELS_PER_PAGE;

    return index < conn->page_count && conn->pages[index] &&
           (conn->pages[index]->closed >> number % CHANNELS_PER_PAGE & 1);
}

/* ---- timers ---- */

void conn_send_heartbeat(struct amqp_conn *conn)
{
    struct writer w =
        writer_of(stream_reserve(&conn->stream, AMQP_FRAME_OVERHEAD), AMQP_FRAME_OVERHEAD);
    amqp_frame_heartbeat(&w);
    stream_commit(&conn->stream, writer_len(&w));
}

/* Runs twice per heartbeat interval. Sends a heartbeat when nothing else was sent, and closes the
 * connection when nothing has arrived for two intervals. After a pause of the node, input may still be unread. */
static void check_heartbeat(struct amqp_conn *conn)
{
    struct stream *stream = &conn->stream;
    uint64_t now = stream->shard->now_ms;
    uint64_t period = conn->heartbeat_s * 1000ULL;

    /* While we do not read the connection, silence says nothing about the client. */
    if (conn->flow.stops != 0 || stream->received_total != conn->received_seen) {
        conn->received_seen = stream->received_total;
        conn->quiet_since_ms = now;
    } else if (now - conn->quiet_since_ms >= 2 * period && stream_unread_bytes(stream) == 0) {
        conn_log_closing(conn, LOG_ERROR, "missed heartbeats from client, timeout: %us",
                         conn->heartbeat_s);
        conn_drop(conn);
        return;
    }
    if (now - stream->last_sent_ms >= period / 2 && stream->out_bytes == 0)
        conn_send_heartbeat(conn);
    timer_start(&stream->shard->timers, &conn->timer, now + period / 2);
}

static void on_timer(struct timer *timer)
{
    struct amqp_conn *conn = CONTAINER_OF(timer, struct amqp_conn, timer);

    if (conn->has_input_end) {
        conn_end_input(conn);
        return;
    }
    if (conn->state == CONN_OPEN) {
        check_heartbeat(conn);
        return;
    }
    if (conn->state < CONN_OPEN && conn->is_timing_tls && tls_is_ready(&conn->stream)) {
        conn->is_timing_tls = false;
        start_close_timer(conn, node_limits(conn->broker->node)->handshake_ms);
        return;
    }
    if (conn->state < CONN_OPEN)
        conn_log_closing(conn, LOG_ERROR,
                         conn->is_timing_tls ? "ssl_handshake_timeout" : "handshake_timeout");
    conn_drop(conn);
}

/* ---- accept, stop ---- */

static void on_stop(struct connection *base)
{
    struct amqp_conn *conn = CONTAINER_OF(base, struct amqp_conn, base);

    if (conn->state == CONN_OPEN) {
        conn_fail(conn, REFUSAL_CONNECTION_FORCED, 0,
                  "broker forced connection closure with reason 'shutdown'");
        start_close_timer(conn, STOP_MS);
    } else if (conn->state < CONN_OPEN) {
        conn_drop(conn);
    } else if (conn->state != CONN_DONE) {
        start_close_timer(conn, STOP_MS);
    }
}

static bool on_close(struct connection *base, const char *reason)
{
    struct amqp_conn *conn = CONTAINER_OF(base, struct amqp_conn, base);

    if (conn->state > CONN_OPEN)
        return false;
    if (conn->state == CONN_OPEN)
        conn_fail(conn, REFUSAL_CONNECTION_FORCED, 0, "%s", reason);
    else
        conn_drop(conn);
    return true;
}

static void on_drop(struct connection *base, const char *reason)
{
    struct amqp_conn *conn = CONTAINER_OF(base, struct amqp_conn, base);

    conn_log_closing(conn, LOG_ERROR, "%s", reason);
    conn_drop(conn);
}

static const struct connection_events amqp_connection_events = {
    .stop = on_stop,
    .close = on_close,
    .unblock = conn_flow_unblock,
    .describe = conn_describe,
    .count_unfinished = conn_count_unfinished,
    .refuse_unfinished = conn_refuse_unfinished,
    .drop = on_drop,
};

static void accept_client(struct shard *shard, int fd, const struct sockaddr_storage *peer,
                          void *context)
{
    struct amqp_conn *conn = mem_alloc_zero(sizeof *conn);
    const struct node *node = broker_of(shard)->node;
    const struct limits *limits = node_limits(node);
    int rc;

    conn->broker = broker_of(shard);
    conn->peer = *peer;
    conn->frame_max = limits->initial_frame_max;
    conn->in_place_max = (uint32_t)MIN(limits->message_max_bytes, (uint64_t)PUBLISH_IN_PLACE_MAX);
    conn->has_log_end = true; /* until conn_log_accepted */
    conn->base.events = &amqp_connection_events;
    list_init(&conn->channels);
    list_init(&conn->crowded);
    list_init(&conn->held);
    connection_init(&conn->base);
    conn->base.stream = &conn->stream;
    conn->base.port = context;
    conn->flow =
        (struct flow){.ops = &amqp_flow_ops, .connection = &conn->base, .stream = &conn->stream};
    timer_init(&conn->timer, on_timer);
    rc = stream_open(&conn->stream, shard, fd, &amqp_stream_events);
    if (rc != 0) {
        log_warn("cannot add a new connection to the event loop; it is closed. Check the free "
                 "memory and fs.epoll.max_user_watches",
                 "error='%s'", err_text(rc));
        mem_free(conn);
        return;
    }
    port_set_transport(context, &conn->stream, &conn->peer);
    conn->is_timing_tls = port_tls_handshake_ms(context) > 0;
    start_close_timer(conn,
                      conn->is_timing_tls ? port_tls_handshake_ms(context) : limits->handshake_ms);
    broker_add_connection(conn->broker, &conn->base);
}

const struct protocol amqp_protocol = {.name = "amqp",
                                       .tls_name = "amqp/ssl",
                                       .title = "AMQP 0-9-1 and AMQP 1.0",
                                       .accept = accept_client};
