/* SPDX-License-Identifier: Apache-2.0 */
/* A ring that is indexed by sequence number: item n lies at n modulo the capacity.
 *
 * The owner keeps a typed pointer, the capacity (0 or a power of two) and the range of numbers in
 * use. It may move that range forward without touching the ring, and frees the ring with mem_free.
 * ring.h is for items that have no numbers. */
#ifndef TOKKI_BASE_SEQ_RING_H
#define TOKKI_BASE_SEQ_RING_H

#include "base/attr.h"

#include <stddef.h>
#include <stdint.h>

#define SEQ_RING_AT(items, capacity, number) (&(items)[(number) & ((capacity)-1)])

/* Makes room for one item after the `count` items that begin with number `first`. `items` and the
 * uint32_t `capacity` are lvalues. `least` is the first capacity, a power of two. */
#define SEQ_RING_MAKE_ROOM(items, capacity, first, count, least)                                   \
    do {                                                                                           \
        if (UNLIKELY((count) >= (capacity)))                                                       \
            (items) = seq_ring_grow(items, &(capacity), first, least, sizeof(typeof(*(items))));   \
    } while (0)

/* Replaces a full ring, whose oldest item has the number `first`, with one of twice the size. */
MUST_CHECK COLD void *seq_ring_grow(void *items, uint32_t *capacity, uint64_t first, uint32_t least,
                                    size_t item_bytes);

#endif
