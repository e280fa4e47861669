/* SPDX-License-Identifier: Apache-2.0 */
/* A whole key counts only with its own short form, because a client can set arguments, and a dead letter may get
 * another key. */
#include "core/long_key.h"

#include "base/bug.h"
#include "core/table.h"

#include <openssl/sha.h>

struct str name_shorten(struct str name, size_t max, char mark, char *room)
{
    static const char digits[] = "0123456789abcdef";
    unsigned char digest[SHA256_DIGEST_LENGTH];
    char *end = room;

    if (name.len <= max)
        return name;
    BUG_ON(!SHA256((const unsigned char *)name.data, name.len, digest),
           "OpenSSL computes no SHA-256");
    (void)str_place(str_cut_utf8(name, max - 1 - 2 * sizeof digest), &end);
    *end++ = mark;
    for (size_t i = 0; i < sizeof digest; i++) {
        *end++ = digits[digest[i] / 16];
        *end++ = digits[digest[i] % 16];
    }
    return str_of(room, (size_t)(end - room));
}

bool long_key_has_short_form(struct str whole, struct str key)
{
    char room[UINT8_MAX];

    return whole.len > UINT8_MAX && str_equals(long_key_shorten(whole, room), key);
}

struct str long_key_find(struct str key, struct str table)
{
    struct str whole;

    return table_find_longstr(table, LONG_KEY_FIELD, &whole) && long_key_has_short_form(whole, key)
               ? whole
               : key;
}
