/* SPDX-License-Identifier: Apache-2.0 */
/* The damage in the files of a finished backup: where it is, and which of it is only a flipped bit. */
#ifndef TOKKI_BACKUP_DAMAGE_H
#define TOKKI_BACKUP_DAMAGE_H

#include "backup/directory.h"
#include "base/lines.h"
#include "base/ring.h"

/* All 0: there is none. Owner: who embeds it. Thread: one. Freed by: damage_fini. */
struct backup_damage {
    struct lines files;     /* a sentence for each damaged file */
    struct ring flips;      /* of struct flipped_bit */
    bool is_beyond_repair;  /* some bytes of the node's state are lost */
    bool lacks_definitions; /* some bytes of BACKUP_DEFINITIONS are lost */
};

static inline bool damage_is_found(const struct backup_damage *damage)
{
    return damage->files.count > 0;
}

/* Is this error of reading a backup's file its damage, and not a passing one? */
bool damage_is_error(int rc);

/* Reads all ranges of the manifest, and compares their checksums. Damage is no error. */
MUST_CHECK int damage_survey(const struct backup_directory *directory,
                             const struct manifest *manifest, struct backup_damage *out,
                             struct backup_failure *failure);
/* Corrects the flipped bits in `bytes` that were read at `offset` of the piece. */
void damage_correct(const struct backup_damage *damage, const struct backup_piece *piece,
                    uint8_t *data, size_t bytes, uint64_t offset);
void damage_fini(struct backup_damage *damage);

#endif
