/* SPDX-License-Identifier: Apache-2.0 */
/* Checking, translating and matching topics. */
#include "proto/mqtt/codec/topic.h"

#include "base/text.h"
#include "proto/mqtt/codec/wire.h"

#include <ctype.h>

bool mqtt_name_join(struct mqtt_name *out, struct str first, struct str second, struct str third)
{
    struct writer w = writer_of(out->text, sizeof out->text);

    writer_str(&w, first);
    writer_str(&w, second);
    writer_str(&w, third);
    out->len = (uint8_t)writer_len(&w);
    return !w.failed;
}

/* ---- checks ---- */

static bool has_wildcard_character(struct str text)
{
    return memchr(text.data, '+', text.len) || memchr(text.data, '#', text.len);
}

static COLD bool has_wildcard_level(struct str topic)
{
    while (topic.len > 0) {
        struct str level = text_cut(&topic, '/');
        if (level.len == 1 && has_wildcard_character(level))
            return true;
    }
    return false;
}

bool mqtt_topic_is_valid(struct str topic)
{
    return topic.len > 0 && !(has_wildcard_character(topic) && has_wildcard_level(topic)) &&
           mqtt_is_text(topic);
}

struct str mqtt_shared_filter(struct str shared)
{
    struct str group;

    (void)text_cut(&shared, '/');
    group = text_cut(&shared, '/');
    return mqtt_topic_is_valid(group) && !has_wildcard_character(group) ? shared : STR("");
}

/* ---- translation ---- */

/* Copy `name`. If it begins like "spBv1" and `from`, `to` replaces that separator. */
static bool copy_sparkplug(struct str name, struct str from, struct str to, struct mqtt_name *out)
{
    size_t start = strlen("spBv");
    size_t end = start;

    if (str_starts_with(name, STR("spAv")) || str_starts_with(name, STR("spBv")))
        while (end < name.len && isdigit((unsigned char)name.data[end]))
            end++;
    if (end == start || !str_starts_with(str_of(name.data + end, name.len - end), from))
        return mqtt_name_join(out, name, STR(""), STR(""));
    return mqtt_name_join(out, str_of(name.data, end), to,
                          str_of(name.data + end + from.len, name.len - end - from.len));
}

bool mqtt_topic_to_key(struct str topic, bool sparkplug, struct mqtt_name *out)
{
    bool fits = sparkplug ? copy_sparkplug(topic, STR("."), STR("___"), out)
                          : mqtt_name_join(out, topic, STR(""), STR(""));

    for (size_t i = 0, len = out->len; i < len; i++) {
        if (out->text[i] == '/')
            out->text[i] = '.';
        else if (out->text[i] == '+')
            out->text[i] = '*';
    }
    return fits;
}

HOT bool mqtt_key_to_topic(struct str key, bool sparkplug, struct mqtt_name *out)
{
    bool is_plain = true; /* ASCII needs no further check */

    out->len = (uint8_t)key.len;
    for (size_t i = 0; i < key.len; i++) {
        char c = key.data[i];
        out->text[i] = c == '.' ? '/' : c;
        is_plain &= (signed char)c > 0;
    }
    if (UNLIKELY(sparkplug)) {
        struct mqtt_name plain = *out;
        (void)copy_sparkplug(mqtt_name_str(&plain), STR("___"), STR("."), out);
    }
    return is_plain || mqtt_is_text(mqtt_name_str(out));
}

/* ---- matching ---- */

struct str mqtt_key_next_level(struct str *rest)
{
    size_t len = rest->len;
    struct str level = text_cut(rest, '.');

    if (level.len == len)
        *rest = str_of(NULL, 0);
    return level;
}

bool mqtt_key_has_inner_hash(struct str pattern)
{
    return str_starts_with(pattern, STR("#.")) || memmem(pattern.data, pattern.len, ".#.", 3);
}

/* After a mismatch the last '#' takes one more level, and matching starts again behind it. */
bool mqtt_key_matches(struct str pattern, struct str key)
{
    struct str behind_hash = {0};
    struct str not_taken = {0};

    if (mqtt_is_system(key) && !mqtt_is_system(pattern))
        return false;
    while (pattern.data || key.data) {
        struct str wanted = pattern.data ? mqtt_key_next_level(&pattern) : pattern;
        if (wanted.data && str_equals(wanted, STR("#"))) {
            if (!pattern.data)
                return true;
            behind_hash = pattern;
            not_taken = key;
        } else if (!wanted.data || !key.data ||
                   (!str_equals(wanted, mqtt_key_next_level(&key)) &&
                    !str_equals(wanted, STR("*")))) {
            if (!not_taken.data)
                return false;
            (void)mqtt_key_next_level(&not_taken);
            pattern = behind_hash;
            key = not_taken;
        }
    }
    return true;
}
