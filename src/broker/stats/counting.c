/* SPDX-License-Identifier: Apache-2.0 */
/* The message path counts as little as it can; the rest follows from that here. */
#include "broker/stats/counting.h"

#include "broker/session/session.h"
#include "core/queue/model/total.h"
#include "io/stream.h"

void queue_read_counters(const struct queue *queue, struct counters *out)
{
    const struct queue_stats *stats = &queue->stats;
    struct queue_counts counts = queue_count(queue);

    *out = (struct counters){0};
    out->values[COUNTER_PUBLISH] = stats->published;
    out->values[COUNTER_DELIVER] = stats->delivered_ack;
    out->values[COUNTER_DELIVER_NO_ACK] = stats->delivered_no_ack;
    out->values[COUNTER_GET] = stats->got - stats->got_no_ack;
    out->values[COUNTER_GET_NO_ACK] = stats->got_no_ack;
    out->values[COUNTER_GET_EMPTY] = stats->got_nothing;
    out->values[COUNTER_REDELIVER] = stats->redelivered;
    out->values[COUNTER_ACK] = stats->acked;
    for (uint32_t i = 0; i <= DEATH_DELIVERY_LIMIT; i++)
        out->values[COUNTER_DEAD_REJECTED + i] = stats->died[i];
    out->values[COUNTER_DEAD_CONFIRMED] = stats->buried;
    out->values[COUNTER_DISK_READS] = stats->disk_reads;
    out->values[COUNTER_DISK_WRITES] = stats->disk_writes;
    if (queue->state == QUEUE_FOLLOWING)
        return; /* the leader counts the messages, so that sums have each of them once */
    out->values[COUNTER_READY] = counts.ready;
    out->values[COUNTER_UNACKED] = counts.unacked;
    if (!queue->is_hidden)
        out->values[COUNTER_WITHHELD] = queue_total(queue, &counts) - counts.ready - counts.unacked;
}

/* Publishes without a queue are those of routes without a target. */
static uint64_t count_unrouted(const struct session *session)
{
    const struct route_cache *route = session->route;
    return session->counts.unrouted + (route && route->reaches_no_queue ? route->published : 0);
}

void session_read_counters(const struct session *session, struct counters *out)
{
    const struct session_counts *counts = &session->counts;
    uint64_t got = counts->got + counts->got_no_ack;

    *out = (struct counters){0};
    if (session->events && session->events->count_batched) {
        session->events->count_batched(session, out);
        return;
    }
    out->values[COUNTER_PUBLISH] =
        counts->published + (session->route ? session->route->published : 0);
    out->values[COUNTER_CONFIRM] = confirms_done(&session->confirms);
    out->values[COUNTER_PUBLISH_CONFIRMING] = session->confirms.next - 1;
    out->values[COUNTER_RETURN_UNROUTABLE] = counts->returned;
    out->values[COUNTER_DROP_UNROUTABLE] = count_unrouted(session) - counts->returned;
    out->values[COUNTER_DELIVER] = counts->delivered_ack;
    out->values[COUNTER_DELIVER_NO_ACK] = session->next_tag - counts->delivered_ack - got;
    out->values[COUNTER_GET] = counts->got;
    out->values[COUNTER_GET_NO_ACK] = counts->got_no_ack;
    out->values[COUNTER_GET_EMPTY] = counts->got_nothing;
    out->values[COUNTER_REDELIVER] = counts->redelivered;
    out->values[COUNTER_ACK] = counts->acked;
}

void connection_read_counters(const struct connection *connection, struct counters *out)
{
    *out = (struct counters){0};
    if (!connection->stream)
        return;
    out->values[COUNTER_RECEIVED_BYTES] = connection->stream->received_total;
    out->values[COUNTER_SENT_BYTES] = connection->stream->sent_total;
}
