/* SPDX-License-Identifier: Apache-2.0 */
/* Single active consumer: the group's word becomes a ConsumerUpdate, as consumer.h draws. */
#include "proto/stream/consumer.h"

#include "core/stream/requests.h"

/* A client that never answers would keep its whole group waiting. */
static void on_timeout(struct timer *timer)
{
    rsp_fail(CONTAINER_OF(timer, struct rsp_consumer, turn.timeout)->conn, RSP_PRECONDITION_FAILED,
             "the client has not answered a consumer update");
}

void rsp_turn_init(struct rsp_consumer *consumer)
{
    timer_init(&consumer->turn.timeout, on_timeout);
}

/* No answer is expected any more. */
static void stop_waiting(struct rsp_consumer *consumer)
{
    timer_stop(&consumer->conn->client.broker->shard->timers, &consumer->turn.timeout);
    rsp_finish_delivery(consumer->conn, consumer->turn.tag);
    consumer->turn.tag = 0;
    consumer->turn.correlation = 0;
}

void rsp_turn_fini(struct rsp_consumer *consumer)
{
    stop_waiting(consumer);
}

static void send_update(struct rsp_consumer *consumer)
{
    struct rsp_conn *conn = consumer->conn;
    struct shard *shard = conn->client.broker->shard;
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_CONSUMER_UPDATE, 6);

    consumer->turn.correlation = ++conn->last_correlation;
    writer_u32(w, consumer->turn.correlation);
    writer_u8(w, consumer->id);
    writer_u8(w, consumer->turn.is_mine);
    rsp_send(conn, &frame);
    timer_start(&shard->timers, &consumer->turn.timeout,
                shard->now_ms + conn->settings->answer_timeout_ms);
}

/* The member claims the turn from a new leader until its client has answered that it has stopped. */
static void note_activity(struct rsp_consumer *consumer, bool is_active)
{
    if (consumer->turn.member)
        consumer->turn.member->activity = is_active ? ACTIVITY_ACTIVE : ACTIVITY_WAITING;
}

/* A new leader has repeated what the client knows. If the client still owes its answer, that leader waits for it, too. */
static void take_repetition(struct rsp_consumer *consumer, uint64_t tag)
{
    rsp_finish_delivery(consumer->conn, consumer->turn.tag);
    consumer->turn.tag = tag;
    if (consumer->turn.correlation == 0)
        stop_waiting(consumer);
}

void rsp_take_turn(struct rsp_consumer *consumer, struct str body, uint64_t tag)
{
    bool is_mine = body.len == 1 && body.data[0] == STREAM_TURN_BEGINS;

    if (is_mine == consumer->turn.is_mine) {
        take_repetition(consumer, tag);
        return;
    }
    stop_waiting(consumer);
    rsp_reader_stop(consumer);
    consumer->turn.tag = tag;
    consumer->turn.is_mine = is_mine;
    note_activity(consumer, true);
    send_update(consumer);
}

/* The answer to an update that a newer one has replaced finds no consumer. */
void rsp_on_consumer_update(struct rsp_conn *conn, const struct rsp_request *request)
{
    for (uint32_t id = 0; id < RSP_IDS && request->correlation != 0; id++) {
        struct rsp_consumer *consumer = conn->consuming.consumers[id];
        if (!consumer || consumer->turn.correlation != request->correlation)
            continue;
        stop_waiting(consumer);
        note_activity(consumer, consumer->turn.is_mine);
        if (consumer->turn.is_mine)
            rsp_reader_start(consumer, request->start.from == RSP_FROM_NONE ? consumer->start
                                                                            : request->start);
        return;
    }
}
