/* SPDX-License-Identifier: Apache-2.0 */
#include "admin/json/json_text.h"

#include "admin/json/json_meter.h"
#include "base/array.h"

#include <stdarg.h>
#include <stdio.h>

#define ROOM 4096U

static void reserve(struct json_text *text, size_t bytes)
{
    ARRAY_RESERVE(text->text, text->capacity, text->len + bytes, 0);
}

void json_text_print(struct json_text *text, const char *format, ...)
{
    va_list args;

    reserve(text, ROOM);
    va_start(args, format);
    text->len += (size_t)vsnprintf(text->text + text->len, ROOM, format, args);
    va_end(args);
}

void json_text_add(struct json_text *text, const json_t *value)
{
    size_t room;
    size_t len;

    if (json_meter_is_spent())
        return;
    reserve(text, ROOM);
    room = text->capacity - text->len;
    len = json_dumpb(value, text->text + text->len, room, JSON_ANSWER_FLAGS | JSON_ENCODE_ANY);
    if (!json_meter_add(len))
        return;
    if (len > room) { /* that is what it needs */
        reserve(text, len);
        len = json_dumpb(value, text->text + text->len, len, JSON_ANSWER_FLAGS | JSON_ENCODE_ANY);
    }
    text->len += len;
}

char *json_text_end(struct json_text *text)
{
    reserve(text, 1);
    text->text[text->len] = '\0';
    return text->text;
}
