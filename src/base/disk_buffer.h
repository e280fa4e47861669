/* SPDX-License-Identifier: Apache-2.0 */
/* Memory for large transfers past the page cache. */
#ifndef TOKKI_BASE_DISK_BUFFER_H
#define TOKKI_BASE_DISK_BUFFER_H

#include <stddef.h>
#include <stdint.h>

/* Such a transfer has a segment for each page of its buffer. On a virtual disk, huge pages made large writes twice as fast,
 * and reads five times. So the buffer asks for them, which the kernel may ignore.
 * Owner: who embeds it. Freed by: disk_buffer_fini. */
struct disk_buffer {
    uint8_t *data; /* aligned to a page */
    void *mapping;
    size_t mapped_bytes;
};

/* The first `plain_bytes`, a multiple of 64 KiB, lie in ordinary pages. So small transfers keep no huge page resident. */
void disk_buffer_init(struct disk_buffer *buffer, size_t bytes, size_t plain_bytes);
/* One that is all 0 is fine. */
void disk_buffer_fini(struct disk_buffer *buffer);

#endif
