/* SPDX-License-Identifier: Apache-2.0 */
/* With a thousand busy queues, each one has left the processor's caches when its turn comes again. A round would then wait for
 * dozens of cache lines, one after the other. These hints let them arrive together. They change no state. */
#ifndef TOKKI_CLUSTER_REPLICA_CACHE_HINTS_H
#define TOKKI_CLUSTER_REPLICA_CACHE_HINTS_H

struct queue;
struct replica;

/* Asks for the queue and its replica, which are all that a follower needs. `queue` must have a replica. */
void cache_hint_follower(const struct queue *queue);
/* Asks for those and for the leader's state. It does nothing unless the replica leads. */
void cache_hint_leader(const struct replica *replica);

#endif
