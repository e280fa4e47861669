/* SPDX-License-Identifier: Apache-2.0 */
/* Moves bytes between the socket and the engine, and events from the engine to the owner. */
#include "links/client/amqp10_client.h"

#include "base/err.h"

#include <proton/engine.h>
#include <stdio.h>

#define CLOSE_MS 3000U
/* Whatever heartbeats the server asks for. */
#define TICK_MIN_MS 50U

static struct amqp10_client *client_of(struct stream *stream)
{
    return CONTAINER_OF(stream, struct amqp10_client, socket.stream);
}

static bool has_engine(const struct amqp10_client *client)
{
    return client->state == CLIENT10_OPEN || client->state == CLIENT10_CLOSING;
}

/* ---- closing ---- */

static void finish(struct amqp10_client *client)
{
    amqp10_sender_fini(&client->sender);
    client_socket_close(&client->socket);
    input_fini(&client->input, client->socket.shard);
    pn_connection_driver_destroy(&client->driver);
    explicit_bzero(&client->address, sizeof client->address);
    client->events->closed(client);
}

static void drop(struct amqp10_client *client)
{
    client->state = CLIENT10_DONE;
    client_reader_stop(&client->reader);
    client_socket_stop_dialling(&client->socket);
    timer_stop(&client->socket.shard->timers, &client->timer);
    amqp10_client_wake(client);
}

void amqp10_client_fail(struct amqp10_client *client, const char *reason)
{
    bool is_expected = client->state >= CLIENT10_CLOSING;

    drop(client);
    if (!is_expected)
        client->events->failed(client, reason);
}

void amqp10_client_close(struct amqp10_client *client)
{
    struct shard *shard = client->socket.shard;

    if (client->state != CLIENT10_OPEN) {
        drop(client);
        return;
    }
    client->state = CLIENT10_CLOSING;
    client_reader_stop(&client->reader);
    stream_resume(&client->socket.stream);
    timer_start(&shard->timers, &client->timer, shard->now_ms + CLOSE_MS);
    amqp10_client_wake(client);
}

/* ---- the engine ---- */

static void fail_with(struct amqp10_client *client, pn_condition_t *condition)
{
    const char *description = pn_condition_get_description(condition);
    char reason[TLS_ERROR_MAX] = "protocol error";

    if (pn_condition_is_set(condition))
        snprintf(reason, sizeof reason, "%s - %s", pn_condition_get_name(condition),
                 description ? description : "");
    amqp10_client_fail(client, reason);
}

static void handle_events(struct amqp10_client *client)
{
    pn_event_t *event;

    while (has_engine(client) && (event = pn_connection_driver_next_event(&client->driver))) {
        if (pn_event_type(event) == PN_TRANSPORT_ERROR)
            fail_with(client, pn_transport_condition(client->driver.transport));
        else if (client->state == CLIENT10_OPEN)
            client->events->event(client, event);
    }
}

static void write_output(struct amqp10_client *client)
{
    pn_bytes_t bytes = pn_connection_driver_write_buffer(&client->driver);

    for (; bytes.size > 0; bytes = pn_connection_driver_write_buffer(&client->driver)) {
        stream_write(&client->socket.stream, bytes.start, bytes.size);
        pn_connection_driver_write_done(&client->driver, bytes.size);
    }
}

/* Silence says nothing while we do not read. The engine tells the server half of its timeout. */
static void set_idle_timeout(struct amqp10_client *client)
{
    const struct address *address = &client->address;
    uint32_t ms =
        address->idle_timeout_ms != 0 ? address->idle_timeout_ms : address->heartbeat_s * 1000;

    pn_transport_set_idle_timeout(client->driver.transport,
                                  client->socket.stream.is_paused ? 0 : 2 * ms);
}

static void run_engine(struct amqp10_client *client)
{
    struct shard *shard = client->socket.shard;
    int64_t due_ms;

    if (client->socket.stream.is_paused)
        set_idle_timeout(client);
    due_ms = pn_transport_tick(client->driver.transport, (int64_t)shard->now_ms);
    if (due_ms > 0 && client->state == CLIENT10_OPEN)
        timer_start(&shard->timers, &client->timer,
                    MAX((uint64_t)due_ms, shard->now_ms + TICK_MIN_MS));
    handle_events(client);
    if (!has_engine(client))
        return;
    if (client->state == CLIENT10_CLOSING && client->sender.unsent.count == 0)
        pn_connection_close(client->driver.connection);
    write_output(client);
    handle_events(client);
    if (client->state == CLIENT10_OPEN)
        client->events->idle(client);
}

static void on_work(struct deferred *work, struct shard *shard)
{
    struct amqp10_client *client = CONTAINER_OF(work, struct amqp10_client, work);

    client->has_work = false;
    shard_poke(shard); /* the next turn sends what this writes */
    if (client->state == CLIENT10_DONE)
        finish(client);
    else if (has_engine(client))
        run_engine(client);
}

void amqp10_client_wake(struct amqp10_client *client)
{
    if (!client->has_work)
        shard_defer(client->socket.shard, &client->work, on_work);
    client->has_work = true;
}

static void on_timer(struct timer *timer)
{
    struct amqp10_client *client = CONTAINER_OF(timer, struct amqp10_client, timer);
    struct stream *stream = &client->socket.stream;
    struct shard *shard = client->socket.shard;

    /* If this process was suspended, the server's heartbeats lie unread in the socket. Proton would report an idle
     * timeout, so its tick is put off until they are read. */
    if (client->state == CLIENT10_CLOSING)
        drop(client);
    else if (!stream->is_paused && shard->now_ms > stream->last_received_ms + TICK_MIN_MS &&
             stream_unread_bytes(stream) > 0)
        timer_start(&shard->timers, timer, shard->now_ms + TICK_MIN_MS);
    else
        run_engine(client);
}

/* ---- input ---- */

static void feed_engine(struct amqp10_client *client, struct str bytes)
{
    while (bytes.len > 0) {
        pn_rwbytes_t room = pn_connection_driver_read_buffer(&client->driver);
        size_t len = MIN(room.size, bytes.len);
        if (len == 0) /* it has failed, and an event says why */
            return;
        memcpy(room.start, bytes.data, len);
        pn_connection_driver_read_done(&client->driver, len);
        bytes = str_of(bytes.data + len, bytes.len - len);
    }
}

/* TokkiMQ uses the name of its cluster as its container id. */
static void note_product(struct amqp10_client *client, const struct frame *open)
{
    const struct amqp10_value *properties = &open->fields.at[OPEN_PROPERTIES];
    struct amqp10_value product = amqp10_find(properties, STR("product"));
    bool is_tokkimq = amqp10_find(properties, STR("tokkimq_version")).type != AMQP10_NULL;
    struct amqp10_value version = amqp10_find(properties, STR("version"));
    struct amqp10_value cluster =
        is_tokkimq ? open->fields.at[OPEN_CONTAINER] : amqp10_find(properties, STR("cluster_name"));

    client->is_tokkimq = client->reader.stays_small = is_tokkimq;
    client->is_rabbitmq = is_tokkimq || str_equals(amqp10_text(&product), STR("RabbitMQ"));
    snprintf(client->cluster_name, sizeof client->cluster_name, "%.*s",
             STR_ARG(amqp10_text(&cluster)));
    snprintf(client->version, sizeof client->version, "%.*s", STR_ARG(amqp10_text(&version)));
}

static void note_source(struct amqp10_client *client, const struct frame *attach)
{
    struct fields source;

    fields_read(&attach->fields.at[ATTACH_SOURCE], &source);
    client->source_copies = source.kind == TERMINUS_SOURCE &&
                            str_equals(amqp10_text(&source.at[SOURCE_DISTRIBUTION]), STR("copy"));
}

/* Returns the bytes that it has used. Behind our close the engine would only pile messages up. */
static size_t take_frame(struct amqp10_client *client, struct str input)
{
    struct screened_frame frame;
    int rc = amqp10_screen_frame(&client->screen, input, &frame);

    if (rc == ERR_REFUSED)
        amqp10_client_fail(client, frame.reason);
    if (rc != 0)
        return 0;
    if (client->state == CLIENT10_CLOSING && frame.is_transfer)
        return frame.used;
    if (frame.original.fields.kind == AMQP10_OPEN)
        note_product(client, &frame.original);
    else if (frame.original.fields.kind == AMQP10_ATTACH)
        note_source(client, &frame.original);
    feed_engine(client, str_of(frame.head, frame.head_len));
    if (!frame.is_transfer)
        feed_engine(client, frame.payload);
    handle_events(client);
    if (frame.is_transfer && client->state == CLIENT10_OPEN)
        client->events->transfer(client, frame.payload);
    else if (client->state == CLIENT10_OPEN ||
             (has_engine(client) && client->sender.unsent.count > 0))
        amqp10_sender_take_frame(&client->sender, &frame.original);
    set_idle_timeout(client);
    return frame.used;
}

/* Returns the bytes that it has used. The engine gets a heartbeat in place of a spooled frame. */
static size_t spool_frame(struct amqp10_client *client, struct str input)
{
    struct frame frame;

    if (frame_read(input, SCREEN_FRAME_MAX, &frame) != FRAME_COMPLETE ||
        frame.fields.kind == UNKNOWN_COMPOSITE)
        return take_frame(client, input);
    frame_spool_add(client->reader.spool, str_of(input.data, frame.size));
    (void)take_frame(client, AMQP10_EMPTY_FRAME);
    return frame.size;
}

static void on_replay(struct client_reader *reader, struct str frames)
{
    struct amqp10_client *client = CONTAINER_OF(reader, struct amqp10_client, reader);

    for (size_t at = 0; at < frames.len && client->state == CLIENT10_OPEN;)
        at += take_frame(client, str_of(frames.data + at, frames.len - at));
    amqp10_client_wake(client);
}

static void on_spool_failed(struct client_reader *reader, const char *reason)
{
    amqp10_client_fail(CONTAINER_OF(reader, struct amqp10_client, reader), reason);
}

static void parse(struct amqp10_client *client)
{
    struct input *input = &client->input;

    for (size_t used = 1;
         used > 0 && input->start < input->end && client->state != CLIENT10_DONE;) {
        struct str rest = str_of(input->block->data + input->start, input->end - input->start);
        if (!has_engine(client))
            used = amqp10_client_log_in(client, rest);
        else
            used = client->reader.spool ? spool_frame(client, rest) : take_frame(client, rest);
        input->start += (uint32_t)used;
    }
    if (client->state == CLIENT10_DONE)
        input->start = input->end;
}

static void on_failed(struct stream *stream, int error)
{
    char why[TLS_ERROR_MAX];

    amqp10_client_fail(client_of(stream),
                       client_socket_explain(&client_of(stream)->socket, error, why));
}

static void on_readable(struct stream *stream)
{
    struct amqp10_client *client = client_of(stream);
    long n = input_fill(&client->input, stream, INPUT_READ_MAX);

    if (client->state == CLIENT10_CONNECTING && tls_is_ready(stream))
        amqp10_client_begin_login(client);
    if (n > 0)
        parse(client);
    client_reader_end_read(&client->reader, &client->input);
    if (n < 0 && n != ERR_AGAIN)
        on_failed(stream, (int)n);
    else if (has_engine(client))
        run_engine(client);
}

static void on_sent(struct stream *stream)
{
    if (client_of(stream)->state == CLIENT10_OPEN)
        client_of(stream)->events->idle(client_of(stream));
}

/* ---- starting ---- */

/* RabbitMQ and we take the vhost from the host name. */
static void set_names(pn_connection_t *connection, const struct address *address, struct str title)
{
    char text[1024];

    snprintf(text, sizeof text, "%.*s", STR_ARG(title));
    pn_connection_set_container(connection, text);
    snprintf(text, sizeof text, "vhost:%s", address->uri.vhost);
    if (address->hostname[0])
        pn_connection_set_hostname(connection, address->hostname);
    else
        pn_connection_set_hostname(connection,
                                   strcmp(address->uri.vhost, "/") == 0 ? address->uri.host : text);
}

int amqp10_client_start(struct amqp10_client *client, struct spool_account account,
                        const struct address *address, struct str title,
                        const struct amqp10_client_events *events, char why[TLS_ERROR_MAX])
{
    static const struct stream_events socket_events = {on_readable, on_sent, on_failed};
    static const struct client_reader_events reader_events = {on_replay, on_spool_failed};
    struct shard *shard = account.site->broker->shard;
    uint32_t frame_max = address->frame_max != 0 ? address->frame_max : SCREEN_FRAME_MAX;
    int rc;

    client->events = events;
    client->address = *address;
    client->sender.stream = &client->socket.stream;
    timer_init(&client->timer, on_timer);
    if (client_socket_open(&client->socket, shard, &client->address, &socket_events, why) != 0)
        return ERR_USAGE;
    rc = pn_connection_driver_init(&client->driver, NULL, NULL);
    BUG_ON(rc != 0, "no memory for an AMQP 1.0 connection");
    pn_transport_set_max_frame(client->driver.transport, MIN(frame_max, SCREEN_FRAME_MAX));
    set_idle_timeout(client);
    set_names(client->driver.connection, address, title);
    client_reader_init(&client->reader, &client->socket.stream, account,
                       str_from_c(pn_connection_get_container(client->driver.connection)),
                       &reader_events);
    pn_connection_open(client->driver.connection);
    while (pn_connection_driver_next_event(&client->driver)) /* the first binds the transport */
        continue;
    /* This writes the open frame with the limit. A screened frame may be a little larger. */
    (void)pn_connection_driver_write_buffer(&client->driver);
    pn_transport_set_max_frame(client->driver.transport, SCREEN_FRAME_MAX + SCREEN_HEAD_MAX);
    return 0;
}
