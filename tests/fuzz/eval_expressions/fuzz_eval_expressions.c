/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the expressions of 'rabbitmqctl eval'. The matcher is included, because fuzzers are not linked with the tools. */
#include "tools/ctl/eval/pattern.c"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One for each kind of placeholder. */
static const char *const patterns[] = {
    "ok.",        "f($text, $text).",    "f($atom).",        "f($number).",
    "f($texts).", "f() andalso $block.", "g($term, $term).",
};

/* Nothing that follows a known expression may go unnoticed. */
static void check_any_expression(const char *expression)
{
    struct pattern_values values;
    char *longer;
    unsigned matches = 0;

    BUG_ON(asprintf(&longer, "%s\nhalt().", expression) < 0, "out of memory");
    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        if (!pattern_match(patterns[i], expression, &values)) {
            BUG_ON(values.count != 0, "values without a match");
            continue;
        }
        matches++;
        for (unsigned k = 0; k < values.count; k++)
            BUG_ON(strlen(values.all[k]) >= strlen(expression), "a value has grown");
        pattern_values_fini(&values);
        BUG_ON(pattern_match(patterns[i], longer, &values), "a second expression is ignored");
    }
    BUG_ON(matches > 1, "two patterns take one expression");
    free(longer);
}

/* Any password comes back from the quotes that Puppet puts around it. */
static void check_quoted(const char *password)
{
    struct pattern_values values;
    char *expression = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&expression, &len);

    BUG_ON(!to, "out of memory");
    (void)fputs("f(<<\"user\">>, list_to_binary(\"", to);
    for (const char *at = password; *at; at++)
        (void)fprintf(to, *at == '"' || *at == '\\' ? "\\%c" : "%c", *at);
    (void)fputs("\")).", to);
    BUG_ON(fclose(to) != 0, "out of memory");
    BUG_ON(!pattern_match(patterns[1], expression, &values), "a password is refused");
    BUG_ON(!str_equals(str_from_c(values.all[1]), str_from_c(password)), "a password has changed");
    pattern_values_fini(&values);
    free(expression);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(size + 1, 1);

    BUG_ON(!text, "out of memory");
    if (size > 0)
        memcpy(text, data, size);
    check_any_expression(text);
    check_quoted(text);
    free(text);
    return 0;
}
