/* SPDX-License-Identifier: Apache-2.0 */
/* Replica: one node's part in a replicated queue. */
#ifndef TOKKI_CLUSTER_REPLICA_REPLICA_H
#define TOKKI_CLUSTER_REPLICA_REPLICA_H

#include "cluster/replica/host.h"
#include "core/queue/replica/copy_history.h"
#include "core/lane_key.h"

/* So long clients wait for a queue that has no leader, or cannot commit. Then they are refused. Longer than the slowest failover:
 * 5 s until a link is given up, and 5 s for a claim. */
#define REPLICA_PATIENCE_MS 15000U

/* What policies say about the copies of a queue. */
struct replica_policy {
    bool syncs_by_itself;      /* a new copy gets the messages that were there before it */
    bool promotes_on_failure;  /* a copy that is not in sync may lead after a crash ... */
    bool promotes_on_shutdown; /* ... and after an orderly stop, too */
    uint32_t sync_batch;       /* messages that such a copy is sent before it must answer */
    uint64_t sync_bytes_per_s; /* and how fast; 0: no limit */
    uint32_t witnesses;        /* nodes without a copy that count for the majority of rule 24 */
};

/* Owner: its queue. Thread: the queue's shard. Freed by: queue_free. Others may read all fields, and set none but `place`. */
struct replica {
    struct queue_copy copy;
    struct queue *queue;
    struct replica_host *host;
    struct list link;   /* on host->all */
    struct list dirty;  /* on host->dirty */
    struct timer timer; /* makes it dirty */
    struct replica_policy policy;

    struct replica_group group;     /* the newest known; revision 0: the leader is founding it */
    uint64_t group_ms;              /* when that came */
    uint64_t place;                 /* the host's owner's, for is_known_everywhere */
    struct replica_group *proposed; /* heap: asked for, and the outcome is open; or NULL */
    uint64_t proposed_ms;           /* when that was last sent */

    uint32_t epoch;          /* the highest that it has accepted */
    uint64_t quiet_until_ms; /* an earlier leader may deliver until then (rule 20) */
    uint64_t kept_until_ms;  /* replica_keep_lead */
    uint64_t round;          /* the last that it has sealed as a leader */
    uint32_t last_feed;
    bool is_newcomer; /* NOTE_IS_NEWCOMER */
    bool may_be_old;  /* rule 29: nothing has shown since the start that its disk did not go back */
    bool has_followed;     /* since its node started */
    bool had_consumer;     /* NOTE_HAD_CONSUMER, under any leader */
    struct leader *leader; /* NULL: it follows */
    struct {
        struct replica_peer *peer; /* NULL: nobody has said HELLO in this epoch */
        uint32_t feed;
        uint64_t revision;        /* of that HELLO */
        struct history_gap gap;   /* what NOTE_UNWITNESSED has said about the next one */
        uint64_t messages;        /* The copy had so many before the comparison's last step. */
        uint32_t rescued_epoch;   /* NOTE_HAS_RESCUED holds for the leader of this epoch */
        uint64_t due_ms;          /* the next message is held until then; 0: it is not */
        struct receipt announced; /* for the messages that come next ... */
        uint32_t announced_lane;  /* ... in this lane */
        struct lane_key keys[LANE_KEY_KINDS]; /* of the next message, where ... */
        uint8_t key_kinds;                    /* ... the bit of their kind is set */
        struct ring undelivered;              /* of struct replica_note (undelivered.c) */
        bool asks_history;                    /* that HELLO had NOTE_KNOWS_HISTORY */
        bool has_resigned;                    /* NOTE_RESIGN has come */
    } following;
    struct unreadable {
        bool is_noted;     /* this copy may have quarantined messages */
        uint64_t pause_ms; /* so long it leads before it hands over for them */
    } unreadable;
    struct {
        uint64_t position; /* A stream's copy that is out of sync has been committed this far ... */
        uint64_t since_ms; /* ... since this time, which is 0 while no reader depends on it. */
    } standstill;
    struct rescue *rescue; /* rescue.c; NULL: there is none */
    struct {
        uint64_t due_ms; /* when it asks to lead; 0: there is a leader */
        uint32_t tries;  /* since the queue last worked */
    } election;
    /* Seconds of the wall clock. A start sets the first, unless nothing is missing, and forgets the second. */
    uint32_t missed_acks_s;   /* until then, its history for rewinds may lack messages; 0: never */
    uint32_t added_s;         /* when it became a member; 0: before its node started */
    uint32_t delivered_epoch; /* the last whose leader may have delivered, as far as it knows */
    struct {
        uint32_t epoch; /* the newest whose leader has asked for this node's claims */
        uint32_t leader;
        bool is_done;
    } claiming;
};

/* NULL: the queue is not replicated. */
static inline struct replica *replica_of(const struct queue *queue)
{
    return queue->copy ? CONTAINER_OF(queue->copy, struct replica, copy) : NULL;
}

/* `queue` is this node's copy of a queue with this group. */
struct replica *replica_open(struct replica_host *host, struct queue *queue,
                             const struct replica_policy *policy,
                             const struct replica_group *group);
/* `queue` lived alone so far, and leads a new group from now on. `is_new`: it was just declared, and serves only when its other
 * copies are there. */
struct replica *replica_found(struct replica_host *host, struct queue *queue,
                              const struct replica_policy *policy, bool is_new);
/* Does it still wait for them? */
bool replica_is_new(const struct replica *replica);

/* Rule 52: returns true for a mirror that counts as in sync, but has restarted and was not compared since. In a quorum queue,
 * the transient messages that it has lost would pass for acknowledged ones. */
bool replica_may_lack_transient(const struct replica *replica);

/* Rule 60: returns true only if this replica has every confirmed message that was not dropped. `synced_copy` is
 * group_copy_of for this node, in the newest group. */
bool replica_has_all(const struct replica *replica, uint64_t synced_copy);

/* Returns whether this replica has seen every acknowledgement from that second on, so that a rewind finds them here. */
bool replica_has_acks_since(const struct replica *replica, uint32_t from_s);

/* What the cluster has agreed on. An older or equal revision is ignored; revisions may be left out. */
void replica_set_group(struct replica *replica, const struct replica_group *group);
void replica_set_policy(struct replica *replica, const struct replica_policy *policy);

/* The queue is to be deleted. True: its leader writes that into the group first, and `abandoned` follows. Else a leader that is
 * cut off could, much later, delete what its successor has confirmed. */
bool replica_end(struct replica *replica);
/* Returns true if this copy leads, and has begun to end its queue. */
bool replica_is_ending(const struct replica *replica);

/* Returns the round whose commit makes all changes safe that this leader has made so far. */
lsn_t replica_commit_changes(struct replica *replica);

/* Call this on the leader before a purge, and purge only when the queue serves afterwards. */
void replica_prepare_purge(struct replica *replica);

/* This copy has messages that it cannot read. If it leads, another copy takes over and delivers them. */
void replica_note_unreadable(struct replica *replica);

/* The outcome of the last batch that was given to replica_events.rescue. */
void replica_rescued(struct replica *replica, bool is_safe);

/* ---- consumers claim what an earlier leader gave them (consumer_claims.c) ---- */

enum claim_time {
    CLAIM_IS_EARLY, /* ask again after replica_events.resumed */
    CLAIM_IS_IN_TIME,
    CLAIM_IS_LATE,
};

/* `epoch` is that of the last leader that has recognised what is claimed. */
enum claim_time replica_claim_time(const struct replica *replica, uint32_t epoch);
/* Fills the answers of claims that are not early. `consumer` is NULL for deliveries whose consumer has ended, or had none. */
void replica_decide_claims(struct replica *replica, uint32_t epoch, struct consumer *consumer,
                           struct delivery_claim *claims, uint32_t count);
/* The answer to replica_events.make_claims. */
void replica_claims_made(struct replica *replica, uint32_t epoch);
/* Returns a round of the leader with whose commit no later leader will have the messages that were settled so far. */
lsn_t replica_commit_settles(struct replica *replica);

/* ---- what operators ask of a leader (control.c). All only begin it: the group shows the outcome ---- */

enum replica_answer {
    REPLICA_BEGUN,
    REPLICA_BUSY, /* it does not lead, or another change is under way: try again */
    REPLICA_IS_MEMBER,
    REPLICA_NO_MEMBER,
    REPLICA_IS_FULL,
    REPLICA_NOT_IN_SYNC, /* that node is not, or no other one is */
    REPLICA_IS_LEADER,   /* hand over first */
    REPLICA_NO_MAJORITY, /* too few copies in sync would be left */
};

enum replica_answer replica_add_member(struct replica *replica, uint32_t node);
enum replica_answer replica_remove_member(struct replica *replica, uint32_t node);
/* Let `node` lead. Publishers wait meanwhile, and consumers go on there. */
enum replica_answer replica_hand_over(struct replica *replica, uint32_t node);
/* The same, to any member that can. */
enum replica_answer replica_hand_over_to_any(struct replica *replica);
/* Positions mean something on one replica only, so an operator's move waits `ms` for whoever works with them. Maintenance and
 * faults do not wait. Returns false if this replica does not lead, or is handing over already. */
bool replica_keep_lead(struct replica *replica, uint32_t ms);
/* sync_queue, or with false cancel_sync_queue. */
enum replica_answer replica_sync(struct replica *replica, bool is_wanted);

/* What a leader knows of a member, also of itself. */
struct member_progress {
    bool is_syncing;    /* it is sent all that it lacks, older messages too */
    uint64_t sent;      /* rounds: the last that it was sent whole ... */
    uint64_t synced;    /* ... that it has on its disk ... */
    uint64_t committed; /* ... and of these, that all have */
};
struct member_progress replica_progress(const struct replica *replica, uint32_t node);

/* How far the commits of a leader are behind its publishers. Both are 0 for a follower. */
struct commit_lag {
    uint64_t messages; /* that it has taken and not committed */
    uint64_t ms;       /* that the last commit took, or that the next one has taken so far */
};
struct commit_lag replica_commit_lag(const struct replica *replica);

#endif
