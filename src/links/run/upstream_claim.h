/* SPDX-License-Identifier: Apache-2.0 */
/* A *claim* records in the catalog which upstream queue the link of a federated exchange uses.
 *
 * The queue outlives the link's node and the cluster's name, and AMQP cannot list queues. With the claim, a link that starts on
 * any node finds the queue of a former cluster name, and a node resumes a cleanup that a stop has interrupted.
 *
 * A claim lets a link empty and delete that queue, so a copy of this cluster must not have the original's claims. A restore
 * and a standby leave them out, and a single node ignores those that were stored under another node name.
 * A claim has no URI, because it may outlast the upstream that has the password. */
#ifndef TOKKI_LINKS_RUN_UPSTREAM_CLAIM_H
#define TOKKI_LINKS_RUN_UPSTREAM_CLAIM_H

#include "links/run/exchange_link.h"

/* An id or an identity has this size as a text. */
#define UPSTREAM_CLAIM_ID_BYTES 17U

/* The texts are the catalog's, for this turn. Each has at most 255 bytes, except `places`. */
struct upstream_claim {
    uint64_t link_id;
    struct str vhost;
    struct str exchange;
    struct str upstream;
    struct str upstream_exchange;
    struct str cluster_name; /* The queue is named after it. */
    struct str former;   /* The queue of an earlier cluster name that is not empty yet, or "". */
    struct str places;   /* This table has an entry for each URI at which the link has run. */
    bool keeps_queue;    /* The link's resource-cleanup-mode is never. */
    bool is_of_original; /* This node may be a copy of the one that has stored the claim. */
};

/* Returns false if the global parameter is no claim. */
MUST_CHECK bool upstream_claim_read(const struct node *node, const struct setting *parameter,
                                    struct upstream_claim *out);
/* Returns false unless the link has a claim that this cluster has stored. */
MUST_CHECK bool upstream_claim_find(const struct node *node, uint64_t link_id,
                                    struct upstream_claim *out);
/* Returns whether the link has run at this URI. `cluster` then gets the name of the cluster there. */
MUST_CHECK bool upstream_claim_has_place(const struct upstream_claim *claim, struct str uri,
                                         struct str *cluster);
/* Returns whether the link has run in this vhost of an upstream that may be `cluster`. A name that is not known is "". */
bool upstream_claim_may_be_at(const struct upstream_claim *claim, struct str cluster,
                              struct str vhost);
/* Fills in what the claim knows of a queue that is all 0. */
void upstream_claim_recall(const struct upstream_claim *claim, struct upstream_queue *queue);

/* Brings the claim up to date, unless the link has never used its queue. A failure is not reported, so a running link calls
 * this again at each check. */
void upstream_claim_store(struct exchange_link *link);
void upstream_claim_drop(struct bridge_host *host, uint64_t link_id);

/* Returns the identity under which this cluster marks its upstream queues (upstream_mark.h), or "" if it has none yet. It lies
 * in `text`. A copy of a cluster has the original's id, so the identity is a random number that is stored like a claim. */
struct str upstream_claim_identity(const struct node *node, char text[UPSTREAM_CLAIM_ID_BYTES]);
/* Begins to store an identity, and returns true, unless the cluster has one or an older node. */
MUST_CHECK bool upstream_claim_create_identity(struct bridge_host *host);

#endif
