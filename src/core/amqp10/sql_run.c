/* SPDX-License-Identifier: Apache-2.0 */
/* Running the program of an SQL expression on one message. Null stands for unknown. */
#include "core/amqp10/sql_internal.h"

#include "core/amqp10/key_set.h"
#include "core/amqp10/sql_wide.h"
#include "core/table.h"

#include <math.h>
#include <stdckdint.h>

/* LIKE may take as long as text times pattern. After so many steps for one message it is unknown. */
#define LIKE_STEPS_MAX 65536U
/* Checking that the text is UTF-8 counts, too. */
#define UTF8_BYTES_PER_STEP 8U
#define DEFAULT_PRIORITY 4
/* A calculation with wide integers allocates memory, so it counts as many steps. */
#define WIDE_STEPS 64U

/* Owner: one run of a program. */
struct wide_work {
    struct arena results;
    uint64_t steps;
};

static const struct amqp10_value unknown;

static struct amqp10_value truth(bool is_true)
{
    return (struct amqp10_value){.type = AMQP10_BOOLEAN, .number = is_true};
}

static struct amqp10_value integer(int64_t number)
{
    return (struct amqp10_value){.type = AMQP10_LONG, .integer = number};
}

static struct amqp10_value real(double number)
{
    return isfinite(number) ? (struct amqp10_value){.type = AMQP10_DOUBLE, .real = number}
                            : unknown;
}

static bool is(const struct amqp10_value *value, bool wanted)
{
    return value->type == AMQP10_BOOLEAN && value->number == wanted;
}

/* Numbers become longs, wide integers or doubles; all that is compared by its bytes becomes a string. */
static struct amqp10_value simplify(struct amqp10_value value)
{
    if (value.type == AMQP10_ULONG && (value.integer < 0 || value.bytes.len > 0))
        return value;
    if (amqp10_is_integer(&value) || value.type == AMQP10_TIMESTAMP || value.type == AMQP10_CHAR)
        return integer(value.integer);
    if (value.type == AMQP10_FLOAT || value.type == AMQP10_DOUBLE)
        return real(value.real);
    if (value.type >= AMQP10_UUID && value.type <= AMQP10_SYMBOL)
        value.type = AMQP10_STRING;
    return value;
}

static bool is_integer(const struct amqp10_value *value)
{
    return value->type == AMQP10_LONG || value->type == AMQP10_ULONG;
}

/* NaN: it is no number. A long double holds every integer of 64 bits exactly. */
static long double as_real(const struct amqp10_value *value)
{
    if (value->type == AMQP10_LONG)
        return (long double)value->integer;
    if (value->type == AMQP10_ULONG)
        return sql_wide_to_real(value);
    return value->type == AMQP10_DOUBLE ? (long double)value->real : (long double)NAN;
}

/* ---- operators ---- */

static bool find_order(const struct amqp10_value *a, const struct amqp10_value *b, int *order)
{
    if (a->type == b->type && a->type == AMQP10_STRING)
        *order = str_compare(a->bytes, b->bytes);
    else if (a->type == b->type && a->type == AMQP10_LONG)
        *order = (a->integer > b->integer) - (a->integer < b->integer);
    else if (is_integer(a) && is_integer(b))
        *order = sql_wide_compare(a, b);
    else if (!isunordered(as_real(a), as_real(b)))
        *order = (as_real(a) > as_real(b)) - (as_real(a) < as_real(b));
    else
        return false;
    return true;
}

static bool are_equal(const struct amqp10_value *a, const struct amqp10_value *b)
{
    int order;

    if (find_order(a, b, &order))
        return order == 0;
    return a->type != AMQP10_NULL && a->type == b->type && a->number == b->number &&
           str_equals(a->bytes, b->bytes);
}

bool sql_values_are_equal(struct amqp10_value a, struct amqp10_value b)
{
    a = simplify(a);
    b = simplify(b);
    return are_equal(&a, &b);
}

/* As in JMS, values of unlike types are unequal, and neither is less than the other. */
static struct amqp10_value compare(enum sql_kind how, const struct amqp10_value *a,
                                   const struct amqp10_value *b)
{
    int order;

    if (a->type == AMQP10_NULL || b->type == AMQP10_NULL)
        return unknown;
    if (how == SQL_EQUAL || how == SQL_UNEQUAL)
        return truth(are_equal(a, b) == (how == SQL_EQUAL));
    if (!find_order(a, b, &order))
        return truth(false);
    if (order == 0)
        return truth(how == SQL_LESS_EQUAL || how == SQL_GREATER_EQUAL);
    return truth((order < 0) == (how == SQL_LESS || how == SQL_LESS_EQUAL));
}

/* Returns false if the result does not fit a long. */
static bool calculate_long(enum sql_kind how, int64_t a, int64_t b, int64_t *out)
{
    switch (how) {
    case SQL_PLUS:
        return !ckd_add(out, a, b);
    case SQL_MINUS:
        return !ckd_sub(out, a, b);
    case SQL_TIMES:
        return !ckd_mul(out, a, b);
    default:
        *out = b == -1 ? 0 : a % b;
        return true;
    }
}

static struct amqp10_value calculate_real(enum sql_kind how, double a, double b)
{
    switch (how) {
    case SQL_PLUS:
        return real(a + b);
    case SQL_MINUS:
        return real(a - b);
    case SQL_TIMES:
        return real(a * b);
    default:
        return how == SQL_DIVIDE && b != 0 ? real(a / b) : unknown;
    }
}

static struct amqp10_value calculate(enum sql_kind how, const struct amqp10_value *a,
                                     const struct amqp10_value *b, struct wide_work *wide)
{
    int64_t n;

    if (how == SQL_DIVIDE || !is_integer(a) || !is_integer(b))
        return calculate_real(how, (double)as_real(a), (double)as_real(b));
    if (how == SQL_MODULO && b->type == AMQP10_LONG && b->integer == 0)
        return unknown;
    if (a->type == AMQP10_LONG && b->type == AMQP10_LONG &&
        calculate_long(how, a->integer, b->integer, &n))
        return integer(n);
    wide->steps += WIDE_STEPS + a->bytes.len + b->bytes.len;
    return sql_wide_calculate(how, a, b, &wide->results);
}

static struct amqp10_value combine(enum sql_kind how, const struct amqp10_value *a,
                                   const struct amqp10_value *b, struct wide_work *wide)
{
    bool decisive = how == SQL_OR;

    if (how >= SQL_PLUS)
        return calculate(how, a, b, wide);
    if (how >= SQL_EQUAL)
        return compare(how, a, b);
    if (is(a, decisive) || is(b, decisive))
        return truth(decisive);
    return is(a, !decisive) && is(b, !decisive) ? truth(!decisive) : unknown;
}

/* Is values[0] one of the `count` behind it? */
static struct amqp10_value is_in(const struct amqp10_value *values, uint32_t count)
{
    for (uint32_t i = 1; i <= count; i++)
        if (are_equal(&values[0], &values[i]))
            return truth(true);
    return values[0].type == AMQP10_NULL ? unknown : truth(false);
}

/* ---- LIKE ---- */

static void skip_character(struct cursor *text)
{
    do
        cursor_u8(text);
    while (cursor_left(text) > 0 && (*text->pos & 0xC0) == 0x80);
}

/* The first byte of `escape` has been read. Skips its other bytes, if they and a further character follow. */
static bool skip_escape(struct cursor *pattern, uint32_t escape)
{
    struct cursor rest = *pattern;

    for (escape >>= 8; escape != 0; escape >>= 8)
        if (cursor_u8(&rest) != (uint8_t)escape)
            return false;
    if (cursor_left(&rest) == 0)
        return false;
    *pattern = rest;
    return true;
}

/* After a mismatch only the last % needs to take one more character. */
static struct amqp10_value like(struct str value, const struct amqp10_value *how,
                                uint32_t *steps_left)
{
    struct cursor text = cursor_of_str(value);
    struct cursor pattern = cursor_of_str(how->bytes);
    struct cursor retry_text = {0};
    struct cursor retry_pattern = {0};

    for (; *steps_left > 0; --*steps_left) {
        uint8_t wanted = cursor_u8(&pattern);
        bool is_escaped =
            wanted != 0 && wanted == (uint8_t)how->count && skip_escape(&pattern, how->count);
        if (pattern.failed && cursor_left(&text) == 0)
            return truth(true);
        if (!is_escaped && wanted == '%') {
            if (cursor_left(&pattern) == 0)
                return truth(true);
            retry_text = text;
            retry_pattern = pattern;
        } else if (cursor_left(&text) == 0) {
            return truth(false);
        } else if (!is_escaped && wanted == '_') {
            skip_character(&text);
        } else if (pattern.failed ||
                   cursor_u8(&text) != (is_escaped ? cursor_u8(&pattern) : wanted)) {
            if (!retry_pattern.pos)
                return truth(false);
            skip_character(&retry_text);
            text = retry_text;
            pattern = retry_pattern;
        }
    }
    return unknown;
}

/* ---- the machine ---- */

static struct amqp10_value load(const struct sql_token *step, const struct amqp10_sections *message,
                                uint64_t now_ms)
{
    struct amqp10_value fields[AMQP10_PRIORITY + 1];
    struct amqp10_value section;

    switch (step->kind) {
    case SQL_PRIORITY:
        section = amqp10_decode(message->header);
        amqp10_fields(&section, fields, ARRAY_LEN(fields));
        return fields[AMQP10_PRIORITY].type == AMQP10_NULL ? integer(DEFAULT_PRIORITY)
                                                           : fields[AMQP10_PRIORITY];
    case SQL_PROPERTY:
        return amqp10_property(message, (enum amqp10_property)step->value.number);
    case SQL_UTC:
        return integer((int64_t)now_ms);
    default:
        return step->value;
    }
}

static struct amqp10_value apply(const struct sql_token *step, const struct amqp10_value *value,
                                 uint32_t *like_steps, struct wide_work *wide)
{
    const struct amqp10_value zero = integer(0);

    switch (step->kind) {
    case SQL_NOT:
        return value->type == AMQP10_BOOLEAN ? truth(!value->number) : unknown;
    case SQL_KEEP_SIGN:
        return calculate(SQL_PLUS, &zero, value, wide);
    case SQL_NEGATE:
        return calculate(SQL_MINUS, &zero, value, wide);
    case SQL_IS:
        return truth(value->type == AMQP10_NULL);
    default:
        *like_steps -= (uint32_t)MIN((size_t)*like_steps, value->bytes.len / UTF8_BYTES_PER_STEP);
        return value->type == AMQP10_STRING && *like_steps > 0 && str_is_utf8(value->bytes)
                   ? like(value->bytes, &step->value, like_steps)
                   : unknown;
    }
}

static void add_keys(const struct sql_program *program, struct key_set *set)
{
    for (uint32_t i = 0; i < program->count; i++)
        if (program->steps[i].kind == SQL_APPLICATION_PROPERTY)
            key_set_add(set, program->steps[i].value.bytes);
}

/* `found` has the application properties, in the order of `set`. */
static bool run(const struct sql_program *program, const struct key_set *set,
                const struct amqp10_value *found, const struct amqp10_sections *message,
                uint64_t now_ms, uint64_t *steps)
{
    struct amqp10_value stack[SQL_TOKENS_MAX + 1];
    struct amqp10_value *top = stack;
    uint32_t like_steps = LIKE_STEPS_MAX;
    struct wide_work wide = {0};

    *top = unknown;
    for (const struct sql_token *step = program->steps; step < program->steps + program->count;
         step++) {
        if (step->kind == SQL_APPLICATION_PROPERTY) {
            *++top = simplify(found[key_set_index(set, step->value.bytes)]);
        } else if (step->kind <= SQL_UTC) {
            *++top = simplify(load(step, message, now_ms));
        } else if (step->kind <= SQL_LIKE) {
            *top = apply(step, top, &like_steps, &wide);
        } else if (step->kind == SQL_IN) {
            top -= step->value.count;
            *top = is_in(top, step->value.count);
        } else {
            top--;
            *top = combine(step->kind, top, top + 1, &wide);
        }
    }
    *steps += program->count + (LIKE_STEPS_MAX - like_steps) + wide.steps;
    arena_fini(&wide.results);
    return is(top, true);
}

bool sql_matches(const struct sql_program *program, const struct amqp10_sections *message,
                 uint64_t now_ms)
{
    struct amqp10_value found[SQL_TOKENS_MAX];
    struct str keys[SQL_TOKENS_MAX];
    struct key_set set = {.keys = keys};

    add_keys(program, &set);
    key_set_find(&set, message->application_properties, found);
    return run(program, &set, found, message, now_ms, &(uint64_t){0});
}

/* ---- headers of AMQP 0-9-1 ---- */

static struct amqp10_value value_of_header(const struct table_value *header)
{
    switch (header->tag) {
    case 'V':
        return unknown;
    case 't':
        return truth(header->boolean);
    case 'f':
    case 'd':
        return real(header->real);
    case 'D':
        return real(header->decimal.digits / pow(10, header->decimal.scale));
    case 'T':
        return integer((int64_t)header->timestamp);
    case 'S':
    case 'x':
        return (struct amqp10_value){.type = AMQP10_STRING, .bytes = header->bytes};
    case 'A':
    case 'F':
        return (struct amqp10_value){.type = AMQP10_LIST, .bytes = header->bytes};
    default:
        return integer(header->integer);
    }
}

bool sql_matches_headers(const struct sql_program *program, struct str headers, uint64_t *steps)
{
    static const struct amqp10_sections no_sections;
    struct amqp10_value found[SQL_TOKENS_MAX];
    struct str keys[SQL_TOKENS_MAX];
    struct key_set set = {.keys = keys};
    struct table_value header;
    struct table_iter iter;
    struct str name;

    add_keys(program, &set);
    memset(found, 0, set.count * sizeof *found);
    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &header)) {
        uint32_t at = key_set_index(&set, name);
        if (at < set.count && found[at].type == AMQP10_NULL && str_equals(keys[at], name))
            found[at] = value_of_header(&header);
    }
    return run(program, &set, found, &no_sections, 0, steps);
}
