/* SPDX-License-Identifier: Apache-2.0 */
/* Percent-encoding, both ways. */
#include "base/percent.h"

#include "base/text.h"

#include <ctype.h>

static bool is_unreserved(char c)
{
    return isalnum((unsigned char)c) || memchr("-._~", c, 4);
}

size_t percent_encoded_len(struct str text)
{
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++)
        len += is_unreserved(text.data[i]) ? 1 : 3;
    return len;
}

void percent_encode(struct writer *w, struct str text)
{
    static const char digits[] = "0123456789ABCDEF";

    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = (uint8_t)text.data[i];
        if (is_unreserved(text.data[i]))
            writer_u8(w, c);
        else
            writer_bytes(w, (char[]){'%', digits[c >> 4], digits[c & 15]}, 3);
    }
}

struct str percent_decode(struct writer *w, struct str text)
{
    struct cursor in = cursor_of_str(text);
    const uint8_t *start = w->pos;

    while (cursor_left(&in) > 0 && !w->failed) {
        uint8_t c = cursor_u8(&in);
        if (c == '%' && !text_to_hex_byte(cursor_str(&in, 2), &c))
            w->failed = true;
        writer_u8(w, c);
    }
    return str_of(start, (size_t)(w->pos - start));
}
