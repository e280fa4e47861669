/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster in one thread: real replicas, queues and logs; simulated links, disks, clocks and agreement. */
#ifndef TOKKI_TESTS_REPLICATION_SIM_H
#define TOKKI_TESTS_REPLICATION_SIM_H

#include "../torture/shared.h"

#include "cluster/replica/numbered.h"
#include "core/queue/model/consumer.h"
#include "storage/sim/chance.h"

#define NODES_MAX 5U
#define QUEUES_MAX 3U
#define MESSAGES_MAX 4096U /* of one queue */
#define SENDERS_MAX 2U     /* of one queue */
#define FOR_EVER UINT64_MAX

/* The rules that the agreement and the broker keep. They go on from enum replica_rule. */
enum { RULE_REV = REPLICA_RULES, RULE_REGTOO, RULE_GEN, RULE_STOREFIRST, ALL_RULES };

/* ---- what clients know ---- */

struct fate {
    uint32_t number; /* its index, with NUMBER_BITS */
    uint32_t epoch;  /* of the leader that took it */
    uint32_t rival;  /* an earlier message with the same lane and sequence; 0: none */
    uint32_t deliveries;
    uint32_t delivered_epoch; /* of the newest leader that has delivered it */
    uint64_t published_ms;
    uint64_t expires_ms;   /* the earliest that a fast clock allows; 0: never */
    uint64_t due_ms;       /* the same of its delay */
    bool is_kept;          /* it outlives a restart */
    bool was_rejected;     /* No claim gets it while it waits to be dead-lettered. */
    uint32_t converted_at; /* a conversion stored it when the queue had so many fates; else 0 */
    bool is_founders;      /* it came before the queue had a group */
    bool is_confirmed;
    bool may_go;     /* a copy has a reason not to have it */
    bool is_settled; /* and a client was told so */
    bool needs_flag;
    bool is_duplicate;       /* by its id */
    bool is_lost;            /* A leader that was allowed to lack it has committed. */
    uint64_t round;          /* that commits it under the leader that took it */
    uint64_t accepted_ms;    /* A founder that restarts counts the rounds of epoch 1 anew. */
    bool went_with_old_disk; /* it was owed, and a leader whose disk went back lacks it */
    bool is_rescued;
    bool was_offered_for_rescue;
    uint64_t held_by[NODES_MAX]; /* names the run and the copy in which each node had it last */
    /* Of an entry of a stream. */
    uint64_t term;
    uint64_t offset;
    uint64_t end; /* the position behind its chunk */
    /* Of a numbered publish, for which each attempt has a fate. */
    uint64_t sender; /* its token; 0: none */
    uint64_t sender_number;
    uint32_t entry; /* of a batch */
    uint32_t lane;
};

struct sim_sender {
    struct sender_id id;
    uint64_t last_number;
    uint64_t next_delay_ms; /* of its next publish, in a script */
    struct ring kept;       /* senders.c */
    uint32_t sent;          /* so many of them, in the attempt for ... */
    uint32_t epoch;         /* ... this leader */
};

enum queue_mode { MODE_QUORUM, MODE_SYNCED, MODE_ALWAYS, QUEUE_MODES };

struct sim_queue {
    uint32_t id;
    enum queue_mode mode;
    bool is_stream; /* with MODE_QUORUM */
    struct queue_settings settings;
    struct replica_policy policy;
    uint32_t home;   /* the node that founds it */
    uint32_t wanted; /* the nodes of its policy, a bit for each */
    bool is_planned; /* a policy adds members, although it is a quorum queue */
    bool was_alone;  /* it gets its policy when it has messages */
    bool has_transients;
    bool has_times; /* some messages expire, some are delayed */

    struct replica_group group; /* as agreed */
    uint32_t claimed_epoch;     /* the last that began with a claim */
    uint64_t ids_lost_ms; /* A leader with an old disk and no round last forgot its ids then. */
    uint32_t blind_epoch; /* the last whose leader had an old disk and reached no whole copy */
    bool has_blamed_disk; /* a rescue has said that its messages were committed */
    bool awaits_winner;   /* what either has kept is known with its first commit */
    bool had_majority;    /* in sync, at some time */
    bool is_deleted;
    bool has_expired; /* Else it can only end because its transient copies are lost. */
    bool has_lost_ending_leader;
    bool has_stuck_letters; /* no target takes its last dead letters */
    bool was_sync_cancelled;
    bool sends_transient; /* a script's next publish is transient */
    bool sends_removal;   /* its next publish is a removal */
    bool is_converting;   /* it is to become a quorum queue */
    struct sim_sender senders[SENDERS_MAX];
    uint32_t newest_confirmed;
    uint32_t count_before_goal; /* ending.c */
    uint32_t count;
    struct fate fates[MESSAGES_MAX];               /* from 1 on */
    uint32_t by_sequence[SIM_LANES][MESSAGES_MAX]; /* the newest of the rivals */
};

/* Which messages a copy has, by their index. */
struct content {
    bool has[MESSAGES_MAX];
    uint8_t returns[MESSAGES_MAX];
    uint8_t annotated[MESSAGES_MAX]; /* after which delivery; 0: never */
};

/* ---- nodes ---- */

/* holders.c: a consumer of one node that uses the queue wherever it is led. */
struct sim_holder {
    bool is_wanted;
    bool has_lost;    /* a delivery, or its place as the active consumer */
    bool was_cut_off; /* its link has ended before its last leader did */
    uint32_t prefetch;
    struct sim_copy *leader; /* that recognises it; or NULL */
    struct consumer *consumer;
    struct consumer_ref ref;
    struct consumer_standing standing;
    struct ring held;
    uint32_t asked_epoch;    /* the newest whose leader has asked its node for claims ... */
    uint32_t answered_epoch; /* ... and has got the answer */
};

/* holders.c: one epoch of a leader. */
struct sim_lead {
    uint32_t epoch;
    uint64_t since_ms;
    uint32_t excused; /* the nodes that it did not reach at some time, a bit for each */
};

/* A queue on one node, and its clients there. */
struct sim_copy {
    struct sim_node *node;
    struct sim_queue *of;
    struct queue *queue; /* NULL: the node does not run, or does not know the queue */
    struct consumer *consumer;
    uint64_t next_offset;   /* that it reads of a stream */
    struct ring deliveries; /* clients.c: not settled yet */
    struct ring letters;    /* dead letters that are not safe yet */
    struct ring replies;    /* that wait for a commit */
    uint32_t survey_epoch;  /* old_disks.c: in this epoch it leads and asks the others ... */
    uint64_t survey_ms;     /* ... since this time */
    struct sim_holder holder;
    struct sim_lead led;
    bool has_rescue_batch;
    bool is_rescue_refused;
};

enum node_fault {
    NODE_DOWN,
    NODE_PAUSED,
    NODE_STALLED, /* its disk */
    NODE_DEAF,    /* it does not follow the agreement */
    NODE_MUTE,    /* its proposals wait */
    NODE_IGNORED, /* its proposals of groups are lost */
    NODE_FULL,    /* its disk alarm is on, and its log waits for room */
    NODE_FAULTS,
};

enum node_end { END_KILL, END_POWER_CUT, END_WIPE, END_STOP };

struct sim_node {
    struct sim *sim;
    uint32_t id;
    uint64_t until_ms[NODE_FAULTS];
    uint64_t clock_percent;
    struct disk *disk;
    struct disk *snapshot; /* an earlier state of it; or NULL */
    uint32_t old_copies;   /* queues, a bit for each, whose copy went back and is not whole again */
    bool is_drained;
    struct life_span span;
    bool is_silent; /* the machine is off: nothing refuses connections */
    bool was_wiped;
    bool had_read_errors;
    bool was_damaged; /* it starts with --recover */
    bool is_forgotten;

    /* Of the present run. */
    struct log *log; /* NULL: there is none */
    uint64_t started_ms;
    uint64_t stop_ms; /* it is leaving, and stops then at the latest */
    uint64_t write_ms;
    struct shard_set *set;
    struct stage stage;
    struct queue_host queues;
    struct replica_host replicas;
    struct sim_copy copies[QUEUES_MAX];
    uint32_t applied;   /* entries of the agreement */
    uint32_t forgotten; /* nodes, a bit for each */
    struct {
        bool is_wanted;
        bool is_writing;
        struct log_checkpoint *open;
        struct log_gather gather;
        struct queue_walk walk;
        uint32_t stream_slot;
    } checkpoint;
};

/* ---- between nodes ---- */

struct wire {
    struct ring packets;
    uint64_t held_until_ms;
    uint64_t busy_until_ms; /* A slow link has passed its last message then. */
};

/* The connection that one node has made to another. */
struct sim_link {
    struct wire forth;
    struct wire back;
    bool is_open;
    enum peer_reach reach; /* what its maker was told */
    uint64_t heard_ms;
    uint64_t dial_ms;
    uint64_t blocked_until_ms;
};

/* Owner: who runs the history. Freed by: sim_free. */
struct sim {
    uint64_t seed;
    const char *scenario; /* NULL: chance decides */
    int broken_rule;
    const char *expected_failure; /* with that */
    bool is_verbose;
    bool is_calm; /* nothing is late or lost by chance */
    bool has_older_nodes;
    struct chance chance;
    uint64_t now_ms; /* true time */
    uint64_t slowness_ms;
    uint64_t last_transaction;
    uint64_t last_token;
    uint32_t node_count;
    uint32_t queue_count;
    struct sim_node nodes[NODES_MAX];
    struct sim_link links[NODES_MAX][NODES_MAX];
    struct sim_queue queues[QUEUES_MAX];
    struct ring proposals; /* agreement.c */
    struct ring agreed;
    struct ring bodies; /* of void *: the bytes that notes of streams have carried */
};

struct totals {
    uint64_t seconds, starts, checkpoints, groups, elections, handovers, claims;
    uint64_t confirms, deliveries, redeliveries, settles, letters, loads, restores, rescued, kept;
    uint64_t duplicates, replaced;
};
extern struct totals totals;

static inline uint64_t roll(struct sim *sim, uint64_t sides)
{
    return chance_below(&sim->chance, sides);
}

static inline bool one_in(struct sim *sim, uint64_t sides)
{
    return roll(sim, sides) == 0;
}

static inline bool node_is(const struct sim_node *node, enum node_fault fault)
{
    return node->sim->now_ms < node->until_ms[fault];
}

static inline struct sim_copy *copy_of(const struct queue *queue)
{
    return &CONTAINER_OF(queue->host, struct sim_node, queues)->copies[queue->ref.slot];
}

static inline struct sim_node *node_of(struct replica_host *host)
{
    return CONTAINER_OF(host, struct sim_node, replicas);
}

static inline bool copy_leads(const struct sim_copy *copy)
{
    return copy->queue && copy->queue->state == QUEUE_LIVE;
}

static inline bool copy_is_old(const struct sim_copy *copy)
{
    return copy->node->old_copies >> copy->of->id & 1;
}

/* Has a copy led that was allowed to lack confirmed messages? */
static inline bool queue_may_have_lost(const struct sim_queue *queue)
{
    return queue->claimed_epoch != 0 || queue->blind_epoch != 0;
}

/* sim.c */
struct sim *sim_new(uint64_t seed, bool is_verbose);
void sim_free(struct sim *sim);
struct sim_queue *sim_add_queue(struct sim *sim, enum queue_mode mode);
/* Some milliseconds pass, and each node has a turn. */
void sim_step(struct sim *sim);
void sim_wait(struct sim *sim, uint64_t ms);
/* When does something arrive that is sent now? */
uint64_t sim_soon(struct sim *sim);
__attribute__((format(printf, 2, 3))) void say(const struct sim *sim, const char *format, ...);
void say_group(const struct sim *sim, const char *what, uint32_t queue,
               const struct replica_group *group);

/* node.c */
/* Before any call into its code. False: it does not run now. */
bool node_enter(struct sim_node *node);
void node_turn(struct sim_node *node);
void node_end(struct sim_node *node, enum node_end how);
/* It hands its queues over, and then stops. */
void node_leave(struct sim_node *node);

/* copies.c */
struct recovery;
void copies_open(struct sim_node *node, const struct recovery *recovery);
void copy_set_group(struct sim_copy *copy, const struct replica_group *group);
void copy_close(struct sim_copy *copy);

/* alterations.c */
struct sim_alteration {
    enum queue_type type;
    uint8_t max_priority;
    struct alterations alterations;
};
void alterations_step(struct sim *sim, struct sim_queue *queue);
/* For scripts. The conversion is given up after three seconds. */
void alterations_convert(struct sim *sim, struct sim_queue *queue);
void alterations_set_priorities(struct sim *sim, struct sim_queue *queue, uint8_t max_priority);
void alterations_apply(struct sim_copy *copy, const struct sim_alteration *alteration);

/* network.c */
void network_send(struct replica_host *host, uint32_t to, const struct replica_note *note,
                  struct message *message);
/* The node reads its links, and makes new ones. */
void network_turn(struct sim_node *node);
/* The wire loses its notes from the first one about another lane than 0, as if the link had ended there. */
void network_cut_short(struct wire *wire);
/* What waits on a slow link arrives at once. */
void network_end_slowness(const struct sim *sim, struct wire *wire);
void network_drop_node(struct sim_node *node);

/* agreement.c */
void agreement_propose(struct replica *replica, const struct replica_group *group);
void agreement_ask_proof(struct replica_host *host);
void agreement_forget(struct sim_node *node);
/* The cluster agrees on the mode, settings and group that the queue has now. */
void agreement_alter(struct sim *sim, const struct sim_queue *queue);
void agreement_step(struct sim *sim);
void agreement_follow(struct sim_node *node);

/* clients.c: after node_enter. */
extern const struct queue_host_events client_events;
/* `size`: NUMBER_BITS. */
void client_publish(struct sim_copy *copy, uint32_t size);
void client_await_confirm(struct sim_copy *copy, struct fate *fate, uint64_t round);
void client_await_settle(struct sim_copy *copy, struct fate *fate, uint64_t round);
/* May the message go with this settle? */
bool client_ends_message(const struct queue_effective *rules, const struct fate *fate,
                         enum queue_settle_how how);
void client_get(struct sim_copy *copy, bool no_ack);
void client_consume(struct sim_copy *copy, uint32_t prefetch, bool no_ack);
void client_cancel(struct sim_copy *copy);
/* Of the oldest `count` deliveries. */
void client_settle(struct sim_copy *copy, uint64_t count, enum queue_settle_how how);
/* Acknowledge them in a transaction. */
void client_commit(struct sim_copy *copy, uint64_t count);
/* The oldest delivery is settled last. */
void client_put_off(struct sim_copy *copy);
void client_bury_letters(struct sim_copy *copy);
/* Invariant (i), when the leader of a queue with x-dead-letter-on-delete is about to delete it. */
void client_check_last_letters(struct sim_copy *copy);
void client_purge(struct sim_copy *copy);
/* An operator deletes the first delayed message, or has it delivered now. */
void client_change_delayed(struct sim_copy *copy, bool deletes);
void clients_vanish(struct sim_copy *copy);

/* holders.c */
void holders_step(struct sim *sim);
void holders_make_claims(struct replica *replica, uint32_t epoch);
void holders_check_delivery(const struct sim_copy *leader, struct fate *fate);
void holder_subscribe(struct sim_copy *own, uint32_t prefetch);
/* Of its oldest delivery. */
void holder_settle(struct sim_copy *own, enum queue_settle_how how);
/* The copy's node ends. */
void holders_vanish(struct sim_copy *copy);

/* senders.c: after node_enter. */
void sender_act(struct sim_copy *copy);
void sender_publish(struct sim_copy *copy, struct sim_sender *sender, bool is_lost);
void sender_send_again(struct sim_copy *copy, struct sim_sender *sender);
/* All senders hear all answers, and send the rest again. True: they keep nothing. */
bool senders_finish(struct sim_copy *leader);
void senders_free_all(struct sim_queue *queue);

/* checks.c */
struct fate *fate_of(const struct sim_copy *copy, const struct message *message);
/* By its name. `position` has the number of the lane. */
struct fate *fate_at(const struct sim_copy *copy, uint64_t position);
void check_name(const struct sim_copy *copy, const struct lane *lane, uint64_t position,
                struct fate *fate);
void copy_read(const struct sim_copy *copy, struct content *out);
/* Does it run, with the copy that the agreed group names? */
bool copy_is_in_sync(const struct sim_copy *copy);
void check_copies(struct sim *sim, struct sim_queue *queue);
void check_commit(const struct sim_copy *copy);
void check_confirm(const struct sim_copy *copy, struct fate *fate, bool is_settle);
void check_delivery(const struct sim_copy *copy, struct fate *fate, bool is_flagged);
void check_proposal(const struct sim_copy *copy, const struct replica_group *next);
/* Does `next` give the lead to a copy that is not in sync? */
bool wins_by_claim(const struct replica_group *group, const struct replica_group *next);

/* keys.c */
/* In a script all messages of a last-value queue have one key, so other numbers are skipped. */
bool keys_fit_script(const struct sim_copy *copy, uint32_t number);
/* Before a publish: returns the message that it repeats, or NULL. */
struct fate *keys_find_original(const struct sim_copy *copy, const struct message *message);
void keys_accepted(struct sim_copy *copy, struct fate *fate, struct fate *original, uint64_t round);
void keys_check_confirm(const struct sim_copy *copy, const struct fate *fate);
void keys_check_commit(const struct sim_copy *copy, uint64_t round);

/* streams.c */
void streams_open(struct sim_node *node);
void streams_sweep(struct sim_node *node);
void streams_use_disk(struct sim_node *node);
void streams_close(struct sim_node *node);
struct enqueue_result streams_publish(struct sim_copy *copy, struct fate *fate);
/* A numbered batch with an entry for each fate. The stream had the first `*old_entries` of them before. */
enum numbered_outcome streams_offer(struct sim_copy *copy, struct fate **fates, uint32_t count,
                                    const struct publish_tag *tag, lsn_t *round,
                                    uint32_t *old_entries);
/* Has retention taken its place? Then nobody knows whether the copy had it. */
bool streams_have_trimmed(const struct sim_copy *copy, const struct fate *fate);
void streams_begin_reading(struct sim_copy *copy);
struct fate *streams_check_delivery(struct sim_copy *copy, const struct message *message,
                                    uint64_t offset);
void streams_read(const struct sim_copy *copy, struct content *out);
void streams_check_ids(const struct sim_copy *copy);
bool streams_are_equal(const struct sim_copy *copy, const struct sim_copy *leader);
/* Reads each copy. True: all readers are at the end. */
bool streams_are_read(struct sim *sim, const struct sim_queue *queue);

/* old_disks.c */
void old_disk_take_snapshot(struct sim_node *node);
/* The node is killed, and gets the disk of its snapshot. */
void old_disk_restore(struct sim_node *node);
/* Before and after the turn of the node's replicas. */
void old_disk_watch(struct sim_node *node);
bool old_disk_may_rescue(struct replica *replica);
void old_disk_rescue(struct replica *replica, struct message *message);
void old_disk_rescued(struct replica *replica, uint64_t count, bool is_committed);
void old_disk_answer_rescues(struct sim_node *node);
/* No confirmed message went with an old disk / all that did are in the rescue queue. */
void old_disk_check_intact(struct sim *sim, const struct sim_queue *queue);
void old_disk_check_no_rescue(struct sim *sim, const struct sim_queue *queue);
void old_disk_check_rescued(struct sim *sim, const struct sim_queue *queue);

/* ending.c: all faults end, and the cluster must recover. */
void ending_run(struct sim *sim);
/* Faults go on, and a publish must be confirmed within 10 s all the same. */
void ending_expect_service(struct sim *sim, struct sim_queue *queue);

/* script.c, scenarios.c */
void script_run(struct sim *sim, const char *script);
/* Go on with more steps. No time passes after the last one. */
void script_play(struct sim *sim, const char *script);
/* `name` NULL: all. Returns the exit code. */
int scenarios_run(const char *name);

/* pairs.c. It runs those whose name contains `wanted`; NULL: all. Returns the exit code. */
int pairs_run(const char *wanted);

#endif
