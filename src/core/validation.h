/* SPDX-License-Identifier: Apache-2.0 */
/* The refusal of a policy or a parameter: RabbitMQ's "Validation failed", and a line for each mistake.
 *
 * The tools print these lines as lines, so a newline in a name becomes a space here. */
#ifndef TOKKI_CORE_VALIDATION_H
#define TOKKI_CORE_VALIDATION_H

#include "core/refusal.h"

#include <stdarg.h>

/* Adds a mistake. Before the first one, the code of `refusal` is 0. */
PRINTF_LIKE(2, 3) void validation_add(struct refusal *refusal, const char *format, ...);
PRINTF_LIKE(2, 0) void validation_vadd(struct refusal *refusal, const char *format, va_list args);
/* Fills `refusal` with this one mistake. Returns ERR_REFUSED. */
PRINTF_LIKE(2, 3) int validation_refuse(struct refusal *refusal, const char *format, ...);

#endif
