/* SPDX-License-Identifier: Apache-2.0 */
/* From bytes to handlers of commands; the begin and the end of a connection. */
#include "proto/stream/conn.h"

#include "base/mem.h"
#include "broker/session/places.h"
#include "core/counters.h"
#include "proto/stream/consumer.h"

/* ---- frames ---- */

#define IN(phase) (1U << (phase))

static const struct command {
    rsp_handler *handle;
    unsigned phases;
} commands[RSP_KEYS] = {
    [RSP_PEER_PROPERTIES] = {rsp_on_peer_properties, IN(PHASE_GREETING)},
    [RSP_SASL_HANDSHAKE] = {rsp_on_sasl_handshake, IN(PHASE_LOGIN) | IN(PHASE_OPEN)},
    [RSP_SASL_AUTHENTICATE] = {rsp_on_sasl_authenticate, IN(PHASE_LOGIN) | IN(PHASE_OPEN)},
    [RSP_TUNE] = {rsp_on_tune, IN(PHASE_TUNING)},
    [RSP_OPEN] = {rsp_on_open, IN(PHASE_OPENING)},
    [RSP_CLOSE] = {rsp_on_close, ~0U},
    [RSP_COMMAND_VERSIONS] = {rsp_on_command_versions, IN(PHASE_OPEN)},
    [RSP_DECLARE_PUBLISHER] = {rsp_on_declare_publisher, IN(PHASE_OPEN)},
    [RSP_PUBLISH] = {rsp_on_publish, IN(PHASE_OPEN)},
    [RSP_DELETE_PUBLISHER] = {rsp_on_delete_publisher, IN(PHASE_OPEN)},
    [RSP_STORE_OFFSET] = {rsp_on_store_offset, IN(PHASE_OPEN)},
    [RSP_SUBSCRIBE] = {rsp_on_subscribe, IN(PHASE_OPEN)},
    [RSP_CREDIT] = {rsp_on_credit, IN(PHASE_OPEN)},
    [RSP_UNSUBSCRIBE] = {rsp_on_unsubscribe, IN(PHASE_OPEN)},
    [RSP_CONSUMER_UPDATE] = {rsp_on_consumer_update, IN(PHASE_OPEN)},
    [RSP_QUERY_SEQUENCE] = {rsp_on_query, IN(PHASE_OPEN)},
    [RSP_QUERY_OFFSET] = {rsp_on_query, IN(PHASE_OPEN)},
    [RSP_STATS] = {rsp_on_query, IN(PHASE_OPEN)},
    [RSP_RESOLVE_OFFSET] = {rsp_on_query, IN(PHASE_OPEN)},
    [RSP_METADATA] = {rsp_on_metadata, IN(PHASE_OPEN)},
    [RSP_ROUTE] = {rsp_on_partitions, IN(PHASE_OPEN)},
    [RSP_PARTITIONS] = {rsp_on_partitions, IN(PHASE_OPEN)},
    [RSP_CREATE] = {rsp_on_create, IN(PHASE_OPEN)},
    [RSP_DELETE] = {rsp_on_delete, IN(PHASE_OPEN)},
    [RSP_CREATE_SUPER_STREAM] = {rsp_on_create_super_stream, IN(PHASE_OPEN)},
    [RSP_DELETE_SUPER_STREAM] = {rsp_on_delete_super_stream, IN(PHASE_OPEN)},
};

/* False: the frame must stay in the input. */
static bool dispatch(struct rsp_conn *conn, const struct rsp_request *request)
{
    bool is_done;

    conn->current.key = request->key;
    conn->current.correlation = request->correlation;
    conn->current.id = request->id;
    conn->current.start = request->start;
    if (commands[request->key].phases & IN(conn->phase))
        commands[request->key].handle(conn, request);
    else if (request->key != RSP_HEARTBEAT)
        rsp_fail(conn, RSP_UNKNOWN_FRAME, "unexpected frame");
    is_done = !conn->current.must_repeat;
    conn->current.must_repeat = false;
    return is_done;
}

/* RabbitMQ takes a Publish above frame_max, and some clients do not split their batches. */
static uint64_t size_max(const struct rsp_conn *conn, uint16_t key)
{
    uint64_t of_message = node_limits(conn->client.broker->node)->message_max_bytes;

    if (conn->phase != PHASE_OPEN)
        return conn->settings->frame_max_before_login;
    if (key == RSP_PUBLISH || conn->settings->frame_max == 0)
        return MAX(of_message, (uint64_t)conn->settings->frame_max);
    return conn->settings->frame_max;
}

static size_t parse(struct client *client, struct str input)
{
    struct rsp_conn *conn = RSP_OF(client, client);
    struct cursor in = cursor_of_str(input);
    uint32_t size = cursor_u32(&in);
    struct cursor ahead = in;
    uint16_t key = cursor_u16(&ahead);
    struct rsp_request request;

    if (ahead.failed)
        return 0;
    if (size > size_max(conn, key))
        rsp_fail(conn, RSP_FRAME_TOO_LARGE, "frame too large");
    else if ((key == RSP_PUBLISH && conn->phase == PHASE_OPEN &&
              flow_holds_publish(&client->flow)) ||
             size > cursor_left(&in))
        return 0;
    else if (!rsp_request_read(cursor_str(&in, size), &request))
        rsp_fail(conn, RSP_UNKNOWN_FRAME, "unknown frame");
    else if (dispatch(conn, &request))
        return RSP_SIZE_BYTES + size;
    return 0;
}

/* ---- what cannot be done while a queue delivers ---- */

static void settle(struct rsp_conn *conn)
{
    struct ring *finished = &conn->consuming.finished;

    for (; finished->count > 0; ring_pop(finished))
        session_settle_range(&conn->session, *RING_AT(finished, uint64_t, 0), 1, QUEUE_SETTLE_ACK);
}

static void on_later(struct deferred *work, struct shard *shard)
{
    struct rsp_conn *conn = RSP_OF(work, later);

    (void)shard;
    conn->is_later_due = false;
    if (conn->client.state != CLIENT_OPEN)
        return;
    if (conn->is_review_due) {
        conn->is_review_due = false;
        rsp_review_streams(conn);
        rsp_cancel_unused(conn);
    }
    settle(conn);
}

void rsp_settle_later(struct rsp_conn *conn)
{
    if (conn->is_later_due || conn->client.state != CLIENT_OPEN)
        return;
    conn->is_later_due = true;
    shard_defer(conn->client.broker->shard, &conn->later, on_later);
}

void rsp_review_later(struct rsp_conn *conn)
{
    conn->is_review_due = true;
    rsp_settle_later(conn);
}

/* ---- the session ---- */

static void describe_session(const struct session *session, struct session_description *out)
{
    (void)session;
    *out = (struct session_description){.number = 1};
}

static void count_messages(const struct session *session, struct counters *out)
{
    const struct rsp_conn *conn = CONTAINER_OF(session, const struct rsp_conn, session);

    out->values[COUNTER_PUBLISH] = conn->publishing.published;
    out->values[COUNTER_PUBLISH_CONFIRMING] = conn->publishing.published;
    out->values[COUNTER_CONFIRM] = conn->publishing.confirmed;
    out->values[COUNTER_DELIVER_NO_ACK] = conn->consuming.delivered;
}

static void on_catalog_change(struct catalog_watch *watch)
{
    rsp_review_later(RSP_OF(watch, watch));
}

void rsp_open_session(struct rsp_conn *conn)
{
    static const struct session_events events = {
        .deliver = rsp_on_delivery,
        .confirm = rsp_on_confirm,
        .cancelled = rsp_on_cancelled,
        .describe = describe_session,
        .count_batched = count_messages,
        .is_channel_less = true,
    };

    conn->client.base.label = protocol_label_find(conn->client.broker->node, rsp_module.labels[0]);
    client_open_session(&conn->client, &conn->session, &events);
    conn->session.is_confirming = true;
    places_set_limit(&conn->session, 0);
    catalog_watch_start(conn->client.broker, &conn->watch, on_catalog_change);
}

/* ---- the client ---- */

static void send_heartbeat(struct client *client)
{
    struct rsp_frame frame;

    rsp_begin(&frame, RSP_HEARTBEAT, 0);
    rsp_send(RSP_OF(client, client), &frame);
}

static bool is_out_of_credit(const struct client *client)
{
    return CONTAINER_OF(client, const struct rsp_conn, client)->publishing.is_out_of_credit;
}

static void describe(const struct client *client, struct connection_description *out)
{
    const struct rsp_conn *conn = CONTAINER_OF(client, const struct rsp_conn, client);

    out->client_properties = conn->properties;
    out->details = str_of(conn->consuming.details, conn->consuming.details_len);
    out->heartbeat_s = conn->heartbeat_s;
    out->frame_max = conn->frame_max;
    out->channel_max = 1;
    out->memory_bytes = sizeof *conn + conn->properties.len;
}

/* Clients reconnect when the socket just closes; some take a Close frame as final. RabbitMQ sends none either. */
static void on_dismissed(struct client *client, enum client_dismissal why, const char *reason)
{
    if (why == DISMISS_NO_MEMORY)
        rsp_fail(RSP_OF(client, client), RSP_FRAME_TOO_LARGE, reason);
}

static void stop_consuming(struct client *client)
{
    struct rsp_conn *conn = RSP_OF(client, client);

    for (uint32_t id = 0; id < RSP_IDS; id++)
        if (conn->consuming.consumers[id])
            rsp_consumer_end(conn->consuming.consumers[id]);
    rsp_cancel_unused(conn);
}

static void on_end(struct client *client)
{
    struct rsp_conn *conn = RSP_OF(client, client);

    if (conn->phase != PHASE_OPEN)
        return;
    catalog_watch_stop(&conn->watch);
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        rsp_publisher_end(conn, id);
        if (conn->consuming.consumers[id])
            rsp_consumer_end(conn->consuming.consumers[id]);
    }
    client_close_session(client, &conn->session);
}

static void on_free(struct client *client)
{
    struct rsp_conn *conn = RSP_OF(client, client);

    rsp_forget_batches(conn);
    mem_free(conn->consuming.finished.items);
    id_map_free_values(&conn->watched);
    str_free(conn->properties);
    mem_free(conn);
}

void rsp_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *context)
{
    static const struct client_ops ops = {
        .parse = parse,
        .authenticated = rsp_authenticated,
        .challenged = rsp_challenged,
        .answered = rsp_review_permissions,
        .logged_in = rsp_logged_in,
        .dismissed = on_dismissed,
        .heartbeat = send_heartbeat,
        .drained = rsp_send_chunks,
        .stalled_bytes = rsp_stalled_bytes,
        .is_congested = is_out_of_credit,
        .describe = describe,
        .stop_consuming = stop_consuming,
        .end = on_end,
        .free = on_free,
    };
    struct rsp_conn *conn = mem_alloc_zero(sizeof *conn);
    struct port *port = context;

    conn->client.ops = &ops;
    conn->settings = port->rules.settings;
    conn->consuming.deliver_version = 1;
    list_init(&conn->consuming.ready);
    rsp_count_consumers(&conn->consuming, 0);
    client_accept(&conn->client, shard, fd, peer, port, conn->settings->login_timeout_ms);
}

/* ---- listings ---- */

bool rsp_owns(const struct connection *connection)
{
    return connection->port && connection->port->protocol == &rsp_protocol;
}

const struct rsp_publisher_facts *rsp_publisher_at(const struct connection *connection, uint32_t id)
{
    const struct rsp_conn *conn = CONTAINER_OF(connection, const struct rsp_conn, client.base);

    return conn->publishing.publishers[id] ? &conn->publishing.publishers[id]->facts : NULL;
}

const struct rsp_consumer_facts *rsp_consumer_at(const struct connection *connection, uint32_t id)
{
    const struct rsp_conn *conn = CONTAINER_OF(connection, const struct rsp_conn, client.base);

    return conn->consuming.consumers[id] ? &conn->consuming.consumers[id]->facts : NULL;
}
