/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of death.c: the history of a message that dies again and again. */
#include "core/death.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static uint8_t buffers[2][8192];

static uint32_t own_deaths; /* what the last death has returned */

static struct str die(struct str headers, const struct death *death)
{
    uint8_t *to = headers.data == (const char *)buffers[0] ? buffers[1] : buffers[0];
    struct writer w = writer_of(to, 2 * headers.len + DEATH_HEADERS_MORE);

    own_deaths = death_write_headers(&w, headers, death);
    assert_int_equal(table_validate(str_of(to, writer_len(&w))), 0);
    return str_of(to, writer_len(&w));
}

/* Entry `i` of x-death; empty when there are not so many. */
static struct str entry_of(struct str headers, int i)
{
    struct table_value deaths;
    struct table_value entry = {0};
    struct table_iter iter;

    assert_true(table_find(headers, STR("x-death"), &deaths) && deaths.tag == 'A');
    table_iter_init(&iter, deaths.bytes);
    for (; i >= 0; i--)
        if (!array_next(&iter, &entry))
            return STR("");
    return entry.bytes;
}

static void assert_text(struct str table, const char *name, const char *expected)
{
    struct str value;

    assert_true(table_find_longstr(table, str_from_c(name), &value));
    assert_true(str_equals(value, str_from_c(expected)));
}

static void assert_count(struct str entry, int64_t expected)
{
    int64_t count;

    assert_true(table_find_integer(entry, STR("count"), &count));
    assert_int_equal(count, expected);
}

static struct death death_in(const char *queue, const char *reason)
{
    return (struct death){.queue = str_from_c(queue),
                          .reason = str_from_c(reason),
                          .exchange = STR("x"),
                          .routing_key = STR("key"),
                          .time_s = 7};
}

static void the_first_death(void **state)
{
    struct death death = death_in("q", "expired");
    struct str headers;
    struct str entry;
    struct table_value keys;

    death.expiration = STR("50");
    headers = die(STR("\1at\1\2CCA\0\0\0\6S\0\0\0\1c"), &death);
    entry = entry_of(headers, 0);
    assert_count(entry, 1);
    assert_text(entry, "reason", "expired");
    assert_text(entry, "original-expiration", "50");
    assert_true(table_find(entry, STR("routing-keys"), &keys));
    assert_true(str_equals(keys.bytes, STR("S\0\0\0\3keyS\0\0\0\1c")));
    assert_int_equal(entry_of(headers, 1).len, 0);
    assert_text(headers, "x-first-death-queue", "q");
    assert_text(headers, "x-last-death-exchange", "x");
    assert_true(table_find(headers, STR("a"), &keys));
}

static void the_same_death_is_counted_and_comes_first(void **state)
{
    struct death one = death_in("one", "rejected");
    struct death other = death_in("other", "expired");
    struct str headers = die(die(die(STR(""), &one), &other), &one);

    assert_count(entry_of(headers, 0), 2);
    assert_text(entry_of(headers, 0), "queue", "one");
    assert_count(entry_of(headers, 1), 1);
    assert_text(entry_of(headers, 1), "queue", "other");
    assert_int_equal(entry_of(headers, 2).len, 0);
    assert_text(headers, "x-first-death-queue", "one");
    assert_text(headers, "x-last-death-reason", "rejected");
    assert_int_equal(table_count(headers), 7);
}

/* A client may send anything by this name. Without x-first-death-queue, this is the first death. */
static void a_header_that_is_no_array_is_replaced(void **state)
{
    struct death death = death_in("q", "maxlen");
    struct str headers = die(STR("\7x-deathI\0\0\0\1"), &death);

    assert_count(entry_of(headers, 0), 1);
    assert_int_equal(table_count(headers), 7);
}

static void a_count_that_cannot_grow_stays(void **state)
{
    struct death death = death_in("q", "maxlen");
    struct str headers = die(STR("\7x-deathA\0\0\0\070F\0\0\0\063"
                                 "\4timeV"
                                 "\5queueS\0\0\0\1q"
                                 "\6reasonS\0\0\0\6maxlen"
                                 "\5countl\x7f\xff\xff\xff\xff\xff\xff\xff"),
                             &death);

    assert_count(entry_of(headers, 0), INT64_MAX);
}

static void put_entry(struct writer *w, const char *queue, int64_t count, bool has_time)
{
    size_t mark = array_begin_nested(w, 'F');

    table_put_longstr(w, STR("queue"), str_from_c(queue));
    table_put_longstr(w, STR("reason"), STR("expired"));
    if (count > 0)
        table_put_i64(w, STR("count"), count);
    if (has_time)
        table_put_timestamp(w, STR("time"), 1);
    table_end(w, mark);
}

static void entries_of_a_client_are_merged_or_left_out(void **state)
{
    uint8_t bytes[1024];
    struct writer w = writer_of(bytes, sizeof bytes);
    size_t mark = table_begin_nested(&w, STR("x-death"), 'A');
    struct death death = death_in("b", "expired");
    struct str headers;

    put_entry(&w, "z", 4, true);
    put_entry(&w, "no count", 0, true);
    put_entry(&w, "b", 2, true);
    array_put_longstr(&w, STR("no table"));
    put_entry(&w, "a", 1, true);
    put_entry(&w, "z", 3, true);
    put_entry(&w, "no time", 1, false);
    put_entry(&w, "b", 1, true);
    table_end(&w, mark);
    headers = die(writer_text(&w), &death);
    assert_count(entry_of(headers, 0), 3);
    assert_count(entry_of(headers, 1), 4);
    assert_text(entry_of(headers, 2), "queue", "a");
    assert_int_equal(entry_of(headers, 3).len, 0);
    assert_int_equal(own_deaths, 1);
}

static void own_deaths_are_counted_once_for_each_entry(void **state)
{
    static const char *const queues[] = {"a", "b", "a", "c"};
    static const uint32_t expected[] = {1, 2, 2, 3};
    struct death death = death_in("c", "expired");
    struct str headers = die(STR(""), &death);

    own_deaths = 0; /* a client publishes it again */
    for (size_t i = 0; i < ARRAY_LEN(queues); i++) {
        death = death_in(queues[i], "expired");
        death.own_deaths = own_deaths;
        headers = die(headers, &death);
        assert_int_equal(own_deaths, expected[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_death),
        cmocka_unit_test(the_same_death_is_counted_and_comes_first),
        cmocka_unit_test(a_header_that_is_no_array_is_replaced),
        cmocka_unit_test(a_count_that_cannot_grow_stays),
        cmocka_unit_test(entries_of_a_client_are_merged_or_left_out),
        cmocka_unit_test(own_deaths_are_counted_once_for_each_entry),
    };
    return cmocka_run_group_tests_name("death", tests, NULL, NULL);
}
