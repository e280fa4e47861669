/* SPDX-License-Identifier: Apache-2.0 */
/* What two nodes say to each other: the frames of a link, written and read. */
#ifndef TOKKI_PROTO_PEER_FRAMES_H
#define TOKKI_PROTO_PEER_FRAMES_H

#include "base/cursor.h"
#include "cluster/replica/note.h"
#include "core/message.h"
#include "core/queue/model/claim.h"
#include "core/refusal.h"
#include "core/sender.h"
#include "core/stream/requests.h"

/* All numbers are big-endian.
 *
 *     frame     length:32 type:8 payload            `length` is that of type and payload
 *
 * The node that has dialled uses queues of the other one, the home. "->": it says this to the home.
 *
 *     HELLO     <-> "TOKKI" lowest version:16 highest:16 start:64 node's number:32 name history:64
 *     NOTE      how:8 consumer:32 count:32 number:64, for these types:
 *       BEAT      <-> I live. number: my wall clock in ms; consumer, count: the upper and the lower half of my
 *                     monotonic clock in ms. Before version 9 they are 0, and ignored
 *       PLACE     ->  number: what follows was decided when the catalog was there
 *       SEEN      ->  number: clients of the other node see all that was decided up to there
 *       STATE     <-  how: enum peer_state bits; count: MiB of room in the store, or 0 for plenty
 *       CONFIRM   <-  how: enum confirm_answer, number: of a PUBLISH_SAFELY, counted from 1
 *       LEND      ->  consumer, count: it may get so many more deliveries; how: consumer.keeps_turn, ignored before version 9
 *       RECALL    ->  consumer: give back what it does not need
 *       ASK       <-  consumer: it needs a place; count: 1 if lower priorities wait for LEND or DECLINE, since version 9
 *       DECLINE   ->  consumer: it gets no place now; since version 9
 *       RETURN    <-  consumer, count: the answer to RECALL
 *       PING      <-> consumer, count: the steps of broker/session/byte_window.h, or their answer; since version 9
 *       CANCELLED <-  consumer: its queue is gone
 *       ACTIVITY  <-  consumer, count: 1 if it is the single active one, 0 if it waits; since version 5
 *       SETTLE    ->  how: enum queue_settle_how, number: the first tag, count: so many follow each other
 *       SETTLE_SAFELY ->  the same, counted and confirmed like a PUBLISH_SAFELY; since version 3
 *       EPHEMERAL_SEEN -> number: clients of this node see the home's ephemeral changes up to there; consumer: a digest of
 *                     the nodes that are linked to this one; since version 7
 *       EPHEMERAL_COPY <-> consumer: a third node. It asks for a copy of that node's ephemeral queues. In the answer, how: 1 if
 *                     the EPHEMERAL frames up to the next end of a set are that copy, 0 if there is none; since version 8
 *       ABSENT    ->  consumer: a third node that has been out of reach for long (absence.h). how: 1 if it has
 *                     only just refused a connection; since version 9
 *       TARGET    ->  number: the incarnation of a further queue for the next PUBLISH or PUBLISH_SAFELY. It counts as such a
 *                     frame of its own, before that one; since version 9
 *       KEEP      <-  count: a slot (repeats.h). It gets the pieces since the last message, maybe none; since version 9
 *       REPEAT    <-  count: a slot. Its pieces count as sent again; since version 9
 *     EPHEMERAL <-  a change of the home's ephemeral queues (cluster/metadata/ephemeral_change.c); since version 7
 *     PIECE     <-> of the image:8 bytes            of the message that follows, when it is large
 *     PUBLISH   ->  queue's incarnation:64 message
 *     PUBLISH_SAFELY ->  the same, to be confirmed
 *     PUBLISH_NUMBERED -> queue's incarnation:64 source:64 token:64 number:64 previous:64 floor:64 epoch:32 message
 *                   counted and confirmed like a PUBLISH_SAFELY (broker/remote/publish_numbered.h); since version 6
 *     DELIVER   <-  consumer:32 tag:64 message      since version 9 the tag's top byte is the lane of a classic queue
 *     DELIVER_NAMED <- consumer:32 tag:64 sequence:64 epoch:32 message      of a replicated queue; since version 9
 *     NAMES     <-  [tag:64 sequence:64 ...]      of open deliveries whose queue has become replicated; tags ascend; since version 9
 *     REPLY     ->  shard:16 slot:32 generation:32 token:64 message      a direct reply
 *     REPLY_FROM -> vhost:32 and the same, with the reply_vhost_number of the sender; since version 9
 *     QUESTION  ->  struct peer_question
 *     ANSWER    <-  struct peer_answer
 *     USAGE     ->  kind:8 connections:32 channels:32 name      struct usage_report; since version 2
 *     FULL_SHARE -> state:8 incarnation:64 name        of a vhost with max-bytes (full_shares.c); since version 9
 *     OVERFLOW  <-  number:64 name      that queue was full; before the CONFIRM with this number; since version 5
 *     REPLICA   <-> kind:8 flags:8 lane:16 epoch:32 feed:32 queue:64 first:64 end:64 value:64 shelving:8 place:16 [message]
 *                   struct replica_note; since version 3. With a message, `flags` and `end` are its flags and time left
 *
 *     message   flags:8 names-length:16 body-size:32 [time left:64, ms] image    (core/message.h)
 *
 * The image of a message is in its frame, but when it is large in PIECE frames before; so is a chained body. */
enum peer_frame {
    PEER_HELLO = 1,
    PEER_BEAT,
    PEER_PLACE,
    PEER_SEEN,
    PEER_STATE,
    PEER_CONFIRM,
    PEER_LEND,
    PEER_RECALL,
    PEER_ASK,
    PEER_RETURN,
    PEER_CANCELLED,
    PEER_SETTLE,
    PEER_PIECE,
    PEER_PUBLISH,
    PEER_PUBLISH_SAFELY,
    PEER_DELIVER,
    PEER_REPLY,
    PEER_QUESTION,
    PEER_ANSWER,
    PEER_REPLICA,
    PEER_SETTLE_SAFELY,
    PEER_USAGE = 32,
    PEER_ACTIVITY,
    PEER_OVERFLOW,
    PEER_PUBLISH_NUMBERED,
    PEER_EPHEMERAL,
    PEER_EPHEMERAL_SEEN,
    PEER_EPHEMERAL_COPY,
    PEER_FULL_SHARE,
    PEER_DELIVER_NAMED,
    PEER_ABSENT,
    PEER_DECLINE,
    PEER_REPLY_FROM,
    PEER_PING,
    PEER_TARGET,
    PEER_KEEP,
    PEER_REPEAT,
    PEER_NAMES,
};

#define PEER_VERSION_LOWEST 1U
#define PEER_VERSION_HIGHEST 9U
/* The first version with NOTE_ANNOTATE, PEER_ACTIVITY and PEER_OVERFLOW. Older nodes are not sent these. */
#define PEER_VERSION_OUTCOMES 5U

#define PEER_FRAME_HEADER 5U
/* Of a frame, without its length. The receiver must have room for it (io/input.h). */
#define PEER_FRAME_MAX (512U * 1024U)
/* Larger images go in pieces. */
#define PEER_IMAGE_MAX (384U * 1024U)
#define PEER_PIECE_MAX (256U * 1024U)
#define PEER_NOTE_BYTES (PEER_FRAME_HEADER + 17U)
/* One entry of a NAMES frame has so many bytes. */
#define PEER_NAMES_ENTRY_BYTES 16U
#define PEER_QUESTION_MAX (2U * 256U + 64U + 256U)

enum peer_state {
    PEER_LOW_MEMORY = 1 << 0,
    PEER_LOW_DISK = 1 << 1,
    PEER_IS_BEHIND = 1 << 2,     /* publishers must wait */
    PEER_EXCESS_OUTPUT = 1 << 3, /* Large stored messages must wait. It is sent since version 9. */
    PEER_STOPS = 1 << 4,         /* This is the last frame of a node that stops, since version 9. */
    PEER_EXEMPTS_LINKS = 1 << 5, /* Its memory alarm blocks no shovels, since version 9. */
    PEER_TIGHT_DISK = 1 << 6,    /* Its disk alarm is near, since version 9. */
};

struct peer_hello {
    uint16_t lowest;
    uint16_t highest;
    uint64_t start; /* random: another one after each start of the node */
    uint32_t home;  /* queue_home of its queues */
    struct str name;
    uint64_t history; /* struct peers */
    bool has_history; /* when read: older versions send none */
};

struct peer_note {
    uint8_t how;
    uint32_t consumer;
    uint32_t count;
    uint64_t number;
};

/* A message as it was read: the pieces, if any, came before. */
struct peer_message {
    uint8_t flags; /* enum message_flag */
    uint16_t names_len;
    uint32_t body_bytes;
    uint64_t left_ms; /* until it expires, or with MESSAGE_DELAYED may be delivered; 0: never */
    struct str image; /* "": in pieces */
};

/* Bits of peer_question.flags. */
enum peer_question_flag {
    PEER_NO_ACK = 1 << 0,
    PEER_EXCLUSIVE = 1 << 1,
    PEER_IF_UNUSED = 1 << 2,
    PEER_IF_EMPTY = 1 << 3,
    PEER_IS_LEAVING = 1 << 4,
    /* Since version 9. */
    PEER_FOR_ANY_QUEUE = 1 << 0, /* FAR_ANNOTATE, which has no use for PEER_NO_ACK */
    PEER_ONLY_LOOKS = 1 << 0,    /* FAR_COUNT, likewise; an older node ignores this flag */
    PEER_KEEPS_TURN = 1 << 2,    /* FAR_CONSUME, which has no use for PEER_IF_UNUSED */
    PEER_IF_UNREAD = 1 << 3, /* FAR_CONSUME, in place of PEER_IF_EMPTY; an older node ignores it */
    PEER_HAS_STANDING = 1 << 5, /* `standing` follows the arguments */
    PEER_HAS_CONSUMER = 1 << 6, /* FAR_CLAIM: `consumer` is to hold the deliveries */
    PEER_LENDS_PLACES =
        1 << 7, /* FAR_CONSUME: the answer's `first` says how many the consumer has taken */
};

/* On the wire in this order. */
struct peer_question {
    uint32_t id;
    uint8_t kind; /* enum far_kind */
    uint8_t flags;
    uint64_t incarnation; /* of the queue; FAR_ANNOTATE: the tag of the delivery */
    uint32_t consumer;
    int32_t priority;
    uint32_t prefetch;
    struct str vhost; /* these are short strings, but the last a long one */
    struct str queue; /* or the address for direct replies */
    struct str tag;
    struct str arguments; /* FAR_CLAIM: for each claim sequence:64 epoch:32 was redelivered:8 */
    struct consumer_standing standing;
};

struct peer_answer {
    uint32_t id;
    uint64_t
        place; /* the home's catalog: the asker sees what the answer tells of when it is there, too */
    bool is_gone; /* the queue; all else is not set */
    bool has_message;
    uint16_t code; /* of a refusal, or 0 */
    uint32_t first;
    uint32_t second;
    uint64_t tag;
    struct str text; /* of a refusal; a long string */
    struct peer_message message;
};

/* An entry of a NAMES frame. */
struct peer_named_delivery {
    uint64_t tag;
    uint64_t sequence;
};

/* What the receiver of a NOTE_ADD does with a place on its shelf (replication.c). */
struct peer_shelving {
    enum { SHELF_UNUSED, SHELF_PUT, SHELF_TAKE /* no message follows */ } how;
    uint16_t place;
};

#define PEER_REPLICA_BYTES 47U
#define PEER_REPLICA_FLAGS (MESSAGE_PERSISTENT | MESSAGE_REDELIVERED)

/* ---- writing ---- */

/* The length and type of a frame whose payload has `size` bytes. */
static inline void peer_frame_begin(struct writer *w, enum peer_frame type, size_t size)
{
    writer_u32(w, (uint32_t)size + 1);
    writer_u8(w, (uint8_t)type);
}

void peer_note_write(struct writer *w, enum peer_frame type, const struct peer_note *note);
void peer_hello_write(struct writer *w, const struct peer_hello *hello);
/* Writes at most PEER_QUESTION_MAX bytes and the arguments. */
void peer_question_write(struct writer *w, const struct peer_question *question);
/* Writes the answer without its message. */
void peer_answer_write(struct writer *w, const struct peer_answer *answer);
#define PEER_ANSWER_MAX (PEER_FRAME_HEADER + 35U + REFUSAL_TEXT_MAX)

/* As if no message followed. */
void peer_replica_write(struct writer *w, const struct replica_note *note,
                        const struct peer_shelving *shelving);

#define PEER_TAG_BYTES 44U
void peer_tag_write(struct writer *w, const struct publish_tag *tag);

/* peer_message.left_ms */
static inline uint64_t peer_time_left(const struct message *message, uint64_t now_ms)
{
    if (LIKELY(message->expires_ms == 0))
        return 0;
    return message->expires_ms > now_ms ? message->expires_ms - now_ms : 1;
}

/* This is the inverse of peer_time_left, whose 1 also stands for a TTL of 0. */
static inline uint64_t peer_deadline(uint64_t left_ms, uint64_t now_ms)
{
    if (LIKELY(left_ms == 0))
        return 0;
    return left_ms == 1 ? now_ms : now_ms + left_ms;
}

/* What stands before the image. `left_ms` as in peer_message. */
static inline size_t peer_message_head_size(uint64_t left_ms)
{
    return left_ms ? 15U : 7U;
}
void peer_message_head_write(struct writer *w, const struct message *message, uint64_t left_ms);

/* ---- reading; ERR_CORRUPT: no peer writes this ---- */

MUST_CHECK int peer_note_read(struct cursor *in, struct peer_note *out);
MUST_CHECK int peer_hello_read(struct cursor *in, struct peer_hello *out);
MUST_CHECK int peer_replica_read(struct cursor *in, struct replica_note *out,
                                 struct peer_shelving *shelving);
/* Sets in->failed when the bytes are too few. */
struct publish_tag peer_tag_read(struct cursor *in);
/* All that is left of `in`. */
MUST_CHECK int peer_message_read(struct cursor *in, struct peer_message *out);
MUST_CHECK int peer_question_read(struct cursor *in, struct peer_question *out);
MUST_CHECK int peer_answer_read(struct cursor *in, struct peer_answer *out);
/* The `text` of an answer to FAR_STREAM; since version 4. */
void peer_stream_facts_write(struct writer *w, const struct stream_facts *facts);
struct stream_facts peer_stream_facts_read(struct str text);

/* Since version 9 the `text` of an answer to FAR_CONSUME is a standing, and that to FAR_GET is a standing and a name. That to
 * FAR_CLAIM is a standing and a byte for each claim, its outcome; those that are granted have the tags from `tag` on.
 * The readers set in->failed when the bytes are too few. */
#define PEER_STANDING_BYTES 9U
#define PEER_NAME_BYTES 12U
void peer_standing_write(struct writer *w, const struct consumer_standing *standing);
struct consumer_standing peer_standing_read(struct cursor *in);
void peer_name_write(struct writer *w, struct message_name name);
struct message_name peer_name_read(struct cursor *in);

void peer_named_delivery_write(struct writer *w, struct peer_named_delivery entry);
/* Tags ascend, so `entry` must hold the entry before, or zeros at the beginning of the frame. */
MUST_CHECK int peer_named_delivery_read(struct cursor *in, struct peer_named_delivery *entry);

/* Is `image` one (core/message.h), in all its parts? Who delivers it relies on that. */
bool peer_image_is_whole(struct str image, uint16_t names_len, uint8_t flags, uint32_t body_bytes);

#endif
