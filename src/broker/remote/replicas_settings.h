/* SPDX-License-Identifier: Apache-2.0 */
/* What the configuration says about replicated queues. */
#ifndef TOKKI_BROKER_REPLICAS_SETTINGS_H
#define TOKKI_BROKER_REPLICAS_SETTINGS_H

#include <stdint.h>

struct node;

/* Arguments and policies of a queue count more. */
struct replicas_settings {
    uint32_t initial_group_size; /* of a quorum queue */
    bool reconciles;             /* quorum queues grow by themselves ... */
    uint32_t target_group_size;  /* ... to so many members */
    uint32_t sync_batch;         /* struct replica_policy */
    uint64_t sync_bytes_per_s;   /* likewise */
    const char *placement_tag;   /* zones.h; NULL: none */
    uint32_t size_hint;          /* nodes that the cluster will have; 0: not known */
};
#define REPLICAS_SETTINGS_DEFAULT                                                                  \
    {                                                                                              \
        .initial_group_size = 3, .target_group_size = 1, .sync_batch = 4096                        \
    }

/* Before node_start. */
void replicas_configure(struct node *node, const struct replicas_settings *settings);

#endif
