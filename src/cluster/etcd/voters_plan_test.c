/* SPDX-License-Identifier: Apache-2.0 */
/* The rule for a stop, on every list of up to five voters. */
#include "cluster/etcd/voters_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* One letter for each member: r runs, c crashed, s stopped, e records its stop but still answers,
 * l is a learner, b has begun to stop, w has stopped together with others and waits for them.
 * The first one, whose URL is "0", is the node that stops. */
static struct voters voters_of(const char *letters)
{
    struct voters voters = {.count = (uint32_t)strlen(letters)};

    for (uint32_t i = 0; i < voters.count; i++) {
        voters.all[i] = (struct voter){.id = i,
                                       .is_learner = letters[i] == 'l',
                                       .is_stopped = strchr("sew", letters[i]) != NULL,
                                       .is_stopping = strchr("bw", letters[i]) != NULL,
                                       .status.answers = strchr("relbw", letters[i]) != NULL};
        (void)snprintf(voters.all[i].url, MEMBER_URL_MAX, "%u", i);
    }
    return voters;
}

/* Writes the list after the stop, with '-' for each member that is removed. */
static void stop_first(const char *letters, char after[VOTERS_LIST_MAX])
{
    struct voters voters = voters_of(letters);
    struct stop_plan plan;

    voters_plan_stop(&voters, "0", &plan);
    (void)snprintf(after, VOTERS_LIST_MAX, "%c%s", plan.gives_up_vote ? '-' : 's', letters + 1);
    for (uint32_t i = 0; i < plan.removal_count; i++)
        after[plan.removals[i]] = '-';
}

static void a_stop_removes_as_few_as_it_can(void **state)
{
    static const char *const cases[][2] = {
        {"r", "s"},         {"rr", "-r"},       {"rrr", "srr"},     {"rrs", "-r-"},
        {"rrc", "-r-"},     {"rre", "-r-"},     {"rrl", "-rl"},     {"rrrs", "-rrs"},
        {"rrrc", "srr-"},   {"rrrrs", "srrrs"}, {"rrrss", "-rr-s"}, {"rrrsc", "-rrs-"},
        {"rrrcc", "srr--"}, {"rcc", "scc"},
    };
    char after[VOTERS_LIST_MAX];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        stop_first(cases[i][0], after);
        assert_string_equal(after, cases[i][1]);
    }
}

static void nodes_that_stop_together_keep_all_votes(void **state)
{
    static const char *const together[] = {"rb", "rw", "rbb", "rbs", "rbc", "rww", "rbwss"};
    /* One node stays, and the others make room for it one after another. */
    static const char *const cases[][2] = {{"rbr", "sbr"}, {"rsr", "--r"}, {"rbl", "-bl"}};
    char after[VOTERS_LIST_MAX];
    struct stop_plan plan;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(together); i++) {
        struct voters voters = voters_of(together[i]);

        voters_plan_stop(&voters, "0", &plan);
        assert_true(plan.is_together && !plan.gives_up_vote && plan.removal_count == 0);
        voters.standby_count = 1;
        voters_plan_stop(&voters, "0", &plan);
        assert_false(plan.is_together);
    }
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        stop_first(cases[i][0], after);
        assert_string_equal(after, cases[i][1]);
    }
}

static size_t count_of(const char *letters, char letter)
{
    size_t count = 0;

    for (; *letters; letters++)
        count += *letters == letter;
    return count;
}

static void those_that_run_keep_a_majority(void **state)
{
    char after[VOTERS_LIST_MAX];

    (void)state;
    for (uint32_t others = 1; others < VOTERS_MAX; others++) {
        for (uint32_t choice = 0; choice < 1U << (2 * others); choice++) {
            char letters[VOTERS_LIST_MAX] = "r";
            struct voters voters;
            size_t running;

            for (uint32_t i = 0; i < others; i++)
                letters[i + 1] = "rcse"[(choice >> (2 * i)) & 3U];
            running = count_of(letters + 1, 'r');
            voters = voters_of(letters);
            stop_first(letters, after);
            assert_int_equal(count_of(after, 'r'), running);
            assert_true(running == 0 || 2 * running > strlen(after) - count_of(after, '-'));
            assert_int_equal(voters_can_spare(&voters, "0"), 2 * running > others + 1);
        }
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stop_removes_as_few_as_it_can),
        cmocka_unit_test(nodes_that_stop_together_keep_all_votes),
        cmocka_unit_test(those_that_run_keep_a_majority),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
