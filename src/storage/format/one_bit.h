/* SPDX-License-Identifier: Apache-2.0 */
/* Finding one flipped bit by the checksum that it has spoiled.
 *
 * In less than 256 MiB each bit changes a CRC of 32 bits in its own way. Greater damage passes for one bit with a chance of
 * (number of bits) / 2^32, which is 1 in 500 for a MiB. So only a recovery repairs, and it checks the messages' own
 * checksums afterwards. An ordinary start repairs the last batch alone, where a second checksum must agree. */
#ifndef TOKKI_STORAGE_ONE_BIT_H
#define TOKKI_STORAGE_ONE_BIT_H

#include <stddef.h>
#include <stdint.h>

/* Bit n is 1 << n % 8 in byte n / 8. */
#define NO_BIT UINT64_MAX

enum crc_kind { CRC_CASTAGNOLI, CRC_GZIP };

static inline void bit_flip(uint8_t *data, uint64_t bit)
{
    data[bit / 8] ^= (uint8_t)(1U << bit % 8);
}

/* Which bit of the last `bytes` under a checksum changes it by `difference` (an XOR)? */
uint64_t bit_locate(enum crc_kind kind, uint32_t difference, uint64_t bytes);

/* What becomes of a difference between two CRC32C when both go on over `bytes` equal bytes. */
uint32_t crc_carry(uint32_t difference, uint64_t bytes);
/* The reverse, over one byte. A result below 256 is an error in that byte that would cause the difference. */
uint32_t crc_carry_back(uint32_t difference);

/* For headers, where a bit may change what the checksum covers: flips each bit in turn until `is_whole` agrees. That bit stays
 * flipped, and is returned. */
uint64_t bit_try_each(uint8_t *data, size_t bytes, bool (*is_whole)(void *context), void *context);

#endif
