/* SPDX-License-Identifier: Apache-2.0 */
/* A deduplication exchange remembers which queues have taken a message that another queue has refused. */
#ifndef TOKKI_BROKER_REFUSED_KEYS_H
#define TOKKI_BROKER_REFUSED_KEYS_H

#include "base/id_map.h"
#include "broker/session/itinerary.h"
#include "broker/session/takers.h"

/* The key of a refused message is forgotten, so that the publisher's retry reaches the queue that has refused. That retry skips
 * the takers of the earlier tries. They are only in this node's memory, and losing them causes a duplicate, but no loss.
 *
 * Owner: the exchange's memory. Thread: its shard. Freed by: refused_keys_fini. */
struct refused_keys {
    struct id_map by_key; /* by the key's first word */
    struct list all;      /* the oldest first */
    uint64_t bytes;
    uint64_t new_keys; /* counts the first tries, which push older keys out of the cache */
    /* Finding the takers costs a publish for each queue, so an exchange does that only if it expects refusals. */
    bool expects_refusals;
    uint64_t generations; /* of the bindings and policies for which that was decided */
};

struct exchange_memory;

/* Returns whether messages of this exchange need refused_keys_skip_takers and a report of their takers. */
bool refused_keys_are_tracked(struct broker_shard *here, struct exchange_memory *memory,
                              const struct vhost_view *view, const struct exchange *exchange);
/* Excludes the queues from `itinerary` that have a message with this key. */
void refused_keys_skip_takers(struct broker_shard *here, struct exchange_memory *memory,
                              const struct exchange *exchange, const struct message_key *key,
                              struct itinerary *itinerary);
/* The message with this key was refused, but `takers` have it. */
void refused_keys_add(struct broker_shard *here, struct exchange_memory *memory,
                      const struct message_key *key, const struct takers *takers);
/* All queues have the message with this key. */
void refused_keys_remove(struct broker_shard *here, struct exchange_memory *memory,
                         const struct message_key *key);
/* Forgets the keys whose time is over, and lowers `*earliest_ms` to the first end of the others, by the wall clock. Returns
 * false if it has left some for a later turn. */
bool refused_keys_expire(const struct broker_shard *here, struct refused_keys *keys,
                         uint64_t *earliest_ms);
void refused_keys_fini(struct refused_keys *keys);

#endif
