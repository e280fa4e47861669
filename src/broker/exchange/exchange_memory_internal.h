/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of exchange memories share. */
#ifndef TOKKI_BROKER_EXCHANGE_MEMORY_INTERNAL_H
#define TOKKI_BROKER_EXCHANGE_MEMORY_INTERNAL_H

#include "base/ring.h"
#include "base/seq_ring.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/exchange/refused_keys.h"
#include "broker/session/itinerary.h"
#include "broker/session/session.h"
#include "broker/session/takers.h"
#include "broker/state/catalog_watch.h"
#include "broker/state/service.h"

#define NO_POSITION UINT64_MAX

/* A message, and the exchange's generation when it came: queues that were bound later did not get it. */
struct past_message {
    struct message message;
    uint64_t generation;
    uint64_t ttl_ms;     /* it had when it came; 0: no end */
    uint64_t arrived_ms; /* wall clock */
};

/* The last messages, in a ring. */
struct recent {
    struct ring messages; /* of struct past_message */
    uint64_t dropped;     /* how many there were before these */
    uint64_t bytes;       /* entry_bytes of these */
};

/* A ring: the publishes that keys came with, from the first position whose queues may not have answered. */
struct unanswered {
    uint64_t *publishes; /* of positions `first` to `first` + `count` - 1 */
    uint64_t first;
    uint32_t count;
    uint32_t capacity; /* power of two */
};

/* A sweep removes the keys that have expired, a part of them in each turn. Its timer runs only while some key has an expiry. */
struct key_sweep {
    struct broker_shard *here;
    struct timer timer;
    uint64_t
        earliest_ms; /* No key expires before then, by the wall clock. A running sweep finds this anew. */
    uint64_t chunk; /* A running sweep goes on with this chunk of the keys. */
    bool is_running;
};

/* Owner: its shard. Thread: the shard's. Freed by: the next look after its exchange was deleted. */
struct exchange_memory {
    struct list link; /* on exchange_memories.all */
    uint64_t incarnation;
    struct vhost *vhost;
    struct str name; /* heap */
    bool is_durable;
    bool has_last_values; /* x-lvc */
    /* x-message-deduplication: the keys at [oldest, next), each with a number, as if it were a message's position. */
    struct message_keys *keys;
    uint64_t oldest;
    uint64_t next;
    uint64_t restored;      /* the keys below this number were read at the start */
    uint64_t counted_bytes; /* of `keys` and `refused`, in what queues take */
    struct unanswered unanswered;
    struct refused_keys refused;
    struct key_sweep sweep;
    struct recent recent; /* x-recent-history */
    uint64_t share_bytes; /* of both, in the vhost's share */
    /* What policies allow of keys or messages, and the sum of their generations when that was looked up. */
    uint64_t most;
    uint64_t policy_generations;
    struct sharing *sharing;   /* sharing.h; NULL: only this node has the memory */
    uint64_t unshared_version; /* of a view that had no queue for it */
};

/* Who waits for the answer. */
struct publisher {
    struct publisher *next;
    struct session_ref session;
    uint64_t seq; /* 0: nobody */
    bool ignores_refusal;
    bool is_of_duplicate; /* Its own message may have other targets, so it gets no takers. */
};

/* Who waits for one message. What an exchange remembers cannot be undone, so the message goes on outside its
 * transaction. The commit record must then wait until the queues have it: else a crash could keep the rest without it. */
struct askers {
    struct publisher client;
    struct publisher commit; /* of its transaction */
};

/* A message that came when this turn had done enough. */
struct waiting_message {
    struct waiting_message *next;
    uint64_t incarnation; /* of the exchange */
    struct message message;
    struct askers by;
};

/* What is done in a turn, and what waits for the next one (exchange_turn.c). */
struct memory_turn {
    bool is_publishing; /* The session is in use, so a message for a further memory must wait. */
    uint64_t number;    /* shard->turns */
    uint64_t copies;    /* that messages got in it */
    uint64_t widest;    /* most copies of one message, since something waits */
    struct waiting_message *first;
    struct waiting_message *last;
    uint64_t count;
    struct operation *replays; /* to be gone on with */
    struct ring answers;       /* of memory_answer_later */
    bool told_behind;          /* this shard's bit in node_memories.behind */
};

/* A publish to the queues behind an exchange. */
struct relayed {
    uint64_t incarnation; /* of the exchange */
    uint64_t position;    /* of its key; NO_POSITION: it has none */
    bool is_answered;
    bool forgets_key;  /* The key is not remembered even after a confirm. */
    bool keeps_takers; /* The exchange remembers them after a refusal (refused_keys.h). */
    bool hides_takers; /* The publishers have not asked for them. */
    struct publisher *publishers; /* heap: of the message, and of its duplicates */
    struct transit *transit;      /* sharing.h; it has the publishers instead. May be NULL */
    /* If the publisher retries after a nack, `takers` collects the queues and exchanges that have the message (takers.h).
     * A confirm adds `taker_if_confirmed` to them, unless that is 0. */
    uint64_t taker_if_confirmed;
    struct takers takers;
};

/* Owner: the shard. Thread: the shard's. Freed by: memories_free. */
struct exchange_memories {
    struct session session;       /* publishes to the queues, and gets the confirms */
    struct list all;              /* struct exchange_memory */
    struct id_map by_incarnation; /* the same */
    struct relayed *relayed; /* a ring: publishes `first` to `first` + `count` - 1 of the session */
    uint64_t first;
    uint32_t count;
    uint32_t capacity; /* power of two */
    struct memory_turn turn;
    struct list value_replays;  /* of the new bindings of x-lvc exchanges */
    struct catalog_watch watch; /* a deleted exchange must not keep a part of its vhost's share */
    /* Of shared memories (sharing.h): */
    struct memory_requests *requests; /* NULL: there were none */
    struct list busy;                 /* struct sharing */
    struct timer sharing_timer;
    bool is_sharing_due;
    uint64_t idle_look_ms; /* when it next looks for memories that can move to their queues */
    uint64_t transit_bytes;
};

/* Owner: the node. Thread: any shard. */
struct node_memories {
    _Atomic uint64_t behind; /* bit i: the memories on shard i have too much to do */
    memory_queue_declarer *declare;
};

static inline struct node_memories *memories_of_node(const struct node *node)
{
    return node->services[SERVICE_EXCHANGE_MEMORIES];
}

/* NULL: the shard has had no memory so far. */
static inline struct exchange_memories *memories_here(const struct broker_shard *here)
{
    return here->services[SERVICE_EXCHANGE_MEMORIES];
}

static inline struct relayed *relayed_at(const struct exchange_memories *memories, uint64_t number)
{
    return SEQ_RING_AT(memories->relayed, memories->capacity, number);
}

/* The same as memories_here, but it makes them. */
struct exchange_memories *memories_of(struct broker_shard *here);
struct exchange_memory *memory_find(const struct broker_shard *here, uint64_t incarnation);
/* Returns NULL if the exchange is gone. */
struct exchange_memory *memory_find_or_begin(struct broker_shard *here, uint64_t incarnation);
/* Brings memory->most up to date. */
void memory_follow_policies(struct broker_shard *here, struct exchange_memory *memory,
                            const struct vhost_view *view, const struct exchange *exchange);
struct exchange_memory *memory_new(struct broker_shard *here, struct vhost *vhost,
                                   const struct exchange *exchange);
/* Its keys or messages have changed: tell the vhost's share. */
void memory_count_share(struct broker_shard *here, struct exchange_memory *memory);
void memories_forget_deleted(struct broker_shard *here);
/* memory_take, at once. */
void memory_take_now(struct broker_shard *here, uint64_t incarnation, const struct message *from,
                     const struct askers *by);
/* Drops `message`, and answers like the message whose key is at `position`. */
void memory_drop_duplicate(struct broker_shard *here, const struct exchange_memory *memory,
                           uint64_t position, const struct message *message,
                           const struct askers *by);

/* ---- publishes and their answers (exchange_relay.c) ---- */

void memory_relay_init(struct broker_shard *here, struct exchange_memories *memories);
void memory_relay_fini(struct exchange_memories *memories);

/* Publish to these queues, and note `one` for the answer. Takes the message's reference. */
void memory_publish(struct broker_shard *here, const struct vhost *vhost,
                    const struct queue_ref *queues, uint32_t count, const struct relayed *one,
                    struct message *message);

/* The same to the queues behind `exchange`. This sets one.incarnation. A full queue of this shard reports its refusal
 * during the call, so `one` must have its publishers or its transit already. */
void memory_relay(struct broker_shard *here, const struct vhost *vhost,
                  const struct vhost_view *view, const struct exchange *exchange,
                  struct relayed one, struct message *message);

/* The exchange drops the message, which goes on to the next memory of its itinerary. Takes the message's reference, and the
 * list of `publishers`, who get the answer. */
void memory_pass_on(struct broker_shard *here, struct message *message,
                    struct publisher *publishers);
/* Returns askers that must be answered twice. Then `by` gets a confirm, or a nack if either answer was one. */
struct askers memory_split_askers(struct broker_shard *here, const struct askers *by);

/* Adds those who wait to a list of publishers. */
void memory_add_askers(struct publisher **publishers, const struct askers *by);
/* Adds the publishers of a dropped duplicate to its original's list, so that they get the same ack or nack. */
void memory_add_duplicate(struct publisher **publishers, const struct askers *by);
/* Gives each publisher a nack, or a confirm once the log is durable up to `lsn`, and frees the list. */
void memory_answer_all(struct broker_shard *here, struct publisher *publishers, lsn_t lsn,
                       bool is_refused);
/* Gives one publisher its confirm, without waiting for the log. */
void memory_confirm(struct broker_shard *here, const struct publisher *to);
/* Drops `message`, and gives its askers a nack. */
void memory_refuse(struct broker_shard *here, const struct askers *by, struct message *message);
/* Frees the list without answering. */
void memory_forget_publishers(struct publisher *publishers);

/* ---- turns (exchange_turn.c) ---- */

/* Has this turn done enough? */
bool memory_turn_is_over(struct broker_shard *here);
/* Answers a publish from one memory of this shard to another. They share a session, which must get no answer while it is
 * being told its confirms. */
void memory_answer_later(struct broker_shard *here, uint64_t seq, bool is_refused);
/* No thread runs any more. */
void memory_turn_free(struct broker_shard *here);

/* ---- keys (exchange_keys.c) ---- */

/* Had the exchange the message's key, at `*position`? If not, it has now, there. NO_POSITION: the message has none. */
bool memory_has_key(struct broker_shard *here, struct exchange_memory *memory,
                    const struct exchange *exchange, const struct message *message,
                    uint64_t *position);
/* These are its parts. The first fills the key with its expiry, and returns false if the message has none. */
bool memory_read_key(const struct broker_shard *here, const struct exchange *exchange,
                     const struct message *message, struct message_key *key);
bool memory_find_key(const struct broker_shard *here, const struct exchange_memory *memory,
                     const struct message_key *key, uint64_t *position);
uint64_t memory_add_key(struct broker_shard *here, struct exchange_memory *memory, uint64_t limit,
                        const struct message_key *key);
/* How many keys the exchange keeps. */
uint64_t memory_key_limit(const struct exchange_memory *memory, const struct exchange *exchange);
/* Forgets the keys below position `end`. */
void memory_forget_keys(struct broker_shard *here, struct exchange_memory *memory, uint64_t end);
void memory_sweep_init(struct broker_shard *here, struct exchange_memory *memory);
/* Makes sure that a sweep comes soon after `expires_ms`, which is by the wall clock. */
void memory_sweep_after(struct exchange_memory *memory, uint64_t expires_ms);
/* The clock of the keys' expiry. */
uint64_t memory_wall_ms(const struct broker_shard *here);
/* The key at `position`, which is the next one, came with this publish of the memories' session. */
void memory_note_publish(const struct exchange_memories *memories, struct exchange_memory *memory,
                         uint64_t position, uint64_t publish);
/* The publish that this key came with, while its queues have not answered. NULL: they have. */
struct relayed *memory_find_publish(const struct exchange_memories *memories,
                                    const struct exchange_memory *memory, uint64_t position);
/* Their memory counts for the alarm as that of queues does. */
void memory_count_keys(struct broker_shard *here, struct exchange_memory *memory);
/* The message is safe: a durable exchange keeps its key. Returns what the confirm waits for. */
lsn_t memory_log_key(struct broker_shard *here, const struct exchange_memory *memory,
                     uint64_t position);

/* ---- messages (exchange_history.c) ---- */

/* `message` is borrowed. */
void recent_add(struct broker_shard *here, struct exchange_memory *memory,
                const struct exchange *exchange, struct message *message);
void recent_free(struct broker_shard *here, struct recent *recent);
/* Takes the oldest message out of the history. Returns false if there is none. */
bool recent_take_first(struct broker_shard *here, struct exchange_memory *memory,
                       struct past_message *out);
/* Returns the newest message with this routing key, or NULL. */
struct past_message *recent_find(const struct recent *recent, struct str routing_key);
/* `message` has the whole delay or time to live that it had at `arrived_ms`, and loses what has passed since.
 * Returns false, and drops the message, if it has expired. */
MUST_CHECK bool recent_age(struct broker_shard *here, const struct history_replay *replay,
                           uint64_t arrived_ms, struct message *message);
/* Makes `*out` a new reference to the message. Returns false if the message has expired. */
MUST_CHECK bool recent_copy(struct broker_shard *here, const struct history_replay *replay,
                            struct past_message *past, struct message *out);
/* Returns false if the publisher has asked that the message is not kept. */
bool recent_keeps(const struct message *message);
/* How many messages the exchange's arguments ask for. */
uint64_t recent_length(const struct exchange *exchange);
/* past_message.ttl_ms of a message that comes now. */
uint64_t recent_ttl_ms(const struct broker_shard *here, const struct message *message);
/* Returns false, with a warning, if the vhost's max-bytes allows no more copies. */
bool recent_has_room(const struct history_replay *replay);
/* Sends one message as memory_replay does, and takes its reference. */
void recent_send(struct broker_shard *here, const struct history_replay *replay,
                 const struct vhost_view *view, const struct exchange *exchange,
                 const struct queue_ref *queue, struct message *message);

#endif
