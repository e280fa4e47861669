/* SPDX-License-Identifier: Apache-2.0 */
/* A disk alarm does not block dead letters and delayed messages, so the free disk space limits their rate. */
#ifndef TOKKI_BROKER_LETTER_PACE_H
#define TOKKI_BROKER_LETTER_PACE_H

#include "base/str.h"
#include "io/timer.h"

#include <stdint.h>

struct broker_shard;
struct message;
struct queue;
struct queue_ref;

/* A letter is written before its original goes. If letters used up the store's reserve, no acknowledgement could be
 * written behind them, and no room would ever be freed. So the unconfirmed letters of all shards must fit into a part
 * of the reserve, and none is sent while the reserve is low.
 * Owner: the shard's dead letters. Thread: the shard's. Freed by: letter_pace_fini. */
struct letter_pace {
    struct broker_shard *here;
    struct timer timer;
    uint64_t window_bytes;
    uint64_t unconfirmed_bytes;
    uint64_t last_sent;      /* the number of the newest letter */
    uint64_t last_uncounted; /* the letters up to this number are not in unconfirmed_bytes */
    uint64_t updated_ms;
    uint64_t careful_until_ms; /* The window is small for a vhost far beyond max-bytes. */
    /* This is the smallest backlog of unwritten bytes that the spill has had in this memory alarm. */
    uint64_t least_unspilled_bytes;
    bool has_progressed; /* a letter was sent since the timer began */
    bool is_tight;       /* the disk may be full at any moment */
};

void letter_pace_init(struct letter_pace *pace, struct broker_shard *here);
void letter_pace_fini(struct letter_pace *pace);
/* Looks at the disk. Call it in each turn in which letters wait: it sees to a later turn while they are held back. */
void letter_pace_update(struct letter_pace *pace);
bool letter_pace_allows(const struct letter_pace *pace);
/* A letter that is larger than the whole window needs a grant of the disk budget. False: the letter must wait. */
bool letter_pace_take_room(const struct letter_pace *pace, struct str vhost,
                           const struct message *message, const struct queue_ref *targets,
                           uint32_t count);
/* One message for many queues can take a vhost far beyond max-bytes, since they share its body. Their letters do not.
 * Returns true if such a letter must wait, because a disk that it may go to is nearly full. */
bool letter_pace_may_fill_disk(struct letter_pace *pace, const struct queue *source,
                               const struct queue_ref *targets, uint32_t count);
/* The numbers of letters rise, and are never 0. */
void letter_pace_note_sent(struct letter_pace *pace, uint64_t number, uint64_t bytes);
void letter_pace_note_answered(struct letter_pace *pace, uint64_t number, uint64_t bytes);

#endif
