/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of defaults: what a blank node begins with, and when it comes back. */
#include "auth/login/identity.h"
#include "broker/node/life.h"
#include "broker/state/node.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>

#include <cmocka.h>

static struct node *open_node(struct node_defaults defaults)
{
    const struct node_settings settings = {.shards = 1, .defaults = defaults};
    struct node *node;
    assert_int_equal(node_new(&settings, &node), 0);
    return node;
}

static bool has_user(const struct node *node, struct str name, struct str password)
{
    const struct setting *setting =
        settings_find(catalog_settings(node->catalog), SETTING_USER, name, STR(""));
    struct user user;
    if (!setting)
        return false;
    user_read(setting->value, &user);
    assert_true(user_has_tag(&user, STR("administrator")));
    return password_matches(user.hashing, user.password_hash, password);
}

static void delete_user(struct node *node, struct str name)
{
    struct catalog_result result;
    const struct catalog_command command = {.version = CATALOG_COMMAND_VERSION,
                                            .kind = CATALOG_SETTING_DELETE,
                                            .setting = {.kind = SETTING_USER, .name = name}};
    catalog_apply(node->catalog, &command, &result);
    assert_int_equal(result.status, CATALOG_DONE);
    catalog_commit(node->catalog);
}

static void a_blank_node_has_guest(void **state)
{
    struct node *node = open_node(NODE_DEFAULTS);
    char name[] = "guest";
    struct identity guest = {.user = name};
    struct vhost *vhost = catalog_find_vhost(node->catalog, STR("/"));
    (void)state;
    assert_non_null(vhost);
    assert_true(has_user(node, STR("guest"), STR("guest")));
    assert_int_equal(auth_may_enter(&guest, vhost), 0);
    assert_int_equal(auth_may(&guest, vhost, PERMISSION_CONFIGURE, "queue", STR("q")), 0);
    node_free(node);
}

static void the_default_user_takes_guests_place(void **state)
{
    struct node *node = open_node(
        (struct node_defaults){.vhost = STR("v"), .user = STR("boss"), .password = STR("secret")});
    (void)state;
    assert_non_null(catalog_find_vhost(node->catalog, STR("v")));
    assert_null(catalog_find_vhost(node->catalog, STR("/")));
    assert_true(has_user(node, STR("boss"), STR("secret")));
    assert_false(has_user(node, STR("guest"), STR("guest")));
    node_free(node);
}

static void a_deleted_default_user_stays_deleted(void **state)
{
    struct node *node = open_node(NODE_DEFAULTS);
    (void)state;
    delete_user(node, STR("guest"));
    node_add_defaults(node, false);
    assert_false(has_user(node, STR("guest"), STR("guest")));
    node_add_defaults(node, true);
    assert_false(has_user(node, STR("guest"), STR("guest")));
    node_free(node);
}

static void an_import_brings_users(void **state)
{
    struct node_defaults defaults = NODE_DEFAULTS;
    struct node *node;
    (void)state;
    defaults.has_users = true;
    node = open_node(defaults);
    assert_non_null(catalog_find_vhost(node->catalog, STR("/")));
    assert_false(has_user(node, STR("guest"), STR("guest")));
    node->settings.defaults.has_users = false; /* it failed, and the next start has none */
    node_add_defaults(node, false);
    assert_true(has_user(node, STR("guest"), STR("guest")));
    node_free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_blank_node_has_guest),
        cmocka_unit_test(the_default_user_takes_guests_place),
        cmocka_unit_test(a_deleted_default_user_stays_deleted),
        cmocka_unit_test(an_import_brings_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
