/* SPDX-License-Identifier: Apache-2.0 */
/* These functions only read words; invocation.c knows which switches there are. */
#include "tools/ctl/cli/switch_word.h"

#include <strings.h>

bool switch_value_read(const char *text, bool *is_on)
{
    *is_on = text && strcasecmp(text, "true") == 0;
    return *is_on || (text && strcasecmp(text, "false") == 0);
}

struct switch_word switch_name_read(const char *text)
{
    bool is_negated = str_starts_with(str_from_c(text), STR("no-"));
    const char *name = is_negated ? text + strlen("no-") : text;
    const char *end = strchrnul(name, '=');
    struct switch_word word = {str_of(name, (size_t)(end - name)), true, !is_negated};

    if (*end == '=')
        word.is_valid = !is_negated && switch_value_read(end + 1, &word.is_on);
    return word;
}

struct switch_word switch_word_read(const char *word)
{
    return strncmp(word, "--", 2) == 0 ? switch_name_read(word + 2) : (struct switch_word){0};
}
