/* SPDX-License-Identifier: Apache-2.0 */
/* One request is open at a time, and there are no heartbeats. */
#include "tools/ctl/move/stream_session.h"

#include "base/clock.h"
#include "proto/stream/codec.h"

#include <unistd.h>

#define REQUEST_MAX 1024U
#define CORRELATION_ID 1U
#define SUBSCRIPTION_ID 0U
#define CREDIT 10U
#define POLL_US 20000U

static struct writer begin_frame(uint8_t bytes[REQUEST_MAX], enum rsp_key key)
{
    struct writer w = writer_of(bytes, REQUEST_MAX);

    rsp_put_header(&w, key, 1, 0);
    return w;
}

static struct writer begin_request(uint8_t bytes[REQUEST_MAX], enum rsp_key key)
{
    struct writer w = begin_frame(bytes, key);

    writer_u32(&w, CORRELATION_ID);
    return w;
}

static void send_frame(struct wire *wire, const struct writer *frame)
{
    if (frame->failed)
        wire_fail(wire, "a name is too long");
    store_u32(frame->start, (uint32_t)(writer_len(frame) - RSP_SIZE_BYTES));
    wire_send(wire, writer_text(frame));
}

/* Skips frames with other keys, and returns the fields of the first one with this key. */
static struct cursor read_frame(struct wire *wire, unsigned key)
{
    for (;;) {
        struct cursor size = cursor_of_str(wire_read(wire, RSP_SIZE_BYTES));
        struct cursor fields = cursor_of_str(wire_read(wire, cursor_u32(&size)));
        uint16_t got = cursor_u16(&fields);
        (void)cursor_u16(&fields); /* the version */
        if (got == RSP_CLOSE || got == RSP_METADATA_UPDATE || fields.failed)
            wire_fail(wire, "the broker has ended the session");
        if (got == key || !wire_works(wire))
            return fields;
    }
}

/* Returns the answer from its code on. */
static struct cursor call(struct wire *wire, const struct writer *request)
{
    struct cursor answer;

    send_frame(wire, request);
    answer = read_frame(wire, load_u16(request->start + RSP_SIZE_BYTES) | RSP_RESPONSE);
    (void)cursor_u32(&answer);
    return answer;
}

static void demand(struct wire *wire, const struct writer *request, const char *what)
{
    struct cursor answer = call(wire, request);
    uint16_t code = cursor_u16(&answer);

    if (code != RSP_OK)
        wire_fail(wire, "the stream port refuses %s with code %u", what, code);
}

void stream_session_open(struct wire *wire, const struct move *move, const struct side *side,
                         const char *vhost)
{
    uint8_t bytes[REQUEST_MAX];
    char login[URI_PLAIN_MAX];
    struct writer w = begin_request(bytes, RSP_PEER_PROPERTIES);
    struct cursor tune;

    wire_open(wire, move, side, "stream");
    writer_u32(&w, 1);
    rsp_put_string(&w, STR("connection_name"));
    rsp_put_string(&w, STR("TokkiMQ migration"));
    demand(wire, &w, "the handshake");
    w = begin_request(bytes, RSP_SASL_HANDSHAKE);
    demand(wire, &w, "the handshake");
    w = begin_request(bytes, RSP_SASL_AUTHENTICATE);
    rsp_put_string(&w, STR("PLAIN"));
    writer_longstr(&w, uri_plain_response(&move->address.uri, login));
    demand(wire, &w, "the user of the URI");
    tune = read_frame(wire, RSP_TUNE);
    w = begin_frame(bytes, RSP_TUNE);
    writer_u32(&w, cursor_u32(&tune));
    writer_u32(&w, 0);
    send_frame(wire, &w);
    w = begin_request(bytes, RSP_OPEN);
    rsp_put_string(&w, str_from_c(vhost));
    demand(wire, &w, "the vhost");
}

void stream_session_close(struct wire *wire)
{
    uint8_t bytes[REQUEST_MAX];
    struct writer w = begin_request(bytes, RSP_CLOSE);

    writer_u16(&w, RSP_OK);
    rsp_put_string(&w, STR("done"));
    (void)call(wire, &w);
    wire_close(wire);
}

void stream_session_subscribe(struct wire *wire, const char *stream)
{
    uint8_t bytes[REQUEST_MAX];
    struct writer w = begin_request(bytes, RSP_SUBSCRIBE);

    writer_u8(&w, SUBSCRIPTION_ID);
    rsp_put_string(&w, str_from_c(stream));
    writer_u16(&w, RSP_FROM_FIRST);
    writer_u16(&w, CREDIT);
    writer_u32(&w, 0); /* no properties */
    demand(wire, &w, "the subscription");
}

struct str stream_session_read_chunk(struct wire *wire, int patience_ms)
{
    uint8_t bytes[REQUEST_MAX];
    struct writer credit = begin_frame(bytes, RSP_CREDIT);
    struct cursor fields;

    if (!wire_await(wire, patience_ms))
        return STR("");
    fields = read_frame(wire, RSP_DELIVER);
    writer_u8(&credit, cursor_u8(&fields));
    writer_u16(&credit, 1);
    send_frame(wire, &credit);
    return wire_works(wire) ? cursor_str(&fields, cursor_left(&fields)) : STR("");
}

bool stream_session_query_offset(struct wire *wire, const char *stream, const char *consumer,
                                 uint64_t *offset)
{
    uint8_t bytes[REQUEST_MAX];
    struct writer w = begin_request(bytes, RSP_QUERY_OFFSET);
    struct cursor answer;
    uint16_t code;

    rsp_put_string(&w, str_from_c(consumer));
    rsp_put_string(&w, str_from_c(stream));
    answer = call(wire, &w);
    code = cursor_u16(&answer);
    *offset = cursor_u64(&answer);
    if (code != RSP_OK && code != RSP_NO_OFFSET)
        wire_fail(wire, "the stream port refuses to tell an offset, with code %u", code);
    return code == RSP_OK;
}

void stream_session_store_offset(struct wire *wire, const char *stream, const char *consumer,
                                 uint64_t offset)
{
    uint64_t until_ms = clock_mono_ms() + WIRE_PATIENCE_MS;
    uint8_t bytes[REQUEST_MAX];
    struct writer w = begin_frame(bytes, RSP_STORE_OFFSET);
    uint64_t stored;

    rsp_put_string(&w, str_from_c(consumer));
    rsp_put_string(&w, str_from_c(stream));
    writer_u64(&w, offset);
    send_frame(wire, &w);
    while (wire_works(wire) &&
           !(stream_session_query_offset(wire, stream, consumer, &stored) && stored >= offset)) {
        if (clock_mono_ms() > until_ms)
            wire_fail(wire, "the offset of '%s' was not stored", consumer);
        usleep(POLL_US);
    }
}
