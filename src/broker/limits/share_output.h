/* SPDX-License-Identifier: Apache-2.0 */
/* The consumers of a vhost with max-bytes cannot fill the node's memory with deliveries that they do not read. */
#ifndef TOKKI_BROKER_SHARE_OUTPUT_H
#define TOKKI_BROKER_SHARE_OUTPUT_H

#include "core/queue/index/delivery_budget.h"
#include "io/timer.h"

struct broker_shard;
struct share;

/* A vhost is stalled while its clients on this node leave a quarter of the memory watermark unread. Its publishers and
 * its stored messages then wait on all nodes, and its clients that have stopped reading are closed.
 *
 * A queue can deliver much more before it hears of that. So large messages also wait while a sixteenth of the
 * watermark is in transit, which means in a mailbox or in the output to another node.
 *
 * Owner: its share. Thread: any. */
struct share_output {
    struct delivery_budget budget;
    _Atomic uint64_t unread_bytes;
    _Atomic uint32_t unread_connections; /* This many connections add to unread_bytes. */
    _Atomic uint64_t transit_bytes;
    _Atomic uint64_t stalled_since_ms; /* It is 0 while the vhost is not stalled on this node. */
    _Atomic uint32_t stalled_peers;    /* The vhost is stalled on this many other nodes. */
};

void share_output_init(struct share_output *output);
/* A connection that had `old_bytes` of unread output now has `new_bytes`. */
void share_output_recount(struct share *share, uint64_t old_bytes, uint64_t new_bytes);
/* The vhost has stalled on another node, or has ceased to. */
void share_output_count_peer(struct share *share, bool is_stalled);
/* Compares the output with its limits. Call this when max-bytes or the watermark has changed. */
void share_output_review(struct share *share);

static inline bool share_output_is_stalled(const struct share_output *output)
{
    return output->stalled_since_ms != 0;
}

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
