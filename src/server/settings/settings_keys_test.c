/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the table of keys itself: the mistakes that a new row or a new protocol can bring. */
#include "server/settings/settings_keys.h"

#include "base/config/plugins.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ROWS_MAX 4096U

/* Collects all rows, also those of the protocols and those that only rename. */
static size_t collect(const struct setting_key **rows)
{
    size_t count = 0;

    for (size_t i = 0; i < setting_key_count; i++) {
        const struct setting_key *row = &setting_keys[i];
        size_t more = row->name ? 1 : row->group->count;
        assert_true(count + more <= ROWS_MAX);
        for (size_t k = 0; k < more; k++)
            rows[count++] = row->name ? row : &row->group->rows[k];
    }
    return count;
}

static void no_key_is_hidden_by_an_earlier_row(void **state)
{
    struct key_walk walk = {0};

    for (const struct setting_key *key; (key = setting_key_next(&walk));) {
        const struct setting_key *found =
            setting_key_find(str_of(key->name, strcspn(key->name, "*")));
        if (key->effect == KEY_WORKS && found != key)
            fail_msg("the row %s hides the key %s", found->name, key->name);
    }
}

static void each_term_is_declared_once_and_leads_to_its_key(void **state)
{
    const struct setting_key *rows[ROWS_MAX];
    size_t count = collect(rows);
    char text[SETTING_NAME_MAX];

    for (size_t i = 0; i < count; i++) {
        const struct setting_key *row = rows[i];
        if (!row->term)
            continue;
        if (setting_name(str_from_c(row->term), text).data == row->term)
            fail_msg("may_be_term lacks the application of the term %s", row->term);
        for (size_t k = 0; k < i; k++)
            if (rows[k]->term && strcmp(rows[k]->term, row->term) == 0)
                fail_msg("two rows have the term %s", row->term);
        if (!row->only_renames && setting_key_find(str_from_c(row->term)) != row)
            fail_msg("the term %s does not lead to the key %s", row->term, row->name);
    }
}

static void the_most_specific_term_counts(void **state)
{
    static const char *const names[][2] = {
        {"rabbitmq_auth_backend_http.user_path", "auth_http.user_path"},
        {"rabbitmq_auth_backend_ldap.tag_queries", "auth_ldap.queries.tags"},
        {"rabbitmq_prometheus.ssl_config.port", "prometheus.ssl.port"},
        {"rabbitmq_prometheus.ssl_config.ssl_opts.keyfile", "prometheus.ssl.keyfile"},
        {"rabbitmq_web_mqtt.ssl_config.port", "web_mqtt.ssl.port"},
    };
    char text[SETTING_NAME_MAX];

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        assert_string_equal(setting_name(str_from_c(names[i][0]), text).data, names[i][1]);
}

static void each_protocol_has_its_keys_in_the_table_and_a_known_plugin(void **state)
{
    for (const struct protocol_module *const *module = protocol_modules; *module; module++)
        for (const struct protocol_listeners *row = (*module)->listeners; row->protocol; row++) {
            const struct setting_key *key = setting_key_find(str_from_c(row->plain_key));
            if (!key || key->group != &(*module)->keys)
                fail_msg("the table lacks the key %s", row->plain_key);
            if (row->plugin && plugin_of(str_from_c(row->plugin)) == 0)
                fail_msg("plugins.c lacks %s", row->plugin);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_key_is_hidden_by_an_earlier_row),
        cmocka_unit_test(each_term_is_declared_once_and_leads_to_its_key),
        cmocka_unit_test(the_most_specific_term_counts),
        cmocka_unit_test(each_protocol_has_its_keys_in_the_table_and_a_known_plugin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
