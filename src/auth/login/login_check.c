/* SPDX-License-Identifier: Apache-2.0 */
/* Looked up in the catalog and in the settings. */
#include "auth/login/login_check.h"

#include "auth/user/address_range.h"
#include "core/table.h"
#include "io/listener.h"

/* No ranges: from everywhere. */
static bool may_come_from(const struct setting_set *settings, struct str user,
                          const struct sockaddr_storage *peer)
{
    const struct setting *setting =
        settings_find(settings, SETTING_USER_ADDRESSES, user, str_of(NULL, 0));
    struct table_value ranges;
    struct table_value text;
    struct address_range range;
    struct table_iter iter;

    if (!setting || !table_find(setting->value, STR("addresses"), &ranges) || ranges.tag != 'A')
        return true;
    table_iter_init(&iter, ranges.bytes);
    while (array_next(&iter, &text))
        if (text.tag == 'S' && address_range_parse(text.bytes, &range) == 0 &&
            address_range_contains(&range, peer))
            return true;
    return false;
}

/* An identity keeps the name with a NUL behind it. */
static bool has_room(struct str name)
{
    return name.len == 0 || (name.len <= UINT8_MAX && !memchr(name.data, '\0', name.len));
}

static bool is_name(struct str name)
{
    return name.len > 0 && has_room(name);
}

const char *login_check_user(const struct login_settings *settings, struct str name,
                             const struct str *password, struct user *user)
{
    const struct setting *setting = is_name(name)
                                        ? settings_find(catalog_settings(settings->catalog),
                                                        SETTING_USER, name, str_of(NULL, 0))
                                        : NULL;

    *user = (struct user){0};
    if (!setting)
        return "- invalid credentials (no such user)";
    user_read(setting->value, user);
    return password && password->len == 0 ? "attempted to log in with a blank password" : NULL;
}

const char *login_check_place(const struct login_settings *settings,
                              struct loopback_users *only_local, struct str name,
                              const struct sockaddr_storage *peer)
{
    if (!has_room(name))
        return "- invalid credentials (invalid user name)";
    if (!address_is_loopback(peer) && loopback_users_has(only_local, name))
        return "can only connect via localhost";
    if (!may_come_from(catalog_settings(settings->catalog), name, peer))
        return "may not connect from this address";
    return NULL;
}
