/* SPDX-License-Identifier: Apache-2.0 */
/* Frames to the client; over WebSocket each is one message. */
#include "proto/stomp/conn.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/exchange/interceptors.h"
#include "core/image.h"
#include "core/long_key.h"
#include "io/websocket.h"
#include "proto/stomp/mapping.h"

/* The fixed headers of a MESSAGE with the longest names, escaped, take 3.4 KiB. */
#define HEAD_SPARE 4096U
static_assert(STOMP_HEADER_GROWTH >= 3,
              "a long key is among the properties, and is percent-encoded");

static bool prefers_text(const struct stomp_conn *conn)
{
    return conn->is_web && strcmp(conn->settings->websocket_frames, "text") == 0;
}

void stomp_begin_frame(struct stomp_output *out, struct str command, size_t bytes)
{
    bytes += HEAD_SPARE;
    out->head = writer_of(bytes <= sizeof out->room ? out->room : mem_alloc(bytes), bytes);
    writer_str(&out->head, command);
    writer_u8(&out->head, '\n');
}

/* Returns whether the frame can still be a text message. A browser closes the connection when one is not UTF-8. */
static bool send_head(struct stomp_conn *conn, struct stomp_output *out, size_t body_bytes)
{
    struct writer *w = &out->head;
    bool is_text;

    if (body_bytes > 0)
        stomp_put_number(w, STR("content-length"), body_bytes);
    writer_u8(w, '\n');
    BUG_ON(w->failed, "the head of a frame outgrew %zu bytes", (size_t)(w->end - w->start));
    stream_write(&conn->client.stream, w->start, writer_len(w));
    is_text = prefers_text(conn) && str_is_utf8(str_of(w->start, writer_len(w)));
    if (w->start != out->room)
        mem_free(w->start);
    return is_text;
}

static void send_end(struct stomp_conn *conn, bool is_text)
{
    stream_write(&conn->client.stream, "\0\n", conn->settings->has_trailing_newline ? 2 : 1);
    websocket_end_message(&conn->client.stream, is_text);
}

void stomp_send_frame(struct stomp_conn *conn, struct stomp_output *out, struct str body)
{
    bool is_text = send_head(conn, out, body.len);

    stream_write(&conn->client.stream, body.data, body.len);
    send_end(conn, is_text && str_is_utf8(body));
}

void stomp_send_heartbeat(struct client *client)
{
    stream_write(&client->stream, "\n", 1);
    websocket_end_message(&client->stream, prefers_text(STOMP_OF(client, client)));
}

/* ---- MESSAGE ---- */

static bool is_continuation(char byte)
{
    return ((uint8_t)byte & 0xC0) == 0x80;
}

/* A character may be split over parts, so the last one of each part is checked with what follows. */
static bool is_body_utf8(const struct message *message)
{
    struct body_reader reader = {.message = message};
    uint8_t character[4];
    struct writer last = writer_of(character, sizeof character);
    struct str part;

    while (body_next(&reader, &part)) {
        size_t start = 0;
        size_t end = part.len;
        while (start < end && is_continuation(part.data[start]))
            writer_u8(&last, (uint8_t)part.data[start++]);
        if (start == end)
            continue;
        while (is_continuation(part.data[--end]))
            continue;
        if (last.failed || !str_is_utf8(str_of(character, writer_len(&last))) ||
            !str_is_utf8(str_of(part.data + start, end - start)))
            return false;
        last = writer_of(character, sizeof character);
        writer_bytes(&last, part.data + end, part.len - end);
    }
    return !last.failed && str_is_utf8(str_of(character, writer_len(&last)));
}

struct str stomp_subscription_id(const struct subscription *subscription)
{
    struct str tag = subscription->tag;

    return text_skip(&tag, STR("T_")) || str_starts_with(tag, STR(STOMP_TEMP_QUEUE))
               ? tag
               : str_of(NULL, 0);
}

/* ack.c reads this. */
static void put_delivery_id(struct writer *w, struct str start,
                            const struct subscription *subscription, uint64_t tag)
{
    writer_str(w, start);
    stomp_put_escaped(w, subscription->tag);
    writer_str(w, STR("@@"));
    writer_str(w, STOMP_OF(subscription->session, session)->session_id);
    writer_str(w, STR("@@"));
    stomp_put_decimal(w, tag);
    writer_u8(w, '\n');
}

static void put_delivery(struct writer *w, const struct subscription *subscription,
                         const struct message *message, struct str key, uint64_t tag)
{
    const struct stomp_conn *conn = STOMP_OF(subscription->session, session);
    struct str id = stomp_subscription_id(subscription);

    if (id.data)
        stomp_put_header(w, STR("subscription"), id);
    writer_str(w, STR("destination:"));
    stomp_destination_put(w, message_exchange(message), key,
                          str_from_c(conn->settings->topic_exchange));
    put_delivery_id(w, STR("\nmessage-id:"), subscription, tag);
    writer_str(w, message->flags & MESSAGE_REDELIVERED ? STR("redelivered:true\n")
                                                       : STR("redelivered:false\n"));
    if (conn->version == STOMP_1_2 && !subscription->no_ack)
        put_delivery_id(w, STR("ack:"), subscription, tag);
}

static void send_delivery(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct stomp_conn *conn = STOMP_OF(subscription->session, session);
    struct str properties = message_properties(message);
    struct content_props props;
    struct stomp_output out;
    struct str key;
    bool is_text;

    BUG_ON(content_props_parse(properties, &props) != 0, "a queued message has broken properties");
    key = long_key_whole(message_routing_key(message), props.hidden);
    stomp_begin_frame(&out, STR("MESSAGE"), properties.len * STOMP_HEADER_GROWTH);
    put_delivery(&out.head, subscription, message, key, tag);
    stomp_put_properties(&out.head, &props);
    is_text = send_head(conn, &out, message->body_bytes) && is_body_utf8(message);
    client_write_body(&conn->client, message);
    send_end(conn, is_text);
    stomp_note_delivery(subscription, tag);
    flow_note_output(&conn->client.flow, &conn->client.stream);
}

void stomp_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    if (interceptors_stamp_deliveries(subscription->session->broker))
        interceptors_deliver(subscription, message, tag, send_delivery);
    else
        send_delivery(subscription, message, tag);
}
