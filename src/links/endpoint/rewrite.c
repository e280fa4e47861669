/* SPDX-License-Identifier: Apache-2.0 */
/* New properties are written to a buffer that is kept, so a message costs no allocation. */
#include "links/endpoint/rewrite.h"

#include "base/bug.h"
#include "base/mem.h"

#define PROPERTY(field, flag)                                                                      \
    {                                                                                              \
#field, CONTENT_HAS_##flag, offsetof(struct content_props, field)                          \
    }

static const struct property {
    const char *name;
    uint16_t flag;
    size_t field;
} all_properties[] = {
    PROPERTY(content_type, CONTENT_TYPE),
    PROPERTY(content_encoding, CONTENT_ENCODING),
    PROPERTY(headers, HEADERS),
    PROPERTY(delivery_mode, DELIVERY_MODE),
    PROPERTY(priority, PRIORITY),
    PROPERTY(correlation_id, CORRELATION_ID),
    PROPERTY(reply_to, REPLY_TO),
    PROPERTY(expiration, EXPIRATION),
    PROPERTY(message_id, MESSAGE_ID),
    PROPERTY(timestamp, TIMESTAMP),
    PROPERTY(type, TYPE),
    PROPERTY(user_id, USER_ID),
    PROPERTY(app_id, APP_ID),
    PROPERTY(cluster_id, CLUSTER_ID),
};

static bool set_field(void *field, uint16_t flag, const struct table_value *value)
{
    bool is_number = table_tag_is_integer(value->tag) && value->integer >= 0;

    switch (flag) {
    case CONTENT_HAS_DELIVERY_MODE:
    case CONTENT_HAS_PRIORITY:
        *(uint8_t *)field = (uint8_t)value->integer;
        return is_number && value->integer <= UINT8_MAX;
    case CONTENT_HAS_TIMESTAMP:
        *(uint64_t *)field = (uint64_t)value->integer;
        return is_number;
    default:
        *(struct str *)field = value->bytes;
        return flag == CONTENT_HAS_HEADERS ? value->tag == 'F'
                                           : value->tag == 'S' && value->bytes.len <= UINT8_MAX;
    }
}

bool rewrite_set_property(struct content_props *props, struct str name,
                          const struct table_value *value)
{
    for (size_t i = 0; i < ARRAY_LEN(all_properties); i++) {
        const struct property *property = &all_properties[i];
        if (str_equals(name, str_from_c(property->name))) {
            props->flags |= property->flag;
            props->origin = STR(""); /* it would still say the old value */
            return set_field((char *)props + property->field, property->flag, value);
        }
    }
    return false;
}

void rewrite_prepend(struct writer *w, struct str old, struct str name, struct str entry)
{
    size_t mark = table_begin_nested(w, name, 'A');
    struct table_value earlier;

    array_put(w, &(struct table_value){.tag = 'F', .bytes = entry});
    if (table_find(old, name, &earlier) && earlier.tag == 'A')
        writer_str(w, earlier.bytes);
    table_end(w, mark);
}

void rewrite_keep_others(struct writer *w, struct str old)
{
    struct str written = writer_text(w);
    struct table_value value;
    struct table_value newer;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, old);
    while (table_next(&iter, &name, &value))
        if (!table_find(written, name, &newer))
            table_put(w, name, &value);
}

bool rewrite_begin(struct rewrite *rewrite, struct str properties, size_t more_bytes)
{
    if (properties.len + more_bytes > rewrite->half_bytes) {
        rewrite->half_bytes = properties.len + more_bytes;
        rewrite->buffer = mem_resize(rewrite->buffer, 2 * rewrite->half_bytes);
    }
    rewrite->headers = writer_of(rewrite->buffer, rewrite->half_bytes);
    return content_props_parse(properties, &rewrite->props) == 0;
}

bool rewrite_remove_headers(struct rewrite *rewrite, struct str names)
{
    struct str written = writer_text(&rewrite->headers);
    struct table_value value;
    struct table_value newer;
    struct table_iter iter;
    struct str name;
    bool has_any = false;

    table_iter_init(&iter, rewrite->props.headers);
    while (table_next(&iter, &name, &value)) {
        if (str_has_word(names, name))
            has_any = true;
        else if (!table_find(written, name, &newer))
            table_put(&rewrite->headers, name, &value);
    }
    if (!has_any)
        return false;
    rewrite->props.headers = STR("");
    rewrite->props.flags &= (uint16_t)~CONTENT_HAS_HEADERS;
    return true;
}

struct str rewrite_finish(struct rewrite *rewrite)
{
    struct writer w = writer_of(rewrite->buffer + rewrite->half_bytes, rewrite->half_bytes);

    if (writer_len(&rewrite->headers) > 0) {
        rewrite_keep_others(&rewrite->headers, rewrite->props.headers);
        rewrite->props.headers = writer_text(&rewrite->headers);
        rewrite->props.flags |= CONTENT_HAS_HEADERS;
    }
    content_props_write(&w, &rewrite->props);
    BUG_ON(w.failed || rewrite->headers.failed, "properties outgrew %zu bytes",
           rewrite->half_bytes);
    return writer_text(&w);
}

void rewrite_fini(struct rewrite *rewrite)
{
    mem_free(rewrite->buffer);
}
