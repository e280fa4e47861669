/* SPDX-License-Identifier: Apache-2.0 */
/* A last batch that is not whole: a power cut has torn it, or it was durable and is damaged (FORMAT.md, rule R4). */
#ifndef TOKKI_STORAGE_LAST_WRITE_H
#define TOKKI_STORAGE_LAST_WRITE_H

#include "storage/log/log.h"

struct log_position;

#define DROPPED_WRITE_FILE "dropped-write"
#define RESCUE_FILE_PREFIX "rescued-messages-" /* backup/rescue.h */

/* `at` is a batch that is not whole, with a whole header. `left` counts the bytes to the end of the segment.
 * True: no torn write leaves such bytes. */
bool last_write_is_damaged(const uint8_t *at, size_t left, uint32_t seed,
                           const struct batch_header *batch);
/* `at` is no whole header of a batch. If it resembles the one that is expected at `place`, and a whole part follows it, a power
 * cut cannot explain that. Then the result is the number of bytes of the whole parts there; else 0. */
uint32_t last_write_without_header(const uint8_t *at, size_t left, uint32_t seed,
                                   const struct log_position *place);

/* Returns the size of the whole blocks at `at`, without those at the end that hold only zeros. */
size_t last_write_before_zeros(const uint8_t *at, size_t bytes);

/* No header of a batch is at `at`. Returns how many bytes could belong to a batch that has lost its header. */
uint32_t last_write_extent(const uint8_t *at, size_t left);

/* Returns whether those `extent` bytes are no old content of the file, so that a write has left them. */
bool last_write_has_left(const uint8_t *at, size_t left, uint32_t extent);

/* The functions below are for the time between the replay and log_start. */

/* Returns the size of the batch that is dropped, or else of the stretch in which one without a header may lie. */
uint32_t last_write_bytes(const struct log *log);
bool last_write_is_dropped(const struct log *log);
/* The caller has found a new record in that stretch, so a batch without a header is dropped. */
void last_write_note_found(struct log *log);

/* `fn` gets what looks like a record in those bytes.
 * No checksum vouches for these records, and `fn` may not use the log. */
void last_write_walk(struct log *log, log_replay_fn fn, void *context);

/* Before the log writes over the `log->dropped_bytes` at its position: copy them to DROPPED_WRITE_FILE, and log that.
 * The start goes on without the copy if the disk does not take it. The bytes then become zeros in `log->file`, so that
 * no later start finds them again. */
void last_write_keep(struct log *log);

#endif
