/* SPDX-License-Identifier: Apache-2.0 */
/* Hops: where a federated message or binding has been, as RabbitMQ's federation writes it down. */
#ifndef TOKKI_CORE_ROUTING_HOPS_H
#define TOKKI_CORE_ROUTING_HOPS_H

#include "base/str.h"

/* A header of messages and an argument of bindings: an array with a table for each hop, the latest first. */
#define HOPS_OF_MESSAGE "x-received-from"
#define HOPS_OF_BINDING "x-bound-from"

struct hop_target {
    struct str cluster;
    struct str vhost;
    int64_t max_hops;
};

/* Does the array `name` of `table` have fewer than `max_hops` entries, and none of the target's vhost? */
bool hops_allow(struct str table, struct str name, const struct hop_target *target);

#endif
