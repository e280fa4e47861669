/* SPDX-License-Identifier: Apache-2.0 */
/* Statistics have RabbitMQ's names and form. */
#include "admin/request/message_stats.h"

#include "base/mem.h"
#include "broker/state/node.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* Takes `json`. */
static void assert_json(json_t *json, const char *wanted)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS | JSON_REAL_PRECISION(6));

    assert_string_equal(text, wanted);
    free(text);
    json_decref(json);
}

static void a_quiet_object_has_no_message_stats(void **state)
{
    const struct request all = {0};
    struct statistics statistics;
    json_t *row = json_object();

    (void)state;
    statistics_init(&statistics, NULL);
    row_add_queue_stats(&all, row, &statistics);
    assert_json(row,
                "{\"messages_details\":{\"rate\":0.0},\"messages_ready_details\":{\"rate\":0.0},"
                "\"messages_unacknowledged_details\":{\"rate\":0.0}}");
    statistics_fini(&statistics);
}

/* The bug: samples were not found any more, and all was idle, when somebody had set the clock since the start. */
static void a_clock_that_was_set_does_not_matter(void **state)
{
    struct node *node = mem_alloc_zero(sizeof *node);
    const struct request request = {.node = node, .columns = columns_of("idle_since")};
    struct statistics statistics;
    json_t *row = json_object();

    (void)state;
    node->steady_offset_ms = clock_wall_ms() - clock_mono_ms() - 3600000U;
    statistics_init(&statistics, NULL);
    statistics.changed_s = node_date_s(node, node_steady_ms(node, clock_mono_ms()) / 1000U);
    row_add_channel_stats(&request, row, &statistics);
    assert_json(row, "{}");
    statistics_fini(&statistics);
    mem_free(node);
}

static void deliveries_are_shown_together(void **state)
{
    const struct request request = {.columns = columns_of("message_stats")};
    uint64_t values[] = {4, 3};
    double rates[] = {0.5, 0.25};
    const struct reading reading = {
        .columns = COUNTER_BIT(COUNTER_DELIVER) | COUNTER_BIT(COUNTER_GET),
        .values = values,
        .rates = rates,
    };
    struct statistics statistics;
    json_t *row = json_object();

    (void)state;
    statistics_init(&statistics, NULL);
    statistics_add(&statistics, &reading);
    row_add_queue_stats(&request, row, &statistics);
    assert_json(row, "{\"message_stats\":{\"ack\":0,\"ack_details\":{\"rate\":0.0},"
                     "\"deliver\":4,\"deliver_details\":{\"rate\":0.5},"
                     "\"deliver_get\":7,\"deliver_get_details\":{\"rate\":0.75},"
                     "\"deliver_no_ack\":0,\"deliver_no_ack_details\":{\"rate\":0.0},"
                     "\"get\":3,\"get_details\":{\"rate\":0.25},"
                     "\"get_empty\":0,\"get_empty_details\":{\"rate\":0.0},"
                     "\"get_no_ack\":0,\"get_no_ack_details\":{\"rate\":0.0},"
                     "\"redeliver\":0,\"redeliver_details\":{\"rate\":0.0}}}");
    statistics_fini(&statistics);
}

/* What two shards have of one exchange. */
static void samples_come_newest_first(void **state)
{
    const struct request all = {0};
    uint64_t values[] = {6};
    double rates[] = {0.5};
    uint64_t samples[] = {6, 3, 3};
    const struct reading reading = {
        .columns = COUNTER_BIT(COUNTER_PUBLISH_IN),
        .values = values,
        .rates = rates,
        .samples = samples,
    };
    struct sample_ranges ranges = {0};
    struct statistics statistics;
    json_t *row = json_object();

    (void)state;
    assert_true(sample_range_set(&ranges.of[SAMPLES_OF_MESSAGES], 10, 5, 1797521034));
    statistics_init(&statistics, &ranges);
    statistics_add(&statistics, &reading);
    statistics_add(&statistics, &reading);
    row_add_exchange_stats(&all, row, &statistics);
    assert_json(row, "{\"message_stats\":{\"publish_in\":12,\"publish_in_details\":{\"avg\":8.0,"
                     "\"avg_rate\":0.6,\"rate\":1.0,\"samples\":["
                     "{\"sample\":12,\"timestamp\":1797521030000},"
                     "{\"sample\":6,\"timestamp\":1797521025000},"
                     "{\"sample\":6,\"timestamp\":1797521020000}]}}}");
    statistics_fini(&statistics);
}

/* Long lists are sorted by what this finds, without JSON. */
static void rates_are_found_by_their_place(void **state)
{
    (void)state;
    assert_int_equal(queue_rate_find("message_stats.ack_details.rate"), COUNTER_BIT(COUNTER_ACK));
    assert_int_equal(queue_rate_find("message_stats.publish_details.rate"),
                     COUNTER_BIT(COUNTER_PUBLISH));
    assert_int_equal(queue_rate_find("messages_details.rate"), COUNTER_LENGTHS);
    assert_int_equal(queue_rate_find("message_stats.ack"), 0);
    assert_int_equal(queue_rate_find("messages"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quiet_object_has_no_message_stats),
        cmocka_unit_test(a_clock_that_was_set_does_not_matter),
        cmocka_unit_test(deliveries_are_shown_together),
        cmocka_unit_test(samples_come_newest_first),
        cmocka_unit_test(rates_are_found_by_their_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
