/* SPDX-License-Identifier: Apache-2.0 */
/* The shovel that migrates one queue or stream between this broker and another one. */
#ifndef TOKKI_LINKS_RUN_QUEUE_MOVE_H
#define TOKKI_LINKS_RUN_QUEUE_MOVE_H

#include "links/run/bridge.h"

extern const struct bridge_kind queue_move_kind;

/* Returns true if the last consumers that a followed queue's shovel has counted were all at this broker. */
bool queue_move_is_consumed_here(const struct bridge *bridge);

#endif
