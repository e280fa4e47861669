/* SPDX-License-Identifier: Apache-2.0 */
/* One allocation for each copy: names, properties and the wanted part of the body stand behind each other. */
#include "core/message_copy.h"

#include "base/mem.h"
#include "core/image.h"

static void copy_body_frames(struct message_copy *copy, const uint8_t *at, const uint8_t *end)
{
    while (at < end && copy->room > 0) {
        uint32_t size = load_u32(at + 3);
        message_copy_add(copy, str_of(at + MESSAGE_FRAME_HEADER, size));
        at += MESSAGE_FRAME_OVERHEAD + (size_t)size;
    }
}

struct message_copy *message_copy_new(struct str image, uint16_t names_len, uint64_t body_max)
{
    const uint8_t *start = (const uint8_t *)image.data;
    const uint8_t *header = start + names_len + MESSAGE_NAMES_TAIL;
    size_t header_len = load_u32(header + 3);
    size_t fixed_len = MESSAGE_FRAME_HEADER + MESSAGE_HEADER_FIXED;
    size_t properties_len = header_len - MESSAGE_HEADER_FIXED;
    uint64_t body_bytes = load_u64(header + MESSAGE_FRAME_HEADER + 4);
    uint64_t room = MIN(body_bytes, body_max);
    struct message_copy *copy = mem_alloc(sizeof *copy + names_len + properties_len + room);
    uint8_t *properties = copy->bytes + names_len;

    memcpy(copy->bytes, start, names_len);
    memcpy(properties, header + fixed_len, properties_len);
    copy->exchange = str_of(copy->bytes + 1, copy->bytes[0]);
    copy->routing_key = str_of(copy->bytes + 2 + copy->bytes[0], copy->bytes[1 + copy->bytes[0]]);
    copy->properties = str_of(properties, properties_len);
    copy->body = str_of(properties + properties_len, 0);
    copy->body_bytes = body_bytes;
    copy->room = room;
    copy->trusted_deaths = image_trusted_deaths(start, names_len);
    copy_body_frames(copy, header + MESSAGE_FRAME_OVERHEAD + header_len, start + image.len);
    return copy;
}

struct message_copy *message_copy_with(const struct message_copy *copy, struct str properties)
{
    struct message_copy *other = mem_alloc(sizeof *other + copy->exchange.len +
                                           copy->routing_key.len + properties.len + copy->body.len);
    char *at = (char *)other->bytes;

    other->exchange = str_place(copy->exchange, &at);
    other->routing_key = str_place(copy->routing_key, &at);
    other->properties = str_place(properties, &at);
    other->body = str_place(copy->body, &at);
    other->body_bytes = copy->body_bytes;
    other->room = 0;
    other->trusted_deaths = copy->trusted_deaths;
    return other;
}

void message_copy_add(struct message_copy *copy, struct str bytes)
{
    size_t len = MIN((uint64_t)bytes.len, copy->room);

    if (len == 0)
        return;
    memcpy((uint8_t *)(uintptr_t)copy->body.data + copy->body.len, bytes.data, len);
    copy->body.len += len;
    copy->room -= len;
}

bool message_copy_part(struct message_copy *copy, const struct message *message, uint32_t i)
{
    const struct message_chunk *part;

    if (copy->room == 0 || !(message->flags & MESSAGE_CHAINED))
        return false;
    part = &message->shared->chunks[i];
    message_copy_add(copy, str_of(part->block->data, part->length));
    return true;
}
