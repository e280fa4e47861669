/* SPDX-License-Identifier: Apache-2.0 */
/* Writing values of AMQP 1.0, in their short encoding where they fit. */
#include "core/amqp10/types.h"

#include "core/amqp10/codes.h"

#define WIDE_SIZE_AND_COUNT 8U

/* A type's full encoding, and the one with a single byte for value or size. */
static const struct {
    uint8_t full;
    uint8_t small;
} codes[] = {
    [AMQP10_UBYTE] = {CODE_UBYTE, CODE_UBYTE},
    [AMQP10_USHORT] = {CODE_USHORT, CODE_USHORT},
    [AMQP10_UINT] = {CODE_UINT, CODE_UINT8},
    [AMQP10_ULONG] = {CODE_ULONG, CODE_ULONG8},
    [AMQP10_BYTE] = {CODE_BYTE, CODE_BYTE},
    [AMQP10_SHORT] = {CODE_SHORT, CODE_SHORT},
    [AMQP10_INT] = {CODE_INT, CODE_INT8},
    [AMQP10_LONG] = {CODE_LONG, CODE_LONG8},
    [AMQP10_TIMESTAMP] = {CODE_TIMESTAMP, CODE_TIMESTAMP},
    [AMQP10_CHAR] = {CODE_CHAR, CODE_CHAR},
    [AMQP10_BINARY] = {CODE_BINARY32, CODE_BINARY8},
    [AMQP10_STRING] = {CODE_STRING32, CODE_STRING8},
    [AMQP10_SYMBOL] = {CODE_SYMBOL32, CODE_SYMBOL8},
    [AMQP10_LIST] = {CODE_LIST32, CODE_LIST8},
    [AMQP10_MAP] = {CODE_MAP32, CODE_MAP8},
    [AMQP10_ARRAY] = {CODE_ARRAY32, CODE_ARRAY8},
};

static void put_fixed(struct writer *w, uint8_t code, uint64_t bits)
{
    writer_u8(w, code);
    for (unsigned i = code_width(code); i > 0; i--)
        writer_u8(w, (uint8_t)(bits >> 8 * (i - 1)));
}

void amqp10_put_null(struct writer *w)
{
    writer_u8(w, CODE_NULL);
}

void amqp10_put_boolean(struct writer *w, bool on)
{
    writer_u8(w, on ? CODE_TRUE : CODE_FALSE);
}

void amqp10_put_number(struct writer *w, enum amqp10_type type, uint64_t number)
{
    put_fixed(w, number <= INT8_MAX ? codes[type].small : codes[type].full, number);
}

void amqp10_put_real(struct writer *w, enum amqp10_type type, double real)
{
    uint32_t narrow;
    uint64_t wide;

    if (type == AMQP10_FLOAT) {
        memcpy(&narrow, &(float){(float)real}, sizeof narrow);
        put_fixed(w, CODE_FLOAT, narrow);
    } else {
        memcpy(&wide, &real, sizeof wide);
        put_fixed(w, CODE_DOUBLE, wide);
    }
}

void amqp10_put_uuid(struct writer *w, const uint8_t bytes[AMQP10_UUID_BYTES])
{
    writer_u8(w, CODE_UUID);
    writer_bytes(w, bytes, AMQP10_UUID_BYTES);
}

void amqp10_put_length(struct writer *w, enum amqp10_type type, size_t len)
{
    if (len <= UINT8_MAX) {
        writer_u8(w, codes[type].small);
        writer_u8(w, (uint8_t)len);
    } else {
        writer_u8(w, codes[type].full);
        writer_u32(w, (uint32_t)len);
    }
}

void amqp10_put_binary(struct writer *w, struct str bytes)
{
    amqp10_put_length(w, AMQP10_BINARY, bytes.len);
    writer_str(w, bytes);
}

void amqp10_put_string(struct writer *w, struct str text)
{
    amqp10_put_length(w, AMQP10_STRING, text.len);
    writer_str(w, text);
}

void amqp10_put_symbol(struct writer *w, struct str text)
{
    amqp10_put_length(w, AMQP10_SYMBOL, text.len);
    writer_str(w, text);
}

void amqp10_put_descriptor(struct writer *w, uint8_t code)
{
    writer_bytes(w, (uint8_t[]){CODE_DESCRIBED, CODE_ULONG8, code}, 3);
}

/* ---- lists, maps, arrays: begun wide, and made small at their end if they fit ---- */

size_t amqp10_begin_item(struct writer *w)
{
    size_t mark = writer_len(w);

    writer_reserve(w, WIDE_SIZE_AND_COUNT);
    return mark;
}

void amqp10_end_item(struct writer *w, size_t mark, uint32_t count)
{
    if (w->failed)
        return;
    store_u32(w->start + mark, (uint32_t)(writer_len(w) - mark - sizeof(uint32_t)));
    store_u32(w->start + mark + sizeof(uint32_t), count);
}

size_t amqp10_begin(struct writer *w, enum amqp10_type type)
{
    writer_u8(w, codes[type].full);
    return amqp10_begin_item(w);
}

size_t amqp10_begin_array(struct writer *w, enum amqp10_type item_type)
{
    size_t mark = amqp10_begin(w, AMQP10_ARRAY);

    writer_u8(w, codes[item_type].full);
    return mark;
}

void amqp10_end(struct writer *w, size_t mark, uint32_t count)
{
    size_t len = writer_len(w) - mark - WIDE_SIZE_AND_COUNT;
    uint8_t *size = w->start + mark;

    if (w->failed || len >= UINT8_MAX) {
        amqp10_end_item(w, mark, count);
        return;
    }
    size[-1] ^= CODE_IS_WIDE;
    size[0] = (uint8_t)(len + 1);
    size[1] = (uint8_t)count;
    memmove(size + 2, size + WIDE_SIZE_AND_COUNT, len);
    w->pos = size + 2 + len;
}
