/* SPDX-License-Identifier: Apache-2.0 */
/* The arguments of a stream's consumer say where it begins and what it wants. */
#ifndef TOKKI_CORE_STREAM_READER_H
#define TOKKI_CORE_STREAM_READER_H

#include "core/compatibility.h"
#include "core/queue/model/consumer.h"
#include "core/table.h"

/* Of x-stream-filter: each chunk is tested for all values. */
#define STREAM_FILTER_VALUES_MAX 1024U

/* Is this a value of x-stream-offset / of x-stream-filter? */
bool stream_offset_is_valid(const struct table_value *value);
bool stream_filter_is_valid(const struct table_value *value);

/* Right after consumer_add. Arguments that are not valid have no effect. */
void stream_reader_begin(struct consumer *consumer, struct str arguments,
                         const struct compatibility *level);
/* Returns true if the consumer reads nothing, and waits for its turns in a group. */
bool stream_reader_is_member(const struct consumer *consumer);
/* This member had the turn under the last leader. It is told again whether that turn goes on or ends. */
void stream_reader_keep_turn(struct consumer *consumer);
/* 0 when it has read all that is committed; else about how many records are left. */
uint64_t stream_reader_available(const struct consumer *consumer);
/* Returns the offset of a delivered message, and sets `*end` behind it. The position of a delivery from another node is not its
 * offset, so the headers are read. */
uint64_t stream_read_offsets(const struct message *message, uint64_t *end);
/* The consumer leaves its stream. This sets its `next_offset`, to STREAM_NONE if that is not known. */
void stream_reader_end(struct consumer *consumer);

#endif
