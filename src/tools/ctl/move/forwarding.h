/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and ends a vhost's forwarding, which serves subscribers and callers of both brokers. */
#ifndef TOKKI_TOOLS_CTL_MOVE_FORWARDING_H
#define TOKKI_TOOLS_CTL_MOVE_FORWARDING_H

#include "base/attr.h"
#include "tools/ctl/cli/invocation.h"

/* The other broker, as our nodes reach it. */
struct forwarding_peer {
    const char *uri;        /* with the vhost */
    const char *management; /* with user and password, and without /api */
    bool trusts_user_id;
};

/* Both may be repeated, and serve either direction. If they return false, stderr says why. */

/* Waits until both brokers have each other's bindings. */
MUST_CHECK bool forwarding_start(struct invocation *invocation, const char *vhost,
                                 const struct forwarding_peer *peer);
/* Waits until the last message is forwarded, and the forwarding's queues are deleted. */
MUST_CHECK bool forwarding_end(struct invocation *invocation, const char *vhost);

/* Returns true for a queue, exchange, consumer or shovel that a migration has made for itself. */
bool forwarding_owns(const char *name);

#endif
