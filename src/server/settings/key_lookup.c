/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the row of a key by its name in rabbitmq.conf or in Erlang terms, and the field of a row. */
#include "server/settings/settings_keys.h"

#include "base/bug.h"
#include "base/text.h"

#include <stdio.h>

/* ---- rows and fields ---- */

const struct setting_key *setting_row_next(struct key_walk *walk)
{
    for (; walk->row < setting_key_count; walk->row++, walk->row_of_group = 0) {
        const struct setting_key *row = &setting_keys[walk->row];
        if (row->name)
            return &setting_keys[walk->row++];
        if (walk->row_of_group < row->group->count)
            return &row->group->rows[walk->row_of_group++];
    }
    return NULL;
}

const struct setting_key *setting_key_next(struct key_walk *walk)
{
    const struct setting_key *row = setting_row_next(walk);

    while (row && row->only_renames)
        row = setting_row_next(walk);
    return row;
}

void *settings_of_protocol(const struct settings *settings, const struct key_group *keys)
{
    size_t i = 0;

    while (protocol_modules[i] && &protocol_modules[i]->keys != keys)
        i++;
    BUG_ON(!protocol_modules[i], "protocol_modules lacks the module with the key %s",
           keys->rows[0].name);
    return settings->of_protocols[i];
}

void *setting_field(const struct settings *settings, const struct setting_key *key)
{
    char *holder = key->group ? settings_of_protocol(settings, key->group) : (char *)settings;

    return holder + key->field;
}

/* ---- finding a key ---- */

bool setting_name_fits(const char *pattern, struct str name)
{
    const char *at = name.data;
    const char *end = name.data + name.len;

    for (; *pattern; pattern++) {
        if (*pattern == '*')
            return true;
        if (*pattern == '$') {
            if (at == end)
                return false;
            at += config_key_cut(&(struct str){at, (size_t)(end - at)}).len;
            continue;
        }
        if (at == end || *at++ != *pattern)
            return false;
    }
    return at == end;
}

/* The row "allow_origins*" takes "allow_origins.1", but a mistyped "allow_originss" must not pass for it. */
static bool is_row_of(const struct setting_key *row, struct str name)
{
    size_t len;

    if (!setting_name_fits(row->name, name))
        return false;
    len = strcspn(row->name, "$*");
    return row->effect != KEY_WORKS || row->name[len] != '*' || name.len == len ||
           row->name[len - 1] == '.' || name.data[len] == '.';
}

static const struct setting_key *find_row(struct str name)
{
    struct key_walk walk = {0};
    const struct setting_key *key = setting_key_next(&walk);

    while (key && !is_row_of(key, name))
        key = setting_key_next(&walk);
    return key;
}

/* A term begins with an Erlang application. Settings are looked up by the hundred, each among all
 * items, so other names must not cost a walk through the rows. */
static bool may_be_term(struct str name)
{
    struct str first = text_cut(&name, '.');

    return str_starts_with(first, STR("rabbit")) ||
           str_has_word(STR("aten kernel lager mnesia osiris ra sasl ssl syslog"), first);
}

/* Of several terms that fit, the one with the longest fixed beginning counts, so the order of the rows does not matter. */
static const struct setting_key *find_term(struct str name)
{
    const struct setting_key *best = NULL;
    struct key_walk walk = {0};

    for (const struct setting_key *row = setting_row_next(&walk); row;
         row = setting_row_next(&walk))
        if (row->term && setting_name_fits(row->term, name) &&
            (!best || strcspn(row->term, "$*") > strcspn(best->term, "$*")))
            best = row;
    return best;
}

/* "log.*" for "rabbit.log.categories.*" and a name that fits it. */
static struct str carry_over(const char *old_name, const char *new_name, struct str name,
                             char text[SETTING_NAME_MAX])
{
    size_t begin = strcspn(old_name, "*");
    size_t len = strcspn(new_name, "*");

    if (new_name[len] != '*')
        return str_from_c(new_name);
    (void)snprintf(text, SETTING_NAME_MAX, "%.*s%.*s", (int)len, new_name, (int)(name.len - begin),
                   name.data + begin);
    return str_from_c(text);
}

struct str setting_name(struct str name, char text[SETTING_NAME_MAX])
{
    struct str rabbit = STR("rabbit.");
    struct str plugin = STR("rabbitmq_");
    const struct setting_key *row = may_be_term(name) ? find_term(name) : NULL;

    if (row)
        return carry_over(row->term, row->name, name, text);
    if (str_starts_with(name, rabbit))
        return str_of(name.data + rabbit.len, name.len - rabbit.len);
    if (str_starts_with(name, plugin))
        return str_of(name.data + plugin.len, name.len - plugin.len);
    return name;
}

const struct config_item *setting_item_find(const struct config_items *items, struct str name)
{
    char text[SETTING_NAME_MAX];

    for (size_t i = items->count; i-- > 0;)
        if (str_equals(setting_name(items->all[i].key, text), name))
            return &items->all[i];
    return NULL;
}

const struct setting_key *setting_key_find(struct str name)
{
    char text[SETTING_NAME_MAX];
    return find_row(setting_name(name, text));
}

/* RabbitMQ hands these lists to Erlang, which knows more options than any schema, and some of them restrict access. */
static bool is_option_of_tls(struct str term)
{
    while (term.len > 0)
        if (str_has_word(STR("ssl_options ssl_config ssl_opts ssl_listen_options"),
                         text_cut(&term, '.')))
            return true;
    return false;
}

bool setting_is_unknown_term(const struct config_item *item)
{
    const struct setting_key *key = item->is_term ? setting_key_find(item->key) : NULL;

    return item->is_term && (!key || (key->is_fallback && setting_missing_feature(item))) &&
           !is_option_of_tls(item->key);
}

struct value_feature setting_needs(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);
    char text[SETTING_NAME_MAX];
    struct str name = setting_name(item->key, text);

    if (!key)
        return (struct value_feature){0};
    for (size_t i = 0; i < allowed_value_count; i++)
        if (setting_name_fits(allowed_values[i].name, name) &&
            setting_name_fits(allowed_values[i].value, item->value))
            return (struct value_feature){.effect = KEY_WORKS};
    return (struct value_feature){.feature = key->feature, .effect = key->effect};
}

const char *setting_missing_feature(const struct config_item *item)
{
    return setting_needs(item).feature;
}

bool setting_is_secret(const struct config_item *item)
{
    char text[SETTING_NAME_MAX];
    return item->is_secret || setting_name_is_secret(setting_name(item->key, text));
}
