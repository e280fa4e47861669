/* SPDX-License-Identifier: Apache-2.0 */
/* The checksum has a fixed width, so it is found without parsing the text that it vouches for. */
#include "storage/format/summed_json.h"

#include "base/mem.h"
#include "storage/format/format.h"
#include "storage/format/one_bit.h"

#include <stdio.h>
#include <stdlib.h>

#define TAIL_FORMAT ",\"crc\":\"%08x\"}\n"
#define TAIL_BYTES (sizeof ",\"crc\":\"12345678\"}\n" - 1)

static void write_tail(struct str covered, char tail[TAIL_BYTES + 1])
{
    (void)snprintf(tail, TAIL_BYTES + 1, TAIL_FORMAT,
                   format_crc(UINT32_MAX, covered.data, covered.len));
}

struct str summed_json_write(struct str object)
{
    size_t len = object.len - 1; /* the tail has the closing brace */
    char *text = mem_alloc(len + TAIL_BYTES + 1);

    memcpy(text, object.data, len);
    write_tail(str_of(text, len), text + len);
    return str_of(text, len + TAIL_BYTES);
}

bool summed_json_is_whole(struct str text)
{
    char tail[TAIL_BYTES + 1];

    if (text.len < TAIL_BYTES)
        return false;
    write_tail(str_of(text.data, text.len - TAIL_BYTES), tail);
    return memcmp(tail, text.data + text.len - TAIL_BYTES, TAIL_BYTES) == 0;
}

struct tails {
    const char *found;
    char right[TAIL_BYTES + 1];
};

static bool are_same(void *context)
{
    const struct tails *tails = context;

    return memcmp(tails->found, tails->right, TAIL_BYTES) == 0;
}

bool summed_json_repair(char *text, size_t len)
{
    size_t covered = len - MIN(len, TAIL_BYTES);
    struct tails tails = {.found = text + covered};
    char digits[9] = "";
    uint64_t bit;

    if (covered == 0 || summed_json_is_whole(str_of(text, len)))
        return false;
    write_tail(str_of(text, covered), tails.right);
    if (bit_try_each((uint8_t *)text + covered, TAIL_BYTES, are_same, &tails) != NO_BIT)
        return true;
    memcpy(digits, tails.found + strlen(",\"crc\":\""), 8);
    bit = bit_locate(CRC_CASTAGNOLI,
                     (uint32_t)strtoul(digits, NULL, 16) ^ format_crc(UINT32_MAX, text, covered),
                     covered);
    if (bit != NO_BIT)
        bit_flip((uint8_t *)text, bit);
    return bit != NO_BIT;
}
