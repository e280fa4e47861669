/* SPDX-License-Identifier: Apache-2.0 */
/* The limit on a connection's unsent output, above which the connection is not read.
 *
 * A client with one thread does not read while it writes. If we do not read it either, both wait for ever. So the limit
 * rises in two ways, and falls back when the client has taken its output:
 *
 *   - Once, at no cost, to just above what is queued. A large delivery is in memory whether we read or not.
 *   - Step by step while the client sends and takes nothing, with memory that the node lends. A client that merely reads
 *     slowly is slowed down instead.
 *
 * A client that gets no more memory is closed after a while, which ends its wait and returns its loan. */
#include "proto/flow.h"

#include "base/log.h"
#include "broker/limits/share.h"
#include "broker/limits/unread_output.h"
#include "broker/state/memory_use.h"

/* A client that takes no output for this long while we do not read it counts as blocked in a write. */
#define STALLED_MS 2000U
#define REVIEW_MS 250U
/* The output limit first rises to this much above what is queued, so that confirms fit behind a large delivery. */
#define FIRST_RISE_BYTES (32U * 1024U)

/* A loan must not take a vhost to its max-bytes, which would block its other publishers. */
static bool vhost_has_room(const struct flow *flow)
{
    const struct vhost *vhost = flow->connection->vhost;
    const struct share *share = vhost ? share_if_limited(vhost) : NULL;

    if (!share)
        return vhost != NULL;
    return share->bytes[SHARE_OUTGOING] + CONN_OUTPUT_STOP <= share_allowance(share) / 2;
}

static bool borrow(struct flow *flow)
{
    struct output_limit *limit = &flow->output_limit;
    uint64_t more_bytes = flow->stream->out_bytes + CONN_OUTPUT_STOP - limit->bytes;

    if (!vhost_has_room(flow) ||
        !memory_use_lend(flow_broker(flow)->node, limit->borrowed_bytes, more_bytes))
        return false;
    limit->borrowed_bytes += more_bytes;
    limit->bytes += more_bytes;
    return true;
}

bool flow_make_room_for_output(struct flow *flow)
{
    if (!flow_exceeds_output(flow, flow->stream))
        return true;
    if (flow->output_limit.bytes != 0)
        return borrow(flow);
    flow->output_limit.bytes = flow->stream->out_bytes + FIRST_RISE_BYTES;
    return true;
}

/* Other requests that we have read already can wait, since only their own client needs the answers. */
static bool has_urgent_input(const struct flow *flow)
{
    return (flow->is_publisher && flow->input_bytes > 0) || stream_unread_bytes(flow->stream) > 0;
}

static bool may_raise_limit(const struct flow *flow)
{
    const struct stream *stream = flow->stream;
    uint64_t since_ms = MAX(stream->last_sent_ms, flow->output_limit.reached_ms);

    return (flow->output_limit.bytes == 0 || stream->shard->now_ms >= since_ms + STALLED_MS) &&
           has_urgent_input(flow);
}

static void warn_once(struct flow *flow)
{
    const struct connection *connection = flow->connection;

    if (flow->output_limit.has_warned || !connection->vhost)
        return;
    flow->output_limit.has_warned = true;
    log_warn("a client sends without reading, and no memory is left for its output; it is blocked, "
             "and will be closed unless it reads",
             "user='%s' vhost='%.*s' send_pend=%llu", identity_text(&connection->identity),
             STR_ARG(connection->vhost->name), (unsigned long long)flow->stream->out_bytes);
}

static void read_again(struct flow *flow)
{
    if (flow->ops->output_has_room)
        flow->ops->output_has_room(flow);
    flow_go_on(flow, STOP_OUTPUT);
}

static void review(struct timer *timer)
{
    struct flow *flow = CONTAINER_OF(timer, struct flow, output_limit.review);
    struct shard *shard = flow->stream->shard;
    bool may_try;

    if (flow->stream->fd == -1)
        return;
    may_try = !flow_exceeds_output(flow, flow->stream) || may_raise_limit(flow);
    if (may_try && flow_make_room_for_output(flow)) {
        read_again(flow);
        return;
    }
    timer_start(&shard->timers, timer, shard->now_ms + REVIEW_MS);
    if (may_try) {
        warn_once(flow);
        unread_output_close_if_stopped(flow->connection);
    }
}

void flow_await_output(struct flow *flow)
{
    struct timer *timer = &flow->output_limit.review;
    struct shard *shard = flow->stream->shard;

    flow_count_output(flow);
    if (timer_is_running(timer))
        return;
    if (flow->output_limit.borrowed_bytes == 0)
        flow->output_limit.reached_ms = shard->now_ms;
    timer_init(timer, review);
    timer_start(&shard->timers, timer, shard->now_ms + 1);
}

static void reset_limit(struct flow *flow)
{
    struct output_limit *limit = &flow->output_limit;

    if (timer_is_running(&limit->review))
        timer_stop(&flow->stream->shard->timers, &limit->review);
    if (limit->borrowed_bytes > 0)
        memory_use_take_back(flow_broker(flow)->node, limit->borrowed_bytes);
    *limit = (struct output_limit){0};
}

void flow_output_drained(struct flow *flow)
{
    bool was_limited = flow->output_limit.reached_ms != 0 || flow->output_limit.bytes != 0;

    if (UNLIKELY(was_limited))
        reset_limit(flow);
    if (flow->is_output_full)
        flow_set_output_full(flow, false);
    if (UNLIKELY(was_limited))
        read_again(flow);
}

static uint64_t excess_of(uint64_t bytes)
{
    return bytes - MIN(bytes, (uint64_t)CONN_OUTPUT_HIGH);
}

static void recount_for_node(struct flow *flow, uint64_t bytes)
{
    if (excess_of(bytes) != excess_of(flow->unread_bytes))
        memory_use_recount_output(flow_broker(flow)->node, excess_of(flow->unread_bytes),
                                  excess_of(bytes));
    flow->unread_bytes = bytes;
}

/* Deliveries that wait for credit do not count towards the vhost's max-bytes. At that limit a publishing connection is
 * not read, so the credit that frees them might never arrive. */
void flow_recount_output(struct flow *flow, uint64_t bytes)
{
    const struct vhost *vhost = flow->connection->vhost;

    recount_for_node(flow, bytes);
    share_buffers_count_unread(&flow->buffers, vhost, bytes);
    share_buffers_count_outgoing(&flow->buffers, vhost, excess_of(flow->stream->out_bytes));
}

void flow_fini(struct flow *flow)
{
    recount_for_node(flow, 0);
    reset_limit(flow);
    share_buffers_fini(&flow->buffers);
}
