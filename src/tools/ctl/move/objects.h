/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for the queues, exchanges and other objects that a management API lists. All accept NULL and JSON of any shape. */
#ifndef TOKKI_TOOLS_CTL_MOVE_OBJECTS_H
#define TOKKI_TOOLS_CTL_MOVE_OBJECTS_H

#include "admin/json/json.h"

/* The list must not change meanwhile. */
#define FOR_EACH_OBJECT(object, list)                                                              \
    for (size_t object##_at = 0; object##_at < json_array_size(list); object##_at++)               \
        for (json_t *object = json_array_get(list, object##_at); object; object = NULL)

static inline bool object_says(const json_t *object, const char *key, const char *text)
{
    return strcmp(json_string_in(object, key), text) == 0;
}

static inline bool object_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

/* A count of another broker is capped, so that sums of such counts cannot overflow. */
static inline long long object_number(const json_t *object, const char *key)
{
    long long number = json_integer_value(json_object_get(object, key));

    return number < 0 ? 0 : MIN(number, 1LL << 48);
}

static inline json_t *object_argument(const json_t *object, const char *name)
{
    return json_object_get(json_object_get(object, "arguments"), name);
}

/* An index finds objects by vhost and name. It is a JSON object that the caller owns. */
json_t *objects_index(const json_t *list);
void objects_put(json_t *index, json_t *object);
/* Finds the object in the vhost of `like` whose name is the member `key` of `like`. The result is borrowed, or NULL. */
json_t *objects_find(const json_t *index, const json_t *like, const char *key);
/* Returns the first object whose member `key` is `text`. It is borrowed, or NULL. */
json_t *objects_first(const json_t *list, const char *key, const char *text);

/* Removes from the list each object for which `keeps` returns false. `keeps` may change the object. */
typedef bool object_filter(void *context, json_t *object);
void objects_filter(json_t *list, object_filter *keeps, void *context);

#endif
