/* SPDX-License-Identifier: Apache-2.0 */
/* x-last-value-key: a new message replaces the waiting messages that have the same key. */
#ifndef TOKKI_CORE_QUEUE_FEATURES_LAST_VALUE_H
#define TOKKI_CORE_QUEUE_FEATURES_LAST_VALUE_H

#include "core/queue/lane/keys.h"

/* A message waits if it is ready or delayed. No crash may take both the old message and the new one:
 *
 * - A queue without replicas drops the old message at once, because the record of that follows the new message in the log.
 * - A replica keeps every drop, but may cut off a new message. So the leader drops the old message only when the new one is
 *   committed, and the next leader makes up for drops that it has missed.
 *
 * A message that a consumer holds gets LANE_KEY_OUTDATED at that moment instead, and is dropped when it would wait again
 * or be dead-lettered. */

/* A message and its key. The pointers are valid until the queue gets another key, or the turn ends. */
struct last_value {
    struct lane *lane;
    const struct lane_key *key; /* NULL if there is no such message */
};

/* Returns the newest message with this key, in whatever state. */
struct last_value last_value_find(const struct queue *queue, const uint64_t word[2]);
/* Returns whether a persistent message has this key. Its successor must then be persistent too. */
bool last_value_is_persistent(const struct queue *queue, const uint64_t word[2]);
/* This is classic_enqueue for a message that may use the room of the waiting value that it replaces. */
struct enqueue_result last_value_enqueue(struct queue *queue, const uint64_t word[2],
                                         const struct message *message);
/* Gives the lane's newest message this key, with `flags` of enum lane_key_flag. */
void last_value_add(struct lane *lane, const uint64_t word[2], uint8_t flags);
/* Drops the waiting messages with this key. Those that a consumer may still claim go after the claims. */
void last_value_remove(struct queue *queue, const uint64_t word[2]);
/* Drops the outdated values in a lane of a deleted queue, which no consumer can settle any more. */
void last_values_drop_outdated(struct lane *lane);
/* After a start, drops the outdated values that consumers held. A replica leaves that to its leader. */
void last_values_recover(struct queue *queue);

/* ---- for the leader of a replicated queue ---- */

/* The messages up to this round are committed, and now replace older ones. */
void last_values_commit(struct queue *queue, uint64_t round);
/* The same for the messages of earlier leaders. It visits every key. */
void last_values_commit_inherited(struct queue *queue);
/* The queue no longer leads, so its uncommitted messages replace nothing. */
void last_values_reset(struct queue *queue);

#endif
