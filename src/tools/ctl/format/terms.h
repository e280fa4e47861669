/* SPDX-License-Identifier: Apache-2.0 */
/* Answers as Erlang terms, which scripts for RabbitMQ read with file:consult and the like. */
#ifndef TOKKI_MAIN_CTL_TERMS_H
#define TOKKI_MAIN_CTL_TERMS_H

#include <jansson.h>
#include <stdio.h>

/* Names in objects are atoms; in tables of AMQP, as "arguments", they are binaries. The words that RabbitMQ has as atoms are
 * such here (terms.c); other text is a binary. null is `undefined`. */
void term_print(const json_t *value, FILE *to);

/* An array of strings is printed as a list of atoms. */
void term_print_atoms(const json_t *names, FILE *to);

/* A list with a row on each line when it is too long for one. */
void term_print_rows(const json_t *rows);

#endif
