/* SPDX-License-Identifier: Apache-2.0 */
/* struct str: a borrowed run of bytes (a name, a key, a table); never owns, need not end in NUL. */
#ifndef TOKKI_BASE_STR_H
#define TOKKI_BASE_STR_H

#include "base/attr.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct str {
    const char *data; /* NULL only when len is 0 */
    size_t len;
};

/* A string literal as a str. */
#define STR(literal) ((struct str){(literal), sizeof(literal) - 1})

/* For printf: "%.*s", STR_ARG(s). */
#define STR_ARG(s) (int)(s).len, (s).data ? (s).data : ""

static inline struct str str_of(const void *data, size_t len)
{
    return (struct str){(const char *)data, len};
}

static inline struct str str_from_c(const char *text)
{
    return (struct str){text, text ? strlen(text) : 0};
}

static inline bool str_equals(struct str a, struct str b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool str_starts_with(struct str s, struct str prefix)
{
    return s.len >= prefix.len && (prefix.len == 0 || memcmp(s.data, prefix.data, prefix.len) == 0);
}

/* Is `word` one of `words`, which have a space between them? */
bool str_has_word(struct str words, struct str word);

/* Orders by bytes, then by length: <0, 0, >0 as memcmp. */
int str_compare(struct str a, struct str b);

/* 64-bit hash of the bytes (XXH3); `seed` keeps tables of one process independent. */
uint64_t str_hash(struct str s, uint64_t seed);
/* Returns a hash that identifies the pair. A number is no good seed for that: with seeds that differ in a few bits, XXH3 gives
 * short strings that differ in the same bits equal hashes. */
uint64_t str_hash_pair(struct str s, uint64_t number);

/* A heap copy with a NUL behind it; the caller frees `.data` with free(). */
MUST_CHECK struct str str_dup(struct str s);
/* Free a str whose bytes are on the heap. One without data is fine. */
void str_free(struct str s);

/* Copy the bytes to `*at`, where there is room for them, and move that behind them. Returns the copy. */
static inline struct str str_place(struct str s, char **at)
{
    struct str copy = str_of(*at, s.len);
    if (s.len)
        memcpy(*at, s.data, s.len);
    *at += s.len;
    return copy;
}

/* True when `s` is well-formed UTF-8 (RFC 3629: no surrogates, no overlong forms). */
bool str_is_utf8(struct str s);
/* The longest beginning of `s` that is. */
struct str str_valid_utf8(struct str s);
/* The first `max` bytes of `s`, or all that it has, without a last character that is incomplete. Other bytes are not judged. */
struct str str_cut_utf8(struct str s, size_t max);
/* The length of the first character of `s`, which is not empty; 0 when it is not well-formed. */
size_t str_utf8_first(struct str s);

#endif
