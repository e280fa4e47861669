/* SPDX-License-Identifier: Apache-2.0 */
/* Random names. */
#include "broker/state/names.h"

#include "base/bug.h"

#include <sys/random.h>

static void fill_random(void *buffer, size_t n)
{
    /* Up to 256 bytes come whole and uninterrupted (getrandom(2)). */
    ssize_t got = getrandom(buffer, n, 0);
    BUG_ON(got != (ssize_t)n, "getrandom gave %zd of %zu bytes", got, n);
}

struct str name_of_bits(struct str prefix, const uint8_t bytes[NAME_BYTES],
                        char text[GENERATED_NAME_MAX])
{
    static const char alphabet[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    size_t at = prefix.len;
    uint32_t bits = 0;
    int have = 0;

    memcpy(text, prefix.data, prefix.len);
    for (size_t i = 0; i < NAME_BYTES; i++) {
        bits = bits << 8 | bytes[i];
        for (have += 8; have >= 6; have -= 6)
            text[at++] = alphabet[bits >> (have - 6) & 63];
    }
    text[at++] = alphabet[bits << (6 - have) & 63];
    return str_of(text, at);
}

struct str name_generate(struct str prefix, char text[GENERATED_NAME_MAX])
{
    uint8_t random[NAME_BYTES];

    fill_random(random, sizeof random);
    return name_of_bits(prefix, random, text);
}

uint64_t token_generate(void)
{
    uint64_t token;
    fill_random(&token, sizeof token);
    return token;
}

bool name_has_line_break(struct str name)
{
    return name.len > 0 && (memchr(name.data, '\n', name.len) || memchr(name.data, '\r', name.len));
}

struct str name_without_line_breaks(struct str name, char buffer[256])
{
    size_t n = 0;

    if (!name_has_line_break(name))
        return name;
    for (size_t i = 0; i < name.len && n < 255; i++)
        if (name.data[i] != '\r' && name.data[i] != '\n')
            buffer[n++] = name.data[i];
    return str_of(buffer, n);
}

int name_check_queue(struct str name, struct refusal *refusal)
{
    if (name.len == 0)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "a queue name must not be empty");
    if (name_has_line_break(name))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a queue name must not contain a line break");
    if (str_starts_with(name, STR("amq.")))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "queue name '%.*s' contains reserved prefix 'amq.*'", STR_ARG(name));
    return 0;
}
