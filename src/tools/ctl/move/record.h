/* SPDX-License-Identifier: Apache-2.0 */
/* The record of a move tells later runs what earlier ones have copied. Our cluster stores it, in both directions. */
#ifndef TOKKI_TOOLS_CTL_MOVE_RECORD_H
#define TOKKI_TOOLS_CTL_MOVE_RECORD_H

#include "base/attr.h"

#include <jansson.h>

struct move;

/* Owner: the command. Freed by: record_fini. A zeroed struct reads as an empty record. */
struct move_record {
    json_t *pages; /* of both commands; each is a global parameter */
    json_t *page_of_key;
    json_t *opposite; /* These are the other command's entries, by their keys. */
    json_t *last_page_of_vhost;
};

/* These three return the exit code, and print their errors. */
MUST_CHECK int record_load(struct move *move);
MUST_CHECK int record_save(struct move *move);
/* What the other command has recorded is no longer true once messages move in this direction. */
MUST_CHECK int record_delete_opposite(struct move *move);
void record_fini(struct move_record *record);

/* `vhost` is "" for what belongs to no vhost. The result is borrowed, or NULL. */
const json_t *record_get(const struct move *move, const char *kind, const char *vhost,
                         const char *name);
/* This is record_get for what the other command has recorded. */
const json_t *record_get_opposite(const struct move *move, const char *kind, const char *vhost,
                                  const char *name);
/* Takes `value`, which must stay below 70 KB, and about as large as the one that it replaces. */
void record_set(struct move *move, const char *kind, const char *vhost, const char *name,
                json_t *value);
/* Returns an object with a list for each vhost, which has this member of all values. The caller owns it. */
json_t *record_collect(const struct move *move, const char *member);

#endif
