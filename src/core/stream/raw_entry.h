/* SPDX-License-Identifier: Apache-2.0 */
/* A compressed batch, or an entry that is no AMQP 1.0 message, reaches other protocols as the body of one message. */
#ifndef TOKKI_CORE_STREAM_RAW_ENTRY_H
#define TOKKI_CORE_STREAM_RAW_ENTRY_H

#include "storage/stream/chunk.h"

#define RAW_ENTRY_PROPERTIES_MAX 128U
#define RAW_ENTRY_MORE_MAX 40U
/* The header with the number of a batch's records. The property content_encoding names its compression. */
#define RAW_ENTRY_BATCH_HEADER STR("x-stream-batch-size")

/* Returns the properties of that message, which lie in `out`. `more_headers` are table entries of up to RAW_ENTRY_MORE_MAX bytes. */
struct str raw_entry_properties(const struct chunk_entry *entry, uint64_t offset,
                                struct str more_headers, uint8_t out[RAW_ENTRY_PROPERTIES_MAX]);

#endif
