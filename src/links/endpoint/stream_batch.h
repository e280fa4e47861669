/* SPDX-License-Identifier: Apache-2.0 */
/* Unpacks a sub-entry batch that a source has delivered as one message (core/stream/raw_entry.h). */
#ifndef TOKKI_LINKS_ENDPOINT_STREAM_BATCH_H
#define TOKKI_LINKS_ENDPOINT_STREAM_BATCH_H

#include "core/image.h"

enum batch_result { BATCH_NONE, BATCH_UNPACKED, BATCH_UNREADABLE };

struct stream_batch {
    int64_t offset; /* of its first record */
    int64_t count;
    struct str records; /* heap: exactly `count` long strings */
};

/* After BATCH_UNPACKED, the caller frees `out->records`. An unreadable batch has an application's own compression, is
 * damaged, or unpacks to more than 64 MiB. */
MUST_CHECK enum batch_result stream_batch_unpack(const struct message_draft *message,
                                                 struct stream_batch *out);

#endif
