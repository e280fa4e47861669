/* SPDX-License-Identifier: Apache-2.0 */
/* Destinations, such as /queue/orders, as exchanges and routing keys. No I/O, no allocation. */
#ifndef TOKKI_PROTO_STOMP_DESTINATION_H
#define TOKKI_PROTO_STOMP_DESTINATION_H

#include "base/cursor.h"
#include "broker/state/names.h"
#include "proto/stomp/codec.h"

/* Of the names of AMQP: exchanges, queues, routing keys, consumer tags, short properties. */
#define STOMP_NAME_MAX 255U
#define STOMP_TEMP_QUEUE "/temp-queue/"
#define STOMP_REPLY_QUEUE "/reply-queue/"
#define STOMP_QUEUE_PREFIX "stomp-subscription-"

enum stomp_destination_kind {
    STOMP_TO_QUEUE,          /* /queue/NAME, or NAME alone: declared at its first use */
    STOMP_TO_EXISTING_QUEUE, /* /amq/queue/NAME, /reply-queue/NAME */
    STOMP_TO_TOPIC,          /* /topic/KEY */
    STOMP_TO_EXCHANGE,       /* /exchange/NAME, /exchange/NAME/KEY */
    STOMP_TO_TEMP_QUEUE,     /* /temp-queue/NAME: only for reply-to */
};

/* Owner: the caller, on its stack. The strs borrow from the arguments of stomp_destination_parse, or from `decoded`. */
struct stomp_destination {
    enum stomp_destination_kind kind;
    struct str exchange; /* "" for queues */
    struct str key;      /* for queues: the name */
    struct str long_key; /* empty unless `key` is its short form (core/long_key.h) */
    const char *type;    /* these two for error texts; NULL: there is no such type */
    struct str path;
    uint8_t decoded[2][STOMP_NAME_MAX];
    uint8_t decoded_key[STOMP_HEAD_MAX];
};

/* False: it is malformed, and only `type` and `path` are filled. */
MUST_CHECK bool stomp_destination_parse(struct str text, struct str topic_exchange,
                                        struct stomp_destination *out);
/* Write the destination of a message as a header's value: at most 11 bytes, and three for each of the names. */
void stomp_destination_put(struct writer *w, struct str exchange, struct str key,
                           struct str topic_exchange);
/* The queue of the durable subscription `id` to `key`, both at most STOMP_NAME_MAX long. */
struct str stomp_durable_queue_name(struct str key, struct str id, char text[GENERATED_NAME_MAX]);

/* Can a receiver use this reply-to as it is? Any other one is the name of a queue. */
bool stomp_looks_like_destination(struct str text);

#endif
