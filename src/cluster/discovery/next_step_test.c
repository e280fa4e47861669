/* SPDX-License-Identifier: Apache-2.0 */
/* The rule case by case, and nodes that follow it in random order. */
#include "cluster/discovery/next_step.h"

#include "base/attr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NODES 4U

static void each_case(void **state)
{
    static const char letters[] = "-ibwBSM"; /* in the order of enum sighting */
    static const struct {
        const char *seen;
        uint32_t size_hint;
        bool is_overdue;
        unsigned action;
        uint32_t node;
    } cases[] = {
        {"ibb", 0, false, NEXT_BEGIN, 3}, {"wib", 0, false, NEXT_BEGIN, 3},
        {"ib-", 0, false, NEXT_WAIT, 2},  {"i--", 0, true, NEXT_BEGIN, 1},
        {"i--", 3, true, NEXT_WAIT, 1},   {"ib-", 3, true, NEXT_BEGIN, 2},
        {"-ib", 0, true, NEXT_WAIT, 0},   {"iSM", 0, false, NEXT_JOIN, 2},
        {"iSB", 0, true, NEXT_WAIT, 2},   {"ibS", 0, false, NEXT_JOIN, 2},
        {"w", 0, true, NEXT_WAIT, 1},     {"", 0, true, NEXT_WAIT, 0},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint32_t count = (uint32_t)strlen(cases[i].seen);
        enum sighting seen[NODES] = {0};
        struct next_step step;
        for (uint32_t k = 0; k < count; k++)
            seen[k] = (enum sighting)(strchr(letters, cases[i].seen[k]) - letters);
        step = next_step_of(seen, count, cases[i].size_hint, cases[i].is_overdue);
        assert_int_equal(step.action, cases[i].action);
        assert_int_equal(step.node, cases[i].node);
    }
}

struct actor {
    enum sighting shows; /* SIGHTING_SILENT: it has not registered yet */
    uint32_t next;       /* whom it asks next; NODES: it decides */
    uint32_t count;
    enum sighting seen[NODES];
};

static void decide(struct actor *self, bool looks_twice)
{
    struct next_step step = next_step_of(self->seen, self->count, 0, true);

    self->next = self->count = 0;
    if (step.action == NEXT_BEGIN)
        self->shows =
            looks_twice && self->shows == SIGHTING_BLANK ? SIGHTING_BUSY : SIGHTING_SINGLE;
    else
        self->shows = step.action == NEXT_JOIN ? SIGHTING_MEMBER : SIGHTING_BLANK;
}

static void act(struct actor *all, struct actor *self, bool looks_twice)
{
    if (self->shows == SIGHTING_SILENT) {
        self->shows = SIGHTING_BLANK;
    } else if (self->next == NODES) {
        decide(self, looks_twice);
    } else if (self->shows < SIGHTING_SINGLE) {
        const struct actor *other = &all[self->next++];
        if (other->shows != SIGHTING_SILENT)
            self->seen[self->count++] = other == self ? SIGHTING_SELF : other->shows;
    }
}

static uint32_t count_founders(unsigned seed, bool looks_twice)
{
    struct actor all[NODES] = {0};
    uint32_t founders = 0;

    for (uint32_t i = 0; i < 500; i++)
        act(all, &all[(unsigned)rand_r(&seed) / 256 % NODES], looks_twice);
    for (uint32_t i = 0; i < NODES; i++)
        founders += all[i].shows == SIGHTING_SINGLE;
    return founders;
}

static void one_node_begins_in_any_order(void **state)
{
    bool needs_second_look = false;

    (void)state;
    for (unsigned seed = 0; seed < 5000; seed++) {
        assert_int_equal(count_founders(seed, true), 1);
        needs_second_look |= count_founders(seed, false) > 1;
    }
    assert_true(needs_second_look);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case),
        cmocka_unit_test(one_node_begins_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
