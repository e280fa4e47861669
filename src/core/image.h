/* SPDX-License-Identifier: Apache-2.0 */
/* Images (message.h draws them): written anew when a message must say something else than its
 * publisher did. */
#ifndef TOKKI_CORE_IMAGE_H
#define TOKKI_CORE_IMAGE_H

#include "core/content.h"
#include "core/message.h"

/* Give `message` an image of its own with `props`, at most `more_bytes` larger than the old one.
 * Names and body stay. `props` may borrow from the old image. Thread: the shard that `message` is
 * on; it is in no queue yet. */
void image_replace_properties(struct shard *shard, struct pool *descriptors,
                              struct message *message, const struct content_props *props,
                              uint32_t more_bytes);

/* The same, and the message says that it was published to `exchange` with `routing_key`. It may
 * share its bytes with entries of queues: they keep theirs. */
void image_readdress(struct shard *shard, struct pool *descriptors, struct message *message,
                     struct str exchange, struct str routing_key,
                     const struct content_props *props);

/* A client may publish a message again with the x-death that it has received, so the header does not tell which deaths
 * the broker has recorded since. These are the first entries, and the image of a dead letter has their number. It is 0
 * for every other image, and UINT32_MAX when all entries are meant. */
uint32_t image_own_deaths(const struct message *message);
/* Returns how many x-death entries, from the first, are not suspected of coming from a client. That is all of them
 * (UINT32_MAX) if a job or a migration has moved the message, because a move does not keep the broker's count. */
uint32_t image_trusted_deaths(const uint8_t *image, uint16_t names_len);
/* `message` must come straight from image_readdress or image_new. */
void image_set_own_deaths(struct message *message, uint32_t count);
/* A job, a restore or a migration marks the messages that it moves, so that no queue takes them for new publishes. Clients
 * cannot set the mark. Nobody else may use the image yet, and image_set_own_deaths must not follow. */
void image_mark_moved(struct message *message);
bool image_is_moved(const struct message *message);
/* Returns whether the message was made from one in another queue, which is kept until the confirm. These are dead letters,
 * moved messages, and those that are marked as forwarded. */
bool image_has_original(const struct message *message);
/* A message with this mark counts as moved. Its queue has accepted it at another broker, so it also passes
 * x-message-deduplication. */
void image_mark_migrated(struct message *message);
bool image_is_migrated(const struct message *message);
/* This weaker mark is for a message that a link has taken out of another queue. It is never a duplicate, but may be
 * the newest value of its key. A moved message or a dead letter keeps its own mark. */
void image_mark_forwarded(struct message *message);
bool image_is_forwarded(const struct message *message);

/* A new message with these names and properties (flags and values), and without its body: `message->block` has one
 * reference, the body of `body_bytes` is to be chained to it. Names are at most 255 bytes long. Thread: the shard's. */
struct message image_begin(struct shard *shard, struct str exchange, struct str routing_key,
                           struct str properties, uint64_t body_bytes);

/* What a message is made of that did not come as AMQP frames. All is borrowed. */
struct message_draft {
    struct str exchange;
    struct str routing_key; /* at most 255 bytes, like the exchange */
    struct str properties;  /* flags and values (core/content.h) */
    struct str body;
};

/* A new message with a copy of all of `draft`, and one reference. Thread: the shard's. */
struct message image_new(struct shard *shard, struct pool *descriptors,
                         const struct message_draft *draft);

#define IMAGE_AROUND_BEFORE 4096U
#define IMAGE_AROUND_BEHIND 1U
#define IMAGE_AROUND_BODY_MAX (256U * 1024U)

/* The same without a copy of the body, which lies in `block` and is not empty. The image is written around it, over at
 * most IMAGE_AROUND_BEFORE bytes before it and IMAGE_AROUND_BEHIND behind it, and takes a reference of its own. False:
 * names and properties need more room, and nothing was changed. */
MUST_CHECK bool image_around(struct block *block, const struct message_draft *draft,
                             struct message *out);

/* The flags of a message without properties. */
#define NO_PROPERTIES STR("\0\0")

/* A new message without names and properties, whose body of at most `room` bytes is written in place: write it with the
 * returned writer, then call image_close. */
struct writer image_open(struct shard *shard, size_t room, struct message *message);
void image_close(struct shard *shard, struct pool *descriptors, const struct writer *body,
                 struct message *message);

/* Walks the body of a message in memory. Begin with {.message = message}. */
struct body_reader {
    const struct message *message;
    uint32_t at; /* the next chunk of a chain, else bytes behind the header frame */
};
/* Fill `part` with the next bytes, borrowed. False: there are no more. */
bool body_next(struct body_reader *reader, struct str *part);
/* Copy the whole body to `to`, which has room for message->body_bytes. Returns the copy. */
struct str body_copy(const struct message *message, uint8_t *to);

#endif
