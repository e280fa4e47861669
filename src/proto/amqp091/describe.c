/* SPDX-License-Identifier: Apache-2.0 */
/* Connections and channels as listings show them. */
#include "broker/state/description.h"

#include "proto/amqp091/conn_internal.h"

static const char *state_name(const struct amqp_conn *conn)
{
    static const char *const names[] = {
        [CONN_HEADER] = "starting", [CONN_STARTING] = "starting", [CONN_TUNING] = "tuning",
        [CONN_OPENING] = "opening", [CONN_OPEN] = "running",      [CONN_CLOSING] = "closed",
        [CONN_ENDING] = "closing",  [CONN_DONE] = "closed",
    };

    return names[conn->state];
}

void conn_describe(const struct connection *base, struct connection_description *out)
{
    const struct amqp_conn *conn = CONTAINER_OF(base, const struct amqp_conn, base);
    bool has_begun_login = conn->client_properties.data && conn->mechanism != SASL_UNKNOWN;

    *out = (struct connection_description){
        .protocol = "AMQP 0-9-1",
        .state = state_name(conn),
        .auth_mechanism = has_begun_login ? sasl_mechanism_name(conn->mechanism) : NULL,
        .peer = &conn->peer,
        .stream = &conn->stream,
        .client_properties = conn->client_properties,
        .heartbeat_s = conn->heartbeat_s,
        .frame_max = conn->frame_max,
        .channel_max = conn->channel_max,
        .channels = conn->channel_count,
        .memory_bytes = sizeof *conn + conn->client_properties.len +
                        conn->page_count * sizeof *conn->pages +
                        conn->channel_count * sizeof(struct amqp_channel),
    };
    if (conn->state == CONN_OPEN)
        flow_describe(&conn->flow, conn->is_blocked, out);
}

void channel_describe(const struct session *session, struct session_description *out)
{
    const struct amqp_channel *channel = CONTAINER_OF(session, const struct amqp_channel, session);

    *out = (struct session_description){
        .number = channel->number,
        .is_transactional = channel->mode == CHANNEL_TX,
    };
    if (channel->transaction)
        transaction_count(channel->transaction, &out->kept_publishes, &out->kept_settles);
}
