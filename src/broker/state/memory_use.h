/* SPDX-License-Identifier: Apache-2.0 */
/* The one figure for used memory: every output shows it, and the memory alarm compares it with the watermark.
 *
 * It is the resident size without what the pools keep for reuse. The pools never shrink, so with them an alarm would
 * outlast its cause. The figure has two parts:
 *
 *   held       messages and buffers. Each shard counts them in every turn, so a flood is noticed at once.
 *   overhead   all the rest: the program, connections, queues, the catalog. It is measured twice a second. */
#ifndef TOKKI_BROKER_MEMORY_USE_H
#define TOKKI_BROKER_MEMORY_USE_H

#include "broker/state/node.h"

/* A shard that never sleeps counts its pools after so many turns. */
#define MEMORY_SPARE_TURNS 64U

/* The default of tokkimq.queue_memory. */
#define QUEUE_MEMORY_DEFAULT_BYTES (40ULL << 20)

/* Any thread may call these three. */
uint64_t node_memory_used(const struct node *node);
/* What the watermark leaves for messages and buffers. If it leaves nothing, this is the watermark itself. */
uint64_t node_message_room(const struct node *node);
/* Waiting messages above this size are paged out. */
uint64_t node_paging_budget(const struct node *node);

/* Returns true if the watermark leaves nothing for messages, as when an operator has set it to 0. Any thread. */
bool node_overhead_exceeds_watermark(const struct node *node);

/* The part of node_memory_used that the shards count: messages, buffers, unfinished contents. Any thread. */
uint64_t node_bytes_in_use(const struct node *node);
/* Bytes of messages and entries in memory: what paging keeps within limits. */
uint64_t node_queue_bytes(const struct node *node);

/* Lends `bytes` to a connection for output that its client does not read yet. It owes `owed_bytes` so far. All loans
 * together stay below a quarter of the watermark, and one connection gets at most half of what the others leave.
 * Returns false if that does not fit, or if an alarm is near. Any thread may call these two. */
MUST_CHECK bool memory_use_lend(struct node *node, uint64_t owed_bytes, uint64_t bytes);
void memory_use_take_back(struct node *node, uint64_t bytes);

/* Adds to the memory that the responses to gets over HTTP are about to take, and returns the sum. Any thread. */
uint64_t memory_use_expect(struct node *node, int64_t bytes);

/* The sum of what connections hold of unsent output beyond their usual buffer. Any thread may call these two. */
void memory_use_recount_output(struct node *node, uint64_t old_bytes, uint64_t new_bytes);
uint64_t node_excess_output(const struct node *node);
/* The link shard sets whether such output has paused deliveries on another node. Any thread may read it. */
void memory_use_set_peer_excess(struct node *node, bool has_excess);
bool node_peer_has_excess_output(const struct node *node);

/* Publish how much the pools of this shard keep for reuse. During a memory alarm, free what its logs keep. */
void memory_use_count_spare(struct broker_shard *broker);

/* Owner and thread: whoever measures. It begins zeroed. */
struct memory_meter {
    uint64_t trim_at_ms; /* the heap is not trimmed again before then */
};

/* Measure the overhead. It reads a file, so no shard may call it. */
void memory_use_measure(struct memory_meter *meter, struct node *node);

/* ---- for node/services.c ---- */

void memory_use_node_init(struct node *node);
void memory_use_init(struct broker_shard *here);
void memory_use_turn(struct broker_shard *here);

#endif
