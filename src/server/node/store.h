/* SPDX-License-Identifier: Apache-2.0 */
/* The data directory of the broker: opened, and its errors told to the operator. */
#ifndef TOKKI_MAIN_STORE_H
#define TOKKI_MAIN_STORE_H

#include "server/settings/settings.h"
#include "storage/log/log.h"

/* Make the directory when it is missing, open the log in it, and the (empty) spill in a directory
 * in it; what is wrong is in `errors`. */
MUST_CHECK int store_open(const struct settings *settings, uint16_t streams, struct log **out,
                          struct log **spill, struct lines *errors);

/* Keep others out of the data directory while no log is open there, until disk_free. */
MUST_CHECK int store_hold(const struct settings *settings, struct disk **out);

/* Add what an error of the log means. */
void store_complain(const struct settings *settings, const struct log_error *error, int code,
                    struct lines *errors);

/* Makes the data directory without opening a log there, and finds the size of its segments. */
MUST_CHECK int store_prepare(const struct settings *settings, uint64_t *segment_size,
                             struct lines *errors);

#endif
