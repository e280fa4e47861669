/* SPDX-License-Identifier: Apache-2.0 */
/* Picking: a ready message is taken from the middle of its queue, and goes when its copy is safe. */
#ifndef TOKKI_CORE_QUEUE_PICK_H
#define TOKKI_CORE_QUEUE_PICK_H

#include "core/message_key.h"
#include "core/queue/features/browse.h"

/* The entry stays, unacknowledged, as that of a dead letter does (dead.h): a crash loses nothing.
 *
 *     queue_pick --> queue_drop_picked      it is gone
 *                \-> queue_return_picked    it is ready again, at its old place and as it was
 *
 * False: there is no such message, or it is not ready. Thread: the queue's shard. */
bool queue_pick(struct queue *queue, struct queue_place place);
void queue_drop_picked(struct queue *queue, struct queue_place place);
/* Works like queue_drop_picked, but undo keeps the message if the queue has an undo window. */
void queue_purge_picked(struct queue *queue, struct queue_place place);
void queue_return_picked(struct queue *queue, struct queue_place place);

/* The copy of a picked message may come to the same queue, so its key for deduplication must not count meanwhile. */
struct message_key queue_take_key(struct queue *queue, struct queue_place place);
void queue_return_key(struct queue *queue, struct queue_place place, const struct message_key *key);

/* These delete a delayed message, or make it ready now. The queue must serve. They return false if no message waits there. */
bool queue_delete_delayed(struct queue *queue, struct queue_place place);
bool queue_release_delayed(struct queue *queue, struct queue_place place);
/* Sets the x-opt-delivery-time of a released message to now, so that a move or an undo does not delay it again.
 * `has_disk_alarm` is that of queue_annotate. */
void queue_note_release(struct queue *queue, struct queue_place place, bool has_disk_alarm);

#endif
