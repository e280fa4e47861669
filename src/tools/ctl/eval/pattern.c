/* SPDX-License-Identifier: Apache-2.0 */
/* The pattern and the expression are cut into tokens by the same rules. */
#include "tools/ctl/eval/pattern.h"

#include "base/bug.h"
#include "base/mem.h"
#include "base/str.h"

#include <ctype.h>

/* ---- tokens ---- */

static bool is_word_character(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '@' || c == '$';
}

/* Without its closing quote, the opening quote is a token of its own, which no pattern has. */
static size_t quoted_len(const char *text)
{
    for (size_t len = 1; text[len]; len++) {
        if (text[len] == text[0])
            return len + 1;
        if (text[len] == '\\' && text[len + 1])
            len++;
    }
    return 1;
}

/* Takes a word, a quoted text or one other character. The token is empty at the end. */
static struct str next_token(const char **at)
{
    const char *start = *at + strspn(*at, " \t\r\n");
    size_t len = 0;

    while (*start == '%') {
        start += strcspn(start, "\n");
        start += strspn(start, " \t\r\n");
    }
    while (is_word_character(start[len]))
        len++;
    if (len == 0 && *start)
        len = *start == '"' || *start == '\'' ? quoted_len(start) : 1;
    *at = start + len;
    return str_of(start, len);
}

/* Takes these tokens if they come next. Otherwise `*at` stays where it is. */
static bool skip_tokens(const char **at, const char *tokens)
{
    const char *behind = *at;

    for (struct str token = next_token(&tokens); token.len > 0; token = next_token(&tokens))
        if (!str_equals(token, next_token(&behind)))
            return false;
    *at = behind;
    return true;
}

/* ---- placeholders ---- */

static char *add_value(struct pattern_values *values, size_t len)
{
    BUG_ON(values->count == PATTERN_VALUES_MAX, "a pattern has too many placeholders");
    values->all[values->count] = mem_alloc_zero(len + 1);
    return values->all[values->count++];
}

static char unescape(char letter)
{
    static const char letters[] = "bdefnrstv";
    const char *found = strchr(letters, letter);

    if (found)
        return "\b\177\033\f\n\r \t\v"[found - letters];
    return letter;
}

/* Escapes that give a character by its number are refused: tools do not write them. */
static bool take_quoted(const char **at, char quote, struct pattern_values *values)
{
    struct str token = next_token(at);
    char *to;

    if (token.len < 2 || token.data[0] != quote)
        return false;
    to = add_value(values, token.len);
    for (size_t i = 1; i < token.len - 1; i++) {
        char c = token.data[i];
        if (c == '\\') {
            if (strchr("01234567x^", token.data[++i]))
                return false;
            c = unescape(token.data[i]);
        }
        *to++ = c;
    }
    return true;
}

/* Takes a word whose first character is between `lowest` and `highest`. */
static bool take_word(const char **at, char lowest, char highest, struct pattern_values *values)
{
    struct str token = next_token(at);

    if (token.len == 0 || token.data[0] < lowest || token.data[0] > highest)
        return false;
    memcpy(add_value(values, token.len), token.data, token.len);
    return true;
}

static bool take_text(const char **at, struct pattern_values *values)
{
    if (skip_tokens(at, "list_to_binary("))
        return take_quoted(at, '"', values) && skip_tokens(at, ")");
    if (skip_tokens(at, "<<"))
        return take_quoted(at, '"', values) &&
               (skip_tokens(at, ">>") || skip_tokens(at, "/utf8>>"));
    return take_quoted(at, '"', values);
}

static bool take_texts(const char **at, struct pattern_values *values)
{
    if (!skip_tokens(at, "["))
        return false;
    if (skip_tokens(at, "]"))
        return true;
    do {
        if (values->count == PATTERN_VALUES_MAX || !take_text(at, values))
            return false;
    } while (skip_tokens(at, ","));
    return skip_tokens(at, "]");
}

static bool take_atom(const char **at, struct pattern_values *values)
{
    const char *ahead = *at;

    if (skip_tokens(at, "list_to_atom("))
        return take_quoted(at, '"', values) && skip_tokens(at, ")");
    if (str_starts_with(next_token(&ahead), STR("'")))
        return take_quoted(at, '\'', values);
    return take_word(at, 'a', 'z', values);
}

static bool take_number(const char **at, struct pattern_values *values)
{
    const char *digits;

    if (!take_word(at, '0', '9', values))
        return false;
    digits = values->all[values->count - 1];
    return digits[strspn(digits, "0123456789")] == '\0';
}

static bool take_term(const char **at, struct pattern_values *values)
{
    const char *ahead = *at;
    struct str token = next_token(&ahead);
    const char *start = token.data;
    int depth = 0;

    for (; token.len > 0 && (depth > 0 || !strchr(",)", token.data[0]));
         token = next_token(&ahead)) {
        depth += (strchr("([{<", token.data[0]) != NULL) - (strchr(")]}", token.data[0]) != NULL);
        /* The arrow of a map closes no binary. */
        depth -= token.data[0] == '>' && (token.data == start || token.data[-1] != '=');
        *at = ahead;
    }
    if (*at <= start)
        return false;
    memcpy(add_value(values, (size_t)(*at - start)), start, (size_t)(*at - start));
    return depth == 0;
}

static bool opens_block(struct str token)
{
    return token.len > 0 && str_has_word(STR("begin case fun if receive try"), token);
}

static bool skip_block(const char **at)
{
    unsigned depth = 1;

    if (!opens_block(next_token(at)))
        return false;
    while (depth > 0) {
        struct str token = next_token(at);
        if (token.len == 0)
            return false;
        if (opens_block(token))
            depth++;
        else if (str_equals(token, STR("end")))
            depth--;
    }
    return true;
}

/* ---- patterns ---- */

static bool match_token(struct str wanted, const char **at, struct pattern_values *values)
{
    if (str_equals(wanted, STR("$text")))
        return take_text(at, values);
    if (str_equals(wanted, STR("$texts")))
        return take_texts(at, values);
    if (str_equals(wanted, STR("$atom")))
        return take_atom(at, values);
    if (str_equals(wanted, STR("$number")))
        return take_number(at, values);
    if (str_equals(wanted, STR("$term")))
        return take_term(at, values);
    if (str_equals(wanted, STR("$block")))
        return skip_block(at);
    return str_equals(wanted, next_token(at));
}

bool pattern_match(const char *pattern, const char *expression, struct pattern_values *out)
{
    struct str wanted;

    *out = (struct pattern_values){0};
    do {
        wanted = next_token(&pattern);
        if (!match_token(wanted, &expression, out)) {
            pattern_values_fini(out);
            return false;
        }
    } while (wanted.len > 0);
    return true;
}

void pattern_values_fini(struct pattern_values *values)
{
    while (values->count > 0) {
        char *value = values->all[--values->count];
        explicit_bzero(value, strlen(value));
        mem_free(value);
    }
}
