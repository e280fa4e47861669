/* SPDX-License-Identifier: Apache-2.0 */
/* The state that the files of ephemeral.h share. */
#ifndef TOKKI_BROKER_EPHEMERAL_INTERNAL_H
#define TOKKI_BROKER_EPHEMERAL_INTERNAL_H

#include "base/id_map.h"
#include "base/ring.h"
#include "broker/metadata/ephemeral.h"
#include "broker/state/service.h"

/* Owner: the node. Thread: the catalog shard's, except `acknowledged`. Freed by: ephemeral_node_free. */
struct ephemeral {
    _Atomic uint64_t acknowledged; /* ephemeral_set_acknowledged */

    /* Queues of this node (ephemeral.c). */
    uint64_t declared;
    uint64_t number;  /* of the last change */
    uint64_t overdue; /* the last change that some node did not acknowledge in time */
    uint64_t last_bind;
    uint64_t answered; /* the last change that was answered because all nodes had it */
    struct ephemeral_changes untold;
    struct ring answers;      /* operations that wait for the other nodes, oldest first */
    struct timer timer;       /* for the first of them */
    struct ring set_requests; /* struct ephemeral_batch * */

    /* Queues of other nodes (ephemeral_learn.c). */
    struct ring batches; /* struct ephemeral_batch *, in the order in which they came */
    bool has_more;       /* the turn's time was used up */
    struct id_map deleted
        [2]; /* incarnations that agreed commands have deleted: the newer ones, and the older */
    uint64_t deleted_since_ms; /* when the newer ones began */
};

static inline struct ephemeral *ephemeral_of(const struct node *node)
{
    return node->services[SERVICE_EPHEMERAL];
}

/* The command that removes what is ephemeral of one queue. It borrows `id`. */
struct catalog_command ephemeral_removal(const struct vhost *vhost,
                                         const struct catalog_queue_id *id);

/* Calls `visit` for each queue of the working catalog that `home` has declared as an ephemeral one. */
typedef void ephemeral_visitor(void *context, const struct vhost *vhost,
                               const struct queue_record *queue);
void ephemeral_visit(const struct node *node, uint32_t home, ephemeral_visitor *visit,
                     void *context);

/* The cluster has agreed on this deletion. */
void ephemeral_remember_deletion(struct node *node, const struct catalog_queues_delete *deletion);
void ephemeral_apply_batches(struct broker_shard *here);

#endif
