/* SPDX-License-Identifier: Apache-2.0 */
/* The group of a replicated queue: which nodes have a copy, which copies are in sync, and which one leads. */
#ifndef TOKKI_CORE_CATALOG_GROUP_H
#define TOKKI_CORE_CATALOG_GROUP_H

#include "base/cursor.h"

/* The broker by itself gives a group no more members. Releases before 0.12.0 cannot read a larger group. */
#define GROUP_PLANNED_MAX 16U
/* An operator may add more, so that all members can be replaced before the first is deleted. */
#define GROUP_MEMBERS_MAX (2U * GROUP_PLANNED_MAX)

/* Nodes are named by their numbers (queue_home). */
struct group_member {
    uint32_t node;
    bool
        is_joining; /* added to a quorum queue and never in sync yet: it does not count for the majority */
    /* A leader that may have come from an old disk has not seen this copy, which may have messages to rescue. */
    bool is_unchecked;
    uint64_t copy; /* the id of its copy, while that is in sync; else 0 */
};

/* A member that is not in sync wants to lead, because it reaches no member that is. */
struct group_claim {
    bool is_made;
    uint32_t node;
    uint64_t term; /* how far its copy goes: a member with a better copy may replace the claim */
    uint64_t end;
};

/* A value: it has no pointers. cluster/replica/README.md says who may change what. */
struct replica_group {
    uint64_t
        revision;   /* 1, 2, 3 ...: the catalog takes a group only if it has the revision before */
    uint32_t epoch; /* one more with each leader */
    uint32_t leader;
    uint64_t leader_run;  /* which start of that node: after a restart it must be elected again */
    bool allows_unsynced; /* a member that is not in sync may make a claim */
    bool is_moving;       /* the leader is about to hand the queue over: publishers wait */
    bool was_handed_over; /* the last leader had stopped before this epoch began */
    bool is_ending;       /* a leader has decided to delete the queue */
    bool has_expired;     /* x-expires is the cause, which its last dead letters must tell */
    bool is_growing;      /* it was born short, and gets a member on each node that arrives */
    bool is_new; /* nothing is committed until a leader with a majority in sync has cleared this */
    struct group_claim claim;
    uint32_t count;
    struct group_member members[GROUP_MEMBERS_MAX];
};

/* NULL: that node is no member. */
const struct group_member *group_find(const struct replica_group *group, uint32_t node);
/* Add a member that is not in sync. False: the group has it already, or is full. */
bool group_add(struct replica_group *group, uint32_t node, bool is_joining);
void group_remove(struct replica_group *group, uint32_t node);
/* The member is in sync with this copy from now on. 0: it is not in sync any more. */
void group_set_copy(struct replica_group *group, uint32_t node, uint64_t copy);

/* The id of that node's copy if it is in sync; else 0. */
uint64_t group_copy_of(const struct replica_group *group, uint32_t node);
uint32_t group_in_sync_count(const struct replica_group *group);
/* More than half of the members that are not joining. */
uint32_t group_majority(const struct replica_group *group);
/* The same if so many witnesses vote too, which have no copy. It is at least 1. */
uint32_t group_majority_with(const struct replica_group *group, uint32_t witnesses);
/* Makes the next revision, for a classic queue that becomes a quorum queue or the reverse. */
void group_convert(struct replica_group *group, bool to_quorum);
bool group_equals(const struct replica_group *a, const struct replica_group *b);

size_t group_size(const struct replica_group *group);
void group_write(struct writer *w, const struct replica_group *group);
/* Sets in->failed when the bytes are no group. */
void group_read(struct cursor *in, struct replica_group *out);

#endif
