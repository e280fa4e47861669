/* SPDX-License-Identifier: Apache-2.0 */
/* Two catalogs are compared by their exports, so the result has what an import can bring back, and nothing else. */
#include "admin/definitions/definitions.h"

#include "admin/definitions/definitions_retained.h"

#include <stdlib.h>

/* A shovel's offset moves all the time, so it is no difference. The caller frees the text. */
static char *text_of_entry(json_t *entry)
{
    json_t *copy = json_copy(entry);
    char *text;

    json_object_del(copy, DEFINITIONS_SHOVEL_OFFSET);
    text = json_dumps(copy, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(copy);
    return text;
}

static json_t *entries_missing_from(const json_t *entries, const json_t *others)
{
    json_t *missing = json_array();
    json_t *known = json_object();

    for (size_t i = 0; i < json_array_size(others); i++) {
        char *text = text_of_entry(json_array_get(others, i));

        json_object_set_new_nocheck(known, text, json_true());
        free(text);
    }
    for (size_t i = 0; i < json_array_size(entries); i++) {
        char *text = text_of_entry(json_array_get(entries, i));

        if (!json_object_get(known, text))
            json_array_append(missing, json_array_get(entries, i));
        free(text);
    }
    json_decref(known);
    return missing;
}

/* Takes `entries`. */
static void add_section(json_t *document, const char *key, json_t *entries)
{
    if (json_array_size(entries) > 0)
        json_object_set(document, key, entries);
    json_decref(entries);
}

json_t *definitions_describe_difference(const struct node *node, const struct catalog *own,
                                        const struct catalog *other)
{
    json_t *own_export = definitions_describe_catalog(node, own);
    json_t *other_export = definitions_describe_catalog(node, other);
    json_t *difference = json_object();
    const char *key;
    json_t *member;

    json_object_foreach(own_export, key, member) add_section(
        difference, key, entries_missing_from(member, json_object_get(other_export, key)));
    add_section(difference, DEFINITIONS_RETAINED, definitions_describe_retained(own, other));
    json_decref(other_export);
    json_decref(own_export);
    return difference;
}
