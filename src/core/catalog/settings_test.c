/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of settings: conditions, what goes with what, generations, replay. */
#include "core/catalog/journal_fixture.h"

#define ONE STR("\1aI\0\0\0\1")
#define TWO STR("\1aI\0\0\0\2")

static enum catalog_status put_if(struct fixture *f, enum setting_kind kind, const char *name,
                                  const char *second, struct str value,
                                  enum setting_condition condition)
{
    return run(f, &(struct catalog_command){
                      .kind = CATALOG_SETTING_PUT,
                      .vhost = setting_kind_is_of_vhost(kind) ? STR("/") : STR(""),
                      .setting = {kind, str_from_c(name), str_from_c(second), value, condition}});
}

static enum catalog_status put(struct fixture *f, enum setting_kind kind, const char *name,
                               const char *second, struct str value)
{
    return put_if(f, kind, name, second, value, SETTING_ANY);
}

static enum catalog_status delete_setting(struct fixture *f, enum setting_kind kind,
                                          const char *name, const char *second)
{
    return run(
        f, &(struct catalog_command){
               .kind = CATALOG_SETTING_DELETE,
               .vhost = setting_kind_is_of_vhost(kind) ? STR("/") : STR(""),
               .setting = {.kind = kind, .name = str_from_c(name), .second = str_from_c(second)}});
}

static const struct setting *find(const struct fixture *f, enum setting_kind kind, const char *name,
                                  const char *second)
{
    const struct setting_set *settings = setting_kind_is_of_vhost(kind)
                                             ? view_of(f)->settings
                                             : catalog_working_settings(f->catalog);
    return settings_find(settings, kind, str_from_c(name), str_from_c(second));
}

static size_t count(const struct fixture *f, enum setting_kind kind)
{
    struct hamt_iter iter;
    size_t found = 0;
    settings_iter_init(&iter,
                       setting_kind_is_of_vhost(kind) ? view_of(f)->settings
                                                      : catalog_working_settings(f->catalog),
                       kind);
    while (setting_next(&iter))
        found++;
    return found;
}

static void what_was_put_is_found_by_both_names(void **state)
{
    struct fixture f;
    fixture_start(&f, 1);
    assert_int_equal(put(&f, SETTING_PARAMETER, "ab", "c", ONE), CATALOG_DONE);
    assert_int_equal(put(&f, SETTING_PARAMETER, "a", "bc", TWO), CATALOG_DONE);
    const struct setting *setting = find(&f, SETTING_PARAMETER, "ab", "c");
    assert_non_null(setting);
    assert_true(str_equals(setting->name, STR("ab")) && str_equals(setting->second, STR("c")));
    assert_true(str_equals(setting->value, ONE));
    assert_true(str_equals(find(&f, SETTING_PARAMETER, "a", "bc")->value, TWO));
    assert_null(find(&f, SETTING_PARAMETER, "abc", ""));
    assert_null(find(&f, SETTING_POLICY, "ab", "c"));
    assert_int_equal(count(&f, SETTING_PARAMETER), 2);
    assert_int_equal(delete_setting(&f, SETTING_PARAMETER, "ab", "c"), CATALOG_DONE);
    assert_int_equal(delete_setting(&f, SETTING_PARAMETER, "ab", "c"), CATALOG_MISSING);
    assert_int_equal(count(&f, SETTING_PARAMETER), 1);
    fixture_stop(&f);
}

static void conditions_are_kept(void **state)
{
    struct fixture f;
    fixture_start(&f, 1);
    assert_int_equal(put_if(&f, SETTING_USER, "u", "", ONE, SETTING_MUST_EXIST), CATALOG_MISSING);
    assert_int_equal(put_if(&f, SETTING_USER, "u", "", ONE, SETTING_MUST_BE_NEW), CATALOG_DONE);
    assert_int_equal(put_if(&f, SETTING_USER, "u", "", TWO, SETTING_MUST_BE_NEW), CATALOG_EXISTED);
    assert_true(str_equals(f.result.setting->value, ONE));
    assert_int_equal(put_if(&f, SETTING_USER, "u", "", TWO, SETTING_MUST_EXIST), CATALOG_DONE);
    assert_true(str_equals(f.result.setting->value, TWO));
    assert_int_equal(put(&f, SETTING_USER, "u", "", TWO), CATALOG_EXISTED); /* the same */
    fixture_stop(&f);
}

static void a_guarded_change_needs_the_home_that_it_names(void **state)
{
    const struct str at_seven = STR("\4homeI\0\0\0\7");
    struct fixture f;
    fixture_start(&f, 1);
    assert_int_equal(put(&f, SETTING_MQTT_SESSION, "s", "at 0", ONE), CATALOG_MISSING);
    assert_int_equal(put(&f, SETTING_MQTT_SESSION, "s", "", ONE), CATALOG_DONE);
    assert_int_equal(put(&f, SETTING_MQTT_SESSION, "s", "at 0", at_seven), CATALOG_DONE);
    assert_int_equal(put(&f, SETTING_MQTT_SESSION, "s", "at 0", TWO), CATALOG_MISSING);
    assert_int_equal(delete_setting(&f, SETTING_MQTT_SESSION, "s", "at 0"), CATALOG_MISSING);
    assert_true(str_equals(find(&f, SETTING_MQTT_SESSION, "s", "")->value, at_seven));
    assert_int_equal(delete_setting(&f, SETTING_MQTT_SESSION, "s", "at 7"), CATALOG_DONE);
    assert_int_equal(count(&f, SETTING_MQTT_SESSION), 0);
    fixture_stop(&f);
}

static void an_expired_message_is_deleted_only_if_it_was_not_replaced(void **state)
{
    struct fixture f;
    fixture_start(&f, 1);
    put(&f, SETTING_MQTT_RETAINED, "t", "", STR("\7expiresI\0\0\0\7"));
    assert_int_equal(delete_setting(&f, SETTING_MQTT_RETAINED, "t", "until 6"), CATALOG_MISSING);
    assert_int_equal(delete_setting(&f, SETTING_MQTT_RETAINED, "t", "until 7"), CATALOG_DONE);
    put(&f, SETTING_MQTT_RETAINED, "t", "", ONE);
    assert_int_equal(delete_setting(&f, SETTING_MQTT_RETAINED, "t", "until 7"), CATALOG_MISSING);
    assert_int_equal(count(&f, SETTING_MQTT_RETAINED), 1);
    fixture_stop(&f);
}

static void a_change_with_a_time_spares_a_later_message(void **state)
{
    const struct str at_seven = STR("\4timeI\0\0\0\7");
    struct fixture f;

    fixture_start(&f, 1);
    put(&f, SETTING_MQTT_RETAINED, "t", "", ONE);
    assert_int_equal(put(&f, SETTING_MQTT_RETAINED, "t", "as of 7", at_seven), CATALOG_DONE);
    assert_int_equal(put(&f, SETTING_MQTT_RETAINED, "t", "as of 6", ONE), CATALOG_MISSING);
    assert_int_equal(delete_setting(&f, SETTING_MQTT_RETAINED, "t", "as of 6"), CATALOG_MISSING);
    assert_int_equal(delete_setting(&f, SETTING_MQTT_RETAINED, "t", "as of 7"), CATALOG_DONE);
    assert_int_equal(put(&f, SETTING_MQTT_RETAINED, "t", "as of 6", ONE), CATALOG_DONE);
    fixture_stop(&f);
}

/* Caches keep a generation to see whether what they hold is still right. */
static void each_change_of_a_kind_raises_its_generation(void **state)
{
    struct fixture f;
    fixture_start(&f, 1);
    put(&f, SETTING_USER, "u", "", ONE);
    put(&f, SETTING_PERMISSION, "u", "", ONE);
    uint64_t permissions = settings_generation(view_of(&f)->settings, SETTING_PERMISSION);
    assert_true(permissions > 0);
    put(&f, SETTING_POLICY, "p", "", ONE);
    put(&f, SETTING_PERMISSION, "u", "", ONE); /* nothing new */
    delete_setting(&f, SETTING_PERMISSION, "none", "");
    assert_int_equal(settings_generation(view_of(&f)->settings, SETTING_PERMISSION), permissions);
    put(&f, SETTING_PERMISSION, "u", "", TWO);
    uint64_t after = settings_generation(view_of(&f)->settings, SETTING_PERMISSION);
    assert_true(after > permissions);
    delete_setting(&f, SETTING_PERMISSION, "u", "");
    assert_true(settings_generation(view_of(&f)->settings, SETTING_PERMISSION) > after);
    fixture_stop(&f);
}

static void readers_see_a_change_after_the_commit(void **state)
{
    struct fixture f;
    fixture_start(&f, 1);
    reclaim_reader_online(f.reclaim, 0);
    const struct setting_set *before = catalog_settings(f.catalog);
    const struct vhost_view *view = catalog_view(f.vhost);
    put(&f, SETTING_USER, "u", "", ONE);
    put(&f, SETTING_VHOST_LIMITS, "", "", ONE);
    assert_ptr_equal(catalog_settings(f.catalog), before);
    assert_ptr_equal(catalog_view(f.vhost), view);
    catalog_commit(f.catalog);
    assert_null(settings_find(before, SETTING_USER, STR("u"), STR("")));
    assert_null(settings_find(view->settings, SETTING_VHOST_LIMITS, STR(""), STR("")));
    assert_non_null(settings_find(catalog_settings(f.catalog), SETTING_USER, STR("u"), STR("")));
    assert_true(catalog_view(f.vhost)->version > view->version);
    assert_non_null(
        settings_find(catalog_view(f.vhost)->settings, SETTING_VHOST_LIMITS, STR(""), STR("")));
    reclaim_reader_offline(f.reclaim, 0);
    fixture_stop(&f);
}

static void put_all_of_user(struct fixture *f, const char *user)
{
    assert_int_equal(put(f, SETTING_USER, user, "", ONE), CATALOG_DONE);
    put(f, SETTING_USER_LIMITS, user, "", ONE);
    put(f, SETTING_USER_ADDRESSES, user, "", ONE);
    put(f, SETTING_PERMISSION, user, "", ONE);
    put(f, SETTING_TOPIC_PERMISSION, user, "amq.topic", ONE);
    assert_int_equal(put(f, SETTING_TOPIC_PERMISSION, user, "x", ONE), CATALOG_DONE);
}

static void a_deleted_user_leaves_nothing(void **state)
{
    struct fixture f;
    struct fixture g;
    struct record_list log;
    start_journaled(&f, &log);
    assert_int_equal(put(&f, SETTING_PERMISSION, "u", "", ONE), CATALOG_NO_USER);
    put_all_of_user(&f, "u");
    put_all_of_user(&f, "uu");
    put(&f, SETTING_POLICY, "u", "", ONE);
    size_t before = log.count;
    assert_int_equal(delete_setting(&f, SETTING_USER, "u", ""), CATALOG_DONE);
    assert_int_equal(log.count, before + 1);
    assert_int_equal(count(&f, SETTING_USER), 1);
    assert_int_equal(count(&f, SETTING_USER_LIMITS), 1);
    assert_int_equal(count(&f, SETTING_USER_ADDRESSES), 1);
    assert_int_equal(count(&f, SETTING_PERMISSION), 1);
    assert_int_equal(count(&f, SETTING_TOPIC_PERMISSION), 2);
    assert_int_equal(count(&f, SETTING_POLICY), 1);
    start_empty(&g, 1);
    replay(&g, &log, 0);
    assert_same_content(f.catalog, g.catalog);
    list_fini(&log);
    fixture_stop(&f);
    fixture_stop(&g);
}

static void a_deleted_vhost_takes_its_settings_along(void **state)
{
    struct fixture f;
    struct fixture g;
    struct record_list log;
    start_journaled(&f, &log);
    put_all_of_user(&f, "u");
    run(&f, &(struct catalog_command){.kind = CATALOG_VHOST_DELETE});
    assert_null(find(&f, SETTING_PERMISSION, "u", ""));
    assert_int_equal(put(&f, SETTING_PERMISSION, "u", "", ONE), CATALOG_NO_VHOST);
    add_vhost(&f);
    assert_int_equal(count(&f, SETTING_PERMISSION), 0);
    assert_int_equal(count(&f, SETTING_USER_LIMITS), 1);
    start_empty(&g, 1);
    replay(&g, &log, 0);
    assert_same_content(f.catalog, g.catalog);
    list_fini(&log);
    fixture_stop(&f);
    fixture_stop(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_put_is_found_by_both_names),
        cmocka_unit_test(conditions_are_kept),
        cmocka_unit_test(a_guarded_change_needs_the_home_that_it_names),
        cmocka_unit_test(an_expired_message_is_deleted_only_if_it_was_not_replaced),
        cmocka_unit_test(a_change_with_a_time_spares_a_later_message),
        cmocka_unit_test(each_change_of_a_kind_raises_its_generation),
        cmocka_unit_test(readers_see_a_change_after_the_commit),
        cmocka_unit_test(a_deleted_user_leaves_nothing),
        cmocka_unit_test(a_deleted_vhost_takes_its_settings_along),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
