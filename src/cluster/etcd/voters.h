/* SPDX-License-Identifier: Apache-2.0 */
/* The members of etcd that a cluster has, as etcd lists them; and changes of that list, one at a time. */
#ifndef TOKKI_CLUSTER_VOTERS_H
#define TOKKI_CLUSTER_VOTERS_H

#include "cluster/etcd/etcd.h"
#include "cluster/etcd/member.h"

/* More members make etcd slower and hardly safer; further nodes use those of others. */
#define VOTERS_MAX 5U
/* With one that does not vote yet, and some that others have added by hand. */
#define VOTERS_LIST_MAX 16U

/* What a member says of itself. */
struct voter_status {
    bool answers; /* false: the rest is 0 */
    bool is_leader;
    uint64_t id;
    uint64_t term;
    uint64_t committed; /* indexes of the Raft log */
    uint64_t applied;
    char version[24];
};

struct voter {
    uint64_t id;
    char url[MEMBER_URL_MAX];   /* member_url */
    bool is_learner;            /* it has no vote yet */
    bool is_stopped;            /* voters_read_records fills it */
    bool is_stopping;           /* likewise: its node has begun to stop, and may have finished */
    struct voter_status status; /* a survey fills it (membership.h) */
};

struct voters {
    uint32_t count;
    uint32_t standby_count; /* running nodes without a seat; voters_read_records fills it */
    struct voter all[VOTERS_LIST_MAX];
};

/* Errors of all: ERR_REFUSED; etcd_error says why. */
MUST_CHECK int voters_list(struct etcd *etcd, struct voters *out);
/* NULL: it is not there. */
const struct voter *voters_find(const struct voters *voters, const char *url);

/* Without a vote: if it never came, the others could else have lost their majority. etcd takes one such at a time. */
MUST_CHECK int voters_add(struct etcd *etcd, const char *url);
/* Refused until it has caught up. */
MUST_CHECK int voters_promote(struct etcd *etcd, uint64_t id);
/* It is no error if the member is gone already. */
MUST_CHECK int voters_remove(struct etcd *etcd, uint64_t id);
/* Of the member that `etcd` talks to, which must be its only endpoint. */
MUST_CHECK int voters_set_own_url(struct etcd *etcd, const char *url);
/* Likewise. */
void voters_ask_status(struct etcd *etcd, struct voter_status *out);

/* ---- what nodes record in etcd about themselves ---- */

/* The node of this member stops and keeps its vote: nobody may count on it. */
MUST_CHECK int voters_record_stop(struct etcd *etcd, uint64_t id);
/* The node of this member has begun to stop. It still votes, and still counts as running. */
MUST_CHECK int voters_record_stopping(struct etcd *etcd, uint64_t id);
/* The node at `url` runs without a seat, and will take one that becomes free. */
MUST_CHECK int voters_record_standby(struct etcd *etcd, const char *url);
/* Removes both records of a stop. */
MUST_CHECK int voters_clear_stop(struct etcd *etcd, uint64_t id);
/* `url` NULL: the records of all nodes. */
MUST_CHECK int voters_clear_standby(struct etcd *etcd, const char *url);
/* One number for the whole cluster. Reading needs a majority, and gives 0 if none was written. */
MUST_CHECK int voters_write_token(struct etcd *etcd, uint64_t token);
MUST_CHECK int voters_read_token(struct etcd *etcd, uint64_t *token);
/* Adds the records to a list. Like the list, they are what the asked member knows, so no majority is needed. */
MUST_CHECK int voters_read_records(struct etcd *etcd, struct voters *voters);

/* ---- one who changes the list at a time ---- */

/* ERR_AGAIN: somebody else has it. It ends by itself 15 s after the last voters_lock_keep. */
MUST_CHECK int voters_lock(struct etcd *etcd, uint64_t *lock);
void voters_lock_keep(struct etcd *etcd, uint64_t lock);
void voters_unlock(struct etcd *etcd, uint64_t lock);

#endif
