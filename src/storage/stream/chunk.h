/* SPDX-License-Identifier: Apache-2.0 */
/* A stream's chunk: some entries with neighbouring offsets, as the stream protocol delivers them. */
#ifndef TOKKI_STORAGE_STREAM_CHUNK_H
#define TOKKI_STORAGE_STREAM_CHUNK_H

#include "base/attr.h"
#include "base/cursor.h"

/*     chunk     | header | entries | filter | trailer |        clients get the first two
 *
 *     header    0x50:8 type:8 entries:16 records:32 time:64 term:64 first offset:64 CRC-32 of the entries:32
 *               bytes of the entries:32 of the trailer:32 of the filter:8 check:24
 *     entry     0:1 size:31 message                                       one record: AMQP 1.0 sections
 *               1:1 compression:3 0:4 records:16 plain size:32 size:32 bytes     a batch of (size:32 message) ...
 *     filter    a Bloom filter over the entries' filter values; empty when none has one
 *     trailer   what the stream remembers of publishers and consumers (core/stream/tracking.h)
 *
 * Each record has one offset. A chunk's *position* is the number of bytes before it in its stream, and the same on all
 * copies. `check` covers position, header, filter and trailer; clients know these bits as reserved. */
#define CHUNK_HEADER_BYTES 48U
#define CHUNK_ENTRIES_MAX UINT16_MAX
/* One message of the largest size fits. */
#define CHUNK_BYTES_MAX (1U << 30)
#define CHUNK_FILTER_MAX 255U

enum chunk_type {
    CHUNK_ENTRIES,
    CHUNK_TRACKING, /* it has only a trailer */
    CHUNK_LOST =
        3, /* zeros for damaged or undone chunks, so that later ones keep their positions */
};

struct chunk_header {
    uint8_t type; /* enum chunk_type */
    uint8_t filter_bytes;
    uint16_t entries;
    uint32_t records;
    uint64_t time_ms; /* since 1970; it falls only if the clock was set back */
    uint64_t term;    /* of the leader that made it (core/queue/index/spans.h) */
    uint64_t offset;
    uint32_t entry_bytes;
    uint32_t trailer_bytes;
};

/* Reads CHUNK_HEADER_BYTES, and checks nothing. */
struct chunk_header chunk_header_read(const uint8_t *chunk);

static inline size_t chunk_bytes(const struct chunk_header *header)
{
    return (size_t)CHUNK_HEADER_BYTES + header->entry_bytes + header->filter_bytes +
           header->trailer_bytes;
}

static inline struct str chunk_entries(const uint8_t *chunk, const struct chunk_header *header)
{
    return str_of(chunk + CHUNK_HEADER_BYTES, header->entry_bytes);
}

static inline struct str chunk_filter(const uint8_t *chunk, const struct chunk_header *header)
{
    return str_of(chunk + CHUNK_HEADER_BYTES + header->entry_bytes, header->filter_bytes);
}

static inline struct str chunk_trailer(const uint8_t *chunk, const struct chunk_header *header)
{
    return str_of(chunk + chunk_bytes(header) - header->trailer_bytes, header->trailer_bytes);
}

/* Write the header, with both checksums, in front of the rest, which is there already. */
void chunk_seal(uint8_t *chunk, const struct chunk_header *header, uint64_t position);
/* Make a CHUNK_LOST of `bytes`, which are at least CHUNK_HEADER_BYTES. Its term, time and offset are 0. */
void chunk_write_lost(uint8_t *chunk, size_t bytes, uint64_t position);
/* The size that the header at the beginning of `bytes` names. 0: these bytes are no header. */
size_t chunk_claimed_bytes(struct str bytes);
/* Do `bytes` begin with a whole, undamaged chunk that belongs at `position`? */
bool chunk_is_whole(struct str bytes, uint64_t position);
/* Which flipped bit of the entries would explain their checksum (format/one_bit.h)? It counts from the chunk's beginning. */
uint64_t chunk_locate_bit(const uint8_t *chunk);
/* Write the header as a client gets it. The entries must follow. */
void chunk_write_client_header(struct writer *w, const uint8_t *chunk);
/* The entries behind that header are not the stored ones: set their size and checksum. */
void chunk_update_client_header(uint8_t *chunk, uint32_t entry_bytes);

/* ---- entries ---- */

struct chunk_entry {
    bool is_batch;
    uint8_t compression; /* of a batch: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd */
    uint16_t records;
    uint32_t plain_bytes; /* of a batch: what it claims to unpack to */
    struct str bytes;     /* the message, or the batch */
};

/* Each entry's place follows from the size of the one before, so a walk would wait for memory at every step. This asks
 * for the two cache lines that a walk over small entries needs a little later. */
static inline void chunk_prefetch_entries(const struct cursor *in)
{
    const size_t ahead = 2048;

    if (cursor_left(in) > ahead + CACHE_LINE_BYTES) {
        __builtin_prefetch(in->pos + ahead);
        __builtin_prefetch(in->pos + ahead + CACHE_LINE_BYTES);
    }
}

/* Sets in->failed when the bytes are no entry. */
static inline struct chunk_entry chunk_entry_read(struct cursor *in)
{
    struct chunk_entry entry = {.records = 1};

    chunk_prefetch_entries(in);
    if (UNLIKELY(cursor_left(in) > 0 && (*in->pos & 0x80))) {
        entry.is_batch = true;
        entry.compression = cursor_u8(in) >> 4 & 7;
        entry.records = cursor_u16(in);
        entry.plain_bytes = cursor_u32(in);
        in->failed |= entry.records == 0;
    }
    entry.bytes = cursor_longstr(in);
    return entry;
}

/* ---- filters ---- */

/* The hash that stands for entries without a filter value. */
#define CHUNK_UNFILTERED 0U

uint64_t chunk_filter_hash(struct str value);
void chunk_filter_add(uint8_t *filter, size_t bytes, uint64_t hash);
/* False: no entry of the chunk has this value. */
bool chunk_filter_may_have(struct str filter, uint64_t hash);

#endif
