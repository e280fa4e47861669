/* SPDX-License-Identifier: Apache-2.0 */
/* A range is long, so greater damage may pass for one flipped bit (storage/format/one_bit.h). Whoever uses a damaged backup
 * therefore reads its messages, which have checksums of their own. */
#include "backup/damage.h"

#include "backup/copy.h"
#include "base/err.h"
#include "base/mem.h"
#include "storage/format/one_bit.h"

#include <errno.h>

struct flipped_bit {
    const struct backup_piece *piece;
    uint64_t bit; /* of its file */
};

bool damage_is_error(int rc)
{
    return rc == ERR_CORRUPT || rc == -ENOENT || rc == -EIO;
}

/* ERR_CORRUPT: more than one bit is wrong. */
static int survey_range(struct copier *copier, const struct copy_end *from,
                        const struct backup_piece *piece, const struct backup_range *range,
                        struct backup_damage *damage, struct backup_failure *failure)
{
    struct backup_range found = {.offset = range->offset, .crc = RANGE_CRC_SEED};
    int rc = copy_more(copier, from, NULL, &found, range->bytes, failure);
    uint64_t bit;

    if (rc != 0 || found.crc == range->crc)
        return rc;
    bit = bit_locate(CRC_CASTAGNOLI, found.crc ^ range->crc, range->bytes);
    if (bit == NO_BIT)
        return backup_fail(failure, ERR_CORRUPT,
                           "'%s/%s' is damaged between the offsets %llu and %llu", from->directory,
                           from->name, (unsigned long long)range->offset,
                           (unsigned long long)range_end(range));
    bit += 8 * range->offset;
    *RING_PUSH(&damage->flips, struct flipped_bit) = (struct flipped_bit){piece, bit};
    lines_add(&damage->files, "'%s/%s' is damaged at offset %llu, where a restore corrects one bit",
              from->directory, from->name, (unsigned long long)(bit / 8));
    return 0;
}

static int survey_piece(struct copier *copier, const struct backup_directory *directory,
                        const struct backup_piece *piece, struct backup_damage *damage,
                        struct backup_failure *failure)
{
    struct copy_end from = {NULL, directory->path, piece->file};
    int rc = copy_open(&from, directory->disk, DISK_READ_ONLY | DISK_PRIVATE, failure);
    bool is_lacking = damage_is_error(rc);

    for (size_t i = 0; from.file && i < piece->ranges.count && (rc == 0 || damage_is_error(rc));
         i++) {
        rc = survey_range(copier, &from, piece, &piece->ranges.all[i], damage, failure);
        is_lacking |= rc != 0;
    }
    disk_close(from.file);
    if (rc != 0 && !damage_is_error(rc))
        return rc;
    if (is_lacking)
        lines_add(&damage->files, "%s", failure->text);
    if (strcmp(piece->name, BACKUP_DEFINITIONS) == 0)
        damage->lacks_definitions = is_lacking;
    else if (!piece_is_copy(piece))
        damage->is_beyond_repair |= is_lacking;
    return 0;
}

int damage_survey(const struct backup_directory *directory, const struct manifest *manifest,
                  struct backup_damage *out, struct backup_failure *failure)
{
    struct backup_progress progress = {0};
    struct copier copier;
    int rc = 0;

    if (manifest->was_damaged)
        lines_add(&out->files,
                  "'%s/manifest.%llu' is damaged or missing, but its contents are known",
                  directory->path, (unsigned long long)manifest->generation);
    if (manifest->has_damaged_copy)
        lines_add(&out->files, "'%s/manifest-copy.%llu' is damaged, but its contents are known",
                  directory->path, (unsigned long long)manifest->generation);
    copier_init(&copier, 0, &progress);
    for (size_t i = 0; i < manifest->count && rc == 0; i++)
        rc = survey_piece(&copier, directory, &manifest->pieces[i], out, failure);
    copier_fini(&copier);
    return rc;
}

void damage_correct(const struct backup_damage *damage, const struct backup_piece *piece,
                    uint8_t *data, size_t bytes, uint64_t offset)
{
    for (uint32_t i = 0; i < damage->flips.count; i++) {
        const struct flipped_bit *flip = RING_AT(&damage->flips, struct flipped_bit, i);

        if (flip->piece == piece && flip->bit / 8 >= offset && flip->bit / 8 - offset < bytes)
            bit_flip(data, flip->bit - 8 * offset);
    }
}

void damage_fini(struct backup_damage *damage)
{
    lines_fini(&damage->files);
    mem_free(damage->flips.items);
    *damage = (struct backup_damage){0};
}
