/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of an AMQP 1.0 message that a link would lose by converting it. */
#ifndef TOKKI_LINKS_ENDPOINT_AMQP10_FIELDS_H
#define TOKKI_LINKS_ENDPOINT_AMQP10_FIELDS_H

#include "core/amqp10/sections.h"
#include "core/content.h"

/* Returns true if the message has a field or a type that AMQP 0-9-1 lacks. */
bool amqp10_fields_need_protocol(const struct amqp10_sections *sections);

/* RabbitMQ 3 keeps a message's sections in headers. This makes them the origin of `props`, and
 * returns its heap memory. It returns NULL if there are no such headers. */
void *amqp10_fields_restore(struct content_props *props, size_t body_bytes);

#endif
