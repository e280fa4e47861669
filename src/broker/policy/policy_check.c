/* SPDX-License-Identifier: Apache-2.0 */
/* What is wrong with a policy, in RabbitMQ's words and order. */
#include "broker/policy/policy.h"

#include "auth/user/pattern.h"
#include "base/err.h"
#include "core/validation.h"

#include <stdio.h>

/* Erlang terms of a client's values are cut here. */
#define TERM_MAX 100

static const char *term_of(const struct table_value *value, char text[TERM_MAX])
{
    table_term_text(value, text, TERM_MAX);
    return text;
}

/* ---- the definition ---- */

static const struct argument_rule *find_rule(enum setting_kind kind, struct str key)
{
    const struct argument_rule *rule = rule_of_key(key);
    return rule && (kind == SETTING_POLICY || rule->is_for_operators) ? rule : NULL;
}

/* RabbitMQ's maps are in the order of their keys: the known, or unknown, entry behind `*name`, or false. Each call reads
 * the whole table, so no caller goes through all unknown keys. */
static bool next_by_name(enum setting_kind kind, struct str table, bool is_known, struct str *name,
                         struct table_value *value)
{
    struct table_iter iter;
    struct table_value other;
    struct str key;
    bool found = false;
    struct str last = *name;

    table_iter_init(&iter, table);
    while (table_next(&iter, &key, &other))
        if (str_compare(key, last) > 0 && (!found || str_compare(key, *name) < 0) &&
            (find_rule(kind, key) != NULL) == is_known) {
            *name = key;
            *value = other;
            found = true;
        }
    return found;
}

static void add_unknown(enum setting_kind kind, struct str definition, struct refusal *refusal)
{
    struct table_value value;
    struct str key = STR("");
    const char *separator = "[";
    char name[TERM_MAX];
    char term[TERM_MAX];
    char list[REFUSAL_TEXT_MAX] = "";
    size_t len = 0;

    while (len < sizeof list && next_by_name(kind, definition, false, &key, &value)) {
        const struct table_value text = {.tag = 'S', .bytes = key};
        len += (size_t)snprintf(list + len, sizeof list - len, "%s{%s,%s}", separator,
                                term_of(&text, name), term_of(&value, term));
        separator = ",";
    }
    validation_add(refusal, "%s] are not recognised policy settings", list);
}

static void check_keys(enum setting_kind kind, struct str definition, struct refusal *refusal)
{
    struct table_value value;
    struct str key = STR("");
    struct str unknown = STR("");
    char term[TERM_MAX];
    char wrong[300];

    while (next_by_name(kind, definition, true, &key, &value)) {
        const struct argument_rule *rule = find_rule(kind, key);
        if (rule_check_policy(rule, &value))
            continue;
        validation_add(refusal, "%s is not a valid %s", term_of(&value, term), rule->what);
        return;
    }
    policy_check_together(definition, wrong, sizeof wrong);
    if (wrong[0] != '\0')
        validation_add(refusal, "%s", wrong);
    else if (next_by_name(kind, definition, false, &unknown, &value))
        add_unknown(kind, definition, refusal);
}

/* ---- all of it ---- */

static void check_definition(enum setting_kind kind, struct str name, struct str setting,
                             struct refusal *refusal)
{
    struct table_value value;
    char term[TERM_MAX];

    if (!table_find(setting, STR("definition"), &value))
        validation_add(refusal, "Key \"definition\" not found in %.*s", STR_ARG(name));
    else if (value.tag != 'F')
        validation_add(refusal, "definition must be a dictionary: %s", term_of(&value, term));
    else if (value.bytes.len == 0)
        validation_add(refusal, "no policy provided");
    else
        check_keys(kind, value.bytes, refusal);
}

static void check_apply_to(struct str setting, struct refusal *refusal)
{
    struct table_value value;

    if (table_find(setting, STR("apply-to"), &value) &&
        (value.tag != 'S' || policy_types(value.bytes) == 0))
        validation_add(
            refusal,
            "apply-to '%.*s' unrecognised; should be one of: 'queues', 'classic_queues', "
            "'quorum_queues', 'streams', 'exchanges', or 'all'",
            value.tag == 'S' ? (int)MIN(value.bytes.len, (size_t)TERM_MAX) : 0,
            value.tag == 'S' ? value.bytes.data : "");
}

static void check_pattern(struct str name, struct str setting, struct refusal *refusal)
{
    struct pattern pattern;
    struct table_value value;
    char term[TERM_MAX];
    char error[200];

    if (!table_find(setting, STR("pattern"), &value)) {
        validation_add(refusal, "Key \"pattern\" not found in %.*s", STR_ARG(name));
        return;
    }
    if (value.tag != 'S') {
        validation_add(refusal, "pattern should be a binary but was %s", term_of(&value, term));
        return;
    }
    if (pattern_init(&pattern, value.bytes, error, sizeof error) != 0)
        validation_add(refusal, "pattern should be regular expression but is invalid: %s", error);
    pattern_fini(&pattern);
}

static void check_priority(struct str setting, struct refusal *refusal)
{
    struct table_value value;
    char term[TERM_MAX];

    if (table_find(setting, STR("priority"), &value) && value.tag != 'd' &&
        !table_tag_is_integer(value.tag))
        validation_add(refusal, "priority should be a number, actually was %s",
                       term_of(&value, term));
}

int policy_check(enum setting_kind kind, struct str name, struct str setting,
                 struct refusal *refusal)
{
    *refusal = (struct refusal){0};
    check_definition(kind, name, setting, refusal);
    check_apply_to(setting, refusal);
    check_pattern(name, setting, refusal);
    check_priority(setting, refusal);
    return refusal->code != 0 ? ERR_REFUSED : 0;
}
