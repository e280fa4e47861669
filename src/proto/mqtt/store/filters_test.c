/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of filters.c: the search finds, once each, what matching every filter finds. */
#include "proto/mqtt/store/filters.h"

#include "proto/mqtt/codec/topic.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const char *const keys[] = {"a",  "a.b", "a.b.c",  "a..c", "a.", ".a",
                                   "ab", "a-",  "$SYS.b", "*.b",  "a.#"};
static const char *const patterns[] = {"#",     "*",     "a",  "a.#",    "a.*", "*.b", ".#",
                                       "a.*.c", "*.*.#", "a-", "$SYS.#", "a.",  "#.c", "a.#.#"};

static void note_filter(void *found, const struct mqtt_filter *filter)
{
    *(unsigned *)found += 1U << filter->options.id;
}

static void check_key(const struct mqtt_filters *filters, unsigned present, struct str key)
{
    unsigned found = 0;
    unsigned matching = 0;

    mqtt_filters_match(filters, key, note_filter, &found);
    for (unsigned p = 0; p < ARRAY_LEN(patterns); p++)
        matching |= (unsigned)mqtt_key_matches(str_from_c(patterns[p]), key) << p;
    assert_int_equal(found, matching & present);
}

static void every_set_of_filters(void **state)
{
    struct mqtt_filters filters = {0};

    (void)state;
    for (unsigned present = 0; present < 1U << ARRAY_LEN(patterns); present++) {
        for (unsigned p = 0; p < ARRAY_LEN(patterns); p++) {
            mqtt_filters_remove(&filters, str_from_c(patterns[p]), MQTT_ANY_SPELLING);
            if (present >> p & 1)
                mqtt_filters_add(&filters, str_from_c(patterns[p]), MQTT_ANY_SPELLING, 0,
                                 (struct mqtt_options){.id = p});
        }
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            check_key(&filters, present, str_from_c(keys[k]));
    }
    mqtt_filters_fini(&filters);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_set_of_filters)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
