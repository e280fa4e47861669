/* SPDX-License-Identifier: Apache-2.0 */
/* A filter is one condition: who needs more has a program. */
#include "admin/request/message_filter.h"

#include "core/content.h"
#include "core/table.h"

#include <stdio.h>
#include <string.h>

static struct str rest_of(struct str text, struct str prefix)
{
    return str_of(text.data + prefix.len, text.len - prefix.len);
}

struct message_filter message_filter_read(struct str text)
{
    static const struct str key = {"routing_key=", 12};
    static const struct str header = {"header.", 7};
    static const struct str body = {"body=", 5};
    static const struct str reason = {"death_reason=", 13};
    struct message_filter filter = {.kind = FILTER_ANYWHERE, .text = text};
    const char *equals;

    if (text.len == 0) {
        filter.kind = FILTER_NOTHING;
    } else if (str_starts_with(text, key)) {
        filter = (struct message_filter){.kind = FILTER_KEY, .text = rest_of(text, key)};
    } else if (str_starts_with(text, body)) {
        filter = (struct message_filter){.kind = FILTER_BODY, .text = rest_of(text, body)};
    } else if (str_starts_with(text, reason)) {
        filter = (struct message_filter){.kind = FILTER_REASON, .text = rest_of(text, reason)};
    } else if (str_starts_with(text, header) && (equals = memchr(text.data, '=', text.len))) {
        size_t len = (size_t)(equals - text.data);
        filter.kind = FILTER_HEADER;
        filter.name = str_of(text.data + header.len, len - header.len);
        filter.text = str_of(equals + 1, text.len - len - 1);
    }
    return filter;
}

bool message_filter_reads_bodies(const struct message_filter *filter)
{
    return filter->kind == FILTER_ANYWHERE || filter->kind == FILTER_BODY;
}

static bool has_text(struct str bytes, struct str text)
{
    return text.len == 0 ||
           (bytes.len > 0 && memmem(bytes.data, bytes.len, text.data, text.len) != NULL);
}

static bool has_header(const struct message_copy *copy, struct str name, struct str wanted)
{
    struct content_props props;
    struct table_value value;
    char text[300];
    size_t len;

    if (content_props_parse(copy->properties, &props) != 0 ||
        !table_find(props.headers, name, &value))
        return false;
    if (value.tag == 'S' || value.tag == 'x')
        return str_equals(value.bytes, wanted);
    len = table_value_text(&value, text, sizeof text);
    return len < sizeof text && str_equals(str_of(text, len), wanted);
}

/* A long reason is cut, so that it fits into the address of a request as a filter. */
bool dead_letter_reason(const struct message_copy *copy, struct str *reason)
{
    struct content_props props;
    struct str attached;

    if (content_props_parse(copy->properties, &props) != 0 ||
        !table_find_longstr(props.headers, STR("x-last-death-reason"), reason))
        return false;
    if (table_find_longstr(props.headers, STR("x-reason"), &attached) && attached.len > 0)
        *reason = attached;
    *reason = str_cut_utf8(*reason, UINT8_MAX);
    return true;
}

bool message_filter_takes(const struct message_filter *filter, const struct message_copy *copy)
{
    struct str reason;

    switch (filter->kind) {
    case FILTER_REASON:
        return dead_letter_reason(copy, &reason) && str_equals(reason, filter->text);
    case FILTER_KEY:
        return str_equals(copy->routing_key, filter->text);
    case FILTER_HEADER:
        return has_header(copy, filter->name, filter->text);
    case FILTER_BODY:
        return has_text(copy->body, filter->text);
    case FILTER_ANYWHERE:
        return has_text(copy->routing_key, filter->text) ||
               has_text(copy->properties, filter->text) || has_text(copy->body, filter->text);
    default:
        return true;
    }
}

/* ---- places ---- */

void place_text(struct queue_place place, char text[PLACE_TEXT_MAX])
{
    if (place.lane == 0)
        snprintf(text, PLACE_TEXT_MAX, "%llu", (unsigned long long)place.position);
    else
        snprintf(text, PLACE_TEXT_MAX, "%u.%llu", place.lane, (unsigned long long)place.position);
}

/* False: there is none, or it is too large. Moves `text` behind it. */
static bool read_number(struct str *text, uint64_t max, uint64_t *out)
{
    size_t i = 0;

    for (*out = 0; i < text->len && text->data[i] >= '0' && text->data[i] <= '9'; i++) {
        *out = *out * 10 + (uint64_t)(text->data[i] - '0');
        if (*out > max)
            return false;
    }
    *text = str_of(text->data + i, text->len - i);
    return i > 0;
}

bool place_read(struct str text, struct queue_place *out)
{
    uint64_t number;

    *out = (struct queue_place){0};
    if (!read_number(&text, LANE_REST, &number))
        return false;
    if (text.len > 0 && *text.data == '.') {
        text = str_of(text.data + 1, text.len - 1);
        if (number > UINT8_MAX || !read_number(&text, LANE_REST, &out->position))
            return false;
        out->lane = (uint32_t)number;
    } else {
        out->position = number;
    }
    return text.len == 0;
}
