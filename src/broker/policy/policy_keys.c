/* SPDX-License-Identifier: Apache-2.0 */
/* What the keys of a policy must say together, in RabbitMQ's words: it checks those of a feature as a whole. */
#include "broker/policy/policy.h"

#include "broker/policy/alert_silence.h"

#include <stdio.h>
#include "core/queue/features/steering.h"

/* The broker declares these queues by itself, so one number must not be able to fill its memory. */
#define SHARDS_PER_NODE_MAX 10000

#define TERM_MAX 100

static void check_node_names(struct str names, char *out, size_t cap)
{
    struct table_iter iter;
    struct table_value name;
    char term[TERM_MAX];

    if (names.len == 0)
        snprintf(out, cap, "ha-mode=\"nodes\" list must be non-empty");
    table_iter_init(&iter, names);
    while (array_next(&iter, &name))
        if (name.tag != 'S') {
            table_term_text(&name, term, sizeof term);
            snprintf(out, cap, "ha-mode=\"nodes\" takes a list of strings, [%s] was not a string",
                     term);
            return;
        }
}

/* How many mirrors, or where: each mode has parameters of its own. */
static void check_mirrors(struct str mode, const struct table_value *parameters, char *out,
                          size_t cap)
{
    char term[TERM_MAX] = "none";

    if (parameters)
        table_term_text(parameters, term, sizeof term);
    if (str_equals(mode, STR("all"))) {
        if (parameters)
            snprintf(out, cap, "ha-mode=\"all\" does not take parameters");
    } else if (str_equals(mode, STR("exactly"))) {
        if (!parameters || !table_tag_is_integer(parameters->tag) || parameters->integer <= 0)
            snprintf(out, cap, "ha-mode=\"exactly\" takes an integer, %s given", term);
    } else if (!parameters || parameters->tag != 'A') {
        snprintf(out, cap, "ha-mode=\"nodes\" takes a list, %s given", term);
    } else {
        check_node_names(parameters->bytes, out, cap);
    }
}

static void check_mirroring(struct str definition, char *out, size_t cap)
{
    struct table_value value;
    struct table_iter iter;
    struct str mode;
    struct str key;

    if (table_find_longstr(definition, STR("ha-mode"), &mode)) {
        bool has_parameters = table_find(definition, STR("ha-params"), &value);
        check_mirrors(mode, has_parameters ? &value : NULL, out, cap);
        return;
    }
    table_iter_init(&iter, definition);
    while (table_next(&iter, &key, &value))
        if (str_starts_with(key, STR("ha-")) && rule_of_key(key))
            snprintf(out, cap,
                     "ha-mode must be specified to specify ha-params, ha-sync-mode or "
                     "ha-promote-on-shutdown");
}

static void check_upstreams(struct str definition, char *out, size_t cap)
{
    struct table_value value;
    struct table_iter iter;
    struct str key;
    unsigned count = 0;

    table_iter_init(&iter, definition);
    while (table_next(&iter, &key, &value))
        count += str_starts_with(key, STR("federation-upstream"));
    if (count > 1)
        snprintf(out, cap,
                 "cannot specify federation-upstream, federation-upstream-set or "
                 "federation-upstream-pattern together");
}

/* Times of 0 are not there. */
static void check_retries(struct str definition, char *out, size_t cap)
{
    struct str type = STR("disabled");
    int64_t min_ms = 0;
    int64_t max_ms = 0;

    (void)table_find_longstr(definition, STR("delayed-retry-type"), &type);
    (void)table_find_integer(definition, STR("delayed-retry-min"), &min_ms);
    (void)table_find_integer(definition, STR("delayed-retry-max"), &max_ms);
    if (!str_equals(type, STR("disabled")) && min_ms == 0)
        snprintf(out, cap, "delayed-retry-min is required when delayed-retry-type is %.*s",
                 STR_ARG(type));
    else if (max_ms != 0 && max_ms < min_ms)
        snprintf(out, cap,
                 "delayed-retry-max (%lld) must not be smaller than delayed-retry-min (%lld)",
                 (long long)max_ms, (long long)min_ms);
}

static void check_division(struct str definition, char *out, size_t cap)
{
    struct table_value queues;
    struct table_value key;
    bool has_queues = table_find(definition, STR("shards-per-node"), &queues);
    bool has_key = table_find(definition, STR("routing-key"), &key);
    char term[TERM_MAX];

    if (!has_queues && has_key) {
        snprintf(out, cap, "shards-per-node must be specified");
    } else if (has_queues && !table_tag_is_integer(queues.tag)) {
        table_term_text(&queues, term, sizeof term);
        snprintf(out, cap, "shards-per-node should be a number, actually was %s", term);
    } else if (has_queues && queues.integer < 0) {
        snprintf(out, cap, "shards-per-node should be greater than 0, actually was %lld",
                 (long long)queues.integer);
    } else if (has_queues && queues.integer > SHARDS_PER_NODE_MAX) {
        snprintf(out, cap, "shards-per-node should be at most %d, actually was %lld",
                 SHARDS_PER_NODE_MAX, (long long)queues.integer);
    } else if (has_key && key.tag != 'S') {
        table_term_text(&key, term, sizeof term);
        snprintf(out, cap, "routing-key should be binary, actually was %s", term);
    }
}

static void check_headers(struct str definition, char *out, size_t cap)
{
    struct queue_effective effective =
        queue_effective_of(COMPATIBILITY_3_13, STR(""), definition, STR(""));
    const char *conflict = steering_conflict(&effective);

    if (conflict)
        snprintf(out, cap, "%s", conflict);
}

void policy_check_together(struct str definition, char *out, size_t cap)
{
    out[0] = '\0';
    check_mirroring(definition, out, cap);
    if (out[0] == '\0')
        check_upstreams(definition, out, cap);
    if (out[0] == '\0')
        check_retries(definition, out, cap);
    if (out[0] == '\0')
        check_division(definition, out, cap);
    if (out[0] == '\0')
        check_headers(definition, out, cap);
    if (out[0] == '\0')
        alert_silence_check(definition, out, cap);
}
