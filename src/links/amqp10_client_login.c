/* SPDX-License-Identifier: Apache-2.0 */
/* SASL (AMQP 1.0, 5.3). Proton's own would load the plugins of Cyrus SASL on a shard. */
#include "links/amqp10_client.h"

#include "core/amqp10/types.h"

#define SASL_HEADER STR("AMQP\3\1\0\0")
#define SASL_INIT 0x41
#define SASL_OUTCOME 0x44
#define FRAME_HEAD_BYTES 8U
#define FRAME_MAX_BYTES 8192U

void amqp10_client_begin_login(struct amqp10_client *client)
{
    client->state = client->address.skips_sasl ? CLIENT10_OPEN : CLIENT10_AWAITS_HEADER;
    if (!client->address.skips_sasl)
        stream_write(&client->socket.stream, SASL_HEADER.data, SASL_HEADER.len);
}

static enum address_mechanism mechanism_of(const struct address *address)
{
    if (address->mechanisms & MECHANISM_EXTERNAL)
        return MECHANISM_EXTERNAL;
    return (address->mechanisms & MECHANISM_PLAIN) && address->uri.has_user ? MECHANISM_PLAIN
                                                                            : MECHANISM_ANONYMOUS;
}

static void send_init(struct amqp10_client *client)
{
    enum address_mechanism mechanism = mechanism_of(&client->address);
    struct writer w =
        writer_of(stream_reserve(&client->socket.stream, FRAME_MAX_BYTES), FRAME_MAX_BYTES);
    struct writer size = w;
    char response[ADDRESS_RESPONSE_MAX];
    size_t list;

    writer_str(&w, STR("\0\0\0\0\2\1\0\0")); /* size, data offset, type, channel */
    amqp10_put_descriptor(&w, SASL_INIT);
    list = amqp10_begin(&w, AMQP10_LIST);
    amqp10_put_symbol(&w, str_from_c(address_mechanism_name(mechanism)));
    amqp10_put_binary(&w, address_response(&client->address, mechanism, response));
    amqp10_end(&w, list, 2);
    writer_u32(&size, (uint32_t)writer_len(&w));
    stream_commit(&client->socket.stream, writer_len(&w));
}

static bool is_success(struct str body)
{
    struct amqp10_value outcome = amqp10_decode(body);
    struct amqp10_value code;

    amqp10_fields(&outcome, &code, 1);
    return amqp10_is_described_as(&outcome, SASL_OUTCOME, STR("amqp:sasl-outcome:list")) &&
           code.type == AMQP10_UBYTE && code.number == 0;
}

size_t amqp10_client_log_in(struct amqp10_client *client, struct str input)
{
    struct cursor in = cursor_of_str(input);
    size_t size = cursor_u32(&in);
    size_t offset = (size_t)cursor_u8(&in) * 4;

    if (input.len < FRAME_HEAD_BYTES)
        return 0;
    if (client->state == CLIENT10_AWAITS_HEADER && str_starts_with(input, SASL_HEADER)) {
        client->state = CLIENT10_AWAITS_MECHANISMS;
        return SASL_HEADER.len;
    }
    if (client->state == CLIENT10_AWAITS_HEADER || size > FRAME_MAX_BYTES ||
        offset < FRAME_HEAD_BYTES || offset > size) {
        amqp10_client_fail(client, "the server does not speak AMQP 1.0 with SASL");
        return 0;
    }
    if (input.len < size)
        return 0;
    if (client->state == CLIENT10_AWAITS_MECHANISMS) {
        client->state = CLIENT10_AWAITS_OUTCOME;
        send_init(client);
    } else if (is_success(str_of(input.data + offset, size - offset))) {
        client->state = CLIENT10_OPEN;
    } else {
        amqp10_client_fail(client, "the login was refused");
    }
    return size;
}
