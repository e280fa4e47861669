/* SPDX-License-Identifier: Apache-2.0 */
/* Carries the stored offsets of a stream's consumers over to its copy, in which the same messages have other offsets. */
#ifndef TOKKI_TOOLS_CTL_MOVE_OFFSETS_H
#define TOKKI_TOOLS_CTL_MOVE_OFFSETS_H

#include "tools/ctl/move/move.h"

/* Says why no stored offset can move between these brokers, or returns NULL. */
const char *offsets_obstacle(const struct move *move);
/* Returns the offsets that are stored for a stream of the source, by consumer. The caller owns them. NULL: as for side_call. */
json_t *offsets_read(struct move *move, const json_t *stream);
/* Waits until the copy has the messages of those offsets, and stores their new offsets. An offset at the target is never lowered,
 * because its consumer may work there already. It prints what it has done, and returns the exit code. */
MUST_CHECK int offsets_copy(struct move *move, const json_t *stream);

#endif
