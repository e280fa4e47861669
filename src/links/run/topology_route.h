/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the queues to which the other broker of a migration routes a message. */
#ifndef TOKKI_LINKS_RUN_TOPOLOGY_ROUTE_H
#define TOKKI_LINKS_RUN_TOPOLOGY_ROUTE_H

#include "broker/policy/policy.h"
#include "core/routing/view.h"
#include "links/run/topology.h"

/* Both brokers have the same definitions, so the types and alternates of exchanges come from this broker. */
struct topology_question {
    const struct vhost_view *view;
    struct policy_cache *policies;
    struct str exchange;
    struct route_input input;
    /* An exchange that matches nothing may have an alternate that only the other broker knows. */
    bool doubts_dead_ends;
};

struct topology_target {
    struct str name; /* borrowed from the topology */
    bool
        is_certain; /* False: the route is a choice of the other broker, as with a hashing exchange. */
};

/* A zeroed list is empty. Freed by: mem_free(all). */
struct topology_targets {
    struct topology_target *all;
    uint32_t count;
    uint32_t capacity;
};

const struct topology_target *topology_targets_find(const struct topology_targets *targets,
                                                    struct str name);

/* Appends the queues to `out`, once for each binding that matches. */
void topology_route(const struct topology *topology, const struct topology_question *question,
                    struct topology_targets *out);

#endif
