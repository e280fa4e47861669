/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of replicated.c: groups change by compare-and-swap, and routes follow the leader. */
#include "core/catalog/replicated.h"

#include "core/catalog/catalog_fixture.h"

#define KEYS 64

static const struct queue_record *record(const struct fixture *f)
{
    return view_find_queue(view_of(f), STR("q"));
}

static enum catalog_status set_group(struct fixture *f, uint64_t incarnation, uint64_t revision,
                                     uint32_t leader)
{
    const struct replica_group group = {.revision = revision, .leader = leader};
    return run(f, &(struct catalog_command){.kind = CATALOG_QUEUE_GROUP,
                                            .queue_group = {{STR("q"), incarnation}, &group}});
}

static void only_the_next_revision_is_taken(void **state)
{
    struct fixture f;
    uint64_t id;

    fixture_start(&f, 1);
    declare_queue(&f, "q");
    id = record(&f)->ref.incarnation;
    assert_int_equal(set_group(&f, id + 1, 1, 7), CATALOG_MISSING);
    assert_int_equal(set_group(&f, id, 2, 7), CATALOG_REFUSED);
    assert_int_equal(set_group(&f, id, 1, 7), CATALOG_DONE);
    assert_int_equal(set_group(&f, id, 1, 8), CATALOG_REFUSED);
    assert_int_equal(queue_home(record(&f)), 7);
    catalog_commit(f.catalog);
    assert_int_equal(set_group(&f, id, 2, 8), CATALOG_DONE);
    assert_int_equal(queue_home(record(&f)), 8);
    assert_int_equal(view_find_replicated(catalog_view(f.vhost), id)->group.leader, 7);
    delete_queue(&f, "q");
    assert_null(view_find_replicated(view_of(&f), id));
    fixture_stop(&f);
}

/* Which of the keys "0", "1" ... lead to the queue, a bit for each. No route may have an old ref. */
static uint64_t keys_of_queue(struct fixture *f)
{
    uint64_t keys = 0;

    for (int i = 0; i < KEYS; i++) {
        char key[16];
        uint32_t count;
        snprintf(key, sizeof key, "%d", i);
        count = route_count(f, "x", key);
        assert_int_equal(count, routed_to(f, "q") + routed_to(f, "other"));
        keys |= (uint64_t)routed_to(f, "q") << i;
    }
    return keys;
}

static void move_queue(struct fixture *f)
{
    struct replica_placement placement = {.leader = record(f)->ref};

    placement.leader.shard++;
    placement.leader.slot += 100;
    catalog_place_replicated(f->catalog, f->vhost, placement.leader.incarnation, &placement);
    assert_true(queue_ref_equals(record(f)->ref, placement.leader));
}

static void check_routes(struct fixture *f, bool is_random)
{
    uint64_t before = keys_of_queue(f);

    for (int moves = 0; moves < 3; moves++) {
        if (moves == 1)
            catalog_commit(f->catalog);
        move_queue(f);
        assert_int_not_equal(keys_of_queue(f), 0);
        assert_true(is_random || keys_of_queue(f) == before);
        assert_int_equal(route_count(f, "", "q"), 1);
        assert_true(routed_to(f, "q"));
    }
}

static void all_exchange_types_route_as_before(void **state)
{
    for (int type = 0; type < EXCHANGE_TYPE_COUNT; type++) {
        bool is_random = type == EXCHANGE_RANDOM || type == EXCHANGE_LOCAL_RANDOM;
        struct fixture f;
        fixture_start(&f, 1);
        declare_queue(&f, "q");
        declare_queue(&f, "other");
        f.route.passes_memories = true;
        declare_exchange(&f, "x", (enum exchange_type)type, true);
        set_group(&f, record(&f)->ref.incarnation, 1, 0);
        bind_queue(&f, "x", "q", "2");
        check_routes(&f, is_random); /* its only binding: auto-delete must not take it */
        bind_queue(&f, "x", "other", "2");
        bind_queue(&f, "x", "q", "3");
        bind_queue(&f, "x", "q", "9");
        check_routes(&f, is_random);
        delete_queue(&f, "q");
        assert_int_equal(keys_of_queue(&f), 0);
        fixture_stop(&f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_next_revision_is_taken),
        cmocka_unit_test(all_exchange_types_route_as_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
