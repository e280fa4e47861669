/* SPDX-License-Identifier: Apache-2.0 */
/* One request is open at a time, and there are no heartbeats. */
#include "tools/ctl/move/stream_session.h"

#include "base/clock.h"
#include "links/client/stream_requests.h"

#include <unistd.h>

#define CORRELATION_ID 1U
#define SUBSCRIPTION_ID 0U
#define POLL_US 20000U

static void send_frame(struct wire *wire, const struct writer *frame)
{
    if (frame->failed)
        wire_fail(wire, "a name is too long");
    wire_send(wire, stream_frame_finish(frame));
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

static void demand(struct wire *wire, struct writer request, const char *what)
{
    struct cursor answer = call(wire, &request);
    uint16_t code = cursor_u16(&answer);

    if (code == RSP_STREAM_UNAVAILABLE)
        wire_fail(wire, "this node has no running replica of the stream");
    else if (code != RSP_OK)
        wire_fail(wire, "the stream port refuses %s with code %u", what, code);
}

void stream_session_open(struct wire *wire, const struct move *move, const struct side *side,
                         const char *vhost)
{
    uint8_t bytes[STREAM_FRAME_MAX];
    struct uri uri = move->address.uri;
    struct cursor offer;
    struct writer tune;

    snprintf(uri.vhost, sizeof uri.vhost, "%s", vhost);
    wire_open(wire, move, side, "stream");
    demand(wire, stream_frame_of_handshake(bytes, RSP_PEER_PROPERTIES, &uri), "the handshake");
    demand(wire, stream_frame_of_handshake(bytes, RSP_SASL_HANDSHAKE, &uri), "the handshake");
    demand(wire, stream_frame_of_handshake(bytes, RSP_SASL_AUTHENTICATE, &uri),
           "the user of the URI");
    offer = read_frame(wire, RSP_TUNE);
    tune = stream_frame_tune(bytes, cursor_u32(&offer), 0);
    send_frame(wire, &tune);
    demand(wire, stream_frame_of_handshake(bytes, RSP_OPEN, &uri), "the vhost");
}

void stream_session_close(struct wire *wire)
{
    uint8_t bytes[STREAM_FRAME_MAX];
    struct writer w = stream_frame_close(bytes);

    (void)call(wire, &w);
    wire_close(wire);
}

void stream_session_subscribe(struct wire *wire, const char *stream)
{
    uint8_t bytes[STREAM_FRAME_MAX];

    demand(wire, stream_frame_subscribe(bytes, SUBSCRIPTION_ID, str_from_c(stream), -1),
           "the subscription");
}

struct str stream_session_read_chunk(struct wire *wire, int patience_ms)
{
    uint8_t bytes[STREAM_FRAME_MAX];
    struct writer credit = stream_frame_credit(bytes, SUBSCRIPTION_ID);
    struct cursor fields;

    if (!wire_await(wire, patience_ms))
        return STR("");
    fields = read_frame(wire, RSP_DELIVER);
    (void)cursor_u8(&fields); /* the subscription */
    send_frame(wire, &credit);
    return wire_works(wire) ? cursor_str(&fields, cursor_left(&fields)) : STR("");
}

bool stream_session_query_offset(struct wire *wire, const char *stream, const char *consumer,
                                 uint64_t *offset)
{
    uint8_t bytes[STREAM_FRAME_MAX];
    struct writer w = stream_frame_request(bytes, RSP_QUERY_OFFSET, CORRELATION_ID);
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
    uint8_t bytes[STREAM_FRAME_MAX];
    struct writer w = stream_frame_begin(bytes, RSP_STORE_OFFSET);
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
