/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the hidden queue in which an exchange keeps its state, and the exchange of such a queue. */
#ifndef TOKKI_BROKER_HIDDEN_QUEUE_H
#define TOKKI_BROKER_HIDDEN_QUEUE_H

#include "core/catalog/catalog.h"

/* A delayed exchange keeps its messages in one (exchange/delayed.h). In a cluster, deduplication and recent-history
 * exchanges keep their memory in one (exchange/sharing.h). The name has the exchange's incarnation, so an exchange that is
 * declared anew has nothing of the old one. */

#define MEMORY_NAME_MAX 40U
/* This argument of a memory queue names its exchange. */
#define MEMORY_EXCHANGE_ARGUMENT "x-exchange"

/* Returns the name of the memory queue of the exchange with this incarnation, in `text`. */
struct str memory_queue_name(uint64_t incarnation, char text[MEMORY_NAME_MAX]);
/* Returns NULL if that exchange has none. */
const struct queue_record *memory_queue_of(const struct vhost_view *view, uint64_t incarnation);

/* Returns the exchange of the hidden queue with this name and these arguments, or NULL if that exchange is gone. */
const struct exchange *hidden_queue_exchange(const struct vhost_view *view, struct str name,
                                             struct str arguments);

#endif
