/* SPDX-License-Identifier: Apache-2.0 */
/* Counters for each pair of channel, exchange and queue. They exist only with node_settings.counts_pairs. */
#ifndef TOKKI_BROKER_PAIR_COUNTS_H
#define TOKKI_BROKER_PAIR_COUNTS_H

#include "base/attr.h"
#include "base/id_map.h"
#include "core/counters.h"
#include "core/pace.h"

struct broker_shard;
struct history;
struct history_store;
struct node;
struct session;
struct vhost;

/* These are incarnations. In a session's table one of them may be 0. */
struct pair_key {
    uint64_t exchange;
    uint64_t queue;
};

struct pair_count {
    struct pair_key key;
    const struct vhost *vhost;
    uint64_t values[COUNTER_ACK + 1];
    struct pace pace;        /* of COUNTER_PUBLISH */
    struct history *history; /* Only a session's pair has samples, and only with RATES_DETAILED. */
    bool has_changed;        /* It has counted something since its last sample. */
};

/* Each session of a client has a table. A shard has one for exchanges and queues, which outlives the sessions.
 * Thread: the owner's shard. Freed by: pair_counts_end_session, pair_counts_free. */
struct pair_counts {
    struct id_map all; /* struct pair_count, by the hash of its key */
    uint32_t prune_at; /* With so many pairs, those of deleted objects are dropped. */
};

/* Returns NULL if the shard has counted nothing. */
const struct pair_counts *pair_counts_of(const struct broker_shard *here);

/* These two need a session that has a table. The second counts route_cache.published for each queue of the route. */
COLD void pair_counts_add(struct session *session, struct pair_key key, enum counter counter,
                          uint64_t count);
void pair_counts_add_route(struct session *session);

/* Returns the names of all exchanges and queues, as `const struct str *` by incarnation. The caller frees the slots.
 * Thread: a shard, or any other under a pin of the catalog. */
struct id_map pair_counts_names(const struct node *node);

void pair_count_read(const struct pair_count *pair, struct counters *out);
/* The samples of a session's pairs enter `store`, or leave theirs if it is NULL. `counts` may be NULL. */
void pair_counts_move(const struct pair_counts *counts, struct history_store *store);

void pair_counts_attach_session(struct session *session);
void pair_counts_end_session(struct session *session);
void pair_counts_free(struct broker_shard *here);

#endif
