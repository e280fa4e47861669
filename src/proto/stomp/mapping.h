/* SPDX-License-Identifier: Apache-2.0 */
/* Headers of STOMP as properties and arguments of AMQP 0-9-1, and back. No I/O, no allocation. */
#ifndef TOKKI_PROTO_STOMP_MAPPING_H
#define TOKKI_PROTO_STOMP_MAPPING_H

#include "core/content.h"
#include "proto/stomp/codec.h"

/* Room for a table, or for properties, that is made of one frame. */
#define STOMP_TABLE_MAX (STOMP_HEAD_MAX + 16U * STOMP_HEADERS_MAX + 512U)
/* A byte of properties becomes at most so many of headers. */
#define STOMP_HEADER_GROWTH 10U

/* These return NULL, or the header that AMQP cannot hold: it is too long, or not the number that it has to be. */

/* Fill `out` from a SEND; it borrows from `frame`, and from `table`, which gets the application's headers. */
const struct stomp_header *stomp_read_properties(const struct stomp_frame *frame,
                                                 struct writer *table, struct content_props *out);
/* Write the headers that are arguments of a queue as a table. */
const struct stomp_header *stomp_read_queue_arguments(const struct stomp_frame *frame,
                                                      struct writer *table);
/* The same for a consumer. */
const struct stomp_header *stomp_read_consumer_arguments(const struct stomp_frame *frame,
                                                         struct writer *table);

/* Write the headers of a MESSAGE that come from its properties. */
void stomp_put_properties(struct writer *w, const struct content_props *props);

#endif
