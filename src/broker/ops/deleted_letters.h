/* SPDX-License-Identifier: Apache-2.0 */
/* A deleted queue is kept until its last dead letters are confirmed (core/queue/features/last_letters.h). */
#ifndef TOKKI_BROKER_OPS_DELETED_LETTERS_H
#define TOKKI_BROKER_OPS_DELETED_LETTERS_H

#include "core/queue/model/queue.h"

/* What this node has to do with the deletion of a queue. */
struct deletion_role {
    bool decides;         /* it is about to propose the deletion */
    bool leads;           /* it is the queue's home */
    uint64_t synced_copy; /* for replica_has_all; 0: its replica is not known to be in sync */
};

/* undo.c owns all deleted queues, and calls these functions on the queue's shard. */

/* Begins the remains of a queue that is about to be deleted. `description` is that of undo_describe, or empty if the deletion
 * cannot be undone. Returns false, and does nothing, if there is nothing to dead-letter. */
bool deleted_letters_begin(struct queue *queue, struct str description, struct deletion_role role);
/* At a start: gives restored remains the dead-letter settings that the queue had at its deletion, if it had to send any. */
void deleted_letters_restore(struct queue *queue);
/* Call this regularly on the remains. Returns whether they are still needed. */
bool deleted_letters_go_on(struct queue *queue);
/* Returns how many letters are left, or 0 while another node sends them. */
uint64_t deleted_letters_count(const struct queue *queue);
/* Tells the other nodes that an operator has discarded the letters. */
void deleted_letters_discard(const struct queue *queue);

#endif
