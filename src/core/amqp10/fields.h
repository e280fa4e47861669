/* SPDX-License-Identifier: Apache-2.0 */
/* Values between the types of AMQP 1.0 and those of field tables, as RabbitMQ converts them. */
#ifndef TOKKI_SRC_CORE_AMQP10_FIELDS_H
#define TOKKI_SRC_CORE_AMQP10_FIELDS_H

#include "core/amqp10/types.h"
#include "core/table.h"

/* A field is at most so many times as long as its value (a ulong 0 grows from 1 byte to 9) ... */
#define AMQP10_TO_FIELD_GROWTH 9U
/* ... and a value at most so many times as long as its field. */
#define AMQP10_FROM_FIELD_GROWTH 2U

/* Tag and content of a valid `value`. What tables cannot say (decimals, NaN) becomes void. */
void amqp10_to_field(struct writer *w, const struct amqp10_value *value);
/* The entries of a valid map, without a length. Those whose key is no short text are left out. */
void amqp10_to_table(struct writer *w, const struct amqp10_value *map);
bool amqp10_is_short_text(const struct amqp10_value *value);

void amqp10_put_field(struct writer *w, const struct table_value *field);
/* A map whose keys are strings or symbols. Those of nested tables are symbols, as in RabbitMQ. */
void amqp10_put_table(struct writer *w, struct str table, enum amqp10_type key_type);
/* A string, or a binary when it is not UTF-8. */
void amqp10_put_text(struct writer *w, struct str text);

/* "urn:uuid:550e8400-e29b-41d4-a716-446655440000" */
#define AMQP10_URN_BYTES 45U
struct str amqp10_uuid_to_urn(struct str uuid, char urn[AMQP10_URN_BYTES]);
/* Only lower case is taken, so that the text can be made again. */
bool amqp10_uuid_from_urn(struct str urn, uint8_t uuid[AMQP10_UUID_BYTES]);

#endif
