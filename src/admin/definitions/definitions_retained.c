/* SPDX-License-Identifier: Apache-2.0 */
/* An entry is checked like a PUBLISH packet, because subscribers get its topic and properties unchanged. */
#include "admin/definitions/definitions_retained.h"

#include "admin/json/json.h"
#include "admin/json/json_base64.h"
#include "base/mem.h"
#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/store/message.h"
#include "proto/mqtt/store/retained.h"

#include <stdio.h>
#include <stdlib.h>

/* This is the end of the year 9999. A later change of a topic needs a higher time, so there must be room above it. */
#define DATE_MAX_MS 253402300799999LL

/* ---- writing ---- */

/* Returns NULL if the stored bytes are no message. */
static json_t *describe_message(struct str vhost, struct str key,
                                const struct saved_retained *saved)
{
    struct mqtt_message message;
    struct mqtt_name plain_key;
    json_t *entry;

    if (!mqtt_message_unpack(saved->packed, &message))
        return NULL;
    entry = json_pack("{s:o, s:o, s:i, s:o, s:o, s:I}", "vhost", json_of_text(vhost), "topic",
                      json_of_text(message.topic), "qos", message.qos, "properties",
                      base64_json(message.properties), "payload", base64_json(message.payload),
                      "time_ms", (json_int_t)saved->time_ms);
    if (saved->expires_ms != 0)
        json_object_set_new(entry, "expires_ms", json_integer((json_int_t)saved->expires_ms));
    mqtt_topic_to_key(message.topic, false, &plain_key);
    if (!str_equals(key, mqtt_name_str(&plain_key)))
        json_object_set_new(entry, "sparkplug", json_true());
    return entry;
}

static void describe_vhost(json_t *entries, const struct vhost *own, const struct vhost *other)
{
    const struct setting *setting;
    struct saved_retained saved;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_view(own)->settings, SETTING_MQTT_RETAINED);
    while ((setting = setting_next(&iter))) {
        if (setting->second.len > 0 ||
            !retained_find_given_up(catalog_view(own), other ? catalog_view(other) : NULL,
                                    setting->name, &saved))
            continue;
        json_array_append_new(entries, describe_message(own->name, setting->name, &saved));
        str_free(saved.packed);
    }
}

static int compare_members(const json_t *a, const json_t *b, const char *key)
{
    return str_compare(json_text(json_object_get(a, key)), json_text(json_object_get(b, key)));
}

static int compare_entries(const void *left, const void *right)
{
    const json_t *a = *(const json_t *const *)left;
    const json_t *b = *(const json_t *const *)right;
    int order = compare_members(a, b, "vhost");

    return order != 0 ? order : compare_members(a, b, "topic");
}

static void sort_entries(json_t *entries)
{
    size_t count = json_array_size(entries);
    json_t **all = (json_t **)mem_alloc((count + 1) * sizeof *all);

    for (size_t i = 0; i < count; i++)
        all[i] = json_incref(json_array_get(entries, i));
    qsort((void *)all, count, sizeof *all, compare_entries);
    for (size_t i = 0; i < count; i++)
        json_array_set_new(entries, i, all[i]);
    mem_free((void *)all);
}

json_t *definitions_describe_retained(const struct catalog *own, const struct catalog *other)
{
    json_t *entries = json_array();
    const struct vhost *vhost;
    struct hamt_iter iter;

    hamt_iter_init(&iter, catalog_vhosts(own));
    while ((vhost = catalog_next_vhost(&iter)))
        describe_vhost(entries, vhost, catalog_find_vhost(other, vhost->name));
    sort_entries(entries);
    return entries;
}

/* ---- reading ---- */

/* A missing number is 0. */
static bool take_number(const struct reader *reader, const char *key, json_int_t most,
                        uint64_t *out)
{
    const json_t *value = json_object_get(reader->entry, key);
    json_int_t number = json_integer_value(value);
    char reason[100];

    *out = (uint64_t)number;
    if (!value || (json_is_integer(value) && number >= 0 && number <= most))
        return true;
    (void)snprintf(reason, sizeof reason, "'%s' must be an integer from 0 to %lld", key, most);
    reader_complain(reader, reason);
    return false;
}

/* A missing member is empty. The caller frees `*out`, which an error leaves as it is. */
static bool take_base64(const struct reader *reader, const char *key, struct str *out)
{
    const json_t *value = json_object_get(reader->entry, key);
    struct str bytes;
    char reason[100];

    if ((!value || json_is_string(value)) && base64_read(json_text(value), &bytes)) {
        *out = bytes;
        return true;
    }
    (void)snprintf(reason, sizeof reason, "'%s' must be a string of base64", key);
    reader_complain(reader, reason);
    return false;
}

/* Returns what is wrong with the message, or NULL. A retained will has the properties of a will. */
static const char *find_mistake(const struct mqtt_message *message)
{
    if (message->topic.len > UINT16_MAX || !mqtt_topic_is_valid(message->topic))
        return "'topic' must be a string of 1 to 65535 bytes without wildcards";
    if (message->properties.len > MQTT_PROPERTIES_MAX ||
        (mqtt_properties_check(message->properties, MQTT_PUBLISH) &&
         mqtt_properties_check(message->properties, MQTT_WILL)))
        return "'properties' must be the properties of an MQTT message, of at most 32 KiB";
    return message->payload.len == 0 ? "'payload' must not be empty" : NULL;
}

struct retained_topic {
    struct reader *reader;
    struct str vhost;
    struct mqtt_name key;
};

static void put_setting(void *context, struct str second, struct str value)
{
    struct retained_topic *to = context;

    reader_put(to->reader, to->vhost, SETTING_MQTT_RETAINED, mqtt_name_str(&to->key), second,
               value);
}

/* A single node stores its messages without a time, so the one that it has may be the newer one. */
static bool has_message_of_unknown_age(const struct retained_topic *topic)
{
    const struct node *node = topic->reader->node;
    json_t *stored = definitions_stored_setting(node, topic->vhost, SETTING_MQTT_RETAINED,
                                                mqtt_name_str(&topic->key));
    bool has = json_object_size(stored) > 0 && !node->agreed;

    json_decref(stored);
    return has;
}

static void put_message(struct reader *reader, const struct mqtt_message *message)
{
    const char *mistake = find_mistake(message);
    struct retained_topic to = {.reader = reader};
    struct saved_retained saved;

    if (mistake) {
        reader_complain(reader, mistake);
        return;
    }
    if (!reader_take_vhost(reader, &to.vhost) ||
        !take_number(reader, "time_ms", DATE_MAX_MS, &saved.time_ms) ||
        !take_number(reader, "expires_ms", DATE_MAX_MS, &saved.expires_ms))
        return;
    mqtt_topic_to_key(message->topic, reader_flag(reader, "sparkplug", false), &to.key);
    if (has_message_of_unknown_age(&to)) {
        reader_note(reader, "it is skipped, because the topic has a message that may be newer");
        return;
    }
    saved.packed = mqtt_message_pack(message);
    retained_list_settings(&saved, reader->node ? reader->node->home : 0, put_setting, &to);
    str_free(saved.packed);
}

void reader_read_retained(struct reader *reader)
{
    struct mqtt_message message = {.topic = reader_text(reader, "topic"), .retain = true};
    uint64_t qos;

    if (take_number(reader, "qos", 2, &qos) &&
        take_base64(reader, "properties", &message.properties) &&
        take_base64(reader, "payload", &message.payload)) {
        message.qos = (uint8_t)qos;
        put_message(reader, &message);
    }
    str_free(message.properties);
    str_free(message.payload);
}
