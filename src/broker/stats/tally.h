/* SPDX-License-Identifier: Apache-2.0 */
/* Tallies: sums of what objects counted that come and go, for each exchange and vhost, and for the node. The tally of a user
 * only counts short connections. */
#ifndef TOKKI_BROKER_TALLY_H
#define TOKKI_BROKER_TALLY_H

#include "base/hash_table.h"
#include "base/slot_table.h"
#include "base/str.h"
#include "core/history.h"

struct broker_shard;
struct vhost;

enum tally_kind { TALLY_OF_NODE, TALLY_OF_VHOST, TALLY_OF_USER, TALLY_OF_EXCHANGE };

/* Whose sum it is. */
struct tally_key {
    enum tally_kind kind;
    struct str name;           /* of the vhost, user or exchange; the node's is "" */
    uint64_t incarnation;      /* of the exchange */
    const struct vhost *vhost; /* of the exchange */
};

/* The part of one shard. It outlives the sessions and connections that are in it, so it never falls.
 * Owner: the shard's table. Thread: the shard. Freed by: tallies_clean or tally_of, when its subject is gone; that of an
 * external user by tally_count_short_connection. */
struct tally {
    struct hash_link link;
    struct list changed;
    struct list external; /* on tally_table.external_users */
    struct tally_key key;
    struct history *history;
    struct publish_outcomes outcomes; /* only of an exchange; they have no history */
    uint64_t short_connections;       /* only of a user: those that were closed within seconds */
    uint32_t slot;                    /* in tally_table.by_slot */
    uint32_t width;                   /* an exchange has the first two counters, and a user none */
    uint64_t values[];                /* `width` of them */
};

/* Found by key, and by slot for walks that take several turns. */
struct tally_table {
    struct hash_table by_key;
    struct slot_table by_slot;
    uint32_t clean_slot;    /* where tallies_clean goes on */
    uint32_t clean_count;   /* slots that are left for this walk */
    uint32_t exchange_slot; /* where tally_of goes on looking for deleted exchanges */
    struct list changed;    /* since they were sampled last */
    /* These users are in no catalog. The one whose last short connection is the oldest comes first. */
    struct list external_users;
    uint32_t external_count;
};

void tally_table_init(struct tally_table *table);
void tally_table_fini(struct tally_table *table);

/* The tally of `key`, which is made when there is none. Valid until the turn ends; that of a deleted exchange only until
 * the next call for an exchange. */
__attribute__((returns_nonnull)) struct tally *tally_of(struct tally_table *table,
                                                        const struct tally_key *key);
void tally_add(struct tally_table *table, struct tally *tally, enum counter counter, uint64_t more);
void tally_read(const struct tally *tally, struct counters *out);

void tally_count_short_connection(struct broker_shard *here, struct str user);

/* The vhost was deleted, and a later one of its name counts from zero. The levels fall by themselves as its queues end. */
void tally_end_vhost(struct broker_shard *here, struct str vhost);

/* A walk of the sampler frees those whose vhost, user or exchange was deleted: in a minute it comes to all, however many
 * there are. */
void tallies_begin_clean(struct tally_table *table);
/* Look at the next few. False: that was all for this walk. */
bool tallies_clean(struct broker_shard *here);

#endif
