/* SPDX-License-Identifier: Apache-2.0 */
/* From bytes to handlers of frames; the begin and the end of a connection. */
#include "proto/stomp/conn.h"

#include "base/mem.h"

/* Of waiting receipts, open transactions and the like. */
#define KEPT_MAX (64U << 20)
/* What an operation counts towards CONN_WORK_MAX: a declare costs as much as some hundred publishes. */
#define OPERATION_WORK 256U

/* ---- memory ---- */

void stomp_keep(struct stomp_conn *conn, size_t bytes)
{
    conn->kept_bytes += bytes;
    conn->client.broker->other_bytes += bytes;
    if (conn->kept_bytes > KEPT_MAX)
        stomp_fail(conn, "Processing error",
                   "Open transactions and pending receipts take more than 64 MiB");
}

void stomp_release(struct stomp_conn *conn, size_t bytes)
{
    conn->kept_bytes -= bytes;
    conn->client.broker->other_bytes -= bytes;
}

/* ---- operations ---- */

void stomp_operation_done(struct operation *operation, struct broker_shard *here)
{
    struct stomp_conn *conn = STOMP_OF((struct client *)operation->context, client);
    struct stomp_progress *progress = &conn->progress;

    (void)here;
    if (operation->refusal.code == REFUSAL_NONE) {
        progress->stage = progress->next_stage;
    } else if (operation->refusal.code == REFUSAL_LATER) {
        client_ask(&conn->client);
    } else if (!progress->refusal) {
        progress->refusal = mem_alloc(sizeof *progress->refusal);
        *progress->refusal = operation->refusal;
    }
    client_go_on(&conn->client);
}

struct operation stomp_operation(struct stomp_conn *conn, enum stomp_stage next)
{
    conn->progress.next_stage = next;
    conn->client.broker->work += OPERATION_WORK;
    return client_operation(&conn->client, stomp_operation_done);
}

/* ---- frames ---- */

static stomp_handler *find_handler(struct str command)
{
    static const struct {
        struct str command;
        stomp_handler *handle;
    } handlers[] = {
        {STR("SEND"), stomp_on_send},
        {STR("ACK"), stomp_on_ack},
        {STR("NACK"), stomp_on_nack},
        {STR("BEGIN"), stomp_on_begin},
        {STR("COMMIT"), stomp_on_commit},
        {STR("ABORT"), stomp_on_abort},
        {STR("SUBSCRIBE"), stomp_on_subscribe},
        {STR("UNSUBSCRIBE"), stomp_on_unsubscribe},
        {STR("CONNECT"), stomp_on_connect},
        {STR("STOMP"), stomp_on_connect},
        {STR("DISCONNECT"), stomp_on_disconnect},
    };

    for (size_t i = 0; i < ARRAY_LEN(handlers); i++)
        if (str_equals(command, handlers[i].command))
            return handlers[i].handle;
    return NULL;
}

static bool consumes(stomp_handler *handle)
{
    return handle == stomp_on_ack || handle == stomp_on_nack || handle == stomp_on_subscribe ||
           handle == stomp_on_unsubscribe;
}

static enum stomp_result dispatch(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    stomp_handler *handle = find_handler(frame->command);

    if (conn->progress.refusal)
        return conn->progress.has_new_queue ? stomp_delete_new_queue(conn)
                                            : stomp_refuse(conn, conn->progress.refusal);
    if (conn->client.state == CLIENT_STARTING && handle != stomp_on_connect)
        return stomp_connect_implicitly(conn);
    if (frame->has_bad_escape && conn->version != STOMP_1_0)
        return stomp_fail(conn, "Invalid frame", "A header has a backslash that begins no escape");
    if (!handle)
        return stomp_reject(conn, "Bad command", "Could not interpret command \"%.*s\"\n",
                            STR_ARG(frame->command));
    if (UNLIKELY(conn->client.holdings != HOLDS_CONSUMERS) && consumes(handle)) {
        stomp_abort_named(conn, frame);
        return FRAME_ANSWERED;
    }
    return handle(conn, frame);
}

static void clear_progress(struct stomp_progress *progress)
{
    str_free(progress->queue);
    mem_free(progress->refusal);
    *progress = (struct stomp_progress){0};
}

/* False: the frame must stay in the input. */
static bool handle_frame(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    enum stomp_result result;

    conn->progress.receipt = stomp_header(frame, STR("receipt"));
    do {
        result = dispatch(conn, frame);
    } while (result == FRAME_AGAIN && conn->client.state == CLIENT_OPEN &&
             !client_is_waiting(&conn->client) && !client_awaits_flow(&conn->client));
    if (result == FRAME_DONE && conn->progress.receipt.data)
        stomp_add_receipt(conn, conn->progress.receipt);
    conn->progress.receipt = str_of(NULL, 0);
    if (result == FRAME_AGAIN)
        return false;
    clear_progress(&conn->progress);
    return true;
}

/* A long body must not grow during an alarm. Its frame is not complete, so it may belong to any open transaction. */
static void hold_long_frame(struct client *client)
{
    if (client->base.safety.held_back > 0)
        (void)flow_holds_transaction(&client->flow);
    else
        (void)flow_holds_publish(&client->flow);
}

static size_t parse(struct client *client, struct str input)
{
    struct stomp_conn *conn = STOMP_OF(client, client);
    uint32_t size_max = conn->settings->frame_max;
    size_t ignored = conn->is_disconnecting ? input.len : stomp_padding(input);
    struct stomp_frame frame;
    enum stomp_status status;

    if (ignored > 0)
        return ignored;
    if (client->state == CLIENT_STARTING)
        size_max = MIN(size_max, conn->settings->frame_max_before_login);
    status = stomp_parse(input, size_max, &conn->progress.scan, &frame);
    if (status == STOMP_FRAME && stomp_version_of(conn, &frame) == STOMP_1_0)
        stomp_trim_values(&frame);
    if (status == STOMP_FRAME)
        return handle_frame(conn, &frame) ? frame.size : 0;
    if (status != STOMP_INCOMPLETE)
        stomp_fail(conn, "Invalid frame", stomp_status_text(status));
    else if (input.len > STOMP_HEAD_MAX)
        hold_long_frame(client);
    return 0;
}

/* ---- the session ---- */

static void on_ack_timeout(struct session *session, uint64_t timeout_ms)
{
    struct refusal refusal;

    refuse(&refusal, REFUSAL_PRECONDITION_FAILED,
           "delivery acknowledgement timed out after %llu ms (consumer_timeout)",
           (unsigned long long)timeout_ms);
    stomp_refuse(STOMP_OF(session, session), &refusal);
}

static void describe_session(const struct session *session, struct session_description *out)
{
    const struct stomp_conn *conn = CONTAINER_OF(session, const struct stomp_conn, session);

    *out =
        (struct session_description){.number = 1, .is_transactional = conn->transaction_count > 0};
}

const struct session_events stomp_session_events = {
    .deliver = stomp_deliver,
    .confirm = stomp_on_confirm,
    .cancelled = stomp_on_cancelled,
    .timed_out = on_ack_timeout,
    .describe = describe_session,
};

/* ---- begin and end ---- */

static void on_dismissed(struct client *client, enum client_dismissal why, const char *reason)
{
    struct refusal refusal;

    if (why == DISMISS_SILENT)
        return;
    refuse(&refusal, why == DISMISS_NO_MEMORY ? REFUSAL_RESOURCE_ERROR : REFUSAL_CONNECTION_FORCED,
           "%s", reason);
    stomp_refuse(STOMP_OF(client, client), &refusal);
}

static void stop_consuming(struct client *client)
{
    struct stomp_conn *conn = STOMP_OF(client, client);

    stomp_abort_settling(conn);
    client_stop_session(client, &conn->session);
}

static void on_end(struct client *client)
{
    struct stomp_conn *conn = STOMP_OF(client, client);

    stomp_abort_all(conn);
    if (client->base.session_count > 0)
        client_close_session(client, &conn->session);
}

static void on_free(struct client *client)
{
    struct stomp_conn *conn = STOMP_OF(client, client);

    stomp_release(conn, conn->kept_bytes);
    clear_progress(&conn->progress);
    str_free(conn->login_user);
    str_free(conn->login_vhost);
    str_free(conn->details);
    mem_free(conn->declared.hashes);
    mem_free(conn);
}

void stomp_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *context)
{
    static const struct client_ops ops = {
        .parse = parse,
        .logged_in = stomp_logged_in,
        .dismissed = on_dismissed,
        .heartbeat = stomp_send_heartbeat,
        .describe = stomp_describe,
        .stop_consuming = stop_consuming,
        .unfinished_memory = stomp_transactions_memory,
        .end = on_end,
        .ended = stomp_end_receipts,
        .free = on_free,
    };
    struct stomp_conn *conn = mem_alloc_zero(sizeof *conn);
    struct port *port = context;

    conn->client.ops = &ops;
    conn->settings = port->rules.settings;
    conn->is_web = port->protocol == &web_stomp_protocol;
    list_init(&conn->transactions);
    client_accept(&conn->client, shard, fd, peer, port, conn->settings->login_timeout_ms);
}
