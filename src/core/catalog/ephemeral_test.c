/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of ephemeral queues and bindings: agreed commands end alike with and without them. */
#include "core/catalog/catalog_fixture.h"

#define ID (EPHEMERAL_INCARNATION_MIN + 7)
#define AGREED false
#define EPHEMERAL true

static const struct queue_record *record(const struct fixture *f)
{
    return view_find_queue(view_of(f), STR("q"));
}

static enum catalog_status declare(struct fixture *f, bool is_ephemeral, uint64_t incarnation)
{
    return run(
        f, &(struct catalog_command){
               .kind = CATALOG_QUEUE_DECLARE,
               .is_ephemeral = is_ephemeral,
               .queue_declare = {.name = STR("q"), .incarnation = incarnation, .exclusive = true}});
}

static enum catalog_status change(struct fixture *f, enum catalog_command_kind kind,
                                  bool is_ephemeral, const char *key)
{
    return run(f, &(struct catalog_command){
                      .kind = (uint8_t)kind,
                      .is_ephemeral = is_ephemeral,
                      .binding = {.source = STR("x"),
                                  .source_incarnation = 1 + 7 + 1, /* after the vhost's own */
                                  .destination = STR("q"),
                                  .routing_key = str_from_c(key)}});
}

static enum catalog_status delete_if_unused(struct fixture *f)
{
    return run(f, &(struct catalog_command){.kind = CATALOG_EXCHANGE_DELETE,
                                            .exchange_delete = {STR("x"), true}});
}

static void count_own(void *count, const struct catalog_command *command)
{
    *(int *)count += command->kind == CATALOG_QUEUE_DECLARE || command->kind == CATALOG_BIND;
}

static int agreed_objects(const struct fixture *f)
{
    int count = 0;

    catalog_emit_all(f->catalog, count_own, &count);
    return count;
}

static void start_bound(struct fixture *f)
{
    fixture_start(f, 1);
    declare_exchange(f, "x", EXCHANGE_DIRECT, false);
    assert_int_equal(declare(f, EPHEMERAL, ID), CATALOG_DONE);
    assert_int_equal(change(f, CATALOG_BIND, EPHEMERAL, "a"), CATALOG_DONE);
    catalog_commit(f->catalog);
}

static void they_route_and_agreed_commands_do_not_see_them(void **state)
{
    struct fixture f;

    start_bound(&f);
    assert_int_equal(route_count(&f, "x", "a"), 1);
    assert_int_equal(agreed_objects(&f), 0);
    assert_int_equal(catalog_last_incarnation(f.catalog), 9);
    assert_int_equal(change(&f, CATALOG_BIND, AGREED, "b"), CATALOG_DESTINATION_NOT_FOUND);
    assert_int_equal(delete_if_unused(&f), CATALOG_DONE);
    assert_int_equal(record(&f)->bindings_to.count, 0);
    fixture_stop(&f);
}

static void a_binding_is_for_one_incarnation_of_its_exchange(void **state)
{
    struct fixture f;

    start_bound(&f);
    delete_if_unused(&f);
    declare_exchange(&f, "x", EXCHANGE_DIRECT, false);
    assert_int_equal(change(&f, CATALOG_BIND, EPHEMERAL, "a"), CATALOG_SOURCE_NOT_FOUND);
    fixture_stop(&f);
}

static void an_auto_delete_exchange_takes_none(void **state)
{
    struct fixture f;

    fixture_start(&f, 1);
    declare_exchange(&f, "x", EXCHANGE_DIRECT, true);
    declare(&f, EPHEMERAL, ID);
    assert_int_equal(change(&f, CATALOG_BIND, EPHEMERAL, "a"), CATALOG_SOURCE_NOT_FOUND);
    fixture_stop(&f);
}

static void an_agreed_declare_takes_the_name(void **state)
{
    struct fixture f;

    start_bound(&f);
    assert_int_equal(declare(&f, AGREED, 0), CATALOG_DONE);
    assert_int_equal(record(&f)->ref.incarnation, 10);
    assert_int_equal(route_count(&f, "x", "a"), 0);
    assert_int_equal(change(&f, CATALOG_BIND, EPHEMERAL, "a"), CATALOG_DESTINATION_NOT_FOUND);
    fixture_stop(&f);
}

static void ephemeral_commands_leave_what_was_promoted(void **state)
{
    const struct catalog_queue_id id = {STR("q"), ID};
    struct fixture f;

    start_bound(&f);
    assert_int_equal(declare(&f, AGREED, ID), CATALOG_EXISTED);
    assert_int_equal(change(&f, CATALOG_BIND, EPHEMERAL, "b"), CATALOG_DONE);
    assert_int_equal(change(&f, CATALOG_BIND, AGREED, "a"), CATALOG_EXISTED);
    assert_int_equal(agreed_objects(&f), 2);
    assert_int_equal(change(&f, CATALOG_UNBIND, EPHEMERAL, "a"), CATALOG_MISSING);
    run(&f, &(struct catalog_command){
                .kind = CATALOG_QUEUES_DELETE, .is_ephemeral = true, .queues_delete = {&id, 1}});
    assert_int_equal(route_count(&f, "x", "a"), 1);
    assert_int_equal(route_count(&f, "x", "b"), 0);
    assert_int_equal(delete_if_unused(&f), CATALOG_IN_USE);
    assert_int_equal(delete_queue(&f, "q"), CATALOG_DONE);
    assert_int_equal(agreed_objects(&f), 0);
    fixture_stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(they_route_and_agreed_commands_do_not_see_them),
        cmocka_unit_test(a_binding_is_for_one_incarnation_of_its_exchange),
        cmocka_unit_test(an_auto_delete_exchange_takes_none),
        cmocka_unit_test(an_agreed_declare_takes_the_name),
        cmocka_unit_test(ephemeral_commands_leave_what_was_promoted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
