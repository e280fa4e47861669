/* SPDX-License-Identifier: Apache-2.0 */
/* Every reader takes any bytes: nothing is used before it was checked. */
#include "proto/peer/frames.h"

#include "base/err.h"

/* Flags of a message that mean something on another node, and one of our own. */
#define WIRE_FLAGS                                                                                 \
    (MESSAGE_PERSISTENT | MESSAGE_REDELIVERED | MESSAGE_ONE_FRAME | MESSAGE_CHAINED |              \
     MESSAGE_DELAYED)
#define HAS_TIME MESSAGE_SHARED

#define FRAME_METHOD_END 0xCE
#define FRAME_BODY 3

/* ---- notes and the greeting ---- */

void peer_note_write(struct writer *w, enum peer_frame type, const struct peer_note *note)
{
    peer_frame_begin(w, type, PEER_NOTE_BYTES - PEER_FRAME_HEADER);
    writer_u8(w, note->how);
    writer_u32(w, note->consumer);
    writer_u32(w, note->count);
    writer_u64(w, note->number);
}

int peer_note_read(struct cursor *in, struct peer_note *out)
{
    out->how = cursor_u8(in);
    out->consumer = cursor_u32(in);
    out->count = cursor_u32(in);
    out->number = cursor_u64(in);
    return cursor_is_done(in) ? 0 : ERR_CORRUPT;
}

void peer_hello_write(struct writer *w, const struct peer_hello *hello)
{
    peer_frame_begin(w, PEER_HELLO, 5 + 4 + 12 + 1 + hello->name.len + 8);
    writer_bytes(w, "TOKKI", 5);
    writer_u16(w, hello->lowest);
    writer_u16(w, hello->highest);
    writer_u64(w, hello->start);
    writer_u32(w, hello->home);
    writer_shortstr(w, hello->name);
    writer_u64(w, hello->history);
}

/* Later versions may add something. */
int peer_hello_read(struct cursor *in, struct peer_hello *out)
{
    struct str magic = cursor_str(in, 5);

    out->lowest = cursor_u16(in);
    out->highest = cursor_u16(in);
    out->start = cursor_u64(in);
    out->home = cursor_u32(in);
    out->name = cursor_shortstr(in);
    out->has_history = cursor_left(in) >= 8;
    out->history = out->has_history ? cursor_u64(in) : 0;
    return !in->failed && str_equals(magic, STR("TOKKI")) ? 0 : ERR_CORRUPT;
}

/* ---- messages ---- */

void peer_message_head_write(struct writer *w, const struct message *message, uint64_t left_ms)
{
    writer_u8(w, (uint8_t)((message->flags & WIRE_FLAGS) | (left_ms ? HAS_TIME : 0)));
    writer_u16(w, message->names_len);
    writer_u32(w, message->body_bytes);
    if (left_ms)
        writer_u64(w, left_ms);
}

HOT int peer_message_read(struct cursor *in, struct peer_message *out)
{
    uint8_t flags = cursor_u8(in);

    out->names_len = cursor_u16(in);
    out->body_bytes = cursor_u32(in);
    out->left_ms = flags & HAS_TIME ? cursor_u64(in) : 0;
    out->image = cursor_str(in, cursor_left(in));
    out->flags = flags & WIRE_FLAGS;
    if (in->failed || (flags & ~(WIRE_FLAGS | HAS_TIME)))
        return ERR_CORRUPT;
    return out->image.len == 0 ||
                   peer_image_is_whole(out->image, out->names_len, out->flags, out->body_bytes)
               ? 0
               : ERR_CORRUPT;
}

void peer_tag_write(struct writer *w, const struct publish_tag *tag)
{
    writer_u64(w, tag->sender.source);
    writer_u64(w, tag->sender.token);
    writer_u64(w, tag->number);
    writer_u64(w, tag->previous);
    writer_u64(w, tag->floor);
    writer_u32(w, tag->epoch);
}

struct publish_tag peer_tag_read(struct cursor *in)
{
    struct publish_tag tag;

    tag.sender.source = cursor_u64(in);
    tag.sender.token = cursor_u64(in);
    tag.number = cursor_u64(in);
    tag.previous = cursor_u64(in);
    tag.floor = cursor_u64(in);
    tag.epoch = cursor_u32(in);
    return tag;
}

/* The body's frames, one after the other up to the end. Fills their sum. */
static bool read_body_frames(struct cursor *in, uint32_t *frames, uint64_t *bytes)
{
    while (!in->failed && cursor_left(in) > 0) {
        uint8_t type = cursor_u8(in);
        uint32_t size;
        (void)cursor_u16(in);
        size = cursor_u32(in);
        (void)cursor_bytes(in, size);
        if (cursor_u8(in) != FRAME_METHOD_END || type != FRAME_BODY)
            return false;
        *bytes += size;
        ++*frames;
    }
    return !in->failed;
}

HOT bool peer_image_is_whole(struct str image, uint16_t names_len, uint8_t flags,
                             uint32_t body_bytes)
{
    struct cursor in = cursor_of_str(image);
    uint32_t frames = 0;
    uint64_t bytes = 0;
    uint32_t header;

    (void)cursor_shortstr(&in);
    (void)cursor_shortstr(&in);
    if (in.failed || (size_t)((const char *)in.pos - image.data) != names_len)
        return false;
    (void)cursor_bytes(&in, MESSAGE_NAMES_TAIL + 3);
    header = cursor_u32(&in);
    (void)cursor_bytes(&in, header);
    if (cursor_u8(&in) != FRAME_METHOD_END || header < MESSAGE_HEADER_FIXED + 2 ||
        !read_body_frames(&in, &frames, &bytes))
        return false;
    if (flags & MESSAGE_CHAINED)
        return frames == 0;
    return bytes == body_bytes && (frames <= 1 || !(flags & MESSAGE_ONE_FRAME));
}

/* ---- questions and answers ---- */

void peer_standing_write(struct writer *w, const struct consumer_standing *standing)
{
    writer_u32(w, standing->epoch);
    writer_u32(w, standing->seniority);
    writer_u8(w, (uint8_t)(standing->is_active | standing->is_kept << 1));
}

struct consumer_standing peer_standing_read(struct cursor *in)
{
    struct consumer_standing standing = {.epoch = cursor_u32(in)};
    uint8_t flags;

    standing.seniority = cursor_u32(in);
    flags = cursor_u8(in);
    in->failed |= flags > 3;
    standing.is_active = (flags & 1) != 0;
    standing.is_kept = (flags & 2) != 0;
    return standing;
}

void peer_name_write(struct writer *w, struct message_name name)
{
    writer_u64(w, name.sequence);
    writer_u32(w, name.epoch);
}

struct message_name peer_name_read(struct cursor *in)
{
    struct message_name name = {.sequence = cursor_u64(in)};

    name.epoch = cursor_u32(in);
    return name;
}

void peer_named_delivery_write(struct writer *w, struct peer_named_delivery entry)
{
    writer_u64(w, entry.tag);
    writer_u64(w, entry.sequence);
}

int peer_named_delivery_read(struct cursor *in, struct peer_named_delivery *entry)
{
    uint64_t before = entry->tag;

    entry->tag = cursor_u64(in);
    entry->sequence = cursor_u64(in);
    return !in->failed && entry->tag > before ? 0 : ERR_CORRUPT;
}

void peer_question_write(struct writer *w, const struct peer_question *question)
{
    bool has_standing = (question->flags & PEER_HAS_STANDING) != 0;

    peer_frame_begin(w, PEER_QUESTION,
                     26 + 3 + question->vhost.len + question->queue.len + question->tag.len + 4 +
                         question->arguments.len + (has_standing ? PEER_STANDING_BYTES : 0));
    writer_u32(w, question->id);
    writer_u8(w, question->kind);
    writer_u8(w, question->flags);
    writer_u64(w, question->incarnation);
    writer_u32(w, question->consumer);
    writer_u32(w, (uint32_t)question->priority);
    writer_u32(w, question->prefetch);
    writer_shortstr(w, question->vhost);
    writer_shortstr(w, question->queue);
    writer_shortstr(w, question->tag);
    writer_longstr(w, question->arguments);
    if (has_standing)
        peer_standing_write(w, &question->standing);
}

int peer_question_read(struct cursor *in, struct peer_question *out)
{
    out->id = cursor_u32(in);
    out->kind = cursor_u8(in);
    out->flags = cursor_u8(in);
    out->incarnation = cursor_u64(in);
    out->consumer = cursor_u32(in);
    out->priority = (int32_t)cursor_u32(in);
    out->prefetch = cursor_u32(in);
    out->vhost = cursor_shortstr(in);
    out->queue = cursor_shortstr(in);
    out->tag = cursor_shortstr(in);
    out->arguments = cursor_longstr(in);
    out->standing =
        out->flags & PEER_HAS_STANDING ? peer_standing_read(in) : (struct consumer_standing){0};
    return cursor_is_done(in) ? 0 : ERR_CORRUPT;
}

void peer_answer_write(struct writer *w, const struct peer_answer *answer)
{
    peer_frame_begin(w, PEER_ANSWER, 35 + answer->text.len);
    writer_u32(w, answer->id);
    writer_u64(w, answer->place);
    writer_u8(w, (uint8_t)(answer->is_gone | answer->has_message << 1));
    writer_u16(w, answer->code);
    writer_u32(w, answer->first);
    writer_u32(w, answer->second);
    writer_u64(w, answer->tag);
    writer_longstr(w, answer->text);
}

int peer_answer_read(struct cursor *in, struct peer_answer *out)
{
    uint8_t flags;

    out->id = cursor_u32(in);
    out->place = cursor_u64(in);
    flags = cursor_u8(in);
    out->is_gone = flags & 1;
    out->has_message = (flags & 2) != 0;
    out->code = cursor_u16(in);
    out->first = cursor_u32(in);
    out->second = cursor_u32(in);
    out->tag = cursor_u64(in);
    out->text = cursor_longstr(in);
    if (in->failed || flags > 3)
        return ERR_CORRUPT;
    if (out->has_message)
        return peer_message_read(in, &out->message);
    return cursor_is_done(in) ? 0 : ERR_CORRUPT;
}

void peer_stream_facts_write(struct writer *w, const struct stream_facts *facts)
{
    writer_u64(w, facts->first_offset);
    writer_u64(w, facts->last_offset);
    writer_u64(w, facts->last_chunk);
    writer_u64(w, facts->last_time_ms);
    for (size_t kind = 0; kind < TRACKED_KINDS; kind++)
        writer_u64(w, facts->tracked[kind]);
    writer_u8(w, facts->has_offset);
}

struct stream_facts peer_stream_facts_read(struct str text)
{
    struct cursor in = cursor_of_str(text);
    struct stream_facts facts = {.first_offset = cursor_u64(&in)};

    facts.last_offset = cursor_u64(&in);
    facts.last_chunk = cursor_u64(&in);
    facts.last_time_ms = cursor_u64(&in);
    for (size_t kind = 0; kind < TRACKED_KINDS; kind++)
        facts.tracked[kind] = cursor_u64(&in);
    facts.has_offset = cursor_left(&in) > 0 && cursor_u8(&in) != 0; /* Older nodes omit it. */
    return facts;
}

/* ---- notes of replicated queues ---- */

void peer_replica_write(struct writer *w, const struct replica_note *note,
                        const struct peer_shelving *shelving)
{
    peer_frame_begin(w, PEER_REPLICA, PEER_REPLICA_BYTES);
    writer_u8(w, note->kind);
    writer_u8(w, note->flags);
    writer_u16(w, note->lane);
    writer_u32(w, note->epoch);
    writer_u32(w, note->feed);
    writer_u64(w, note->queue);
    writer_u64(w, note->first);
    writer_u64(w, note->end);
    writer_u64(w, note->value);
    writer_u8(w, (uint8_t)shelving->how);
    writer_u16(w, shelving->place);
}

int peer_replica_read(struct cursor *in, struct replica_note *out, struct peer_shelving *shelving)
{
    out->kind = cursor_u8(in);
    out->flags = cursor_u8(in);
    out->lane = cursor_u16(in);
    out->epoch = cursor_u32(in);
    out->feed = cursor_u32(in);
    out->queue = cursor_u64(in);
    out->first = cursor_u64(in);
    out->end = cursor_u64(in);
    out->value = cursor_u64(in);
    shelving->how = cursor_u8(in);
    shelving->place = cursor_u16(in);
    return in->failed || out->kind == 0 || out->kind >= NOTE_KINDS || shelving->how > SHELF_TAKE
               ? ERR_CORRUPT
               : 0;
}
