/* SPDX-License-Identifier: Apache-2.0 */
/* Which output takes which lines. */
#ifndef TOKKI_BASE_LOGGER_LEVELS_H
#define TOKKI_BASE_LOGGER_LEVELS_H

#include "base/log.h"

#include <stdint.h>

#define LOG_OUTPUTS_MAX 16

/* Of one output: the least severe level that it takes, by category. */
struct log_levels {
    enum log_level of[LOG_CATEGORIES];
};

/* Take the place of all that was set before, log_set_level included. `setup` is a number for them. Thread: any. */
void log_levels_set(const struct log_levels *outputs, size_t count, uint32_t setup);
/* A bit for each output that takes such a line, and the number of the setup. */
uint32_t log_levels_outputs(enum log_category category, enum log_level level, uint32_t *setup);

#endif
