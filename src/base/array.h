/* SPDX-License-Identifier: Apache-2.0 */
/* Growth of an array on the heap. Its owner keeps a typed pointer, a count and a capacity. */
#ifndef TOKKI_BASE_ARRAY_H
#define TOKKI_BASE_ARRAY_H

#include "base/attr.h"
#include "base/mem.h"

#include <stddef.h>

/* Makes room for `needed` items. An array that is too small at least doubles, and gets room for no
 * fewer than `least`. It may move, and its new items are not initialized.
 *
 * `items` and `capacity` are lvalues without side effects, and begin as NULL and 0. The capacity
 * may have any unsigned type. The owner frees the array with mem_free. */
#define ARRAY_RESERVE(items, capacity, needed, least)                                              \
    do {                                                                                           \
        size_t array_needed_ = (needed);                                                           \
        size_t array_item_bytes_ = sizeof(typeof(*(items)));                                       \
        if (UNLIKELY(array_needed_ > (capacity))) {                                                \
            (capacity) = (typeof(capacity))array_next_capacity(                                    \
                capacity, array_needed_, least, (typeof(capacity))-1, array_item_bytes_);          \
            (items) = mem_resize(items, array_item_bytes_ * (capacity));                           \
        }                                                                                          \
    } while (0)

/* Returns the capacity to grow to. It aborts if that is above `most`, or its bytes overflow. */
COLD size_t array_next_capacity(size_t capacity, size_t needed, size_t least, size_t most,
                                size_t item_bytes);

#endif
