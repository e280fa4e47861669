/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of hash_table.c: lookups and walks, with hashes that are equal or share a bucket. */
#include "base/hash_table.h"

#include "base/attr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ITEMS 300U

struct item {
    uint32_t key;
    uint32_t visits;
    struct hash_link link;
};

/* Three keys have each hash, and the hashes fall into five buckets. */
static uint64_t hash_of(uint32_t key)
{
    return (uint64_t)(key / 3) << 32 | key / 3 % 5;
}

static bool contains(const struct hash_table *table, uint32_t key)
{
    struct hash_link *link = NULL;

    while ((link = hash_table_find(table, hash_of(key), link))) {
        assert_int_equal(link->hash, hash_of(key));
        if (CONTAINER_OF(link, struct item, link)->key == key)
            return true;
    }
    return false;
}

static void fill(struct hash_table *table, struct item items[ITEMS])
{
    for (uint32_t key = 0; key < ITEMS; key++) {
        assert_false(contains(table, key));
        items[key] = (struct item){.key = key};
        hash_table_add(table, &items[key].link, hash_of(key));
    }
}

static void finds_what_was_added_and_not_removed(void **state)
{
    struct hash_table table = {0};
    struct item items[ITEMS];

    fill(&table, items);
    for (uint32_t key = 0; key < ITEMS; key += 2)
        hash_table_remove(&table, &items[key].link);
    assert_int_equal(table.count, ITEMS / 2);
    for (uint32_t key = 0; key < ITEMS; key++)
        assert_int_equal(contains(&table, key), key % 2);
    hash_table_fini(&table);
}

static void a_walk_that_removes_visits_each_item_once(void **state)
{
    struct hash_table table = {0};
    struct item items[ITEMS];

    assert_null(hash_table_next(&table, NULL));
    fill(&table, items);
    for (struct hash_link *link = hash_table_next(&table, NULL), *next; link; link = next) {
        next = hash_table_next(&table, link);
        CONTAINER_OF(link, struct item, link)->visits++;
        hash_table_remove(&table, link);
    }
    for (uint32_t key = 0; key < ITEMS; key++)
        assert_int_equal(items[key].visits, 1);
    assert_int_equal(table.count, 0);
    hash_table_fini(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_what_was_added_and_not_removed),
        cmocka_unit_test(a_walk_that_removes_visits_each_item_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
