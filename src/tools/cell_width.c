/* SPDX-License-Identifier: Apache-2.0 */
/* The C library knows the widths of characters, but only in a UTF-8 locale, which the user may not have set. */
#include "tools/cell_width.h"

#include "base/escape.h"

#include <locale.h>
#include <unistd.h>
#include <wchar.h>

/* Each character counts as one if the output is no terminal, or if the machine lacks the locale. */
static size_t character_width(struct str character)
{
    locale_t locale = character.len > 1 && isatty(STDOUT_FILENO)
                          ? newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL)
                          : NULL;
    locale_t former;
    int width;

    if (!locale)
        return 1;
    former = uselocale(locale);
    width = wcwidth((wchar_t)escape_code_point(character));
    uselocale(former);
    freelocale(locale);
    return width < 0 ? 1 : (size_t)width;
}

size_t cell_width_of(const char *text)
{
    struct str rest = str_from_c(text);
    size_t width = 0;

    while (rest.len > 0) {
        size_t len = MAX(str_utf8_first(rest), (size_t)1);

        width += character_width(str_of(rest.data, len));
        rest = str_of(rest.data + len, rest.len - len);
    }
    return width;
}
