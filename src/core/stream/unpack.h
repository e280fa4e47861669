/* SPDX-License-Identifier: Apache-2.0 */
/* The records of a stream as ordinary messages. */
#ifndef TOKKI_CORE_STREAM_UNPACK_H
#define TOKKI_CORE_STREAM_UNPACK_H

#include "core/queue/model/queue.h"

/* Call `take` for each record of a whole chunk of this stream, with the message that a consumer would get. The message is
 * borrowed. Returns the size of the chunk. */
size_t stream_unpack_chunk(struct queue *queue, const uint8_t *chunk,
                           void (*take)(void *context, struct message *message), void *context);

/* The same for the records from `*offset` on, while `take` returns true. `*offset` moves behind each record that was taken.
 * Returns false if `take` has ended it. */
bool stream_unpack_from(struct queue *queue, const uint8_t *chunk, uint64_t *offset,
                        bool (*take)(void *context, struct message *message, uint64_t offset),
                        void *context);

#endif
