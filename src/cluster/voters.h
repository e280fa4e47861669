/* SPDX-License-Identifier: Apache-2.0 */
/* The members of etcd that a cluster has, as etcd lists them; and changes of that list, one at a time. */
#ifndef TOKKI_CLUSTER_VOTERS_H
#define TOKKI_CLUSTER_VOTERS_H

#include "cluster/etcd.h"
#include "cluster/member.h"

/* More members make etcd slower and hardly safer; further nodes use those of others. */
#define VOTERS_MAX 5U
/* With one that does not vote yet, and some that others have added by hand. */
#define VOTERS_LIST_MAX 16U

struct voter {
    uint64_t id;
    char url[MEMBER_URL_MAX]; /* member_url */
    bool is_learner;          /* it has no vote yet */
};

struct voters {
    uint32_t count;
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
MUST_CHECK int voters_remove(struct etcd *etcd, uint64_t id);
/* Of the member that `etcd` talks to, which must be its only endpoint. */
MUST_CHECK int voters_set_own_url(struct etcd *etcd, const char *url);

/* ---- one who changes the list at a time ---- */

/* ERR_AGAIN: somebody else has it. It ends by itself 15 s after the last voters_lock_keep. */
MUST_CHECK int voters_lock(struct etcd *etcd, uint64_t *lock);
void voters_lock_keep(struct etcd *etcd, uint64_t lock);
void voters_unlock(struct etcd *etcd, uint64_t lock);

#endif
