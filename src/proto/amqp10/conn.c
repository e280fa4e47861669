/* SPDX-License-Identifier: Apache-2.0 */
/* From bytes to handlers of frames; the begin and the end of a connection. */
#include "proto/amqp10/conn.h"

#include "base/mem.h"
#include "proto/amqp10/link.h"

#include <stdio.h>

/* Before `open`, as in RabbitMQ: room for a token. */
#define LOGIN_FRAME_MAX 8192U

void amqp10_write(void *conn, struct str bytes)
{
    struct stream *stream = &((struct amqp10_conn *)conn)->client.stream;

    if (stream->fd != -1)
        stream_write(stream, bytes.data, bytes.len);
}

/* ---- errors ---- */

enum handled amqp10_fail(struct amqp10_conn *conn, const char *condition, const char *text)
{
    if (conn->engine && conn->client.state <= CLIENT_OPEN)
        engine_close(conn->engine, &(struct amqp10_error){condition, text});
    client_close_for(&conn->client, LOG_ERROR, "%s: %s", condition, text);
    return DONE;
}

const char *amqp10_condition_of(const struct refusal *refusal)
{
    switch (refusal->code) {
    case REFUSAL_ACCESS_REFUSED:
        return "amqp:unauthorized-access";
    case REFUSAL_NOT_FOUND:
        return "amqp:not-found";
    case REFUSAL_RESOURCE_LOCKED:
        return "amqp:resource-locked";
    case REFUSAL_PRECONDITION_FAILED:
        return "amqp:precondition-failed";
    case REFUSAL_FRAME_ERROR:
        return "amqp:decode-error";
    case REFUSAL_SYNTAX_ERROR:
        return "amqp:invalid-field";
    case REFUSAL_RESOURCE_ERROR:
        return "amqp:resource-limit-exceeded";
    case REFUSAL_NOT_ALLOWED:
        return "amqp:not-allowed";
    case REFUSAL_NOT_IMPLEMENTED:
        return "amqp:not-implemented";
    default:
        return "amqp:internal-error";
    }
}

/* ---- frames ---- */

static bool may_work(const struct amqp10_conn *conn)
{
    return conn->client.state == CLIENT_OPEN && !client_is_waiting(&conn->client);
}

static enum handled on_close(struct amqp10_conn *conn, const struct frame *frame)
{
    struct frame_error error;

    if (frame_is_end(frame, &error) && error.condition.len > 0)
        client_close_for(&conn->client, LOG_WARN, "the client reports %.*s: %.*s",
                         STR_ARG(error.condition), STR_ARG(error.text));
    else
        client_close(&conn->client);
    return DONE;
}

static enum handled dispatch(struct amqp10_conn *conn, const struct frame *frame)
{
    enum composite kind = frame->fields.kind;

    if (kind == UNKNOWN_COMPOSITE)
        return DONE;
    if (conn->phase != PHASE_FRAMES)
        return amqp10_on_handshake(conn, frame);
    if (kind >= AMQP10_BEGIN && kind <= AMQP10_END)
        return amqp10_on_session_frame(conn, frame);
    if (kind != AMQP10_CLOSE)
        return amqp10_fail(conn, "amqp:illegal-state", "the connection is open already");
    return on_close(conn, frame);
}

static size_t handle_frame(struct amqp10_conn *conn, const struct frame *frame, struct str input)
{
    enum handled handled;

    while ((handled = dispatch(conn, frame)) != DONE) {
        conn->is_repeated = true;
        if (conn->blockade.holds_frame) {
            incoming_review_wait(conn, input);
            return 0;
        }
        if (handled == NEXT_TURN)
            conn->client.broker->work += CONN_WORK_MAX;
        if (handled == NEXT_TURN || !may_work(conn) || client_awaits_flow(&conn->client))
            return 0;
    }
    progress_clear(&conn->progress);
    conn->is_repeated = false;
    if (conn->engine && engine_failure(conn->engine))
        client_close_for(&conn->client, LOG_ERROR, "%s", engine_failure(conn->engine));
    return frame->size;
}

static size_t parse(struct client *client, struct str input)
{
    struct amqp10_conn *conn = CONN_OF(client, client);
    enum frame_status status;
    struct frame frame;

    if (conn->phase == PHASE_SASL_HEADER || conn->phase == PHASE_HEADER)
        return amqp10_on_header(conn, input);
    status = frame_read(input, conn->frame_max, &frame);
    if (status == FRAME_COMPLETE)
        return handle_frame(conn, &frame, input);
    if (status == FRAME_BAD_HEADER)
        amqp10_fail(conn, "amqp:connection:framing-error",
                    "a frame has a bad header, or is larger than max-frame-size");
    else if (status == FRAME_BAD_BODY)
        amqp10_fail(conn, "amqp:decode-error",
                    "a frame is unknown, lacks a field, or has one of a wrong type or size");
    return 0;
}

/* ---- chores ---- */

/* After a wait the client is parsed, which leads here again. */
static void tidy(struct amqp10_conn *conn)
{
    struct list *chore;

    if (conn->has_ending_session && may_work(conn)) {
        conn->has_ending_session = false;
        LIST_FOR_EACH (at, &conn->sessions)
            if (SESSION_OF(at, in_conn)->state == SESSION_ENDING)
                amqp10_session_release(SESSION_OF(at, in_conn));
    }
    while (may_work(conn) && (chore = list_pop_front(&conn->chores)))
        amqp10_link_do_chore(LINK_OF(chore, chore));
}

static void on_tidy(struct deferred *work, struct shard *shard)
{
    struct amqp10_conn *conn = CONN_OF(work, tidy);

    conn->is_tidy_due = false;
    tidy(conn);
    shard_poke(shard); /* new credit is passed on by the next turn */
}

void amqp10_tidy_later(struct amqp10_conn *conn)
{
    if (conn->is_tidy_due || conn->client.state != CLIENT_OPEN)
        return;
    conn->is_tidy_due = true;
    shard_defer(conn->client.broker->shard, &conn->tidy, on_tidy);
}

static void on_parsed(struct client *client)
{
    struct amqp10_conn *conn = CONN_OF(client, client);

    if (client->state == CLIENT_OPEN)
        tidy(conn);
}

/* ---- begin and end ---- */

static void send_heartbeat(struct client *client)
{
    amqp10_write(CONN_OF(client, client), AMQP10_EMPTY_FRAME);
}

static void on_dismissed(struct client *client, enum client_dismissal why, const char *reason)
{
    struct amqp10_conn *conn = CONN_OF(client, client);
    char text[REFUSAL_TEXT_MAX];

    if (why == DISMISS_SILENT || why == DISMISS_NO_MEMORY) {
        amqp10_fail(conn, "amqp:resource-limit-exceeded", reason);
        return;
    }
    snprintf(text, sizeof text, "Connection forced: %s", reason); /* RabbitMQ's words */
    amqp10_fail(conn, "amqp:connection:forced", text);
}

/* The chores of the detached links cancel their consumers, and return what is unsettled. */
static void stop_consuming(struct client *client)
{
    LIST_FOR_EACH (at, &CONN_OF(client, client)->sessions)
        LIST_FOR_EACH (each, &SESSION_OF(at, in_conn)->links)
            if (LINK_OF(each, in_session)->is_outgoing)
                amqp10_link_fail(LINK_OF(each, in_session), "amqp:link:detach-forced",
                                 "the client has closed its connection");
}

static uint64_t unfinished_bytes(struct client *client)
{
    return CONN_OF(client, client)->gathered_bytes;
}

static uint64_t unfinished_memory(struct client *client)
{
    return CONN_OF(client, client)->partial_bytes;
}

static void on_end(struct client *client)
{
    LIST_FOR_EACH (at, &CONN_OF(client, client)->sessions)
        amqp10_session_release(SESSION_OF(at, in_conn));
}

static void on_ended(struct client *client)
{
    struct amqp10_conn *conn = CONN_OF(client, client);

    timer_stop(&client->broker->shard->timers, &conn->blockade.timer);
    list_remove(&conn->blockade.watcher.link);
    timer_stop(&client->broker->shard->timers, &conn->filter_budget.pause);
    LIST_FOR_EACH_SAFE (at, &conn->sessions)
        amqp10_session_free(SESSION_OF(at, in_conn));
    if (conn->engine)
        engine_close(conn->engine, NULL);
    engine_free(conn->engine);
    conn->engine = NULL;
}

static void on_free(struct client *client)
{
    struct amqp10_conn *conn = CONN_OF(client, client);

    str_free(conn->properties);
    str_free(conn->details);
    mem_free(conn->by_channel.slots);
    mem_free(conn);
}

static const struct client_ops ops = {
    .parse = parse,
    .parsed = on_parsed,
    .authenticated = amqp10_authenticated,
    .challenged = amqp10_challenged,
    .logged_in = amqp10_logged_in,
    .dismissed = on_dismissed,
    .heartbeat = send_heartbeat,
    .is_congested = incoming_is_congested,
    .stalled_bytes = outgoing_stalled_bytes,
    .describe = amqp10_describe,
    .stop_consuming = stop_consuming,
    .unfinished_bytes = unfinished_bytes,
    .unfinished_memory = unfinished_memory,
    .end = on_end,
    .ended = on_ended,
    .free = on_free,
};

static struct client *new_client(struct shard *shard, const struct port *port,
                                 const struct limits *limits)
{
    struct amqp10_conn *conn = mem_alloc_zero(sizeof *conn);

    conn->client.ops = &ops;
    conn->client.title = "AMQP 1.0";
    conn->client.base.label = protocol_label_find(broker_of(shard)->node, amqp10_module.labels[0]);
    conn->settings = port->rules.settings;
    conn->frame_max = MAX(limits->initial_frame_max, LOGIN_FRAME_MAX);
    conn->progress.client = &conn->client;
    list_init(&conn->sessions);
    list_init(&conn->chores);
    timer_init(&conn->blockade.timer, incoming_on_blockade_timer);
    list_init(&conn->blockade.watcher.link);
    conn->blockade.watcher.on_alarm = incoming_on_alarm;
    timer_init(&conn->filter_budget.pause, outgoing_on_filter_pause_end);
    return &conn->client;
}

void amqp10_adopt(const struct handover *handover)
{
    const struct limits *limits = node_limits(broker_of(handover->shard)->node);

    client_adopt(new_client(handover->shard, handover->port, limits), handover,
                 limits->handshake_ms);
}

void amqp10_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *port)
{
    const struct limits *limits = node_limits(broker_of(shard)->node);

    client_accept(new_client(shard, port, limits), shard, fd, peer, port, limits->handshake_ms);
}
