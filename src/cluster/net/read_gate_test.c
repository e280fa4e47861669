/* SPDX-License-Identifier: Apache-2.0 */
/* These tests check when a read may start, and that all reads share what one probe finds. */
#include "cluster/net/read_gate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
    struct read_gate gate;
    struct gated_read reads[READ_GATE_WIDTH];
    unsigned running;
    unsigned probes;
    bool ends_a_read_during_probe;
};

static void fill_gate(struct fixture *f)
{
    read_gate_init(&f->gate);
    while (f->running < READ_GATE_WIDTH)
        assert_true(read_gate_enter(&f->gate, &f->reads[f->running++]));
}

static void empty_gate(struct fixture *f)
{
    while (f->running > 0)
        read_gate_leave(&f->reads[--f->running], false);
    assert_int_equal(f->gate.width, READ_GATE_WIDTH);
    read_gate_fini(&f->gate);
}

static bool unanswered_probe(void *context, uint32_t timeout_ms)
{
    struct fixture *f = context;

    f->probes++;
    if (f->ends_a_read_during_probe)
        read_gate_leave(&f->reads[--f->running], true);
    return false;
}

static bool is_alive_after_probe(struct fixture *f)
{
    while (read_gate_is_node_alive(&f->reads[0], unanswered_probe, f)) {
        if (f->probes > 0)
            return true;
        usleep(1000);
    }
    return false;
}

static void a_read_behind_long_ones_waits_and_then_widens_the_gate(void **state)
{
    struct fixture f = {0};
    struct gated_read late;

    fill_gate(&f);
    assert_true(read_gate_enter(&f.gate, &late));
    assert_true(late.started_ms >= f.reads[READ_GATE_WIDTH - 1].started_ms + 100);
    read_gate_leave(&late, true);
    assert_int_equal(f.gate.width, READ_GATE_WIDTH + 1);
    empty_gate(&f);
}

static void one_unanswered_probe_ends_all_reads_but_no_later_one(void **state)
{
    struct fixture f = {0};
    struct gated_read late;

    fill_gate(&f);
    assert_false(is_alive_after_probe(&f));
    for (unsigned i = 1; i < READ_GATE_WIDTH; i++)
        assert_false(read_gate_is_node_alive(&f.reads[i], unanswered_probe, &f));
    assert_int_equal(f.probes, 1);
    assert_true(read_gate_enter(&f.gate, &late));
    read_gate_leave(&late, true);
    empty_gate(&f);
}

static void a_node_that_answers_another_read_does_not_hang(void **state)
{
    struct fixture f = {.ends_a_read_during_probe = true};

    fill_gate(&f);
    assert_true(is_alive_after_probe(&f));
    empty_gate(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_behind_long_ones_waits_and_then_widens_the_gate),
        cmocka_unit_test(one_unanswered_probe_ends_all_reads_but_no_later_one),
        cmocka_unit_test(a_node_that_answers_another_read_does_not_hang),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
