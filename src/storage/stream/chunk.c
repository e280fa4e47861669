/* SPDX-License-Identifier: Apache-2.0 */
/* Headers, checksums and Bloom filters of chunks. */
#include "storage/stream/chunk.h"

#include "storage/format/format.h"
#include "storage/format/one_bit.h"

#include <isa-l/crc.h>

#define MAGIC 0x50U
#define CRC_AT 32U
#define ENTRY_BYTES_AT 36U
#define TRAILER_BYTES_AT 40U
#define FILTER_BYTES_AT 44U
#define CHECK_MASK 0xFFFFFFU

struct chunk_header chunk_header_read(const uint8_t *chunk)
{
    return (struct chunk_header){.type = chunk[1],
                                 .entries = load_u16(chunk + 2),
                                 .records = load_u32(chunk + 4),
                                 .time_ms = load_u64(chunk + 8),
                                 .term = load_u64(chunk + 16),
                                 .offset = load_u64(chunk + 24),
                                 .entry_bytes = load_u32(chunk + ENTRY_BYTES_AT),
                                 .trailer_bytes = load_u32(chunk + TRAILER_BYTES_AT),
                                 .filter_bytes = chunk[FILTER_BYTES_AT]};
}

static uint32_t crc_of_entries(const uint8_t *chunk, const struct chunk_header *header)
{
    return crc32_gzip_refl(0, chunk + CHUNK_HEADER_BYTES, header->entry_bytes);
}

static uint32_t check_of(const uint8_t *chunk, const struct chunk_header *header, uint64_t position)
{
    uint32_t crc = format_crc((uint32_t)position, chunk, FILTER_BYTES_AT + 1);
    size_t rest = (size_t)header->filter_bytes + header->trailer_bytes;

    return format_crc(crc, chunk_filter(chunk, header).data, rest) & CHECK_MASK;
}

void chunk_seal(uint8_t *chunk, const struct chunk_header *header, uint64_t position)
{
    struct writer w = writer_of(chunk, CHUNK_HEADER_BYTES);

    writer_u8(&w, MAGIC);
    writer_u8(&w, header->type);
    writer_u16(&w, header->entries);
    writer_u32(&w, header->records);
    writer_u64(&w, header->time_ms);
    writer_u64(&w, header->term);
    writer_u64(&w, header->offset);
    writer_u32(&w, crc_of_entries(chunk, header));
    writer_u32(&w, header->entry_bytes);
    writer_u32(&w, header->trailer_bytes);
    chunk[FILTER_BYTES_AT] = header->filter_bytes;
    writer_u32(&w, (uint32_t)header->filter_bytes << 24 | check_of(chunk, header, position));
}

void chunk_write_lost(uint8_t *chunk, size_t bytes, uint64_t position)
{
    const struct chunk_header header = {.type = CHUNK_LOST,
                                        .entry_bytes = (uint32_t)bytes - CHUNK_HEADER_BYTES};

    memset(chunk, 0, bytes);
    chunk_seal(chunk, &header, position);
}

size_t chunk_claimed_bytes(struct str bytes)
{
    struct chunk_header header;

    if (bytes.len < CHUNK_HEADER_BYTES || (uint8_t)bytes.data[0] != MAGIC)
        return 0;
    header = chunk_header_read((const uint8_t *)bytes.data);
    if (header.type > CHUNK_LOST || header.entries > header.records ||
        chunk_bytes(&header) > CHUNK_BYTES_MAX)
        return 0;
    return chunk_bytes(&header);
}

bool chunk_is_whole(struct str bytes, uint64_t position)
{
    const uint8_t *chunk = (const uint8_t *)bytes.data;
    size_t size = chunk_claimed_bytes(bytes);
    struct chunk_header header;

    if (size == 0 || size > bytes.len)
        return false;
    header = chunk_header_read(chunk);
    return (load_u32(chunk + FILTER_BYTES_AT) & CHECK_MASK) == check_of(chunk, &header, position) &&
           load_u32(chunk + CRC_AT) == crc_of_entries(chunk, &header);
}

uint64_t chunk_locate_bit(const uint8_t *chunk)
{
    struct chunk_header header = chunk_header_read(chunk);
    uint64_t bit = bit_locate(CRC_GZIP, load_u32(chunk + CRC_AT) ^ crc_of_entries(chunk, &header),
                              header.entry_bytes);

    return bit == NO_BIT ? NO_BIT : 8 * CHUNK_HEADER_BYTES + bit;
}

void chunk_write_client_header(struct writer *w, const uint8_t *chunk)
{
    writer_bytes(w, chunk, TRAILER_BYTES_AT);
    writer_u64(w, 0);
}

void chunk_update_client_header(uint8_t *chunk, uint32_t entry_bytes)
{
    const struct chunk_header header = {.entry_bytes = entry_bytes};

    store_u32(chunk + CRC_AT, crc_of_entries(chunk, &header));
    store_u32(chunk + ENTRY_BYTES_AT, entry_bytes);
}

/* ---- filters: bit 0 stands for entries without a value, and each value sets two of the others ---- */

uint64_t chunk_filter_hash(struct str value)
{
    uint64_t hash = str_hash(value, 0);
    return hash == CHUNK_UNFILTERED ? 1 : hash;
}

static size_t filter_bit(size_t bytes, uint64_t hash, unsigned which)
{
    return hash == CHUNK_UNFILTERED ? 0 : 1 + (uint32_t)(hash >> 32 * which) % (8 * bytes - 1);
}

void chunk_filter_add(uint8_t *filter, size_t bytes, uint64_t hash)
{
    for (unsigned which = 0; which < 2; which++) {
        size_t bit = filter_bit(bytes, hash, which);
        filter[bit / 8] |= (uint8_t)(1U << bit % 8);
    }
}

bool chunk_filter_may_have(struct str filter, uint64_t hash)
{
    if (filter.len == 0)
        return hash == CHUNK_UNFILTERED;
    for (unsigned which = 0; which < 2; which++) {
        size_t bit = filter_bit(filter.len, hash, which);
        if (!((uint8_t)filter.data[bit / 8] & 1U << bit % 8))
            return false;
    }
    return true;
}
