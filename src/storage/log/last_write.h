/* SPDX-License-Identifier: Apache-2.0 */
/* A last batch that is not whole: a power cut has torn it, or it was durable and is damaged (FORMAT.md, rule R4). */
#ifndef TOKKI_STORAGE_LAST_WRITE_H
#define TOKKI_STORAGE_LAST_WRITE_H

#include "storage/log/log.h"

struct log_position;

#define DROPPED_WRITE_FILE "dropped-write"

/* `at` is a batch that is not whole, with a whole header. `left` counts the bytes to the end of the segment.
 * True: no torn write leaves such bytes. */
bool last_write_is_damaged(const uint8_t *at, size_t left, uint32_t seed,
                           const struct batch_header *batch);
/* `at` is no whole header of a batch. If it resembles the one that is expected at `place`, and a whole part follows it, a power
 * cut cannot explain that. Then the result is the number of bytes of the whole parts there; else 0. */
uint32_t last_write_without_header(const uint8_t *at, size_t left, uint32_t seed,
                                   const struct log_position *place);

/* After the replay and before log_start: `fn` gets what looks like a record in the batch that is dropped, for a report.
 * No checksum vouches for these records, and `fn` may not use the log. */
void last_write_walk(struct log *log, log_replay_fn fn, void *context);

/* Before the log writes over the `log->dropped_bytes` at its position: copy them to DROPPED_WRITE_FILE, and log that.
 * The start goes on without the copy if the disk does not take it. */
void last_write_keep(struct log *log);

#endif
