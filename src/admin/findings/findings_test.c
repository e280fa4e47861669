/* SPDX-License-Identifier: Apache-2.0 */
/* Findings begin late, do not flap, and are grouped. The clock is made up, so minutes take no time. */
#include "admin/findings/finding_rows.h"

#include "admin/json/json.h"
#include "base/text.h"
#include "broker/policy/alert_silence.h"
#include "core/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define START_S 1000U

static void report(struct tracker *tracker, enum finding_type type, const char *name,
                   uint64_t amount)
{
    tracker_report(tracker, &(struct symptom){.rule = &finding_rules[type],
                                              .vhost = STR("/"),
                                              .name = str_from_c(name),
                                              .amount = amount});
}

/* Each character is a round. In `symptoms` a digit is a symptom whose amount is so many `unit`s, and in `wanted` a '#' is
 * an active finding. */
static void play(enum finding_type type, uint64_t unit, const char *symptoms, const char *wanted)
{
    struct tracker tracker;
    char found[64] = "";

    tracker_init(&tracker, START_S);
    for (size_t i = 0; symptoms[i]; i++) {
        if (symptoms[i] != '.')
            report(&tracker, type, "orders", (uint64_t)(symptoms[i] - '0') * unit);
        tracker_end_round(&tracker, tracker.round_s + ROUND_S);
        found[i] = list_is_empty(&tracker.active) ? '.' : '#';
    }
    tracker_fini(&tracker);
    assert_string_equal(found, wanted);
}

static void bursts_pass_and_gaps_end_nothing(void **state)
{
    (void)state;
    play(FINDING_GROWS_NO_ACKS, 0, "000.000.000.", "............");
    play(FINDING_GROWS_NO_ACKS, 0, "0000..0..0....", "...#########..");
}

static void a_finding_that_returns_ends_later(void **state)
{
    (void)state;
    play(FINDING_MEMORY_ALARM, 0, "0...0...0...0.........", "##..################..");
}

static void counters_count_while_they_rise(void **state)
{
    (void)state;
    play(FINDING_DROPS_BY_TTL, 1, ".122222222", ".#######..");
    play(FINDING_CHURN, 1, "123456789", ".........");
    play(FINDING_CHURN, 10, "123455555", "...####..");
}

static json_t *only_entry(const struct tracker *tracker)
{
    json_t *rows = finding_rows_of(tracker, &(struct row_choice){.limit = 10}, STR("a"), 0);
    json_t *entries = finding_entries(rows, 10, false);
    json_t *entry = json_incref(json_array_get(entries, 0));

    assert_int_equal(json_array_size(entries), 1);
    json_decref(entries);
    json_decref(rows);
    return entry;
}

static void count_drops(struct tracker *tracker, struct symptom symptom)
{
    symptom.rule = &finding_rules[FINDING_DROPS_BY_TTL];
    symptom.vhost = STR("/");
    symptom.name = STR("orders");
    tracker_report(tracker, &symptom);
    tracker_end_round(tracker, tracker->round_s + ROUND_S);
}

static void old_and_excused_events_are_not_new(void **state)
{
    struct tracker tracker;
    json_t *entry;

    (void)state;
    tracker_init(&tracker, START_S);
    count_drops(&tracker, (struct symptom){.amount = 100, .is_excused = true});
    count_drops(&tracker, (struct symptom){.amount = 100});
    assert_true(list_is_empty(&tracker.active));
    tracker_end_round(&tracker, tracker.round_s + ROUND_S);
    count_drops(&tracker, (struct symptom){.amount = 103, .baseline = 100});
    count_drops(&tracker, (struct symptom){.amount = 105, .baseline = 100});
    entry = only_entry(&tracker);
    assert_int_equal(json_count(json_object_get(entry, "evidence"), "total"), 5);
    json_decref(entry);
    tracker_fini(&tracker);
}

static void a_finding_says_when_its_symptom_has_gone(void **state)
{
    struct tracker tracker;
    json_t *entry;

    (void)state;
    tracker_init(&tracker, START_S);
    count_drops(&tracker, (struct symptom){.amount = 1});
    entry = only_entry(&tracker);
    assert_null(json_object_get(entry, "last_seen"));
    json_decref(entry);
    count_drops(&tracker, (struct symptom){.amount = 1});
    entry = only_entry(&tracker);
    assert_string_equal(json_string_in(entry, "last_seen"), json_string_in(entry, "since"));
    json_decref(entry);
    tracker_fini(&tracker);
}

static void a_pool_of_channels_is_no_leak(void **state)
{
    (void)state;
    play(FINDING_CHANNEL_LEAK, 100, "1222222", ".......");
    play(FINDING_CHANNEL_LEAK, 20, "1234567", ".....##");
    play(FINDING_CHANNEL_LEAK, 100, "5555555", "...####");
}

static void a_growing_queue_is_one_finding(void **state)
{
    struct tracker tracker;
    json_t *rows;

    (void)state;
    tracker_init(&tracker, START_S);
    for (unsigned i = 0; i < 20; i++) {
        report(&tracker, i % 2 ? FINDING_GROWS_NO_ACKS : FINDING_GROWS_NO_CONSUMERS, "orders", 0);
        report(&tracker, FINDING_STUCK, "orders", 0);
        tracker_end_round(&tracker, tracker.round_s + ROUND_S);
    }
    rows = finding_rows_of(&tracker, &(struct row_choice){.limit = 10}, STR("a"), 0);
    assert_int_equal(json_object_size(rows), 1);
    assert_string_equal(json_string_in(json_object_iter_value(json_object_iter(rows)), "kind"),
                        "queue_growing");
    json_decref(rows);
    tracker_fini(&tracker);
}

static void many_of_one_cause_hide_no_other(void **state)
{
    struct tracker tracker;
    json_t *entries;
    json_t *rows;
    json_t *more;
    char name[16];

    (void)state;
    tracker_init(&tracker, START_S);
    for (unsigned i = 0; i < 1200; i++) {
        (void)snprintf(name, sizeof name, "q%u", i);
        report(&tracker, FINDING_DROPS_BY_LENGTH, name, 1);
    }
    report(&tracker, FINDING_UNROUTABLE_DROPPED, "events", 10);
    tracker_end_round(&tracker, START_S + ROUND_S);
    rows = finding_rows_of(&tracker, &(struct row_choice){.limit = 5}, STR("a"), 0);
    more = finding_rows_of(&tracker, &(struct row_choice){.name = STR("events"), .limit = 5},
                           STR("b"), 0);
    finding_rows_merge(rows, more);
    entries = finding_entries(rows, 5, false);
    assert_int_equal(json_array_size(entries), 2);
    assert_string_equal(json_string_in(json_array_get(entries, 0), "text"),
                        "1,200 queues drop messages at the length limit, among them q0, q1, q2.");
    assert_string_equal(
        json_string_in(json_array_get(entries, 1), "text"),
        "Exchange events drops unroutable messages. Messages lost: 20, lately 4/s.");
    json_decref(entries);
    json_decref(more);
    json_decref(rows);
    tracker_fini(&tracker);
}

static void assert_is_filled(const char *template, const json_t *entry)
{
    struct str rest = str_from_c(template ? template : "");

    for ((void)text_cut(&rest, '{'); rest.len > 0; (void)text_cut(&rest, '{')) {
        struct str name = text_cut(&rest, '}');

        if (!json_object_getn(entry, name.data, name.len) &&
            !json_object_getn(json_object_get(entry, "evidence"), name.data, name.len))
            fail_msg("the finding has no '%.*s' for \"%s\"", STR_ARG(name), template);
    }
}

static void each_finding_has_what_its_sentences_name(void **state)
{
    (void)state;
    for (size_t i = 0; i < FINDING_TYPES; i++) {
        struct symptom symptom = {
            .rule = &finding_rules[i], .vhost = STR("/"), .name = STR("a"), .note = STR("b")};
        struct tracker tracker;
        json_t *entry;

        tracker_init(&tracker, START_S);
        for (unsigned round = 0; round < 1000 && list_is_empty(&tracker.active); round++) {
            symptom.amount += 1000000;
            tracker_report(&tracker, &symptom);
            tracker_end_round(&tracker, tracker.round_s + ROUND_S);
        }
        entry = only_entry(&tracker);
        assert_is_filled(symptom.rule->title, entry);
        assert_is_filled(symptom.rule->detail, entry);
        json_decref(entry);
        tracker_fini(&tracker);
    }
}

static void policies_can_silence_the_kinds_of_their_objects(void **state)
{
    (void)state;
    for (size_t i = 0; i < FINDING_TYPES; i++) {
        const struct finding_rule *rule = &finding_rules[i];
        char table[100];
        struct writer w = writer_of(table, sizeof table);
        char error[300] = "";

        table_put_longstr(&w, STR("alert-silence"), str_from_c(rule->kind));
        alert_silence_check(writer_text(&w), error, sizeof error);
        assert_int_equal(error[0] == '\0',
                         rule->object == ABOUT_QUEUE || rule->object == ABOUT_EXCHANGE);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(bursts_pass_and_gaps_end_nothing),
        cmocka_unit_test(a_finding_that_returns_ends_later),
        cmocka_unit_test(counters_count_while_they_rise),
        cmocka_unit_test(old_and_excused_events_are_not_new),
        cmocka_unit_test(a_finding_says_when_its_symptom_has_gone),
        cmocka_unit_test(a_pool_of_channels_is_no_leak),
        cmocka_unit_test(a_growing_queue_is_one_finding),
        cmocka_unit_test(many_of_one_cause_hide_no_other),
        cmocka_unit_test(each_finding_has_what_its_sentences_name),
        cmocka_unit_test(policies_can_silence_the_kinds_of_their_objects),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
