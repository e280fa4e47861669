/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a lane puts off writing a message, because its acknowledgement will probably come first. */
#ifndef TOKKI_CORE_QUEUE_LANE_DEFERRAL_H
#define TOKKI_CORE_QUEUE_LANE_DEFERRAL_H

#include <stdint.h>

/* A publisher that waits for its confirm must not pay much for a write that is put off. So the lane measures how long
 * the disk and its consumers take, with one message at a time for each, and puts writes off only while consumers need
 * at most twice as long as the disk. No decision here affects what is safe.
 *
 * All 0: nothing is known, and nothing is put off. Owner: who embeds it. Thread: the lane's shard. */
struct deferral {
    uint64_t disk_ns;     /* from staging a message until it is durable; 0: not known */
    uint64_t ack_ns;      /* from its arrival until it is acknowledged; 0: not known */
    uint64_t measured_ns; /* when the last measurement of the disk began */
    uint64_t write_lsn;   /* the record that this measurement waits for; 0: none */
    uint64_t probe;       /* the position of the message whose acknowledgement is timed ... */
    uint64_t probe_ns;    /* ... and when it came; 0: there is none */
    uint64_t resume_ns;   /* nothing is put off before this time */
    uint64_t pause_ns;    /* the length of the last pause */
};

/* The message at `position` has come. May its write be put off? */
bool deferral_arrives(struct deferral *deferral, uint64_t position, uint64_t now_ns);
/* The messages [first, end) were acknowledged. */
void deferral_acknowledged(struct deferral *deferral, uint64_t first, uint64_t end,
                           uint64_t now_ns);
/* Messages were staged up to record `lsn`. */
void deferral_staged(struct deferral *deferral, uint64_t lsn, uint64_t now_ns);
/* The log is durable up to `lsn`. */
void deferral_durable(struct deferral *deferral, uint64_t lsn, uint64_t now_ns);

/* How long a write is put off at most. */
uint64_t deferral_limit_ns(const struct deferral *deferral);
/* A message has waited for that long in vain. */
void deferral_missed(struct deferral *deferral, uint64_t now_ns);

#endif
