/* SPDX-License-Identifier: Apache-2.0 */
/* Lines whose keys have the same prefix become a list or a table. */
#include "main/cluster_settings.h"

#include "base/err.h"
#include "core/table.h"

#define TAGS_BYTES_MAX 4096U

/* Walks over the lines in effect whose keys begin with `prefix`. */
struct family {
    const struct config_items *items;
    const char *prefix;
    size_t next;
    const struct config_item *item;
    struct str name; /* the rest of the item's key */
};

static bool family_next(struct family *family)
{
    struct str prefix = str_from_c(family->prefix);
    char text[SETTING_NAME_MAX];

    while (family->next < family->items->count) {
        const struct config_item *item = &family->items->all[family->next++];
        struct str key = setting_name(item->key, text);
        if (!str_starts_with(key, prefix) || config_items_find(family->items, item->key) != item)
            continue;
        family->item = item;
        family->name = str_from_c(item->key.data + item->key.len - (key.len - prefix.len));
        return true;
    }
    return false;
}

static struct str take_tags(struct config_items *items, const char *prefix, struct lines *errors)
{
    struct writer table = writer_of(arena_take(&items->arena, TAGS_BYTES_MAX), TAGS_BYTES_MAX);
    struct family tags = {.items = items, .prefix = prefix};

    while (family_next(&tags))
        table_put_longstr(&table, tags.name, tags.item->value);
    if (table.failed)
        lines_add(errors, "%s*: the tags have more than %u bytes", prefix, TAGS_BYTES_MAX);
    return str_of(table.start, writer_len(&table));
}

int cluster_settings_take(struct settings *settings, struct lines *errors)
{
    uint32_t before = errors->count;

    settings->cluster_tags = take_tags(&settings->items, "cluster_tags.", errors);
    settings->node_tags = take_tags(&settings->items, "node_tags.", errors);
    return errors->count == before ? 0 : ERR_USAGE;
}
