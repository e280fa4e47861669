/* SPDX-License-Identifier: Apache-2.0 */
/* Imports on a node that runs: what is made, what is left out, and what a start does with pieces
 * that are left. */
#include "broker/control/import.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/node/life.h"
#include "core/table.h"
#include "io/shard_fixture.h"

#include <stdio.h>

#define SHARDS 3

static struct node *start_node(void)
{
    struct node_settings settings = {
        .shards = SHARDS, .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct node *node;

    assert_int_equal(node_new(&settings, &node), 0);
    assert_int_equal(node_start(node), 0);
    return node;
}

static void stop_node(struct node *node)
{
    assert_int_equal(node_stop(node), 0);
    node_free(node);
}

/* ---- what is to be made ---- */

static void add(struct import *import, struct catalog_command command)
{
    assert_int_equal(import_add(import, &command), 0);
}

static void add_queue(struct import *import, struct str name, bool is_durable)
{
    add(import, (struct catalog_command){.kind = CATALOG_QUEUE_DECLARE,
                                         .vhost = STR("shop"),
                                         .queue_declare = {.name = name, .durable = is_durable}});
}

static void add_binding(struct import *import, struct str destination)
{
    add(import, (struct catalog_command){.kind = CATALOG_BIND,
                                         .vhost = STR("shop"),
                                         .binding = {.source = STR("orders"),
                                                     .destination = destination,
                                                     .routing_key = STR("eu.#")}});
}

/* A vhost with an exchange, `queues` queues named by numbers, and a binding of the last one. */
static void add_shop(struct import *import, uint32_t queues)
{
    char name[16] = "";

    add(import, (struct catalog_command){.kind = CATALOG_VHOST_ADD, .vhost = STR("shop")});
    import_end_turn(import);
    add(import,
        (struct catalog_command){
            .kind = CATALOG_EXCHANGE_DECLARE,
            .vhost = STR("shop"),
            .exchange_declare = {.name = STR("orders"), .type = EXCHANGE_TOPIC, .durable = true}});
    for (uint32_t i = 0; i < queues; i++) {
        (void)snprintf(name, sizeof name, "%u", i);
        add_queue(import, str_from_c(name), true);
    }
    add_binding(import, str_from_c(name));
}

struct counts {
    size_t queues;
    size_t bindings;
    size_t pieces;
};

static struct counts count(const struct node *node)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct counts counts = {0};

    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, STR("shop"));
    if (vhost) {
        const struct exchange *orders = view_find_exchange(catalog_view(vhost), STR("orders"));
        counts.queues = catalog_view(vhost)->queues.count;
        counts.bindings = orders ? orders->bindings_from.count : 0;
    }
    counts.pieces = catalog_settings(node->catalog)->kinds[SETTING_IMPORT].entries.count;
    reclaim_unpin(node->reclaim, &pin);
    return counts;
}

static void assert_counts(const struct node *node, size_t queues, size_t bindings)
{
    struct counts counts = count(node);

    assert_int_equal(counts.queues, queues);
    assert_int_equal(counts.bindings, bindings);
    assert_int_equal(counts.pieces, 0);
}

/* ---- tests ---- */

static void all_is_made_and_again_is_no_error(void **state)
{
    struct node *node = start_node();
    struct lines left_out = {0};

    (void)state;
    for (int i = 0; i < 2; i++) {
        struct import import = {0};
        add_shop(&import, 2000);
        assert_true(import.count > 3);
        assert_int_equal(import_run(node, NULL, &import, &left_out), 0);
        assert_int_equal(left_out.count, 0);
        assert_counts(node, 2000, 1);
    }
    stop_node(node);
}

static void what_differs_stays_and_is_told(void **state)
{
    struct node *node = start_node();
    struct import first = {0};
    struct import second = {0};
    struct lines left_out = {0};

    (void)state;
    add_shop(&first, 2);
    assert_int_equal(import_run(node, NULL, &first, &left_out), 0);
    add_queue(&second, STR("0"), false);
    add_queue(&second, STR("new"), false);
    add_binding(&second, STR("none"));
    assert_int_equal(import_run(node, NULL, &second, &left_out), 0);
    assert_int_equal(left_out.count, 2);
    assert_string_equal(
        lines_end(&left_out).data,
        "inequivalent arg 'durable' for queue '0' in vhost 'shop': received 'false' "
        "but current is 'true'\nno queue 'none' in vhost 'shop'");
    lines_fini(&left_out);
    assert_counts(node, 3, 1);
    stop_node(node);
}

/* As a crash leaves them: the pieces from `first` up to `end`. */
static void write_pieces(struct node *node, const struct import *import, uint32_t first,
                         uint32_t end)
{
    uint32_t number = first;

    for (uint32_t i = first; i < end; i++) {
        uint32_t parts = import_piece_count_parts(&import->pieces[i]);
        for (uint32_t part = 0; part < parts; part++) {
            struct writer w = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
            char name[16];
            struct catalog_setting setting = {.kind = SETTING_IMPORT};
            (void)snprintf(name, sizeof name, "%u", number++);
            import_piece_write(&import->pieces[i], part,
                               i + 1 == import->count && part + 1 == parts, &w);
            setting.name = str_from_c(name);
            setting.value = str_of(w.start, writer_len(&w));
            assert_int_equal(setting_put(node, NULL, STR(""), &setting, NULL), 0);
            mem_free(w.start);
        }
    }
    /* Without a log a change is told before its turn ends, and seen after that. */
    assert_int_equal(vhosts_add(node, NULL, STR("/"), STR("")), ERR_EXISTS);
}

static void a_start_finishes_what_was_interrupted(void **state)
{
    struct node *node = start_node();
    struct import import = {0};
    struct lines left_out = {0};

    (void)state;
    add_shop(&import, 2000);
    assert_int_equal(vhosts_add(node, NULL, STR("shop"), STR("")),
                     0); /* by piece 0, which is gone */
    write_pieces(node, &import, 1, import.count);
    assert_int_equal(import_run(node, NULL, &(struct import){0}, &left_out), 0);
    assert_int_equal(import_resume(node), 0);
    assert_counts(node, 2000, 1);
    import_free(&import);
    assert_int_equal(import_resume(node), 0);
    stop_node(node);
}

static void a_start_drops_what_had_not_begun(void **state)
{
    struct node *node = start_node();
    struct import import = {0};
    struct import other = {0};
    struct lines left_out = {0};

    (void)state;
    add_shop(&import, 2000);
    write_pieces(node, &import, 0, import.count - 1);
    add_shop(&other, 1);
    assert_int_equal(import_run(node, NULL, &other, &left_out), ERR_IN_USE);
    assert_int_equal(import_resume(node), 0);
    assert_counts(node, 0, 0);
    assert_null(catalog_find_vhost(node->catalog, STR("shop")));
    import_free(&import);
    stop_node(node);
}

static void a_start_joins_the_parts_of_a_large_command(void **state)
{
    struct node *node = start_node();
    struct import import = {0};
    char *text = mem_alloc_zero(3 * SETTING_VALUE_MAX);
    struct writer table = writer_of(mem_alloc(IMPORT_ARGUMENTS_MAX), IMPORT_ARGUMENTS_MAX);
    struct catalog_command command = {.kind = CATALOG_QUEUE_DECLARE, .vhost = STR("/")};
    struct reclaim_pin pin;

    (void)state;
    table_put_longstr(&table, STR("note"), str_of(text, 3 * SETTING_VALUE_MAX));
    command.queue_declare.name = STR("large");
    command.queue_declare.arguments = str_of(table.start, writer_len(&table));
    assert_int_equal(import_add(&import, &command), 0);
    assert_int_equal(import_piece_count_parts(&import.pieces[0]), 4);
    write_pieces(node, &import, 0, import.count);
    assert_int_equal(import_resume(node), 0);
    assert_int_equal(vhosts_add(node, NULL, STR("/"), STR("")), ERR_EXISTS);
    reclaim_pin(node->reclaim, &pin);
    assert_non_null(
        view_find_queue(catalog_view(catalog_find_vhost(node->catalog, STR("/"))), STR("large")));
    reclaim_unpin(node->reclaim, &pin);
    import_free(&import);
    mem_free(table.start);
    mem_free(text);
    stop_node(node);
}

static void what_is_too_large_is_refused(void **state)
{
    struct import import = {0};
    char *name = mem_alloc_zero(2 * IMPORT_ARGUMENTS_MAX);
    struct catalog_command command = {.kind = CATALOG_VHOST_ADD, .vhost = str_of(name, 256)};

    (void)state;
    assert_int_equal(import_add(&import, &command), ERR_TOO_BIG);
    command = (struct catalog_command){
        .kind = CATALOG_QUEUE_DECLARE,
        .queue_declare = {.arguments = str_of(name, 2 * IMPORT_ARGUMENTS_MAX)}};
    assert_int_equal(import_add(&import, &command), ERR_TOO_BIG);
    import_free(&import);
    mem_free(name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_is_made_and_again_is_no_error),
        cmocka_unit_test(what_differs_stays_and_is_told),
        cmocka_unit_test(a_start_finishes_what_was_interrupted),
        cmocka_unit_test(a_start_drops_what_had_not_begun),
        cmocka_unit_test(a_start_joins_the_parts_of_a_large_command),
        cmocka_unit_test(what_is_too_large_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
