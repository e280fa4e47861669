/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a queue of another node by its incarnation, which is all that a session knows of an open delivery's queue. */
#ifndef TOKKI_BROKER_FAR_NAMES_H
#define TOKKI_BROKER_FAR_NAMES_H

#include "base/id_map.h"
#include "core/catalog/catalog.h"

/* All 0: it is empty. Owner: who embeds it. Thread: one shard. Freed by: far_names_fini. */
struct far_names {
    struct id_map by_incarnation;
    uint32_t sweep_at; /* with so many names, those of deleted queues are freed */
};

void far_names_note(struct far_names *names, struct catalog *catalog, struct str vhost,
                    struct str queue, uint64_t incarnation);
/* Returns NULL if the queue was never noted, or is gone from this view of its vhost. */
const struct queue_record *far_names_find(const struct far_names *names,
                                          const struct vhost_view *view, uint64_t incarnation);
void far_names_fini(struct far_names *names);

#endif
