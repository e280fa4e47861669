/* SPDX-License-Identifier: Apache-2.0 */
/* A deleted queue is kept until its last dead letters are confirmed (core/queue/features/last_letters.h). */
#ifndef TOKKI_BROKER_OPS_DELETED_LETTERS_H
#define TOKKI_BROKER_OPS_DELETED_LETTERS_H

#include "core/queue/model/queue.h"

/* undo.c owns all deleted queues, and calls these functions on the queue's shard. */

/* Begins the remains of a queue that is about to be deleted. `description` is that of undo_describe, or empty if the deletion
 * cannot be undone. Returns false, and does nothing, if there is nothing to dead-letter. */
bool deleted_letters_begin(struct queue *queue, struct str description);
/* At a start: gives restored remains the dead-letter settings that the queue had at its deletion, if it had to send any. */
void deleted_letters_restore(struct queue *queue);
/* Call this regularly on the remains. Returns whether they are still needed. */
bool deleted_letters_go_on(struct queue *queue);

#endif
