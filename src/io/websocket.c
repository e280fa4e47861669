/* SPDX-License-Identifier: Apache-2.0 */
/* Receiving on a WebSocket: the handshake, then wslay checks and unmasks frames and answers pings. */
#include "io/websocket_internal.h"

#include "base/err.h"
#include "base/mem.h"
#include "io/shard.h"

#include <errno.h>
#include <openssl/evp.h>

/* wslay keeps a pong for every ping until the client reads them. */
#define PONGS_MAX 1024U
/* This bounds the payload that waits to be decompressed. */
#define COMPRESSED_READ_MAX ((size_t)32 * 1024)

static void fail(struct websocket *self, uint16_t code, const char *why)
{
    if (!self->failure)
        self->failure = why;
    (void)wslay_event_queue_close(self->frames, code, NULL, 0); /* wslay may have queued its own */
}

/* ---- callbacks of wslay ---- */

static ssize_t on_read(wslay_event_context_ptr frames, uint8_t *buffer, size_t capacity, int flags,
                       void *context)
{
    struct websocket *self = context;
    size_t len = MIN(capacity, self->encoded.len);

    (void)flags;
    if (wslay_event_get_queued_msg_count(frames) > PONGS_MAX)
        fail(self, WSLAY_CODE_POLICY_VIOLATION, "too many WebSocket pings");
    if (len == 0 || self->failure) {
        wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    memcpy(buffer, self->encoded.data, len);
    self->encoded = str_of(self->encoded.data + len, self->encoded.len - len);
    return (ssize_t)len;
}

static ssize_t on_write(wslay_event_context_ptr frames, const uint8_t *data, size_t len, int flags,
                        void *context)
{
    (void)frames;
    (void)flags;
    websocket_buffer_add(&((struct websocket *)context)->unsent, data, len);
    return (ssize_t)len;
}

static void on_frame(wslay_event_context_ptr frames,
                     const struct wslay_event_on_frame_recv_start_arg *frame, void *context)
{
    struct websocket *self = context;

    (void)frames;
    self->is_in_data_frame = !wslay_is_ctrl_frame(frame->opcode);
    self->is_in_final_frame = frame->fin;
    if (self->is_in_data_frame && frame->opcode != WSLAY_CONTINUATION_FRAME)
        self->is_in_compressed_message = wslay_get_rsv1(frame->rsv);
    if (frame->opcode == WSLAY_TEXT_FRAME && self->rules->is_binary)
        fail(self, WSLAY_CODE_UNSUPPORTED_DATA,
             "a WebSocket text message, where only binary ones are allowed");
}

static void keep_payload(struct websocket *self, struct str bytes, bool ends_message)
{
    websocket_buffer_add(&self->payload, bytes.data, bytes.len);
    *RING_PUSH(&self->runs, struct websocket_run) =
        (struct websocket_run){(uint32_t)bytes.len, self->is_in_compressed_message, ends_message};
}

static void on_payload(wslay_event_context_ptr frames,
                       const struct wslay_event_on_frame_recv_chunk_arg *chunk, void *context)
{
    struct websocket *self = context;

    (void)frames;
    if (!self->is_in_data_frame || self->failure || chunk->data_length == 0)
        return;
    if (self->is_in_compressed_message || self->runs.count > 0)
        keep_payload(self, str_of(chunk->data, chunk->data_length), false);
    else
        writer_bytes(&self->decoded, chunk->data, chunk->data_length);
}

static void on_frame_end(wslay_event_context_ptr frames, void *context)
{
    struct websocket *self = context;

    (void)frames;
    if (self->is_in_data_frame && self->is_in_final_frame && self->is_in_compressed_message &&
        !self->failure)
        keep_payload(self, DEFLATE_TAIL, true);
}

/* ---- the handshake ---- */

static void begin_frames(struct websocket *self)
{
    static const struct wslay_event_callbacks callbacks = {
        .recv_callback = on_read,
        .send_callback = on_write,
        .on_frame_recv_start_callback = on_frame,
        .on_frame_recv_chunk_callback = on_payload,
        .on_frame_recv_end_callback = on_frame_end,
    };
    int rc = wslay_event_context_server_init(&self->frames, &callbacks, self);

    BUG_ON(rc != 0, "wslay has no memory: %d", rc);
    if (self->window_bits != 0)
        wslay_event_config_set_allowed_rsv_bits(self->frames, WSLAY_RSV1_BIT);
    wslay_event_config_set_no_buffering(self->frames, 1);
    wslay_event_config_set_max_recv_msg_length(self->frames, self->rules->message_max_bytes);
}

static void keep_credentials(struct websocket *self, struct str base64)
{
    uint8_t *text = mem_alloc_zero(base64.len + 1);
    int len = EVP_DecodeBlock(text, (const uint8_t *)base64.data, (int)base64.len);

    /* The padding is decoded as NUL bytes. */
    self->credentials =
        (struct websocket_buffer){.data = text, .end = len > 0 ? strlen((char *)text) : 0};
}

static long shake_hands(struct websocket *self, int fd, void *scratch, size_t capacity)
{
    struct websocket_buffer *request = &self->request;
    struct websocket_answer answer;
    size_t used;
    long n = transport_receive_below(&self->transport, fd, scratch,
                                     MIN(capacity, (size_t)WEBSOCKET_REQUEST_MAX));

    if (n < 0)
        return n;
    websocket_buffer_add(request, scratch, (size_t)n);
    used = websocket_handshake(str_of(request->data, request->end), self->rules, &answer);
    if (used == 0)
        return ERR_AGAIN;
    websocket_buffer_add(&self->unsent, answer.text, answer.len);
    if (self->rules->uses_http_auth && answer.credentials.data)
        keep_credentials(self, answer.credentials);
    websocket_buffer_drop(request, used);
    self->window_bits = answer.window_bits;
    self->failure = answer.failure;
    self->has_ended = answer.failure != NULL;
    if (!self->has_ended)
        begin_frames(self);
    return ERR_AGAIN;
}

/* ---- frames ---- */

static long read_encoded(struct websocket *self, int fd, void *buffer, size_t capacity)
{
    struct websocket_buffer *early = &self->request;
    size_t len = MIN(capacity, early->end - early->start);

    if (len == 0)
        return transport_receive_below(&self->transport, fd, buffer, capacity);
    memcpy(buffer, early->data + early->start, len);
    websocket_buffer_drop(early, len);
    return (long)len;
}

/* Decodes in place. Between calls wslay holds no payload, so the decoded bytes never overtake the encoded ones. */
static size_t decode(struct websocket *self, void *buffer, size_t len)
{
    int rc;

    self->encoded = str_of(buffer, len);
    self->decoded = writer_of(buffer, len);
    do { /* wslay returns early when a header is split over two of its reads */
        rc = wslay_event_recv(self->frames);
        self->has_ended = rc != 0 || self->failure || !wslay_event_want_read(self->frames);
    } while (!self->has_ended && self->encoded.len > 0);
    BUG_ON(self->decoded.failed, "%zu bytes of frames had more payload than that", len);
    if (self->has_ended && !wslay_event_get_close_received(self->frames))
        fail(self, WSLAY_CODE_PROTOCOL_ERROR,
             "a WebSocket frame is malformed or above max_frame_size");
    return writer_len(&self->decoded);
}

/* Returns false if the run is refused. */
static bool unpack_run(struct websocket *self, struct websocket_run *run, struct writer *out)
{
    struct str left = str_of(self->payload.data + self->payload.start, run->len);

    if (!run->is_compressed) {
        size_t len = MIN(left.len, (size_t)(out->end - out->pos));
        writer_bytes(out, left.data, len);
        left.len -= len;
    } else if (!websocket_inflate(&self->inflater, &left, out)) {
        fail(self, WSLAY_CODE_INVALID_FRAME_PAYLOAD_DATA,
             "a compressed WebSocket message is corrupt");
        return false;
    } else if (self->inflater.message_bytes > self->rules->message_max_bytes) {
        fail(self, WSLAY_CODE_MESSAGE_TOO_BIG,
             "a compressed WebSocket message expands beyond max_frame_size");
        return false;
    }
    self->payload.start += run->len - left.len;
    run->len = (uint32_t)left.len;
    return true;
}

static void free_payload(struct websocket *self)
{
    mem_free(self->payload.data);
    mem_free(self->runs.items);
    self->payload = (struct websocket_buffer){0};
    self->runs = (struct ring){0};
}

/* Decompresses no more than the protocol asks for, so its limits and its flow control hold for any ratio. */
static long unpack(struct websocket *self, void *buffer, size_t capacity)
{
    struct writer out = writer_of(buffer, capacity);

    self->heard_ms = self->transport.stream->shard->now_ms;
    for (; self->runs.count > 0; ring_pop(&self->runs)) {
        struct websocket_run *run = RING_AT(&self->runs, struct websocket_run, 0);
        uint8_t *before = out.pos;
        if (!unpack_run(self, run, &out)) {
            self->has_ended = true;
            out.pos = before;
            break;
        }
        if (out.pos == out.end)
            return (long)capacity;
        if (run->ends_message)
            websocket_inflater_reset(&self->inflater);
    }
    free_payload(self);
    return writer_len(&out) > 0 ? (long)writer_len(&out) : ERR_AGAIN;
}

static long websocket_receive(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    struct websocket *self = CONTAINER_OF(transport, struct websocket, transport);
    long n;

    if (self->runs.count > 0)
        return unpack(self, buffer, capacity);
    if (self->has_ended)
        return self->failure ? -EPROTO : ERR_EOF;
    if (!self->frames)
        return shake_hands(self, fd, buffer, capacity);
    n = read_encoded(self, fd, buffer,
                     self->window_bits ? MIN(capacity, COMPRESSED_READ_MAX) : capacity);
    if (n < 0)
        return n;
    self->heard_ms = transport->stream->shard->now_ms;
    n = (long)decode(self, buffer, (size_t)n);
    return n > 0 ? n : unpack(self, buffer, capacity);
}

/* ---- the transport ---- */

static bool websocket_holds_input(const struct transport *transport)
{
    const struct websocket *self = CONTAINER_OF(transport, const struct websocket, transport);
    const struct transport *lower = transport->lower;

    return self->has_ended || self->runs.count > 0 || (self->frames && self->request.data) ||
           (lower && lower->ops->holds_input(lower));
}

static const char *websocket_why(const struct transport *transport)
{
    const struct websocket *self = CONTAINER_OF(transport, const struct websocket, transport);

    return self->failure || !transport->lower ? self->failure
                                              : transport->lower->ops->why(transport->lower);
}

static void websocket_free(struct transport *transport)
{
    struct websocket *self = CONTAINER_OF(transport, struct websocket, transport);

    if (transport->lower)
        transport->lower->ops->free(transport->lower);
    if (self->credentials.data)
        explicit_bzero(self->credentials.data, self->credentials.end);
    free_payload(self);
    websocket_inflater_reset(&self->inflater);
    wslay_event_context_free(self->frames);
    mem_free(self->credentials.data);
    mem_free(self->request.data);
    mem_free(self->unsent.data);
    mem_free(self->marks.items);
    mem_free(self);
}

static const struct transport_ops websocket_ops = {
    .receive = websocket_receive,
    .send = websocket_send,
    .holds_input = websocket_holds_input,
    .holds_output = websocket_holds_output,
    .why = websocket_why,
    .shutdown = websocket_shutdown,
    .free = websocket_free,
};

struct transport *websocket_transport_new(struct transport *lower,
                                          const struct websocket_rules *rules)
{
    struct websocket *self = mem_alloc_zero(sizeof *self);

    self->transport.ops = &websocket_ops;
    self->transport.lower = lower;
    self->rules = rules;
    return &self->transport;
}

/* ---- for protocols ---- */

static struct websocket *websocket_of(const struct stream *stream)
{
    struct transport *transport = transport_find(stream->transport, &websocket_ops);

    return transport ? CONTAINER_OF(transport, struct websocket, transport) : NULL;
}

void websocket_end_message(struct stream *stream, bool is_text)
{
    struct websocket *self = websocket_of(stream);

    if (self)
        *RING_PUSH(&self->marks, struct websocket_mark) =
            (struct websocket_mark){stream->sent_total + stream->out_bytes, is_text};
}

struct str websocket_credentials(const struct stream *stream)
{
    const struct websocket *self = websocket_of(stream);

    return self ? str_of(self->credentials.data, self->credentials.end) : str_of(NULL, 0);
}

uint64_t websocket_keep_alive(struct stream *stream, uint64_t since_ms)
{
    static const struct wslay_event_msg ping = {.opcode = WSLAY_PING};
    struct websocket *self = websocket_of(stream);

    if (!self || !self->frames || self->rules->idle_ms == UINT64_MAX)
        return UINT64_MAX;
    since_ms = MAX(since_ms, self->heard_ms);
    if (stream->shard->now_ms < since_ms + self->rules->idle_ms / 2)
        return since_ms + self->rules->idle_ms / 2;
    if (self->pinged_ms <= since_ms) {
        self->pinged_ms = stream->shard->now_ms;
        (void)wslay_event_queue_msg(self->frames, &ping); /* refused after a close frame */
        stream_send_later(stream);
    }
    return self->pinged_ms + self->rules->idle_ms / 2;
}
