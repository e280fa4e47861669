/* SPDX-License-Identifier: Apache-2.0 */
/* SQL filter expressions (AMQP Filter Expressions 1.0, section 6), as far as RabbitMQ 4.2 has them. */
#ifndef TOKKI_SRC_CORE_AMQP10_SQL_H
#define TOKKI_SRC_CORE_AMQP10_SQL_H

#include "core/amqp10/sections.h"

/* RabbitMQ's limits. They also bound the parser's recursion and the work for one message. */
#define SQL_TEXT_MAX 4096U /* characters */
#define SQL_TOKENS_MAX 200U

/* Owner: who compiled it. Immutable. Freed by: mem_free. */
struct sql_program;

/* NULL: `*error` says what is wrong, in a static text. */
MUST_CHECK struct sql_program *sql_compile(struct str text, const char **error);
/* Is the expression true? Unknown (a missing field, a division by zero) is not. `now_ms` is UTC(). */
bool sql_matches(const struct sql_program *program, const struct amqp10_sections *message,
                 uint64_t now_ms);
/* The same for a program that reads only application properties. They are the entries of the field table `headers`.
 * Adds the steps that the program took to `*steps`. */
bool sql_matches_headers(const struct sql_program *program, struct str headers, uint64_t *steps);
/* The operator "=": numbers of all types by their value; strings, symbols and binaries by their bytes. */
bool sql_values_are_equal(struct amqp10_value a, struct amqp10_value b);

#endif
