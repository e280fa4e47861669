/* SPDX-License-Identifier: Apache-2.0 */
/* Keys are looked up by their names in rabbitmq.conf, so Erlang terms are found, too. */
#include "server/settings/key_section.h"

#include "server/settings/user_settings.h"

struct section section_below(const struct section *section, struct str name)
{
    struct str begin =
        arena_print(section->arena, "%.*s.%.*s", STR_ARG(section->begin), STR_ARG(name));

    return (struct section){section->settings, section->arena, begin};
}

const char *section_text(const struct section *section, const char *name, const char *otherwise)
{
    const struct config_item *item = setting_item_find(
        &section->settings->items, section_below(section, str_from_c(name)).begin);

    return item ? item->value.data : otherwise;
}

struct auth_pairs section_pairs(const struct section *section, const char *name)
{
    return settings_list_pairs(section->settings, section_below(section, str_from_c(name)).begin);
}

struct str key_first_part(const char *key)
{
    return config_key_cut(&(struct str){key, strlen(key)});
}

const char *key_unescaped(struct arena *arena, struct str part)
{
    return config_key_name(arena, part).data;
}

bool key_is_first_of_its_name(const struct auth_pairs *pairs, size_t i)
{
    for (size_t before = 0; before < i; before++)
        if (str_equals(key_first_part(pairs->all[before].name), key_first_part(pairs->all[i].name)))
            return false;
    return true;
}
