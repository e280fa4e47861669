/* SPDX-License-Identifier: Apache-2.0 */
/* The messages in which a cluster keeps what an exchange remembers: deduplication keys, a recent history, or last values. */
#ifndef TOKKI_CORE_MEMORY_RECORD_H
#define TOKKI_CORE_MEMORY_RECORD_H

#include "core/message.h"
#include "core/message_key.h"

/* A record is an ordinary message, so the message store, replication and backups need nothing new for it. Its first header
 * says what it is. storage/FORMAT.md, section 8, has the bytes, and queue/features/memory_queue.h the effect of each kind.
 * The numbers are stored. */
enum memory_record_kind {
    MEMORY_CLAIM = 1,   /* a node wants to route the message with this key */
    MEMORY_RELEASE = 2, /* a queue has refused that message */
    MEMORY_KEY = 3,     /* the queues have it */
    MEMORY_PAST = 4,    /* the record is a message of a recent history */
    MEMORY_BARRIER = 5, /* it changes nothing, and is confirmed behind all earlier records */
    MEMORY_VALUE = 6,   /* the record is the last message with its routing key */
};

static inline bool memory_kind_has_message(enum memory_record_kind kind)
{
    return kind == MEMORY_PAST || kind == MEMORY_VALUE;
}

/* Tells by which bindings of its exchange a message was routed. Numbers rise with each binding, and can be compared only
 * within one era. Era 0 is older than every binding. */
struct bindings_stamp {
    uint64_t era;
    uint64_t number;
};

struct memory_record {
    enum memory_record_kind kind;
    uint32_t node;  /* that has sent it */
    uint64_t limit; /* how many keys or messages the exchange keeps from now on */
    /* The rest belongs to the kinds that have a message. */
    struct bindings_stamp routed_by;
    uint64_t ttl_ms;     /* the message's time to live or its delay; 0 if it has none */
    uint8_t flags;       /* its MESSAGE_PERSISTENT and MESSAGE_DELAYED */
    uint64_t arrived_ms; /* when ttl_ms began, by the wall clock; 0 if that is not known */
};

/* Returns a record without a body. `key` is NULL for a barrier. Thread: the shard's, as for all below. */
struct message memory_record_new(struct shard *shard, struct pool *descriptors,
                                 const struct memory_record *record, const struct message_key *key);

/* Turns `message`, which is in no queue, into a record with this routing key. */
void memory_record_wrap(struct shard *shard, struct pool *descriptors,
                        const struct memory_record *record, struct str routing_key,
                        struct message *message);
/* Gives such a record the properties back that its message had. */
void memory_record_unwrap(struct shard *shard, struct pool *descriptors, struct message *message);

/* Returns false if the message, whose bytes are in memory, is no record. */
MUST_CHECK bool memory_record_read(const struct message *message, struct memory_record *out);

/* Returns the key under which the memory queue keeps the MEMORY_VALUE with this routing key. */
struct message_key memory_value_key(struct str routing_key);

#endif
