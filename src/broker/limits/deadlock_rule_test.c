/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which memory alarms lead to a refusal, and when. */
#include "broker/limits/deadlock_rule.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>

#include <cmocka.h>

#define HOUR_MS 3600000U
#define STEP_MS 1000U

static const struct deadlock_facts hopeless = {.watermark_bytes = 100,
                                               .paging_bytes = 40,
                                               .overhead_bytes = 20,
                                               .unfinished_bytes = 170,
                                               .other_bytes = 10};

/* Returns the time of the first refusal, or HOUR_MS. The unfinished bytes grow by `growth` in each step. */
static uint64_t refusal_ms(struct deadlock_facts facts, uint64_t growth)
{
    struct deadlock_rule rule = {0};
    uint64_t now_ms = 0;

    for (; now_ms < HOUR_MS && !deadlock_rule_is_met(&rule, &facts, now_ms); now_ms += STEP_MS)
        facts.unfinished_bytes += growth;
    return now_ms;
}

static void each_refusal_waits_for_the_memory_to_settle(void **state)
{
    struct deadlock_rule rule = {0};

    (void)state;
    assert_int_equal(refusal_ms(hopeless, 1), DEADLOCK_SETTLE_MS);
    assert_false(deadlock_rule_is_met(&rule, &hopeless, 0));
    deadlock_rule_note_refusal(&rule, 10, HOUR_MS);
    assert_false(deadlock_rule_is_met(&rule, &hopeless, HOUR_MS + STEP_MS));
    assert_true(deadlock_rule_is_met(&rule, &hopeless, HOUR_MS + DEADLOCK_SETTLE_MS));
}

static void a_client_that_may_finish_is_refused_only_when_idle(void **state)
{
    struct deadlock_facts facts = hopeless;

    (void)state;
    facts.allows_pass = true;
    assert_int_equal(refusal_ms(facts, 1), HOUR_MS);
    assert_in_range(refusal_ms(facts, 0), DEADLOCK_IDLE_MS, DEADLOCK_IDLE_MS + DEADLOCK_SETTLE_MS);
}

static void a_watermark_below_the_idle_node_refuses_nobody(void **state)
{
    struct deadlock_facts facts = hopeless;

    (void)state;
    for (facts.watermark_bytes = 0; facts.watermark_bytes <= 30; facts.watermark_bytes++)
        assert_int_equal(refusal_ms(facts, 0), HOUR_MS);
}

static void an_alarm_that_consumers_can_end_refuses_nobody(void **state)
{
    struct deadlock_facts facts = {
        .watermark_bytes = 100, .overhead_bytes = 20, .unfinished_bytes = 50, .other_bytes = 30};

    (void)state;
    assert_int_equal(refusal_ms(facts, 0), HOUR_MS);
    facts.unfinished_bytes = 78;
    facts.other_bytes = 2;
    assert_in_range(refusal_ms(facts, 0), DEADLOCK_IDLE_MS, DEADLOCK_IDLE_MS + DEADLOCK_SETTLE_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_refusal_waits_for_the_memory_to_settle),
        cmocka_unit_test(a_client_that_may_finish_is_refused_only_when_idle),
        cmocka_unit_test(a_watermark_below_the_idle_node_refuses_nobody),
        cmocka_unit_test(an_alarm_that_consumers_can_end_refuses_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
