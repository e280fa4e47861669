/* SPDX-License-Identifier: Apache-2.0 */
/* Comparing, hashing, copying and checking borrowed strings. */
#include "base/str.h"

#include "base/attr.h"
#include "base/cursor.h"
#include "base/mem.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

int str_compare(struct str a, struct str b)
{
    size_t common = MIN(a.len, b.len);
    int order = common ? memcmp(a.data, b.data, common) : 0;
    if (order != 0)
        return order;
    return (a.len > b.len) - (a.len < b.len);
}

uint64_t str_hash(struct str s, uint64_t seed)
{
    return XXH3_64bits_withSeed(s.data ? s.data : "", s.len, seed);
}

uint64_t str_hash_pair(struct str s, uint64_t number)
{
    return str_hash(s, XXH3_64bits(&number, sizeof number));
}

void str_free(struct str s)
{
    mem_free((void *)(uintptr_t)s.data);
}

struct str str_dup(struct str s)
{
    char *copy = mem_alloc(s.len + 1);
    if (s.len)
        memcpy(copy, s.data, s.len);
    copy[s.len] = '\0';
    return str_of(copy, s.len);
}

/* Length of the UTF-8 sequence at `p` (`left` bytes there), 0 when malformed. */
static size_t utf8_sequence(const unsigned char *p, size_t left)
{
    /* RFC 3629, section 4: the second byte's range depends on the first. */
    unsigned char low = 0x80;
    unsigned char high = 0xBF;
    size_t len;

    if (p[0] < 0x80)
        return 1;
    if (p[0] >= 0xC2 && p[0] <= 0xDF)
        len = 2;
    else if (p[0] >= 0xE0 && p[0] <= 0xEF)
        len = 3;
    else if (p[0] >= 0xF0 && p[0] <= 0xF4)
        len = 4;
    else
        return 0;
    if (p[0] == 0xE0)
        low = 0xA0;
    else if (p[0] == 0xED)
        high = 0x9F;
    else if (p[0] == 0xF0)
        low = 0x90;
    else if (p[0] == 0xF4)
        high = 0x8F;
    if (left < len || p[1] < low || p[1] > high)
        return 0;
    for (size_t i = 2; i < len; i++)
        if ((p[i] & 0xC0) != 0x80)
            return 0;
    return len;
}

size_t str_utf8_first(struct str s)
{
    return utf8_sequence((const unsigned char *)s.data, s.len);
}

/* Eight ASCII characters have none of these bits. */
#define NOT_ASCII UINT64_C(0x8080808080808080)

struct str str_valid_utf8(struct str s)
{
    const unsigned char *p = (const unsigned char *)s.data;
    size_t left = s.len;
    while (left > 0) {
        size_t n = left >= 8 && (load_u64(p) & NOT_ASCII) == 0 ? 8 : utf8_sequence(p, left);
        if (n == 0)
            break;
        p += n;
        left -= n;
    }
    return str_of(s.data, s.len - left);
}

struct str str_cut_utf8(struct str s, size_t max)
{
    size_t len = MIN(s.len, max);

    for (size_t have = 1; have <= MIN(len, (size_t)3); have++) {
        unsigned char byte = (unsigned char)s.data[len - have];
        size_t need = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1;
        if ((byte & 0xC0) != 0x80)
            return str_of(s.data, have < need ? len - have : len);
    }
    return str_of(s.data, len);
}

bool str_is_utf8(struct str s)
{
    return str_valid_utf8(s).len == s.len;
}

bool str_has_word(struct str words, struct str word)
{
    size_t begin = 0;

    for (size_t i = 0; i <= words.len; i++) {
        if (i < words.len && words.data[i] != ' ')
            continue;
        if (i > begin && str_equals(str_of(words.data + begin, i - begin), word))
            return true;
        begin = i + 1;
    }
    return false;
}
