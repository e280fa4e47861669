/* SPDX-License-Identifier: Apache-2.0 */
/* Sampler: every 5 s a shard copies the counters of what has changed into histories and sums. */
#ifndef TOKKI_BROKER_SAMPLER_H
#define TOKKI_BROKER_SAMPLER_H

#include "auth/user/pattern.h"
#include "broker/state/broker_shard.h"
#include "broker/state/node_settings.h"
#include "broker/state/service.h"
#include "broker/stats/tally.h"
#include "core/counters.h"
#include "core/history.h"
#include "io/timer.h"

struct queue;
struct session;

/* Kinds of queues, with RabbitMQ's names of their type and of what it does with dead messages. */
#define QUEUE_KINDS 6U
extern const struct queue_kind {
    const char *type;
    const char *strategy;
} queue_kinds[QUEUE_KINDS];

/* The response codes of the stream protocol are below this. */
#define STREAM_ANSWER_CODES 22U

/* What is counted is counted by its owner, without a thought of samples. Who is seen at work is put on a list, once:
 * a queue when it is dispatched, a connection when it reads or writes. The timer runs only while there is somebody.
 * Owner: the shard. Thread: its own. */
struct sampler {
    struct broker_shard *here;
    struct timer timer;
    struct list changed_connections; /* since they were sampled last; queues are in their host */
    struct history_store histories;
    struct tally_table tallies;
    struct tally *of_node; /* It is NULL until it is needed, and then stays in `tallies`. */
    struct pattern not_in_totals;
    struct counters of_kinds[QUEUE_KINDS]; /* of all queues that there were, but for levels */
    struct counters of_protocols[PROTOCOL_LABELS];                        /* likewise of sessions */
    uint64_t deliveries[PROTOCOL_LABELS][QUEUE_TYPES][DELIVERY_COUNTERS]; /* a part of those */
    uint64_t stream_answers[STREAM_ANSWER_CODES]; /* that protocol's failures, by their code */

    /* The walk, in slices of at most 200 us. */
    uint32_t step; /* what it is at */
    bool is_walking;
    bool is_first;   /* levels found now were there before */
    bool has_change; /* it found something, so the next one must see whether it goes on */
    uint64_t tick;   /* of this walk, or the last one */
    uint64_t span;   /* ticks since the one before */
    uint64_t done;   /* tick of the last walk that has ended ... */
    uint64_t done_span;
    struct list queues; /* still to be sampled */
    struct list connections;
    struct list sums;
    struct connection *connection; /* whose sessions are being sampled; or NULL */
    uint32_t sessions_left;
    uint64_t turns;   /* of the shard, when it was sampled last */
    uint64_t busy_ns; /* likewise, its thread's CPU time */
};

static inline struct sampler *sampler_of(const struct broker_shard *here)
{
    return here->services[SERVICE_SAMPLER];
}

/* It has read or written: its counters and those of its sessions are sampled. */
static inline void connection_note_traffic(struct broker_shard *broker,
                                           struct connection *connection)
{
    if (!list_is_linked(&connection->changed))
        list_push_back(&sampler_of(broker)->changed_connections, &connection->changed);
}

void sampler_init(struct broker_shard *here);
void sampler_fini(struct broker_shard *here);

/* Start the timer if something has changed while it was not running. */
void sampler_turn(struct broker_shard *here);

/* A session comes to the shard, also from another one; a client has opened it. */
void sampler_attach_session(struct session *session);
void sampler_open_session(const struct session *session);

/* These end, or leave the shard: what they counted stays in the sums. */
void sampler_end_queue(struct broker_shard *here, struct queue *queue);
void sampler_end_session(struct session *session);
void sampler_end_connection(struct broker_shard *here, struct connection *connection);
void sampler_lend_connection(struct broker_shard *here, struct connection *connection);

/* One more of the node's: an object came or went. */
void sampler_count(struct broker_shard *here, enum counter counter);

/* The HTTP API publishes and gets without a connection, so no sample would find what it has counted. The session is
 * about to end. */
void sampler_add_request(struct broker_shard *here, struct str vhost,
                         const struct counters *counted);
void sampler_add_request_session(struct session *session);

/* The session turns to another exchange: the sum for the last one gets what was published to it. */
void sampler_add_publishes(struct session *session);

/* How fast a counter of this history changes, per second: over the last 5 s, or node_settings.rate_window_ms. */
double sampler_rate(const struct sampler *sampler, const struct history *history,
                    counter_set counter);

#endif
