/* SPDX-License-Identifier: Apache-2.0 */
/* The bounds follow the memory watermark, because its alarm blocks the publishers of all vhosts. */
#include "broker/limits/share_overhead.h"

#define WATERMARK_PART 16U
/* Operators set a lower watermark, usually 0, to stop all publishers. It then says nothing about the node's memory. */
#define WATERMARK_MIN ((uint64_t)16 << 20)

uint64_t share_overhead_max(const struct share *share)
{
    uint64_t watermark_bytes;

    if (!share || share->limit_bytes == SHARE_NO_LIMIT)
        return SHARE_NO_LIMIT;
    watermark_bytes = node_limits(share->node)->memory_bytes;
    return watermark_bytes < WATERMARK_MIN ? SHARE_NO_LIMIT : watermark_bytes / WATERMARK_PART;
}

bool share_overhead_fits(const struct share *share, enum share_overhead kind, uint64_t bytes)
{
    return !share || share->overhead_bytes[kind] + bytes <= share_overhead_max(share);
}
