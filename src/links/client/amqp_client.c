/* SPDX-License-Identifier: Apache-2.0 */
/* A connection to another broker, from the dial to the close. */
#include "links/client/amqp_client.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/content.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#define CLOSE_OK_MS 3000U
/* Room for a method without a table. */
#define SHORT_METHOD_BYTES 1024U
/* So much waiting output may come from the shard's pool. */
#define POOLED_BYTES_MAX (4U * 1024U * 1024U)

/* ---- closing ---- */

static void finish(struct deferred *work, struct shard *shard)
{
    struct amqp_client *client = CONTAINER_OF(work, struct amqp_client, finish);

    client_socket_close(&client->socket);
    input_fini(&client->input, shard);
    mem_free((void *)(uintptr_t)client->title.data);
    explicit_bzero(&client->address, sizeof client->address);
    client->events->closed(client);
}

/* The socket stays open until the turn ends, so that a last close-ok is sent. */
static void drop(struct amqp_client *client)
{
    if (client->state == CLIENT_DONE)
        return;
    client->state = CLIENT_DONE;
    client_reader_stop(&client->reader);
    client_socket_stop_dialling(&client->socket);
    timer_stop(&client->shard->timers, &client->timer);
    shard_defer(client->shard, &client->finish, finish);
}

void amqp_client_fail(struct amqp_client *client, const char *format, ...)
{
    bool is_expected = client->state >= CLIENT_CLOSING;
    char reason[TLS_ERROR_MAX];
    va_list args;

    drop(client);
    if (is_expected)
        return;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    client->events->failed(client, reason);
}

void amqp_client_close(struct amqp_client *client)
{
    const struct amqp_connection_close close = {.reply_code = AMQP_REPLY_SUCCESS,
                                                .reply_text = STR("Goodbye")};

    if (client->state != CLIENT_OPEN) {
        drop(client);
        return;
    }
    amqp_client_send(client, 0, AMQP_CONNECTION_CLOSE, &close);
    client->state = CLIENT_CLOSING;
    client_reader_stop(&client->reader);
    stream_resume(&client->socket.stream);
    timer_start(&client->shard->timers, &client->timer, client->shard->now_ms + CLOSE_OK_MS);
}

/* ---- output ---- */

static COLD void send_long_method(struct amqp_client *client, uint16_t channel, uint32_t method,
                                  const void *args)
{
    struct writer w = writer_of(mem_alloc(AMQP_LINK_PAYLOAD_MAX), AMQP_LINK_PAYLOAD_MAX);

    amqp_frame_method(&w, channel, method, args);
    BUG_ON(w.failed, "method %08x does not fit", method);
    stream_write(&client->socket.stream, w.start, writer_len(&w));
    mem_free(w.start);
}

void amqp_client_send(struct amqp_client *client, uint16_t channel, uint32_t method,
                      const void *args)
{
    struct writer w =
        writer_of(stream_reserve(&client->socket.stream, SHORT_METHOD_BYTES), SHORT_METHOD_BYTES);

    amqp_frame_method(&w, channel, method, args);
    if (w.failed)
        send_long_method(client, channel, method, args);
    else
        stream_commit(&client->socket.stream, writer_len(&w));
}

/* The shard never frees the chunks of its output pool, so the rest of a large message goes into blocks. */
static void write_content(struct stream *stream, struct str bytes)
{
    struct block *block;

    if (stream->out_bytes < POOLED_BYTES_MAX || bytes.len == 0) {
        stream_write(stream, bytes.data, bytes.len);
        return;
    }
    block = block_new(stream->shard, (uint32_t)bytes.len);
    memcpy(block->data, bytes.data, bytes.len);
    stream_write_block(stream, block, block->data, bytes.len);
}

/* Its payload is `head`, which is short, and `rest`. */
static void send_frame(struct stream *stream, uint8_t type, uint16_t channel, struct str head,
                       struct str rest)
{
    size_t len = AMQP_FRAME_HEADER_SIZE + head.len;
    struct writer w = writer_of(stream_reserve(stream, len), len);

    amqp_frame_start(&w, type, channel, (uint32_t)(head.len + rest.len));
    writer_str(&w, head);
    stream_commit(stream, len);
    write_content(stream, rest);
    *stream_reserve(stream, 1) = AMQP_FRAME_END;
    stream_commit(stream, 1);
}

void amqp_client_send_content(struct amqp_client *client, uint16_t channel, struct str properties,
                              struct str body)
{
    size_t most = client->frame_max - AMQP_FRAME_OVERHEAD;
    struct cursor values =
        cursor_of(properties.data, properties.len - content_origin_len(properties));
    uint8_t head[14];
    struct writer w = writer_of(head, sizeof head);

    writer_u16(&w, AMQP_CLASS_BASIC);
    writer_u16(&w, 0); /* weight */
    writer_u64(&w, body.len);
    writer_u16(&w, cursor_u16(&values) & CONTENT_HAS_ALL);
    send_frame(&client->socket.stream, AMQP_FRAME_HEADER, channel, writer_text(&w),
               cursor_str(&values, cursor_left(&values)));
    for (size_t at = 0; at < body.len; at += most)
        send_frame(&client->socket.stream, AMQP_FRAME_BODY, channel, STR(""),
                   str_of(body.data + at, MIN(most, body.len - at)));
}

/* ---- timers ---- */

/* Twice per interval. All clients with the same interval wake the shard together. */
static void plan_heartbeat(struct amqp_client *client)
{
    uint64_t half_ms = client->address.heartbeat_s * 500ULL;
    struct shard *shard = client->shard;

    if (half_ms == 0)
        timer_stop(&shard->timers, &client->timer);
    else
        timer_start(&shard->timers, &client->timer, (shard->now_ms / half_ms + 1) * half_ms);
}

static void check_heartbeat(struct amqp_client *client)
{
    struct stream *stream = &client->socket.stream;
    uint64_t now_ms = client->shard->now_ms;

    /* Silence says nothing while we do not read, as after a pause of the whole node. */
    if (stream->is_paused || stream_unread_bytes(stream) > 0)
        client->paused_ms = now_ms;
    if (now_ms - MAX(client->paused_ms, stream->last_received_ms) >
        client->address.heartbeat_s * 2000ULL) {
        amqp_client_fail(client, "missed heartbeats from server, timeout: %us",
                         client->address.heartbeat_s);
        return;
    }
    if (stream->out_bytes == 0)
        send_frame(stream, AMQP_FRAME_HEARTBEAT, 0, STR(""), STR(""));
    plan_heartbeat(client);
}

static void on_timer(struct timer *timer)
{
    struct amqp_client *client = CONTAINER_OF(timer, struct amqp_client, timer);

    if (client->state == CLIENT_OPEN)
        check_heartbeat(client);
    else
        amqp_client_fail(client, "timeout in the handshake");
}

/* ---- input ---- */

/* Each step is taken once: a server that repeats one and never reads would fill our memory with replies. */
static void on_handshake(struct amqp_client *client, const struct amqp_method *method,
                         const union amqp_args *args)
{
    if (method->id != client->awaited) {
        amqp_client_fail(client, "unexpected %s in the handshake", method->name);
    } else if (method->id == AMQP_CONNECTION_START) {
        client->awaited = AMQP_CONNECTION_TUNE;
        amqp_client_log_in(client, &args->connection_start);
    } else if (method->id == AMQP_CONNECTION_TUNE) {
        client->awaited = AMQP_CONNECTION_OPEN_OK;
        amqp_client_tune(client, &args->connection_tune);
    } else {
        client->state = CLIENT_OPEN;
        plan_heartbeat(client);
        client->events->opened(client);
    }
}

/* RabbitMQ 3.10 cuts a long refusal within a character. Links expect refusals, so that must not end the connection. */
static bool decode_method(const struct amqp_method *method, struct cursor *in,
                          union amqp_args *args)
{
    int rc = amqp_method_decode(method, in, args);

    if (rc != -EILSEQ || method->id != AMQP_CHANNEL_CLOSE)
        return rc == 0;
    args->channel_close.reply_text = str_valid_utf8(args->channel_close.reply_text);
    return true;
}

static void on_method(struct amqp_client *client, uint16_t channel, struct str payload)
{
    struct cursor in = cursor_of_str(payload);
    const struct amqp_method *method = amqp_method_find(cursor_u32(&in));
    union amqp_args args;

    if (!method || !decode_method(method, &in, &args)) {
        amqp_client_fail(client, "the server sent a malformed method");
    } else if (method->id == AMQP_CONNECTION_CLOSE) {
        amqp_client_send(client, 0, AMQP_CONNECTION_CLOSE_OK, NULL);
        amqp_client_fail(client, "%.*s", STR_ARG(args.connection_close.reply_text));
    } else if (client->state == CLIENT_OPEN) {
        client->events->method(client, channel, method->id, &args);
    } else if (client->state == CLIENT_GREETING) {
        on_handshake(client, method, &args);
    } else if (method->id == AMQP_CONNECTION_CLOSE_OK) {
        drop(client);
    }
}

static void take_frame(struct amqp_client *client, const struct amqp_frame *frame)
{
    if (frame->type == AMQP_FRAME_METHOD)
        on_method(client, frame->channel, frame->payload);
    else if (frame->type != AMQP_FRAME_HEARTBEAT && client->state == CLIENT_OPEN)
        client->events->content(client, frame);
}

static bool skips_spool(struct amqp_client *client, const struct amqp_frame *frame)
{
    struct cursor in = cursor_of_str(frame->payload);
    uint32_t id = cursor_u32(&in);
    union amqp_args args;

    if (frame->type != AMQP_FRAME_METHOD)
        return frame->type == AMQP_FRAME_HEARTBEAT;
    return id != AMQP_BASIC_DELIVER && amqp_method_find(id) &&
           amqp_method_decode(amqp_method_find(id), &in, &args) == 0 &&
           client->events->is_urgent(client, id, &args);
}

static void on_replay(struct client_reader *reader, struct str frames)
{
    struct amqp_client *client = CONTAINER_OF(reader, struct amqp_client, reader);
    struct amqp_frame frame;

    for (size_t at = 0, used = 0; at < frames.len && client->state == CLIENT_OPEN; at += used) {
        enum amqp_frame_status status =
            amqp_frame_parse((const uint8_t *)frames.data + at, frames.len - at,
                             AMQP_LINK_PAYLOAD_MAX, &frame, &used);
        BUG_ON(status != AMQP_FRAME_OK, "a spooled frame has status %d", status);
        take_frame(client, &frame);
    }
    if (client->state == CLIENT_OPEN)
        client->events->received(client, frames.len);
}

static void on_spool_failed(struct client_reader *reader, const char *reason)
{
    amqp_client_fail(CONTAINER_OF(reader, struct amqp_client, reader), "%s", reason);
}

static void pass_on(struct amqp_client *client, const struct amqp_frame *frame, struct str bytes)
{
    if (UNLIKELY(client->reader.spool) && !skips_spool(client, frame))
        frame_spool_add(client->reader.spool, bytes);
    else
        take_frame(client, frame);
}

/* Brokers send links a content header whole, however large it is. The owner gets a frame without a payload in its place.
 * To close the connection would return the link's whole prefetch, and disturb other links that share it. */
static COLD void skip_header(struct amqp_client *client, uint16_t channel, size_t payload_bytes)
{
    const struct amqp_frame frame = {
        .type = AMQP_FRAME_HEADER, .channel = channel, .payload = STR("")};
    uint8_t bytes[AMQP_FRAME_OVERHEAD];
    struct writer w = writer_of(bytes, sizeof bytes);

    amqp_frame_start(&w, AMQP_FRAME_HEADER, channel, 0);
    writer_u8(&w, AMQP_FRAME_END);
    client->skipped_bytes = payload_bytes + AMQP_FRAME_OVERHEAD;
    pass_on(client, &frame, writer_text(&w));
}

static void skip_input(struct amqp_client *client)
{
    size_t count = MIN(client->skipped_bytes, (size_t)(client->input.end - client->input.start));

    client->input.start += (uint32_t)count;
    client->skipped_bytes -= count;
}

static void parse(struct amqp_client *client)
{
    struct input *input = &client->input;
    struct amqp_frame frame;
    size_t used;

    while (client->state != CLIENT_DONE) {
        const uint8_t *bytes;
        enum amqp_frame_status status;

        skip_input(client);
        bytes = input->block->data + input->start;
        status = amqp_frame_parse(bytes, input->end - input->start, AMQP_LINK_PAYLOAD_MAX, &frame,
                                  &used);
        if (status == AMQP_FRAME_INCOMPLETE)
            return;
        if (status == AMQP_FRAME_TOO_LARGE && frame.type == AMQP_FRAME_HEADER &&
            client->state >= CLIENT_OPEN) {
            skip_header(client, frame.channel, used);
            continue;
        }
        if (status != AMQP_FRAME_OK) {
            amqp_client_fail(client, "the server does not speak AMQP 0-9-1");
            break;
        }
        input->start += (uint32_t)used;
        pass_on(client, &frame, str_of(bytes, used));
    }
    input->start = input->end;
}

static void on_failed(struct stream *stream, int error)
{
    struct amqp_client *client = CONTAINER_OF(stream, struct amqp_client, socket.stream);
    char why[TLS_ERROR_MAX];

    amqp_client_fail(client, "%s", client_socket_explain(&client->socket, error, why));
}

static void on_readable(struct stream *stream)
{
    struct amqp_client *client = CONTAINER_OF(stream, struct amqp_client, socket.stream);
    long n = input_fill(&client->input, stream, INPUT_READ_MAX);

    if (client->state == CLIENT_DIALLING) {
        client->state = CLIENT_SECURING;
        if (client->address.timeout_ms != 0)
            timer_start(&client->shard->timers, &client->timer,
                        client->shard->now_ms + client->address.timeout_ms);
    }
    if (client->state == CLIENT_SECURING && tls_is_ready(stream)) {
        client->state = CLIENT_GREETING;
        client->awaited = AMQP_CONNECTION_START;
        stream_write(stream, "AMQP\0\0\x09\x01", 8);
    }
    if (n > 0)
        parse(client);
    client_reader_end_read(&client->reader, &client->input);
    if (n > 0 && client->state == CLIENT_OPEN)
        client->events->received(client, (size_t)n);
    if (n < 0 && n != ERR_AGAIN)
        on_failed(stream, (int)n);
}

static void on_sent(struct stream *stream)
{
    struct amqp_client *client = CONTAINER_OF(stream, struct amqp_client, socket.stream);

    if (client->state == CLIENT_OPEN)
        client->events->sent(client);
}

int amqp_client_start(struct amqp_client *client, struct spool_account account,
                      const struct address *address, struct str title,
                      const struct amqp_client_events *events, char why[TLS_ERROR_MAX])
{
    static const struct stream_events socket_events = {on_readable, on_sent, on_failed};
    static const struct client_reader_events reader_events = {on_replay, on_spool_failed};
    struct shard *shard = account.site->broker->shard;

    client->events = events;
    client->shard = shard;
    client->address = *address;
    timer_init(&client->timer, on_timer);
    if (client_socket_open(&client->socket, shard, &client->address, &socket_events, why) != 0)
        return ERR_USAGE;
    client->title = str_dup(title);
    client_reader_init(&client->reader, &client->socket.stream, account, client->title,
                       &reader_events);
    return 0;
}
