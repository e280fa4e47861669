/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the mark of a message. */
#include "core/story.h"
#include "base/mem.h"
#include "core/content.h"
#include "core/table.h"

static bool is_id(const char *text, size_t len)
{
    bool is_zero = true;

    for (size_t i = 0; i < len; i++) {
        if (text[i] == 0 || !strchr("0123456789abcdef", text[i]))
            return false;
        is_zero &= text[i] == '0';
    }
    return !is_zero;
}

bool is_mark(struct str text)
{
    return text.len == MARK_LEN && is_id(text.data, TRACE_ID_LEN) &&
           text.data[TRACE_ID_LEN] == '-' && is_id(text.data + TRACE_ID_LEN + 1, SPAN_ID_LEN);
}

/* Texts and whole numbers, as many as fit. */
static void put_headers(struct writer *w, struct str headers)
{
    size_t begin = table_begin_nested(w, STR("headers"), 'F');
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value)) {
        struct writer before = *w;
        if ((value.tag == 'S' || table_tag_is_integer(value.tag)) &&
            !str_equals(name, STR(MARK_HEADER)))
            table_put(w, name, &value);
        if (w->failed)
            *w = before;
    }
    table_end(w, begin);
}

struct story *story_of(const struct message *message)
{
    uint8_t table[STORY_BYTES_MAX];
    struct writer w = writer_of(table, sizeof table);
    struct content_props props;
    struct story *story;
    struct str mark;

    if ((message->flags & MESSAGE_OUT) ||
        content_props_parse(message_properties(message), &props) != 0 ||
        !table_find_longstr(props.headers, STR(MARK_HEADER), &mark) || !is_mark(mark))
        return NULL;
    table_put_longstr(&w, STR("trace_id"), str_of(mark.data, TRACE_ID_LEN));
    table_put_longstr(&w, STR("span_id"), str_of(mark.data + TRACE_ID_LEN + 1, SPAN_ID_LEN));
    if (props.flags & CONTENT_HAS_MESSAGE_ID)
        table_put_longstr(&w, STR("message_id"), props.message_id);
    if (props.flags & CONTENT_HAS_CORRELATION_ID)
        table_put_longstr(&w, STR("correlation_id"), props.correlation_id);
    put_headers(&w, props.headers);
    story = mem_alloc(sizeof *story + writer_len(&w));
    story->len = writer_len(&w);
    memcpy(story->table, table, story->len);
    return story;
}
