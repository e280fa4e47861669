/* SPDX-License-Identifier: Apache-2.0 */
/* Reading Erlang terms by recursive descent. */
#include "base/config/term.h"

#include "base/err.h"
#include "base/saved_text.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

/* Members of members; far above what any configuration has, far below the stack. */
#define DEPTH_MAX 64

struct reader {
    struct arena *arena;
    const char *at;
    const char *end;
    uint32_t line;
    unsigned depth;
    struct term_error *error;
};

static int fail(struct reader *reader, const char *reason)
{
    reader->error->line = reader->line;
    snprintf(reader->error->reason, sizeof reader->error->reason, "%s", reason);
    return ERR_CORRUPT;
}

/* ---- characters ---- */

static char peek(const struct reader *reader)
{
    return reader->at < reader->end ? *reader->at : '\0';
}

static bool is_between(char c, char low, char high)
{
    return c >= low && c <= high;
}

static bool is_digit(char c)
{
    return is_between(c, '0', '9');
}

static bool is_name(char c)
{
    return is_digit(c) || is_between(c, 'a', 'z') || is_between(c, 'A', 'Z') || c == '_' ||
           c == '@';
}

/* Blanks and comments. */
static void skip_space(struct reader *reader)
{
    for (; reader->at < reader->end; reader->at++) {
        if (*reader->at == '%')
            while (reader->at < reader->end && *reader->at != '\n')
                reader->at++;
        if (reader->at == reader->end)
            return;
        if (*reader->at == '\n')
            reader->line++;
        else if ((unsigned char)*reader->at > ' ' || *reader->at == '\0')
            return;
    }
}

/* Take `mark` when it comes next. */
static bool take(struct reader *reader, const char *mark)
{
    size_t len = strlen(mark);

    skip_space(reader);
    if ((size_t)(reader->end - reader->at) < len || memcmp(reader->at, mark, len) != 0)
        return false;
    reader->at += len;
    return true;
}

/* ---- quoted text ---- */

static unsigned digit_value(char c)
{
    if (is_digit(c))
        return (unsigned)(c - '0');
    if (is_between(c, 'a', 'z'))
        return (unsigned)(c - 'a') + 10;
    return is_between(c, 'A', 'Z') ? (unsigned)(c - 'A') + 10 : 99;
}

/* At most `most` digits of `base`. */
static unsigned long take_code(struct reader *reader, unsigned base, int most)
{
    unsigned long code = 0;

    for (; most > 0 && reader->at < reader->end && digit_value(*reader->at) < base; most--)
        code = code * base + digit_value(*reader->at++);
    return code;
}

/* Behind a backslash. Returns the bytes written; each escape is at least as long as what it stands for. */
static size_t take_escape(struct reader *reader, char *to)
{
    static const char names[] = "nrtbfves0";
    static const char codes[] = {'\n', '\r', '\t', '\b', '\f', '\v', 27, ' ', 0};
    char c = peek(reader);
    const char *known = c ? strchr(names, c) : NULL;
    unsigned long code;

    if (is_between(c, '0', '7'))
        return saved_text_put_utf8(to, take_code(reader, 8, 3) & 0xFF);
    reader->at += reader->at < reader->end;
    if (c == 'x' && peek(reader) == '{') {
        reader->at++;
        code = take_code(reader, 16, 6);
        reader->at += peek(reader) == '}';
        return saved_text_put_utf8(to, MIN(code, 0x10FFFFUL));
    }
    if (c == 'x')
        return saved_text_put_utf8(to, take_code(reader, 16, 2));
    to[0] = known ? codes[known - names] : c;
    return 1;
}

/* Up to the closing `quote`, which the reader stands behind then. */
static int take_quoted(struct reader *reader, char quote, struct str *out)
{
    const char *start = reader->at;
    char *text;
    size_t len = 0;

    for (const char *p = start;; p++) {
        if (p >= reader->end)
            return fail(reader, "a string has no closing quote");
        if (*p == quote)
            break;
        p += *p == '\\';
        len++;
    }
    text = arena_take(reader->arena, len * 4 + 1);
    len = 0;
    while (peek(reader) != quote) {
        reader->line += *reader->at == '\n';
        if (*reader->at++ == '\\')
            len += take_escape(reader, text + len);
        else
            text[len++] = reader->at[-1];
    }
    reader->at++;
    *out = str_of(text, len);
    return 0;
}

/* ---- numbers ---- */

static void set_integer(struct reader *reader, struct term *term, int64_t value)
{
    term->kind = TERM_INTEGER;
    term->integer = value;
    term->text = arena_print(reader->arena, "%lld", (long long)value);
}

static int take_number(struct reader *reader, struct term *term)
{
    char text[64];
    size_t len = 0;
    char *end;

    term->kind = TERM_INTEGER;
    for (; reader->at < reader->end && len < sizeof text - 1; reader->at++) {
        char c = *reader->at;
        bool is_point = c == '.' && reader->at + 1 < reader->end && is_digit(reader->at[1]);
        if (is_point)
            term->kind = TERM_FLOAT;
        if (!is_name(c) && !is_point && c != '#' && !(len == 0 && (c == '-' || c == '+')) &&
            !(term->kind == TERM_FLOAT && (c == '-' || c == '+') &&
              (reader->at[-1] == 'e' || reader->at[-1] == 'E')))
            break;
        if (c != '_')
            text[len++] = c;
    }
    text[len] = '\0';
    term->text = arena_copy(reader->arena, str_of(text, len));
    errno = 0;
    if (term->kind == TERM_FLOAT) {
        (void)strtod(text, &end);
    } else {
        term->integer = strtoll(text, &end, 10);
        errno =
            0; /* Erlang's integers have no limit, and the text keeps one that is too large for us. */
        if (*end == '#' && term->integer >= 2 && term->integer <= 36)
            set_integer(reader, term, strtoll(end + 1, &end, (int)term->integer));
    }
    return errno != 0 || *end != '\0' || len == 0 ? fail(reader, "a malformed number") : 0;
}

/* ---- terms ---- */

static int take_term(struct reader *reader, struct term **out);

/* Lists or strings that are joined one after the other. The work is linear in their number: each member of a list is passed
 * once, and the further parts of a string are its members until join_bytes copies them all. */
struct joining {
    struct term *whole;
    struct term **end; /* the link of a member, at or before the last one */
};

static struct joining joining_of(struct term *whole)
{
    return (struct joining){whole, &whole->first};
}

static int append(struct reader *reader, struct joining *joining, struct term *more)
{
    enum term_kind kind = joining->whole->kind;

    if (kind != more->kind || (kind != TERM_LIST && kind != TERM_STRING))
        return fail(reader, "only two lists or two strings can be joined");
    while (*joining->end)
        joining->end = &(*joining->end)->next;
    *joining->end = kind == TERM_STRING ? more : more->first;
    joining->whole->count += more->count;
    return 0;
}

/* [a | [b]] is [a, b]. */
static int take_tail(struct reader *reader, struct term *list)
{
    struct joining joining = joining_of(list);
    struct term *tail;
    int rc = take_term(reader, &tail);

    if (rc == 0)
        rc = append(reader, &joining, tail);
    return rc != 0 || take(reader, "]") ? rc : fail(reader, "a closing bracket is missing");
}

/* An integer in a binary may have a size in bits, and a byte order: <<5000:32/native>>. It becomes a string of its bytes. */
static int take_segment_size(struct reader *reader, struct term *segment)
{
    struct term bits = {0};
    bool is_little = false;
    char *bytes;

    skip_space(reader);
    if (take_number(reader, &bits) != 0 || segment->kind != TERM_INTEGER ||
        bits.kind != TERM_INTEGER || bits.integer <= 0 || bits.integer > 64 ||
        bits.integer % 8 != 0)
        return fail(reader, "only an integer in a binary may have a size, of 8 to 64 bits");
    for (bool more = take(reader, "/"); more; more = take(reader, "-")) {
        if (take(reader, "little"))
            is_little = true;
        else if (take(reader, "native"))
            is_little = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__;
        else if (!take(reader, "big") && !take(reader, "integer") && !take(reader, "signed") &&
                 !take(reader, "unsigned"))
            return fail(reader, "this is no type of an integer in a binary");
    }
    bytes = arena_take(reader->arena, 8 + 1);
    for (int64_t i = 0, count = bits.integer / 8; i < count; i++)
        bytes[is_little ? i : count - 1 - i] = (char)((uint64_t)segment->integer >> (8 * i));
    segment->kind = TERM_STRING;
    segment->text = str_of(bytes, (size_t)bits.integer / 8);
    return 0;
}

/* Members up to `close`, with `between` behind every other one in a map. */
static int take_members(struct reader *reader, struct term *term, const char *close)
{
    struct term **end = &term->first;

    if (take(reader, close))
        return 0;
    for (;;) {
        int rc = take_term(reader, end);
        if (rc == 0 && term->kind == TERM_BINARY && take(reader, ":"))
            rc = take_segment_size(reader, *end);
        if (rc != 0)
            return rc;
        end = &(*end)->next;
        term->count++;
        if (term->kind == TERM_MAP && term->count % 2 == 1) {
            if (!take(reader, "=>"))
                return fail(reader, "a map key is not followed by '=>'");
            continue;
        }
        if (term->kind == TERM_BINARY)
            (void)(take(reader, "/utf8") || take(reader, "/binary"));
        if (take(reader, close))
            return 0;
        if (term->kind == TERM_LIST && take(reader, "|"))
            return take_tail(reader, term);
        if (!take(reader, ","))
            return fail(reader, "a comma or a closing bracket is missing");
    }
}

/* The members go to the end of the text. So <<1, 2>> and <<"a", "b">> are texts like any other. */
static int join_bytes(struct reader *reader, struct term *term)
{
    size_t room = term->text.len + 1;
    char *bytes;
    char *at;

    for (const struct term *part = term->first; part; part = part->next)
        room += part->text.len;
    at = bytes = arena_take(reader->arena, room);
    (void)str_place(term->text, &at);
    for (const struct term *part = term->first; part; part = part->next) {
        if (part->kind == TERM_STRING)
            (void)str_place(part->text, &at);
        else if (part->kind == TERM_INTEGER && part->integer >= 0 && part->integer <= 255)
            *at++ = (char)part->integer;
        else
            return fail(reader, "a binary may only contain bytes");
    }
    term->text = str_of(bytes, (size_t)(at - bytes));
    term->first = NULL;
    term->count = 0;
    return 0;
}

static int end_joining(struct reader *reader, const struct joining *joining)
{
    struct term *whole = joining->whole;

    return whole->kind == TERM_STRING && whole->first ? join_bytes(reader, whole) : 0;
}

static int take_binary(struct reader *reader, struct term *term)
{
    int rc = take_members(reader, term, ">>");

    return rc != 0 ? rc : join_bytes(reader, term);
}

static void take_atom(struct reader *reader, struct term *term)
{
    const char *start = reader->at;

    term->kind = TERM_ATOM;
    while (is_name(peek(reader)))
        reader->at++;
    term->text = arena_copy(reader->arena, str_of(start, (size_t)(reader->at - start)));
}

/* Brackets tell the kind; the longer marks first. */
static int take_bracketed(struct reader *reader, struct term *term, bool *found)
{
    *found = true;
    if (take(reader, "<<")) {
        term->kind = TERM_BINARY;
        return take_binary(reader, term);
    }
    if (take(reader, "{")) {
        term->kind = TERM_TUPLE;
        return take_members(reader, term, "}");
    }
    if (take(reader, "[")) {
        term->kind = TERM_LIST;
        return take_members(reader, term, "]");
    }
    if (take(reader, "#{")) {
        term->kind = TERM_MAP;
        return take_members(reader, term, "}");
    }
    *found = false;
    return 0;
}

/* Strings that follow each other are one. */
static int take_string(struct reader *reader, struct term *term)
{
    struct joining joining = joining_of(term);
    int rc = take_quoted(reader, '"', &term->text);

    term->kind = TERM_STRING;
    while (rc == 0 && take(reader, "\"")) {
        struct term *more = arena_take(reader->arena, sizeof *more);
        more->kind = TERM_STRING;
        rc = take_quoted(reader, '"', &more->text);
        if (rc == 0)
            rc = append(reader, &joining, more);
    }
    return rc != 0 ? rc : end_joining(reader, &joining);
}

/* $a is the number of that character. */
static int take_character(struct reader *reader, struct term *term)
{
    char bytes[4] = {peek(reader)};

    reader->at += reader->at < reader->end;
    if ((bytes[0] == '\\' && take_escape(reader, bytes) > 1) || (unsigned char)bytes[0] > 0x7F)
        return fail(reader, "only an ASCII character may follow a $");
    set_integer(reader, term, bytes[0]);
    return 0;
}

/* "fun module:name/1" becomes a string with that text, which the table of keys refuses or ignores. RabbitMQ reads no other
 * form of a function. */
static int take_function(struct reader *reader, struct term *term)
{
    struct term parts[3] = {0};
    bool is_good = true;

    for (size_t i = 0; i < ARRAY_LEN(parts) && is_good; i++) {
        skip_space(reader);
        take_atom(reader, &parts[i]);
        is_good = parts[i].text.len > 0 && (i == 2 || take(reader, i == 0 ? ":" : "/"));
    }
    if (!is_good)
        return fail(reader,
                    "this is an Erlang function, which cannot run here; remove the setting");
    term->kind = TERM_STRING;
    term->text = arena_print(reader->arena, "fun %s:%s/%s", parts[0].text.data, parts[1].text.data,
                             parts[2].text.data);
    return 0;
}

static int take_plain(struct reader *reader, struct term *term)
{
    if (take(reader, "\""))
        return take_string(reader, term);
    if (take(reader, "~\"") || take(reader, "~b\"")) {
        term->kind = TERM_BINARY;
        return take_quoted(reader, '"', &term->text);
    }
    if (take(reader, "'")) {
        term->kind = TERM_ATOM;
        return take_quoted(reader, '\'', &term->text);
    }
    if (take(reader, "$"))
        return take_character(reader, term);
    if (is_digit(peek(reader)) || peek(reader) == '-' || peek(reader) == '+')
        return take_number(reader, term);
    if (!is_between(peek(reader), 'a', 'z'))
        return fail(reader, reader->at == reader->end ? "the file ends within a term"
                                                      : "this is not a valid Erlang term");
    take_atom(reader, term);
    return term_is_atom(term, STR("fun")) ? take_function(reader, term) : 0;
}

static int take_operand(struct reader *reader, struct term **out)
{
    bool found;
    int rc;

    if (take(reader, "(")) {
        rc = take_term(reader, out);
        return rc != 0 || take(reader, ")") ? rc : fail(reader, "a closing bracket is missing");
    }
    *out = arena_take(reader->arena, sizeof **out);
    (*out)->line = reader->line;
    rc = take_bracketed(reader, *out, &found);
    return found ? rc : take_plain(reader, *out);
}

/* ---- expressions ---- */

/* `sign` is the first character of the operator. */
static int compute(struct reader *reader, struct term *left, char sign, const struct term *right)
{
    int64_t a = left->integer;
    int64_t b = right->integer;
    int64_t result = 0;
    bool fails;

    if (left->kind != TERM_INTEGER || right->kind != TERM_INTEGER)
        return fail(reader, "only integers are computed; write the result");
    if (sign == '*')
        fails = ckd_mul(&result, a, b);
    else if (sign == '+')
        fails = ckd_add(&result, a, b);
    else if (sign == '-')
        fails = ckd_sub(&result, a, b);
    else if (!(fails = b <= 0))
        result = a / b;
    set_integer(reader, left, result);
    return fails ? fail(reader, "this cannot be computed; write the result") : 0;
}

static int take_product(struct reader *reader, struct term **out)
{
    int rc = take_operand(reader, out);

    while (rc == 0) {
        struct term *right;
        bool multiplies = take(reader, "*");
        if (!multiplies && !take(reader, "div "))
            break;
        rc = take_operand(reader, &right);
        if (rc == 0)
            rc = compute(reader, *out, multiplies ? '*' : 'd', right);
    }
    return rc;
}

static int take_term(struct reader *reader, struct term **out)
{
    struct joining joining;
    int rc;

    if (++reader->depth > DEPTH_MAX)
        return fail(reader, "terms are nested too deeply");
    rc = take_product(reader, out);
    if (rc != 0)
        return rc;
    joining = joining_of(*out);
    while (rc == 0) {
        struct term *right;
        bool joins = take(reader, "++");
        char sign = peek(reader);
        if (!joins && !take(reader, "+") && !take(reader, "-"))
            break;
        rc = take_product(reader, &right);
        if (rc == 0)
            rc = joins ? append(reader, &joining, right) : compute(reader, *out, sign, right);
    }
    reader->depth--;
    return rc != 0 ? rc : end_joining(reader, &joining);
}

struct str term_text_start(struct str text)
{
    struct reader reader = {.at = text.data, .end = text.data + text.len};

    skip_space(&reader);
    return str_of(reader.at, (size_t)(reader.end - reader.at));
}

int term_parse(struct arena *arena, struct str text, struct term **out, struct term_error *error)
{
    struct reader reader = {
        .arena = arena, .at = text.data, .end = text.data + text.len, .line = 1, .error = error};
    int rc = take_term(&reader, out);

    if (rc != 0)
        return rc;
    if (!take(&reader, "."))
        return fail(&reader, "the full stop after the term is missing");
    skip_space(&reader);
    return reader.at == reader.end ? 0 : fail(&reader, "unexpected text after the full stop");
}
