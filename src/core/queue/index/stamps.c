/* SPDX-License-Identifier: Apache-2.0 */
/* A sorted ring of stamps. */
#include "core/queue/index/stamps.h"

/* A new stamp moves at most so many later ones. Groups and rates settle messages all over a long queue. */
#define SHIFT_MAX 1024U
#define STAMPS_PER_GAP 8U

uint32_t stamps_find(const struct ring *stamps, uint64_t number)
{
    uint32_t low = 0;
    uint32_t high = stamps->count;

    if (high == 0 || stamp_at(stamps, high - 1)->number < number)
        return high;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (stamp_at(stamps, middle)->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Spread the stamps from `at` on, with empty ones between them. The first empty one is at `at`. */
static void spread(struct ring *stamps, uint32_t at)
{
    uint32_t used = 0;

    for (uint32_t i = at; i < stamps->count; i++)
        if (bits_count(&stamp_at(stamps, i)->bits) > 0)
            *stamp_at(stamps, at + used++) = *stamp_at(stamps, i);
    stamps->count = at + used;
    for (uint32_t i = 0; i < used; i += STAMPS_PER_GAP)
        (void)RING_PUSH(stamps, struct stamp);
    for (uint32_t i = used; i-- > 0;) {
        uint32_t to = at + i + i / STAMPS_PER_GAP + 1;
        *stamp_at(stamps, to) = *stamp_at(stamps, at + i);
        if (i % STAMPS_PER_GAP == 0)
            *stamp_at(stamps, to - 1) = (struct stamp){.number = stamp_at(stamps, to)->number};
    }
}

/* Returns a free place at `at`, or not far behind it. */
static uint32_t make_gap(struct ring *stamps, uint32_t at)
{
    for (uint32_t i = at; i < stamps->count; i++) {
        if (bits_count(&stamp_at(stamps, i)->bits) == 0)
            return i;
        if (i - at == SHIFT_MAX) {
            spread(stamps, at);
            return at;
        }
    }
    (void)RING_PUSH(stamps, struct stamp);
    return stamps->count - 1;
}

void stamps_add(struct ring *stamps, const struct stamp *stamp)
{
    uint32_t at = stamps_find(stamps, stamp->number + 1);
    struct stamp *before = at > 0 ? stamp_at(stamps, at - 1) : NULL;

    if (before && before->number == stamp->number && before->second == stamp->second &&
        before->is_restored == stamp->is_restored) {
        before->bits = bits_or(&before->bits, &stamp->bits);
        before->bytes += stamp->bytes;
        before->is_of_transaction |= stamp->is_of_transaction;
        return;
    }
    for (uint32_t i = make_gap(stamps, at); i > at; i--)
        *stamp_at(stamps, i) = *stamp_at(stamps, i - 1);
    *stamp_at(stamps, at) = *stamp;
}

/* Several stamps may be of one chunk, and any of them may be empty. */
uint64_t stamps_end(const struct ring *stamps)
{
    uint64_t end = 0;

    for (uint32_t k = stamps->count; k-- > 0;) {
        const struct stamp *stamp = stamp_at(stamps, k);
        uint64_t base = stamp->number * ENTRIES_PER_CHUNK;

        if (base + ENTRIES_PER_CHUNK < end)
            break;
        for (uint32_t i = 0, stop; bits_next_run(&stamp->bits, &i, &stop); i = stop)
            end = MAX(end, base + stop);
    }
    return end;
}

struct entry_bits stamps_between(const struct ring *stamps, uint64_t number, uint32_t from_s,
                                 uint32_t to_s)
{
    struct entry_bits bits = {0};

    for (uint32_t i = stamps_find(stamps, number);
         i < stamps->count && stamp_at(stamps, i)->number == number; i++) {
        const struct stamp *stamp = stamp_at(stamps, i);
        if (stamp->second >= from_s && stamp->second <= to_s)
            bits = bits_or(&bits, &stamp->bits);
    }
    return bits;
}

void stamps_compact(struct ring *stamps, uint32_t count)
{
    uint32_t empty = 0;

    for (uint32_t i = count; i-- > 0;) {
        if (bits_count(&stamp_at(stamps, i)->bits) == 0)
            empty++;
        else if (empty > 0)
            *stamp_at(stamps, i + empty) = *stamp_at(stamps, i);
    }
    for (; empty > 0; empty--)
        ring_pop(stamps);
}
