/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of the log: headers of segments, batches, parts and records (FORMAT.md draws them). */
#ifndef TOKKI_STORAGE_FORMAT_H
#define TOKKI_STORAGE_FORMAT_H

#include "base/str.h"

/* The format of a data directory is a number: programs that know it, or a higher one, can read all
 * that is in the directory. FORMAT.md, section 8, lists them and says how to add one. This program
 * reads the formats from 1 to FORMAT_NEWEST. */
#define FORMAT_FIRST 1U
#define FORMAT_NEWEST 9U

/* The layout of segments, batches, parts and frames: the format that brought it. */
#define LAYOUT_VERSION 1U

/* Everything on the disk begins at a multiple of this (DISK_ALIGN). */
#define FORMAT_BLOCK 4096U
#define SEGMENT_HEADER_BYTES FORMAT_BLOCK
/* Where it stands again in that block: in the last sector. */
#define SEGMENT_HEADER_COPY (FORMAT_BLOCK - 512U)
#define BATCH_HEADER_BYTES 40U
#define PART_HEADER_BYTES 24U
#define PART_CHECKED_BYTES 20U /* of the header: all but the sample */
#define RECORD_HEADER_BYTES 8U
#define FRAME_HEADER_BYTES 32U

/* Records begin at multiples of this within their part. */
#define RECORD_ALIGN 8U

/* Identity of a record, and of the body in it: number of its part, and where it begins in there. */
#define RECORD_ID_OFFSET_BITS 18U

static inline uint64_t record_id(uint64_t part, uint32_t offset)
{
    return part << RECORD_ID_OFFSET_BITS | offset / RECORD_ALIGN;
}

static inline uint64_t record_id_part(uint64_t id)
{
    return id >> RECORD_ID_OFFSET_BITS;
}

static inline uint32_t record_id_offset(uint64_t id)
{
    return (uint32_t)(id & ((1U << RECORD_ID_OFFSET_BITS) - 1)) * RECORD_ALIGN;
}

static inline uint32_t format_round_up(uint32_t bytes, uint32_t align)
{
    return (bytes + align - 1) / align * align;
}

/* CRC32C (Castagnoli) of the bytes, begun from `seed`. */
uint32_t format_crc(uint32_t seed, const void *data, size_t bytes);

struct segment_header {
    uint64_t directory_id; /* of the data directory: files of another one are told apart */
    uint64_t number;       /* rises by one from segment to segment: the epoch of a recycled file */
    uint64_t salt;         /* random: no message can hold bytes that look like a batch of it */
    uint64_t first_sequence; /* of its first batch */
    uint64_t previous_end;   /* bytes used of the segment before; 0 in the first, or if unknown */
    uint64_t bytes;          /* size of the file */
};

struct batch_header {
    uint64_t segment;
    uint64_t sequence; /* rises by one from batch to batch over all segments */
    uint64_t wall_ms;  /* when it was written, for people */
    uint32_t bytes;    /* of the parts with their headers */
    uint32_t parts;    /* 0 in a seal */
};

/* What the cleaner has kept of a part, under its old number. Replay only notes where it is. */
#define PART_MOVED 1U
/* With PART_MOVED: a directory says where the records are (moved_part.h); else
 * they are where they were. */
#define PART_PACKED 2U

struct part_header {
    uint64_t number;
    uint32_t bytes; /* of its records */
    uint16_t stream;
    uint16_t flags; /* PART_... */
};

struct record_header {
    uint32_t bytes;  /* behind the header, without padding */
    uint8_t kind;    /* the caller's */
    uint8_t version; /* the format that brought this kind, or its present layout */
};

enum frame_kind {
    FRAME_HEAD = 1,
    FRAME_RECORDS = 2,
    FRAME_PARTS = 3,
    FRAME_END = 4,
    FRAME_PARITY = 5, /* behind the end, where older programs do not look */
};

/* A parity frame holds the XOR of all earlier frames whose index is the same modulo this. With two, damage may cross the
 * border between two frames. */
#define PARITY_FRAMES 2U

/* A piece of a checkpoint file. */
struct frame_header {
    uint64_t checkpoint;
    uint32_t index; /* from 0 */
    uint32_t bytes;
    uint32_t kind;    /* enum frame_kind */
    uint32_t copy_of; /* 1 + index of the frame that this is a copy of; 0: it is none */
};

/* Seed of all checksums in a segment. */
uint32_t format_seed(uint64_t salt);

/* Each of these functions writes exactly the *_BYTES of its header to `out`. A segment header takes a whole block, which
 * includes its second copy. */
void segment_header_write(const struct segment_header *header, uint8_t *out);
void batch_header_write(const struct batch_header *header, uint32_t seed, uint8_t *out);
/* `out` is followed by the records, which are covered by the checksum. */
void part_header_write(const struct part_header *header, uint32_t seed, uint8_t *out);
void record_header_write(const struct record_header *header, uint8_t *out);
void frame_header_write(const struct frame_header *header, uint8_t *out); /* payload behind it */
/* May a frame begin with these 4 bytes? */
bool frame_may_begin(const uint8_t *at);

/* ERR_CORRUPT: no such header, or a wrong checksum. A segment header is read at its place or at its
 * copy's. ERR_REFUSED: it is whole, and its layout is newer than this program. */
MUST_CHECK int segment_header_read(const uint8_t *at, struct segment_header *out);
MUST_CHECK int batch_header_read(const uint8_t *at, uint32_t seed, struct batch_header *out);
/* Returns a salt with which the checksum of this batch header is right. */
uint64_t batch_header_salt(const uint8_t *at);
/* Has a damaged header its magic number left, or both of these numbers? */
bool batch_header_resembles(const uint8_t *at, uint64_t segment, uint64_t sequence);
/* `left`: bytes from `at` to the end of the batch. */
MUST_CHECK int part_header_read(const uint8_t *at, size_t left, uint32_t seed,
                                struct part_header *out);
/* The same without a look at the checksum. */
MUST_CHECK int part_header_read_unchecked(const uint8_t *at, size_t left, struct part_header *out);
/* Both are for a part that the function above accepts. The first is its stored checksum XOR the computed one. */
uint32_t part_difference(const uint8_t *at, uint32_t seed);
bool part_sample_agrees(const uint8_t *at);
/* `left`: bytes from `at` to the end of the part. */
MUST_CHECK int record_header_read(const uint8_t *at, size_t left, struct record_header *out);
MUST_CHECK int frame_header_read(const uint8_t *at, size_t left, struct frame_header *out);

/* Each corrects one flipped bit in what the function above has refused (one_bit.h). It returns the number of that bit, or
 * NO_BIT if the damage is greater; then nothing is changed. */
uint64_t batch_header_repair(uint8_t *at, uint32_t seed);
/* The part's sample must agree too, because a destroyed sector can pass for one bit. Programs before 0.12.0 wrote no sample,
 * and their parts are repaired unless `may_be_torn`. */
uint64_t part_repair(uint8_t *at, size_t left, uint32_t seed, bool may_be_torn);
uint64_t frame_repair(uint8_t *at, size_t left);

/* XORs `bytes` of a frame, with its header, into `sum`. */
void frame_add_to_parity(uint8_t *sum, const uint8_t *frame, size_t bytes);

#endif
