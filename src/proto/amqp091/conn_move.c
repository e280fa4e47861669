/* SPDX-License-Identifier: Apache-2.0 */
/* A connection moves to the shard of its first queue, to save mail; or to AMQP 1.0, by its header. */
#include "base/mem.h"
#include "broker/limits/entry.h"
#include "broker/node/connections.h"
#include "broker/session/mail.h"
#include "broker/state/port.h"
#include "io/transport.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"

/* A connection on its way to another shard. */
struct arrival {
    struct deferred deferred;
    struct amqp_conn *conn;
    int fd;
    struct transport *transport; /* or NULL */
    uint8_t *carry;
    uint32_t carry_len;
};

/* A connection may move while nothing is under way: no output waits, its one channel is idle, and
 * the frame that is being handled can be parsed again on the other shard. */
static bool may_move(const struct amqp_conn *conn)
{
    const struct amqp_channel *channel;

    if (!conn->is_parsing || conn->state != CONN_OPEN || stream_holds_output(&conn->stream) ||
        conn->channel_count != 1 || conn->login)
        return false;
    channel = conn_channel_at(conn->channels.next);
    return channel->state == CHANNEL_OPEN && channel->busy == 0 && !channel->is_unparking &&
           channel->parked_len == 0 && !channel->assembly;
}

/* A queue with many clients, or with TLS, needs more than one core for their sockets. */
static uint16_t avoid_busy(const struct amqp_conn *conn, uint16_t wanted)
{
    const struct shard *here = conn->stream.shard;
    uint16_t count = conn->broker->node->settings.shards;
    const struct busy_meter *meters[SHARDS_MAX];

    for (uint16_t i = 0; i < count; i++)
        meters[i] = &here->set->shards[i]->busy;
    return busy_choose_shard(meters, count, here->id, wanted, here->now_ms, conn->base.id);
}

bool conn_move(struct amqp_conn *conn, uint16_t shard)
{
    bool is_first = !conn->is_settled;

    conn->is_settled = true;
    if (!is_first || !may_move(conn) ||
        shard == node_link_shard(conn->broker->node)) /* the queue is on another node */
        return false;
    shard = avoid_busy(conn, shard);
    if (shard == conn->stream.shard->id)
        return false;
    conn->is_moving = true;
    conn->move_to = shard;
    return true;
}

/* Runs at the end of the turn: before, another connection may use the shared receive block. */
static void parse_arrival(struct deferred *work, struct shard *shard)
{
    struct arrival *arrival = CONTAINER_OF(work, struct arrival, deferred);
    struct amqp_conn *conn = arrival->conn;

    (void)shard;
    mem_free(arrival);
    conn_take_leftover(conn);
}

static void reopen(struct amqp_conn *conn, struct arrival *arrival)
{
    struct shard *shard = conn->broker->shard;

    if (stream_attach(&conn->stream, shard, arrival->fd, arrival->transport) != 0) {
        mem_free(arrival->carry);
        mem_free(arrival);
        conn_drop(conn);
        return;
    }
    input_attach(&conn->input, shard, arrival->carry, arrival->carry_len);
    shard_defer(shard, &arrival->deferred, parse_arrival);
}

static void arrive(struct broker_shard *there, void *moving)
{
    struct arrival *arrival = moving;
    struct amqp_conn *conn = arrival->conn;

    conn->broker = there;
    conn->stream.shard = there->shard;
    LIST_FOR_EACH (link, &conn->channels)
        session_attach(&conn_channel_at(link)->session, there);
    if (conn->heartbeat_s > 0)
        timer_start(&there->shard->timers, &conn->timer,
                    there->shard->now_ms + conn->heartbeat_s * 500U);
    broker_add_connection(there, &conn->base);
    reopen(conn, arrival);
    connection_check_end(there, &conn->base);
}

static void move_to_shard(struct amqp_conn *conn)
{
    struct arrival *arrival = mem_alloc_zero(sizeof *arrival);
    struct shard *shard = conn->stream.shard;

    arrival->conn = conn;
    arrival->carry = input_detach(&conn->input, shard, &arrival->carry_len);
    arrival->fd = stream_detach(&conn->stream, &arrival->transport);
    timer_stop(&shard->timers, &conn->timer);
    LIST_FOR_EACH (link, &conn->channels)
        session_detach(&conn_channel_at(link)->session);
    broker_lend_connection(conn->broker, &conn->base);
    broker_move(conn->broker, conn->move_to, arrival, arrive);
}

/* TLS may have its session tickets left to send. */
static void hand_over(struct amqp_conn *conn)
{
    struct handover handover = {.shard = conn->stream.shard,
                                .port = conn->base.port,
                                .peer = &conn->peer,
                                .proxied = conn->stream.proxied};

    if (stream_holds_output(&conn->stream))
        stream_send(&conn->stream);
    if (conn->stream.fd != -1 && !stream_holds_output(&conn->stream)) {
        handover.input = input_detach(&conn->input, handover.shard, &handover.input_len);
        handover.fd = stream_detach(&conn->stream, &handover.transport);
        handover.port->rules.adopt(&handover);
    }
    conn_drop(conn);
}

void conn_move_now(struct amqp_conn *conn)
{
    conn->is_moving = false;
    if (conn->state == CONN_HEADER)
        hand_over(conn);
    else
        move_to_shard(conn);
}
