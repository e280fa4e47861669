/* SPDX-License-Identifier: Apache-2.0 */
/* Messages between AMQP 1.0 sections and the 0-9-1 form that queues keep (README.md has the rules). */
#ifndef TOKKI_SRC_CORE_AMQP10_CONVERT_H
#define TOKKI_SRC_CORE_AMQP10_CONVERT_H

#include "core/amqp10/sections.h"
#include "core/image.h"

/* The property `type` of a message whose body is sections. */
#define AMQP10_TYPE_ENCODED STR("amqp-1.0")
#define ANNOTATION_TYPE STR("x-basic-type")
/* Headers for what AMQP 1.0 and MQTT can say, and the properties of 0-9-1 cannot. */
#define HEADER_CORRELATION_ID STR("x-correlation-id") /* binary, or long */
#define HEADER_RECEIVED_TIME STR("timestamp_in_ms")   /* these three come from interceptors */
#define HEADER_ROUTED_BY STR("x-routed-by")
#define HEADER_SENT_TIME STR("x-opt-rabbitmq-sent-time")
#define HEADER_REPLY_TOPIC STR("x-reply-to-topic") /* a routing key */
/* This hidden header marks a message of MQTT that has a response topic or correlation data. That data is binary even if
 * it looks like text. */
#define HIDDEN_MQTT_REQUEST STR("binary-correlation")

/* ---- from a message to sections ---- */

enum amqp10_purpose {
    AMQP10_TO_DELIVER, /* for a client: with first-acquirer and delivery-count */
    /* The same, as RabbitMQ 3.13 does it: the routing key at a named exchange becomes the subject of a converted message,
     * and a dead letter has a first acquirer. */
    AMQP10_TO_DELIVER_LIKE_PLUGIN,
    /* The same for a receiver with an address of version 1, whose program was written for that plugin: ids are strings, a
     * stream's offset is unsigned, and reply-to is an address of version 1. */
    AMQP10_TO_DELIVER_V1,
    AMQP10_TO_DELIVER_V1_ENTRY, /* the same from a stream: each entry without a subject gets one */
    AMQP10_TO_STORE, /* for a stream: amqp10_message_from_stored gives all properties back */
};

/* The sections of `message` take at most so many bytes. */
size_t amqp10_sections_max(const struct message *message);
/* Append the sections of `message`, which is in memory, with x-exchange and x-routing-key. */
void amqp10_write_sections(struct writer *w, const struct message *message,
                           enum amqp10_purpose purpose);

/* The same in parts, for who does not want the body copied or has no struct message. */
struct amqp10_outgoing {
    struct message_draft draft; /* valid properties; `body` may be only its first part */
    uint64_t body_bytes;
    enum amqp10_purpose purpose;
    bool is_redelivered;
    bool is_dead_letter; /* it has died since it was last published */
};

struct amqp10_outgoing amqp10_outgoing_of(const struct message *message,
                                          enum amqp10_purpose purpose);
/* What stands before and after the body takes at most so many bytes. */
size_t amqp10_head_max(const struct message_draft *draft);
/* Append what stands before the body, which is one section (see data_sections.h). Returns what stands after it, borrowed from the properties. */
struct str amqp10_write_head(struct writer *w, const struct amqp10_outgoing *outgoing);

/* ---- from sections to a message ---- */

struct amqp10_incoming {
    struct str exchange;     /* stored sections: only when they name none. At most 255 bytes, ... */
    struct str routing_key;  /* ... like this */
    struct str more_headers; /* a few table entries; they replace headers of the same name */
    struct block *block;     /* it holds the body, as image_around asks; NULL: the body is copied */
    bool has_v1_reply_to; /* the reply-to address /queue/Q means the queue Q, as in RabbitMQ 3.13 */
    bool joins_data;      /* several data sections become one body, as in RabbitMQ 4 */
    bool
        packs_sections; /* into headers (plugin_headers.h); application properties are not converted */
    bool is_of_batch; /* stored sections: a client has written them, whatever they look like */
};

/* Make `*out` of an entry of a stream, as image_new does. ERR_CORRUPT: these are no sections.
 * ERR_TOO_BIG: the properties would be above AMQP10_PROPERTIES_MAX. Thread: the shard's. */
MUST_CHECK int amqp10_message_from_stored(struct shard *shard, struct pool *descriptors,
                                          struct str encoded,
                                          const struct amqp10_incoming *incoming,
                                          struct message *out);
/* The same for what a client has sent. */
MUST_CHECK int amqp10_message_new(struct shard *shard, struct pool *descriptors,
                                  const struct amqp10_sections *sections,
                                  const struct amqp10_incoming *incoming, struct message *out);

#define AMQP10_PROPERTIES_MAX (1024U * 1024U)

/* Only the properties (flags and values) of what a client has sent; the body is `sections->body`.
 * With room for amqp10_properties_max bytes `w` fails only above AMQP10_PROPERTIES_MAX. */
size_t amqp10_properties_max(const struct amqp10_sections *sections, struct str more_headers);
void amqp10_write_properties(struct writer *w, const struct amqp10_sections *sections,
                             struct str more_headers);

#endif
