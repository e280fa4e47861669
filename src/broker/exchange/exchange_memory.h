/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges that remember: the keys of messages that they had, or the last messages themselves. */
#ifndef TOKKI_BROKER_EXCHANGE_MEMORY_H
#define TOKKI_BROKER_EXCHANGE_MEMORY_H

#include "broker/commit/operation.h"
#include "core/queue/model/queue.h"

struct log_gather;
struct recovery;

/* Publishers are on all shards, and an exchange of type x-message-deduplication must know each key that any
 * of them has sent. So one shard has its memory, and routing leads there as to a queue (MEMORY_SLOT):
 *
 *     shard of the publisher            shard of the memory                    shards of the queues
 *     session_publish ----------------> memory_take: is it new? ------------->  queue_enqueue
 *     session_answered <--------------- on_confirm: all queues have it <-------
 *
 * A duplicate is answered when the first one is, and like it. Only then the key is written to the log. So
 * after a crash a message may come twice that was not confirmed; one that was is never lost, and none that
 * comes again later is taken. Exchanges without a memory know nothing of this.
 *
 * A message of a transaction goes on outside of it, and the commit record waits for the same answer.
 *
 * In a cluster all nodes share the memory of an exchange (sharing.h). */

/* Publish a message to the queues behind exchange `incarnation`, unless it had it before. Takes the message's
 * reference. Publish `seq` of this session (on any shard; 0: it has no confirms) is answered in time. */
void memory_take(struct broker_shard *here, uint64_t incarnation, const struct message *message,
                 struct session_ref session, uint64_t seq);

/* A message may go to 100,000 queues, so a turn takes a part of those that have come. The others wait, and when these
 * are many, or the shards of the queues are slow, publishers wait, too. */
void memories_go_on(struct broker_shard *here);
/* Does something wait for the next turn? */
bool memories_are_due(const struct broker_shard *here);
/* Must `session` wait for a memory that it has published to? */
bool memories_are_behind(const struct session *session);

/* Returns whether a new binding of this exchange gets earlier messages. */
static inline bool exchange_keeps_messages(const struct exchange *exchange)
{
    return exchange->type == EXCHANGE_RECENT_HISTORY || exchange->routes_as == EXCHANGE_LAST_VALUE;
}

/* Which messages somebody gets that was bound to an exchange which remembers them. */
struct history_replay {
    uint64_t exchange;   /* its incarnation */
    uint64_t generation; /* it has this one since then: the messages of before */
    uint64_t place;      /* its bound_place since then */
    const struct vhost *vhost;
    struct str source; /* its name; borrowed from the operation */
    uint64_t next;     /* those below this number are sent; 0: the beginning */
    /* Of a history that the cluster shares: */
    struct queue_ref copy; /* this node's replica; incarnation 0: the node's own history is sent */
    uint64_t end;          /* of that replica when the reading began */
    uint64_t deadline_ms;  /* for messages that must be read from the disk */
    /* An x-lvc exchange sends one message (last_values.h). */
    struct value_replay {
        bool is_wanted;
        struct str routing_key; /* borrowed from the operation */
        struct message message; /* exported */
        bool has_message;
        /* Only the shard of the exchange's memory uses these two, wherever the operation is. */
        struct list link;  /* on exchange_memories.value_replays */
        bool is_overtaken; /* The binding has got a newer message with this key. */
    } value;
};

/* Runs `step` on the shard where memory_replay finds the history. Thread: the shard of the exchange's memory. */
void memory_find_history(struct operation *operation, struct broker_shard *here,
                         struct history_replay *replay, operation_step step);

/* Send them to `queue`, or to `exchange` when that is not NULL. False: this turn has done enough, go on in the next one
 * (memory_replay_later). */
MUST_CHECK bool memory_replay(struct broker_shard *here, struct history_replay *replay,
                              const struct vhost_view *view, const struct exchange *exchange,
                              const struct queue_ref *queue);
/* Run the operation's step in the next turn. */
void memory_replay_later(struct operation *operation, struct broker_shard *here,
                         operation_step step);

/* The shard that has the memory of this exchange. */
static inline uint16_t memory_shard(const struct node *node, uint64_t incarnation)
{
    return (uint16_t)(incarnation % node->settings.shards);
}

/* A walk over the keys of a shard's memories. {0}: the beginning. */
struct memory_walk {
    uint64_t incarnation;
    uint64_t chunk;
};

/* Write them into a checkpoint, about `max_items` at a time. True: that was all. */
bool memories_write(struct log_gather *gather, struct broker_shard *here, struct memory_walk *walk,
                    uint64_t max_items);
/* After a start, before the shards run: the keys that durable exchanges had. */
void memories_restore(struct node *node, const struct recovery *recovery);
/* The wall clock has stepped (node/clock_watch.h). */
void memories_step_clock(struct broker_shard *here, int64_t step_ms);

/* Declares the hidden queue in which a cluster keeps the memory of `exchange`, and then runs operation->done. */
typedef void memory_queue_declarer(struct broker_shard *here, const struct operation *operation,
                                   struct vhost *vhost, const struct exchange *exchange);

void memories_node_init(struct node *node, memory_queue_declarer *declare);
/* No thread runs any more. */
void memories_free(struct broker_shard *here);

#endif
