/* SPDX-License-Identifier: Apache-2.0 */
/* These tests check which link may move a large message, on one shard with a simulated clock. */
#include "links/run/admission.h"

#include "base/mem.h"
#include "broker/state/memory_use.h"
#include "broker/state/service.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MESSAGE_BYTES (8ULL << 20)
#define LINKS 4U

struct test_link {
    struct admission admission;
    unsigned wakes;
};

struct fixture {
    struct shard shard;
    struct shard_set shards;
    struct limits limits;
    struct node node;
    struct broker_shard broker;
    struct end_site site;
    struct vhost vhosts[2];
    struct test_link links[LINKS];
};

static void on_admitted(struct admission *admission)
{
    CONTAINER_OF(admission, struct test_link, admission)->wakes++;
}

/* The node uses no memory, and its watermark is 0 until a test raises it. */
static int set_up(void **state)
{
    static struct fixture fixture;
    struct fixture *f = memset(&fixture, 0, sizeof fixture);

    f->shard.count = 1;
    f->shard.now_ms = 1;
    timer_wheel_init(&f->shard.timers, f->shard.now_ms);
    f->node.shards = &f->shards;
    f->node.limits = &f->limits;
    memory_use_node_init(&f->node);
    f->broker.node = &f->node;
    f->broker.shard = &f->shard;
    f->site.broker = &f->broker;
    list_init(&f->site.waiting_links);
    list_init(&f->site.turns);
    for (unsigned i = 0; i < LINKS; i++)
        admission_init(&f->links[i].admission, &f->site, on_admitted);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    for (unsigned i = 0; i < LINKS; i++)
        admission_fini(&f->links[i].admission);
    assert_int_equal(f->site.admitted_bytes, 0);
    assert_true(list_is_empty(&f->site.waiting_links) && list_is_empty(&f->site.turns));
    mem_free(f->node.services[SERVICE_MEMORY_USE]);
    return 0;
}

static bool is_admitted(struct fixture *f, unsigned link, unsigned vhost)
{
    admission_request(&f->links[link].admission, &f->vhosts[vhost], MESSAGE_BYTES);
    return !admission_waits(&f->links[link].admission);
}

static void advance(struct fixture *f, unsigned ms)
{
    while (ms-- > 0)
        timer_wheel_advance(&f->shard.timers, ++f->shard.now_ms);
}

static void links_wait_only_when_their_copies_do_not_fit(void **state)
{
    struct fixture *f = *state;

    f->limits.memory_bytes = 4 * MESSAGE_BYTES;
    assert_true(is_admitted(f, 0, 0));
    assert_true(is_admitted(f, 1, 0));
    assert_true(is_admitted(f, 2, 0)); /* This link takes the turn. */
    assert_false(is_admitted(f, 3, 0));
}

static void a_link_does_not_wait_for_another_vhost(void **state)
{
    struct fixture *f = *state;

    assert_true(is_admitted(f, 0, 0));
    assert_false(is_admitted(f, 1, 0));
    assert_true(is_admitted(f, 2, 1));
    assert_false(is_admitted(f, 3, 1));
    admission_note_arrival(&f->links[2].admission);
    admission_release(&f->links[2].admission, 0);
    advance(f, 2);
    assert_int_equal(f->links[3].wakes, 1);
    assert_int_equal(f->links[1].wakes, 0);
}

static void a_stalled_link_loses_its_turn_to_the_next_in_line(void **state)
{
    struct fixture *f = *state;

    assert_true(is_admitted(f, 0, 0));
    assert_false(is_admitted(f, 1, 0));
    assert_false(is_admitted(f, 2, 0));
    advance(f, 1900);
    assert_int_equal(f->links[1].wakes, 0);
    advance(f, 200);
    assert_int_equal(f->links[1].wakes, 1);
    assert_int_equal(f->links[2].wakes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(links_wait_only_when_their_copies_do_not_fit, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_link_does_not_wait_for_another_vhost, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_stalled_link_loses_its_turn_to_the_next_in_line, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
