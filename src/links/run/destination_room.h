/* SPDX-License-Identifier: Apache-2.0 */
/* A full queue with reject-publish-dlx dead-letters each attempt, so a migration sends it only what it has room for. */
#ifndef TOKKI_LINKS_RUN_DESTINATION_ROOM_H
#define TOKKI_LINKS_RUN_DESTINATION_ROOM_H

#include "links/run/mover.h"

/* Returns the max-length of such a destination, or 0 for any other. `local` describes our queue, and `remote` is the
 * shovel's table "remote-limits". */
uint64_t destination_room_limit(const struct queue_effective *local, struct str remote,
                                bool is_source_local);
/* Call this for each new destination. */
void destination_room_reset(struct mover *mover);
/* Returns true if the caller must count the destination, and then call destination_room_counted. */
bool destination_room_begin_count(struct mover *mover);
void destination_room_counted(struct mover *mover, uint64_t limit, uint64_t length);

#endif
