/* SPDX-License-Identifier: Apache-2.0 */
/* What a protocol can ask of a stream beyond plain messages: batches, offsets, whole chunks, groups. */
#ifndef TOKKI_CORE_STREAM_REQUESTS_H
#define TOKKI_CORE_STREAM_REQUESTS_H

#include "base/str.h"

/* All of it travels as messages and consumers of a session. So confirms, flow control, other shards, other nodes and
 * failovers work as for any queue. Numbers are big-endian. */

/* ---- publishing ----
 *
 * Send these with session_publish_to. Their exchange's name says what they are: no such exchange can exist, so no
 * client can publish to one. A malformed one gets a nack, and changes nothing.
 *
 *     exchange            routing key                 body
 *     STREAM_BATCH        publisher's name, or ""     (publishing id:64 entry) ...
 *     STREAM_BATCH_FILTERED  the same                 (publishing id:64 length:16 filter value entry) ...
 *     STREAM_OFFSET       consumer's name             offset:64
 *
 * So a batch is the end of a Publish frame of version 1 or 2. The length 0xFFFF means: no filter value.
 * storage/stream/chunk.h draws an entry. The stream drops entries of a named publisher whose ids do not rise, and
 * confirms them all the same. A batch's correlation id, if it has one, is the last id of the batch before. The stream
 * refuses it unless it has that id: else a refused batch that is sent again would count as a duplicate. */
#define STREAM_REQUEST_PREFIX "amq.stream."
#define STREAM_BATCH STREAM_REQUEST_PREFIX "batch"
#define STREAM_BATCH_FILTERED STREAM_REQUEST_PREFIX "batch-filtered"
#define STREAM_OFFSET STREAM_REQUEST_PREFIX "offset"

/* ---- consuming ----
 *
 * A consumer needs a prefetch and acknowledges; any settle only makes room for the next delivery, and there is no
 * timeout. Its arguments are RabbitMQ's (x-stream-offset, x-stream-filter, x-stream-match-unfiltered) and those below.
 * It reads this node's copy if that is in sync, else the leader's. It is cancelled when the stream is deleted, when it
 * meets a damaged chunk, or when it reads from another node and loses it. */

/* True: the consumer's session stores its offset, and goes on from there (broker/ops/offset_tracking.h). */
#define STREAM_TRACKS_OFFSET "x-stream-automatic-offset-tracking"

/* A long, in place of x-stream-offset: begin at this time, in ms since 1970. */
#define STREAM_FROM_MS "x-stream-timestamp-ms"

/* True: the body of each delivery is
 *
 *     first offset of the newest committed chunk:64 chunk ...
 *
 * with one or more chunks, about STREAM_DELIVERY_BYTES at most unless one is larger. Each is ready for a Deliver frame:
 * header and entries. The first chunk may begin before the offset that was asked for. */
#define STREAM_AS_CHUNKS "x-stream-chunks"
#define STREAM_DELIVERY_BYTES (240U * 1024U)

/* A name: the consumer gets no entries. It joins the group of this name, at the stream's leader, of which one member is
 * active. The body of each delivery is one byte, enum stream_turn. The next member becomes active when the last one has
 * acknowledged all its deliveries after STREAM_TURN_ENDS, or is gone. Give it a prefetch of 2. It is cancelled when the
 * leader changes. */
#define STREAM_GROUP "x-stream-group"
/* An integer: this stream is the nth partition of a super stream. The nth member is active then, modulo their number,
 * in the order in which they came. Without it the oldest member is. */
#define STREAM_PARTITION "x-stream-partition"

/* A table: the properties of a subscription of the stream protocol. Listings and events show them in place of the arguments. */
#define STREAM_PROPERTIES "x-stream-properties"
/* True: the consumer only serves another one or a query, so it is neither listed nor counted. */
#define STREAM_UNLISTED "x-stream-unlisted"
/* A stream refuses a consumer that sets this, and a queue ignores it. A shovel thus tells the two apart. */
#define STREAM_PROBE "x-tokkimq-stream-probe"
/* A long: the offset of a message that the consumer has seen before, or -1. With it a shovel checks that the stream still has
 * that message. No filter hides the message's chunk. If the stream ends before that offset, the consumer begins at the first
 * message instead of waiting for the next one. Each delivery has STREAM_WRITTEN_HEADER. Version 0.11 ignores this argument. */
#define STREAM_MARK "x-tokkimq-stream-mark"
/* A long: the time of the message's chunk, in ms since 1970. It is the same on all replicas and in backups. */
#define STREAM_WRITTEN_HEADER "x-tokkimq-stream-written"

enum stream_turn { STREAM_TURN_ENDS, STREAM_TURN_BEGINS };

/* ---- asking (broker/ops/operation_stream.h) ---- */

/* What a stream remembers under a name. */
enum tracked_kind {
    TRACKED_SEQUENCE,               /* a publisher's last publishing id */
    TRACKED_OFFSET,                 /* a consumer's stored offset */
    TRACKED_KINDS,                  /* that clients can ask for */
    TRACKED_SENDER = TRACKED_KINDS, /* senders.h */
    TRACKED_ALL_KINDS,
};

#define STREAM_NONE UINT64_MAX

/* Each is STREAM_NONE when there is no such thing, but an unknown publisher has the sequence 0. */
struct stream_facts {
    uint64_t first_offset;           /* of the oldest entry */
    uint64_t last_offset;            /* of the newest committed entry */
    uint64_t last_chunk;             /* the first offset of that entry's chunk */
    uint64_t last_time_ms;           /* of that chunk */
    uint64_t tracked[TRACKED_KINDS]; /* under the name that was asked for */
    bool has_offset; /* one is stored; STREAM_NONE then stands for the one before 0 */
};

#endif
