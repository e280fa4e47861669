/* SPDX-License-Identifier: Apache-2.0 */
/* The unsent last dead letters of deleted queues, which a backup must hold although no catalog has their queues. */
#ifndef TOKKI_BACKUP_LETTERS_H
#define TOKKI_BACKUP_LETTERS_H

#include "backup/contents.h"
#include "backup/manifest.h"
#include "broker/state/node.h"

/* Adds the queues for which this node has a duty (broker/ops/letter_duties.h) to the object `own`. `nodes` has the
 * names of the nodes that take part in the backup. ERR_NOT_FOUND: only other nodes have the letters of some queue.
 * Thread: any that is no shard. */
MUST_CHECK int letters_note_duties(const struct node *node, const json_t *nodes, json_t *own,
                                   struct backup_failure *failure);

/* Returns how many letters a part has yet to send for `model`, which may be NULL. If there are any, `out` is the
 * deleted queue without its arguments. Its texts belong to `contents`. */
uint64_t letters_unsent(const struct manifest *manifest, const struct contents *contents,
                        const struct recovered_queue *model, struct stored_queue *out);
/* Of several parts with unsent letters of a queue, the highest counts: a replica that was in sync, and then the one
 * with the most letters. */
uint64_t letters_rank(const struct contents *contents, const struct stored_queue *queue);
/* Returns the name under which a deleted queue's letters come back, since another queue may have its own by now. */
struct str letters_queue_name(struct arena *texts, uint64_t incarnation, struct str name);
/* Returns whether `model` is a spare copy of letters that another node has sent, or an operator has discarded. */
bool letters_are_settled(const struct manifest *manifest, const struct recovered_queue *model);

#endif
