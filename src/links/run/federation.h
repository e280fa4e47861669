/* SPDX-License-Identifier: Apache-2.0 */
/* What the links of exchanges and of queues share. */
#ifndef TOKKI_LINKS_FEDERATION_H
#define TOKKI_LINKS_FEDERATION_H

#include "links/run/bridge.h"

/* First member of both kinds. */
struct federation_link {
    struct bridge bridge;
    struct str upstream_name; /* of the exchange or queue there */
    uint16_t prefetch;
    bool trusts_user_id;
};

/* `type` is "exchange" or "queue", here and below. Read the definition. */
void federation_prepare(struct federation_link *link, const char *type);
/* bridge_begin_rewrite, and begin `hop`, the message's new entry in x-received-from. */
MUST_CHECK bool federation_begin_hop(struct federation_link *link, const char *type,
                                     const struct parcel *parcel, struct writer *hop);
/* Returns whether the link must leave its queues at the upstream. */
bool federation_keeps_resources(const struct bridge_plan *plan);
/* Returns false only if both names are known, and differ. */
bool federation_may_be_same_cluster(struct str name, struct str other);
void federation_describe(const struct bridge *bridge, const char *type, struct writer *row);

#endif
