/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the shovel with which import-from or export-to moves a queue. */
#ifndef TOKKI_BROKER_STATE_MOVED_QUEUE_H
#define TOKKI_BROKER_STATE_MOVED_QUEUE_H

#include "base/arena.h"

struct setting;
struct vhost_view;

/* Returns the name that `command` gives to the queue's shovel. */
struct str moved_queue_shovel_name(struct arena *arena, const char *command, struct str queue);
/* Returns the parameter of the shovel that moves the queue, or NULL. Such a queue must not expire, because its
 * consumers may be at the other broker. Thread: any that may read the view. */
const struct setting *moved_queue_find_shovel(const struct vhost_view *view, struct str queue);

#endif
