/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of cluster/replica share. */
#ifndef TOKKI_CLUSTER_REPLICA_REPLICA_INTERNAL_H
#define TOKKI_CLUSTER_REPLICA_REPLICA_INTERNAL_H

#include "base/log.h"
#include "cluster/replica/replica.h"
#include "core/queue/replica/copy_history.h"
#include "core/stream/cursor.h"

/* These times are safe while each clock runs within 20 % of true time. */
#define BEAT_MS 250U
#define FRESH_MS 1000U /* rule 19 */
#define QUIET_MS 2000U /* rule 20 */
#define PROOF_MS 3000U /* rule 25 */
#define CLAIM_MS 5000U /* rule 27 */
/* Rule 15: a member that answers nothing for so long is not in sync any more. */
#define STALL_MS 4000U
/* A replica that waits for some time to pass looks again so often. */
#define LOOK_MS 250U

#define QUEUE_FORMAT "queue='%.*s' vhost='%.*s'"
#define QUEUE_ARG(replica) STR_ARG((replica)->queue->name), STR_ARG((replica)->queue->vhost)

/*          link is up, HELLO            STATE fits
 *     DOWN -----------------> ASKED ----------------> MATCHED
 *                               '-------------------> UNFIT: counts as in sync, and is not
 *
 * Back to DOWN by feed_reset: the link has ended, an unfit member was taken out, or sync_queue. */
enum feed_state { FEED_DOWN, FEED_ASKED, FEED_MATCHED, FEED_UNFIT };

/* All are positions of the leader's lane. */
struct feed_lane {
    uint64_t next;          /* live messages before it were sent ... */
    uint64_t missing_below; /* ... but for some before this one */
    uint64_t goal;          /* the lane's tail when `goal_round` was the newest */
    uint64_t mark;          /* of the last NOTE_MARK */
    uint64_t told;          /* a sequence: the member has the receipts and ids before it */
};

/* What a member has answered to HELLO, beside its lanes. */
struct member_answer {
    struct replica_note state; /* all zero until NOTE_STATE has come */
    bool keeps_history;        /* its copy has a history, although that may have no round */
    struct round_id reached;
    struct round_id committed;
};

/* What a leader sends to one other member. It reads the queue itself, so a member that is a million messages behind is served
 * like one that is up to date. Owner: the leader. Freed by: feed_free. */
struct feed {
    struct replica *replica;
    struct replica_peer *peer;
    enum feed_state state;
    uint32_t id;
    bool is_needed;     /* rule 10: nothing commits without it */
    bool has_caught_up; /* at some moment it had been sent everything */
    bool knows_whole;   /* it has acknowledged a seal that said so */
    bool should_lead;   /* it may have messages that the leader lost in a restart */
    bool may_sync;      /* it gets older messages, whatever the policy says */
    bool is_cancelled;  /* it does not, whatever the policy says */
    bool is_unchecked;  /* what the group is to say: see struct group_member */
    bool is_joining;    /* as the last group said */
    uint32_t requests;  /* for the message at `next`, which is on the disk */
    struct ring answer; /* of struct replica_note: SPAN and HAS, until STATE comes */
    struct member_answer member;
    uint64_t copy; /* from STATE */
    uint64_t run;
    uint64_t goal_round; /* being sent */
    uint64_t sent_round;
    uint64_t acked_round;
    uint64_t goal_recorded; /* the last round up to `goal_round` that histories record */
    uint64_t sent_recorded; /* the same of `sent_round` */
    uint64_t told_committed;
    bool has_recorded; /* its last ACK covers a record of its history */
    uint64_t sent_bytes;
    uint64_t acked_bytes;
    uint64_t next_batch_ms;    /* while it catches up: not before */
    uint64_t greeted_ms;       /* when the last HELLO was sent */
    uint64_t progress_ms;      /* when it last acknowledged, or owed nothing */
    struct list waiting;       /* on peer->waiting */
    struct tape_cursor cursor; /* of a stream, in place of lanes[0].next; once it is matched */
    uint64_t resting_until_ms; /* a chunk of the stream could not be read */
    struct receipt announced;  /* the last NUMBERS ... */
    uint32_t announced_lane;   /* ... and their lane */
    struct feed_lane *lanes;   /* heap */
};

/* How far deliveries of a lane are announced (marks.c). */
struct lane_pace {
    uint64_t mark;
    uint64_t window_ms; /* since then ... */
    uint64_t from;      /* ... deliveries went on from this position */
    uint64_t before;    /* so far they went in the window before */
};

/* A sealed round that is not committed. A round has one of these for each lane whose mark it raises, or just one. */
struct open_round {
    uint64_t round;
    lsn_t lsn;
    uint64_t sealed_ms;
    uint64_t published; /* the queue's count of messages when it was sealed */
    uint32_t lane;
    uint64_t mark;     /* 0: none */
    uint64_t recorded; /* the last round up to this one that histories record */
};

/* history.c. All are rounds of the leader's epoch, or 0. */
struct leader_history {
    bool is_kept;
    bool must_record; /* the next round is recorded, even if it changes nothing in the log */
    uint64_t records; /* how many the queue had written ... */
    uint64_t round;   /* ... at the last round that was recorded */
    uint64_t committed;
    uint64_t told; /* the commit point that was last sent without a round */
};

/* stall.c. It is all zero while the disk works. */
struct leader_stall {
    uint64_t probe_round;
    uint64_t due_ms; /* when it asks a follower to take over, at the latest */
    uint32_t tries;
};

/* consumer_claims.c. */
struct leader_claims {
    struct ring answered; /* of uint32_t: the nodes whose consumers have claimed */
    uint64_t next_question_ms;
    uint64_t end_round; /* its seal tells the members that no more claims are taken */
};

/* ending.c. Each field is 0 before its wait has begun. */
struct leader_ending {
    uint64_t last_letters_until_ms;
    uint64_t fewest_letters; /* No look has found fewer ordinary dead letters. */
    uint64_t progress_ms;    /* Their number fell at this time. */
    uint64_t letters_until_ms;
    uint64_t replicas_until_ms;
};

/* handover.c draws them. */
enum handover_step {
    HANDOVER_NONE,
    HANDOVER_THROTTLING,
    HANDOVER_PREPARING,
    HANDOVER_DRAINING,
    HANDOVER_CLOSED
};

/* Owner: the replica, for one epoch. Freed by: leader_end. */
struct leader {
    struct replica *replica;
    uint64_t began_ms;
    uint64_t first_round; /* stands for all that it has inherited */
    lsn_t first_lsn;
    struct round_id inherited; /* what its copy had reached when it won */
    struct leader_history history;
    struct leader_stall stall;
    struct leader_claims claims;
    struct leader_ending ending;
    uint64_t drop_round;  /* A replica that has this round knows of all drops. */
    uint64_t whole_round; /* after a restart: nothing commits before the members have this one */
    uint64_t purge_round; /* the queue does not serve before this round commits (rule 44) */
    uint64_t committed;
    uint64_t committed_ms;
    uint64_t on_its_way_ms;       /* The oldest open round was last seen to make progress then. */
    uint64_t lag_round;           /* A majority has had this open round ... */
    uint64_t lag_ms;              /* ... since this time. */
    uint64_t committed_published; /* `published` of the last round that was committed ... */
    uint64_t commit_took_ms;      /* ... and how long that round was open */
    struct ring rounds;           /* of struct open_round */
    bool is_changed;              /* something waits for the next round */
    uint32_t changes;             /* of clients, in that round */
    bool is_new;                  /* replica_found */
    bool has_served;
    bool was_refused; /* the queue has asked whether it serves, and it did not */
    bool is_stuck;    /* nothing was committed for REPLICA_PATIENCE_MS: publishes are refused */
    bool wants_end;   /* replica_end */
    bool has_replaced_inherited; /* rule 63 */
    bool must_plan;
    bool keeps_unchecked; /* the policy would remove a member that is unchecked */
    uint64_t published_ms;
    uint64_t transaction;     /* the last that has joined the next round */
    struct lane *dropped_in;  /* NULL: `dropped` was sent */
    struct lane_edit dropped; /* acks come one by one, and leave as one note */
    struct list syncing;      /* on host->syncing */
    struct list stale;        /* on host->stale */
    struct ring senders;      /* numbered.c */
    enum handover_step handover;
    uint32_t successor;
    uint64_t handover_ms; /* when THROTTLING or PREPARING began */
    bool holds_confirms;  /* Clients are not told of commits (rule 54). */
    uint32_t feed_count;
    struct feed *feeds[GROUP_MEMBERS_MAX];
    struct lane_pace *paces; /* heap: one for each lane */
};

static inline uint64_t host_now(const struct replica_host *host)
{
    return host->queues->shard->now_ms;
}

static inline bool replica_is_quorum(const struct replica *replica)
{
    return replica->queue->ref.type != QUEUE_CLASSIC;
}

/* Returns true if this copy may lack anything while it is a newcomer, also when its node has restarted since --recover. */
static inline bool replica_was_damaged(const struct replica *replica)
{
    return replica->host->was_damaged || copy_history_of(replica->queue)->is_damaged;
}

static inline uint32_t replica_majority(const struct replica *replica,
                                        const struct replica_group *group)
{
    return group_majority_with(group, replica->policy.witnesses);
}

/* Rule 24. Fewer are in sync when the queue is new, or copies were lost. */
static inline bool replica_lacks_majority(const struct replica *replica)
{
    return replica_is_quorum(replica) &&
           group_in_sync_count(&replica->group) < replica_majority(replica, &replica->group) &&
           OBEYS(replica, RULE_QMAJ);
}

static inline uint32_t replica_lane_count(const struct replica *replica)
{
    if (stream_of(replica->queue))
        return 1; /* its tape */
    return replica->queue->lane_count + (replica->queue->delayed != NULL);
}

static inline void replica_mark_dirty(struct replica *replica)
{
    if (!list_is_linked(&replica->dirty))
        list_push_back(&replica->host->dirty, &replica->dirty);
}

/* ---- host.c ---- */

struct replica_peer *host_peer(struct replica_host *host, uint32_t node);
void host_add(struct replica_host *host, struct replica *replica);
uint64_t host_random(struct replica_host *host);
/* Returns whether that node has reached more nodes than this one for some seconds. */
bool peer_is_better_connected(const struct replica_peer *peer);
/* Returns whether that node has answered no beat for about a second, although its link is up. */
bool peer_is_silent(const struct replica_peer *peer);
bool host_is_durable(const struct replica_host *host, lsn_t lsn);
/* Send `ack` when the log has `lsn`. */
void host_send_when_durable(struct replica_host *host, uint32_t node,
                            const struct replica_note *ack, lsn_t lsn);
/* Is there a proof younger than PROOF_MS? Asks for the next one in time. */
bool host_has_proof(struct replica_host *host);

/* ---- window.c ---- */

void window_init(struct replica_window *window);
/* The node has answered the BEAT of peer->echo_ms just now. */
void window_note_echo(struct replica_peer *peer, uint64_t now_ms);
/* Call this before the feeds that wait for room are woken. */
void window_note_ack(struct replica_peer *peer, uint64_t bytes, uint64_t now_ms);

/* ---- replica.c ---- */

void replica_look(struct replica *replica);
/* It has dropped messages that may have been acknowledged, and has not kept them for a rewind. */
void replica_note_missed_acks(struct replica *replica);
/* Returns the number of messages in any state, without retired ones. */
uint64_t replica_count_messages(const struct replica *replica);
void replica_look_in(struct replica *replica, uint64_t ms);
void replica_send(struct replica *replica, uint32_t node, struct replica_note note);
/* Ask for `next` in place of the present group. There must be no other open proposal. */
void replica_propose(struct replica *replica, const struct replica_group *next);
/* Leave the present epoch, as its leader or follower, if `epoch` is newer. */
void replica_accept_epoch(struct replica *replica, uint32_t epoch);
/* Give the copy an id if it has none. The log gets it with the next span; of a stream, now. False: it had one. */
bool replica_name_copy(struct replica *replica);
/* Have all that the copy has staged synced. Returns what to wait for. */
lsn_t replica_sync_log(struct replica *replica);
/* Take the nodes out of `next` that the cluster has forgotten. */
void replica_drop_forgotten(struct replica *replica, struct replica_group *next);
/* Take a member out of the set in sync, unless rule 24 forbids it. */
void replica_evict(const struct replica *replica, struct replica_group *next, uint32_t node);
void replica_free(struct replica *replica);

/* ---- follower.c, election.c ---- */

/* Returns true when it has taken the reference of `message`. */
bool follower_receive(struct replica *replica, struct replica_peer *peer,
                      const struct replica_note *note, struct message *message);
void follower_answer(struct replica *replica, struct replica_note note);
/* Answer the last HELLO. */
void follower_describe(struct replica *replica);
/* The node is no member any more: give the disk back. */
void follower_discard(struct replica *replica);
void election_look(struct replica *replica);

/* ---- leader.c, marks.c, members.c, handover.c ---- */

void leader_begin(struct replica *replica);
/* The queue follows from now on. */
void leader_end(struct leader *leader);
void leader_free(struct leader *leader);
void leader_look(struct leader *leader);
/* Returns the last round that all replicas in sync have acknowledged. */
uint64_t leader_acked_by_all(const struct leader *leader);
/* As queue_copy_events.lanes_added. */
void leader_add_lanes(struct leader *leader, uint32_t first);
/* Rule 20: can no earlier leader deliver any more? */
bool leader_is_alone(const struct leader *leader);
bool leader_serves(struct leader *leader);
void leader_edited(struct leader *leader, struct lane *lane, const struct lane_edit *edit);
/* Returns the lane's new mark; 0 when the old one will do. */
uint64_t marks_advance(struct lane *lane, struct lane_pace *pace);
/* NULL: that node is no other member. */
struct feed *members_feed(const struct leader *leader, uint32_t node);
/* The group or the proposal has changed: have a feed for each other member, and know which are needed. */
void members_follow_group(struct leader *leader);
/* Propose another group, if the present one is not as it should be. */
void members_look(struct leader *leader);
/* The member was compared with the gaps, and has nothing more to rescue. */
void members_note_checked(struct feed *feed);
/* Does it hold up commits, so that it can join? */
bool members_awaits(const struct feed *feed);
/* Call this whenever the oldest open round cannot be committed. */
void members_watch_lag(struct leader *leader, const struct open_round *oldest);
void handover_look(struct leader *leader);
void handover_to_fuller_copy(struct leader *leader);
void handover_for_unreadable(struct leader *leader);
void handover_to_better_connected(struct leader *leader);

/* ---- undelivered.c ---- */

/* The leader calls this before the last round of a handover. */
void undelivered_send(struct feed *successor);
void undelivered_receive(struct replica *replica, const struct replica_note *note);
/* This copy is about to lead. */
void undelivered_apply(struct replica *replica);
void undelivered_forget(struct replica *replica);

/* ---- consumer_claims.c ---- */

/* The leader follows another one, so it awaits claims if the cluster has them. */
void consumer_claims_begin(struct leader *leader);
/* Only while it awaits claims. */
void consumer_claims_look(struct leader *leader);
/* For ASK_CLAIMS and CLAIMED. */
void consumer_claims_receive(struct replica *replica, uint32_t node,
                             const struct replica_note *note);

/* ---- feed.c, match.c ---- */

struct feed *feed_new(struct replica *replica, uint32_t node);
void feed_free(struct feed *feed);
void feed_reset(struct feed *feed);
void feed_forget_answer(struct feed *feed);
/* Greet, or send what is new. */
void feed_look(struct feed *feed);
void feed_receive(struct feed *feed, const struct replica_note *note);
void feed_send(struct feed *feed, struct replica_note note);
/* A NOTE_ADD with `message`, which is borrowed. */
void feed_send_message(struct feed *feed, struct replica_note note, struct message *message);
/* May it send another message? If not, it is looked at again when it may. */
bool feed_has_room(struct feed *feed);
/* Ask for an answer to all that was sent. */
void feed_send_seal(struct feed *feed);
void feed_send_edit(struct feed *feed, const struct lane *lane, const struct lane_edit *edit);
/* If the live message at `position` came back, tell how often, and until when it waits. */
void feed_send_returns(struct feed *feed, const struct lane *lane, uint64_t position);
/* It does not get the messages that the lane has now. */
void feed_pass_over(struct feed *feed, const struct lane *lane);
/* Does the leader still have a message that was passed over? */
bool feed_misses_messages(const struct feed *feed);
/* For how long has it owed an answer without giving any? */
uint64_t feed_stalled_ms(const struct feed *feed);
/* Rule 19. */
bool feed_is_fresh(const struct feed *feed);
/* STATE has come: find out what the member lacks and what it has too much. */
void match_copies(struct feed *feed, const struct replica_note *state);
/* Instead of that: tell the member to rescue what it has behind the common sequence. Unless some of that `is_committed`, it
 * rescues only the doubtful messages. */
void match_order_rescue(struct feed *feed, bool is_committed);
/* Has the member messages in an unwitnessed gap? Nobody knows whether these doubtful messages were confirmed. */
bool match_has_doubtful(struct feed *feed);

/* ---- history.c ---- */

/* Rule 34: the epoch after the group's, for a copy that has `reached` so far. The copy is ahead if the catalog went back. */
static inline uint32_t history_next_epoch(const struct replica_group *group,
                                          struct round_id reached)
{
    return MAX(group->epoch, reached.epoch) + 1;
}

/* Can the queue and all nodes keep a history? */
bool history_may_keep(struct replica *replica);
/* Begin to keep it, if they can. */
void history_start_keeping(struct leader *leader);
/* Have another round, which each copy must write to its disk. */
void history_force_round(struct leader *leader);
/* `round` is being sealed. Returns the last round that is recorded. */
uint64_t history_seal(struct leader *leader, uint64_t round);
struct round_id history_committed(const struct leader *leader);
/* Store and send the commit point when no round comes to carry it. */
void history_look(struct leader *leader);
void history_send_committed(struct feed *feed);
/* What a member must know before it is cut. */
void history_send(struct feed *feed);
/* A member that will lack messages forgets the round that it has reached. Else its holes would look like settles (rule 32). */
void history_take_back(struct feed *feed);
void history_take_answer(struct feed *feed, const struct replica_note *note);
void history_describe(struct replica *replica);
/* The follower gets messages that may come without a round. */
void history_begin_empty(struct replica *replica);
/* For COMMITTED, FORGET, GAP, and a SEAL with NOTE_HAS_ROUND. */
void history_obey(struct replica *replica, const struct replica_note *note);
/* A new leader repeats what NOTE_UNWITNESSED has said. */
void history_forget_announced_gap(struct replica *replica);

/* ---- ending.c ---- */

/* Replaces leader_look once the group has agreed on the end. */
void ending_look(struct leader *leader);

/* ---- survey.c, rescue.c, stall.c ---- */

/* For a leader whose replica `may_be_old`. */
void survey_look(struct leader *leader);
/* STATE has come: match the copies, unless the histories forbid it or the survey goes on. */
void survey_take_state(struct feed *feed, const struct replica_note *state);
/* `next` gives the lead to `successor`. If this copy is known to lack commits, take it out of the set in sync. */
void survey_step_back(const struct leader *leader, const struct feed *successor,
                      struct replica_group *next);
void rescue_take_order(struct replica *replica, const struct replica_note *note);
bool rescue_is_under_way(const struct replica *replica);
void rescue_look(struct replica *replica);
/* As queue_copy_events.lanes_added. */
void rescue_add_lanes(struct replica *replica, uint32_t first);
/* As queue_copy_events.reads. */
bool rescue_reads(const struct rescue *rescue, const struct lane *lane, uint64_t number);
/* It is fine if there is none. */
void rescue_cancel(struct replica *replica);
/* Call it with each beat. */
void stall_watch_disk(struct replica_host *host);
bool host_is_stalled(const struct replica_host *host);
void stall_look(struct leader *leader);

/* ---- numbered.c, receipt_notes.c ---- */

/* Drop the receipts of nodes that have left the cluster. */
void numbered_forget_lost_nodes(struct replica *replica);
/* The member gets no further message before the sequence `end`, only the receipts. */
void feed_pass_receipts(struct feed *feed, const struct lane *lane, uint64_t end);
/* Call it before the message `sequence` is sent. */
void feed_announce_receipt(struct feed *feed, const struct lane *lane, uint64_t sequence);
/* The message `sequence` was added just now. */
void follower_take_receipt(struct replica *replica, struct lane *lane, uint64_t sequence,
                           bool is_persistent);
/* False: the note does not fit this copy. */
bool follower_obey_receipt(struct replica *replica, struct lane *lane,
                           const struct replica_note *note);

/* ---- key_notes.c. A feed calls these only for a lane that has keys ---- */

/* Sends the ids before the position `end` whose messages the member does not get. Returns false if the feed must wait. */
bool feed_pass_ids(struct feed *feed, const struct lane *lane, uint64_t end, uint64_t *budget);
/* The message at `position` is sent next. */
void feed_announce_keys(struct feed *feed, const struct lane *lane, uint64_t position);
/* Names the outdated values at the positions [first, end) that the member was sent. The lane has keys. */
void feed_send_outdated(struct feed *feed, const struct lane *lane, uint64_t first, uint64_t end);
void follower_expect_key(struct replica *replica, const struct replica_note *note);
/* Gives the announced keys to the lane's newest position. */
void follower_take_keys(struct replica *replica, struct lane *lane);
/* Returns false if the note does not fit this copy. */
bool follower_take_passed_id(struct replica *replica, struct lane *lane,
                             const struct replica_note *note);

/* ---- restores.c ---- */

/* Only a leader calls these. The first returns false if no lane had the receipts of a restore. */
bool restores_end(struct queue *queue);
void restores_end_after_loss(struct replica *replica, bool was_in_sync);

/* ---- stream_copy.c ---- */

/* The position up to which the member's copy equals the leader's. */
uint64_t stream_copy_common(const struct feed *feed);
/* The position behind all that was appended up to this epoch. */
uint64_t stream_copy_end_of_epoch(const struct stream_queue *stream, uint32_t epoch);
/* False: the member is unfit. */
bool stream_copy_match(struct feed *feed, const struct replica_note *state);
/* Send the chunks before lanes[0].goal. False: it waits for room, for the disk or for the next batch. */
bool stream_copy_send(struct feed *feed, uint64_t *budget);
void stream_copy_send_mark(struct feed *feed);
void stream_copy_describe(struct replica *replica);
/* False: the note does not fit this copy. */
bool stream_copy_obey(struct stream_queue *stream, const struct replica_note *note,
                      const struct message *message);
/* Sends the readers of a copy that does not catch up to the leader. Each look at a stream's replica calls this. */
void stream_copy_watch_readers(struct replica *replica);
void stream_copy_discard(struct stream_queue *stream);
void stream_copy_claim(const struct stream_queue *stream, struct group_claim *claim);

/* ---- replicated_queue.c ---- */

/* Somebody waits for what the queue has just done. Returns the round that has it. */
lsn_t leader_join_round(struct leader *leader);

extern const struct queue_ops replicated_queue_ops;
extern const struct queue_copy_events replicated_queue_events;

#endif
