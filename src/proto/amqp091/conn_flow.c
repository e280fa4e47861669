/* SPDX-License-Identifier: Apache-2.0 */
/* What AMQP adds to flow control: connection.blocked, parked frames, gets under way. */
#include "base/clock.h"
#include "broker/limits/alarm.h"
#include "broker/stats/sampler.h"
#include "broker/limits/throttle.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/publish.h"

static void resume(struct flow *flow)
{
    conn_take_leftover(CONTAINER_OF(flow, struct amqp_conn, flow));
}

bool conn_awaits_room(const struct amqp_conn *conn)
{
    LIST_FOR_EACH (link, &conn->channels) {
        const struct amqp_channel *channel = conn_channel_at(link);
        if (timer_is_running(&channel->pause_timer) && !throttle_is_paused(&channel->session))
            return true;
    }
    return false;
}

static bool is_congested(const struct flow *flow)
{
    const struct amqp_conn *conn = CONTAINER_OF(flow, const struct amqp_conn, flow);

    LIST_FOR_EACH (link, &conn->crowded) {
        const struct amqp_channel *channel = CONTAINER_OF(link, struct amqp_channel, crowded);
        if (channel->parked_len - channel->parked_start > CHANNEL_PARKED_HIGH)
            return true;
    }
    return conn->gets >= CONN_GETS_MAX ||
           ((flow->stops & STOP_CONGESTION) && conn_awaits_room(conn));
}

static void tell_alarms(struct flow *flow, uint32_t alarms)
{
    struct amqp_conn *conn = CONTAINER_OF(flow, struct amqp_conn, flow);
    bool is_news = conn->is_blocked != (alarms != 0);

    conn->is_blocked = alarms != 0;
    if (!is_news || !conn->wants_blocked)
        return;
    if (alarms != 0) {
        struct amqp_connection_blocked args = {.reason = str_from_c(alarm_reason(alarms))};
        conn_send(conn, 0, AMQP_CONNECTION_BLOCKED, &args);
    } else {
        conn_send(conn, 0, AMQP_CONNECTION_UNBLOCKED, NULL);
    }
}

void conn_review_wait_for_room(struct amqp_conn *conn)
{
    uint32_t alarms;
    bool is_held;

    if (conn->state != CONN_OPEN || (conn->flow.stops & STOP_ALARM))
        return;
    alarms = flow_alarms(&conn->flow);
    is_held = (alarms & (ALARMS_OF_DISK | ALARM_FAR_DISK)) && conn_awaits_room(conn);
    if (is_held && !conn->is_blocked)
        conn->flow.blocked_ms = clock_wall_ms();
    tell_alarms(&conn->flow, is_held ? alarms : 0);
}

static void output_has_room(struct flow *flow)
{
    channels_release(CONTAINER_OF(flow, struct amqp_conn, flow));
}

const struct flow_ops amqp_flow_ops = {
    .resume = resume,
    .is_congested = is_congested,
    .tell_alarms = tell_alarms,
    .output_has_room = output_has_room,
};

/* Within a parse bytes move between the two counts, and only the sum after it means something. */
void conn_count_input(struct amqp_conn *conn)
{
    if (!conn->is_parsing)
        flow_count_input(&conn->flow,
                         conn->state == CONN_OPEN ? conn->unparsed_bytes + conn->pending_bytes : 0);
}

void conn_flow_unblock(struct connection *base)
{
    struct amqp_conn *conn = CONTAINER_OF(base, struct amqp_conn, base);

    if (conn->flow.stops & STOP_ALARM)
        conn_probe_blocked(conn);
    flow_unblock(&conn->flow);
}

void conn_count_unfinished(struct connection *base, struct unfinished *out)
{
    const struct amqp_conn *conn = CONTAINER_OF(base, struct amqp_conn, base);

    if (conn->state != CONN_OPEN)
        return;
    LIST_FOR_EACH (link, &conn->channels) {
        const struct amqp_channel *channel = conn_channel_at(link);

        out->own_bytes += publish_assembly_memory(channel);
        if (channel->transaction && channel->busy == 0) /* A busy channel may be committing. */
            transaction_count_memory(channel->transaction, out);
    }
}

void conn_refuse_unfinished(struct connection *base, const char *reason)
{
    conn_fail(CONTAINER_OF(base, struct amqp_conn, base), REFUSAL_RESOURCE_ERROR, 0, "%s", reason);
}

void conn_flow_sent(struct stream *stream)
{
    struct amqp_conn *conn = CONTAINER_OF(stream, struct amqp_conn, stream);

    connection_note_traffic(conn->broker, &conn->base);
    flow_count_output(&conn->flow);
    if (stream->out_bytes < CONN_OUTPUT_LOW)
        flow_output_drained(&conn->flow);
}
