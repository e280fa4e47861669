/* SPDX-License-Identifier: Apache-2.0 */
/* Many reads past the page cache, which are with the drive at the same time. */
#ifndef TOKKI_STORAGE_PARALLEL_READ_H
#define TOKKI_STORAGE_PARALLEL_READ_H

#include "storage/disk/disk.h"

#include <linux/aio_abi.h>
#include <pthread.h>

/* Owner: a disk. Thread: any; callers take turns. */
struct parallel_reader {
    pthread_mutex_t mutex;
    aio_context_t
        context;   /* It is 0 until the first read, since ending one takes many milliseconds. */
    uint32_t unit; /* Reads begin and end at multiples of this. */
    bool is_unavailable;
};

void parallel_reader_init(struct parallel_reader *reader);
void parallel_reader_fini(struct parallel_reader *reader);
/* This is disk_read_many for a descriptor with O_DIRECT. */
void parallel_read(struct parallel_reader *reader, int fd, struct disk_extent *extents,
                   size_t count);

#endif
