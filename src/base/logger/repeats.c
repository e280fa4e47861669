/* SPDX-License-Identifier: Apache-2.0 */
/* A small table: the site that was quiet for the longest time makes room. */
#include "base/logger/repeats.h"

#include <stdio.h>

static uint64_t second_of(uint64_t us)
{
    return us / 1000000;
}

/* A period that ends further ahead than the longest one lasts has begun before the clock was set back. */
static bool is_over(const struct log_repeat *repeat, uint64_t second)
{
    return second > repeat->second || repeat->second - second > LOG_RARE_SECONDS + 1;
}

static struct log_repeat *find_site(struct log_repeats *repeats, const char *site)
{
    struct log_repeat *oldest = NULL;

    for (size_t i = 0; i < LOG_REPEAT_SITES; i++) {
        struct log_repeat *at = &repeats->sites[i];
        if (at->site == site)
            return at;
        if (at->left_out == 0 && (!oldest || at->second < oldest->second))
            oldest = at;
    }
    if (oldest) {
        oldest->site = site;
        oldest->second = 0;
    }
    return oldest;
}

bool log_repeats_pass(struct log_repeats *repeats, const struct log_entry *entry)
{
    bool is_exempt = entry->level == LOG_DEBUG || entry->category == LOG_AUDIT;
    struct log_repeat *at = is_exempt ? NULL : find_site(repeats, entry->site);
    uint64_t second = second_of(entry->time_us);

    if (!at)
        return true;
    if (is_over(at, second) && at->left_out == 0) {
        at->second = second + (entry->is_rare ? LOG_RARE_SECONDS - 1 : 0);
        at->count = 0;
    }
    if (at->count < (entry->is_rare ? LOG_RARE_MAX : LOG_REPEATS_MAX)) {
        at->count++;
        return true;
    }
    at->left_out++;
    memcpy(&at->last, entry, LOG_ENTRY_HEAD + entry->len);
    return false;
}

bool log_repeats_next(struct log_repeats *repeats, uint64_t now_us, struct log_entry *out)
{
    for (size_t i = 0; i < LOG_REPEAT_SITES; i++) {
        struct log_repeat *at = &repeats->sites[i];
        if (at->left_out == 0 || !is_over(at, second_of(now_us)))
            continue;
        memcpy(out, &at->last, LOG_ENTRY_HEAD);
        out->len = (uint32_t)snprintf(out->text, sizeof out->text,
                                      "%u more lines like this one were left out: %.*s",
                                      at->left_out, (int)MIN(at->last.len, 1000U), at->last.text);
        at->left_out = 0;
        at->second = 0;
        return true;
    }
    return false;
}

bool log_repeats_wait(const struct log_repeats *repeats)
{
    for (size_t i = 0; i < LOG_REPEAT_SITES; i++)
        if (repeats->sites[i].left_out > 0)
            return true;
    return false;
}
