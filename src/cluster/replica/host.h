/* SPDX-License-Identifier: Apache-2.0 */
/* Replica host: what the replicas of one shard share, and all that they need from outside. */
#ifndef TOKKI_CLUSTER_REPLICA_HOST_H
#define TOKKI_CLUSTER_REPLICA_HOST_H

#include "cluster/replica/note.h"
#include "cluster/replica/rules.h"
#include "core/catalog/group.h"
#include "core/queue/replica/copy.h"

struct replica;
struct replica_host;

/* The state of this node's link to another one. */
enum peer_reach {
    REACH_UNSURE, /* not tried yet, or it has just ended */
    REACH_UP,
    REACH_DOWN, /* a new one could not be made */
    REACH_GONE, /* the address refuses connections: the process has ended */
};

/* Another node. Owner: the host. */
struct replica_peer {
    struct list link;
    uint32_t node;
    enum peer_reach reach;
    uint64_t since_ms;         /* when `reach` last changed */
    uint64_t echo_ms;          /* when the newest BEAT was sent that it has answered */
    uint64_t answered_ms;      /* when this shard last answered a BEAT of it */
    uint64_t in_flight;        /* bytes that it was sent and has not acknowledged */
    uint64_t progress_ms;      /* when it last acknowledged some, or owed none */
    uint32_t unanswered_beats; /* This many BEATs were sent since its last ECHO. */
    uint32_t better_echoes;    /* how many of its last answers said that it reaches more nodes */
    struct list waiting;       /* feeds that wait until `in_flight` falls */
    struct replica_window {
        uint64_t bytes;     /* This limits `in_flight` (window.c). */
        uint64_t base_ms;   /* A BEAT's round trip takes this long without the window's messages. */
        uint64_t shrunk_ms; /* Later beats tell whether the last shrinking has helped ... */
        uint64_t cause_ms;  /* ... against this round trip. It is 0 once that is known. */
        uint64_t
            slow_until_ms; /* Until then, a late beat makes the node a last choice as leader. */
    } window;
};

/* All set; called on the host's shard. None of them may call back into a replica, but `plan` and `make_claims`. */
struct replica_events {
    /* `message` is borrowed; NULL unless note_has_message. */
    void (*send)(struct replica_host *host, uint32_t node, const struct replica_note *note,
                 struct message *message);
    /* Ask the cluster for this group. There is no answer: replica_set_group shows which proposal has won. */
    void (*propose)(struct replica *replica, const struct replica_group *group);
    /* Add members to `next` and remove some, as policies say. May call replica_hand_over. */
    void (*plan)(struct replica *replica, struct replica_group *next);
    /* Pass something through the cluster's agreement; then call replica_host_proved. */
    void (*ask_proof)(struct replica_host *host);
    /* Is this node still part of the cluster? */
    bool (*has_node)(struct replica_host *host, uint32_t node);
    /* Is it under maintenance? Then others should lead. */
    bool (*is_drained)(struct replica_host *host, uint32_t node);
    /* Has that other node less free disk space than its limit? */
    bool (*has_disk_alarm)(struct replica_host *host, uint32_t node);
    /* Do all nodes that run know the replica's present group? */
    bool (*is_known_everywhere)(struct replica *replica);
    /* The transaction that works on this shard has changed the queue, in this round. 0: it could not. */
    void (*joined_transaction)(struct replica *replica, uint64_t round);
    /* It serves again, or has stopped to lead: requests that wait for it can go on. */
    void (*resumed)(struct replica *replica);
    /* Delete the queue: its group says so, or it is not durable and its last copy is gone. */
    void (*abandoned)(struct replica *replica);
    /* Does a node run a version that knows nothing of the history of copies? */
    bool (*has_older_nodes)(struct replica_host *host);
    /* Do all nodes run a version whose consumers claim what they hold? */
    bool (*has_consumer_claims)(struct replica_host *host);
    /* Have this node's consumers claim from the leader of `epoch`; then call replica_claims_made. */
    void (*make_claims)(struct replica *replica, uint32_t epoch);
    /* Rule 32. Can the rescue queue of this replica take a batch now? If not, the replica asks again. */
    bool (*may_rescue)(struct replica *replica);
    /* Put a message, which is borrowed, into that queue. replica_rescued answers for all that came in one turn. */
    void (*rescue)(struct replica *replica, struct message *message);
    /* The rescue is over, and has moved `count` messages. Unless `is_committed`, perhaps none of them was confirmed. */
    void (*rescued)(struct replica *replica, uint64_t count, bool is_committed);
};

/* Owner: who embeds it. Thread: its shard. Freed by: replica_host_fini, after all its queues. */
struct replica_host {
    /* Set before replica_host_init. */
    const struct replica_events *events;
    struct queue_host *queues;
    uint32_t node;
    uint64_t run;     /* random: the same on all shards, another one after each start of the node */
    uint64_t chance;  /* the seed of its random numbers */
    bool was_damaged; /* the node started with --recover: its copies may lack anything */
    bool has_lost_data; /* that recovery has dropped something */
    enum replica_rule broken_rule;

    uint64_t started_ms;
    bool is_leaving; /* the node is about to stop */
    bool is_stopped;
    struct list peers;
    struct list all;     /* replicas; of these ... */
    struct list dirty;   /* ... those that the next turn looks at, ... */
    struct list syncing; /* ... leaders that wait for the log, ... */
    struct list stale;   /* ... and leaders that wait for an ECHO or a proof */
    struct ring acks;    /* of struct waiting_ack: they wait for the log */
    lsn_t durable;       /* how far the log was in the last turn */
    struct timer beat_timer;
    uint64_t proof_ms;           /* when the newest proof was asked for that has come; 0: none */
    uint64_t proof_asked_ms;     /* the same, whether it has come or not */
    uint64_t elections;          /* that replicas here have won; of these ... */
    uint64_t unsynced_elections; /* ... with a copy that was not in sync */
    uint64_t rescued_messages;
    struct {
        lsn_t durable;  /* how far the log was at the last beat */
        uint32_t beats; /* for how many beats it has had work and has not moved */
    } stall;
};

void replica_host_init(struct replica_host *host);
void replica_host_fini(struct replica_host *host);

/* Once a turn, after dispatch and before staged records are handed over. */
void replica_host_turn(struct replica_host *host);
static inline bool replica_host_has_work(const struct replica_host *host)
{
    return !list_is_empty(&host->dirty);
}

/* A note from `node`. `replica`: that of note->queue; NULL when there is none. Takes the reference of `message`, which only a
 * NOTE_ADD or NOTE_ANNOTATE has. */
void replica_host_receive(struct replica_host *host, uint32_t node, struct replica *replica,
                          const struct replica_note *note, struct message *message);
/* In order with that node's notes. What leaders here have sent before must not reach it over a later link. */
void replica_host_set_reach(struct replica_host *host, uint32_t node, enum peer_reach reach);
/* Has that node been out of reach for long enough to act on it? */
bool replica_host_misses(struct replica_host *host, uint32_t node);
/* The proof that was asked for at `asked_ms` has come, and all replicas have the groups that were agreed before it. */
void replica_host_proved(struct replica_host *host, uint64_t asked_ms);
/* The nodes of the cluster have changed: all leaders plan again. */
void replica_host_plan_again(struct replica_host *host);

/* Begin to hand over all queues that are led here. `is_leaving`: the node stops afterwards. */
void replica_host_hand_over(struct replica_host *host, bool is_leaving);
/* Is any of that still under way? */
bool replica_host_is_handing_over(const struct replica_host *host);
/* Returns whether a handover waits for a slow member that is getting its backlog. */
bool replica_host_is_throttling(const struct replica_host *host);
/* How many queues are led here although another member could take them? */
uint32_t replica_host_count_movable(struct replica_host *host);
/* The shard stops. All that waits for a commit is refused. */
void replica_host_stop(struct replica_host *host);

#endif
