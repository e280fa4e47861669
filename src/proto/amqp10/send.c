/* SPDX-License-Identifier: Apache-2.0 */
/* The frames that carry windows, credit, messages and outcomes. The engine writes the others. */
#include "proto/amqp10/link.h"

/* Nothing may follow our end or close. */
static void send_frame(struct amqp10_session *session, struct str frame)
{
    if (amqp10_session_is_up(session))
        amqp10_write(session->conn, frame);
}

void amqp10_send_begin(struct amqp10_session *session)
{
    uint8_t bytes[FRAME_SIZE_MIN];
    struct writer w = writer_of(bytes, sizeof bytes);

    frame_begin(&w, AMQP10_BEGIN, session->own_channel);
    amqp10_put_number(&w, AMQP10_USHORT, session->channel);
    amqp10_put_number(&w, AMQP10_UINT, session->next_outgoing);
    amqp10_put_number(&w, AMQP10_UINT, SESSION_WINDOW);
    amqp10_put_number(&w, AMQP10_UINT, SESSION_WINDOW);
    amqp10_put_number(&w, AMQP10_UINT, session->conn->settings->links_max - 1);
    send_frame(session, frame_end(&w, BEGIN_HANDLE_MAX + 1));
}

/* Returns the number of fields. `link` may be NULL. */
static uint32_t begin_flow(struct writer *w, const struct amqp10_session *session,
                           const struct amqp10_link *link)
{
    frame_begin(w, AMQP10_FLOW, session->own_channel);
    amqp10_put_number(w, AMQP10_UINT, session->next_incoming);
    amqp10_put_number(w, AMQP10_UINT, SESSION_WINDOW);
    amqp10_put_number(w, AMQP10_UINT, session->next_outgoing);
    amqp10_put_number(w, AMQP10_UINT, SESSION_WINDOW);
    if (!link)
        return FLOW_HANDLE;
    amqp10_put_number(w, AMQP10_UINT, link->own_handle);
    amqp10_put_number(w, AMQP10_UINT, link->delivery_count);
    amqp10_put_number(w, AMQP10_UINT, link->credit);
    return FLOW_CREDIT + 1;
}

/* The fields behind `available`. Returns the number of all fields. */
static uint32_t put_consumer_state(struct writer *w, const struct amqp10_link *link, bool is_active)
{
    size_t mark;

    amqp10_put_boolean(w, link->out.review.drains);
    amqp10_put_boolean(w, false);
    mark = amqp10_begin(w, AMQP10_MAP);
    amqp10_put_symbol(w, STR("rabbitmq:active"));
    amqp10_put_boolean(w, is_active);
    amqp10_end(w, mark, 2);
    return FLOW_PROPERTIES + 1;
}

void amqp10_send_state(struct amqp10_session *session, const struct amqp10_link *link,
                       const struct probe *probe)
{
    uint8_t bytes[FRAME_SIZE_MIN];
    struct writer w = writer_of(bytes, sizeof bytes);
    uint32_t fields = begin_flow(&w, session, link);

    if (link && probe) {
        amqp10_put_number(&w, AMQP10_UINT, probe->available);
        fields = put_consumer_state(&w, link, probe->is_active);
    }
    send_frame(session, frame_end(&w, fields));
}

void amqp10_send_activity(const struct amqp10_link *link, bool is_active)
{
    uint8_t bytes[FRAME_SIZE_MIN];
    struct writer w = writer_of(bytes, sizeof bytes);

    (void)begin_flow(&w, link->session, link);
    amqp10_put_null(&w); /* only the queue knows what is available */
    send_frame(link->session, frame_end(&w, put_consumer_state(&w, link, is_active)));
}

void amqp10_send_disposition(struct amqp10_session *session, const struct disposition *disposition)
{
    uint8_t bytes[FRAME_SIZE_MIN];

    if (disposition->count > 0)
        send_frame(session, frame_of_disposition(bytes, session->own_channel, disposition));
}

struct stream *amqp10_begin_transfer(struct amqp10_link *link, size_t payload_bytes, bool has_more)
{
    struct client *client = &link->conn->client;
    const struct transfer transfer = {
        .channel = link->session->own_channel,
        .handle = link->own_handle,
        .id = link->out.id,
        .payload_bytes = (uint32_t)payload_bytes,
        .is_settled = link->mode == SEND_SETTLED,
        .has_more = has_more,
    };

    link->session->window--;
    link->session->next_outgoing++;
    if (client->stream.fd == -1) /* the client has gone, and its last input is being parsed */
        return NULL;
    frame_put_transfer(stream_reserve(&client->stream, TRANSFER_HEAD_BYTES), &transfer);
    stream_commit(&client->stream, TRANSFER_HEAD_BYTES);
    return &client->stream;
}

void amqp10_send_transfer(struct amqp10_link *link, struct str payload, bool has_more)
{
    struct stream *socket = amqp10_begin_transfer(link, payload.len, has_more);

    if (!socket)
        return;
    stream_write(socket, payload.data, payload.len);
    flow_note_output(&link->conn->client.flow, socket);
}
