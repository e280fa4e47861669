/* SPDX-License-Identifier: Apache-2.0 */
/* SASL (AMQP 1.0, 5.3). Proton's own would load the plugins of Cyrus SASL on a shard. */
#include "links/client/amqp10_client.h"

#include "proto/amqp10/frame.h"

#define FRAME_MAX_BYTES 8192U

void amqp10_client_begin_login(struct amqp10_client *client)
{
    client->state = client->address.skips_sasl ? CLIENT10_OPEN : CLIENT10_AWAITS_HEADER;
    if (!client->address.skips_sasl)
        stream_write(&client->socket.stream, AMQP10_SASL_HEADER.data, AMQP10_SASL_HEADER.len);
}

static void send_init(struct amqp10_client *client)
{
    enum address_mechanism mechanism = address_amqp10_mechanism(&client->address);
    struct writer w =
        writer_of(stream_reserve(&client->socket.stream, FRAME_MAX_BYTES), FRAME_MAX_BYTES);
    char response[ADDRESS_RESPONSE_MAX];

    frame_begin(&w, AMQP10_SASL_INIT, 0);
    amqp10_put_symbol(&w, str_from_c(address_mechanism_name(mechanism)));
    amqp10_put_binary(&w, address_response(&client->address, mechanism, response));
    stream_commit(&client->socket.stream, frame_end(&w, 2).len);
}

size_t amqp10_client_log_in(struct amqp10_client *client, struct str input)
{
    struct frame frame;
    enum frame_status status = frame_read(input, FRAME_MAX_BYTES, &frame);

    if (status == FRAME_INCOMPLETE)
        return 0;
    if (client->state == CLIENT10_AWAITS_HEADER && str_starts_with(input, AMQP10_SASL_HEADER)) {
        client->state = CLIENT10_AWAITS_MECHANISMS;
        return AMQP10_SASL_HEADER.len;
    }
    if (client->state == CLIENT10_AWAITS_HEADER || status == FRAME_BAD_HEADER) {
        amqp10_client_fail(client, "the server does not speak AMQP 1.0 with SASL");
        return 0;
    }
    if (client->state == CLIENT10_AWAITS_MECHANISMS) {
        client->state = CLIENT10_AWAITS_OUTCOME;
        send_init(client);
    } else if (status == FRAME_COMPLETE && frame.fields.kind == AMQP10_SASL_OUTCOME &&
               frame_number(&frame, 0) == 0) {
        client->state = CLIENT10_OPEN;
    } else {
        amqp10_client_fail(client, "the login was refused");
    }
    return frame.size;
}
