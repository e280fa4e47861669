/* SPDX-License-Identifier: Apache-2.0 */
/* One piece of the heap, which doubles. */
#include "proto/amqp10/partial.h"

#include "base/mem.h"
#include "core/image.h"

#define BEFORE_BYTES (sizeof(struct block) + IMAGE_AROUND_BEFORE)
/* Messages of one sender differ a little in their ids and properties. */
#define SIZE_SLACK 256U

/* The guess is only made where the body may stay in place, so a small first frame never takes much memory. */
static size_t next_room(const struct partial *partial, size_t needed, size_t max)
{
    size_t guess = partial->last_size + SIZE_SLACK;
    bool is_likely = guess >= needed && guess <= IMAGE_AROUND_BODY_MAX + IMAGE_AROUND_BEFORE;

    return MIN(is_likely ? guess : 2 * needed, max);
}

void partial_add(struct partial *partial, struct str payload, size_t max)
{
    size_t len = writer_len(&partial->bytes);

    if (!partial->memory || len + payload.len > partial_room(partial)) {
        size_t room = next_room(partial, len + payload.len, max);
        partial->memory = mem_resize(partial->memory, BEFORE_BYTES + room + IMAGE_AROUND_BEHIND);
        partial->bytes = writer_of(partial->memory + BEFORE_BYTES, room);
        partial->bytes.pos += len;
    }
    writer_str(&partial->bytes, payload);
}

void partial_drop(struct partial *partial, struct shard *shard)
{
    if (partial->is_block)
        block_unref(shard, (struct block *)(void *)partial->memory, 1);
    else
        mem_free(partial->memory);
    *partial = (struct partial){.last_size = writer_len(&partial->bytes)};
}

/* A queue would keep all of the memory, so most of it must be body. A footer would be in the way. */
struct block *partial_block(struct partial *partial, struct shard *shard,
                            const struct amqp10_sections *sections)
{
    size_t capacity = IMAGE_AROUND_BEFORE + partial_room(partial) + IMAGE_AROUND_BEHIND;

    if (!partial->memory || sections->body.len > IMAGE_AROUND_BODY_MAX ||
        capacity > sections->body.len + sections->body.len / 4 ||
        sections->body.data + sections->body.len != (const char *)partial->bytes.pos)
        return NULL;
    if (!partial->is_block)
        (void)block_adopt(shard, partial->memory, (uint32_t)capacity);
    partial->is_block = true;
    return (struct block *)(void *)partial->memory;
}
