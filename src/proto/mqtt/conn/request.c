/* SPDX-License-Identifier: Apache-2.0 */
/* Waiting for operations and permissions while a packet is in work. */
#include "proto/mqtt/conn/conn.h"

#include "base/err.h"
#include "base/mem.h"

struct mqtt_request *mqtt_request_begin(struct mqtt_conn *conn, uint32_t reason_count)
{
    conn->request = mem_alloc_zero(sizeof *conn->request + reason_count);
    session_set_gate(&conn->channel, GATE_FLOW_STOPPED, true);
    return conn->request;
}

void mqtt_request_end(struct mqtt_conn *conn)
{
    if (!conn->request)
        return;
    str_free(conn->request->will);
    mem_free(conn->request);
    conn->request = NULL;
    session_set_gate(&conn->channel, GATE_FLOW_STOPPED, false);
}

void mqtt_request_done(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = mqtt_conn_of(operation->context);

    (void)here;
    if (operation->refusal.code == REFUSAL_LATER)
        client_ask(&conn->client);
    else if (operation->refusal.code != 0)
        conn->request->refusal = operation->refusal;
    client_go_on(&conn->client);
}

struct operation mqtt_request_operation(struct mqtt_conn *conn)
{
    return client_operation(&conn->client, mqtt_request_done);
}

int mqtt_yield(struct mqtt_conn *conn)
{
    client_wait(&conn->client);
    client_go_on(&conn->client);
    return ERR_AGAIN;
}

/* ---- permissions ---- */

static int ask_or_refuse(struct mqtt_conn *conn, struct refusal *refusal)
{
    if (refusal->code != REFUSAL_LATER)
        return ERR_REFUSED;
    refusal->code = REFUSAL_NONE;
    client_ask(&conn->client);
    return ERR_AGAIN;
}

int mqtt_check_topic(struct mqtt_conn *conn, enum permission what, struct str key,
                     struct refusal *refusal)
{
    const struct requester by = session_requester(&conn->channel);
    const struct vhost *vhost = conn->channel.vhost;
    struct str name = conn->shard->exchange;
    const struct exchange *exchange =
        view_find_exchange(broker_view(conn->client.broker, vhost), name);

    if (check_permission(by, vhost, what, "exchange", name, refusal) != 0)
        return ask_or_refuse(conn, refusal);
    if (!exchange)
        return refuse_no_exchange(refusal, name, vhost);
    return check_topic(by, vhost, what, exchange, key, refusal) == 0 ? 0
                                                                     : ask_or_refuse(conn, refusal);
}

int mqtt_check_publish(struct mqtt_conn *conn, struct str topic, struct str key,
                       struct refusal *refusal)
{
    struct str long_key = mqtt_long_key(topic, key);
    int rc = mqtt_check_topic(conn, PERMISSION_WRITE, long_key.data ? long_key : key, refusal);

    str_free(long_key);
    return rc;
}

int mqtt_check_queue(struct mqtt_conn *conn, enum permission what, struct str name)
{
    struct refusal *refusal = &conn->request->refusal;

    if (check_permission(session_requester(&conn->channel), conn->channel.vhost, what, "queue",
                         name, refusal) == 0)
        return 0;
    return ask_or_refuse(conn, refusal);
}

enum mqtt_reason mqtt_reason_of(const struct refusal *refusal)
{
    switch (refusal->code) {
    case REFUSAL_ACCESS_REFUSED:
        return MQTT_NOT_AUTHORIZED;
    case REFUSAL_SYNTAX_ERROR:
        return MQTT_BAD_FILTER;
    case REFUSAL_PRECONDITION_FAILED: /* a limit of queues or of the message size */
    case REFUSAL_RESOURCE_ERROR:
        return MQTT_QUOTA_EXCEEDED;
    default:
        return MQTT_IMPLEMENTATION_ERROR;
    }
}
