/* SPDX-License-Identifier: Apache-2.0 */
/* basic.publish: from frames to a message on its way. */
#ifndef TOKKI_AMQP091_PUBLISH_H
#define TOKKI_AMQP091_PUBLISH_H

#include "broker/exchange/intake.h"
#include "broker/session/kept_routes.h"
#include "proto/amqp091/channel.h"

/* Contents up to this are taken in place, as one run of bytes; larger ones are assembled in chunks. */
#define PUBLISH_IN_PLACE_MAX (256U * 1024U)

enum publish_progress {
    PUBLISH_DONE,      /* a whole publish was taken: `*used` bytes */
    PUBLISH_NEED_MORE, /* the beginning of one; the rest is to come behind it */
    PUBLISH_NOT,       /* something else, or not in one run: go frame by frame */
};

/* The hot path: a whole basic.publish with its content at `p`, in the connection's receive block. */
HOT enum publish_progress publish_in_place(struct amqp_conn *conn, const uint8_t *p, size_t n,
                                           size_t *used);

/* Frame by frame. */
void publish_begin(struct amqp_channel *channel, const struct amqp_basic_publish *args);
void publish_header(struct amqp_channel *channel, struct str payload);
void publish_body(struct amqp_channel *channel, struct str payload);
void publish_assembly_free(struct amqp_channel *channel);
/* Returns how much has arrived of a body that is not complete. */
uint64_t publish_assembly_bytes(const struct amqp_channel *channel);
/* Returns the memory of the unfinished content, with its header and the unused room of its last chunk. */
uint64_t publish_assembly_memory(const struct amqp_channel *channel);
/* The content header is still to come (else body frames). There is an assembly. */
bool publish_wants_header(const struct amqp_channel *channel);

enum publish_source {
    PUBLISH_FROM_INPUT, /* whole in the input: the frames can be parsed again, on another shard */
    PUBLISH_FROM_ASSEMBLY, /* gathered frame by frame */
};

/* Check, route and send an assembled message (takes its reference), or refuse the channel. */
void publish_message(struct amqp_channel *channel, struct message *message, bool mandatory);
/* The same for either source; fills `intake`. True: the same method and properties may take the same way again. */
bool publish_checked(struct amqp_channel *channel, struct message *message, bool mandatory,
                     enum publish_source source, struct intake *intake);
/* Sends a message that a transaction has kept (takes its reference), or refuses the channel. */
void publish_committed(struct amqp_channel *channel, struct message *message, bool mandatory,
                       struct kept_routes *routes, struct kept_route route);
/* session_events.unroutable */
void publish_return(struct session *session, struct message *message);

/* The message that waited for a queue or a permission, if there is one, is published, or dropped. */
void publish_postponed(struct amqp_channel *channel);
void publish_postponed_drop(struct amqp_channel *channel);

/* Forget what was derived from the last publish. */
void publish_template_free(struct amqp_channel *channel);

#endif
