/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of messages that have reached the tap by a BCC key. No broker delivers those keys, so they cannot be routed. */
#ifndef TOKKI_LINKS_RUN_TAP_STRAYS_H
#define TOKKI_LINKS_RUN_TAP_STRAYS_H

#include "links/run/topology.h"

struct forwarding;
struct publication;

/* A zeroed one is empty. Owner: a forwarding. Thread: its shard. Freed by: tap_strays_clear. */
struct tap_strays {
    struct binding_set unbound; /* The tap may still have messages of these bindings. */
    uint64_t round;
    uint64_t tested_bindings; /* in that round */
};

void tap_strays_note_unbind(struct tap_strays *self, const struct topology_binding *binding);
/* Call this for a message of the tap that no subscriber gets. */
void tap_strays_check(struct forwarding *forwarding, const struct publication *publication);
void tap_strays_clear(struct tap_strays *self);

#endif
