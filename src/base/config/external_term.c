/* SPDX-License-Identifier: Apache-2.0 */
/* Bytes become text and not a tree, so that term.c stays the one place that builds terms. */
#include "base/config/external_term.h"

#include "base/cursor.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* This is below the limit of term_parse, so all that is read here can be parsed. */
#define DEPTH_MAX 32
/* No term is more than so many times as long in one form as in the other. */
#define GROWTH_MAX 8U

enum external_tag {
    EXTERNAL_VERSION = 131,
    EXTERNAL_FLOAT = 70,
    EXTERNAL_SMALL_INTEGER = 97,
    EXTERNAL_INTEGER = 98,
    EXTERNAL_ATOM = 100,
    EXTERNAL_SMALL_TUPLE = 104,
    EXTERNAL_TUPLE = 105,
    EXTERNAL_EMPTY_LIST = 106,
    EXTERNAL_STRING = 107,
    EXTERNAL_LIST = 108,
    EXTERNAL_BINARY = 109,
    EXTERNAL_BIG_INTEGER = 110,
    EXTERNAL_SMALL_ATOM = 115,
    EXTERNAL_MAP = 116,
    EXTERNAL_UTF8_ATOM = 118,
    EXTERNAL_SMALL_UTF8_ATOM = 119,
};

struct term *term_value_parse(struct term_value value, struct arena *arena)
{
    struct term_error error;
    struct term *term;
    char *text = arena_take(arena, value.text.len + 1);
    char *end = text;

    (void)str_place(value.text, &end);
    *end = '.';
    return term_parse(arena, str_of(text, value.text.len + 1), &term, &error) == 0 ? term : NULL;
}

/* ---- writing ---- */

static void write_integer(struct writer *w, int64_t number)
{
    uint64_t magnitude = number < 0 ? -(uint64_t)number : (uint64_t)number;
    uint8_t bytes = 0;

    if (number >= INT32_MIN && number <= INT32_MAX) {
        writer_u8(w, EXTERNAL_INTEGER);
        writer_u32(w, (uint32_t)number);
        return;
    }
    for (uint64_t rest = magnitude; rest != 0; rest >>= 8)
        bytes++;
    writer_u8(w, EXTERNAL_BIG_INTEGER);
    writer_u8(w, bytes);
    writer_u8(w, number < 0);
    for (; magnitude != 0; magnitude >>= 8)
        writer_u8(w, (uint8_t)magnitude);
}

static void write_float(struct writer *w, double number)
{
    uint64_t bits;

    memcpy(&bits, &number, sizeof bits);
    writer_u8(w, EXTERNAL_FLOAT);
    writer_u64(w, bits);
}

static void write_term(struct writer *w, const struct term *term)
{
    switch (term->kind) {
    case TERM_INTEGER:
        write_integer(w, term->integer);
        break;
    case TERM_FLOAT:
        write_float(w, strtod(term->text.data, NULL));
        break;
    case TERM_ATOM:
    case TERM_STRING:
        writer_u8(w, term->kind == TERM_STRING ? EXTERNAL_STRING : EXTERNAL_ATOM);
        writer_u16(w, (uint16_t)term->text.len);
        writer_str(w, term->text);
        break;
    case TERM_BINARY:
        writer_u8(w, EXTERNAL_BINARY);
        writer_longstr(w, term->text);
        break;
    case TERM_TUPLE:
    case TERM_MAP:
        writer_u8(w, term->kind == TERM_MAP ? EXTERNAL_MAP : EXTERNAL_TUPLE);
        writer_u32(w, term->kind == TERM_MAP ? term->count / 2 : term->count);
        break;
    case TERM_LIST:
        if (term->count == 0)
            break;
        writer_u8(w, EXTERNAL_LIST);
        writer_u32(w, term->count);
        break;
    }
    for (const struct term *member = term->first; member; member = member->next)
        write_term(w, member);
    if (term->kind == TERM_LIST)
        writer_u8(w, EXTERNAL_EMPTY_LIST);
}

struct str external_term_write(struct term_value value, struct arena *arena)
{
    const struct term plain = {.kind = value.kind, .text = value.text};
    bool is_plain =
        value.kind == TERM_ATOM || value.kind == TERM_STRING || value.kind == TERM_BINARY;
    const struct term *term = is_plain ? &plain : term_value_parse(value, arena);
    size_t room = GROWTH_MAX * (value.text.len + 1);
    struct writer w = writer_of(arena_take(arena, room), room);

    if (!term || value.text.len > UINT16_MAX)
        return str_of(NULL, 0);
    writer_u8(&w, EXTERNAL_VERSION);
    write_term(&w, term);
    return w.failed ? str_of(NULL, 0) : writer_text(&w);
}

/* ---- reading ---- */

/* A mistake sets `failed` of the cursor. */
struct reading {
    struct cursor bytes;
    struct writer text;
    unsigned depth; /* 0: the term is no member of another */
};

static enum term_kind read_term(struct reading *self);

static bool needs_no_quotes(struct str atom)
{
    for (size_t i = 0; i < atom.len; i++) {
        char c = atom.data[i];
        if ((c < 'a' || c > 'z') && (i == 0 || ((c < '0' || c > '9') && c != '_')))
            return false;
    }
    return atom.len > 0 && !str_equals(atom, STR("fun"));
}

static enum term_kind read_text(struct reading *self, enum term_kind kind, size_t len)
{
    struct str text = cursor_str(&self->bytes, len);
    char mark = kind == TERM_ATOM ? '\'' : '"';

    if (self->depth == 0 || (kind == TERM_ATOM && needs_no_quotes(text))) {
        writer_str(&self->text, text);
        return kind;
    }
    writer_str(&self->text, kind == TERM_BINARY ? STR("<<") : STR(""));
    writer_u8(&self->text, (uint8_t)mark);
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == mark || text.data[i] == '\\')
            writer_u8(&self->text, '\\');
        writer_u8(&self->text, (uint8_t)text.data[i]);
    }
    writer_u8(&self->text, (uint8_t)mark);
    writer_str(&self->text, kind == TERM_BINARY ? STR(">>") : STR(""));
    return kind;
}

static enum term_kind put_integer(struct reading *self, int64_t number)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%lld", (long long)number);
    writer_str(&self->text, str_from_c(text));
    return TERM_INTEGER;
}

static enum term_kind read_big_integer(struct reading *self)
{
    unsigned bytes = cursor_u8(&self->bytes);
    bool is_negative = cursor_u8(&self->bytes) != 0;
    uint64_t magnitude = 0;

    for (unsigned i = 0; i < bytes && i < sizeof magnitude; i++)
        magnitude |= (uint64_t)cursor_u8(&self->bytes) << (8 * i);
    if (bytes > sizeof magnitude || magnitude > INT64_MAX) {
        self->bytes.failed = true;
        return TERM_INTEGER;
    }
    return put_integer(self, is_negative ? -(int64_t)magnitude : (int64_t)magnitude);
}

/* The text has the fewest digits that give the number back, and a digit on each side of its point. */
static enum term_kind read_float(struct reading *self)
{
    uint64_t bits = cursor_u64(&self->bytes);
    int digits = 2;
    char text[40];
    double number;

    memcpy(&number, &bits, sizeof number);
    if (!isnormal(number) && number != 0)
        self->bytes.failed = true;
    do
        (void)snprintf(text, sizeof text, "%#.*g", digits, number);
    while (strtod(text, NULL) != number && ++digits <= 17);
    writer_str(&self->text, str_from_c(text));
    if (text[strlen(text) - 1] == '.')
        writer_u8(&self->text, '0');
    return TERM_FLOAT;
}

static enum term_kind read_members(struct reading *self, enum term_kind kind, uint64_t count)
{
    if (++self->depth > DEPTH_MAX)
        self->bytes.failed = true;
    writer_str(&self->text, kind == TERM_LIST ? STR("[") : kind == TERM_MAP ? STR("#{") : STR("{"));
    for (uint64_t i = 0; i < count && !self->bytes.failed; i++) {
        if (i > 0)
            writer_str(&self->text, kind == TERM_MAP && i % 2 == 1 ? STR(" => ") : STR(","));
        (void)read_term(self);
    }
    if (kind == TERM_LIST && count > 0 && cursor_u8(&self->bytes) != EXTERNAL_EMPTY_LIST)
        self->bytes.failed = true;
    writer_u8(&self->text, kind == TERM_LIST ? ']' : '}');
    self->depth--;
    return kind;
}

static enum term_kind read_term(struct reading *self)
{
    struct cursor *r = &self->bytes;

    switch (cursor_u8(r)) {
    case EXTERNAL_SMALL_INTEGER:
        return put_integer(self, cursor_u8(r));
    case EXTERNAL_INTEGER:
        return put_integer(self, (int32_t)cursor_u32(r));
    case EXTERNAL_BIG_INTEGER:
        return read_big_integer(self);
    case EXTERNAL_FLOAT:
        return read_float(self);
    case EXTERNAL_STRING:
        return read_text(self, TERM_STRING, cursor_u16(r));
    case EXTERNAL_BINARY:
        return read_text(self, TERM_BINARY, cursor_u32(r));
    case EXTERNAL_ATOM:
    case EXTERNAL_UTF8_ATOM:
        return read_text(self, TERM_ATOM, cursor_u16(r));
    case EXTERNAL_SMALL_ATOM:
    case EXTERNAL_SMALL_UTF8_ATOM:
        return read_text(self, TERM_ATOM, cursor_u8(r));
    case EXTERNAL_EMPTY_LIST:
        return read_members(self, TERM_LIST, 0);
    case EXTERNAL_LIST:
        return read_members(self, TERM_LIST, cursor_u32(r));
    case EXTERNAL_SMALL_TUPLE:
        return read_members(self, TERM_TUPLE, cursor_u8(r));
    case EXTERNAL_TUPLE:
        return read_members(self, TERM_TUPLE, cursor_u32(r));
    case EXTERNAL_MAP:
        return read_members(self, TERM_MAP, 2 * (uint64_t)cursor_u32(r));
    default:
        r->failed = true;
        return TERM_ATOM;
    }
}

bool external_term_read(struct str bytes, struct arena *arena, struct term_value *out)
{
    size_t room = GROWTH_MAX * bytes.len;
    struct reading reading = {cursor_of_str(bytes), writer_of(arena_take(arena, room + 1), room),
                              0};

    if (cursor_u8(&reading.bytes) != EXTERNAL_VERSION)
        return false;
    out->kind = read_term(&reading);
    out->text = writer_text(&reading.text);
    *reading.text.pos = '\0';
    return cursor_is_done(&reading.bytes) && !reading.text.failed;
}
