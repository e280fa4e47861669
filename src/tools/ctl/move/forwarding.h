/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and ends a vhost's forwarding, which serves subscribers and callers of both brokers. */
#ifndef TOKKI_TOOLS_CTL_MOVE_FORWARDING_H
#define TOKKI_TOOLS_CTL_MOVE_FORWARDING_H

#include "base/attr.h"
#include "tools/ctl/cli/invocation.h"

#include <stdint.h>

/* The other broker, as our nodes reach it. */
struct forwarding_peer {
    const char *uri;        /* with the vhost */
    const char *management; /* with user and password, and without /api */
    bool trusts_user_id;
};

/* The next three functions are idempotent, and serve both import-from and export-to. On failure they print the reason
 * to stderr and return false. */

/* Waits until both brokers have each other's bindings. */
MUST_CHECK bool forwarding_start(struct invocation *invocation, const char *vhost,
                                 const struct forwarding_peer *peer);
/* Tells the forwarding to drain and end. One that has never started is deleted instead. */
MUST_CHECK bool forwarding_request_end(struct invocation *invocation, const char *vhost);
/* Waits until the last message is forwarded, and the forwarding's queues are deleted. The timeout counts from
 * `requested_ms`, so that an absent broker does not cost one for each vhost. */
MUST_CHECK bool forwarding_await_end(struct invocation *invocation, const char *vhost,
                                     uint64_t requested_ms);

/* Returns true for a queue, exchange, consumer or shovel that a migration has made for itself. */
bool forwarding_owns(const char *name);

#endif
