/* SPDX-License-Identifier: Apache-2.0 */
/* What a scrape wants to know of the shards: only what the page will show is looked at. */
#include "admin/metrics/metrics_gathering.h"

#include "admin/views/stream_copies.h"
#include "auth/user/pattern.h"
#include "core/stream/stream.h"
#include "core/queue/model/total.h"
#include "base/clock.h"
#include "base/mem.h"
#include "broker/remote/replicas.h"
#include "broker/session/message_sizes.h"
#include "broker/stats/counting.h"
#include "broker/stats/trend.h"
#include "broker/state/description.h"
#include "cluster/replica/replica.h"

/* ---- on the shards ---- */

struct figures_row *gathering_add_row(struct listing *listing, enum metric_subject subject,
                                      const void *numbers)
{
    struct figures_row *row = listing_add(listing);

    row->subject = subject;
    row->numbers = numbers;
    return row;
}

static void add_protocol(struct gathering *all, const struct broker_shard *here, uint32_t label)
{
    const struct sampler *sampler = sampler_of(here);

    histogram_read(&message_sizes_of(here)[label], &all->sizes[label]);
    for (uint32_t k = 0; k < COUNTER_COUNT; k++)
        all->protocols[label].counted.values[k] += sampler->of_protocols[label].values[k];
    for (uint32_t type = 0; type < QUEUE_TYPES; type++)
        for (uint32_t k = 0; k < DELIVERY_COUNTERS; k++)
            all->deliveries[label][type].counted.values[COUNTER_DELIVER + k] +=
                sampler->deliveries[label][type][k];
}

static void add_shard(struct listing *listing, const struct broker_shard *here)
{
    struct gathering *all = listing->context;
    struct shard_figures *figures = listing_reserve(listing, sizeof *figures);

    figures->turns = here->shard->turns;
    figures->busy_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
    gathering_add_row(listing, OF_SHARD, figures)->id = here->shard->id;
    all->node.elections += replicas_host(here)->elections;
    all->node.unsynced_elections += replicas_host(here)->unsynced_elections;
    all->node.rescued_messages += replicas_host(here)->rescued_messages;
    for (uint32_t i = 0; i < QUEUE_KINDS; i++)
        for (uint32_t k = 0; k < COUNTER_COUNT; k++)
            all->kinds[i].counted.values[k] += sampler_of(here)->of_kinds[i].values[k];
    for (uint32_t label = 0; label < PROTOCOL_LABELS; label++)
        add_protocol(all, here, label);
    for (uint32_t code = 0; code < STREAM_ANSWER_CODES; code++)
        all->stream_answers[code] += sampler_of(here)->stream_answers[code];
}

static void add_exchange(struct listing *listing, const struct tally *tally)
{
    struct exchange_figures *figures = listing_reserve(listing, sizeof *figures);
    struct figures_row *row = gathering_add_row(listing, OF_EXCHANGE, figures);

    figures->published = tally->values[COUNTER_PUBLISH_IN];
    figures->outcomes = tally->outcomes;
    row->vhost = tally->key.vhost->name; /* a handle stays valid */
    row->name = listing_keep(listing, tally->key.name);
}

static void add_tally(struct listing *listing, const struct broker_shard *here,
                      const struct tally *tally)
{
    struct gathering *all = listing->context;

    (void)here;
    if (tally->key.kind == TALLY_OF_EXCHANGE && !all->sums &&
        (all->subjects & SUBJECT_BIT(OF_EXCHANGE)))
        add_exchange(listing, tally);
    if (tally->key.kind == TALLY_OF_NODE)
        for (uint32_t i = 0; i < tally->width; i++)
            all->node.counted.values[i] += tally->values[i];
}

static void add_connection(struct listing *listing, struct connection *connection)
{
    struct gathering *all = listing->context;
    struct connection_figures *figures = &all->connections;
    struct connection_description about;
    struct counters counted;

    if (all->parts_memory) {
        connection->events->describe(connection, &about);
        all->node.connection_bytes += about.memory_bytes;
    }
    if (!connection->vhost) /* it has not logged in yet */
        return;
    all->node.connections++;
    all->protocols[connection->label].connections++;
    all->node.channels += connection->channel_count;
    if (!all->sums && (all->subjects & SUBJECT_BIT(OF_CONNECTION))) {
        figures = listing_reserve(listing, sizeof *figures);
        gathering_add_row(listing, OF_CONNECTION, figures)->id = connection->id;
        connection_read_counters(connection, &counted);
        figures->received_bytes = counted.values[COUNTER_RECEIVED_BYTES];
        figures->sent_bytes = counted.values[COUNTER_SENT_BYTES];
    }
    figures->channels += connection->channel_count;
}

static void add_channel_levels(struct channel_figures *figures, const struct session *session,
                               const struct session_description *about)
{
    figures->consumers += session->places.count;
    figures->unacked += session->ledger.total;
    figures->unconfirmed += confirms_count(&session->confirms);
    figures->kept_publishes += about->kept_publishes;
    figures->kept_settles += about->kept_settles;
    figures->prefetch += session->prefetch;
    figures->global_prefetch += session->places.limit;
}

static void read_channel_counters(struct channel_figures *figures, const struct counters *counted)
{
    const uint64_t *values = counted->values;

    figures->published = values[COUNTER_PUBLISH];
    figures->confirmed = values[COUNTER_CONFIRM];
    figures->returned = values[COUNTER_RETURN_UNROUTABLE];
    figures->dropped = values[COUNTER_DROP_UNROUTABLE];
    figures->got = values[COUNTER_GET];
    figures->got_no_ack = values[COUNTER_GET_NO_ACK];
    figures->got_nothing = values[COUNTER_GET_EMPTY];
    figures->delivered = values[COUNTER_DELIVER];
    figures->delivered_no_ack = values[COUNTER_DELIVER_NO_ACK];
    figures->redelivered = values[COUNTER_REDELIVER];
    figures->acked = values[COUNTER_ACK];
}

static void add_session(struct listing *listing, const struct session *session)
{
    struct gathering *all = listing->context;
    struct channel_figures *figures = &all->channels;
    struct session_description about;
    struct counters counted;
    struct figures_row *row;

    if (session->is_closing)
        return;
    all->protocols[session->connection->label].publishers += session->route != NULL;
    all->protocols[session->connection->label].consumers += session->places.count;
    if (!(all->subjects & SUBJECT_BIT(OF_CHANNEL)))
        return;
    session->events->describe(session, &about);
    if (!all->sums) {
        figures = listing_reserve(listing, sizeof *figures);
        row = gathering_add_row(listing, OF_CHANNEL, figures);
        row->id = session->connection->id;
        row->channel = about.number;
        session_read_counters(session, &counted);
        read_channel_counters(figures, &counted);
    }
    add_channel_levels(figures, session, &about);
}

static void read_queue_counters(struct queue_figures *figures, const struct counters *counted)
{
    const uint64_t *values = counted->values;

    figures->published = values[COUNTER_PUBLISH];
    figures->got = values[COUNTER_GET];
    figures->got_no_ack = values[COUNTER_GET_NO_ACK];
    figures->got_nothing = values[COUNTER_GET_EMPTY];
    figures->delivered = values[COUNTER_DELIVER];
    figures->delivered_no_ack = values[COUNTER_DELIVER_NO_ACK];
    figures->redelivered = values[COUNTER_REDELIVER];
    figures->acked = values[COUNTER_ACK];
    figures->disk_reads = values[COUNTER_DISK_READS];
    figures->disk_writes = values[COUNTER_DISK_WRITES];
}

/* A quorum queue that was never replicated commits with the sync of the node's log. */
static void add_replica(struct listing *listing, const struct queue *queue)
{
    struct gathering *all = listing->context;
    const struct replica *replica = replica_of(queue);
    struct commit_lag lag = replica ? replica_commit_lag(replica) : (struct commit_lag){0};
    struct queue_counts counts = queue_count(queue);
    struct replica_figures *figures = &all->replicas;
    const struct lane *lane;
    uint64_t added = 0;

    if (!all->sums) {
        struct figures_row *row;
        figures = listing_reserve(listing, sizeof *figures);
        row = gathering_add_row(listing, OF_REPLICA, figures);
        row->vhost = listing_keep(listing, queue->vhost);
        row->name = listing_keep(listing, queue->name);
    }
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        added += lane->entries.tail;
    figures->epoch += replica ? replica->group.epoch : 0;
    figures->added += added;
    figures->committed += added - MIN(added, lag.messages);
    figures->gone += added - MIN(added, counts.ready + counts.unacked);
    figures->commit_ns = MAX(figures->commit_ns, replica ? lag.ms * 1000000U : all->last_sync_ns);
}

static void add_stream_lag(struct listing *listing, const struct queue *stream)
{
    struct gathering *all = listing->context;
    uint64_t lag = stream_max_lag(stream_of(stream));
    struct figures_row *row;

    all->node.stream_lag = MAX(all->node.stream_lag, lag);
    if (all->sums || stream->consumer_count == 0 || !(all->subjects & SUBJECT_BIT(OF_STREAM_LAG)))
        return;
    row = gathering_add_row(listing, OF_STREAM_LAG,
                            memcpy(listing_reserve(listing, sizeof lag), &lag, sizeof lag));
    row->vhost = listing_keep(listing, stream->vhost);
    row->name = listing_keep(listing, stream->name);
}

/* Each node reports the readers of its own replica, so that a scrape needs no other node. */
static void add_follower_readers(struct listing *listing, const struct queue *stream)
{
    struct gathering *all = listing->context;
    struct queue_figures *figures = &all->queues;
    struct counters counted;
    struct figures_row *row;

    all->node.consumers += queue_listed_consumers(stream);
    if (all->not_in_sums && pattern_matches(all->not_in_sums, stream->name))
        return;
    if (!all->sums && (all->subjects & SUBJECT_BIT(OF_QUEUE))) {
        figures = listing_reserve(listing, sizeof *figures);
        row = gathering_add_row(listing, OF_QUEUE, figures);
        row->vhost = listing_keep(listing, stream->vhost);
        row->name = listing_keep(listing, stream->name);
        row->is_follower = true;
        queue_read_counters(stream, &counted);
        figures->delivered = counted.values[COUNTER_DELIVER];
        figures->delivered_no_ack = counted.values[COUNTER_DELIVER_NO_ACK];
        figures->acked = counted.values[COUNTER_ACK];
    }
    figures->consumers += queue_listed_consumers(stream);
}

static void add_queue(struct listing *listing, const struct queue *queue)
{
    struct gathering *all = listing->context;
    struct queue_counts counts = queue_count(queue);
    struct counters counted;
    struct figures_row *row;

    all->queue = NULL;
    if (queue->ref.type == QUEUE_STREAM)
        add_stream_lag(listing, queue);
    if (queue->ref.type == QUEUE_QUORUM && !queue->is_hidden &&
        (all->subjects & SUBJECT_BIT(OF_REPLICA)))
        add_replica(listing, queue);
    if (queue->ref.type == QUEUE_STREAM && queue->state == QUEUE_FOLLOWING)
        add_follower_readers(listing, queue);
    if (queue->is_hidden || queue->state != QUEUE_LIVE)
        return;
    all->node.queues++;
    all->node.consumers += queue_listed_consumers(queue);
    if (all->not_in_sums && pattern_matches(all->not_in_sums, queue->name))
        return;
    all->measure = (struct queue_measure){0};
    all->queue = &all->queues;
    if (!all->sums && (all->subjects & SUBJECT_BIT(OF_QUEUE))) {
        all->queue = listing_reserve(listing, sizeof *all->queue);
        row = gathering_add_row(listing, OF_QUEUE, all->queue);
        row->vhost = listing_keep(listing, queue->vhost);
        row->name = listing_keep(listing, queue->name);
        row->type = queue->ref.type;
        queue_read_counters(queue, &counted);
        read_queue_counters(all->queue, &counted);
    }
    if (queue->ref.type == QUEUE_STREAM)
        all->queue->segments += stream_figures_of(queue).segments;
    all->queue->oldest_age_s = MAX(all->queue->oldest_age_s, queue_oldest_age_s(queue));
    all->queue->ready += counts.ready;
    all->queue->unacked += counts.unacked;
    all->queue->messages += queue_total(queue, &counts);
    all->queue->consumers += queue_listed_consumers(queue);
    all->queue->capacity_ppm += (uint64_t)(queue_capacity(queue) * 1e6);
}

static bool measure_queue(struct listing *listing, const struct queue *queue)
{
    struct gathering *all = listing->context;
    const struct queue_measure *found = &all->measure;
    struct queue_figures *figures = all->queue;
    uint64_t bytes;
    uint64_t in_memory;
    uint64_t messages;

    if (!figures)
        return false;
    if (queue_measure(queue, &all->measure))
        return true;
    bytes = found->ready_bytes + found->unacked_bytes;
    in_memory = found->ready_in_memory + found->unacked_in_memory;
    messages = queue_count(queue).ready + queue_count(queue).unacked;
    figures->bytes += bytes;
    figures->ready_bytes += found->ready_bytes;
    figures->unacked_bytes += found->unacked_bytes;
    figures->persistent += found->persistent;
    figures->persistent_bytes += found->persistent_bytes;
    figures->in_memory += in_memory;
    figures->ready_in_memory += found->ready_in_memory;
    figures->unacked_in_memory += found->unacked_in_memory;
    figures->bytes_in_memory += found->bytes_in_memory;
    if (queue->ref.type !=
        QUEUE_STREAM) { /* A stream is on the disk without any shortage of memory. */
        figures->paged_out += messages - MIN(in_memory, messages);
        figures->paged_out_bytes += bytes - MIN(found->bytes_in_memory, bytes);
    }
    figures->memory += found->memory;
    figures->head_timestamp = found->head_timestamp;
    return false;
}

/* ---- sums ---- */

void gathering_sum_up(struct gathering *all)
{
    const struct counters *counted = &all->node.counted;
    struct counters queues = {0};

    for (uint32_t i = 0; i < QUEUE_KINDS; i++)
        for (uint32_t k = 0; k < COUNTER_COUNT; k++)
            queues.values[k] += all->kinds[i].counted.values[k];
    read_queue_counters(&all->queues, &queues);
    read_channel_counters(&all->channels, counted);
    all->connections.received_bytes = counted->values[COUNTER_RECEIVED_BYTES];
    all->connections.sent_bytes = counted->values[COUNTER_SENT_BYTES];
    all->exchanges = (struct exchange_figures){
        .published = counted->values[COUNTER_PUBLISH],
        .outcomes = {.confirmed = counted->values[COUNTER_CONFIRM],
                     .returned = counted->values[COUNTER_RETURN_UNROUTABLE],
                     .dropped = counted->values[COUNTER_DROP_UNROUTABLE]},
    };
}

/* ---- the context ---- */

struct gathering *gathering_new(const struct figures_wish *wish)
{
    struct gathering *all = mem_alloc_zero(sizeof *all);

    all->subjects = wish->subjects;
    all->sums = wish->sums;
    all->not_in_sums = wish->not_in_sums;
    all->parts_memory = wish->parts_memory;
    all->collector = (struct collector){
        .row_bytes = sizeof(struct figures_row), .shard = add_shard, .tally = add_tally};
    if (wish->subjects & (SUBJECT_BIT(OF_NODE) | SUBJECT_BIT(OF_CONNECTION)))
        all->collector.connection = add_connection;
    if (wish->subjects & (SUBJECT_BIT(OF_PROTOCOL) | SUBJECT_BIT(OF_CHANNEL)))
        all->collector.session = add_session;
    if (wish->subjects & (SUBJECT_BIT(OF_NODE) | SUBJECT_BIT(OF_QUEUE) | SUBJECT_BIT(OF_REPLICA) |
                          SUBJECT_BIT(OF_STREAM_LAG)))
        all->collector.queue = add_queue;
    all->collector.takes_followers =
        true; /* they are replicas, and those of streams have readers */
    if (wish->walks_messages)
        all->collector.queue_goes_on = measure_queue;
    return all;
}
