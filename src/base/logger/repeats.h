/* SPDX-License-Identifier: Apache-2.0 */
/* Equal events are counted when there are too many of them. */
#ifndef TOKKI_BASE_LOGGER_REPEATS_H
#define TOKKI_BASE_LOGGER_REPEATS_H

#include "base/logger/entry.h"

/* Entries of one call that a second may have. RabbitMQ writes 500 of all kinds together in a second and drops what is
 * beyond without a word. */
#define LOG_REPEATS_MAX 500
/* Those of log_warn_rarely, in so many seconds: a log that strangers write to for a week stays small. */
#define LOG_RARE_MAX 5
#define LOG_RARE_SECONDS 30
#define LOG_REPEAT_SITES 32

/* Owner: the logger. Thread: its own. A zeroed struct is empty. */
struct log_repeats {
    struct log_repeat {
        const char *site;
        uint64_t second; /* the last one whose entries are counted together */
        uint32_t count;
        uint32_t left_out;
        struct log_entry last;
    } sites[LOG_REPEAT_SITES];
};

/* False: leave the entry out; it was counted. Debug entries and audit records always pass. */
bool log_repeats_pass(struct log_repeats *repeats, const struct log_entry *entry);
/* Fill `out` with "N more lines ..." about a site whose second was over at `now_us`. False: there is none. */
bool log_repeats_next(struct log_repeats *repeats, uint64_t now_us, struct log_entry *out);
/* Is there anything that log_repeats_next will tell? */
bool log_repeats_wait(const struct log_repeats *repeats);

#endif
