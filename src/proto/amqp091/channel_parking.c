/* SPDX-License-Identifier: Apache-2.0 */
/* Frames that must wait: while an operation of their channel is under way, or its client does not
 * read what it asked for, they are parked as bytes and handled in order afterwards. */
#include "base/bug.h"
#include "base/mem.h"
#include "broker/ops/operation_exchange.h"
#include "broker/state/names.h"
#include "proto/amqp091/conn_internal.h"
#include "proto/amqp091/publish.h"

/* An operation counts so much towards CONN_WORK_MAX. One read can hold 20,000 declarations. */
#define OPERATION_WORK 128U

void channel_park(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    size_t size = frame->payload.len + AMQP_FRAME_OVERHEAD;
    struct writer w;

    if (channel->parked_start > 0) {
        channel->parked_len -= channel->parked_start;
        memmove(channel->parked, channel->parked + channel->parked_start, channel->parked_len);
        channel->parked_start = 0;
    }
    if (channel->parked_len + size > channel->parked_capacity) {
        size_t capacity = MAX(channel->parked_capacity * 2, channel->parked_len + size);
        channel->session.broker->other_bytes += capacity - channel->parked_capacity;
        channel->conn->pending_bytes += capacity - channel->parked_capacity;
        channel->conn->base.safety.held_back += channel->parked_capacity == 0;
        channel->parked = mem_resize(channel->parked, capacity);
        channel->parked_capacity = capacity;
    }
    w = writer_of(channel->parked + channel->parked_len, size);
    amqp_frame_start(&w, frame->type, frame->channel, (uint32_t)frame->payload.len);
    writer_str(&w, frame->payload);
    writer_u8(&w, AMQP_FRAME_END);
    channel->parked_len += size;
    if (channel->parked_len > CHANNEL_PARKED_HIGH && !list_is_linked(&channel->crowded))
        list_push_back(&channel->conn->crowded, &channel->crowded);
    channel->conn->flow.may_be_congested = true;
}

void channel_drop_parked(struct amqp_channel *channel)
{
    if (list_is_linked(&channel->held)) {
        list_remove(&channel->held);
        channel->busy--;
    }
    list_remove(&channel->crowded);
    channel->session.broker->other_bytes -= channel->parked_capacity;
    channel->conn->pending_bytes -= channel->parked_capacity;
    channel->conn->base.safety.held_back -= channel->parked_capacity > 0;
    mem_free(channel->parked);
    channel->parked = NULL;
    channel->parked_start = 0;
    channel->parked_len = 0;
    channel->parked_capacity = 0;
}

void channel_answer_parked_closes(struct amqp_channel *channel)
{
    struct amqp_frame frame;
    size_t used;

    for (size_t at = channel->parked_start; at < channel->parked_len; at += used) {
        enum amqp_frame_status status = amqp_frame_parse(
            channel->parked + at, channel->parked_len - at, UINT32_MAX, &frame, &used);
        BUG_ON(status != AMQP_FRAME_OK, "a parked frame is broken");
        struct cursor in = cursor_of_str(frame.payload);
        if (frame.type == AMQP_FRAME_METHOD && cursor_u32(&in) == AMQP_CHANNEL_CLOSE)
            channel_send(channel, AMQP_CHANNEL_CLOSE_OK, NULL);
    }
}

/* Reserved names are answered without an operation, which would overtake the pipeline. So might a move of the connection. */
static bool queue_may_follow(const struct amqp_channel *channel, struct str name)
{
    return channel->conn->is_settled && !str_starts_with(name, STR("amq.")) &&
           !pipeline_declares(&channel->pipeline, PIPELINE_QUEUE, name);
}

/* Is this a declaration whose checks do not depend on those under way? All four methods begin with a ticket and a name. */
static bool method_may_follow(const struct amqp_channel *channel, struct cursor in)
{
    const struct session *session = &channel->session;
    uint32_t id = cursor_u32(&in);
    char clean[256];
    struct str name;

    (void)cursor_u16(&in);
    name = name_without_line_breaks(cursor_shortstr(&in), clean);
    switch (id) {
    case AMQP_QUEUE_DECLARE:
        return queue_may_follow(channel, name);
    case AMQP_EXCHANGE_DECLARE:
        return !pipeline_declares(&channel->pipeline, PIPELINE_EXCHANGE, name);
    case AMQP_QUEUE_BIND:
    case AMQP_EXCHANGE_BIND: /* an empty name means the queue of the last answer */
        return name.len > 0 &&
               bind_may_follow(broker_view(session->broker, session->vhost),
                               name_without_line_breaks(cursor_shortstr(&in), clean));
    default:
        return false;
    }
}

bool channel_may_join(const struct amqp_channel *channel, const struct amqp_frame *frame)
{
    return pipeline_takes_more(&channel->pipeline) && channel->state == CHANNEL_OPEN &&
           (channel->is_unparking || channel->parked_start == channel->parked_len) &&
           frame->type == AMQP_FRAME_METHOD &&
           method_may_follow(channel, cursor_of_str(frame->payload));
}

/* The parked frames wait until the client has taken its output. Counting that as an operation keeps
 * later frames behind them. */
static void hold(struct amqp_channel *channel)
{
    list_push_back(&channel->conn->held, &channel->held);
    channel->busy++;
    flow_await_output(&channel->conn->flow);
}

/* Handle parked frames until one starts an operation that takes longer, or the output is full. */
static void unpark(struct amqp_channel *channel)
{
    channel->is_unparking = true;
    while (channel->parked_start < channel->parked_len) {
        struct amqp_conn *conn = channel->conn;
        uint16_t number = channel->number;
        struct amqp_frame frame;
        size_t used;
        enum amqp_frame_status status = amqp_frame_parse(
            channel->parked + channel->parked_start, channel->parked_len - channel->parked_start,
            UINT32_MAX, &frame, &used);
        BUG_ON(status != AMQP_FRAME_OK, "a parked frame is broken");
        if (channel->busy > 0 && !channel_may_join(channel, &frame))
            break;
        if (channel->busy == 0 && flow_exceeds_output(&conn->flow, &conn->stream)) {
            hold(channel);
            break;
        }
        channel->parked_start += used;
        channel_frame(channel, &frame);
        if (conn_channel(conn, number) != channel)
            return; /* it has ended */
    }
    channel->is_unparking = false;
    if (channel->parked_capacity > 0 && channel->parked_start == channel->parked_len)
        channel_drop_parked(channel);
}

void channel_begin_operation(struct amqp_channel *channel, struct operation *operation,
                             operation_step done)
{
    operation->by = session_requester(&channel->session);
    operation->done = done;
    operation->context = channel;
    channel->session.broker->work += OPERATION_WORK;
    channel->busy++;
}

void channel_begin_queue_operation(struct amqp_channel *channel, struct operation *operation,
                                   operation_step done)
{
    channel_begin_operation(channel, operation, done);
    channel->conn->is_settled = true;
}

/* ---- what the user may do ---- */

static void on_known(void *context)
{
    struct amqp_channel *channel = context;

    channel->inquiry = NULL;
    publish_postponed(channel);
    channel_operation_done(channel);
}

void channel_ask(struct amqp_channel *channel)
{
    channel->busy++;
    channel->inquiry = inquiry_start(channel->session.identity->rights,
                                     channel->session.broker->shard, on_known, channel);
}

#define PAUSE_POLL_MS 50U

static void on_pause_timer(struct timer *timer)
{
    struct amqp_channel *channel = CONTAINER_OF(timer, struct amqp_channel, pause_timer);
    struct amqp_conn *conn = channel->conn; /* The channel may end. */

    on_known(channel);
    conn_review_wait_for_room(conn);
}

void channel_await_resume(struct amqp_channel *channel)
{
    struct shard *shard = channel->session.broker->shard;

    channel->busy++;
    timer_init(&channel->pause_timer, on_pause_timer);
    timer_start(&shard->timers, &channel->pause_timer, shard->now_ms + PAUSE_POLL_MS);
}

void channel_repeat(struct amqp_channel *channel, const struct amqp_frame *frame)
{
    if (channel->is_unparking)
        channel->parked_start -= frame->payload.len + AMQP_FRAME_OVERHEAD;
    else
        channel_park(channel, frame);
}

void channel_stop_asking(struct amqp_channel *channel)
{
    if (channel->inquiry)
        inquiry_forget(channel->inquiry);
    else if (timer_is_running(&channel->pause_timer))
        timer_stop(&channel->session.broker->shard->timers, &channel->pause_timer);
    else
        return;
    channel->inquiry = NULL;
    channel->busy--;
    publish_postponed_drop(channel);
    conn_review_wait_for_room(channel->conn);
}

/* ---- operations ---- */

static void go_on(struct amqp_channel *channel)
{
    struct amqp_conn *conn = channel->conn; /* the channel may end */

    if (channel->state == CHANNEL_OPEN && !channel->is_unparking &&
        channel->parked_start < channel->parked_len)
        unpark(channel);
    conn_count_input(conn);
}

static void on_pipeline_moved(struct pipeline *pipeline)
{
    struct amqp_channel *channel = CONTAINER_OF(pipeline, struct amqp_channel, pipeline);

    if (pipeline_is_empty(pipeline))
        channel_operation_done(channel);
    else
        go_on(channel);
}

void channel_add_to_pipeline(struct amqp_channel *channel, struct operation *operation,
                             enum pipeline_subject subject, struct str name)
{
    if (channel->session.identity->rights)
        return; /* it may have to be repeated, in its order */
    if (pipeline_is_empty(&channel->pipeline)) {
        channel->pipeline.moved = on_pipeline_moved;
        channel->busy++;
    }
    pipeline_add(&channel->pipeline, operation, subject, name);
}

void channel_operation_done(struct amqp_channel *channel)
{
    BUG_ON(channel->busy == 0, "operation ended that never began");
    if (--channel->busy == 0 && channel->state != CHANNEL_OPEN)
        channel_end_session(channel);
    else if (channel->busy == 0 && UNLIKELY(channel->must_stop_consuming))
        channel_stop_consuming(channel);
    else if (channel->busy == 0)
        go_on(channel);
}

void channels_release(struct amqp_conn *conn)
{
    while (!flow_exceeds_output(&conn->flow, &conn->stream) && !list_is_empty(&conn->held)) {
        struct list *link = list_pop_front(&conn->held);
        channel_operation_done(CONTAINER_OF(link, struct amqp_channel, held));
    }
    if (!list_is_empty(&conn->held))
        flow_await_output(&conn->flow);
}
