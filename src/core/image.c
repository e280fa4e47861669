/* SPDX-License-Identifier: Apache-2.0 */
/* Writing an image anew with other properties. */
#include "core/image.h"

#include "base/bug.h"
#include "base/mem.h"
#include "io/shard.h"

#define FRAME_HEADER 2
#define FRAME_BODY 3
#define FRAME_END 0xCE
#define CLASS_BASIC 60
/* This takes the place of the frame end behind the names, which no client can change and no reader checks. The byte
 * before it is a number of deaths then (FORMAT.md). */
#define DEAD_LETTER_MARK 0xDE
#define MOVED_MARK 0xDD
#define FORWARDED_MARK 0xDC
#define MIGRATED_MARK 0xDB
/* A longer body is chained, in parts of this size. */
#define BODY_PART_BYTES IMAGE_AROUND_BODY_MAX

/* The header frame of `old` with `props`. Its channel number means nothing: each delivery writes
 * its own. */
static void write_header(struct writer *w, const struct message *old,
                         const struct content_props *props)
{
    size_t start = writer_len(w);

    writer_u8(w, FRAME_HEADER);
    writer_u16(w, 0);
    writer_u32(w, 0); /* the size, below */
    writer_bytes(w, message_header_payload(old).data, MESSAGE_HEADER_FIXED);
    content_props_write(w, props);
    BUG_ON(w->failed, "new properties are larger than was allowed for");
    store_u32(w->start + start + 3, (uint32_t)(writer_len(w) - start - MESSAGE_FRAME_HEADER));
    writer_u8(w, FRAME_END);
}

/* `names`: as at the beginning of an image, up to the frame's end. */
static void write_image(struct block *block, struct str names, const struct message *old,
                        const struct content_props *props)
{
    uint32_t old_header = (uint32_t)message_header_payload(old).len + MESSAGE_FRAME_OVERHEAD;
    struct writer w = writer_of(block->data, block->capacity);

    writer_bytes(&w, names.data, names.len);
    write_header(&w, old, props);
    writer_bytes(&w, message_content(old) + old_header, message_content_len(old) - old_header);
    BUG_ON(w.failed, "an image outgrew %u bytes", block->capacity);
    block->used = (uint32_t)writer_len(&w);
}

static void replace(struct shard *shard, struct pool *descriptors, struct message *message,
                    struct str names, const struct content_props *props, uint32_t more_bytes)
{
    struct block *block = block_new(shard, message->length + more_bytes);
    struct message old = *message;

    write_image(block, names, message, props);
    message->length = block->used;
    message->names_len = (uint16_t)(names.len - MESSAGE_NAMES_TAIL);
    if (message->flags & MESSAGE_CHAINED) {
        struct message_shared *shared = message->shared;
        block_unref(shard, shared->place.block, 1);
        shared->place = (struct message_place){block, 0, message->length};
        shared->spilled_id = 0;
        return;
    }
    message->block = block;
    message->offset = 0;
    message->spare = 0;
    message->flags &= (uint8_t) ~(MESSAGE_IN_RECEIVE | MESSAGE_SHARED);
    message_unref(shard, descriptors, &old);
}

void image_replace_properties(struct shard *shard, struct pool *descriptors,
                              struct message *message, const struct content_props *props,
                              uint32_t more_bytes)
{
    struct str names =
        str_of(message_image(message), (size_t)message->names_len + MESSAGE_NAMES_TAIL);

    replace(shard, descriptors, message, names, props, more_bytes);
}

void image_readdress(struct shard *shard, struct pool *descriptors, struct message *message,
                     struct str exchange, struct str routing_key, const struct content_props *props)
{
    uint8_t names[2 * 256 + MESSAGE_NAMES_TAIL];
    struct writer w = writer_of(names, sizeof names);

    writer_shortstr(&w, exchange);
    writer_shortstr(&w, routing_key);
    writer_u8(&w, 0); /* flags */
    writer_u8(&w, FRAME_END);
    message_separate(shard, descriptors, message);
    /* Other properties than the headers are those of the old image. */
    replace(shard, descriptors, message, str_of(names, writer_len(&w)), props,
            (uint32_t)(writer_len(&w) + props->headers.len + props->hidden.len) + 4 +
                CONTENT_HIDDEN_OVERHEAD);
}

bool image_has_original(const struct message *message)
{
    return image_own_deaths(message) > 0 || image_is_moved(message) || image_is_forwarded(message);
}

static bool says_moved(const uint8_t *tail)
{
    return tail[1] == MOVED_MARK || tail[1] == MIGRATED_MARK;
}

static uint32_t read_own_deaths(const uint8_t *tail)
{
    if (tail[1] != DEAD_LETTER_MARK && !says_moved(tail))
        return 0;
    return tail[0] == UINT8_MAX ? UINT32_MAX : tail[0];
}

uint32_t image_own_deaths(const struct message *message)
{
    return read_own_deaths(message_image(message) + message->names_len);
}

uint32_t image_trusted_deaths(const uint8_t *image, uint16_t names_len)
{
    return says_moved(image + names_len) ? UINT32_MAX : read_own_deaths(image + names_len);
}

void image_set_own_deaths(struct message *message, uint32_t count)
{
    uint8_t *tail = (uint8_t *)(uintptr_t)message_image(message) + message->names_len;

    tail[0] = (uint8_t)MIN(count, (uint32_t)UINT8_MAX);
    tail[1] = DEAD_LETTER_MARK;
}

void image_mark_moved(struct message *message)
{
    uint8_t *tail = (uint8_t *)(uintptr_t)message_image(message) + message->names_len;

    image_set_own_deaths(message, image_own_deaths(message));
    tail[1] = MOVED_MARK;
}

bool image_is_moved(const struct message *message)
{
    return says_moved(message_image(message) + message->names_len);
}

void image_mark_migrated(struct message *message)
{
    uint8_t *tail = (uint8_t *)(uintptr_t)message_image(message) + message->names_len;

    image_mark_moved(message);
    tail[1] = MIGRATED_MARK;
}

bool image_is_migrated(const struct message *message)
{
    return message_image(message)[message->names_len + 1] == MIGRATED_MARK;
}

void image_mark_forwarded(struct message *message)
{
    uint8_t *tail = (uint8_t *)(uintptr_t)message_image(message) + message->names_len;

    if (!image_is_moved(message) && image_own_deaths(message) == 0)
        tail[1] = FORWARDED_MARK;
}

bool image_is_forwarded(const struct message *message)
{
    return message_image(message)[message->names_len + 1] == FORWARDED_MARK;
}

/* An entry, without a block, for an image that ends with its header frame. */
static struct message entry_for(const struct message_draft *draft, uint64_t body_bytes)
{
    size_t names_len = 2 + draft->exchange.len + draft->routing_key.len;

    return (struct message){.names_len = (uint16_t)names_len,
                            .length =
                                (uint32_t)(names_len + MESSAGE_NAMES_TAIL + MESSAGE_HEADER_FIXED +
                                           draft->properties.len + MESSAGE_FRAME_OVERHEAD),
                            .body_bytes = (uint32_t)MIN(body_bytes, (uint64_t)UINT32_MAX)};
}

static void write_head(uint8_t *to, uint32_t length, const struct message_draft *draft,
                       uint64_t body_bytes)
{
    struct writer w = writer_of(to, length);

    writer_shortstr(&w, draft->exchange);
    writer_shortstr(&w, draft->routing_key);
    writer_u8(&w, 0); /* flags */
    writer_u8(&w, FRAME_END);
    writer_u8(&w, FRAME_HEADER);
    writer_u16(&w, 0);
    writer_u32(&w, (uint32_t)(MESSAGE_HEADER_FIXED + draft->properties.len));
    writer_u16(&w, CLASS_BASIC);
    writer_u16(&w, 0);
    writer_u64(&w, body_bytes);
    writer_str(&w, draft->properties);
    writer_u8(&w, FRAME_END);
    BUG_ON(w.failed, "an image of %u bytes has no room", length);
}

/* The block has `room` more bytes. */
static struct message begin(struct shard *shard, struct str exchange, struct str routing_key,
                            struct str properties, uint64_t body_bytes, uint32_t room)
{
    const struct message_draft draft = {exchange, routing_key, properties, {0}};
    struct message message = entry_for(&draft, body_bytes);

    message.block = block_new(shard, message.length + room);
    write_head(message.block->data, message.length, &draft, body_bytes);
    message.block->used = message.length;
    return message;
}

/* The frame of a body that is in its place already. */
static void frame_body(uint8_t *frame, uint32_t bytes)
{
    frame[0] = FRAME_BODY;
    store_u16(frame + 1, 0);
    store_u32(frame + 3, bytes);
    frame[MESSAGE_FRAME_HEADER + bytes] = FRAME_END;
}

/* The names may lie where the head goes, so that is made aside. */
bool image_around(struct block *block, const struct message_draft *draft, struct message *out)
{
    uint8_t head[IMAGE_AROUND_BEFORE - MESSAGE_FRAME_HEADER];
    uint32_t body_at = (uint32_t)((const uint8_t *)draft->body.data - block->data);
    struct message message = entry_for(draft, draft->body.len);

    BUG_ON(body_at < IMAGE_AROUND_BEFORE || draft->body.len > IMAGE_AROUND_BODY_MAX ||
               body_at + draft->body.len + IMAGE_AROUND_BEHIND > block->capacity,
           "a body of %zu bytes at %u of a block of %u", draft->body.len, body_at, block->capacity);
    if (message.length > sizeof head)
        return false;
    write_head(head, message.length, draft, draft->body.len);
    message.offset = body_at - MESSAGE_FRAME_HEADER - message.length;
    memcpy(block->data + message.offset, head, message.length);
    frame_body(block->data + body_at - MESSAGE_FRAME_HEADER, message.body_bytes);
    message.length += message.body_bytes + MESSAGE_FRAME_OVERHEAD;
    message.flags = MESSAGE_ONE_FRAME;
    message.block = block;
    block_ref(block, 1);
    *out = message;
    return true;
}

struct message image_begin(struct shard *shard, struct str exchange, struct str routing_key,
                           struct str properties, uint64_t body_bytes)
{
    return begin(shard, exchange, routing_key, properties, body_bytes, 0);
}

static void add_body_frame(struct message *message, struct str body)
{
    struct writer w =
        writer_of(message->block->data + message->length, body.len + MESSAGE_FRAME_OVERHEAD);

    writer_u8(&w, FRAME_BODY);
    writer_u16(&w, 0);
    writer_longstr(&w, body);
    writer_u8(&w, FRAME_END);
    message->length += (uint32_t)writer_len(&w);
    message->block->used = message->length;
}

static void chain_body(struct shard *shard, struct message_shared *shared, struct str body)
{
    shared->chunk_count = (uint32_t)((body.len + BODY_PART_BYTES - 1) / BODY_PART_BYTES);
    shared->chunks = mem_alloc(shared->chunk_count * sizeof *shared->chunks);
    for (uint32_t i = 0; i < shared->chunk_count; i++) {
        uint32_t len = (uint32_t)MIN(body.len, (size_t)BODY_PART_BYTES);
        struct block *block = block_new(shard, len);
        memcpy(block->data, body.data, len);
        block->used = len;
        shared->chunks[i] = (struct message_chunk){block, len};
        body = str_of(body.data + len, body.len - len);
    }
}

struct message image_new(struct shard *shard, struct pool *descriptors,
                         const struct message_draft *draft)
{
    bool is_chained = draft->body.len > BODY_PART_BYTES;
    uint32_t room = is_chained ? 0 : (uint32_t)draft->body.len + MESSAGE_FRAME_OVERHEAD;
    struct message message =
        begin(shard, draft->exchange, draft->routing_key, draft->properties, draft->body.len, room);

    if (is_chained) {
        message_share(&message, descriptors);
        chain_body(shard, message.shared, draft->body);
    } else if (draft->body.len > 0) {
        add_body_frame(&message, draft->body);
    }
    message.flags |= is_chained ? MESSAGE_CHAINED : MESSAGE_ONE_FRAME;
    return message;
}

struct writer image_open(struct shard *shard, size_t room, struct message *message)
{
    *message =
        begin(shard, STR(""), STR(""), NO_PROPERTIES, 0, (uint32_t)room + MESSAGE_FRAME_OVERHEAD);
    return writer_of(message->block->data + message->length + MESSAGE_FRAME_HEADER, room);
}

void image_close(struct shard *shard, struct pool *descriptors, const struct writer *body,
                 struct message *message)
{
    struct block *block = message->block;
    uint32_t bytes = (uint32_t)writer_len(body);
    uint8_t *frame = block->data + message->length;

    BUG_ON(body->failed, "a body outgrew its room");
    if (bytes == 0 || bytes > BODY_PART_BYTES) {
        *message = image_new(
            shard, descriptors,
            &(struct message_draft){.properties = NO_PROPERTIES, .body = writer_text(body)});
        block_unref(shard, block, 1);
        return;
    }
    store_u64(frame - 1 - NO_PROPERTIES.len - sizeof(uint64_t), bytes); /* in the header frame */
    frame_body(frame, bytes);
    block->used = message->length += bytes + MESSAGE_FRAME_OVERHEAD;
    message->body_bytes = bytes;
    message->flags |= MESSAGE_ONE_FRAME;
}

struct str body_copy(const struct message *message, uint8_t *to)
{
    struct body_reader reader = {.message = message};
    struct writer w = writer_of(to, message->body_bytes);
    struct str part;

    while (body_next(&reader, &part))
        writer_str(&w, part);
    return writer_text(&w);
}

bool body_next(struct body_reader *reader, struct str *part)
{
    const struct message *message = reader->message;
    const struct message_chunk *chunk;

    if (LIKELY(!(message->flags & MESSAGE_CHAINED))) {
        size_t at = message_header_payload(message).len + MESSAGE_FRAME_OVERHEAD + reader->at;
        const uint8_t *frame = message_content(message) + at;
        if (at == message_content_len(message))
            return false;
        *part = str_of(frame + MESSAGE_FRAME_HEADER, load_u32(frame + 3));
        reader->at += (uint32_t)part->len + MESSAGE_FRAME_OVERHEAD;
        return true;
    }
    if (reader->at == message->shared->chunk_count)
        return false;
    chunk = &message->shared->chunks[reader->at++];
    *part = str_of(chunk->block->data, chunk->length);
    return true;
}
