/* SPDX-License-Identifier: Apache-2.0 */
/* Messages on a link: their bytes are copied once when they are few, and sent from where they are when they are many. */
#include "base/array.h"
#include "base/err.h"
#include "broker/state/broker_shard.h"
#include "io/shard.h"
#include "proto/peer/link.h"

/* What is sent between nodes at most: the limit of AMQP's contents, and more than an image ever has. */
#define BODY_MAX (1ULL << 30)

/* ---- sending ---- */

static void send_piece_head(struct stream *stream, bool is_image, uint32_t bytes)
{
    struct writer w =
        writer_of(stream_reserve(stream, PEER_FRAME_HEADER + 1), PEER_FRAME_HEADER + 1);

    peer_frame_begin(&w, PEER_PIECE, bytes + 1);
    writer_u8(&w, is_image);
    stream_commit(stream, PEER_FRAME_HEADER + 1);
}

static void send_body_pieces(struct stream *stream, struct message *message)
{
    for (uint32_t i = 0; i < message->shared->chunk_count; i++) {
        uint32_t length = message->shared->chunks[i].length;
        struct block *block = message_hold_chunk(stream->shard, message, i);

        for (uint32_t at = 0; at < length; at += PEER_PIECE_MAX) {
            uint32_t part = MIN(length - at, PEER_PIECE_MAX);
            send_piece_head(stream, false, part);
            stream_write_borrowed(stream, block->data + at, part);
        }
        stream_unref_when_sent(stream, block);
    }
}

static void send_image_pieces(struct stream *stream, struct message *message, uint32_t length)
{
    const uint8_t *image = message_image(message);

    for (uint32_t at = 0; at < length; at += PEER_PIECE_MAX) {
        uint32_t part = MIN(length - at, PEER_PIECE_MAX);
        send_piece_head(stream, true, part);
        stream_write(stream, image + at, part);
    }
}

/* The frame up to the image, of which `image` bytes come in it. */
static inline void write_head(struct writer *w, enum peer_frame type, struct str head,
                              const struct message *message, uint64_t left_ms, uint32_t image)
{
    peer_frame_begin(w, type, head.len + peer_message_head_size(left_ms) + image);
    writer_str(w, head);
    peer_message_head_write(w, message, left_ms);
}

void link_send_content(struct peer_link *link, struct message *message)
{
    if (message->flags & MESSAGE_CHAINED)
        send_body_pieces(&link->stream, message);
    else
        send_image_pieces(&link->stream, message, message_image_len(message));
}

/* `length` is that of the image, or 0 if the other end has the image already. */
static void send_frame(struct stream *stream, enum peer_frame type, struct str head,
                       struct message *message, uint64_t left_ms, uint32_t length)
{
    size_t room = head.len + 64;
    struct writer w;

    if (length > PEER_IMAGE_MAX) {
        send_image_pieces(stream, message, length);
        length = 0;
    }
    w = writer_of(stream_reserve(stream, room), room);
    write_head(&w, type, head, message, left_ms, length);
    stream_commit(stream, writer_len(&w));
    if (length > LINK_COPY_MAX)
        stream_write_block(stream, message_hold(stream->shard, message), message_image(message),
                           length);
    else if (length > 0)
        stream_write(stream, message_image(message), length);
}

void link_send_after_content(struct peer_link *link, enum peer_frame type, struct str head,
                             struct message *message, uint64_t left_ms)
{
    send_frame(&link->stream, type, head, message, left_ms,
               message->flags & MESSAGE_CHAINED ? message_image_len(message) : 0);
}

/* Too much to be copied. */
static COLD void send_large(struct peer_link *link, enum peer_frame type, struct str head,
                            struct message *message, uint64_t left_ms)
{
    if (message->flags & MESSAGE_CHAINED)
        send_body_pieces(&link->stream, message);
    send_frame(&link->stream, type, head, message, left_ms, message_image_len(message));
}

HOT void link_send_message(struct peer_link *link, enum peer_frame type, struct str head,
                           struct message *message, uint64_t left_ms)
{
    struct stream *stream = &link->stream;
    uint32_t length = message_image_len(message);
    size_t room = head.len + 64 + length;
    struct writer w;

    if (UNLIKELY(!link->end))
        return;
    if (UNLIKELY(link_message_is_large(message))) {
        send_large(link, type, head, message, left_ms);
        return;
    }
    w = writer_of(stream_reserve(stream, room), room);
    write_head(&w, type, head, message, left_ms, length);
    writer_bytes(&w, message_image(message), length);
    stream_commit(stream, writer_len(&w));
}

/* ---- receiving ---- */

static void append_image(struct peer_link *link, struct str bytes)
{
    struct block *old = link->pieces.image;
    uint32_t before = old ? old->used : 0;
    struct block *all = block_new(link->stream.shard, before + (uint32_t)bytes.len);

    if (old) {
        memcpy(all->data, old->data, before);
        block_unref(link->stream.shard, old, 1);
    }
    memcpy(all->data + before, bytes.data, bytes.len);
    all->used = before + (uint32_t)bytes.len;
    link->pieces.image = all;
}

static void append_chunk(struct peer_link *link, struct str bytes)
{
    struct link_pieces *pieces = &link->pieces;
    struct block *block = block_copy_of(link->stream.shard, bytes);

    ARRAY_RESERVE(pieces->chunks, pieces->chunk_capacity, pieces->chunk_count + 1, 4);
    pieces->chunks[pieces->chunk_count++] = (struct message_chunk){block, (uint32_t)bytes.len};
    pieces->body_bytes += bytes.len;
}

enum link_progress link_add_piece(struct peer_link *link, struct cursor *in)
{
    bool is_image = cursor_u8(in) != 0;
    struct str bytes = cursor_str(in, cursor_left(in));
    uint64_t before =
        is_image ? (link->pieces.image ? link->pieces.image->used : 0) : link->pieces.body_bytes;

    if (in->failed || bytes.len == 0 || before + bytes.len > BODY_MAX)
        return LINK_BROKEN;
    if (is_image)
        append_image(link, bytes);
    else
        append_chunk(link, bytes);
    return LINK_TAKEN;
}

/* The image came in pieces. */
static COLD int take_joined_image(struct peer_link *link, const struct peer_message *in,
                                  struct message *out)
{
    struct block *image = link->pieces.image;

    if (!image || !peer_image_is_whole(str_of(image->data, image->used), in->names_len, in->flags,
                                       in->body_bytes))
        return ERR_CORRUPT;
    link->pieces.image = NULL;
    out->block = image;
    out->length = image->used;
    return 0;
}

/* The body came in pieces. */
static COLD int take_chain(struct peer_link *link, struct message *out)
{
    struct broker_shard *here = broker_of(link->stream.shard);
    struct link_pieces *pieces = &link->pieces;

    if (pieces->chunk_count == 0 ||
        load_u64(message_header_payload(out).data + 4) != pieces->body_bytes)
        return ERR_CORRUPT;
    message_share(out, &here->queues.descriptors);
    out->shared->chunks = pieces->chunks;
    out->shared->chunk_count = pieces->chunk_count;
    out->shared->body_bytes = pieces->body_bytes;
    *pieces = (struct link_pieces){0};
    return 0;
}

HOT int link_take_message(struct peer_link *link, const struct peer_message *in,
                          struct message *out)
{
    struct shard *shard = link->stream.shard;
    struct block *block = link->input.block;

    *out = (struct message){
        .names_len = in->names_len,
        .flags = in->flags,
        .body_bytes = in->body_bytes,
        .expires_ms = peer_deadline(in->left_ms, shard->now_ms),
    };
    if (LIKELY(in->image.len > 0)) {
        out->block = block;
        out->offset = (uint32_t)((const uint8_t *)in->image.data - block->data);
        out->length = (uint32_t)in->image.len;
        out->flags |= MESSAGE_IN_RECEIVE;
        block_ref(block, 1);
    } else if (take_joined_image(link, in, out) != 0) {
        return ERR_CORRUPT;
    }
    if (LIKELY(!(in->flags & MESSAGE_CHAINED)))
        return 0;
    if (take_chain(link, out) == 0)
        return 0;
    block_unref(shard, out->block, 1);
    return ERR_CORRUPT;
}
