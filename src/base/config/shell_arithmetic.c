/* SPDX-License-Identifier: Apache-2.0 */
/* $((...)) with integers, variables, brackets and the operators * / % + - << >>. */
#include "base/config/shell.h"

#include <errno.h>
#include <limits.h>
#include <stdckdint.h>
#include <stdlib.h>

#define NOT_COMPUTED "this cannot be computed here; write the literal value"

/* An operator binds more tightly than those of a lower level. */
enum level { SHIFTS, SUMS, PRODUCTS, OPERANDS };

static long long take_level(struct shell *shell, enum level level);

static bool take(struct shell *shell, const char *mark)
{
    shell->at += strspn(shell->at, " \t\n");
    return shell_take(shell, mark);
}

static long long apply(struct shell *shell, long long a, char sign, long long b)
{
    long long result = 0;
    bool fails;

    if (sign == '+') {
        fails = ckd_add(&result, a, b);
    } else if (sign == '-') {
        fails = ckd_sub(&result, a, b);
    } else if (sign == '*') {
        fails = ckd_mul(&result, a, b);
    } else if (sign == '/' || sign == '%') {
        fails = b == 0 || (a == LLONG_MIN && b == -1);
        if (!fails)
            result = sign == '/' ? a / b : a % b;
    } else {
        fails = a < 0 || b < 0 || b > 62 || (sign == '<' && ckd_mul(&result, a, 1LL << b));
        if (!fails && sign == '>')
            result = a >> b;
    }
    if (fails)
        shell_fail(shell, NOT_COMPUTED);
    return result;
}

/* A variable that is not set counts as 0. */
static long long take_number_or_variable(struct shell *shell)
{
    struct str word = str_of(shell->at, strspn(shell->at, SHELL_NAME_LETTERS));
    bool is_number = *shell->at >= '0' && *shell->at <= '9';
    const char *text = is_number ? arena_copy(&shell->arena, word).data : shell_get(shell, word);
    long long number;
    char *end;

    shell->at += word.len;
    errno = 0;
    number = strtoll(text ? text : "", &end, 0);
    if (word.len == 0 || *end != '\0' || errno == ERANGE)
        shell_fail(shell, NOT_COMPUTED);
    return number;
}

static long long take_operand(struct shell *shell)
{
    long long value;

    if (!shell_enter(shell))
        return 0;
    if (take(shell, "-")) {
        value = apply(shell, 0, '-', take_operand(shell));
    } else if (take(shell, "+")) {
        value = take_operand(shell);
    } else if (take(shell, "(")) {
        value = take_level(shell, SHIFTS);
        if (!take(shell, ")"))
            shell_fail(shell, NOT_COMPUTED);
    } else {
        value = take_number_or_variable(shell);
    }
    shell_leave(shell);
    return value;
}

/* Returns the first character of the operator, or 0. */
static char take_operator(struct shell *shell, enum level level)
{
    static const char *const operators[][4] = {
        [SHIFTS] = {"<<", ">>"}, [SUMS] = {"+", "-"}, [PRODUCTS] = {"*", "/", "%"}};

    for (const char *const *each = operators[level]; *each; each++)
        if (take(shell, *each))
            return **each;
    return '\0';
}

static long long take_level(struct shell *shell, enum level level)
{
    long long value;

    if (level == OPERANDS)
        return take_operand(shell);
    value = take_level(shell, level + 1);
    for (char sign; !shell->wrong && (sign = take_operator(shell, level)) != '\0';)
        value = apply(shell, value, sign, take_level(shell, level + 1));
    return value;
}

long long shell_compute(struct shell *shell, const char *text)
{
    const char *behind = shell->at;
    long long value;

    shell->at = text;
    value = take_level(shell, SHIFTS);
    if (*shell->at != '\0')
        shell_fail(shell, NOT_COMPUTED);
    shell->at = behind;
    return value;
}
