/* SPDX-License-Identifier: Apache-2.0 */
/* The frames of a message that has several. They are gathered in memory that can become the message's own. */
#ifndef TOKKI_PROTO_AMQP10_PARTIAL_H
#define TOKKI_PROTO_AMQP10_PARTIAL_H

#include "core/amqp10/sections.h"
#include "io/shard.h"

/* All 0: nothing has come. Owner: its link. Freed by: partial_drop. */
struct partial {
    struct writer bytes; /* in `block`, behind room for a message's head */
    struct block *block; /* one reference */
    size_t last_size;    /* of the message before, which the next one probably has, too */
};

static inline size_t partial_room(const struct partial *partial)
{
    return (size_t)(partial->bytes.end - partial->bytes.start);
}

/* The whole message has at most `max` bytes. */
void partial_add(struct partial *partial, struct shard *shard, struct str payload, size_t max);
void partial_drop(struct partial *partial, struct shard *shard);

/* After the last frame: the block that holds the body of these sections, for image_around. NULL: the body had better be
 * copied. Borrowed. */
struct block *partial_block(const struct partial *partial, const struct amqp10_sections *sections);

#endif
