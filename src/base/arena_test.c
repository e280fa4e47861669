/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of arena.c: pieces do not overlap and are aligned, texts are whole. */
#include "base/arena.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void pieces_do_not_overlap(void **state)
{
    struct arena arena = {0};
    uint8_t *pieces[200];

    for (size_t i = 0; i < 200; i++) {
        pieces[i] = arena_take(&arena, i * 7);
        assert_int_equal((uintptr_t)pieces[i] % alignof(max_align_t), 0);
        for (size_t b = 0; b < i * 7; b++)
            assert_int_equal(pieces[i][b], 0);
        memset(pieces[i], (int)i, i * 7);
    }
    for (size_t i = 0; i < 200; i++)
        for (size_t b = 0; b < i * 7; b++)
            assert_int_equal(pieces[i][b], i);
    arena_fini(&arena);
    arena_fini(&arena);
}

static void texts_end_in_nul(void **state)
{
    struct arena arena = {0};
    struct str copy = arena_copy(&arena, str_of("abcdef", 3));
    struct str printed = arena_print(&arena, "%s-%05d", "x", 42);

    assert_string_equal(copy.data, "abc");
    assert_int_equal(copy.len, 3);
    assert_string_equal(printed.data, "x-00042");
    assert_int_equal(arena_copy(&arena, str_of(NULL, 0)).len, 0);
    assert_int_equal(arena_print(&arena, "%2000d", 1).len, 2000);
    arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_do_not_overlap),
        cmocka_unit_test(texts_end_in_nul),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
