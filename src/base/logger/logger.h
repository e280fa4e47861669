/* SPDX-License-Identifier: Apache-2.0 */
/* The logger: one thread that writes what all others say (log.h). */
#ifndef TOKKI_BASE_LOGGER_LOGGER_H
#define TOKKI_BASE_LOGGER_LOGGER_H

#include "base/logger/output.h"

/* Texts are copied. */
struct logger_setup {
    size_t count;
    struct log_output_setup outputs[LOG_OUTPUTS_MAX];
};

/* Until this succeeds, lines go to stderr at once. -errno: `*wrong` is the output that cannot be opened. */
MUST_CHECK int logger_start(const struct logger_setup *setup,
                            const struct log_output_setup **wrong);
/* Go on with other outputs and levels. Errors: as above; then nothing has changed. */
MUST_CHECK int logger_change(const struct logger_setup *setup,
                             const struct log_output_setup **wrong);
/* Begin new files now, and wait for that. Errors: -errno, of the last file that could not. Thread: any. */
MUST_CHECK int logger_rotate(void);
/* Write the rest; a place that takes nothing is given up after some seconds. */
void logger_stop(void);

#endif
