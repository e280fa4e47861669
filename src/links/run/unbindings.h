/* SPDX-License-Identifier: Apache-2.0 */
/* A message in the tap is owed to the subscribers that were bound when the other broker confirmed it. */
#ifndef TOKKI_LINKS_RUN_UNBINDINGS_H
#define TOKKI_LINKS_RUN_UNBINDINGS_H

#include "core/content.h"
#include "links/endpoint/end.h"
#include "links/run/topology.h"

struct forwarding;
struct publication;

/* A quorum queue of RabbitMQ 4 keeps the order only within each of its two priorities, so each needs a fence. */
#define FENCE_PRIORITIES 2U
#define FENCE_BYTES 16U

/* A binding that is deleted here stays in force for the tap, until a fence has come through. That is an empty, numbered
 * message which is sent to the tap after the deletion. In the same way, a queue that becomes common stays a subscriber.
 *
 * A zeroed one is empty. Owner: a forwarding. Thread: its shard. Freed by: unbindings_clear. */
struct unbindings {
    struct binding_set current;
    uint64_t version;          /* of the view that has these bindings */
    struct ring deleted;       /* a binding_set for each fence that is awaited, oldest first */
    struct binding_set routes; /* all these bindings together; empty if no fence is awaited */
    uint64_t last_fence;       /* The numbers begin at random, since the tap may have old fences. */
    uint64_t passed[FENCE_PRIORITIES];
};

/* Call this with each snapshot. Only a connection's first round takes `recorded`, the bindings in the history. */
void unbindings_recall(struct forwarding *forwarding, const struct binding_set *recorded);
/* Notes the bindings that were deleted since the last call. */
void unbindings_update(struct forwarding *forwarding);
/* In `routes`, this means that the tap may have messages from a time when only this broker had the queue. */
bool unbindings_lists_subscriber(const struct binding_set *set, struct str queue);
/* Adds the queues that a deleted binding leads to. */
void unbindings_route(struct forwarding *forwarding, const struct publication *publication,
                      struct route_result *out);
/* Returns the newest fence. Its properties are in `room`. */
struct parcel unbindings_make_fence(const struct unbindings *self, bool is_urgent,
                                    struct writer room);
void unbindings_pass_fence(struct unbindings *self, const struct content_props *fence);
void unbindings_clear(struct unbindings *self);

#endif
