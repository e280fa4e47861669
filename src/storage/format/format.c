/* SPDX-License-Identifier: Apache-2.0 */
/* Headers of the log to bytes and back. */
#include "storage/format/format.h"

#include "base/bug.h"
#include "base/cursor.h"
#include "base/err.h"
#include "storage/format/one_bit.h"

#include <isa-l/crc.h>

#define SEGMENT_MAGIC 0x544F4B4B49534547ULL /* TOKKISEG */
#define BATCH_MAGIC 0x544B4241U             /* TKBA */
#define FRAME_MAGIC 0x544B4350U             /* TKCP */
#define SEGMENT_COVERED_FROM 16U
#define SEGMENT_COVERED_TO 64U
#define SAMPLE_AT 20U
#define SAMPLE_STRIDE 256U
#define SAMPLE_FACTOR 0x9E3779B97F4A7C15ULL

uint32_t format_crc(uint32_t seed, const void *data, size_t bytes)
{
    const uint8_t *at = data;
    uint32_t crc = seed;

    /* isa-l takes an int. */
    while (bytes > 0) {
        size_t part = MIN(bytes, (size_t)(1U << 30));
        crc = crc32_iscsi((unsigned char *)(uintptr_t)at, (int)part, crc);
        at += part;
        bytes -= part;
    }
    return crc;
}

uint32_t format_seed(uint64_t salt)
{
    return format_crc(UINT32_MAX, &salt, sizeof salt);
}

/* Returns the seed from which these bytes lead to `crc`. */
static uint32_t crc_backwards(uint32_t crc, const uint8_t *data, size_t bytes)
{
    while (bytes-- > 0)
        crc = crc_carry_back(crc) ^ data[bytes];
    return crc;
}

/* ---- segments ---- */

/* Seeded by the version, so that damage to it is not taken for a newer layout. */
static uint32_t segment_crc(uint32_t version, const uint8_t *header)
{
    return format_crc(UINT32_MAX - (version - 1), header + SEGMENT_COVERED_FROM,
                      SEGMENT_COVERED_TO - SEGMENT_COVERED_FROM);
}

void segment_header_write(const struct segment_header *header, uint8_t *out)
{
    struct writer w = writer_of(out, SEGMENT_HEADER_BYTES);

    memset(out, 0, SEGMENT_HEADER_BYTES);
    writer_u64(&w, SEGMENT_MAGIC);
    writer_u32(&w, LAYOUT_VERSION);
    writer_u32(&w, 0);
    writer_u64(&w, header->directory_id);
    writer_u64(&w, header->number);
    writer_u64(&w, header->salt);
    writer_u64(&w, header->first_sequence);
    writer_u64(&w, header->previous_end);
    writer_u64(&w, header->bytes);
    BUG_ON(w.failed || writer_len(&w) != SEGMENT_COVERED_TO, "segment header of %zu bytes",
           writer_len(&w));
    store_u32(out + 12, segment_crc(LAYOUT_VERSION, out));
    memcpy(out + SEGMENT_HEADER_COPY, out, SEGMENT_COVERED_TO);
}

int segment_header_read(const uint8_t *at, struct segment_header *out)
{
    struct cursor in = cursor_of(at, SEGMENT_COVERED_TO);
    uint32_t version;
    uint32_t crc;

    if (cursor_u64(&in) != SEGMENT_MAGIC)
        return ERR_CORRUPT;
    version = cursor_u32(&in);
    crc = cursor_u32(&in);
    if (crc != segment_crc(version, at))
        return ERR_CORRUPT;
    if (version != LAYOUT_VERSION)
        return version > LAYOUT_VERSION ? ERR_REFUSED : ERR_CORRUPT;
    out->directory_id = cursor_u64(&in);
    out->number = cursor_u64(&in);
    out->salt = cursor_u64(&in);
    out->first_sequence = cursor_u64(&in);
    out->previous_end = cursor_u64(&in);
    out->bytes = cursor_u64(&in);
    return 0;
}

/* ---- batches ---- */

void batch_header_write(const struct batch_header *header, uint32_t seed, uint8_t *out)
{
    struct writer w = writer_of(out, BATCH_HEADER_BYTES);

    writer_u32(&w, BATCH_MAGIC);
    writer_u32(&w, 0);
    writer_u64(&w, header->segment);
    writer_u64(&w, header->sequence);
    writer_u32(&w, header->bytes);
    writer_u32(&w, header->parts);
    writer_u64(&w, header->wall_ms);
    BUG_ON(w.failed || writer_len(&w) != BATCH_HEADER_BYTES, "batch header of %zu bytes",
           writer_len(&w));
    store_u32(out + 4, format_crc(seed, out + 8, BATCH_HEADER_BYTES - 8));
}

int batch_header_read(const uint8_t *at, uint32_t seed, struct batch_header *out)
{
    struct cursor in = cursor_of(at, BATCH_HEADER_BYTES);

    if (cursor_u32(&in) != BATCH_MAGIC ||
        cursor_u32(&in) != format_crc(seed, at + 8, BATCH_HEADER_BYTES - 8))
        return ERR_CORRUPT;
    out->segment = cursor_u64(&in);
    out->sequence = cursor_u64(&in);
    out->bytes = cursor_u32(&in);
    out->parts = cursor_u32(&in);
    out->wall_ms = cursor_u64(&in);
    return 0;
}

/* A CRC begins by an XOR of its seed with the first four bytes, so these bytes of a salt can give it any seed. */
uint64_t batch_header_salt(const uint8_t *at)
{
    uint32_t seed = crc_backwards(load_u32(at + 4), at + 8, BATCH_HEADER_BYTES - 8);
    uint8_t bytes[sizeof(uint64_t)] = {0};
    uint32_t first = ~crc_backwards(seed, bytes, sizeof bytes);
    uint64_t salt;

    for (size_t i = 0; i < sizeof first; i++)
        bytes[i] = (uint8_t)(first >> 8 * i);
    memcpy(&salt, bytes, sizeof salt);
    return salt;
}

bool batch_header_resembles(const uint8_t *at, uint64_t segment, uint64_t sequence)
{
    return load_u32(at) == BATCH_MAGIC ||
           (load_u64(at + 8) == segment && load_u64(at + 16) == sequence);
}

/* ---- parts ---- */

static uint32_t part_crc(uint32_t seed, const uint8_t *header, uint32_t bytes)
{
    uint32_t crc = format_crc(seed, header, 16);
    return format_crc(crc, header + PART_HEADER_BYTES, bytes);
}

/* A second checksum, over a few words of each sector. A CRC alone may take a torn write for one flipped bit. It is never 0. */
static uint32_t part_sample(const uint8_t *header, uint32_t bytes)
{
    const uint8_t *records = header + PART_HEADER_BYTES;
    uint64_t sum = bytes >= sizeof sum ? load_u64(records + bytes - sizeof sum) : 0;

    for (uint32_t at = 0; at + sizeof sum <= bytes; at += SAMPLE_STRIDE)
        sum = (sum ^ sum >> 32) * SAMPLE_FACTOR + load_u64(records + at);
    return (uint32_t)((sum ^ sum >> 32) * SAMPLE_FACTOR >> 32) | 1;
}

void part_header_write(const struct part_header *header, uint32_t seed, uint8_t *out)
{
    struct writer w = writer_of(out, PART_HEADER_BYTES);

    writer_u64(&w, header->number);
    writer_u32(&w, header->bytes);
    writer_u16(&w, header->stream);
    writer_u16(&w, header->flags);
    writer_u32(&w, part_crc(seed, out, header->bytes));
    writer_u32(&w, part_sample(out, header->bytes));
}

int part_header_read_unchecked(const uint8_t *at, size_t left, struct part_header *out)
{
    struct cursor in = cursor_of(at, MIN(left, (size_t)PART_HEADER_BYTES));

    out->number = cursor_u64(&in);
    out->bytes = cursor_u32(&in);
    out->stream = cursor_u16(&in);
    out->flags = cursor_u16(&in);
    if (in.failed || left < PART_HEADER_BYTES || out->bytes > left - PART_HEADER_BYTES ||
        out->bytes % RECORD_ALIGN != 0 || (out->flags & ~(PART_MOVED | PART_PACKED)) != 0)
        return ERR_CORRUPT;
    return 0;
}

uint32_t part_difference(const uint8_t *at, uint32_t seed)
{
    return load_u32(at + 16) ^ part_crc(seed, at, load_u32(at + 8));
}

bool part_sample_agrees(const uint8_t *at)
{
    return load_u32(at + SAMPLE_AT) == part_sample(at, load_u32(at + 8));
}

int part_header_read(const uint8_t *at, size_t left, uint32_t seed, struct part_header *out)
{
    return part_header_read_unchecked(at, left, out) == 0 && part_difference(at, seed) == 0
               ? 0
               : ERR_CORRUPT;
}

/* ---- records ---- */

void record_header_write(const struct record_header *header, uint8_t *out)
{
    store_u32(out, header->bytes);
    out[4] = header->kind;
    out[5] = header->version;
    store_u16(out + 6, 0);
}

int record_header_read(const uint8_t *at, size_t left, struct record_header *out)
{
    if (left < RECORD_HEADER_BYTES)
        return ERR_CORRUPT;
    *out = (struct record_header){.bytes = load_u32(at), .kind = at[4], .version = at[5]};
    return out->bytes <= left - RECORD_HEADER_BYTES ? 0 : ERR_CORRUPT;
}

/* ---- frames of checkpoints ---- */

static uint32_t frame_crc(const uint8_t *at, uint32_t bytes)
{
    uint32_t crc = format_crc(UINT32_MAX, at + 8, FRAME_HEADER_BYTES - 8);
    return format_crc(crc, at + FRAME_HEADER_BYTES, bytes);
}

void frame_header_write(const struct frame_header *header, uint8_t *out)
{
    struct writer w = writer_of(out, FRAME_HEADER_BYTES);

    writer_u32(&w, FRAME_MAGIC);
    writer_u32(&w, 0);
    writer_u64(&w, header->checkpoint);
    writer_u32(&w, header->index);
    writer_u32(&w, header->bytes);
    writer_u32(&w, header->kind);
    writer_u32(&w, header->copy_of);
    store_u32(out + 4, frame_crc(out, header->bytes));
}

bool frame_may_begin(const uint8_t *at)
{
    return load_u32(at) == FRAME_MAGIC;
}

int frame_header_read(const uint8_t *at, size_t left, struct frame_header *out)
{
    struct cursor in = cursor_of(at, MIN(left, (size_t)FRAME_HEADER_BYTES));
    uint32_t magic = cursor_u32(&in);
    uint32_t crc = cursor_u32(&in);

    out->checkpoint = cursor_u64(&in);
    out->index = cursor_u32(&in);
    out->bytes = cursor_u32(&in);
    out->kind = cursor_u32(&in);
    out->copy_of = cursor_u32(&in);
    if (in.failed || magic != FRAME_MAGIC || left < FRAME_HEADER_BYTES ||
        out->bytes > left - FRAME_HEADER_BYTES)
        return ERR_CORRUPT;
    return crc == frame_crc(at, out->bytes) ? 0 : ERR_CORRUPT;
}

void frame_add_to_parity(uint8_t *sum, const uint8_t *frame, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        sum[i] ^= frame[i];
}

/* ---- repairs ---- */

struct suspect {
    const uint8_t *at;
    size_t left;
    uint32_t seed;
    bool may_be_torn; /* of a part */
};

static bool is_whole_batch_header(void *context)
{
    const struct suspect *suspect = context;

    return batch_header_read(suspect->at, suspect->seed, &(struct batch_header){0}) == 0;
}

static bool is_whole_part(void *context)
{
    const struct suspect *suspect = context;
    bool needs_sample = suspect->may_be_torn || load_u32(suspect->at + SAMPLE_AT) != 0;
    struct part_header part;

    return part_header_read(suspect->at, suspect->left, suspect->seed, &part) == 0 &&
           (!needs_sample || part_sample_agrees(suspect->at));
}

static bool is_whole_frame(void *context)
{
    const struct suspect *suspect = context;

    return frame_header_read(suspect->at, suspect->left, &(struct frame_header){0}) == 0;
}

/* `bit` counts from the end of the header. */
static uint64_t repair_payload(uint8_t *at, size_t header_bytes, uint64_t bit,
                               bool (*is_whole)(void *context), struct suspect *suspect)
{
    if (bit == NO_BIT)
        return NO_BIT;
    bit += 8 * header_bytes;
    bit_flip(at, bit);
    if (is_whole(suspect))
        return bit;
    bit_flip(at, bit);
    return NO_BIT;
}

uint64_t batch_header_repair(uint8_t *at, uint32_t seed)
{
    return bit_try_each(at, BATCH_HEADER_BYTES, is_whole_batch_header,
                        &(struct suspect){at, BATCH_HEADER_BYTES, seed, false});
}

uint64_t part_repair(uint8_t *at, size_t left, uint32_t seed, bool may_be_torn)
{
    struct suspect suspect = {at, left, seed, may_be_torn};
    uint32_t bytes;
    uint64_t bit;

    if (left < PART_HEADER_BYTES)
        return NO_BIT;
    bit = bit_try_each(at, PART_HEADER_BYTES, is_whole_part, &suspect);
    bytes = load_u32(at + 8);
    if (bit != NO_BIT || bytes > left - PART_HEADER_BYTES)
        return bit;
    bit = bit_locate(CRC_CASTAGNOLI, part_difference(at, seed), bytes);
    return repair_payload(at, PART_HEADER_BYTES, bit, is_whole_part, &suspect);
}

uint64_t frame_repair(uint8_t *at, size_t left)
{
    struct suspect suspect = {at, left, 0, false};
    uint32_t bytes;
    uint64_t bit;

    if (left < FRAME_HEADER_BYTES)
        return NO_BIT;
    bit = bit_try_each(at, FRAME_HEADER_BYTES, is_whole_frame, &suspect);
    bytes = load_u32(at + 20);
    if (bit != NO_BIT || bytes > left - FRAME_HEADER_BYTES)
        return bit;
    bit = bit_locate(CRC_CASTAGNOLI, load_u32(at + 4) ^ frame_crc(at, bytes), bytes);
    return repair_payload(at, FRAME_HEADER_BYTES, bit, is_whole_frame, &suspect);
}
