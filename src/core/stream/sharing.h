/* SPDX-License-Identifier: Apache-2.0 */
/* Readers at the same place of a stream share their deliveries, so that a chunk is read, checked and copied once. */
#ifndef TOKKI_CORE_STREAM_SHARING_H
#define TOKKI_CORE_STREAM_SHARING_H

#include "core/stream/internal.h"

/* A shard keeps its last deliveries of whole chunks for a second. A reader that comes to the beginning of one gets a
 * reference to it. The first reader to go beyond the newest one takes over the file reads of the reader that made it. So
 * those behind are faster than the one ahead, and readers that are near each other stay together.
 *
 * Only readers that want every chunk take part, and only while their stream has several. */

struct shared_delivery {
    struct message message;
    uint64_t position; /* of its first chunk ... */
    uint64_t offset;   /* ... and of that one's first record */
    uint64_t end;      /* the position behind its last chunk */
    uint64_t records;
    struct stream_reader *reader; /* it has the reads for what follows, if it is still at `end` */
};

/* Keeps a reference to `delivery->message`, which `delivery->reader` is about to get. */
void sharing_offer(const struct shared_delivery *delivery);
/* The delivery that begins at the reader's cursor; borrowed until the next offer. If there is none, the reader gets the
 * file reads of another reader at the same place. */
struct shared_delivery *sharing_find(struct stream_reader *reader);
/* One of its readers ends. */
void sharing_forget(const struct stream_queue *stream);

#endif
