/* SPDX-License-Identifier: Apache-2.0 */
/* The rule by which a blank node joins, waits or starts a cluster, so that exactly one cluster forms. */
#ifndef TOKKI_CLUSTER_DISCOVERY_NEXT_STEP_H
#define TOKKI_CLUSTER_DISCOVERY_NEXT_STEP_H

#include <stdint.h>

/* What a discovered node has answered. */
enum sighting {
    SIGHTING_SILENT,
    SIGHTING_SELF,
    SIGHTING_BLANK,         /* it has no data and looks for a cluster, too */
    SIGHTING_BLANK_WITNESS, /* likewise, and it never starts one; this may be the node itself */
    SIGHTING_BUSY,          /* it does not run, but has data or is about to start a cluster */
    SIGHTING_SINGLE,        /* it runs alone */
    SIGHTING_MEMBER,        /* it runs in a cluster */
};

struct next_step {
    enum { NEXT_WAIT, NEXT_JOIN, NEXT_BEGIN } action;
    uint32_t node;      /* to join, or to wait for; `count`: none in particular */
    const char *reason; /* for waiting */
};

/* `seen` is in the order of discovery_list. `is_overdue`: silent nodes have had their time.
 *
 * Only the first of the list begins. Lists from a registry grow, so two nodes may each have been first at some time. A node therefore
 * acts on NEXT_BEGIN only if it gets it a second time, from a new list, while it answers as SIGHTING_BUSY: of two such nodes at
 * least one sees the other. */
struct next_step next_step_of(const enum sighting *seen, uint32_t count, uint32_t size_hint,
                              bool is_overdue);

#endif
