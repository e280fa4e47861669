/* SPDX-License-Identifier: Apache-2.0 */
/* Reserve files are used by renaming them, and used files come back in the same way. Deleting one to make room would hand
 * its blocks to whoever fills the disk, and a rename needs no inode either.
 *
 * Nothing is synced here. A reserve file means nothing by its content, and a start takes the files as it finds them. */
#include "storage/log/reserve.h"

#include "storage/format/format.h"

#include <errno.h>
#include <stdio.h>

/* The largest batch fits twice. */
#define WRITER_FILE_BYTES (8ULL * 1024 * 1024)

/* In the order of their importance, which decides on a volume that is too small for all of them. */
static const enum reserve_use uses[RESERVE_FILES] = {
    RESERVE_FORMAT, RESERVE_CHECKPOINT, RESERVE_CHECKPOINT, RESERVE_WRITER,
    RESERVE_WRITER, RESERVE_COLD,       RESERVE_WRITER,
};

/* The index of no file. */
#define NO_FILE RESERVE_FILES

static void file_name(uint32_t index, char name[DISK_NAME_MAX])
{
    (void)snprintf(name, DISK_NAME_MAX, "reserve-%u", index);
}

static bool is_segment(uint32_t index)
{
    return uses[index] == RESERVE_WRITER || uses[index] == RESERVE_COLD;
}

static int measure(struct disk *disk, const char *name, uint64_t *bytes)
{
    struct disk_file *file = NULL;
    int rc = disk_open(disk, name, 0, &file);

    if (rc == 0)
        rc = disk_size(file, bytes);
    disk_close(file);
    return rc;
}

/* ---- life ---- */

void reserve_init(struct reserve *reserve, struct disk *disk, uint64_t segment_bytes)
{
    *reserve = (struct reserve){
        .disk = disk,
        .segment_bytes = segment_bytes,
        .checkpoint_step_bytes = MIN(segment_bytes, WRITER_FILE_BYTES) / 2,
    };
    pthread_mutex_init(&reserve->mutex, NULL);
}

void reserve_fini(struct reserve *reserve)
{
    pthread_mutex_destroy(&reserve->mutex);
}

uint64_t reserve_usual_bytes(const struct reserve *reserve, enum reserve_use use)
{
    switch (use) {
    case RESERVE_FORMAT:
        return FORMAT_BLOCK;
    case RESERVE_CHECKPOINT:
        return reserve->checkpoint_step_bytes;
    case RESERVE_WRITER:
        return MIN(reserve->segment_bytes, WRITER_FILE_BYTES);
    case RESERVE_COLD:
        break;
    }
    return reserve->segment_bytes;
}

/* A copy of the data directory may have sparse files, which have their size but hold no room. */
static void fill_holes(struct disk *disk, const char *name, uint64_t bytes)
{
    struct disk_file *file = NULL;

    if (bytes > 0 && disk_open(disk, name, 0, &file) == 0)
        (void)!disk_reserve(file, bytes);
    disk_close(file);
}

void reserve_plan(struct reserve *reserve, uint64_t budget_bytes, bool has_checkpoints)
{
    char name[DISK_NAME_MAX];

    (void)!disk_unlink(reserve->disk, SEGMENT_NEW); /* a crash may have left it */
    for (uint32_t i = 0; i < RESERVE_FILES; i++) {
        struct reserve_file *file = &reserve->files[i];
        uint64_t bytes = reserve_usual_bytes(reserve, uses[i]);
        uint64_t found_bytes = 0;

        file_name(i, name);
        if (bytes > budget_bytes || (!has_checkpoints && !is_segment(i))) {
            (void)!disk_unlink(reserve->disk, name);
            continue;
        }
        budget_bytes -= bytes;
        if (measure(reserve->disk, name, &found_bytes) != 0)
            found_bytes = 0;
        fill_holes(reserve->disk, name, found_bytes);
        file->bytes = found_bytes;
        /* Until a checkpoint is written, the earlier process knows best how large one is. */
        file->wanted_bytes = uses[i] == RESERVE_CHECKPOINT ? MAX(bytes, found_bytes) : bytes;
    }
}

/* ---- filling ---- */

void reserve_note_checkpoint(struct reserve *reserve, uint64_t bytes)
{
    uint64_t step = reserve->checkpoint_step_bytes;

    pthread_mutex_lock(&reserve->mutex);
    for (uint32_t i = 0; i < RESERVE_FILES; i++)
        if (uses[i] == RESERVE_CHECKPOINT && reserve->files[i].wanted_bytes != 0)
            reserve->files[i].wanted_bytes = (2 * bytes / step + 1) * step;
    pthread_mutex_unlock(&reserve->mutex);
}

/* The file may have been a segment a moment ago. A start would refuse it if it found it cut short under that name. */
static int shorten(struct reserve *reserve, struct disk_file *file, uint64_t bytes)
{
    int rc = disk_sync_dir(reserve->disk);

    return rc == 0 ? disk_truncate(file, bytes) : rc;
}

static int resize(struct reserve *reserve, uint32_t index)
{
    struct reserve_file *file = &reserve->files[index];
    struct disk_file *opened;
    uint64_t found_bytes = file->bytes;
    char name[DISK_NAME_MAX];
    int rc;

    file_name(index, name);
    rc = disk_open(reserve->disk, name, DISK_CREATE, &opened);
    if (rc != 0)
        return rc;
    rc = disk_size(opened, &found_bytes);
    file->bytes = found_bytes;
    if (rc == 0 && file->bytes > file->wanted_bytes)
        rc = shorten(reserve, opened, file->wanted_bytes);
    else if (rc == 0 && (rc = disk_reserve(opened, file->wanted_bytes)) != 0)
        (void)!disk_truncate(opened, file->bytes); /* ext4 keeps what it found room for */
    if (rc == 0)
        file->bytes = file->wanted_bytes;
    disk_close(opened);
    return rc;
}

int reserve_fill(struct reserve *reserve, bool may_compact)
{
    int rc = 0;

    /* The mutex is taken for one file at a time, since the writer may wait for it. */
    for (uint32_t i = 0; i < RESERVE_FILES; i++) {
        const struct reserve_file *file = &reserve->files[i];
        int own_rc = 0;

        pthread_mutex_lock(&reserve->mutex);
        if (file->bytes != file->wanted_bytes && (may_compact || uses[i] != RESERVE_COLD))
            own_rc = resize(reserve, i);
        pthread_mutex_unlock(&reserve->mutex);
        rc = rc != 0 ? rc : own_rc;
    }
    return rc;
}

/* ---- taking ---- */

/* A segment must have its exact size. Any file is better for a checkpoint than none. */
static uint64_t usable_bytes(const struct reserve *reserve, uint32_t index)
{
    const struct reserve_file *file = &reserve->files[index];

    return !is_segment(index) || file->bytes == file->wanted_bytes ? file->bytes : 0;
}

uint32_t reserve_count(const struct reserve *reserve, enum reserve_use use)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < RESERVE_FILES; i++)
        count += uses[i] == use && usable_bytes(reserve, i) > 0;
    return count;
}

static uint32_t find_largest(const struct reserve *reserve, enum reserve_use use)
{
    uint32_t found = NO_FILE;
    uint64_t largest = 0;

    for (uint32_t i = 0; i < RESERVE_FILES; i++) {
        if (uses[i] == use && usable_bytes(reserve, i) > largest) {
            found = i;
            largest = usable_bytes(reserve, i);
        }
    }
    return found;
}

uint64_t reserve_take(struct reserve *reserve, enum reserve_use use, const char *name)
{
    char from[DISK_NAME_MAX];
    uint64_t bytes = 0;
    uint32_t index;

    pthread_mutex_lock(&reserve->mutex);
    index = find_largest(reserve, use);
    if (index != NO_FILE) {
        int rc;

        file_name(index, from);
        rc = disk_rename(reserve->disk, from, name);
        if (rc == 0)
            bytes = reserve->files[index].bytes;
        if (rc == 0 || rc == -ENOENT)
            reserve->files[index].bytes = 0;
    }
    pthread_mutex_unlock(&reserve->mutex);
    return bytes;
}

/* A file that has found no blocks counts as missing, and has an inode all the same. */
bool reserve_lend_file(struct reserve *reserve, const char *name)
{
    char from[DISK_NAME_MAX];
    bool is_lent = false;

    pthread_mutex_lock(&reserve->mutex);
    for (uint32_t i = 0; i < RESERVE_FILES && !is_lent; i++) {
        file_name(i, from);
        is_lent = disk_rename(reserve->disk, from, name) == 0;
        if (is_lent)
            reserve->files[i].bytes = 0;
    }
    pthread_mutex_unlock(&reserve->mutex);
    return is_lent;
}

bool reserve_release(struct reserve *reserve, uint32_t kept)
{
    char name[DISK_NAME_MAX];
    uint32_t last = NO_FILE;
    uint32_t count = 0;

    pthread_mutex_lock(&reserve->mutex);
    for (uint32_t i = 0; i < RESERVE_FILES; i++) {
        if (is_segment(i) && reserve->files[i].bytes > 0) {
            last = i;
            count++;
        }
    }
    if (count > kept) {
        file_name(last, name);
        (void)!disk_unlink(reserve->disk, name);
        reserve->files[last].bytes = 0;
    }
    pthread_mutex_unlock(&reserve->mutex);
    return count > kept;
}

/* ---- giving back ---- */

/* Puts the file `name` in the place of a missing or smaller one. */
static bool adopt(struct reserve *reserve, enum reserve_use use, const char *name)
{
    char to[DISK_NAME_MAX];
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < RESERVE_FILES; i++) {
        struct reserve_file *file = &reserve->files[i];

        if (uses[i] != use || file->bytes >= file->wanted_bytes)
            continue;
        if (bytes == 0 && measure(reserve->disk, name, &bytes) != 0)
            return false;
        if (bytes <= file->bytes || (is_segment(i) && bytes < file->wanted_bytes))
            continue;
        file_name(i, to);
        if (disk_rename(reserve->disk, name, to) != 0)
            return false;
        file->bytes = bytes;
        if (bytes > file->wanted_bytes)
            (void)!resize(reserve, i); /* reserve_fill tries again */
        return true;
    }
    return false;
}

bool reserve_offer_segment(struct reserve *reserve, const char *name)
{
    bool is_taken;

    /* Only a whole segment restores the file for compaction, so that comes first unless the writer has nothing left. */
    pthread_mutex_lock(&reserve->mutex);
    is_taken =
        (find_largest(reserve, RESERVE_WRITER) != NO_FILE && adopt(reserve, RESERVE_COLD, name)) ||
        adopt(reserve, RESERVE_WRITER, name);
    pthread_mutex_unlock(&reserve->mutex);
    return is_taken;
}

bool reserve_offer_checkpoint(struct reserve *reserve, const char *name)
{
    bool is_taken;

    pthread_mutex_lock(&reserve->mutex);
    is_taken = adopt(reserve, RESERVE_CHECKPOINT, name);
    pthread_mutex_unlock(&reserve->mutex);
    return is_taken;
}
