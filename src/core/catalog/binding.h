/* SPDX-License-Identifier: Apache-2.0 */
/* A reader's look-up of one binding. */
#ifndef TOKKI_CORE_CATALOG_BINDING_H
#define TOKKI_CORE_CATALOG_BINDING_H

#include "core/routing/view.h"

/* The binding from `source` to `queue`, which are of one view, or NULL. `arguments` must be as a binding has them:
 * sorted by name, and in canonical types. Thread: any reader. */
const struct binding *binding_find(const struct exchange *source, const struct queue_record *queue,
                                   struct str routing_key, struct str arguments);

#endif
