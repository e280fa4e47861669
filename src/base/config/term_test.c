/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of term.c: what Erlang's file:consult reads, we read; everything else has a line and a reason. */
#include "base/config/term.h"

#include "base/err.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

/* Writes a term in one form, so that a test can compare texts. */
static void write_term(const struct term *term, char *out, size_t cap)
{
    static const char *const marks[][2] = {
        [TERM_TUPLE] = {"{", "}"}, [TERM_LIST] = {"[", "]"}, [TERM_MAP] = {"#{", "}"}};
    size_t len = strlen(out);

    switch (term->kind) {
    case TERM_ATOM:
        snprintf(out + len, cap - len, "%s", term->text.data);
        return;
    case TERM_INTEGER:
        snprintf(out + len, cap - len, "%lld", (long long)term->integer);
        return;
    case TERM_FLOAT:
        snprintf(out + len, cap - len, "f%s", term->text.data);
        return;
    case TERM_STRING:
        snprintf(out + len, cap - len, "\"%.*s\"", STR_ARG(term->text));
        return;
    case TERM_BINARY:
        snprintf(out + len, cap - len, "<%.*s>", STR_ARG(term->text));
        return;
    default:
        snprintf(out + len, cap - len, "%s", marks[term->kind][0]);
        for (const struct term *member = term->first; member; member = member->next) {
            write_term(member, out, cap);
            if (member->next)
                snprintf(out + strlen(out), cap - strlen(out), ",");
        }
        snprintf(out + strlen(out), cap - strlen(out), "%s", marks[term->kind][1]);
    }
}

static void reads(const char *text, const char *expected)
{
    struct arena arena = {0};
    struct term_error error = {0};
    struct term *term;
    char written[400] = "";

    if (term_parse(&arena, str_from_c(text), &term, &error) != 0)
        fail_msg("%s: line %u: %s", text, error.line, error.reason);
    write_term(term, written, sizeof written);
    assert_string_equal(written, expected);
    arena_fini(&arena);
}

static void refuses(const char *text, uint32_t line, const char *reason)
{
    struct arena arena = {0};
    struct term_error error = {0};
    struct term *term;

    assert_int_equal(term_parse(&arena, str_from_c(text), &term, &error), ERR_CORRUPT);
    assert_string_equal(error.reason, reason);
    assert_int_equal(error.line, line);
    arena_fini(&arena);
}

static void terms_of_all_kinds(void **state)
{
    reads("[].", "[]");
    reads(" % a comment\n[{rabbit, [{tcp_listeners, [5672]}]}].\n",
          "[{rabbit,[{tcp_listeners,[5672]}]}]");
    reads("[{rabbit, [{queue_master_locator, <<\"min-masters\">>}]}].",
          "[{rabbit,[{queue_master_locator,<min-masters>}]}]");
    reads("{'rabbit@host-1', -12, 16#FF, 1_000, 0.4, 1.5e-3}.",
          "{rabbit@host-1,-12,255,1000,f0.4,f1.5e-3}");
    reads("#{a => 1, \"b\" => {}}.", "#{a,1,\"b\",{}}");
    reads("\"a\\\"b\\n\\x{41}\\101\\\\\".", "\"a\"b\nAA\\\"");
    reads("<<\"\xC3\xA9\"/utf8>>.", "<\xC3\xA9>");
    reads("[<<104,105>>, <<>>].", "[<hi>,<>]");
    reads("[rabbitmq_management,rabbitmq_mqtt].", "[rabbitmq_management,rabbitmq_mqtt]");
}

static void expressions_are_computed(void **state)
{
    reads("[30 * 60*1000, 2 + 3 * 4, (2 + 3) * 4 - 1, 7 div 2, +5, $a, $\\n].",
          "[1800000,14,19,3,5,97,10]");
    reads(
        "[\"a\" \"b\"\n\"c\" ++ \"d\", [a] ++ [b | [c]], <<\"a\", 98, \"c\" \"d\"/utf8>>, ~\"e\"].",
        "[\"abcd\",[a,b,c],<abcd>,<e>]");
    reads("99999999999999999999.", "9223372036854775807");
    refuses("1 div 0.", 1, "this cannot be computed; write the result");
    refuses("4611686018427387904 * 2.", 1, "this cannot be computed; write the result");
    refuses("a + 1.", 1, "only integers are computed; write the result");
    refuses("[a | b].", 1, "only two lists or two strings can be joined");
    refuses("fun(A) -> A end.", 1,
            "this is an Erlang function, which cannot run here; remove the setting");
}

/* A copy of the text for each of these 4,190 joins would take 32 MB. The chunks of an arena double. */
static void joining_takes_memory_in_proportion(void **state)
{
    static char text[16384];
    struct arena arena = {0};
    struct term_error error;
    struct term *term;
    uint64_t calls = mem_calls_of_thread();

    memset(text, '"', sizeof text);
    memset(text + 1, 'a', 8001);
    text[sizeof text - 1] = '.';
    assert_int_equal(term_parse(&arena, str_of(text, sizeof text), &term, &error), 0);
    assert_int_equal(term->text.len, 8001);
    assert_in_range(mem_calls_of_thread() - calls, 1, 7);
    assert_int_equal(term_parse(&arena, STR("\"a\\0b\" \"c\" ++ (\"d\" ++ \"e\")."), &term, &error),
                     0);
    assert_true(str_equals(term->text, STR("a\0bcde")));
    arena_fini(&arena);
    reads("[] ++ [a] ++ [] ++ ([b] ++ [c, d]) ++ [e].", "[a,b,c,d,e]");
}

static void what_is_wrong_has_a_line(void **state)
{
    char deep[300];

    refuses("", 1, "the file ends within a term");
    refuses("[{a,\n 1}\n {b, 2}].", 3, "a comma or a closing bracket is missing");
    refuses("[a]", 1, "the full stop after the term is missing");
    refuses("[a]. b", 1, "unexpected text after the full stop");
    refuses("\n\"abc", 2, "a string has no closing quote");
    refuses("\"abc\\", 1, "a string has no closing quote");
    refuses("[Variable].", 1, "this is not a valid Erlang term");
    refuses("12x4.", 1, "a malformed number");
    refuses("<<300>>.", 1, "a binary may only contain bytes");
    refuses("#{a}.", 1, "a map key is not followed by '=>'");
    memset(deep, '[', sizeof deep - 1);
    deep[sizeof deep - 1] = '\0';
    refuses(deep, 1, "terms are nested too deeply");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(terms_of_all_kinds),
        cmocka_unit_test(expressions_are_computed),
        cmocka_unit_test(joining_takes_memory_in_proportion),
        cmocka_unit_test(what_is_wrong_has_a_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
