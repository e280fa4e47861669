/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of an AMQP 1.0 message that a link would lose by converting it. */
#ifndef TOKKI_LINKS_ENDPOINT_AMQP10_FIELDS_H
#define TOKKI_LINKS_ENDPOINT_AMQP10_FIELDS_H

#include "core/amqp10/sections.h"
#include "core/content.h"

/* Returns true if the message has a field or a type that AMQP 0-9-1 lacks. */
bool amqp10_fields_need_protocol(const struct amqp10_sections *sections);

/* Returns true if an annotation or application property has a type that RabbitMQ may fail to convert. */
bool amqp10_fields_are_exotic(const struct amqp10_sections *sections);

/* Returns true if the origin of a queued message must go along with it. */
bool amqp10_fields_are_in_origin(const struct content_props *props);

/* Returns a copy of the origin without its user-id. The caller frees it. */
MUST_CHECK struct str amqp10_fields_without_user(const struct content_props *props);

/* Adds the headers in which RabbitMQ 3 keeps the sections of the origin (core/amqp10/plugin_headers.h).
 * Returns false if they are too large. */
bool amqp10_fields_save(const struct content_props *props, struct writer *headers);

#endif
