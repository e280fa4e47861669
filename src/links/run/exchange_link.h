/* SPDX-License-Identifier: Apache-2.0 */
/* This is the state that the files of a federated exchange's link share. */
#ifndef TOKKI_LINKS_RUN_EXCHANGE_LINK_H
#define TOKKI_LINKS_RUN_EXCHANGE_LINK_H

#include "core/routing/hops.h"
#include "links/run/binding_mirror.h"
#include "links/run/upstream_queue.h"

/* Owner: see struct bridge. */
struct exchange_link {
    struct federation_link link;
    struct binding_mirror mirror;
    struct upstream_queue queue;
    struct hop_target here;
    char cluster_name[CLUSTER_NAME_MAX + 1];     /* of `here` */
    char upstream_cluster[CLUSTER_NAME_MAX + 1]; /* It is "" until the upstream has answered. */
    bool uses_fanout;       /* the upstream lacks the type x-federation-upstream */
    bool is_lock_forbidden; /* The link's user has no permission for the name `lock`. */
    uint64_t next_check_ms;
    /* The link waits for the cluster's identity until this time. It is 0 if the link does not wait. */
    uint64_t identity_due_ms;
    char collector[256];
    char old_collector[256];
    char lock[256];
};

static inline struct exchange_link *exchange_link_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct exchange_link, link.bridge);
}

#endif
