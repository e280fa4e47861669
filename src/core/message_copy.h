/* SPDX-License-Identifier: Apache-2.0 */
/* A copy of a message on the heap, for threads that are no shard: what it says, and the beginning of its body. */
#ifndef TOKKI_CORE_MESSAGE_COPY_H
#define TOKKI_CORE_MESSAGE_COPY_H

#include "core/message.h"

/* Owner: who made it. Thread: one at a time. Freed by: mem_free. */
struct message_copy {
    struct str exchange;
    struct str routing_key;
    struct str properties;   /* flags and values: content_props_parse */
    struct str body;         /* as much of it as was asked for */
    uint64_t body_bytes;     /* all of it */
    uint64_t room;           /* for what is still missing of `body` */
    uint32_t trusted_deaths; /* image_trusted_deaths */
    uint8_t bytes[];
};

/* Copy what an image (message.h) has, and at most `body_max` bytes of the body. The body of a chained message is not in
 * its image: message_copy_add its parts, in their order. */
MUST_CHECK struct message_copy *message_copy_new(struct str image, uint16_t names_len,
                                                 uint64_t body_max);
/* Returns a new copy with other properties. `copy` has all the parts that it asked for. */
MUST_CHECK struct message_copy *message_copy_with(const struct message_copy *copy,
                                                  struct str properties);
void message_copy_add(struct message_copy *copy, struct str bytes);
/* Add part `i` of a chained body in memory. False: nothing is missing. Thread: the message's shard. */
bool message_copy_part(struct message_copy *copy, const struct message *message, uint32_t i);

static inline struct str message_whole_image(const struct message *message)
{
    return str_of(message_image(message), message->length);
}

#endif
