/* SPDX-License-Identifier: Apache-2.0 */
/* Atoms are written as Erlang's ~p does it. */
#include "base/config/term.h"
#include "base/escape.h"

#include <string.h>

static bool is_small_latin(const unsigned char *text)
{
    return text[0] == 0xC3 && text[1] >= 0x9F && text[1] != 0xB7;
}

static bool is_bare_atom(const char *text)
{
    static const char others[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@";
    const unsigned char *at = (const unsigned char *)text;

    if ((*at < 'a' || *at > 'z') && !is_small_latin(at))
        return false;
    while (*at)
        if (is_small_latin(at))
            at += 2;
        else if (!strchr(others, *at++))
            return false;
    return true;
}

void term_print_atom(const char *text, FILE *to)
{
    if (is_bare_atom(text)) {
        fputs(text, to);
        return;
    }
    fputc('\'', to);
    while (*text) {
        size_t plain = strcspn(text, "'\\");
        escape_print(to, str_of(text, plain));
        text += plain;
        if (*text)
            fprintf(to, "\\%c", *text++);
    }
    fputc('\'', to);
}
