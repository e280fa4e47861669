/* SPDX-License-Identifier: Apache-2.0 */
/* Existing queues follow the policies of an import only when all of it is in the catalog. */
#ifndef TOKKI_BROKER_IMPORT_BARRIER_H
#define TOKKI_BROKER_IMPORT_BARRIER_H

#include "broker/commit/operation.h"

/* An import brings its policies, queues and bindings one by one. A queue that obeyed a state in between could
 * drop messages: by a limit whose exception is still to come, or into a dead-letter exchange that has no queue yet.
 *
 * A node cannot tell which changes belong to another node's import, so all wait while any import makes progress.
 * Thread: the catalog's writer. */

/* Returns whether a change of such a setting waits at the barrier. */
static inline bool import_barrier_holds(enum setting_kind kind)
{
    return kind == SETTING_POLICY || kind == SETTING_OPERATOR_POLICY ||
           kind == SETTING_VHOST_LIMITS;
}

/* Goes on with `step` at once, or when the imports have ended or stalled. The operation's change must be committed. */
void import_barrier_pass(struct operation *operation, struct broker_shard *here,
                         operation_step step);
/* `operation` has just written down or deleted the piece of an import with this name. It returns after the commit. */
void import_barrier_note_piece(struct operation *operation, struct broker_shard *here,
                               struct str name);

void import_barrier_init(struct broker_shard *here);
/* Lets all operations go on. */
void import_barrier_open(struct broker_shard *here);

#endif
