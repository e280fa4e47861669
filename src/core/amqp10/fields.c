/* SPDX-License-Identifier: Apache-2.0 */
/* Converting single values, and what is nested in them. */
#include "core/amqp10/fields.h"

#include "base/text.h"

#include <math.h>

#define URN_PREFIX STR("urn:uuid:")

static const char tag_of_type[] = {
    [AMQP10_NULL] = 'V',   [AMQP10_BOOLEAN] = 't', [AMQP10_UBYTE] = 'B',     [AMQP10_USHORT] = 'u',
    [AMQP10_UINT] = 'i',   [AMQP10_ULONG] = 'l',   [AMQP10_BYTE] = 'b',      [AMQP10_SHORT] = 's',
    [AMQP10_INT] = 'I',    [AMQP10_LONG] = 'l',    [AMQP10_TIMESTAMP] = 'T', [AMQP10_CHAR] = 'i',
    [AMQP10_FLOAT] = 'f',  [AMQP10_DOUBLE] = 'd',  [AMQP10_DECIMAL] = 'V',   [AMQP10_UUID] = 'S',
    [AMQP10_BINARY] = 'x', [AMQP10_STRING] = 'S',  [AMQP10_SYMBOL] = 'S',    [AMQP10_LIST] = 'A',
    [AMQP10_MAP] = 'F',    [AMQP10_ARRAY] = 'A',
};

static const uint8_t type_of_integer_tag[] = {
    ['B'] = AMQP10_UBYTE, ['u'] = AMQP10_USHORT, ['i'] = AMQP10_UINT, ['b'] = AMQP10_BYTE,
    ['s'] = AMQP10_SHORT, ['I'] = AMQP10_INT,    ['l'] = AMQP10_LONG,
};

/* ---- UUIDs ---- */

struct str amqp10_uuid_to_urn(struct str uuid, char urn[AMQP10_URN_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    struct writer w = writer_of(urn, AMQP10_URN_BYTES);

    writer_str(&w, URN_PREFIX);
    for (size_t i = 0; i < uuid.len; i++) {
        uint8_t byte = (uint8_t)uuid.data[i];
        if (i == 4 || i == 6 || i == 8 || i == 10)
            writer_u8(&w, '-');
        writer_bytes(&w, (char[]){digits[byte >> 4], digits[byte & 15]}, 2);
    }
    return writer_text(&w);
}

bool amqp10_uuid_from_urn(struct str urn, uint8_t uuid[AMQP10_UUID_BYTES])
{
    char again[AMQP10_URN_BYTES];
    struct str rest = urn;

    if (!text_skip(&rest, URN_PREFIX))
        return false;
    for (size_t i = 0; i < AMQP10_UUID_BYTES; i++) {
        text_skip(&rest, STR("-"));
        if (rest.len < 2 || !text_to_hex_byte(str_of(rest.data, 2), &uuid[i]))
            return false;
        rest = str_of(rest.data + 2, rest.len - 2);
    }
    return str_equals(urn, amqp10_uuid_to_urn(str_of(uuid, AMQP10_UUID_BYTES), again));
}

/* ---- to tables ---- */

bool amqp10_is_short_text(const struct amqp10_value *value)
{
    return amqp10_is_text(value) && value->bytes.len <= UINT8_MAX && str_is_utf8(value->bytes);
}

void amqp10_to_table(struct writer *w, const struct amqp10_value *map)
{
    struct amqp10_items items = amqp10_items_of(map);
    struct amqp10_value key;
    struct amqp10_value value;

    while (amqp10_next_pair(&items, &key, &value)) {
        if (!amqp10_is_short_text(&key))
            continue;
        writer_shortstr(w, key.bytes);
        amqp10_to_field(w, &value);
    }
}

static void to_nested_field(struct writer *w, const struct amqp10_value *value)
{
    size_t mark = array_begin_nested(w, tag_of_type[value->type]);
    struct amqp10_items items = amqp10_items_of(value);
    struct amqp10_value item;

    if (value->type == AMQP10_MAP)
        amqp10_to_table(w, value);
    else
        while (amqp10_next(&items, &item))
            amqp10_to_field(w, &item);
    table_end(w, mark);
}

void amqp10_to_field(struct writer *w, const struct amqp10_value *value)
{
    struct table_value field = {.tag = tag_of_type[value->type]};
    char urn[AMQP10_URN_BYTES];

    switch (field.tag) {
    case 'A':
    case 'F':
        to_nested_field(w, value);
        return;
    case 't':
        field.boolean = value->number;
        break;
    case 'T':
        field.timestamp = (uint64_t)MAX(value->integer / 1000, (int64_t)0);
        break;
    case 'f':
    case 'd':
        field.real = value->real;
        if (!isfinite(value->real))
            field.tag = 'V';
        break;
    case 'S':
    case 'x':
        field.bytes =
            value->type == AMQP10_UUID ? amqp10_uuid_to_urn(value->bytes, urn) : value->bytes;
        break;
    default:
        field.integer = value->integer;
    }
    array_put(w, &field);
}

/* ---- from tables ---- */

void amqp10_put_text(struct writer *w, struct str text)
{
    if (str_is_utf8(text))
        amqp10_put_string(w, text);
    else
        amqp10_put_binary(w, text);
}

void amqp10_put_table(struct writer *w, struct str table, enum amqp10_type key_type)
{
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    struct table_value item;
    struct table_iter iter;
    struct str name;
    uint32_t count = 0;

    table_iter_init(&iter, table);
    for (; table_next(&iter, &name, &item); count += 2) {
        amqp10_put_length(w, str_is_utf8(name) ? key_type : AMQP10_BINARY, name.len);
        writer_str(w, name);
        amqp10_put_field(w, &item);
    }
    amqp10_end(w, mark, count);
}

static void put_array(struct writer *w, struct str array)
{
    size_t mark = amqp10_begin(w, AMQP10_LIST);
    struct table_value item;
    struct table_iter iter;
    uint32_t count = 0;

    table_iter_init(&iter, array);
    for (; array_next(&iter, &item); count++)
        amqp10_put_field(w, &item);
    amqp10_end(w, mark, count);
}

void amqp10_put_field(struct writer *w, const struct table_value *field)
{
    switch (field->tag) {
    case 'A':
        put_array(w, field->bytes);
        break;
    case 'F':
        amqp10_put_table(w, field->bytes, AMQP10_SYMBOL);
        break;
    case 'S':
        amqp10_put_text(w, field->bytes);
        break;
    case 'x':
        amqp10_put_binary(w, field->bytes);
        break;
    case 't':
        amqp10_put_boolean(w, field->boolean);
        break;
    case 'T':
        amqp10_put_number(w, AMQP10_TIMESTAMP, field->timestamp * 1000);
        break;
    case 'f':
    case 'd':
        amqp10_put_real(w, field->tag == 'f' ? AMQP10_FLOAT : AMQP10_DOUBLE, field->real);
        break;
    case 'D':
        amqp10_put_real(w, AMQP10_DOUBLE, field->decimal.digits / pow(10, field->decimal.scale));
        break;
    case 'V':
        amqp10_put_null(w);
        break;
    default:
        amqp10_put_number(w, type_of_integer_tag[(uint8_t)field->tag], (uint64_t)field->integer);
    }
}
