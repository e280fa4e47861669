/* SPDX-License-Identifier: Apache-2.0 */
/* A misspelt kind is refused, because it would silence nothing. */
#include "broker/policy/alert_silence.h"

#include "base/text.h"
#include "core/table.h"

#include <stdio.h>

/* The kinds about queues and exchanges. admin/findings/findings_test.c compares them with the rules. */
#define KINDS                                                                                      \
    "all, queue_unavailable, queue_dropping, queue_degraded, queue_requeue_loop, queue_growing, "  \
    "queue_stuck, queue_threshold, unroutable, queue_without_consumers"

static bool has_word(struct str words, struct str word)
{
    while (words.len > 0)
        if (str_equals(text_trim(text_cut(&words, ',')), word))
            return true;
    return false;
}

bool alert_silence_covers(struct str definition, const char *kind)
{
    struct str words;

    return table_find_longstr(definition, STR("alert-silence"), &words) &&
           (has_word(words, STR("all")) || has_word(words, str_from_c(kind)));
}

void alert_silence_check(struct str definition, char *out, size_t cap)
{
    struct str words;

    if (!table_find_longstr(definition, STR("alert-silence"), &words))
        return;
    while (words.len > 0)
        if (!has_word(STR(KINDS), text_trim(text_cut(&words, ','))))
            (void)snprintf(out, cap, "alert-silence takes these words: %s", KINDS);
}
