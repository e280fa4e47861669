/* SPDX-License-Identifier: Apache-2.0 */
/* A request must not overtake the binding that its caller has made for the reply. */
#ifndef TOKKI_LINKS_RUN_FORWARDING_REQUESTS_H
#define TOKKI_LINKS_RUN_FORWARDING_REQUESTS_H

#include "links/run/forwarding.h"

/* One snapshot serves all requests that were in a queue before it. A zeroed backlog is empty.
 * Owner: the queue's shovel. */
struct request_backlog {
    uint64_t length; /* This many of the next deliveries were in the queue at `counted_ms`. */
    uint64_t counted_ms;
};

/* Call this with each count of the carrier's queue. `length` is 0 if the queue has other consumers. */
void requests_note_count(struct bridge *carrier, struct request_backlog *backlog, uint64_t length);
/* If a delivery of the other broker may ask for a reply, this gives it a gate that opens after the next snapshot. */
void requests_set_gate(struct bridge *carrier, struct request_backlog *backlog,
                       struct parcel *parcel);
/* Opens these gates when the outbox has the bindings of a snapshot. */
void requests_release(const struct forwarding *forwarding);
/* Returns true while the carrier must send nothing to the other broker, because no reply could come back. */
bool requests_must_stay(const struct bridge *carrier);

#endif
