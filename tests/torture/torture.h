/* SPDX-License-Identifier: Apache-2.0 */
/* Torture: a node without sockets and threads over a disk that forgets, and a model of what must be left. */
#ifndef TOKKI_TORTURE_H
#define TOKKI_TORTURE_H

#include "core/queue/features/clock_step.h"
#include "shared.h"

#include "core/catalog/catalog.h"
#include "core/queue/lane/lane.h"
#include "core/queue/model/consumer.h"
#include "core/recovery/restore.h"
#include "storage/sim/chance.h"
#include "storage/sim/disk_memory.h"
#include "core/queue/features/past.h"
#include "core/queue/features/steering.h"

#define SIM_SHARDS_MAX 3
#define SIM_QUEUES 6
#define SIM_EXCHANGES 3
#define SIM_KEYS 3
#define SIM_TRANSACTIONS 4
/* Dead letters under way. */
#define SIM_LETTERS 40
/* Wall clock of the simulation minus its shards' clock, before the first step. */
#define SIM_WALL_OFFSET 5000000000U
/* The shards' clock begins so late that no step takes a time below 0. */
#define SIM_BEGIN_MS 1000000000U
#define SIM_CLOCK_STEPS 6 /* in one life */

/* --- The model: what is in the log, in the log's order. ---------------------------------------------- */

enum event_kind {
    EVENT_VHOST,
    EVENT_EXCHANGE,
    EVENT_EXCHANGE_GONE,
    EVENT_BIND,
    EVENT_UNBIND,
    EVENT_QUEUE,
    EVENT_QUEUE_ALTERED,
    EVENT_QUEUE_GONE,
    EVENT_ADD,
    EVENT_GONE,
    EVENT_RETIRE,
    EVENT_RETURN,
    EVENT_ID,
    EVENT_DUPLICATE,
    EVENT_OUTDATE,
    EVENT_SECURE, /* a last value stays, whatever becomes of its transaction */
    EVENT_COMMIT,
};

/* One record, as the one who staged it knows it. */
struct event {
    enum event_kind kind;
    uint16_t stream;
    lsn_t part;
    uint64_t transaction;
    uint64_t incarnation;  /* of the queue */
    uint64_t position;     /* of the message, with its lane */
    uint64_t expires_ms;   /* wall clock */
    uint32_t steps_before; /* of the clock, in this life */
    uint32_t number;       /* of the message: its bytes follow from it */
    uint32_t returns;      /* how often it came back */
    uint32_t sure_from;    /* a start may miss it until its queue has so many alterations */
    uint8_t name;          /* of the queue */
    uint8_t exchange;
    uint8_t key;
};

struct events {
    struct event *all;
    size_t count;
    size_t capacity;
};

struct model_message {
    uint64_t position;
    uint64_t expires_ms;
    uint32_t number;
    uint32_t returns;
    uint32_t steps_before; /* as in its event */
    uint32_t sure_from;    /* the same */
    bool is_restored;      /* a start has found it, so its date stays */
    uint64_t added_by;     /* transaction */
    uint64_t gone_by;
    uint64_t retired_by;
    uint64_t outdated_by;
    bool is_outdated;
    bool is_retired;
    bool is_gone;
    bool may_lack_id;     /* as in struct live_message */
    bool was_redelivered; /* when it was last recovered: that may never be forgotten */
};

/* What holds for all messages of a lane. */
struct model_lane {
    uint64_t tail; /* behind the highest position that was given */
};

struct model_queue {
    uint64_t incarnation;
    struct model_lane lanes[SIM_LANES];
    struct events ids;  /* EVENT_ID and EVENT_DUPLICATE since the last recovery */
    uint64_t older_ids; /* the digest of the others */
    uint32_t alterations;
    uint8_t name;
    struct model_message *messages; /* by place */
    size_t count;
    size_t capacity;
};

/* The steps of the wall clock since the last recovery. */
struct model_clock {
    bool may_step;
    uint32_t steps;
    uint32_t refreshed; /* no page is older than so many steps */
    uint32_t gathered;  /* `refreshed` when the last checkpoint began */
    uint32_t stored;    /* no stored date is older than so many steps */
    uint64_t offsets[SIM_CLOCK_STEPS +
                     1]; /* wall clock minus the shards' clock, after each number of steps */
};

/* What is durable. Owner: the history. */
struct model {
    bool is_clean; /* the node stopped in good order, and nothing followed */
    bool has_vhost;
    bool exchanges[SIM_EXCHANGES];
    bool bindings[SIM_EXCHANGES][SIM_QUEUES][SIM_KEYS];
    struct model_queue *queues[SIM_QUEUES]; /* by name; NULL: none */
    struct events
        dead; /* messages that a queue gave up: when they come back, they may be flagged */
    struct events converted_ids; /* were transient when a conversion of this life began */
    uint64_t last_incarnation;
    struct model_clock clock;
    uint64_t *committed;
    size_t committed_count;
    size_t committed_capacity;
    struct events events; /* handed over to the log since the last recovery, in its order */
    size_t applied;       /* so many of them are in the fields above */
};

/* A message that was found, for the comparison. */
struct found_message {
    uint64_t position;
    uint64_t expires_ms;
    uint32_t number;
    uint32_t returns;
    bool is_redelivered;
    bool is_outdated;
    bool is_retired;
};

struct found_queue {
    const struct queue *queue;
    uint64_t incarnation;
    uint64_t tail[SIM_LANES];
    uint64_t ids; /* their digest */
    uint32_t alterations;
    struct found_message *messages;
    size_t count;
};

/* What a recovery found. */
struct found {
    bool has_vhost;
    bool is_clean;
    bool exchanges[SIM_EXCHANGES];
    bool bindings[SIM_EXCHANGES][SIM_QUEUES][SIM_KEYS];
    struct found_queue queues[SIM_QUEUES];
};

static inline uint32_t lane_number(uint64_t position)
{
    return (uint32_t)(position >> LANE_SHIFT);
}

/* Positions in the order of delivery: the highest lane comes first. */
static inline uint64_t place_of(uint64_t position)
{
    return position ^ ~LANE_REST;
}

void events_add(struct events *events, const struct event *event);

void model_fini(struct model *model);
/* The queue has given up this message, which nobody may have seen. */
void model_note_dead(struct model *model, uint64_t incarnation, uint64_t position);
/* Go on by one event. */
void model_step(struct model *model);
/* Why what was found is not the model's present state; NULL when it is. */
const char *model_differs(const struct model *model, const struct found *found, char text[256]);
/* The model goes on from its present state, which is what was found: what was not applied never was, and
 * transactions without a commit neither. */
void model_settle(struct model *model, const struct found *found);

/* --- The node. --------------------------------------------------------------------------------------- */

/* A message in a queue at run time. */
struct live_message {
    uint64_t position;
    uint32_t number;
    uint32_t returns; /* how often it came back */
    bool is_kept;
    bool has_stored_key; /* even if it was delivered at once, without a record */
    bool may_lack_id;    /* the conversion that stored it was cut short */
    bool is_unacked;
    bool is_outdated;             /* it was replaced while it was unacknowledged */
    bool is_redelivered;          /* what its next delivery must say */
    bool is_leaving;              /* its settle is under way */
    bool must_go;                 /* the present operation takes it away */
    bool is_paged;                /* it is in a page when timers fire */
    bool is_dead;                 /* the queue has given it up; its dead letter is not safe yet */
    bool is_retired;              /* it is in the past of its queue ... */
    enum past_reason reason;      /* ... or will be, for this reason */
    bool must_retire;             /* with must_go */
    bool owns_group;              /* it was last delivered while the queue had groups */
    bool is_restored;             /* it is from an earlier life */
    uint64_t retired_ms;          /* 0: in an earlier life */
    uint32_t deaths;              /* the reasons that there are, a bit for each */
    uint64_t expires_ms;          /* shard clock */
    struct consumer_ref consumer; /* who has it, when it was a consumer */
};

struct sim_queue {
    struct sim *sim;
    struct queue *queue; /* NULL: there is none of this name */
    uint8_t name;
    struct live_message *messages; /* by place */
    size_t count;
    size_t capacity;
    struct consumer *consumer; /* NULL: nobody consumes */
    uint32_t getters;          /* clients that got QUEUE_GOT_LATER */
    struct rated {
        uint64_t since_ms;
        uint64_t count;
    } rated[SIM_HEADER_VALUES]; /* deliveries under the present rate limit */
};

struct sim_transaction {
    uint64_t id; /* 0: free */
    uint16_t shard;
    uint32_t mails;   /* under way */
    uint64_t touched; /* shards with parts that are not handed over yet */
};

/* What holds for all queues of a name. */
struct sim_rules {
    uint64_t delivery_limit; /* in effect while messages come back (settle_here) */
    struct queue_effective effective;
    uint8_t dead_to; /* the queue that its dead letters go to */
};

/* A dead letter that was published. Its original goes when it has come. */
struct sim_letter {
    uint64_t incarnation;
    uint64_t position;
    uint64_t last_mail;
    uint8_t from;
};

enum mail_kind { MAIL_ENQUEUE, MAIL_SETTLE };

/* From one shard to another; arrives some time after the sender has handed over its records. */
struct sim_mail {
    struct sim_mail *next;
    enum mail_kind kind;
    uint16_t from;
    uint16_t to;
    uint64_t serial;
    uint64_t transaction;
    uint64_t incarnation;
    uint8_t name;
    struct message message;
    uint32_t number;
    struct consumer_ref consumer;
    uint64_t first;
    uint64_t count;
    enum queue_settle_how how;
};

struct sim_shard {
    struct sim *sim;
    struct shard *shard;
    struct stage stage;
    struct queue_host host;
    struct events staged; /* not handed over yet */
    lsn_t began_in;       /* the part that has the first records of the last operation */
    uint32_t slots;
    struct page_refresh refresh; /* after a step of the clock */
    bool is_refreshing;
};

/*        begin                 mail of before has come       every shard         open transactions ended
 *  NONE -------> BARRIER ------------------> GATHER -------> DRAIN ----------> WRITE -------> NONE */
enum checkpoint_step {
    CHECKPOINT_NONE,
    CHECKPOINT_BARRIER,
    CHECKPOINT_GATHER,
    CHECKPOINT_DRAIN,
    CHECKPOINT_WRITE,
};

struct sim_checkpoint {
    uint64_t number_before; /* of the newest checkpoint on the disk when this one began */
    enum checkpoint_step step;
    struct log_checkpoint *checkpoint;
    struct log_gather gather;
    uint16_t shard;
    struct queue_walk walk;
    bool has_catalog;
    uint64_t last_mail;
    uint64_t last_transaction;
};

/* The log of what need not survive: another one in each life. */
struct sim_spill {
    struct disk *disk;     /* of the history: each life empties it */
    struct life_span span; /* this disk is never cut */
    struct log *log;
    struct stage stages[SIM_SHARDS_MAX];
    bool is_started;
    bool is_stalled;      /* as a full disk that is waited for */
    bool has_failed_call; /* a fault was planned in this life */
    bool has_failed;      /* so the node stops */
    bool wants_sweep;
    bool is_sweep_written;
    struct log_checkpoint *sweep; /* being gathered */
    struct log_gather gather;
    struct queue_walk walk;
    uint16_t sweep_shard; /* the next */
};

/* What clients of a history do beside the usual, so that much is written and little of it lives. */
enum sim_style {
    STYLE_MIXED,     /* nothing */
    STYLE_KEEPER,    /* queue 0 is never consumed, others move much */
    STYLE_SCATTERED, /* 30 of 100 live, everywhere */
    STYLE_FANOUT,    /* bodies of all queues are released one by one */
    STYLE_HELD,      /* some are unacknowledged for long */
    STYLES,
};

/* One history: a node's lives on one disk. Owner: run_history. */
struct sim {
    uint64_t seed;
    bool is_verbose;
    struct chance chance;
    enum sim_style style;
    uint64_t transient_of_60; /* of the style's messages */
    uint16_t shard_count;
    uint32_t segment_bytes;
    uint64_t checkpoint_bytes;
    struct disk *disk;
    struct life_span span;
    struct sim_spill spill;
    struct model model;
    uint32_t next_number;
    size_t messages_max; /* in one queue */
    bool counts_returns; /* as quorum queues do */
    bool has_rules;
    uint64_t undo_window_ms;
    struct queue *remains;              /* the queue that was deleted last; or NULL */
    struct last_letters *last_letters;  /* what that queue has to dead-letter; or NULL */
    struct sim_rules rules[SIM_QUEUES]; /* by name */
    uint64_t now_ms;
    uint64_t lives;
    bool is_alive;        /* recovered, and not ended yet */
    bool has_failed_call; /* a fault was planned in this life */
    bool has_flipped_bit; /* this start has --recover, and may tell of damage */
    bool is_only_bits;    /* the last lives: a flipped bit is their only fault */
    bool is_unreadable;   /* the disk did not give something back: the life ends */

    /* Of the present life. */
    struct log *log;
    struct shard_set *set;
    struct sim_shard shards[SIM_SHARDS_MAX];
    struct reclaim *reclaim;
    struct catalog *catalog;
    struct vhost *vhost;
    uint64_t last_transaction;
    struct sim_queue queues[SIM_QUEUES];
    struct sim_transaction transactions[SIM_TRANSACTIONS];
    struct sim_letter letters[SIM_LETTERS];
    uint32_t letter_count;
    struct sim_mail *mail; /* oldest first */
    uint64_t last_mail;
    uint64_t senders; /* shards whose turn must end before that mail leaves */
    struct sim_checkpoint checkpoint;
    bool wants_checkpoint;
    struct event *catalog_event; /* of the command that is applied */
};

/* shards.c */
void open_shards(struct sim *sim);
void close_shards(struct sim *sim);
/* The catalog's records, as the node's journal writes them. */
void journal(void *context, const struct catalog_command *command);
/* An effect that was staged last on `shard`. */
void shard_note(struct sim *sim, uint16_t shard, struct event event);
/* The operation that has just ended has done this to a message. */
void shard_note_change(struct sim *sim, const struct sim_queue *queue,
                       const struct live_message *live, enum event_kind kind);
/* Effects in parts that were handed over go to the model. After everything that stages. */
void shard_settled(struct sim *sim, uint16_t shard);
/* Hand over, as the end of a turn does. */
void shard_hand_over(struct sim *sim, uint16_t shard, bool is_due);
/* Room for the records of one operation in the open part, so that all of it is in one, but for a message that comes. */
void shard_make_room(struct sim *sim, uint16_t shard);
void queue_begin(struct sim *sim, uint8_t name, struct queue *queue);
void queue_end(struct sim *sim, uint8_t name);
struct live_message *queue_remember(struct sim_queue *queue, const struct live_message *message);
/* What the last operation has done to the messages of the queue. */
void queue_observe(struct sim *sim, struct sim_queue *queue);
struct sim_shard *shard_of(struct sim *sim, const struct sim_queue *queue);
/* The message at `position`, which is there. */
struct live_message *queue_message(struct sim_queue *queue, uint64_t position);
/* `message`, at `position`, is given to a client: it must be the right one. */
struct live_message *queue_gives(struct sim_queue *queue, const struct message *message,
                                 uint64_t position);

/* clock.c */
/* The true wall clock minus the shards' clock. */
uint64_t clock_offset_ms(const struct sim *sim);
/* The clock may step, or the node goes on with its work after a step. */
void clock_go_on(struct sim *sim);
/* May a start find that `message` expires at this date? */
bool clock_allows(const struct model_clock *clock, const struct model_message *message,
                  uint64_t found_ms);
/* After model_settle: the dates that were found stay. */
void clock_settle(struct sim *sim, const struct found *found);

/* recover.c */
struct found_state {
    struct sim *sim;
    struct recovery recovery;
    struct found found;
    struct log_error error;
    int rc;
};

/* From the replayed records to queues. Errors as log_read. */
int restore(struct found_state *restoring);

/* life.c */
/* Begin a life on sim->disk: recover, compare, rebuild. False: the power went meanwhile (or a planned
 * failure ended it). */
bool life_begin(struct sim *sim);
/* The process is gone; sim->disk holds the disk as it was left. */
void life_end(struct sim *sim);
/* An end in good order; false when the disk did not take it. */
bool life_stop(struct sim *sim);

/* operations.c: what clients do. */
void operation_random(struct sim *sim);
/* After each operation, before the mail that it sends arrives. */
void operation_end_turns(struct sim *sim);
/* A client asks for a message. */
void operation_get(struct sim *sim, struct sim_queue *queue);
void operation_purge(struct sim *sim, struct sim_queue *queue);
/* The end of a turn, as far as this queue goes. */
void operation_dispatch(struct sim *sim, struct sim_queue *queue);
/* A consumer, or none any more. */
void operation_consume(struct sim *sim, struct sim_queue *queue, uint32_t prefetch, bool no_ack);
void operation_cancel(struct sim *sim, struct sim_queue *queue);

/* rules.c */
/* Before each life. */
void rules_choose(struct sim *sim);
/* Dead letters are published, others are safe; policies change. */
void rules_go_on(struct sim *sim);
/* Does what the queue gives up become a dead letter? */
bool rules_keep_letters(const struct sim_queue *queue);
/* When a message that comes now expires. */
uint64_t rules_expiry(const struct sim_queue *queue, uint64_t expires_ms);
/* Does the queue drop its oldest messages when it is too long? */
bool rules_may_cut(const struct sim_queue *queue);
/* After a dispatch. */
void rules_look_at_length(const struct sim *sim, const struct sim_queue *queue);
/* What became of a message as it came. */
void rules_enqueued(struct sim *sim, struct sim_queue *queue, struct live_message *live,
                    bool is_refused);
/* The host's event. */
void on_dead_letter(struct queue *queue, struct message *message, uint64_t position,
                    enum queue_death reason);

/* steering.c */
/* Must `before`, which is ready, be delivered before `live`? */
bool steering_keeps_order(const struct sim_queue *queue, const struct live_message *before,
                          const struct live_message *live);
void on_traced(struct queue *queue, const struct story_event *event);
/* `live` is delivered to `live->consumer`. */
void steering_check(struct sim_queue *queue, struct live_message *live);
/* Has each ready message a reason to wait, though a consumer is free? */
bool steering_may_rest(const struct sim_queue *queue);

/* keys.c */
void keys_choose(const struct sim *sim, uint8_t name, struct queue_effective *rules);
/* Publishes a duplicate or a removal. Returns false, and does nothing, for any other message. */
bool keys_take(struct sim *sim, struct sim_queue *queue, const struct message *message,
               const struct live_message *live);
void keys_accepted(struct sim *sim, struct sim_queue *queue, const struct live_message *taken,
                   bool is_durable);
/* Returns whether the queue must store this message although it is transient. */
bool keys_need_stored(const struct sim_queue *queue, uint32_t number);
/* An outdated value comes back from its consumer. */
void keys_drop_outdated(struct sim *sim, struct sim_queue *queue, struct live_message *old);
/* A start drops the outdated values that it has found. */
void keys_recover(struct sim *sim);
/* The digest of a queue's ids is the sum over their positions. */
uint64_t keys_digest(uint64_t position);
uint64_t keys_digest_of_ids(const struct queue *queue);

/* conversions.c */
/* After model_settle, the queues learn which messages are from a conversion that was cut short. */
void conversion_settle(struct sim *sim);
/* Converts some queue. Returns false if the life ends meanwhile. */
bool conversion_live_through(struct sim *sim);
/* Returns whether a start has missed this message, and was allowed to. It would be number `at` of those found. */
bool conversion_excuses(const struct model *model, const struct model_queue *queue,
                        const struct model_message *message, const struct found_queue *found,
                        size_t at);
/* Returns the digest of the converted ids that the start must have found. */
uint64_t conversion_digest(const struct model *model, const struct model_queue *queue,
                           const struct found_queue *found);

/* past.c */
uint64_t on_undo_window(const struct queue_host *host);
/* The present operation takes the message away, for this reason. */
void past_expect(const struct sim_queue *queue, struct live_message *live, enum past_reason reason);
/* True: the message is retired, and stays in the list. */
bool past_observe(struct sim *sim, const struct sim_queue *queue, struct live_message *live);
/* The queue is about to be deleted, and may be kept. */
void past_prepare_remains(struct sim *sim, struct queue *queue);
/* In good order; or with `is_crash` without a record. */
void past_end_remains(struct sim *sim, bool is_crash);

/* delayed.c: a short history of one queue with delayed messages. */
void delayed_run(struct sim *sim);

/* last_letters.c: sim->remains, which `queue` was, dead-letters its messages. */
void last_letters_begin(struct sim *sim, const struct sim_queue *queue);
void last_letters_take(struct sim *sim, const struct message *message, uint64_t position);
/* Some letters are confirmed. */
void last_letters_go_on(struct sim *sim);
/* Returns how many messages the remains must still have. */
uint64_t last_letters_left(const struct sim *sim);

/* paging.c */
/* Where the message at `position` is; NULL as of the functions of entries.h. */
struct entry_page *page_at(const struct queue *queue, uint64_t position);
struct entry_chunk *chunk_at(const struct queue *queue, uint64_t position);
struct message *entry_at(const struct queue *queue, uint64_t position);
/* Everything that is known of a queue must be what this program knows. */
void queue_check(const struct sim *sim, const struct sim_queue *queue);
/* Timers have fired: nothing that is ready is past its time, but for what has to be read first, or for later turns. */
void queue_look_at_times(const struct sim *sim, const struct sim_queue *queue);
enum message_state queue_state_at(const struct queue *queue, uint64_t position);
/* Some memory is let go. */
void page_out_random(struct sim *sim);
/* The shards take what was read. */
void fetched(struct sim *sim);
/* The host's events. */
void on_loaded(struct queue *queue);
void on_set_aside(struct queue *queue, uint32_t count, uint64_t id, int rc);

/* bulk.c: many messages at once. */
/* A queue that they come to, or that is read to its end. */
void burst_random(struct sim *sim);
void drain_random(struct sim *sim);
/* What the history's style wants. */
void bulk_random(struct sim *sim);
/* Each queue gets a backlog. */
void bulk_fill_all(struct sim *sim);
/* A consumer reads the queue to its end, and acknowledges all but `keep` in 100. False: the life ends. */
bool bulk_consume(struct sim *sim, struct sim_queue *queue, uint64_t keep);
/* Does nobody take anything from this queue? */
bool is_left_alone(const struct sim *sim, uint8_t name);

/* spill.c: as broker/node/spill.c */
/* This shard is about to page out. */
void spill_begin(struct sim *sim, uint16_t shard);
void spill_hand_over(struct sim *sim, uint16_t shard);
/* Sweeps, a shard at a time; it stalls and goes on. */
void spill_go_on(struct sim *sim);
/* A step of a sweep that is wanted or under way; false: none is. */
bool spill_sweep_goes_on(struct sim *sim);
/* The spill is waited for. */
void spill_wake(struct sim *sim);
/* The log's threads. False: it has failed, the node stops. */
bool spill_write_some(struct sim *sim);
/* Before the shards are closed. */
void spill_stop(struct sim *sim);
/* After it. */
void spill_close(struct sim *sim);
void spill_fini(struct sim *sim);
/* Is there a copy in the spill of the message at `position`, whose chunk is in memory? */
bool spill_has(const struct queue *queue, uint64_t position);

/* shortage.c: the system has no descriptor or no memory for a while. */
void shortage_plan_at_start(struct sim *sim);
void shortage_end(struct sim *sim);
/* Clients work through a shortage, and are served after it. Returns false when another fault ends the life. */
bool shortage_live_through(struct sim *sim);

/* bound.c */
/* Clients pause, checkpoints are written and the cleaner ends; then the log takes no more of its disk than it may,
 * and so with the spill. False: the life ends. */
bool bound_look(struct sim *sim);

/* no_room.c */
/* The disk is full for a while. False: the life ends, and the disk may still be full. */
bool no_room_come(struct sim *sim);
void no_room_end(struct sim *sim);

/* bits.c */
enum flip_kind { FLIP_FORMAT, FLIP_CHECKPOINT, FLIP_SEGMENT, FLIP_COLD, FLIP_PAGE, FLIP_KINDS };
/* After the last life. */
void bits_flip_each_kind(struct sim *sim);
/* All that is staged becomes durable. */
void write_all(struct sim *sim);

/* damage.c */
/* After all else: one more life, and greater damage to copies of its disk. */
void damage_each_way(struct sim *sim);

/* catalog.c: what clients declare and delete. */
/* x-max-priority of a queue of this name, after so many alterations. */
uint8_t max_priority_of(uint8_t name, uint32_t alterations);
/* The queue gets one more priority, or loses all. Only the catalog keeps a new type. */
void alter_queue(struct sim *sim, uint8_t name, enum queue_type type);
void catalog_random(struct sim *sim);
void add_vhost(struct sim *sim);

/* mail.c: between shards. */
/* Owner: the list, until it is delivered. */
struct sim_mail *mail_send(struct sim *sim, enum mail_kind kind, uint16_t from,
                           const struct sim_queue *to, uint64_t transaction);
bool mail_is_delivered(const struct sim *sim, uint64_t serial);
void mail_deliver_some(struct sim *sim);
void mail_deliver_all(struct sim *sim);
void mail_drop_all(struct sim *sim);
/* Do it, on the queue's shard. */
void enqueue_here(struct sim *sim, struct sim_queue *queue, struct message *message,
                  uint32_t number);
void settle_here(struct sim *sim, struct sim_queue *queue, uint64_t first, uint64_t count,
                 enum queue_settle_how how, struct consumer_ref consumer);

/* transactions.c */
void transaction_random(struct sim *sim);
/* Commit some that may be. */
void transactions_go_on(struct sim *sim);
/* All of them: everything is handed over. */
void transactions_end(struct sim *sim);
/* The work of one is about to be done, or is done, on `shard`. */
void transaction_enter(struct sim *sim, uint16_t shard, uint64_t transaction);
void transaction_leave(struct sim *sim, uint16_t shard);
void transaction_mailed(struct sim *sim, uint64_t transaction, int mails);

/* operations.c: parts of a transaction, too; transaction 0 is none. */
void publish_random(struct sim *sim, uint16_t shard, uint64_t transaction);
void publish_to(struct sim *sim, uint16_t shard, struct sim_queue **to, uint32_t count,
                struct message message, uint32_t number, uint64_t transaction);
void settle_random(struct sim *sim, uint16_t shard, uint64_t transaction);
/* A run of at most `max` neighbours that one client has, from message `first` of the list on. 0: it has not. */
uint64_t settle_run_from(const struct sim_queue *queue, size_t first, uint64_t max);

/* checkpoints.c */
void checkpoint_begin(struct sim *sim);
void checkpoint_go_on(struct sim *sim);
void checkpoint_written(struct sim *sim);
void checkpoint_forget(struct sim *sim);

/* history.c */
/* The log's threads. False: the life ends. */
bool write_some(struct sim *sim);
__attribute__((format(printf, 2, 3))) void say(const struct sim *sim, const char *format, ...);
/* What all histories so far have seen. */
struct torture_counts {
    uint64_t lives;
    uint64_t cuts;
    uint64_t kills;
    uint64_t stops;
    uint64_t failures; /* the log ended by a planned fault */
    uint64_t second_cuts;
    uint64_t flips[FLIP_KINDS];
    uint64_t last_batch_flips;
    uint64_t lost_checkpoints;
    uint64_t damages;
    uint64_t damage_lost;         /* messages that they cost ... */
    uint64_t damage_kept;         /* ... and left */
    uint64_t last_writes_refused; /* with two flipped bits */
    uint64_t last_writes_kept;
    uint64_t repairs; /* of those, what a start has met */
    uint64_t checkpoints;
    uint64_t shared;
    uint64_t transactions;
    uint64_t events;
    uint64_t unsure; /* events that a recovery could have either way */
    uint64_t messages;
    uint64_t pages;   /* that left memory */
    uint64_t loaded;  /* that came back */
    uint64_t later;   /* gets that had to wait */
    uint64_t drained; /* queues read to the end */
    uint64_t restored_pages;
    uint64_t expired;
    uint64_t expired_paged;    /* of them, in pages */
    uint64_t expired_returned; /* of them, had been delivered */
    uint64_t cut;              /* by the length of their queue */
    uint64_t refused;
    uint64_t duplicates;
    uint64_t replaced;
    uint64_t conversions;
    uint64_t cut_conversions; /* by the end of a life */
    uint64_t converted_messages;
    uint64_t converted_ids;
    uint64_t retired;
    uint64_t forgotten;
    uint64_t remains;               /* deleted queues that a start found */
    uint64_t letters[QUEUE_DEATHS]; /* by reason */
    uint64_t unread_times;          /* pages of a start whose times were not known */
    uint64_t clock_steps;
    uint64_t stepped_paged;  /* messages with a time to live that were in pages at a step */
    uint64_t spilled_pages;  /* pages with transient messages that left memory, ... */
    uint64_t mixed_pages;    /* ... of them, with others */
    uint64_t spilled_given;  /* transient messages that were delivered from the spill */
    uint64_t transient_lost; /* in it at the end of a life */
    uint64_t sweeps;
    uint64_t swept;         /* octets of segments that went with them */
    uint64_t spill_cleaned; /* segments */
    uint64_t stalls;
    uint64_t shortages; /* in which a call was refused */
    uint64_t spill_failures;
    uint64_t spill_refusals; /* it could not be begun */
    uint64_t full_disks;
    uint64_t full_disks_emptied; /* all queues were emptied meanwhile */
    uint64_t bounds;             /* looks at the disk's use */
    uint64_t bound_most;         /* of 100, how much of what it may the log has taken */
    uint64_t restless;           /* pauses in which the cleaner found no end */
    uint64_t cleaned;            /* segments */
    uint64_t moved;              /* octets */
    uint64_t rounds;             /* of cleaning */
    uint64_t bounds_near;        /* looks that found more than half of what may be */
    uint64_t
        bounds_held; /* looks that would have failed with what the cleaner has emptied in this life */
};
extern struct torture_counts torture_counts;

static inline uint64_t roll(struct sim *sim, uint64_t sides)
{
    return chance_below(&sim->chance, sides);
}

static inline bool hits(struct sim *sim, uint64_t times, uint64_t of)
{
    return chance_hits(&sim->chance, times, of);
}

#endif
