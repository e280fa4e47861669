/* SPDX-License-Identifier: Apache-2.0 */
/* References of messages, and how a message changes shards. */
#include "core/message.h"

#include "base/bug.h"
#include "base/mem.h"
#include "io/shard.h"

/* An image of another shard is copied up to this size, so that small messages never make threads contend for a counter. */
#define COPY_MAX (8U * 1024U)

void message_share(struct message *message, struct pool *pool)
{
    struct message_shared *shared;

    if (message->flags & MESSAGE_SHARED)
        return;
    DEBUG_BUG_ON(message->spare > 0, "a descriptor holds one reference");
    shared = pool_take(pool);
    *shared = (struct message_shared){
        .place = {message->block, message->offset, message->length},
        .refs = 1,
        .body_bytes = message->body_bytes,
    };
    message->shared = shared;
    message->flags |= MESSAGE_SHARED;
}

static bool prefers_copy(const struct shard *shard, const struct block *block, uint32_t length)
{
    return block->shard != shard->id && length <= COPY_MAX;
}

struct block *message_hold(struct shard *shard, struct message *message)
{
    struct block *block = message_block(message);

    if (block->shard == shard->id)
        block_ref(block, 1);
    else if (!(message->flags & MESSAGE_SHARED) && message->spare > 0)
        message->spare--;
    else
        block_hold(shard, block);
    return block;
}

struct block *message_hold_chunk(struct shard *shard, const struct message *message, uint32_t i)
{
    return block_hold(shard, message->shared->chunks[i].block);
}

void message_prepare_references(struct shard *shard, struct message *message, uint32_t n)
{
    struct block *old = message_block(message);

    if ((message->flags & MESSAGE_SHARED) || message->spare >= n ||
        !prefers_copy(shard, old, message->length))
        return;
    message->block = block_copy_of(shard, str_of(message_image(message), message->length));
    block_unref(shard, old, 1U + message->spare);
    message->offset = 0;
    message->spare = 0;
    message->flags &= (uint8_t)~MESSAGE_IN_RECEIVE;
}

struct message message_reference(struct shard *shard, struct message *message)
{
    struct message copy;

    if (message->flags & MESSAGE_SHARED) {
        message->shared->refs++;
        return *message;
    }
    message_prepare_references(shard, message, 1);
    message_hold(shard, message);
    copy = *message;
    copy.spare = 0;
    return copy;
}

void message_ref(const struct message *message, uint32_t n)
{
    if (message->flags & MESSAGE_SHARED)
        message->shared->refs += n;
    else
        block_ref(message->block, n);
}

static void release_chain(struct shard *shard, struct message_shared *shared)
{
    for (uint32_t i = 0; i < shared->chunk_count; i++)
        block_unref(shard, shared->chunks[i].block, 1);
    mem_free(shared->chunks);
    mem_free(shared->logged_chunks);
}

void message_unref(struct shard *shard, struct pool *pool, const struct message *message)
{
    struct message_shared *shared;

    if (UNLIKELY(message->flags & MESSAGE_OUT))
        return;
    if (!(message->flags & MESSAGE_SHARED)) {
        block_unref(shard, message->block, 1U + message->spare);
        return;
    }
    shared = message->shared;
    DEBUG_BUG_ON(shared->refs == 0, "descriptor without references");
    if (--shared->refs > 0)
        return;
    block_unref(shard, shared->place.block, 1);
    release_chain(shard, shared);
    pool_give(pool, shared);
}

struct message_chunk *message_copy_chain(struct shard *shard, const struct message_chunk *chunks,
                                         uint32_t count)
{
    struct message_chunk *copy = count > 0 ? mem_alloc(count * sizeof *copy) : NULL;

    for (uint32_t i = 0; i < count; i++)
        copy[i] = (struct message_chunk){block_hold(shard, chunks[i].block), chunks[i].length};
    return copy;
}

/* Copy a descriptor that others still use. The copy has references of its own. */
static struct message_shared duplicate(struct shard *shard, const struct message_shared *from)
{
    const struct message_place *place = &from->place;
    struct message_shared copy = *from;

    if (prefers_copy(shard, place->block, place->length)) {
        copy.place.block =
            block_copy_of(shard, str_of(place->block->data + place->offset, place->length));
        copy.place.offset = 0;
    } else {
        block_hold(shard, place->block);
    }
    if (from->logged_chunks) {
        size_t bytes = from->logged_chunk_count * sizeof *from->logged_chunks;
        copy.logged_chunks = mem_alloc(bytes);
        memcpy(copy.logged_chunks, from->logged_chunks, bytes);
    }
    copy.chunks = message_copy_chain(shard, from->chunks, from->chunk_count);
    return copy;
}

/* Give up this entry's reference to the descriptor, and get what that holds. */
static struct message_shared take_content(struct shard *shard, struct pool *pool,
                                          struct message_shared *shared)
{
    struct message_shared content;
    if (shared->refs > 1) {
        content = duplicate(shard, shared);
        shared->refs--;
    } else {
        content = *shared;
        pool_give(pool, shared);
    }
    content.refs = 1;
    content.spilled_id = 0;
    return content;
}

void message_separate(struct shard *shard, struct pool *pool, struct message *message)
{
    struct message_shared content;

    if (!(message->flags & MESSAGE_CHAINED) &&
        !((message->flags & MESSAGE_SHARED) && message->shared->body_id != 0))
        return;
    content = take_content(shard, pool, message->shared);
    mem_free(content.logged_chunks);
    content.logged_chunks = NULL;
    content.logged_chunk_count = 0;
    content.body_id = 0;
    message->shared = pool_take(pool);
    *message->shared = content;
}

void message_export(struct shard *shard, struct pool *pool, struct message *message)
{
    struct message_shared content;

    if (!(message->flags & MESSAGE_SHARED)) {
        if (message->block->shard == shard->id && message->spare == 0) {
            block_ref(message->block, MESSAGE_SPARE_EXPORTED);
            message->spare = MESSAGE_SPARE_EXPORTED;
        }
        return;
    }
    content = take_content(shard, pool, message->shared);
    if (content.chunk_count > 0 || content.body_id != 0) {
        message->shared = mem_alloc(sizeof content);
        *message->shared = content;
        return;
    }
    message->flags &= (uint8_t)~MESSAGE_SHARED;
    if (!content.place.block->is_receive)
        message->flags &= (uint8_t)~MESSAGE_IN_RECEIVE;
    message->block = content.place.block;
    message->offset = content.place.offset;
    message->spare = 0;
}

void message_import(struct pool *pool, struct message *message)
{
    struct message_shared *shared;

    if (!(message->flags & MESSAGE_SHARED))
        return;
    shared = pool_take(pool);
    *shared = *message->shared;
    mem_free(message->shared);
    message->shared = shared;
}
