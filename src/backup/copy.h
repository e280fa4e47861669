/* SPDX-License-Identifier: Apache-2.0 */
/* Ranges of files are read, summed and written, at a limited rate. */
#ifndef TOKKI_BACKUP_COPY_H
#define TOKKI_BACKUP_COPY_H

#include "backup/manifest.h"
#include "base/disk_buffer.h"

/* What other threads see of a copier, and how they stop it. */
struct backup_progress {
    _Atomic uint64_t total_bytes;    /* 0: not known yet */
    _Atomic uint64_t done_bytes;     /* of those: copied, or there already */
    _Atomic uint64_t written_bytes;  /* copied */
    _Atomic uint64_t damaged_queues; /* whose messages the node's own disk has damaged */
    _Atomic bool must_stop;
};

/* An open file, and what errors call it. */
struct copy_end {
    struct disk_file *file;
    const char *directory;
    const char *name;
};

/* Owner: who embeds it. Thread: one. Freed by: copier_fini. */
struct copier {
    struct backup_progress *progress;
    uint64_t rate; /* bytes that are read in a second; 0: no limit */
    uint64_t due_ns;
    struct disk_buffer memory;
    uint8_t *buffers[2]; /* in it; one is read into while the other is written */
    size_t step_bytes;
    struct copy_end unsynced;       /* copy_put_away; without a file: there is none */
    const _Atomic uint32_t *alarms; /* of the node whose files it reads, or NULL ... */
    uint32_t ending_alarms;         /* ... and those that make it fail with -ENOSPC */
};

void copier_init(struct copier *copier, uint64_t rate, struct backup_progress *progress);
void copier_fini(struct copier *copier);

/* Waits until the rate allows the next read, and counts its `bytes`. False: it must stop. */
bool copier_wait_for_turn(struct copier *copier, size_t bytes);

/* Opens `end->name` on `disk`. */
MUST_CHECK int copy_open(struct copy_end *end, struct disk *disk, unsigned flags,
                         struct backup_failure *failure);
/* If `rc` is 0 it syncs the file. It closes it in any case. Returns the first error. */
MUST_CHECK int copy_finish(struct copy_end *end, int rc, struct backup_failure *failure);
/* The same for the file of the previous call. `end` takes its place, so its texts must stay. After the last file, call it
 * with NULL. */
MUST_CHECK int copy_put_away(struct copier *copier, const struct copy_end *end, int rc,
                             struct backup_failure *failure);

/* Reads `bytes` at the end of `range`, which grows by them, with its checksum. Writes them to the same place of `to`,
 * unless that is NULL. ERR_CORRUPT: `from` ends too early. ERR_STOPPED: it was told to stop. Else -errno. */
MUST_CHECK int copy_more(struct copier *copier, const struct copy_end *from,
                         const struct copy_end *to, struct backup_range *range, uint64_t bytes,
                         struct backup_failure *failure);

/* Reads `range` into `data`, and sets its checksum. The errors are the same. */
MUST_CHECK int copy_to_memory(struct copier *copier, const struct copy_end *from,
                              struct backup_range *range, uint8_t *data,
                              struct backup_failure *failure);

/* Like copy_more, for all ranges of a piece. ERR_CORRUPT also: one has not its checksum. */
MUST_CHECK int copy_checked(struct copier *copier, const struct copy_end *from,
                            const struct copy_end *to, const struct backup_ranges *ranges,
                            struct backup_failure *failure);

#endif
