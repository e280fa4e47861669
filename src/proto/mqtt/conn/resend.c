/* SPDX-License-Identifier: Apache-2.0 */
/* The wait polls, because it is rare and nothing announces a node's return to a connection. */
#include "proto/mqtt/conn/resend.h"

#include "base/mem.h"
#include "broker/state/peers.h"
#include "proto/mqtt/conn/conn.h"

#define POLL_MS 250U
/* The queue may be back although a node stays away, as after an election. */
#define WAIT_MAX_MS 30000U

/* The wait before a publisher is disconnected. Owner: the connection. Freed by: mqtt_resend_end. */
struct mqtt_resend {
    struct timer timer;
    struct mqtt_conn *conn;
    uint64_t until_ms;
};

int mqtt_resend_check(struct mqtt_conn *conn)
{
    const struct broker_shard *here = conn->client.broker;

    if (conn->client.state != CLIENT_OPEN ||
        (here->shard->now_ms < conn->resend->until_ms && !peers_are_all_up(here->node)))
        return 0;
    return mqtt_fail(conn, MQTT_UNSPECIFIED,
                     "a queue is unavailable and has not confirmed a message; the client "
                     "must reconnect and publish it again");
}

static void on_poll(struct timer *timer)
{
    struct mqtt_conn *conn = CONTAINER_OF(timer, struct mqtt_resend, timer)->conn;
    struct shard *shard = conn->client.broker->shard;

    if (mqtt_resend_check(conn) == 0)
        timer_start(&shard->timers, timer, shard->now_ms + POLL_MS);
}

void mqtt_resend_ask(struct mqtt_conn *conn)
{
    if (conn->resend || conn->client.state != CLIENT_OPEN)
        return;
    conn->resend = mem_alloc(sizeof *conn->resend);
    *conn->resend = (struct mqtt_resend){
        .conn = conn, .until_ms = conn->client.broker->shard->now_ms + WAIT_MAX_MS};
    timer_init(&conn->resend->timer, on_poll);
    on_poll(&conn->resend->timer);
}

void mqtt_resend_end(struct mqtt_conn *conn)
{
    if (!conn->resend)
        return;
    timer_stop(&conn->client.broker->shard->timers, &conn->resend->timer);
    mem_free(conn->resend);
    conn->resend = NULL;
}
