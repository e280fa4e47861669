/* SPDX-License-Identifier: Apache-2.0 */
/* Tells whether the destination of a queue's migration drops messages that its source keeps. */
#ifndef TOKKI_LINKS_RUN_STRICTER_LIMIT_H
#define TOKKI_LINKS_RUN_STRICTER_LIMIT_H

#include "base/str.h"

struct queue_effective;

/* Returns true if the queue has a limit by which it drops messages. */
bool stricter_limit_is_possible(const struct queue_effective *local);

/* `remote` is the shovel's table "remote-limits", in which -1 means no limit. A key that it lacks is not compared.
 * Returns the policy key of a limit that is stricter at the destination, or NULL. */
const char *stricter_limit_find(const struct queue_effective *local, struct str remote,
                                bool is_source_local);

#endif
