/* SPDX-License-Identifier: Apache-2.0 */
/* An index has one JSON object for each vhost. */
#include "tools/ctl/move/objects.h"

void objects_put(json_t *index, json_t *object)
{
    const char *vhost = json_string_in(object, "vhost");

    if (!json_object_get(index, vhost))
        json_object_set_new(index, vhost, json_object());
    json_object_set(json_object_get(index, vhost), json_string_in(object, "name"), object);
}

json_t *objects_index(const json_t *list)
{
    json_t *index = json_object();

    FOR_EACH_OBJECT (object, list)
        objects_put(index, object);
    return index;
}

json_t *objects_find(const json_t *index, const json_t *like, const char *key)
{
    return json_object_get(json_object_get(index, json_string_in(like, "vhost")),
                           json_string_in(like, key));
}

json_t *objects_first(const json_t *list, const char *key, const char *text)
{
    FOR_EACH_OBJECT (object, list)
        if (object_says(object, key, text))
            return object;
    return NULL;
}

void objects_filter(json_t *list, object_filter *keeps, void *context)
{
    json_t *kept = json_array();

    FOR_EACH_OBJECT (object, list)
        if (keeps(context, object))
            json_array_append(kept, object);
    json_array_clear(list);
    json_array_extend(list, kept);
    json_decref(kept);
}
