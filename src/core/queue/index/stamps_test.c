/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of stamps.c: stamps that do not come in the order of their chunks. */
#include "core/queue/index/stamps.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>

#include <cmocka.h>

#define CHUNKS 3000U
#define SECONDS 12U

/* In each second one message of every chunk is stamped. `step` gives the order of the chunks. */
static void check_order(uint64_t step)
{
    struct ring stamps = {0};

    for (uint32_t second = 0; second < SECONDS; second++) {
        for (uint32_t i = 0; i < CHUNKS; i++)
            stamps_add(&stamps, &(struct stamp){.number = i * step % CHUNKS,
                                                .bits = bits_range(second, second + 1),
                                                .second = second});
        stamps_compact(&stamps, 256);
    }
    for (uint32_t i = 0; i < CHUNKS * SECONDS; i++) {
        struct entry_bits bits = stamps_between(&stamps, i / SECONDS, i % SECONDS, i % SECONDS);
        assert_int_equal(bits.word[0], 1U << i % SECONDS);
    }
    assert_in_range(stamps.count, CHUNKS * SECONDS, CHUNKS * SECONDS * 5 / 4);
    stamps_compact(&stamps, stamps.count);
    assert_int_equal(stamps.count, CHUNKS * SECONDS);
    mem_free(stamps.items);
}

static void all_are_found_in_any_order(void **state)
{
    check_order(1);
    check_order(CHUNKS - 1);
    check_order(1237);
}

/* The newest stamp of a chunk need not have its last entry, and the last chunk's stamp may be empty. */
static void the_end_is_behind_the_last_entry(void **state)
{
    struct ring stamps = {0};

    assert_int_equal(stamps_end(&stamps), 0);
    stamps_add(&stamps, &(struct stamp){.number = 1, .bits = bits_range(0, 128), .second = 1});
    stamps_add(&stamps, &(struct stamp){.number = 2, .bits = bits_range(70, 90), .second = 1});
    stamps_add(&stamps, &(struct stamp){.number = 2, .bits = bits_range(3, 5), .second = 2});
    stamps_add(&stamps, &(struct stamp){.number = 5, .second = 2});
    assert_int_equal(stamps_end(&stamps), 2 * ENTRIES_PER_CHUNK + 90);
    mem_free(stamps.items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_are_found_in_any_order),
                                       cmocka_unit_test(the_end_is_behind_the_last_entry)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
