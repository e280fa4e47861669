/* SPDX-License-Identifier: Apache-2.0 */
/* One block, which doubles. */
#include "proto/amqp10/partial.h"

#include "core/image.h"

/* Messages of one sender differ a little in their ids and properties. */
#define SIZE_STEP 256U

/* The guess is only made where the body may stay in place, so a small first frame never takes much memory. */
static size_t next_room(const struct partial *partial, size_t needed, size_t max)
{
    size_t guess = (partial->last_size / SIZE_STEP + 2) * SIZE_STEP;
    bool is_likely = guess >= needed && guess <= IMAGE_AROUND_BODY_MAX + IMAGE_AROUND_BEFORE;

    return MIN(is_likely ? guess : 2 * needed, max);
}

void partial_add(struct partial *partial, struct shard *shard, struct str payload, size_t max)
{
    size_t len = writer_len(&partial->bytes);

    if (!partial->block || len + payload.len > partial_room(partial)) {
        size_t room = next_room(partial, len + payload.len, max);
        uint32_t capacity = (uint32_t)(IMAGE_AROUND_BEFORE + room + IMAGE_AROUND_BEHIND);
        partial->block = partial->block ? block_resize(shard, partial->block, capacity)
                                        : block_new(shard, capacity);
        partial->bytes = writer_of(partial->block->data + IMAGE_AROUND_BEFORE, room);
        partial->bytes.pos += len;
    }
    writer_str(&partial->bytes, payload);
}

void partial_drop(struct partial *partial, struct shard *shard)
{
    block_unref(shard, partial->block, 1);
    *partial = (struct partial){.last_size = writer_len(&partial->bytes)};
}

/* A queue would keep the whole block, so most of it must be body. A footer would be in the way. */
struct block *partial_block(const struct partial *partial, const struct amqp10_sections *sections)
{
    struct str body = sections->body;

    if (!partial->block || body.len > IMAGE_AROUND_BODY_MAX ||
        partial->block->capacity > body.len + body.len / 4 ||
        body.data + body.len != (const char *)partial->bytes.pos)
        return NULL;
    return partial->block;
}
