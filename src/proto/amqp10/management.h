/* SPDX-License-Identifier: Apache-2.0 */
/* The node /management: requests in the style of HTTP, as messages. */
#ifndef TOKKI_SRC_PROTO_AMQP10_MANAGEMENT_H
#define TOKKI_SRC_PROTO_AMQP10_MANAGEMENT_H

#include "base/arena.h"
#include "core/amqp10/sections.h"
#include "proto/amqp10/progress.h"

#define MANAGEMENT_REQUEST_MAX 131072U

/* Returns the sections of the response, in `arena`. Empty: call again when the client no longer waits. */
struct str management_serve(struct progress *progress, struct str encoded, struct arena *arena);
/* Then the session ends in place of the response: RabbitMQ's clients make a security error of only that. */
bool management_lacks_permission(const struct progress *progress);

#endif
