/* SPDX-License-Identifier: Apache-2.0 */
/* Import: many changes of the catalog, which a crash leaves done wholly or not at all. */
#ifndef TOKKI_BROKER_IMPORT_H
#define TOKKI_BROKER_IMPORT_H

#include "auth/login/identity.h"
#include "base/lines.h"
#include "broker/state/node.h"

/* An import of 50,000 queues takes many turns, so that clients are served meanwhile. This is how it
 * is whole after a crash all the same:
 *
 *     1. its commands are written down in the catalog, in pieces (SETTING_IMPORT); the last one
 *        says that it is the last
 *     2. piece by piece is applied and deleted, each in one turn
 *
 * A start that finds pieces and the last one among them goes on with step 2; without the last one
 * it deletes them. In the log the deletion of a piece stands behind what the piece made, and before
 * anything that a client did about it. So to apply a piece again, when its deletion was lost, makes
 * nothing that was deleted since. */

/* Arguments that a client sends in the largest frame are no longer. */
#define IMPORT_ARGUMENTS_MAX (512U * 1024)

/* What is to be made. Owner: who gathers it, on any thread. Freed by: import_free. All 0:
 * nothing. */
struct import {
    struct import_piece *pieces;
    uint32_t count;
    uint32_t capacity;
    bool awaits_queues; /* A later import brings the queues, so sharded exchanges get none yet. */
};

/* Add the making of something (borrowed); version and incarnation need not be set. They are applied
 * in this order. ERR_TOO_BIG: a name above 255 bytes, a setting above about 128 KiB, or arguments above IMPORT_ARGUMENTS_MAX. */
MUST_CHECK int import_add(struct import *import, struct catalog_command *command);
/* What follows is applied in a later turn, when all before it is in the catalog: a queue needs its vhost and policies. */
void import_end_turn(struct import *import);
void import_free(struct import *import);

/* Make it all (takes `import`), and wait until that is on the disk. Events name the user `by`; NULL: the
 * broker itself. What is there with other properties stays as it is; `left_out` gets another line about
 * each such thing (none when it returns -ETIMEDOUT). Any thread that is no shard. ERR_IN_USE: another import has not ended.
 * ERR_STOPPED: the node stops, and the next start goes on. -ETIMEDOUT: it goes on. */
MUST_CHECK int import_run(struct node *node, const struct identity *by, struct import *import,
                          struct lines *left_out);
/* Finish what a crash or a stop has interrupted, before anybody else changes anything. Errors:
 * those of import_run. */
MUST_CHECK int import_resume(struct node *node);

/* ---- for import.c: the form that is written down ---- */

/* The value of a SETTING_IMPORT: all 0 when there is no such piece. */
struct import_piece {
    uint8_t *commands; /* heap: each with its length before it */
    uint32_t bytes;
    uint32_t capacity;
};

/* A piece that is too large for one setting is written down in several, its parts. The first says how many there are.
 * It is applied with the bytes of all, and deleted first; the others alone hold no commands. */
uint32_t import_piece_count_parts(const struct import_piece *piece);
/* Fill `table`, which has room for SETTING_VALUE_MAX bytes, with what is written down. */
void import_piece_write(const struct import_piece *piece, uint32_t part, bool is_last,
                        struct writer *table);
/* The number of parts that begin with this setting, or 0; and the bytes of one part. */
uint32_t import_part_read_count(struct str table);
struct str import_part_read(struct str table);
/* The commands in it, for import_next_command; `*is_last` may be NULL. */
struct cursor import_piece_read(struct str table, bool *is_last);
struct catalog_command_scratch;
/* Borrows from the piece. False: there is none left, or (`commands->failed`) the next one cannot be
 * read. */
bool import_next_command(struct cursor *commands, struct catalog_command *out,
                         struct catalog_command_scratch *scratch);

#endif
