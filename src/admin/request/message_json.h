/* SPDX-License-Identifier: Apache-2.0 */
/* Messages as JSON, as RabbitMQ's HTTP API has them, and back. */
#ifndef TOKKI_ADMIN_MESSAGE_JSON_H
#define TOKKI_ADMIN_MESSAGE_JSON_H

#include "admin/request/request.h"
#include "core/content.h"
#include "core/message_copy.h"

/* An object with exchange, routing_key, properties, payload, payload_bytes and payload_encoding. A payload is text when it is
 * UTF-8 and `only_base64` is false. */
json_t *message_json(const struct message_copy *copy, bool only_base64);

/* Flags and values (core/content.h) of the object `properties`; names that are none of AMQP's are ignored. The caller's (heap).
 * False: a value is wrong, and the request is refused. */
bool message_properties_read(struct request *request, const json_t *properties, struct str *out);

/* 400 with a reason of two words, as RabbitMQ has it where it shows a value: ["not_base64", "!"]. */
void message_refuse(struct request *request, const char *word, struct str value);

#endif
