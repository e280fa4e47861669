/* SPDX-License-Identifier: Apache-2.0 */
/* Points in time as people type them. */
#ifndef TOKKI_MAIN_CTL_MOMENT_H
#define TOKKI_MAIN_CTL_MOMENT_H

#include <time.h>

/* "10:30" or "10:30:15" (the last time that the clock showed this), "2026-01-31 10:30[:15]", both in local time; "90s", "15m",
 * "2h", "1d" before `now`; "@1769855400". False: it is none of these. */
bool moment_parse(const char *text, time_t now, time_t *out);

#endif
