/* SPDX-License-Identifier: Apache-2.0 */
/* Checking, translating and matching topics. */
#include "proto/mqtt/codec/topic.h"

#include "base/mem.h"
#include "base/text.h"
#include "proto/mqtt/codec/long_topic.h"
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

/* If `name` begins like "spBv1" and `separator`, returns the place of that separator. Otherwise returns 0. */
static size_t find_sparkplug(struct str name, struct str separator)
{
    size_t start = strlen("spBv");
    size_t end = start;

    if (str_starts_with(name, STR("spAv")) || str_starts_with(name, STR("spBv")))
        while (end < name.len && isdigit((unsigned char)name.data[end]))
            end++;
    return end > start && str_starts_with(str_of(name.data + end, name.len - end), separator) ? end
                                                                                              : 0;
}

/* Copies `name`, and replaces Sparkplug's separator `from` with `to`. */
static void copy_sparkplug(struct writer *w, struct str name, struct str from, struct str to)
{
    size_t end = find_sparkplug(name, from);

    if (end > 0) {
        writer_bytes(w, name.data, end);
        writer_str(w, to);
        name = str_of(name.data + end + from.len, name.len - end - from.len);
    }
    writer_str(w, name);
}

static inline void write_key(struct writer *w, struct str topic, bool sparkplug)
{
    if (sparkplug)
        copy_sparkplug(w, topic, STR("."), STR("___"));
    else
        writer_str(w, topic);
    for (uint8_t *at = w->start, *end = w->pos; at < end; at++) {
        if (*at == '/')
            *at = '.';
        else if (*at == '+')
            *at = '*';
    }
}

struct str mqtt_new_key(struct str topic, bool sparkplug)
{
    size_t room = topic.len + strlen("___");
    struct writer w = writer_of(mem_alloc(room), room);

    write_key(&w, topic, sparkplug);
    return writer_text(&w);
}

struct str mqtt_new_topic(struct str key, bool sparkplug)
{
    char *plain = mem_alloc(key.len + 1);
    struct writer w;

    for (size_t i = 0; i < key.len; i++)
        plain[i] = key.data[i] == '.' ? '/' : key.data[i];
    if (!sparkplug)
        return str_of(plain, key.len);
    w = writer_of(mem_alloc(key.len + 1), key.len);
    copy_sparkplug(&w, str_of(plain, key.len), STR("___"), STR("."));
    mem_free(plain);
    return writer_text(&w);
}

static COLD void shorten_topic(struct str topic, bool sparkplug, struct mqtt_name *out)
{
    struct str whole = mqtt_new_key(topic, sparkplug);

    out->len = (uint8_t)long_key_shorten(whole, out->text).len;
    str_free(whole);
}

void mqtt_topic_to_key(struct str topic, bool sparkplug, struct mqtt_name *out)
{
    struct writer w = writer_of(out->text, sizeof out->text);

    write_key(&w, topic, sparkplug);
    out->len = (uint8_t)writer_len(&w);
    if (UNLIKELY(w.failed))
        shorten_topic(topic, sparkplug, out);
}

/* A stored key may be older than the setting for Sparkplug, so both translations are tried. */
struct str mqtt_long_key(struct str topic, struct str key)
{
    for (unsigned sparkplug = 0; mqtt_key_is_shortened(key) && sparkplug < 2; sparkplug++) {
        struct str whole = mqtt_new_key(topic, sparkplug == 1);

        if (long_key_has_short_form(whole, key))
            return whole;
        str_free(whole);
    }
    return str_of(NULL, 0);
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
        struct writer w = writer_of(out->text, sizeof out->text);
        copy_sparkplug(&w, mqtt_name_str(&plain), STR("___"), STR("."));
        out->len = (uint8_t)writer_len(&w);
    }
    return is_plain || mqtt_is_text(mqtt_name_str(out));
}

/* ---- dots and slashes ---- */

/* Returns the place from which on dots separate levels. */
static size_t skip_sparkplug(struct str name, bool sparkplug)
{
    size_t dot = sparkplug ? find_sparkplug(name, STR(".")) : 0;

    return dot > 0 ? dot + 1 : 0;
}

uint32_t mqtt_topic_dots(struct str topic, bool sparkplug)
{
    uint32_t dots = 0;
    uint32_t bit = 1;

    for (size_t i = skip_sparkplug(topic, sparkplug); i < topic.len; i++) {
        if (topic.data[i] == '.')
            dots |= bit;
        if (topic.data[i] == '.' || topic.data[i] == '/')
            bit <<= 1;
    }
    return dots;
}

uint32_t mqtt_key_slashes(struct str key, uint32_t dots)
{
    uint32_t slashes = 0;
    uint32_t bit = 1;

    for (struct str rest = key; rest.data; bit <<= 1) {
        struct str level = mqtt_key_next_level(&rest);
        uint32_t next = rest.data ? bit : 0;

        if (str_equals(level, STR("#")) && rest.data)
            slashes = UINT32_MAX; /* The further levels have no fixed places. */
        else if (str_equals(level, STR("#")) || str_equals(level, STR("*")))
            slashes |= bit >> 1 | next;
        else
            slashes |= next & ~dots;
    }
    return slashes;
}

uint32_t mqtt_filter_slashes(struct str filter, bool sparkplug)
{
    struct str key = mqtt_new_key(filter, sparkplug);
    uint32_t dots = mqtt_topic_dots(filter, sparkplug);
    uint32_t slashes = mqtt_key_slashes(key, dots);

    str_free(key);
    return (slashes & dots) != 0 ? UINT32_MAX : slashes;
}

struct str mqtt_new_topic_with_slashes(struct str topic, bool sparkplug)
{
    size_t first = skip_sparkplug(topic, sparkplug);
    char *text = mem_alloc(topic.len + 1);

    for (size_t i = 0; i < topic.len; i++)
        text[i] = i >= first && topic.data[i] == '.' ? '/' : topic.data[i];
    return str_of(text, topic.len);
}

/* ---- matching ---- */

/* A valid filter needs one step per level. One with levels behind a '#' could need their square, so it gives up. */
#define MATCH_STEPS_MAX (2U * UINT16_MAX)

struct str mqtt_key_next_level(struct str *rest)
{
    size_t len = rest->len;
    struct str level = text_cut(rest, '.');

    if (level.len == len)
        *rest = str_of(NULL, 0);
    return level;
}

bool mqtt_key_is_irregular(struct str pattern)
{
    size_t levels = 1;

    for (size_t i = 0; i < pattern.len; i++)
        levels += pattern.data[i] == '.';
    return levels > SHORT_KEY_WORDS_MAX || str_starts_with(pattern, STR("#.")) ||
           memmem(pattern.data, pattern.len, ".#.", 3);
}

/* After a mismatch the last '#' takes one more level, and matching starts again behind it. */
bool mqtt_key_matches(struct str pattern, struct str key)
{
    struct str behind_hash = {0};
    struct str not_taken = {0};

    if (mqtt_is_system(key) && !mqtt_is_system(pattern))
        return false;
    for (uint32_t steps = 0; (pattern.data || key.data) && steps < MATCH_STEPS_MAX; steps++) {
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
    return !pattern.data && !key.data;
}
