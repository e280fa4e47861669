/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds on what can take a vhost far beyond max-bytes, although its publishers are blocked there. */
#ifndef TOKKI_BROKER_SHARE_GROWTH_H
#define TOKKI_BROKER_SHARE_GROWTH_H

#include "broker/limits/share.h"
#include "core/message.h"

/* What a message takes in a queue that shares its bytes, or in the mail to that queue. */
#define QUEUE_ENTRY_BYTES 64U

#define COPIES_DO_NOT_FIT                                                                          \
    "the copies of the message for streams, replicated and remote queues do not fit into "         \
    "max-bytes of the vhost"

/* One message is admitted whole, however little room is left. So its further copies may take no more than
 * share_allowance. `vhost` may be NULL. */
bool share_copies_fit(const struct vhost *vhost, const struct message *message, uint32_t copies);
/* Returns what these copies count in broker_shard.work, so that one read does not publish many times the limit. */
uint64_t share_work_of_copies(const struct vhost *vhost, const struct message *message,
                              uint32_t copies);
/* Returns what a commit adds to the message's own bytes: its further copies, and its entries in further queues. */
uint64_t share_growth_at_commit(const struct message *message, uint32_t copies, uint32_t queues);

/* A full vhost still takes consumers' offsets, and dead letters for several queues. Counts so many bytes of these.
 * False: several times share_allowance has passed since its publishers were blocked, and nothing was counted. */
bool share_lets_pass(const struct vhost *vhost, uint64_t bytes);
/* The same for an offset that a stream is to store under `name`. A refusal is logged. */
bool share_lets_offset_pass(const struct vhost *vhost, struct str stream, struct str name);
/* Would the vhost be full even without so many of its bytes on this node, and `replica_bytes` on each other node? */
bool share_is_full_without(const struct vhost *vhost, uint64_t bytes, uint64_t replica_bytes);
/* Returns true if the vhost holds more on this node than its limit and all that may pass it, even without so many bytes. */
bool share_is_far_beyond_without(const struct vhost *vhost, uint64_t bytes);

#endif
