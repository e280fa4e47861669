/* SPDX-License-Identifier: Apache-2.0 */
/* Of all percent escapes only %2F is one, as in RabbitMQ: a queue may be called 100%25. */
#include "proto/stomp/destination.h"

#include "base/bug.h"
#include "base/text.h"
#include "core/long_key.h"

#include <openssl/evp.h>

static const struct {
    struct str prefix;
    enum stomp_destination_kind kind;
    const char *type;
} types[] = {
    {STR("/queue"), STOMP_TO_QUEUE, "queue"},
    {STR("/topic"), STOMP_TO_TOPIC, "topic"},
    {STR("/exchange"), STOMP_TO_EXCHANGE, "exchange"},
    {STR("/amq/queue"), STOMP_TO_EXISTING_QUEUE, "amqqueue"},
    {STR("/temp-queue"), STOMP_TO_TEMP_QUEUE, "temp_queue"},
};

static bool decode_name(struct str text, uint8_t *buffer, size_t room, struct str *out)
{
    struct writer w = writer_of(buffer, room);

    while (text.len > 0 && text.data[0] != '/') {
        bool is_slash = str_starts_with(text, STR("%2F"));
        size_t used = is_slash ? 3 : 1;
        writer_u8(&w, is_slash ? '/' : (uint8_t)text.data[0]);
        text = str_of(text.data + used, text.len - used);
    }
    *out = str_of(buffer, writer_len(&w));
    return text.len == 0 && !w.failed && str_is_utf8(*out);
}

static bool decode_key(struct str text, struct stomp_destination *out)
{
    if (!decode_name(text, out->decoded_key, sizeof out->decoded_key, &out->key))
        return false;
    if (LIKELY(out->key.len <= STOMP_NAME_MAX))
        return true;
    out->long_key = out->key;
    out->key = long_key_shorten(out->long_key, (char *)out->decoded[0]);
    return out->exchange.len > 0; /* Otherwise it is the name of a queue. */
}

static bool parse_path(struct str path, struct stomp_destination *out)
{
    if (out->kind != STOMP_TO_EXCHANGE)
        return path.len > 0 && decode_key(path, out);
    return decode_name(text_cut(&path, '/'), out->decoded[1], STOMP_NAME_MAX, &out->exchange) &&
           out->exchange.len > 0 && decode_key(path, out);
}

bool stomp_destination_parse(struct str text, struct str topic_exchange,
                             struct stomp_destination *out)
{
    out->exchange = out->long_key = STR("");
    out->kind = STOMP_TO_QUEUE;
    out->type = NULL;
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (!text_skip(&text, types[i].prefix))
            continue;
        out->kind = types[i].kind;
        out->type = text.len == 0 || text.data[0] == '/' ? types[i].type : NULL;
        out->path = text;
        if (out->kind == STOMP_TO_TOPIC)
            out->exchange = topic_exchange;
        return text_skip(&text, STR("/")) && parse_path(text, out);
    }
    if (!text_skip(&text, STR(STOMP_REPLY_QUEUE)))
        return parse_path(text, out);
    /* The reply-to of an AMQP message, as it is. */
    out->kind = STOMP_TO_EXISTING_QUEUE;
    out->type = "reply_queue";
    out->path = out->key = text;
    return text.len > 0 && text.len <= STOMP_NAME_MAX && str_is_utf8(text);
}

bool stomp_looks_like_destination(struct str text)
{
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (str_starts_with(text, types[i].prefix))
            return types[i].kind != STOMP_TO_TEMP_QUEUE;
    return str_starts_with(text, STR(STOMP_REPLY_QUEUE));
}

static void put_name(struct writer *w, struct str name)
{
    size_t start = 0;

    writer_u8(w, '/');
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] != '/' && name.data[i] != '%')
            continue;
        stomp_put_escaped(w, str_of(name.data + start, i - start));
        writer_str(w, name.data[i] == '/' ? STR("%2F") : STR("%25"));
        start = i + 1;
    }
    stomp_put_escaped(w, str_of(name.data + start, name.len - start));
}

void stomp_destination_put(struct writer *w, struct str exchange, struct str key,
                           struct str topic_exchange)
{
    if (exchange.len == 0 || str_equals(exchange, topic_exchange)) {
        writer_str(w, exchange.len == 0 ? STR("/queue") : STR("/topic"));
        put_name(w, key);
        return;
    }
    writer_str(w, STR("/exchange"));
    put_name(w, exchange);
    if (key.len > 0)
        put_name(w, key);
}

/* Tags of Erlang's external term format. */
enum { TERM_TUPLE = 104, TERM_NIL = 106, TERM_STRING = 107, TERM_VERSION = 131 };

static void put_term_string(struct writer *w, struct str text)
{
    writer_u8(w, text.len > 0 ? TERM_STRING : TERM_NIL);
    if (text.len > 0)
        writer_u16(w, (uint16_t)text.len);
    writer_str(w, text);
}

/* RabbitMQ 3 uses the MD5 of the term {Key, Id}. With the same name a subscriber finds the queue that was imported from
 * there. */
struct str stomp_durable_queue_name(struct str key, struct str id, char text[GENERATED_NAME_MAX])
{
    uint8_t term[3 + 2 * (3 + STOMP_NAME_MAX)];
    uint8_t digest[EVP_MAX_MD_SIZE];
    struct writer w = writer_of(term, sizeof term);
    int is_done;

    writer_bytes(&w, (uint8_t[]){TERM_VERSION, TERM_TUPLE, 2}, 3);
    put_term_string(&w, key);
    put_term_string(&w, id);
    is_done = EVP_Digest(term, writer_len(&w), digest, NULL, EVP_md5(), NULL);
    BUG_ON(w.failed || !is_done, "no MD5 of %zu and %zu bytes", key.len, id.len);
    return name_of_bits(STR(STOMP_QUEUE_PREFIX), digest, text);
}
