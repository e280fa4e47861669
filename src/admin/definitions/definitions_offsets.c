/* SPDX-License-Identifier: Apache-2.0 */
/* This file finds the shovel offsets in a document that must not replace the stored ones. */
#include "admin/definitions/definitions.h"

#include "admin/json/json.h"
#include "links/run/component.h"

/* Returns the stored offset that the entry would replace, or NULL. The caller must pin the catalog. */
static const struct setting *find_replaced(const struct node *node, struct str vhost_name,
                                           const json_t *entry)
{
    struct str component = json_text(json_object_get(entry, "component"));
    struct str name = json_text(json_object_get(entry, "name"));

    if (str_equals(component, STR(COMPONENT_SHOVEL_OFFSET)) ||
        (definitions_entry_is_shovel(entry) && json_object_get(entry, DEFINITIONS_SHOVEL_OFFSET))) {
        const struct vhost *vhost = catalog_find_vhost(node->catalog, vhost_name);

        return vhost ? settings_find(catalog_view(vhost)->settings, SETTING_PARAMETER,
                                     STR(COMPONENT_SHOVEL_OFFSET), name)
                     : NULL;
    }
    if (component.len == 0 && str_starts_with(name, STR(COMPONENT_SHOVEL_OFFSET ":")))
        return settings_find(catalog_settings(node->catalog), SETTING_GLOBAL_PARAMETER, name,
                             STR(""));
    return NULL;
}

bool definitions_replace_offset(const struct node *node, const json_t *entry)
{
    struct reclaim_pin pin;
    bool exists;

    reclaim_pin(node->reclaim, &pin);
    exists = find_replaced(node, json_text(json_object_get(entry, "vhost")), entry) != NULL;
    reclaim_unpin(node->reclaim, &pin);
    return exists;
}

void definitions_append_without_offset(json_t *entries, json_t *entry)
{
    if (definitions_entry_is_shovel(entry)) {
        json_t *shovel = json_copy(entry);

        json_object_del(shovel, DEFINITIONS_SHOVEL_OFFSET);
        json_array_append_new(entries, shovel);
    }
}

/* A stored offset of another source does not count, because the imported shovel will ignore it. Of two start
 * times, the earlier one is kept. */
static bool replaces_better_offset(const struct node *node, struct str vhost, const json_t *entry)
{
    const struct setting *stored = find_replaced(node, vhost, entry);
    const json_t *member = json_object_get(entry, DEFINITIONS_SHOVEL_OFFSET);
    const json_t *value = json_object_get(member ? member : entry, "value");
    const json_t *since = json_object_get(value, "since");
    bool has_offset = json_object_get(value, "offset") != NULL;
    struct str own;

    if (!stored || (has_offset ? !json_object_get(value, SHOVEL_OFFSET_DETECTED) : !since))
        return false;
    own = definition_bytes(stored->value, "value");
    if (json_integer_value(json_object_get(value, "source")) !=
        definition_number(own, "source", -1))
        return false;
    return definition_number(own, "offset", -1) >= 0 ||
           (!has_offset && definition_number(own, "since", 0) < json_integer_value(since));
}

static json_t *without_stale_positions(const struct node *node, const struct str *vhost,
                                       const json_t *entries)
{
    json_t *kept = json_array();
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);

        if (replaces_better_offset(
                node, vhost ? *vhost : json_text(json_object_get(entry, "vhost")), entry))
            definitions_append_without_offset(kept, entry);
        else
            json_array_append(kept, entry);
    }
    reclaim_unpin(node->reclaim, &pin);
    return kept;
}

json_t *definitions_without_stale_positions(const struct node *node, const struct str *vhost,
                                            const json_t *document)
{
    static const char *const keys[] = {"parameters", "global_parameters"};
    json_t *copy = json_copy((json_t *)document);

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        const json_t *entries = json_object_get(document, keys[i]);

        if (json_is_array(entries))
            json_object_set_new(copy, keys[i], without_stale_positions(node, vhost, entries));
    }
    return copy;
}
