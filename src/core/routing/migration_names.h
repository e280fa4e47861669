/* SPDX-License-Identifier: Apache-2.0 */
/* The queues in which a migration keeps the confirmed messages of other queues. */
#ifndef TOKKI_CORE_ROUTING_MIGRATION_NAMES_H
#define TOKKI_CORE_ROUTING_MIGRATION_NAMES_H

#include "core/routing/view.h"

/* This queue keeps the messages that may have missed a queue. Only an operator deletes it. */
#define FORWARDING_UNPROVEN "amq.migration.unproven"

/* No client can declare these queues, and no policy applies to them. */
static inline bool migration_names_queue(struct str name)
{
    return str_equals(name, STR(OUTBOX_QUEUE)) || str_equals(name, STR(FORWARDING_UNPROVEN));
}

#endif
