/* SPDX-License-Identifier: Apache-2.0 */
/* A client has closed its socket while its publishes were blocked. The connection gives up all but those publishes. */
#include "broker/ops/operation_queue.h"
#include "broker/ops/session_close.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/conn_log.h"
#include "proto/amqp091/publish.h"

/* Each channel stops consuming as soon as no operation of it is under way. When all have, the exclusive queues are deleted.
 * conn->consuming_channels counts the channels that have not. */

static void on_queues_deleted(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    conn_channel_gone(operation->context);
}

static void count_stopped_channel(struct amqp_conn *conn)
{
    struct exclusive_queues_delete request = {
        .operation = {.done = on_queues_deleted, .context = conn},
        .vhost = conn->base.vhost,
        .connection = &conn->base,
    };

    if (--conn->consuming_channels > 0 || conn->state != CONN_OPEN)
        return;
    conn->channel_count++; /* the connection must outlive the request */
    exclusive_queues_delete_start(conn->broker, &request);
}

void channel_note_stopped(struct amqp_channel *channel)
{
    if (!channel->must_stop_consuming)
        return;
    channel->must_stop_consuming = false;
    count_stopped_channel(channel->conn);
}

static void on_stopped(struct broker_shard *broker, void *context)
{
    (void)broker;
    channel_note_stopped(context);
    channel_operation_done(context);
}

/* A transaction must not commit its publishes without its acknowledgements, whose deliveries go back to their queues. */
static bool breaks_transaction(const struct amqp_channel *channel)
{
    uint64_t publishes = 0;
    uint64_t settles = 0;

    if (!channel->transaction)
        return false;
    transaction_count(channel->transaction, &publishes, &settles);
    return settles > 0 || channel->session.ledger.total > 0;
}

void channel_stop_consuming(struct amqp_channel *channel)
{
    if (breaks_transaction(channel)) {
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, 0,
                     "the client has left with unacknowledged deliveries, so its transaction is "
                     "rolled back");
        return;
    }
    channel->busy++;
    session_stop_consuming(&channel->session, on_stopped, channel);
}

static uint64_t unfinished_bytes(const struct amqp_conn *conn)
{
    uint64_t bytes = 0;

    LIST_FOR_EACH (link, &conn->channels)
        bytes += publish_assembly_bytes(conn_channel_at(link));
    return bytes;
}

/* A publisher with confirms has got none for what is unread, so it still has those messages and sends them again. A few
 * duplicates do no harm, and a script may not wait for its confirms. But megabytes of them would take the room that has
 * just ended the alarm. RabbitMQ, too, accepts only the little that it had read ahead. */
#define UNCONFIRMED_KEPT_MAX ((uint64_t)1 << 20)

static bool has_much_unconfirmed(const struct amqp_conn *conn)
{
    LIST_FOR_EACH (link, &conn->channels)
        if (!conn_channel_at(link)->session.is_confirming)
            return false;
    return stream_unread_bytes(&conn->stream) > UNCONFIRMED_KEPT_MAX;
}

/* The end of a client that has filled the socket is stuck behind its unsent bytes, but its host answers a heartbeat with a reset.
 * That reset also discards those bytes, so only a client whose messages would not be kept anyway is asked. */
void conn_probe_blocked(struct amqp_conn *conn)
{
    uint8_t second = (uint8_t)(conn->stream.shard->now_ms / 1000);

    if (second == conn->probed_second || conn->base.has_departed || conn->state != CONN_OPEN)
        return;
    conn->probed_second = second;
    if (conn->stream.out_bytes == 0 && has_much_unconfirmed(conn))
        conn_send_heartbeat(conn);
}

void conn_depart(struct amqp_conn *conn)
{
    if (conn->base.has_departed)
        return;
    if (has_much_unconfirmed(conn)) {
        conn_log_closing(
            conn, LOG_WARN,
            "client closed its TCP connection while a resource alarm blocked it; the "
            "more than 1 MiB of messages for which it awaited confirms were not accepted");
        conn_drop(conn);
        return;
    }
    if (!flow_depart(&conn->flow, unfinished_bytes(conn))) {
        conn_log_closing(conn, LOG_WARN, FLOW_INPUT_GIVEN_UP);
        conn_drop(conn);
        return;
    }
    conn->is_settled = true;
    conn->consuming_channels = conn->channel_count + 1;
    LIST_FOR_EACH (link, &conn->channels)
        conn_channel_at(link)->must_stop_consuming = true;
    LIST_FOR_EACH_SAFE (link, &conn->channels) {
        struct amqp_channel *channel = conn_channel_at(link);

        if (channel->state == CHANNEL_OPEN && channel->busy == 0)
            channel_stop_consuming(channel);
        else if (!channel->has_session)
            channel_note_stopped(channel);
    }
    count_stopped_channel(conn);
}

bool conn_has_busy_channel(const struct amqp_conn *conn)
{
    if (conn->state != CONN_OPEN)
        return false;
    LIST_FOR_EACH (link, &conn->channels)
        if (conn_channel_at(link)->busy > 0)
            return true;
    return false;
}

bool method_consumes(uint32_t id)
{
    return id == AMQP_BASIC_ACK || id == AMQP_BASIC_NACK || id == AMQP_BASIC_REJECT ||
           id == AMQP_BASIC_GET || id == AMQP_BASIC_CONSUME || id == AMQP_BASIC_CANCEL ||
           id == AMQP_BASIC_RECOVER || id == AMQP_BASIC_RECOVER_ASYNC;
}
