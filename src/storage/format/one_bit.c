/* SPDX-License-Identifier: Apache-2.0 */
/* A CRC is linear: what a flipped bit does to it depends only on that bit's distance from the end. */
#include "storage/format/one_bit.h"

#include "storage/format/format.h"

#define LOCATABLE_BYTES (1ULL << 28)
#define CASTAGNOLI 0x82F63B78U

uint64_t bit_locate(enum crc_kind kind, uint32_t difference, uint64_t bytes)
{
    uint32_t polynomial = kind == CRC_CASTAGNOLI ? CASTAGNOLI : 0xEDB88320U;
    uint32_t effect = 1;

    if (bytes >= LOCATABLE_BYTES || difference == 0)
        return NO_BIT;
    for (uint64_t bit = 8 * bytes; bit-- > 0;) {
        effect = effect >> 1 ^ (polynomial & -(effect & 1));
        if (effect == difference)
            return bit;
    }
    return NO_BIT;
}

uint32_t crc_carry(uint32_t difference, uint64_t bytes)
{
    static const uint8_t zeros[FORMAT_BLOCK];

    for (uint64_t done = 0; difference != 0 && done < bytes; done += sizeof zeros)
        difference =
            format_crc(difference, zeros, (size_t)MIN(bytes - done, (uint64_t)sizeof zeros));
    return difference;
}

uint32_t crc_carry_back(uint32_t difference)
{
    for (int bit = 0; bit < 8; bit++)
        difference = difference >> 31 ? (difference ^ CASTAGNOLI) << 1 | 1 : difference << 1;
    return difference;
}

uint64_t bit_try_each(uint8_t *data, size_t bytes, bool (*is_whole)(void *context), void *context)
{
    for (uint64_t bit = 0; bit < 8 * (uint64_t)bytes; bit++) {
        bit_flip(data, bit);
        if (is_whole(context))
            return bit;
        bit_flip(data, bit);
    }
    return NO_BIT;
}
