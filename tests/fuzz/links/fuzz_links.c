/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the frames that nodes of a cluster send each other. What can be read is written again as the same bytes. */
#include "../idle_shard.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "cluster/metadata/ephemeral_change.h"
#include "proto/peer/repeats.h"

#include <stdlib.h>

static void check_same(const struct writer *w, struct str payload)
{
    BUG_ON(w->failed || writer_len(w) != payload.len + PEER_FRAME_HEADER ||
               memcmp(w->start + PEER_FRAME_HEADER, payload.data, payload.len) != 0,
           "a frame of %zu bytes was written with %zu", payload.len, writer_len(w));
}

static void check_note(struct str payload, struct writer *w)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_note note;

    if (peer_note_read(&in, &note) != 0)
        return;
    peer_note_write(w, PEER_SETTLE, &note);
    check_same(w, payload);
}

static void check_question(struct str payload, struct writer *w)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_question question;

    if (peer_question_read(&in, &question) != 0)
        return;
    peer_question_write(w, &question);
    check_same(w, payload);
}

static void check_replica_note(struct str payload, struct writer *w)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_shelving shelving;
    struct replica_note note;

    if (peer_replica_read(&in, &note, &shelving) != 0)
        return;
    peer_replica_write(w, &note, &shelving);
    check_same(w, str_of(payload.data, PEER_REPLICA_BYTES));
}

static void check_names(struct str payload, struct writer *w)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_named_delivery entry = {0};

    peer_frame_begin(w, PEER_NAMES, payload.len);
    do {
        if (peer_named_delivery_read(&in, &entry) != 0)
            return;
        peer_named_delivery_write(w, entry);
    } while (!cursor_is_done(&in));
    check_same(w, payload);
}

/* Reads as who delivers it does: the frames of its body one after the other. */
static void walk_image(const struct peer_message *message)
{
    struct str image = message->image;
    const uint8_t *at = (const uint8_t *)image.data + message->names_len + MESSAGE_NAMES_TAIL;
    const uint8_t *end = (const uint8_t *)image.data + image.len;
    uint64_t bytes = 0;

    at += load_u32(at + 3) + MESSAGE_FRAME_OVERHEAD;
    while (at < end) {
        bytes += load_u32(at + 3);
        at += load_u32(at + 3) + MESSAGE_FRAME_OVERHEAD;
    }
    BUG_ON(at != end, "the last frame ends %td bytes behind the image", at - end);
    BUG_ON(!(message->flags & MESSAGE_CHAINED) && bytes != message->body_bytes, "another body");
}

static void check_message(struct cursor *in)
{
    struct peer_message message;

    if (peer_message_read(in, &message) == 0 && message.image.len > 0)
        walk_image(&message);
}

static void check_answer(struct str payload)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_answer answer;

    if (peer_answer_read(&in, &answer) == 0 && answer.has_message && answer.message.image.len > 0)
        walk_image(&answer.message);
}

static void check_hello(struct str payload, struct writer *w)
{
    struct cursor in = cursor_of_str(payload);
    struct peer_hello hello;

    /* An older node sends no history, and a newer one may send more. We write neither form. */
    if (peer_hello_read(&in, &hello) != 0 || !hello.has_history || cursor_left(&in) > 0)
        return;
    peer_hello_write(w, &hello);
    check_same(w, payload);
}

static void check_ephemeral(struct str payload)
{
    struct catalog_command_scratch scratch;
    struct ephemeral_changes again = {0};
    struct ephemeral_change change;
    struct cursor in;

    if (ephemeral_change_decode(payload, &change, &scratch) != 0)
        return;
    ephemeral_changes_add(&again, &change);
    in = ephemeral_changes_cursor(&again);
    BUG_ON(ephemeral_change_decode(cursor_longstr(&in), &change, &scratch) != 0 ||
               again.len != payload.len + 4,
           "a change of %zu bytes was written with %zu", payload.len, again.len);
    mem_free(again.bytes);
}

/* The input is a series of types, each with a slot or a piece. Any other type stands for the message that takes the pieces. */
static void check_repeats(struct cursor *in)
{
    struct shard *shard = idle_shard();
    struct peer_link link = {.stream.shard = shard};
    struct repeat_receiver receiver = {0};
    enum link_progress progress = LINK_TAKEN;

    while (progress == LINK_TAKEN && !in->failed) {
        enum peer_frame type = cursor_u8(in);

        if (type == PEER_KEEP || type == PEER_REPEAT) {
            progress = repeat_receiver_take(&receiver, &link, type, cursor_u16(in));
        } else if (type == PEER_PIECE) {
            struct cursor piece = cursor_of_str(cursor_shortstr(in));

            progress = link_add_piece(&link, &piece);
        } else {
            link_pieces_free(shard, &link.pieces);
        }
    }
    link_pieces_free(shard, &link.pieces);
    repeat_receiver_clear(&receiver, shard);
    BUG_ON(shard->blocks.bytes_in_use != 0, "a closed link keeps blocks");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte is the frame's type. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str payload = str_of(data + 1, size > 0 ? size - 1 : 0);
    struct cursor in = cursor_of_str(payload);
    size_t room = size + PEER_QUESTION_MAX;
    uint8_t *copy;
    struct writer w;

    if (size == 0)
        return 0;
    copy = malloc(room);
    BUG_ON(!copy, "no memory");
    w = writer_of(copy, room);
    switch (data[0]) {
    case PEER_HELLO:
        check_hello(payload, &w);
        break;
    case PEER_QUESTION:
        check_question(payload, &w);
        break;
    case PEER_ANSWER:
        check_answer(payload);
        (void)peer_stream_facts_read(payload);
        break;
    case PEER_REPLICA:
        check_replica_note(payload, &w);
        break;
    case PEER_EPHEMERAL:
        check_ephemeral(payload);
        break;
    case PEER_NAMES:
        check_names(payload, &w);
        break;
    case PEER_KEEP:
        check_repeats(&in);
        break;
    case PEER_PUBLISH:
    case PEER_PUBLISH_SAFELY:
        (void)cursor_u64(&in);
        check_message(&in);
        break;
    case PEER_DELIVER:
        (void)cursor_bytes(&in, 12);
        check_message(&in);
        break;
    default:
        check_note(payload, &w);
        break;
    }
    free(copy);
    return 0;
}
