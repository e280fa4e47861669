/* SPDX-License-Identifier: Apache-2.0 */
/* A mapping of its own keeps the wish for huge pages away from the heap. */
#include "base/disk_buffer.h"

#include "base/bug.h"

#include <sys/mman.h>

#define HUGE_PAGE_BYTES ((size_t)2 * 1024 * 1024)

void disk_buffer_init(struct disk_buffer *buffer, size_t bytes, size_t plain_bytes)
{
    size_t plain = MIN(plain_bytes, bytes);
    size_t mapped = bytes + plain_bytes + HUGE_PAGE_BYTES;
    uint8_t *mapping =
        mmap(NULL, mapped, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    uint8_t *huge;

    BUG_ON(mapping == MAP_FAILED, "out of memory: %zu bytes", mapped);
    huge = mapping + plain_bytes;
    huge += -(uintptr_t)huge % HUGE_PAGE_BYTES;
    (void)madvise(huge, bytes - plain, MADV_HUGEPAGE);
    *buffer = (struct disk_buffer){huge - plain_bytes, mapping, mapped};
}

void disk_buffer_fini(struct disk_buffer *buffer)
{
    if (buffer->mapping)
        (void)munmap(buffer->mapping, buffer->mapped_bytes);
    *buffer = (struct disk_buffer){0};
}
