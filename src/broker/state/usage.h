/* SPDX-License-Identifier: Apache-2.0 */
/* Usage: connections and channels of each user, connections in each vhost, over all shards and nodes. */
#ifndef TOKKI_BROKER_USAGE_H
#define TOKKI_BROKER_USAGE_H

#include "base/hash_table.h"
#include "base/list.h"
#include "base/str.h"

#include <pthread.h>
#include <stdatomic.h>

enum usage_kind { USAGE_OF_USER, USAGE_OF_VHOST };

struct shard;

/* Each node of a cluster counts its own clients and reports the changes to the others, who add them to theirs. Nobody
 * waits for that: clients that come to several nodes within the time of one report can exceed a limit, as with RabbitMQ. */
struct usage_report {
    enum usage_kind kind;
    struct str name;
    uint32_t connections;
    uint32_t channels;
};

/* Owner: its table. Thread: the mutex; `all_channels` may be read without. Freed by: the table, when no node counts
 * anything and that was reported. */
struct usage {
    struct hash_link link;
    struct list changed;
    struct usage_report own;    /* its name: heap */
    struct usage_share *shares; /* of other nodes */
    uint32_t all_connections;
    uint32_t departed; /* so many of this node's connections do not count (limits/departed.h) */
    _Atomic uint32_t all_channels;
};

/* Owner: the node. Thread: any. Freed by: usage_table_fini. */
struct usage_table {
    pthread_mutex_t mutex;
    struct hash_table by_name;
    struct shard *reporter; /* is woken for changes; NULL: no other node was linked yet */
    struct list changed;
    struct list postponed; /* changed, too, but their further changes wake nobody */
    _Atomic bool has_changes;
};

void usage_table_init(struct usage_table *table);
void usage_table_fini(struct usage_table *table);

/* Count one more connection, unless there are `limit` already: then NULL. */
MUST_CHECK struct usage *usage_take(struct usage_table *table, enum usage_kind kind,
                                    struct str name, uint64_t limit);
void usage_give(struct usage_table *table, struct usage *usage);
void usage_count_departed(struct usage_table *table, struct usage *usage, bool is_added);
uint32_t usage_departed(struct usage_table *table, const struct usage *usage);
/* `more` UINT32_MAX: one less. */
void usage_count_channel(struct usage_table *table, struct usage *usage, uint32_t more);
/* Returns the connections on all nodes. */
uint32_t usage_connections(struct usage_table *table, enum usage_kind kind, struct str name);
/* Returns the user's channels on all nodes. */
uint32_t usage_channels(struct usage_table *table, struct str user);

/* ---- between nodes ---- */

/* A node was linked: all counts are reported again. */
void usage_report_all(struct usage_table *table, struct shard *reporter);
/* Call `send`, which must not use the table, for each count that has changed. If it returns false, that count is postponed
 * until a call with `takes_postponed`. */
void usage_report_changes(struct usage_table *table, bool takes_postponed,
                          bool (*send)(void *context, const struct usage_report *report),
                          void *context);
/* What another node counts now. `source` stands for its link. */
void usage_learn(struct usage_table *table, const void *source, const struct usage_report *report);
/* The link is gone: the clients of that node do not count any more. */
void usage_forget(struct usage_table *table, const void *source);

#endif
