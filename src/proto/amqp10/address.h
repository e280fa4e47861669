/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses of sources and targets, in RabbitMQ's versions 2 and 1. */
#ifndef TOKKI_SRC_PROTO_AMQP10_ADDRESS_H
#define TOKKI_SRC_PROTO_AMQP10_ADDRESS_H

#include "base/str.h"

#define MANAGEMENT_ADDRESS STR("/management")

/* Owner: the caller. Not to be copied: the names point into it. */
struct amqp10_address {
    struct str exchange;
    struct str key; /* the name of the queue, if it is one */
    size_t
        long_key_bytes; /* If `key` is a short form, the whole key takes so many at the end of the text. */
    bool is_queue;
    bool is_v1;
    bool declares;    /* the queue is made if it is missing */
    bool has_subject; /* the subject of each message is its key */
    char names[2][UINT8_MAX];
};

MUST_CHECK bool amqp10_address_parse(struct str text, struct amqp10_address *out);
/* Returns the long key (core/long_key.h) of an address that was parsed from `text`, on the heap. It has no data if
 * there is none. */
MUST_CHECK struct str amqp10_address_long_key(const struct amqp10_address *address,
                                              struct str text);
/* A percent-encoded name. False: a bad escape, a slash, too long, or not UTF-8. */
MUST_CHECK bool amqp10_address_decode_name(struct str text, char buffer[UINT8_MAX],
                                           struct str *out);

#endif
