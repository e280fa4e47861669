/* SPDX-License-Identifier: Apache-2.0 */
/* The three steps of alter_queue, for threads that are not shards: plan, prepare a conversion, and commit. */
#ifndef TOKKI_BROKER_CONTROL_ALTER_H
#define TOKKI_BROKER_CONTROL_ALTER_H

#include "broker/policy/alteration.h"
#include "broker/session/access.h"
#include "broker/state/node.h"

struct alter_order {
    struct requester by;
    struct str vhost;
    struct str name;
    struct str changes; /* as in struct alteration_request, like the next two */
    bool ends_rollout;
    struct str resumed_rollout;
};

/* Checks rights and limits too, and changes nothing. `out` always needs alteration_fini. ERR_NOT_FOUND: there is no such
 * vhost. */
MUST_CHECK int alter_plan(struct node *node, const struct alter_order *order,
                          struct alteration *out, struct refusal *refusal);

/* Has this node's replica of a classic queue store its transient messages. Call it again until it returns true. */
bool alter_prepare(struct node *node, struct str vhost, struct str name);

/* Returns when the change is durable, and all nodes in reach have it. */
MUST_CHECK int alter_commit(struct node *node, struct str vhost,
                            const struct alteration *alteration, struct refusal *refusal);

#endif
