/* SPDX-License-Identifier: Apache-2.0 */
/* Reading values of AMQP 1.0 in place. */
#include "core/amqp10/types.h"

#include "core/amqp10/codes.h"
#include "core/table.h"

#define DESCRIPTORS_MAX 4U
/* For the two functions that read every field of every frame. */
#define INLINE_CALLS __attribute__((flatten))

static const uint8_t type_of_code[256] = {
    [CODE_TRUE] = AMQP10_BOOLEAN,        [CODE_FALSE] = AMQP10_BOOLEAN,
    [CODE_UINT0] = AMQP10_UINT,          [CODE_ULONG0] = AMQP10_ULONG,
    [CODE_LIST0] = AMQP10_LIST,          [CODE_UBYTE] = AMQP10_UBYTE,
    [CODE_BYTE] = AMQP10_BYTE,           [CODE_UINT8] = AMQP10_UINT,
    [CODE_ULONG8] = AMQP10_ULONG,        [CODE_INT8] = AMQP10_INT,
    [CODE_LONG8] = AMQP10_LONG,          [CODE_BOOLEAN] = AMQP10_BOOLEAN,
    [CODE_USHORT] = AMQP10_USHORT,       [CODE_SHORT] = AMQP10_SHORT,
    [CODE_UINT] = AMQP10_UINT,           [CODE_INT] = AMQP10_INT,
    [CODE_FLOAT] = AMQP10_FLOAT,         [CODE_CHAR] = AMQP10_CHAR,
    [CODE_DECIMAL32] = AMQP10_DECIMAL,   [CODE_ULONG] = AMQP10_ULONG,
    [CODE_LONG] = AMQP10_LONG,           [CODE_DOUBLE] = AMQP10_DOUBLE,
    [CODE_TIMESTAMP] = AMQP10_TIMESTAMP, [CODE_DECIMAL64] = AMQP10_DECIMAL,
    [CODE_DECIMAL128] = AMQP10_DECIMAL,  [CODE_UUID] = AMQP10_UUID,
    [CODE_BINARY8] = AMQP10_BINARY,      [CODE_STRING8] = AMQP10_STRING,
    [CODE_SYMBOL8] = AMQP10_SYMBOL,      [CODE_BINARY32] = AMQP10_BINARY,
    [CODE_STRING32] = AMQP10_STRING,     [CODE_SYMBOL32] = AMQP10_SYMBOL,
    [CODE_LIST8] = AMQP10_LIST,          [CODE_MAP8] = AMQP10_MAP,
    [CODE_LIST32] = AMQP10_LIST,         [CODE_MAP32] = AMQP10_MAP,
    [CODE_ARRAY8] = AMQP10_ARRAY,        [CODE_ARRAY32] = AMQP10_ARRAY,
};

static uint32_t read_size(struct cursor *in, uint8_t code)
{
    return code & CODE_IS_WIDE ? cursor_u32(in) : cursor_u8(in);
}

static void read_number(struct cursor *in, uint8_t code, struct amqp10_value *out)
{
    struct str bytes = cursor_str(in, code_width(code));
    bool is_signed = out->type >= AMQP10_BYTE && out->type <= AMQP10_TIMESTAMP;

    if (is_signed && bytes.len > 0 && (bytes.data[0] & 0x80))
        out->integer = -1;
    for (size_t i = 0; i < bytes.len; i++)
        out->number = out->number << 8 | (uint8_t)bytes.data[i];
    if (out->type == AMQP10_BOOLEAN)
        out->number = out->number != 0 || code == CODE_TRUE;
    if (out->type == AMQP10_FLOAT) {
        float narrow;
        memcpy(&narrow, &(uint32_t){(uint32_t)out->number}, sizeof narrow);
        out->real = (double)narrow;
    }
}

/* Items of an array may have no bytes at all. Refusing more items than bytes keeps every walk linear. */
static void read_compound(struct cursor *in, uint8_t code, struct amqp10_value *out)
{
    struct cursor inside = cursor_of_str(cursor_str(in, read_size(in, code)));

    out->count = read_size(&inside, code);
    out->bytes = cursor_str(&inside, cursor_left(&inside));
    if (inside.failed || out->count > out->bytes.len ||
        (out->type == AMQP10_MAP && out->count % 2 != 0))
        in->failed = true;
}

static void read_content(struct cursor *in, uint8_t code, struct amqp10_value *out)
{
    *out = (struct amqp10_value){.type = type_of_code[code]};
    if (out->type == AMQP10_NULL)
        in->failed |= code != CODE_NULL;
    else if (out->type < AMQP10_DECIMAL)
        read_number(in, code, out);
    else if (code < CODE_BINARY8)
        out->bytes = cursor_str(in, code_width(code));
    else if (code < CODE_LIST8)
        out->bytes = cursor_str(in, read_size(in, code));
    else
        read_compound(in, code, out);
}

/* Of several descriptors the outermost one counts. Decoders that get these bytes from us recurse for each,
 * so there must be few, and none with items. */
static uint8_t read_constructor(struct cursor *in, struct str *descriptor)
{
    uint8_t code;

    for (unsigned count = 1; (code = cursor_u8(in)) == CODE_DESCRIBED && !in->failed; count++) {
        const uint8_t *start = in->pos;
        struct amqp10_value one;
        read_content(in, cursor_u8(in), &one);
        in->failed |= count > DESCRIPTORS_MAX || one.type >= AMQP10_LIST;
        if (descriptor->len == 0)
            *descriptor = str_of(start, (size_t)(in->pos - start));
    }
    return code;
}

/* `code` 0: the value begins with its constructor. */
static bool read_value(struct cursor *in, uint8_t code, struct str descriptor,
                       struct amqp10_value *out)
{
    const uint8_t *start = in->pos;

    read_content(in, code ? code : read_constructor(in, &descriptor), out);
    out->descriptor = descriptor;
    out->encoded = str_of(start, (size_t)(in->pos - start));
    if (in->failed)
        *out = (struct amqp10_value){0};
    return !in->failed;
}

INLINE_CALLS bool amqp10_read(struct cursor *in, struct amqp10_value *out)
{
    return read_value(in, 0, (struct str){0}, out);
}

struct amqp10_value amqp10_decode(struct str encoded)
{
    struct cursor in = cursor_of_str(encoded);
    struct amqp10_value value = {0};

    if (encoded.len == 2 && *in.pos == CODE_ULONG8) /* nearly every descriptor */
        return (struct amqp10_value){.type = AMQP10_ULONG, .number = in.pos[1], .encoded = encoded};
    if (encoded.len > 0)
        amqp10_read(&in, &value);
    return value;
}

bool amqp10_is_described_as(const struct amqp10_value *value, uint64_t code, struct str name)
{
    struct amqp10_value descriptor = amqp10_decode(value->descriptor);

    return descriptor.type == AMQP10_ULONG ? descriptor.number == code
                                           : str_equals(amqp10_text(&descriptor), name);
}

/* ---- items ---- */

static COLD struct amqp10_items items_of_array(const struct amqp10_value *array)
{
    struct amqp10_items items = {.in = cursor_of_str(array->bytes), .left = array->count};

    items.array_code = read_constructor(&items.in, &items.array_descriptor);
    return items;
}

/* The result is built in place: copying it from a variable took 5 % of a small message's time. */
struct amqp10_items amqp10_items_of(const struct amqp10_value *value)
{
    if (UNLIKELY(value->type == AMQP10_ARRAY && value->bytes.len > 0))
        return items_of_array(value);
    return (struct amqp10_items){.in = cursor_of_str(value->bytes), .left = value->count};
}

INLINE_CALLS bool amqp10_next(struct amqp10_items *items, struct amqp10_value *out)
{
    if (items->left == 0) {
        *out = (struct amqp10_value){0};
        return false;
    }
    items->left--;
    return read_value(&items->in, items->array_code, items->array_descriptor, out);
}

bool amqp10_next_pair(struct amqp10_items *items, struct amqp10_value *key,
                      struct amqp10_value *value)
{
    return amqp10_next(items, key) && amqp10_next(items, value);
}

void amqp10_fields(const struct amqp10_value *list, struct amqp10_value *fields, size_t count)
{
    struct amqp10_items items = amqp10_items_of(list);

    for (size_t i = 0; i < count; i++)
        amqp10_next(&items, &fields[i]);
}

struct amqp10_value amqp10_find(const struct amqp10_value *map, struct str key)
{
    struct amqp10_items items = amqp10_items_of(map);
    struct amqp10_value name;
    struct amqp10_value value;

    while (map->type == AMQP10_MAP && amqp10_next_pair(&items, &name, &value))
        if (amqp10_is_text(&name) && str_equals(name.bytes, key))
            return value;
    return (struct amqp10_value){0};
}

static bool is_valid(const struct amqp10_value *value, unsigned levels)
{
    struct amqp10_items items;
    struct amqp10_value item;

    if (value->type < AMQP10_LIST)
        return true;
    if (levels == 0)
        return false;
    items = amqp10_items_of(value);
    while (amqp10_next(&items, &item))
        if (!is_valid(&item, levels - 1))
            return false;
    return cursor_is_done(&items.in);
}

bool amqp10_is_valid(const struct amqp10_value *value)
{
    return is_valid(value, TABLE_DEPTH_MAX);
}
