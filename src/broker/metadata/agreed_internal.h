/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of agreed share: its beginning, and entries on their way to the catalog shard. */
#ifndef TOKKI_BROKER_AGREED_INTERNAL_H
#define TOKKI_BROKER_AGREED_INTERNAL_H

#include "base/ring.h"
#include "broker/metadata/agreed.h"
#include "cluster/metadata/metadata_journal.h"

#include <pthread.h>

/* So long an answer waits for a linked node that does not report the change. */
#define AGREED_ANSWER_WAIT_MS 2000U

/* An entry that waits for the catalog shard. Heap. */
struct waiting_entry {
    struct waiting_entry *next;
    struct agreed_entry entry; /* its bytes stand behind */
};

/* A proposal of this node that has not come back. */
struct own_proposal {
    uint64_t number;
    struct operation *operation; /* NULL: others follow that belong to it */
    catalog_applied applied;
    enum catalog_command_kind kind;
    uint64_t vhost; /* its incarnation */
    uint32_t home;  /* of a new queue */
    uint32_t slot;  /* of a queue that is to be here */
    uint16_t shard;
};

/* Owner: who opened it, then the node. Freed by: agreed_close. */
struct agreed {
    struct agreed_setup setup;
    struct agreement *agreement; /* NULL after agreed_disconnect */
    pthread_mutex_t
        closing; /* Threads that may outlast the shards hold it while they use `agreement`. */
    uint64_t author;
    _Atomic uint64_t alone_since_ms; /* 0: a majority answers */
    _Atomic uint64_t own_committed;  /* the number of the newest own entry that readers see */

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool is_complete;     /* all is there that the cluster had in the beginning */
    _Atomic bool is_lost; /* this node has to start again; no entry comes any more */
    struct node *node;    /* whose catalog shard is woken; NULL: it does not run yet */
    struct waiting_entry *entries;
    struct waiting_entry **entries_end;

    /* The agreement's thread fills them until `is_complete`. */
    struct reclaim *reclaim;
    struct catalog *first;
    uint64_t unsaved;     /* entries that came after the saved state; later the catalog shard's */
    uint64_t first_place; /* 0: nobody has saved a state */
    uint64_t
        place; /* of the last entry in `first`; then, of the last one applied: the catalog shard's */
    uint64_t place_author; /* the author of that entry */

    /* The catalog shard's. */
    struct metadata_journal *journal; /* or NULL */
    struct waiting_entry *taken;
    uint64_t own_applied;                 /* the number of the newest own entry that was applied */
    uint64_t timed_out;                   /* nobody waits for proposals up to this number */
    const struct agreed_effects *effects; /* NULL: the shard has not begun to follow */
    struct ring proposals;                /* struct own_proposal */
    struct ring retries;                  /* agreed_pending.c */
    struct ring answers;                  /* agreed_answers.c */
    struct timer timer;                   /* for the first of them */
};

/* Go on with operations that have waited for earlier proposals (agreed_retry). */
void agreed_retry_all(struct broker_shard *here);

/* Let go of answers that have waited long enough. */
void agreed_answer_all(struct broker_shard *here);
void agreed_on_timer(struct timer *timer);

/* Without a majority: answer those who wait for proposals. There is at least one. */
void agreed_time_out(struct broker_shard *here);

/* Those that have come since the last call, oldest first. */
struct waiting_entry *agreed_take_entries(struct agreed *agreed);

#endif
