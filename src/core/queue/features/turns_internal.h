/* SPDX-License-Identifier: Apache-2.0 */
/* What turns.c and turns_scan.c share. */
#ifndef TOKKI_CORE_QUEUE_TURNS_INTERNAL_H
#define TOKKI_CORE_QUEUE_TURNS_INTERNAL_H

#include "base/id_map.h"
#include "base/ring.h"
#include "core/queue/features/turns.h"
#include "core/queue/model/consumer.h"
#include "core/queue/model/scheduler.h"

/* The key of messages without the header. They are no group. */
#define KEY_NONE 0U

/* Owner: turns.keys. Freed by: key_update, when nothing is left to remember. */
struct turn_key {
    struct list
        link; /* on turns.ready or turns.stalled; on neither while it waits for a settle or its timer */
    uint64_t id; /* a hash of the value: two values that collide only share their turns */
    struct positions waiting; /* ranks */
    struct consumer_ref
        owner; /* of a group, while it has unsettled messages; {0}: nobody may get more */
    uint32_t unsettled;
    uint32_t epoch;     /* turns.epoch when it got its owner */
    uint64_t bucket;    /* with a rate per key */
    struct timer timer; /* for its next token, or for its end when the bucket is full */
    struct turns *turns;
};

struct lane_scan {
    uint64_t next; /* ready messages before it are with their keys, or in turns.returned */
    uint64_t end;  /* no message from here on was ever delivered */
};

/* Owner: the queue's steering. Thread: its shard. Freed by: turns_free. */
struct turns {
    struct queue_scheduler scheduler;
    struct queue *queue;
    const struct steering *steering;
    struct id_map keys;
    struct id_map unsettled; /* of groups: from rank to key */
    struct list ready;       /* keys, the next one first */
    struct list stalled;     /* keys whose owner could not take a message in the last dispatch */
    struct positions
        returned;           /* ranks of messages that came back: they are scanned before all else */
    struct ring claimed;    /* of struct claimed_message (turns.c): their keys are not known yet */
    uint64_t noted;         /* ranks in all keys */
    uint64_t wanted;        /* the rank of the message that a delivery waits for */
    uint64_t counted_bytes; /* in the host's memory */
    struct timer retry;     /* for a scan that the queue's gauge has stopped */
    uint32_t epoch;
    uint32_t budget;         /* messages that this dispatch may still scan */
    struct lane_scan *scans; /* one for each lane, and one for the delay lane */
};

/* Ranks are positions in the order of delivery: the highest lane comes first. */
static inline uint64_t rank_of(const struct lane *lane, uint64_t position)
{
    return position_with_lane(lane, position) ^ ~LANE_REST;
}

static inline struct lane *lane_of_rank(const struct turns *turns, uint64_t rank)
{
    return queue_lane(turns->queue, (uint32_t)(~rank >> LANE_SHIFT));
}

/* ---- turns.c ---- */

void turns_note(struct turns *turns, uint64_t id, uint64_t rank);

/* ---- turns_scan.c ---- */

uint64_t turns_key_of(const struct turns *turns, const struct message *message);
/* The live message of this rank. NULL: it is being read from the disk. */
struct message *turns_fetch(struct turns *turns, uint64_t rank);
/* Note all that came back. False: one is being read. */
bool turns_scan_returned(struct turns *turns);
/* Note one more message. */
enum queue_got turns_scan(struct turns *turns);
/* Is chunk `number` being read back? Then it stays in memory. */
bool turns_reads(const struct queue_scheduler *scheduler, const struct lane *lane, uint64_t number);

#endif
