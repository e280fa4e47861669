/* SPDX-License-Identifier: Apache-2.0 */
/* The shovels and the forwarding of a move. They run in our cluster in both directions, so the command may end at any time.
 * `queue` is any object with a vhost and a name. The functions that return the exit code print their errors. */
#ifndef TOKKI_TOOLS_CTL_MOVE_SHOVELS_H
#define TOKKI_TOOLS_CTL_MOVE_SHOVELS_H

#include "tools/ctl/move/move.h"

/* Returns an index (objects.h) of the queues that have a shovel of this command. Each has "is_followed", "filter-properties",
 * the remote broker's "uri", and its "management" if that broker has a dead-letter queue (dropped.h). The caller owns it. */
json_t *shovels_find(struct move *move, const char *command);
/* Returns the names of --filter-by, or else those that the stream's shovel has, or "". */
const char *shovels_filter_properties(const struct move *move, const json_t *stream);
/* Returns true if --mixed matches the queue, or did when its shovel was defined. */
bool shovels_check_each_message(const struct move *move, const json_t *queue);
/* The name lasts as long as the move. */
const char *shovels_name(struct move *move, const json_t *queue);
MUST_CHECK int shovels_start(struct move *move, const json_t *queue);
MUST_CHECK int shovels_delete(struct move *move, const json_t *queue);
/* Deletes the shovels in the survey, except those whose queues are in the index `kept`. It counts them in `deleted`. */
MUST_CHECK int shovels_delete_others(struct move *move, const json_t *kept, size_t *deleted);
/* Returns true while a shovel of this command may hold messages of a queue. Streams do not count. */
bool shovels_read_queues(struct move *move, const char *vhost);
/* A deleted shovel still settles its last messages, and removes its exchange at the remote broker. This waits some seconds
 * for that, because the operator may stop a broker as soon as the command has ended. */
void shovels_await_end(struct move *move);

/* These two start and end the forwarding for subscribers and replies, in each vhost of the move. */
MUST_CHECK int shovels_start_forwarding(struct move *move, struct invocation *invocation);
MUST_CHECK int shovels_end_forwarding(struct move *move, struct invocation *invocation);
/* May the remote broker's user publish with the user_id of others? */
bool shovels_keep_user_id(const struct move *move);

#endif
