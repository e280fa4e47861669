/* SPDX-License-Identifier: Apache-2.0 */
/* The types of AMQP 1.0 (part 1 of the standard): read in place, written without allocation. */
#ifndef TOKKI_SRC_CORE_AMQP10_TYPES_H
#define TOKKI_SRC_CORE_AMQP10_TYPES_H

#include "base/cursor.h"

enum amqp10_type {
    AMQP10_NULL,
    AMQP10_BOOLEAN,
    AMQP10_UBYTE,
    AMQP10_USHORT,
    AMQP10_UINT,
    AMQP10_ULONG,
    AMQP10_BYTE,
    AMQP10_SHORT,
    AMQP10_INT,
    AMQP10_LONG,
    AMQP10_TIMESTAMP, /* ms since 1970 */
    AMQP10_CHAR,
    AMQP10_FLOAT,
    AMQP10_DOUBLE,
    AMQP10_DECIMAL,
    AMQP10_UUID,
    AMQP10_BINARY,
    AMQP10_STRING,
    AMQP10_SYMBOL,
    AMQP10_LIST,
    AMQP10_MAP,
    AMQP10_ARRAY,
};

#define AMQP10_UUID_BYTES 16

/* One value. It borrows from the bytes it was read from. A zeroed struct is null. */
struct amqp10_value {
    enum amqp10_type type;
    uint32_t count; /* items of a list or array; keys and values of a map */
    union {
        uint64_t number; /* boolean, unsigned types, char */
        int64_t integer; /* signed types, timestamp */
        double real;
    };
    struct str bytes;      /* from DECIMAL on: the content. Strings are not checked for UTF-8 */
    struct str descriptor; /* encoded; empty: the value is not described */
    struct str encoded;    /* all of it. An item of an array lacks its constructor here */
};

static inline bool amqp10_is_text(const struct amqp10_value *value)
{
    return value->type == AMQP10_STRING || value->type == AMQP10_SYMBOL;
}

static inline bool amqp10_is_unsigned(const struct amqp10_value *value)
{
    return value->type >= AMQP10_UBYTE && value->type <= AMQP10_ULONG;
}

static inline bool amqp10_is_integer(const struct amqp10_value *value)
{
    return value->type >= AMQP10_UBYTE && value->type <= AMQP10_LONG;
}

/* The bytes of a string or symbol; empty for other types. */
static inline struct str amqp10_text(const struct amqp10_value *value)
{
    return amqp10_is_text(value) ? value->bytes : (struct str){0};
}

/* ---- reading ---- */

/* Read one value, but not the items in it. False: `in->failed` is set and `out` is null. */
bool amqp10_read(struct cursor *in, struct amqp10_value *out);
/* The first value of `encoded`; null when there is none. */
struct amqp10_value amqp10_decode(struct str encoded);
/* Can all items be read, and do they nest no deeper than field tables may? Takes linear time. */
bool amqp10_is_valid(const struct amqp10_value *value);
/* A descriptor is a number or a name. */
bool amqp10_is_described_as(const struct amqp10_value *value, uint64_t code, struct str name);

/* Walks a list, map or array. Other types have no items. */
struct amqp10_items {
    struct cursor in;
    uint32_t left;
    uint8_t array_code; /* the constructor that all items of an array share, else 0 */
    struct str array_descriptor;
};

struct amqp10_items amqp10_items_of(const struct amqp10_value *value);
/* False at the end and at bad bytes; `out` is null then. */
bool amqp10_next(struct amqp10_items *items, struct amqp10_value *out);
bool amqp10_next_pair(struct amqp10_items *items, struct amqp10_value *key,
                      struct amqp10_value *value);
/* Fill `fields` with the first `count` items of a list. Missing ones are null. */
void amqp10_fields(const struct amqp10_value *list, struct amqp10_value *fields, size_t count);
/* The value of the first string or symbol `key` in a map; null when there is none. */
struct amqp10_value amqp10_find(const struct amqp10_value *map, struct str key);

/* ---- writing: all of these latch w->failed ---- */

void amqp10_put_null(struct writer *w);
void amqp10_put_boolean(struct writer *w, bool on);
/* `type`: from AMQP10_UBYTE to AMQP10_CHAR. Signed numbers are given in two's complement. */
void amqp10_put_number(struct writer *w, enum amqp10_type type, uint64_t number);
void amqp10_put_real(struct writer *w, enum amqp10_type type, double real);
void amqp10_put_uuid(struct writer *w, const uint8_t bytes[AMQP10_UUID_BYTES]);
/* What stands before the `len` bytes of a binary, string or symbol. */
void amqp10_put_length(struct writer *w, enum amqp10_type type, size_t len);
void amqp10_put_binary(struct writer *w, struct str bytes);
void amqp10_put_string(struct writer *w, struct str text);
void amqp10_put_symbol(struct writer *w, struct str text);
/* The next value is described by `code`. */
void amqp10_put_descriptor(struct writer *w, uint8_t code);

/* Begin a list or map; give the mark and the number of items (keys and values) to amqp10_end. */
size_t amqp10_begin(struct writer *w, enum amqp10_type type);
void amqp10_end(struct writer *w, size_t mark, uint32_t count);
/* Begin an array of strings, symbols or maps; amqp10_end ends it. A string or symbol in it is
 * written by writer_longstr, a map between the two functions below. */
size_t amqp10_begin_array(struct writer *w, enum amqp10_type item_type);
size_t amqp10_begin_item(struct writer *w);
void amqp10_end_item(struct writer *w, size_t mark, uint32_t count);

#endif
