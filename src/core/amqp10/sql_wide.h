/* SPDX-License-Identifier: Apache-2.0 */
/* Exact integers of any size for SQL expressions. A wide integer does not fit a long, and has the type ULONG.
 * If its `bytes` are not empty, they hold it in OpenSSL's MPI format. Otherwise it is in `number`. */
#ifndef TOKKI_CORE_AMQP10_SQL_WIDE_H
#define TOKKI_CORE_AMQP10_SQL_WIDE_H

#include "base/arena.h"
#include "core/amqp10/sql_internal.h"

/* Converts the digits of a number of at least 2^64. Its bytes go into `w`, and are fewer than the digits. */
struct amqp10_value sql_wide_parse(const char *digits, struct writer *w);
long double sql_wide_to_real(const struct amqp10_value *wide);

/* The operands of these two functions are longs or wide integers. */
int sql_wide_compare(const struct amqp10_value *a, const struct amqp10_value *b);
/* Adds, subtracts, multiplies, or takes the remainder for a `b` that is not 0. A wide result lives in `results`. */
struct amqp10_value sql_wide_calculate(enum sql_kind how, const struct amqp10_value *a,
                                       const struct amqp10_value *b, struct arena *results);

#endif
