/* SPDX-License-Identifier: Apache-2.0 */
/* Names that the broker makes up: amq.gen-..., amq.ctag-..., and unguessable numbers. */
#ifndef TOKKI_BROKER_NAMES_H
#define TOKKI_BROKER_NAMES_H

#include "base/str.h"
#include "core/refusal.h"

#define GENERATED_NAME_MAX 64
#define NAME_BYTES 16

/* `prefix` and 22 base64url characters of 128 random bits, as RabbitMQ's names have. Fills `text`. */
struct str name_generate(struct str prefix, char text[GENERATED_NAME_MAX]);
/* The same with these bits. */
struct str name_of_bits(struct str prefix, const uint8_t bytes[NAME_BYTES],
                        char text[GENERATED_NAME_MAX]);

/* AMQP 0-9-1 drops line breaks from names, so its clients could not use one that has them. */
bool name_has_line_break(struct str name);
/* Returns `name` itself, or a copy in `buffer` without CR and LF. */
struct str name_without_line_breaks(struct str name, char buffer[256]);
/* May a client give a new queue this name? ERR_REFUSED: 403 for "amq.", else 406. */
MUST_CHECK int name_check_queue(struct str name, struct refusal *refusal);

uint64_t token_generate(void);

#endif
