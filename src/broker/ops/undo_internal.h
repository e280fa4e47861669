/* SPDX-License-Identifier: Apache-2.0 */
/* What undo.c and undo_window.c share. */
#ifndef TOKKI_BROKER_UNDO_INTERNAL_H
#define TOKKI_BROKER_UNDO_INTERNAL_H

#include "broker/state/node.h"
#include "broker/state/service.h"

/* Owner: the node. Thread: any. */
struct undo_service {
    _Atomic uint32_t halvings;    /* how often the undo window was halved for lack of room */
    _Atomic uint32_t kept_queues; /* deleted queues that can be brought back */
};

static inline struct undo_service *undo_of(const struct node *node)
{
    return node->services[SERVICE_UNDO];
}

#endif
