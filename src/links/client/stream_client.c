/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer has nothing to flush, so a close does not wait for the server's answer. */
#include "links/client/stream_client.h"

#include "base/err.h"
#include "base/mem.h"
#include "storage/stream/chunk.h"

#include <stdio.h>

#define READ_BYTES (256U * 1024U)
/* After a large chunk, the input buffer shrinks if it has more spare room than this. */
#define SPARE_BYTES_MAX (4U * 1024U * 1024U)
#define GREETING_FRAME_MAX 65536U
/* A server that delivers without reading our credits would fill the memory with them. */
#define OUTPUT_BYTES_MAX (1024U * 1024U)

/* The server sends Tune unasked. The others are requests of the client. */
static const struct {
    enum rsp_key key;
    const char *subject;
} handshake[] = {
    {RSP_PEER_PROPERTIES, "handshake"},
    {RSP_SASL_HANDSHAKE, "handshake"},
    {RSP_SASL_AUTHENTICATE, "user"},
    {RSP_TUNE, "handshake"},
    {RSP_OPEN, "vhost"},
};

static struct stream_client *client_of(struct stream *stream)
{
    return CONTAINER_OF(stream, struct stream_client, socket.stream);
}

void stream_client_send(struct stream_client *client, struct writer frame)
{
    struct str bytes = stream_frame_finish(&frame);

    BUG_ON(frame.failed, "a frame of the stream protocol does not fit");
    if (client->state != STREAM_CLIENT_DONE)
        stream_write(&client->socket.stream, bytes.data, bytes.len);
}

/* ---- closing ---- */

static void finish(struct deferred *work, struct shard *shard)
{
    struct stream_client *client = CONTAINER_OF(work, struct stream_client, finish);

    (void)shard;
    client_socket_close(&client->socket);
    mem_free(client->input);
    explicit_bzero(&client->address, sizeof client->address);
    client->events->closed(client);
}

static void drop(struct stream_client *client)
{
    client->state = STREAM_CLIENT_DONE;
    client_socket_stop_dialling(&client->socket);
    timer_stop(&client->socket.shard->timers, &client->timer);
    shard_defer(client->socket.shard, &client->finish, finish);
}

void stream_client_close(struct stream_client *client)
{
    uint8_t bytes[STREAM_FRAME_MAX];

    if (client->state == STREAM_CLIENT_OPEN)
        stream_client_send(client, stream_frame_close(bytes));
    if (client->state != STREAM_CLIENT_DONE)
        drop(client);
}

void stream_client_fail(struct stream_client *client, const char *reason)
{
    if (client->state == STREAM_CLIENT_DONE)
        return;
    drop(client);
    client->events->failed(client, reason);
}

/* ---- timers ---- */

/* 0 stops the timer. */
static void set_timer(struct stream_client *client, uint64_t ms)
{
    struct shard *shard = client->socket.shard;

    if (ms == 0)
        timer_stop(&shard->timers, &client->timer);
    else
        timer_start(&shard->timers, &client->timer, shard->now_ms + ms);
}

static void on_timer(struct timer *timer)
{
    struct stream_client *client = CONTAINER_OF(timer, struct stream_client, timer);
    uint64_t interval_ms = client->address.heartbeat_s * 1000ULL;
    uint8_t bytes[STREAM_FRAME_MAX];

    if (client->state != STREAM_CLIENT_OPEN) {
        stream_client_fail(client, "timeout in the handshake");
    } else if (client->socket.shard->now_ms >
                   client->socket.stream.last_received_ms + 3 * interval_ms &&
               stream_unread_bytes(&client->socket.stream) == 0) {
        stream_client_fail(client, "missed heartbeats from server");
    } else {
        stream_client_send(client, stream_frame_begin(bytes, RSP_HEARTBEAT));
        set_timer(client, interval_ms / 2);
    }
}

/* ---- the handshake ---- */

static void begin_step(struct stream_client *client)
{
    uint8_t bytes[STREAM_FRAME_MAX];

    if (client->step == ARRAY_LEN(handshake)) {
        client->state = STREAM_CLIENT_OPEN;
        set_timer(client, client->address.heartbeat_s * 500ULL);
        client->events->opened(client);
    } else if (handshake[client->step].key != RSP_TUNE) {
        stream_client_send(client, stream_frame_of_handshake(bytes, handshake[client->step].key,
                                                             &client->address.uri));
    }
}

static void finish_step(struct stream_client *client, unsigned key, struct cursor fields)
{
    uint32_t frame_max = cursor_u32(&fields); /* In a response, this is the correlation id. */
    uint16_t code = key == RSP_TUNE ? RSP_OK : cursor_u16(&fields);
    uint8_t bytes[STREAM_FRAME_MAX];
    char reason[64];

    if ((key & ~RSP_RESPONSE) != handshake[client->step].key || code != RSP_OK) {
        snprintf(reason, sizeof reason, "the server refuses the %s with code %u",
                 handshake[client->step].subject, code);
        stream_client_fail(client, reason);
        return;
    }
    if (key == RSP_TUNE)
        stream_client_send(client,
                           stream_frame_tune(bytes, frame_max, client->address.heartbeat_s));
    client->step++;
    begin_step(client);
}

/* ---- input ---- */

static void take_frame(struct stream_client *client, struct cursor fields)
{
    unsigned key = cursor_u16(&fields);

    (void)cursor_u16(&fields); /* the version */
    if (key == RSP_CLOSE)
        stream_client_fail(client, "the server has closed the connection");
    else if (client->socket.stream.out_bytes > OUTPUT_BYTES_MAX)
        stream_client_fail(client, "the server sends, but does not read");
    else if (client->state == STREAM_CLIENT_OPEN)
        client->events->frame(client, key, fields);
    else if (key != RSP_HEARTBEAT)
        finish_step(client, key, fields);
}

static void fit_input(struct stream_client *client)
{
    client->input_room = 2 * client->input_len + READ_BYTES;
    client->input = mem_resize(client->input, client->input_room);
}

static void parse(struct stream_client *client)
{
    struct cursor in = cursor_of(client->input, client->input_len);

    while (client->state != STREAM_CLIENT_DONE && cursor_left(&in) >= RSP_SIZE_BYTES) {
        uint32_t size = load_u32(in.pos);
        if (size > (client->state == STREAM_CLIENT_OPEN ? CHUNK_BYTES_MAX : GREETING_FRAME_MAX))
            stream_client_fail(client, "the server does not speak the stream protocol");
        else if (size <= cursor_left(&in) - RSP_SIZE_BYTES)
            take_frame(client, cursor_of_str(cursor_longstr(&in)));
        else
            break;
    }
    client->input_len = cursor_left(&in);
    if (in.pos != client->input)
        memmove(client->input, in.pos, client->input_len);
    if (client->input_room > 2 * client->input_len + SPARE_BYTES_MAX)
        fit_input(client);
}

static void on_failed(struct stream *stream, int error)
{
    char why[TLS_ERROR_MAX];

    stream_client_fail(client_of(stream),
                       client_socket_explain(&client_of(stream)->socket, error, why));
}

static void on_readable(struct stream *stream)
{
    struct stream_client *client = client_of(stream);
    long got;

    if (client->input_len + READ_BYTES > client->input_room)
        fit_input(client);
    got = stream_receive(stream, client->input + client->input_len, READ_BYTES);
    if (client->state == STREAM_CLIENT_CONNECTING && tls_is_ready(stream)) {
        client->state = STREAM_CLIENT_GREETING;
        begin_step(client);
    }
    if (got > 0) {
        client->input_len += (size_t)got;
        parse(client);
    } else if (got != ERR_AGAIN) {
        on_failed(stream, (int)got);
    }
}

static void on_sent(struct stream *stream)
{
    (void)stream;
}

int stream_client_start(struct stream_client *client, struct shard *shard,
                        const struct address *address, const struct stream_client_events *events,
                        char why[TLS_ERROR_MAX])
{
    static const struct stream_events socket_events = {on_readable, on_sent, on_failed};

    client->events = events;
    client->address = *address;
    timer_init(&client->timer, on_timer);
    if (client_socket_open(&client->socket, shard, &client->address, &socket_events, why) != 0)
        return ERR_USAGE;
    set_timer(client, 2ULL * address->timeout_ms);
    return 0;
}
