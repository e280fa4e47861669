/* SPDX-License-Identifier: Apache-2.0 */
/* Joins data sections, and divides the body again. */
#include "core/amqp10/data_sections.h"

#include "base/mem.h"
#include "core/amqp10/convert_internal.h"

/* The layout is stored with the properties, so a body of more sections stays encoded. */
#define SECTIONS_MAX 4096U
/* A descriptor and a length. */
#define JOINED_PREFIX_MAX 8U
/* The two lengths in an item of the layout. */
#define ITEM_FIXED_BYTES 5U

/* Returns 0 unless the encoded body consists of data sections. */
static size_t count_sections(struct str body, size_t *content_bytes)
{
    struct cursor in = cursor_of_str(body);
    struct amqp10_value section;
    size_t count = 0;

    while (amqp10_read(&in, &section)) {
        if (!amqp10_is_described_as(&section, AMQP10_DATA, STR("amqp:data:binary")) ||
            section.encoded.len - section.bytes.len > UINT8_MAX)
            return 0;
        *content_bytes += section.bytes.len;
        count++;
    }
    return count;
}

static void put_joined_prefix(struct writer *w, size_t content_bytes)
{
    amqp10_put_descriptor(w, AMQP10_DATA);
    amqp10_put_length(w, AMQP10_BINARY, content_bytes);
}

/* Returns what `w` has written, and lets it begin anew behind that. */
static struct str take_written(struct writer *w)
{
    struct str written = writer_text(w);

    w->start = w->pos;
    return written;
}

void *amqp10_join_data(struct amqp10_sections *sections)
{
    size_t content_bytes = 0;
    size_t count = sections->is_body_encoded ? count_sections(sections->body, &content_bytes) : 0;

    if (count == 0 || count > SECTIONS_MAX)
        return NULL;
    size_t room = sections->annotations.len + 1 + count * ITEM_FIXED_BYTES +
                  sections->before_body.len + JOINED_PREFIX_MAX + sections->body.len;
    uint8_t *memory = mem_alloc(room);
    struct writer body = writer_of(memory, content_bytes);
    struct writer w = writer_of(body.end, room - content_bytes);
    struct cursor in = cursor_of_str(sections->body);
    struct amqp10_value section;

    writer_str(&w, sections->annotations);
    if (sections->annotations.len == 0)
        amqp10_put_null(&w);
    while (amqp10_read(&in, &section)) {
        writer_shortstr(&w, str_of(section.encoded.data, section.encoded.len - section.bytes.len));
        writer_u32(&w, (uint32_t)section.bytes.len);
        writer_str(&body, section.bytes);
    }
    sections->annotations = take_written(&w);
    writer_str(&w, sections->before_body);
    put_joined_prefix(&w, content_bytes);
    sections->before_body = take_written(&w);
    sections->body = writer_text(&body);
    sections->is_body_encoded = false;
    sections->is_joined = true;
    return memory;
}

struct str amqp10_layout_behind(struct str annotations)
{
    size_t len = amqp10_decode(annotations).encoded.len;

    return len > 0 ? str_of(annotations.data + len, annotations.len - len) : STR("");
}

struct str amqp10_layout_of(struct str properties)
{
    struct content_props props;

    if (content_props_parse(properties, &props) != 0 || props.origin.len == 0)
        return STR("");
    return amqp10_layout_behind(origin_read(props.origin).annotations);
}

/* Returns the size of all sections, or 0 if the layout does not describe a body of this size. */
static size_t measure(struct str layout, size_t body_bytes)
{
    struct cursor in = cursor_of_str(layout);
    size_t prefix_bytes = 0;
    uint64_t content_bytes = 0;

    while (cursor_left(&in) > 0 && !in.failed) {
        prefix_bytes += cursor_shortstr(&in).len;
        content_bytes += cursor_u32(&in);
    }
    return !in.failed && content_bytes == body_bytes ? prefix_bytes + body_bytes : 0;
}

/* The body moves to the end of its new place first, so each section is written over bytes that were read already. */
void amqp10_split_data(struct writer *w, struct str layout, size_t body_bytes)
{
    uint8_t prefix_bytes[JOINED_PREFIX_MAX];
    struct writer joined_prefix = writer_of(prefix_bytes, sizeof prefix_bytes);
    size_t split_bytes = measure(layout, body_bytes);

    if (w->failed || split_bytes == 0)
        return;
    put_joined_prefix(&joined_prefix, body_bytes);
    const uint8_t *from = w->pos - body_bytes;
    w->pos -= writer_len(&joined_prefix) + body_bytes;
    uint8_t *to = writer_reserve(w, split_bytes);
    if (!to)
        return;
    from = memmove(w->pos - body_bytes, from, body_bytes);
    struct writer sections = writer_of(to, split_bytes);
    for (struct cursor in = cursor_of_str(layout); cursor_left(&in) > 0;) {
        writer_str(&sections, cursor_shortstr(&in));
        uint32_t size = cursor_u32(&in);
        memmove(sections.pos, from, size);
        sections.pos += size;
        from += size;
    }
}
