/* SPDX-License-Identifier: Apache-2.0 */
/* The table of keys, read backwards: from fields to texts. */
#include "server/config/settings_list.h"

#include "server/settings/settings_keys.h"
#include "base/url_secrets.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

struct text {
    char *at;
    size_t room;
};

PRINTF_LIKE(2, 3) static void add(struct text *text, const char *format, ...)
{
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf(text->at, text->room, format, args);
    va_end(args);
    if (len > 0 && (size_t)len < text->room) {
        text->at += len;
        text->room -= (size_t)len;
    }
}

static void add_listeners(struct text *text, const struct listener_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        const struct listener_setting *listener = &list->all[i];
        add(text, "%s%s%s%u", i > 0 ? ", " : "", listener->address ? listener->address : "",
            listener->address ? ":" : "", listener->port);
    }
}

static void add_loopback_users(struct text *text, const struct settings *settings)
{
    for (uint32_t i = 0; i < settings->loopback_user_count; i++)
        add(text, "%s%.*s", i > 0 ? ", " : "", STR_ARG(settings->loopback_users[i]));
}

static const char *word_of(const struct setting_key *key, uint32_t number)
{
    for (const struct value_word *one = key->words; one->word; one++)
        if (one->number == number)
            return one->word;
    return "";
}

static void add_value(struct text *text, const struct setting_key *key,
                      const struct settings *settings)
{
    const void *field = setting_field(settings, key);
    const char *string;

    switch (key->type) {
    case SETTING_TEXT:
    case SETTING_STR:
    case SETTING_WORDS:
        /* Such a struct str holds a whole value of an item, which ends with a NUL. */
        string = key->type == SETTING_STR ? ((const struct str *)field)->data
                                          : *(const char *const *)field;
        if (string && setting_name_is_secret(str_from_c(key->name)))
            string = "(hidden)";
        add(text, "%s", string ? string : "");
        return;
    case SETTING_ENUM:
        add(text, "%s", word_of(key, *(const uint32_t *)field));
        return;
    case SETTING_BOOL:
        add(text, "%s", *(const bool *)field ? "true" : "false");
        return;
    case SETTING_NUMBER32:
    case SETTING_BYTES32:
        add(text, "%u", *(const uint32_t *)field);
        return;
    case SETTING_LIMIT:
        if (*(const uint64_t *)field == NO_LIMIT)
            add(text, "infinity");
        else
            add(text, "%llu", (unsigned long long)*(const uint64_t *)field);
        return;
    case SETTING_NUMBER:
    case SETTING_SIZE:
    case SETTING_PART:
        add(text, "%llu", (unsigned long long)*(const uint64_t *)field);
        return;
    case SETTING_LISTENER:
        add_listeners(text, field);
        return;
    case SETTING_LOOPBACK:
        add_loopback_users(text, settings);
        return;
    case SETTING_LOG:
    case SETTING_ITEM:
    case SETTING_NONE:
        return;
    }
}

static bool sets_field(const struct config_item *item, const struct setting_key *key)
{
    const struct setting_key *other = setting_key_find(item->key);

    return other->effect == KEY_WORKS && !setting_key_is_item(other) &&
           setting_keys_share_field(other, key);
}

/* The last one that sets this field: other names may stand for it, too. */
static const struct config_item *item_of(const struct config_items *items,
                                         const struct setting_key *key)
{
    for (size_t i = items->count; i-- > 0;)
        if (sets_field(&items->all[i], key))
            return &items->all[i];
    return NULL;
}

/* A field that is a list has the values of several items, and any of them may have been encrypted. */
static bool has_secret_member(const struct config_items *items, const struct setting_key *key)
{
    if (key->type != SETTING_WORDS && key->type != SETTING_LISTENER &&
        key->type != SETTING_LOOPBACK)
        return false;
    for (size_t i = 0; i < items->count; i++)
        if (items->all[i].is_secret && sets_field(&items->all[i], key))
            return true;
    return false;
}

static void add_source(struct text *text, const struct config_item *item)
{
    if (item && item->line > 0)
        add(text, "%s:%u", item->file, item->line);
    else if (item)
        add(text, "%s", item->file);
}

static void hide_secrets(const struct config_items *items, const struct setting_key *key,
                         struct setting_row *row)
{
    const struct config_item *item = item_of(items, key);

    if (item && (item->is_secret || has_secret_member(items, key)))
        snprintf(row->value, sizeof row->value, "(hidden)");
    url_secrets_hide_in(row->value, sizeof row->value);
}

void settings_list_value(const struct settings *settings, const struct setting_key *key,
                         struct setting_row *row)
{
    *row = (struct setting_row){.name = key->name};
    add_value(&(struct text){row->value, sizeof row->value}, key, settings);
    hide_secrets(&settings->items, key, row);
}

/* Several keys may set one field: the first stands for all, and a size for a part of the memory. */
static bool stands_for_field(const struct setting_key *key)
{
    struct key_walk walk = {0};

    if (key->effect != KEY_WORKS || key->type == SETTING_PART || setting_key_is_item(key))
        return false;
    for (const struct setting_key *before; (before = setting_key_next(&walk)) != key;)
        if (before->effect == KEY_WORKS && setting_keys_share_field(before, key) &&
            before->type != SETTING_PART && !setting_key_is_item(before))
            return false;
    return true;
}

/* Those without fields are there or not. */
static void list_items(const struct settings *settings, enum setting_type type,
                       void (*each)(void *context, const struct setting_row *row), void *context)
{
    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        struct setting_row row = {.name = item->key.data};
        if (setting_key_find(item->key)->type != type ||
            item != config_items_find(&settings->items, item->key))
            continue;
        add(&(struct text){row.value, sizeof row.value}, "%s",
            setting_is_secret(item) ? "(hidden)" : item->value.data);
        add_source(&(struct text){row.source, sizeof row.source}, item);
        url_secrets_hide_in(row.value, sizeof row.value);
        each(context, &row);
    }
}

void settings_list(const struct settings *started, const struct settings *current,
                   const struct limits *limits,
                   void (*each)(void *context, const struct setting_row *row), void *context)
{
    struct settings now = *current;
    struct setting_row row;
    struct setting_row configured;
    struct key_walk walk = {0};

    if (limits)
        now.limits = *limits;
    for (const struct setting_key *key; (key = setting_key_next(&walk));) {
        const struct settings *from = setting_key_is_fixed(key) ? started : current;
        const struct config_item *item;
        if (!stands_for_field(key))
            continue;
        item = item_of(&from->items, key);
        row = (struct setting_row){.name = key->name};
        configured = row;
        add_value(&(struct text){row.value, sizeof row.value}, key, from == current ? &now : from);
        add_value(&(struct text){configured.value, sizeof configured.value}, key, from);
        if (strcmp(row.value, configured.value) == 0)
            add_source(&(struct text){row.source, sizeof row.source}, item);
        else
            snprintf(row.source, sizeof row.source, "rabbitmqctl");
        hide_secrets(&from->items, key, &row);
        each(context, &row);
    }
    list_items(current, SETTING_LOG, each, context);
    list_items(started, SETTING_ITEM, each, context);
}

void settings_print_keys(void)
{
    static const char *const effects[] = {[KEY_WORKS] = "works",
                                          [KEY_LATER] = "refused",
                                          [KEY_GUARD] = "refused",
                                          [KEY_TUNING] = "no effect",
                                          [KEY_WARNED] = "warning"};
    struct key_walk walk = {0};

    for (const struct setting_key *key; (key = setting_key_next(&walk));) {
        const char *remark = key->feature ? key->feature : key->instead;
        printf("%s\t%s\t%s\n", key->name, effects[key->effect], remark ? remark : "");
    }
}
