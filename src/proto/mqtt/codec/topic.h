/* SPDX-License-Identifier: Apache-2.0 */
/* Topics and topic filters, and the routing keys that they become. */
#ifndef TOKKI_MQTT_TOPIC_H
#define TOKKI_MQTT_TOPIC_H

#include "base/str.h"
#include "core/long_key.h"
#include "core/mqtt_names.h"

/* The translation is RabbitMQ's: '/' becomes '.', and '+' becomes '*'. A dot in a topic stays a dot, so for routing it
 * separates levels, too. With `sparkplug` the dot of a leading "spBv1.0/" becomes "___". */

/* A short name in the caller's storage: a routing key, a topic, the name of a queue. */
struct mqtt_name {
    uint8_t len;
    char text[UINT8_MAX];
};

static inline struct str mqtt_name_str(const struct mqtt_name *name)
{
    return str_of(name->text, name->len);
}

/* The three parts in a row. False: they are too long. */
bool mqtt_name_join(struct mqtt_name *out, struct str first, struct str second, struct str third);

/* Text that is not empty, and of which no level is a wildcard. As in RabbitMQ, "sms/+1555" is a topic. */
bool mqtt_topic_is_valid(struct str topic);
/* Of "$share/group/filter" the filter; empty when the group is invalid. */
struct str mqtt_shared_filter(struct str shared);

/* For topics and filters. A long key comes in its short form (core/long_key.h). */
void mqtt_topic_to_key(struct str topic, bool sparkplug, struct mqtt_name *out);
/* Is this key of a topic or filter a short form? */
static inline bool mqtt_key_is_shortened(struct str key)
{
    return UNLIKELY(key.len >= SHORT_FORM_MIN) && memchr(key.data, '/', key.len);
}

/* Returns the whole key of a topic whose `key` is a short form, on the heap. For other topics it has no data. */
MUST_CHECK struct str mqtt_long_key(struct str topic, struct str key);
/* False: `key` (at most 255 bytes) is not text. */
MUST_CHECK bool mqtt_key_to_topic(struct str key, bool sparkplug, struct mqtt_name *out);

/* Does the topic's key translate back to the topic? */
static inline bool mqtt_key_keeps_topic(struct str topic)
{
    return topic.len <= UINT8_MAX && !memchr(topic.data, '.', topic.len) &&
           !memchr(topic.data, '+', topic.len);
}

/* A leading wildcard does not match such a topic or key. As in RabbitMQ, it matches the others that begin with '$'. */
static inline bool mqtt_is_system(struct str name)
{
    return str_starts_with(name, STR("$SYS"));
}

/* Routing takes a dot for a slash, but clients that compare a topic with their filters do not. These masks have a bit for
 * each of the first 32 separators. If the keys match and the masks overlap, the client would see no match. */
uint32_t mqtt_topic_dots(struct str topic, bool sparkplug);
/* The separators at which a filter needs a slash, if it has this key and these dots. */
uint32_t mqtt_key_slashes(struct str key, uint32_t dots);
/* A filter in AMQP's notation, such as "a.#", gets only slashes. */
uint32_t mqtt_filter_slashes(struct str filter, bool sparkplug);

/* Take the first level of a key. `rest->data` is NULL when it was the last. */
struct str mqtt_key_next_level(struct str *rest);
/* Does the filter have more levels than a short key can have, or levels behind a '#'? MQTT forbids the latter, but a
 * topic exchange allows it. */
bool mqtt_key_is_irregular(struct str pattern);
/* Does the key of a filter match the key of a topic? */
bool mqtt_key_matches(struct str pattern, struct str key);

#endif
