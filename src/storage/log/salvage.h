/* SPDX-License-Identifier: Apache-2.0 */
/* What --recover takes from a part whose checksum is wrong (FORMAT.md, rule R11). */
#ifndef TOKKI_STORAGE_SALVAGE_H
#define TOKKI_STORAGE_SALVAGE_H

#include "storage/log/log.h"

/* What a record's own checksum says. All 0: it has none. */
struct record_check {
    bool is_checked; /* the checksum covers the record's last bytes */
    bool is_hit;     /* the checksum is wrong */
    /* The stored checksum XOR the computed one, if it is a CRC32C; else 0. */
    uint32_t difference;
};

/* Why a record of a damaged part may be wrong. */
struct record_doubt {
    bool may_be_hit; /* the damage was not found, or it touches this record */
    /* The record was found by a search behind the damage, so it may be the inside of a message. */
    bool was_searched;
    /* The part has lost its length, and only zeros follow the record. They are more likely padding than damage. */
    bool is_before_padding;
    uint64_t lost_bytes; /* of records that this replay has left out so far */
};

/* The log does not know the kinds of records, so its user judges them. */
struct salvage_rules {
    /* False: these bytes are no record of the log. */
    bool (*inspect)(const struct record_header *header, const uint8_t *payload,
                    struct record_check *out);
    /* Is a record that no checksum vouches for to be replayed? */
    bool (*admits)(void *context, const struct record_header *header, const uint8_t *payload,
                   const struct record_doubt *doubt);
    void *context;
};

/* Before log_replay. Without rules a damaged part is dropped as a whole. */
void log_set_salvage_rules(struct log *log, const struct salvage_rules *rules);

/* ---- for the replay; `at` is a part's header, and `left` counts the bytes that may belong to the part ---- */

#define NO_BYTE UINT32_MAX

/* Corrects one wrong byte outside of messages, and returns its offset from `at`; or NO_BYTE. */
uint32_t salvage_repair(const struct salvage_rules *rules, uint8_t *at, uint32_t left,
                        uint32_t seed);

struct damaged_part {
    struct part_header header; /* the number is 0 if it cannot be trusted */
    bool has_header;           /* else `header.bytes` is a guess, and records are searched for */
    bool has_records;
    bool is_proven;  /* all damage lies within records whose own checksum shows it */
    bool is_located; /* the damage was found, so records elsewhere are taken to be whole */
    bool is_end_hit; /* The damage is in the last record, although that looks whole. */
};

/* `near` is the number of a part that was written at about the same time. `left` is at least PART_HEADER_BYTES. */
struct damaged_part salvage_examine(const struct salvage_rules *rules, const uint8_t *at,
                                    uint32_t left, uint32_t seed, uint64_t near);
/* Looks at the end of a part whose damage was not found, and at what follows it. `offset` is the place of `at` in its file,
 * and the rest of the part's last sector must be readable. */
void salvage_examine_end(const struct salvage_rules *rules, struct damaged_part *part,
                         const uint8_t *at, uint32_t left, uint64_t offset);
/* Calls `fn` with each record that is proven or admitted, and adds the bytes of the others to `*lost_bytes`. */
MUST_CHECK int salvage_walk(const struct salvage_rules *rules, const struct damaged_part *part,
                            const uint8_t *at, uint64_t *lost_bytes, log_replay_fn fn,
                            void *context);

#endif
