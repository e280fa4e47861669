/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and removes private annotations. */
#include "core/amqp10/private.h"

#include "base/text.h"
#include "core/amqp10/codes.h"
#include "core/amqp10/convert_internal.h"
#include "core/mqtt_names.h"

/* These are the encodings that the broker writes. */
#define HEADER_START STR("\x00\x53\x70\xC0")
#define ANNOTATIONS_START STR("\x00\x53\x72")
#define FIRST_KEY STR("\xA3\x0Ax-exchange")
/* The keys and values of the exchange and the routing key. */
#define USUAL_ITEMS 4U

/* Earlier releases stored MQTT's private headers as annotations. */
bool amqp10_is_private_annotation(struct str name, bool is_text)
{
    return !is_text && (mqtt_names_private_header(name) || str_equals(name, ANNOTATION_EXACT));
}

/* Returns the number of keys and values, or 0 if `bytes` do not begin with annotations that the broker has written. */
static uint32_t count_our_items(struct str bytes)
{
    if (!str_starts_with(bytes, ANNOTATIONS_START))
        return 0;
    struct cursor in = cursor_of_str(bytes);
    (void)cursor_bytes(&in, ANNOTATIONS_START.len);
    uint8_t code = cursor_u8(&in);
    if (code != CODE_MAP8 && code != CODE_MAP32)
        return 0;
    (void)cursor_bytes(&in, code == CODE_MAP8 ? sizeof(uint8_t) : sizeof(uint32_t));
    uint32_t count = code == CODE_MAP8 ? cursor_u8(&in) : cursor_u32(&in);
    return str_equals(cursor_str(&in, FIRST_KEY.len), FIRST_KEY) ? count : 0;
}

bool amqp10_annotations_are_ours(struct str section)
{
    return count_our_items(section) >= USUAL_ITEMS;
}

static struct str skip_header(struct str encoded)
{
    struct cursor in = cursor_of_str(encoded);

    if (!str_starts_with(encoded, HEADER_START))
        return encoded;
    (void)cursor_bytes(&in, HEADER_START.len);
    (void)cursor_shortstr(&in);
    return cursor_str(&in, cursor_left(&in));
}

struct str amqp10_find_private_annotations(struct str encoded)
{
    struct str rest = skip_header(encoded);

    if (count_our_items(rest) <= USUAL_ITEMS)
        return STR("");
    struct amqp10_value map = amqp10_decode(rest);
    struct amqp10_items items = amqp10_items_of(&map);
    struct amqp10_value key;
    struct amqp10_value value;
    while (amqp10_next_pair(&items, &key, &value))
        if (amqp10_is_private_annotation(amqp10_text(&key), amqp10_is_text(&value)))
            return map.encoded;
    return STR("");
}

void amqp10_write_public(struct writer *w, struct str encoded)
{
    struct str section = amqp10_find_private_annotations(encoded);

    if (section.len == 0) {
        writer_str(w, encoded);
        return;
    }
    size_t before_bytes = (size_t)(section.data - encoded.data);
    struct amqp10_value value = amqp10_decode(section);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;
    uint32_t count = 0;

    writer_bytes(w, encoded.data, before_bytes + ANNOTATIONS_START.len);
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    while (amqp10_next_pair(&items, &key, &value)) {
        if (amqp10_is_private_annotation(amqp10_text(&key), amqp10_is_text(&value)))
            continue;
        writer_str(w, key.encoded);
        writer_str(w, value.encoded);
        count += 2;
    }
    amqp10_end(w, mark, count);
    writer_bytes(w, section.data + section.len, encoded.len - before_bytes - section.len);
}
