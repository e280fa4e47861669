/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP tables and texts as JSON, and back. */
#ifndef TOKKI_ADMIN_JSON_H
#define TOKKI_ADMIN_JSON_H

#include "base/cursor.h"

#include <jansson.h>
#include <string.h>

struct table_value;

/* What these return is the caller's, for json_decref. */

/* Bytes that are no UTF-8 are read as Latin-1: JSON has no other strings, and an administrator must see such names too. */
json_t *json_of_text(struct str text);
/* Of one value of a valid table. */
json_t *json_of_value(const struct table_value *value);
/* Of a valid table without its u32 length; an entry that is repeated counts once, the last. */
json_t *json_of_table(struct str table);
/* The headers of a message. A value that is no UTF-8 is given in base64, with RabbitMQ's words. */
json_t *json_of_headers(struct str table);
/* Of the bytes of a valid array. */
json_t *json_of_array(struct str array);
/* Returns an array of the values of `object`, in their order. It is empty if `object` is NULL. */
json_t *json_values_of(json_t *object);

/* Write the entries of an object as those of a table. ERR_TOO_BIG: a name above 255 bytes, deeper than
 * TABLE_DEPTH_MAX, or no room. */
MUST_CHECK int json_write_table(const json_t *object, struct writer *table);

/* Write tags as the values of an array: a list of strings, or "a,b", as definitions of RabbitMQ 3
 * have them. False: they are neither, or there is no room. */
bool json_write_tags(const json_t *tags, struct writer *array);
/* Make the "tags" of `object` a list of strings. False: they are no tags. */
bool json_normalize_tags(json_t *object);
/* Is it an object that has numbers by some of these `names` (the last is NULL)? If not, `reason`
 * says why. */
bool json_are_limits(const json_t *limits, const char *const *names, char *reason, size_t cap);

/* The text of a string; "" for anything else. Borrowed. */
static inline struct str json_text(const json_t *value)
{
    return str_of(json_string_value(value), json_string_length(value));
}

/* The member `name` of an object; "" when it is no string. Borrowed. */
static inline const char *json_string_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

/* Returns the member `name` of an object, or 0 when it is no integer. */
static inline json_int_t json_integer_in(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* The member `name` of an object that another node wrote; 0 when it is no integer. */
static inline uint64_t json_count(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_in(object, name);
}

static inline bool json_has_value(const json_t *array, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (json_equal(json_array_get(array, i), value))
            return true;
    return false;
}

/* The array must hold only strings. */
static inline bool json_has_string(const json_t *array, const char *text)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (strcmp(json_string_value(json_array_get(array, i)), text) == 0)
            return true;
    return false;
}

#endif
