/* SPDX-License-Identifier: Apache-2.0 */
/* The file is | directory id:64 | sequence:64 | CRC:32 |. It has the id, because a reset by an older program leaves it behind. */
#include "storage/log/newest_batch.h"

#include "base/cursor.h"
#include "storage/log/newest.h"

#define FILE_NAME NEWEST_PREFIX "batch"
#define COVERED_BYTES 16U
#define FILE_BYTES 20U

void newest_batch_read(struct log *log)
{
    uint8_t bytes[FILE_BYTES];
    struct disk_file *file;
    size_t got = 0;

    if (disk_open(log->disk, FILE_NAME, DISK_READ_ONLY, &file) != 0)
        return;
    if (disk_read(file, bytes, sizeof bytes, 0, &got) == 0 && got == sizeof bytes &&
        load_u32(bytes + COVERED_BYTES) == format_crc(UINT32_MAX, bytes, COVERED_BYTES) &&
        load_u64(bytes) == log->directory_id)
        log->newest_batch.sequence = load_u64(bytes + 8);
    disk_close(file);
}

/* After an upgrade the volume may have its last inodes, and checkpoints need two to take turns. They have them if the file that
 * names the newest one exists (newest_lend_file). */
static bool may_take_inode(const struct log *log)
{
    return log->is_new || log->noted_checkpoint != 0;
}

int newest_batch_open(struct log *log)
{
    struct newest_batch *newest = &log->newest_batch;
    bool may_create = newest->sequence != 0 || may_take_inode(log);

    if (newest->sequence > log->position.sequence) {
        int rc = disk_unlink(log->disk, FILE_NAME);

        if (rc == 0)
            rc = disk_sync_dir(log->disk);
        if (rc != 0)
            return rc;
        newest->sequence = 0;
    }
    if (!newest->file && log->settings.is_threaded && !log->room.is_transient &&
        disk_open(log->disk, FILE_NAME, may_create ? DISK_CREATE : 0, &newest->file) != 0)
        newest->file = NULL;
    return 0;
}

/* A failed write leaves the old number, which is still true, or a wrong checksum. The next batch tries again. A seal holds
 * nothing, so it may be missing. */
void newest_batch_note(struct log *log)
{
    struct newest_batch *newest = &log->newest_batch;
    uint8_t bytes[FILE_BYTES];

    if (!newest->file)
        return;
    store_u64(bytes, log->directory_id);
    store_u64(bytes + 8, log->position.sequence - (log->is_sealed ? 1U : 0U));
    store_u32(bytes + COVERED_BYTES, format_crc(UINT32_MAX, bytes, COVERED_BYTES));
    (void)!disk_write(newest->file, bytes, sizeof bytes, 0);
}
