/* SPDX-License-Identifier: Apache-2.0 */
/* Taking apart the text of a protocol. */
#ifndef TOKKI_BASE_TEXT_H
#define TOKKI_BASE_TEXT_H

#include "base/str.h"

#include <stdckdint.h>

/* Take what stands before the first `separator` off `*rest`, and the separator; without one, all of it. */
static inline struct str text_cut(struct str *rest, char separator)
{
    const char *at = rest->len > 0 ? memchr(rest->data, separator, rest->len) : NULL;
    struct str first = str_of(rest->data, at ? (size_t)(at - rest->data) : rest->len);
    size_t taken = first.len + (at != NULL);

    *rest = str_of(rest->data + taken, rest->len - taken);
    return first;
}

/* Take `prefix` off `*rest`. False: it does not begin so. */
static inline bool text_skip(struct str *rest, struct str prefix)
{
    if (!str_starts_with(*rest, prefix))
        return false;
    *rest = str_of(rest->data + prefix.len, rest->len - prefix.len);
    return true;
}

/* The target of an HTTP request may be a whole URL, as some proxies send it. Returns what follows its host. */
static inline struct str text_path_of_target(struct str target)
{
    struct str rest = target;
    const char *path;

    if (!text_skip(&rest, STR("http://")) && !text_skip(&rest, STR("https://")))
        return target;
    path = memchr(rest.data, '/', rest.len);
    return path ? str_of(path, (size_t)(rest.data + rest.len - path)) : target;
}

static inline bool text_is_ascii(struct str text)
{
    for (size_t i = 0; i < text.len; i++)
        if ((uint8_t)text.data[i] >= 0x80)
            return false;
    return true;
}

/* Without blanks at both ends, and without the \r of a line. */
static inline struct str text_trim(struct str s)
{
    while (s.len > 0 && memchr(" \t", s.data[0], 2))
        s = str_of(s.data + 1, s.len - 1);
    while (s.len > 0 && memchr(" \t\r", s.data[s.len - 1], 3))
        s.len--;
    return s;
}

/* A C string without blanks and line ends at both ends. */
static inline char *text_trim_in_place(char *text)
{
    size_t len;

    text += strspn(text, " \t\r\n");
    len = strlen(text);
    while (len > 0 && strchr(" \t\r\n", text[len - 1]))
        text[--len] = '\0';
    return text;
}

/* The items of `list` have commas between them, and perhaps blanks. */
static inline bool text_list_has(struct str list, struct str item)
{
    while (list.len > 0)
        if (str_equals(text_trim(text_cut(&list, ',')), item))
            return true;
    return false;
}

/* Read decimal digits, and nothing else. False also when the number is above `max`. */
static inline bool text_to_number(struct str text, uint64_t max, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = (unsigned)(text.data[i] - '0');
        if (digit > 9 || ckd_mul(out, *out, 10) || ckd_add(out, *out, digit))
            return false;
    }
    return text.len > 0 && *out <= max;
}

/* Read exactly two hexadecimal digits. */
static inline bool text_to_hex_byte(struct str text, uint8_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = (unsigned)(text.data[i] - '0');
        unsigned letter = (unsigned)((text.data[i] | 0x20) - 'a');
        if (digit > 9 && letter > 5)
            return false;
        *out = (uint8_t)(*out * 16U + (digit <= 9 ? digit : letter + 10));
    }
    return text.len == 2;
}

#endif
