/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes basic properties. */
#include "core/content.h"

#include "base/err.h"
#include "core/table.h"

#define HIDDEN_MARK UINT32_MAX

/* Absent values are written too, instead of clearing `*out` first: gcc clears 200 bytes
 * with `rep stos`, which alone takes 10 ns. */
static inline struct str shortstr_if(struct cursor *in, unsigned present)
{
    return present ? cursor_shortstr(in) : (struct str){NULL, 0};
}

/* Wire order is the order of the flag bits, from the highest down. */
HOT static inline void read_values(struct cursor *in, unsigned flags, struct content_props *out)
{
    out->content_type = shortstr_if(in, flags & CONTENT_HAS_CONTENT_TYPE);
    out->content_encoding = shortstr_if(in, flags & CONTENT_HAS_CONTENT_ENCODING);
    out->headers = flags & CONTENT_HAS_HEADERS ? cursor_longstr(in) : (struct str){NULL, 0};
    out->delivery_mode = flags & CONTENT_HAS_DELIVERY_MODE ? cursor_u8(in) : 0;
    out->priority = flags & CONTENT_HAS_PRIORITY ? cursor_u8(in) : 0;
    out->correlation_id = shortstr_if(in, flags & CONTENT_HAS_CORRELATION_ID);
    out->reply_to = shortstr_if(in, flags & CONTENT_HAS_REPLY_TO);
    out->expiration = shortstr_if(in, flags & CONTENT_HAS_EXPIRATION);
    out->message_id = shortstr_if(in, flags & CONTENT_HAS_MESSAGE_ID);
    out->timestamp = flags & CONTENT_HAS_TIMESTAMP ? cursor_u64(in) : 0;
    out->type = shortstr_if(in, flags & CONTENT_HAS_TYPE);
    out->user_id = shortstr_if(in, flags & CONTENT_HAS_USER_ID);
    out->app_id = shortstr_if(in, flags & CONTENT_HAS_APP_ID);
    out->cluster_id = shortstr_if(in, flags & CONTENT_HAS_CLUSTER_ID);
}

static int read_private_parts(struct cursor in, struct content_props *out)
{
    if (cursor_left(&in) >= sizeof(uint32_t) && load_u32(in.pos) == HIDDEN_MARK) {
        (void)cursor_u32(&in);
        out->hidden = cursor_longstr(&in);
        if (out->hidden.len == 0 || table_validate(out->hidden) != 0)
            return ERR_CORRUPT;
    }
    out->origin = cursor_str(&in, cursor_left(&in));
    return in.failed ? ERR_CORRUPT : 0;
}

HOT int content_props_parse(struct str flags_and_values, struct content_props *out)
{
    struct cursor in = cursor_of_str(flags_and_values);
    uint16_t flags = cursor_u16(&in);

    out->flags = flags & CONTENT_HAS_ALL;
    read_values(&in, out->flags, out);
    out->origin = out->hidden = (struct str){NULL, 0};
    if (!cursor_is_done(&in) && (!(flags & CONTENT_HAS_ORIGIN) || read_private_parts(in, out) != 0))
        return ERR_CORRUPT;
    return out->headers.len ? table_validate(out->headers) : 0;
}

size_t content_origin_len(struct str flags_and_values)
{
    struct cursor in = cursor_of_str(flags_and_values);
    uint16_t flags = cursor_u16(&in);
    struct content_props skipped;

    if (!(flags & CONTENT_HAS_ORIGIN))
        return 0;
    read_values(&in, flags, &skipped);
    return in.failed ? 0 : cursor_left(&in);
}

void content_props_write(struct writer *w, const struct content_props *props)
{
    unsigned flags = props->flags & CONTENT_HAS_ALL;

    writer_u16(w,
               (uint16_t)(content_has_private_parts(props) ? flags | CONTENT_HAS_ORIGIN : flags));
    if (flags & CONTENT_HAS_CONTENT_TYPE)
        writer_shortstr(w, props->content_type);
    if (flags & CONTENT_HAS_CONTENT_ENCODING)
        writer_shortstr(w, props->content_encoding);
    if (flags & CONTENT_HAS_HEADERS)
        writer_longstr(w, props->headers);
    if (flags & CONTENT_HAS_DELIVERY_MODE)
        writer_u8(w, props->delivery_mode);
    if (flags & CONTENT_HAS_PRIORITY)
        writer_u8(w, props->priority);
    if (flags & CONTENT_HAS_CORRELATION_ID)
        writer_shortstr(w, props->correlation_id);
    if (flags & CONTENT_HAS_REPLY_TO)
        writer_shortstr(w, props->reply_to);
    if (flags & CONTENT_HAS_EXPIRATION)
        writer_shortstr(w, props->expiration);
    if (flags & CONTENT_HAS_MESSAGE_ID)
        writer_shortstr(w, props->message_id);
    if (flags & CONTENT_HAS_TIMESTAMP)
        writer_u64(w, props->timestamp);
    if (flags & CONTENT_HAS_TYPE)
        writer_shortstr(w, props->type);
    if (flags & CONTENT_HAS_USER_ID)
        writer_shortstr(w, props->user_id);
    if (flags & CONTENT_HAS_APP_ID)
        writer_shortstr(w, props->app_id);
    if (flags & CONTENT_HAS_CLUSTER_ID)
        writer_shortstr(w, props->cluster_id);
    if (props->hidden.len > 0) {
        writer_u32(w, HIDDEN_MARK);
        writer_longstr(w, props->hidden);
    }
    writer_str(w, props->origin);
}
