/* SPDX-License-Identifier: Apache-2.0 */
/* A vhost with max-bytes is paused before its unread deliveries fill the node's memory. */
#ifndef TOKKI_BROKER_SHARE_OUTPUT_H
#define TOKKI_BROKER_SHARE_OUTPUT_H

#include "core/queue/index/delivery_budget.h"
#include "io/timer.h"

struct broker_shard;
struct share;

/* Two sums on each node pause the vhost's deliveries when they exceed a part of the memory watermark:
 *
 *                                                   large messages   all messages   where
 *     unread by clients                             1/4              3/8            on all nodes
 *     in a mailbox or the output to another node    1/16             1/8            on this node
 *
 * A pause for unread bytes is a stall. It closes the vhost's clients that have stopped reading. A stall of all messages
 * also blocks publishers, because some messages cannot wait. The second sum keeps queues from outrunning a stall.
 * Queues that could lose messages by waiting ignore the pause (load_can_follow_vhost).
 *
 * Owner: its share. Thread: any. */
struct share_output {
    struct delivery_budget budget;
    _Atomic uint64_t unread_bytes;
    _Atomic uint32_t unread_connections; /* This many connections add to unread_bytes. */
    _Atomic uint64_t transit_bytes;
    _Atomic enum delivery_pause stall; /* This node's unread bytes ask for this pause. */
    _Atomic uint64_t stalled_since_ms;
    _Atomic uint64_t resumes_until_ms; /* A stall that begins before this continues the last one. */
    _Atomic uint32_t stalled_peers[PAUSE_ALL + 1]; /* This many other nodes ask for each pause. */
};

void share_output_init(struct share_output *output);
/* Updates the vhost's total after one connection's unread output has changed from `old_bytes` to `new_bytes`. */
void share_output_recount(struct share *share, uint64_t old_bytes, uint64_t new_bytes);
/* Records that another node has begun or stopped asking for this pause of the vhost's deliveries. */
void share_output_count_peer(struct share *share, enum delivery_pause stall, bool is_asked);
/* Compares the output with its limits. Call this when max-bytes or the watermark has changed. */
void share_output_review(struct share *share);

/* The watch wakes a shard's queues after a pause, and closes its stopped clients during a stall.
 * Owner: the shard's meters (meter.c). Thread: that shard. */
struct output_watch {
    struct broker_shard *here;
    struct timer timer;
    uint64_t seen_changes;
};

void output_watch_init(struct output_watch *watch, struct broker_shard *here);
void output_watch_turn(struct output_watch *watch);

#endif
