/* SPDX-License-Identifier: Apache-2.0 */
/* Parsing addresses. Only version 2 is percent-encoded; version 1 knows just %2F. */
#include "proto/amqp10/address.h"

#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "core/long_key.h"

static bool has_slash(struct str text)
{
    return text.len > 0 && memchr(text.data, '/', text.len);
}

static bool decode_v2(struct str text, struct writer w, struct str *out)
{
    *out = percent_decode(&w, text);
    return !w.failed && !has_slash(text) && str_is_utf8(*out);
}

bool amqp10_address_decode_name(struct str text, char buffer[UINT8_MAX], struct str *out)
{
    return decode_v2(text, writer_of(buffer, UINT8_MAX), out);
}

static bool decode_v1(struct str text, struct writer w, struct str *out)
{
    while (text.len > 0) {
        writer_str(&w, text_cut(&text, '%'));
        if (text.data[-1] == '%')
            writer_u8(&w, text_skip(&text, STR("2F")) ? '/' : '%');
    }
    *out = writer_text(&w);
    return !w.failed && str_is_utf8(*out);
}

static bool decode(const struct amqp10_address *address, struct str text, struct writer w,
                   struct str *out)
{
    return address->is_v1 ? decode_v1(text, w, out) : decode_v2(text, w, out);
}

struct str amqp10_address_long_key(const struct amqp10_address *address, struct str text)
{
    size_t len = address->long_key_bytes;
    struct str key;
    void *room;

    if (len == 0)
        return str_of(NULL, 0);
    room = mem_alloc(len);
    if (decode(address, str_of(text.data + text.len - len, len), writer_of(room, len), &key))
        return str_of(room, key.len);
    mem_free(room);
    return str_of(NULL, 0);
}

static bool parse_key(struct str text, struct amqp10_address *out)
{
    struct str whole;

    if (decode(out, text, writer_of(out->names[1], UINT8_MAX), &out->key))
        return true;
    if (out->exchange.len == 0) /* The key is the name of a queue. */
        return false;
    out->long_key_bytes = text.len;
    whole = amqp10_address_long_key(out, text);
    if (!whole.data)
        return false;
    out->key = long_key_shorten(whole, out->names[1]);
    str_free(whole);
    return true;
}

static bool parse_v1(struct str text, struct amqp10_address *out)
{
    out->is_v1 = true;
    if (text_skip(&text, STR("/exchange/"))) {
        if (!decode_v1(text_cut(&text, '/'), writer_of(out->names[0], UINT8_MAX), &out->exchange))
            return false;
        out->has_subject = text.len == 0;
    } else if (text_skip(&text, STR("/topic/"))) {
        out->has_subject = text.len == 0;
        out->exchange = STR("amq.topic");
    } else if (str_equals(text, STR("/queue"))) {
        out->has_subject = true;
        return true;
    } else {
        out->is_queue = true;
        out->declares = !text_skip(&text, STR("/amq/queue/"));
        if (out->declares)
            text_skip(&text, STR("/queue/"));
        if (text.len == 0 || text.data[0] == '/')
            return false;
    }
    return parse_key(text, out);
}

bool amqp10_address_parse(struct str text, struct amqp10_address *out)
{
    memset(out, 0, offsetof(struct amqp10_address, names));
    if (text_skip(&text, STR("/queues/"))) {
        out->is_queue = true;
        return text.len > 0 && amqp10_address_decode_name(text, out->names[1], &out->key);
    }
    if (!text_skip(&text, STR("/exchanges/")))
        return parse_v1(text, out);
    return amqp10_address_decode_name(text_cut(&text, '/'), out->names[0], &out->exchange) &&
           out->exchange.len > 0 && !str_equals(out->exchange, STR("amq.default")) &&
           parse_key(text, out);
}
