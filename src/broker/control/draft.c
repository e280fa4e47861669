/* SPDX-License-Identifier: Apache-2.0 */
/* Bodies are copied part by part, so that a large one does not hold up the shard. */
#include "broker/control/draft.h"

#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "core/image.h"
#include "io/call.h"

#define PART_BYTES (256U * 1024U)

bool draft_copy_body(const struct message_draft *draft, struct draft_parts *parts,
                     struct shard *shard)
{
    struct str body = draft->body;
    uint32_t count = (uint32_t)((body.len + PART_BYTES - 1) / PART_BYTES);

    if (!parts->list && count > 0)
        parts->list = mem_alloc(count * sizeof *parts->list);
    while (parts->count < count) {
        size_t from = (size_t)parts->count * PART_BYTES;
        uint32_t len = (uint32_t)MIN(body.len - from, (size_t)PART_BYTES);
        struct block *block;
        if (parts->count > 0 && !call_has_time(shard))
            return false;
        block = block_new(shard, len);
        memcpy(block->data, body.data + from, len);
        block->used = len;
        parts->list[parts->count++] = (struct message_chunk){block, len};
    }
    return true;
}

struct message draft_finish(const struct message_draft *draft, struct draft_parts *parts,
                            struct broker_shard *here)
{
    struct message message = image_begin(here->shard, draft->exchange, draft->routing_key,
                                         draft->properties, draft->body.len);

    if (parts->count == 0) {
        message.flags |= MESSAGE_ONE_FRAME;
        return message;
    }
    message_share(&message, &here->queues.descriptors);
    message.shared->chunks = parts->list;
    message.shared->chunk_count = parts->count;
    message.flags |= MESSAGE_CHAINED;
    *parts = (struct draft_parts){0};
    return message;
}

void draft_drop(struct draft_parts *parts, struct shard *shard)
{
    for (uint32_t i = 0; i < parts->count; i++)
        block_unref(shard, parts->list[i].block, 1);
    mem_free(parts->list);
    *parts = (struct draft_parts){0};
}

size_t draft_bytes(const struct message_draft *draft)
{
    return draft->exchange.len + draft->routing_key.len + draft->properties.len + draft->body.len;
}

struct message_draft draft_place(const struct message_draft *draft, char **at)
{
    struct message_draft copy;

    copy.exchange = str_place(draft->exchange, at);
    copy.routing_key = str_place(draft->routing_key, at);
    copy.properties = str_place(draft->properties, at);
    copy.body = str_place(draft->body, at);
    return copy;
}
