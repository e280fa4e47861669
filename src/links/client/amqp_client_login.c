/* SPDX-License-Identifier: Apache-2.0 */
/* What the client says in the handshake: who it is, its credentials, its limits. */
#include "links/client/amqp_client.h"

#include "core/table.h"

#define FRAME_MIN 4096U

/* 0: the server offers none that the address allows. */
static enum address_mechanism choose_mechanism(const struct address *address, struct str offered)
{
    static const enum address_mechanism order[] = {MECHANISM_EXTERNAL, MECHANISM_PLAIN,
                                                   MECHANISM_AMQPLAIN, MECHANISM_ANONYMOUS};

    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        if ((address->mechanisms & order[i]) &&
            str_has_word(offered, str_from_c(address_mechanism_name(order[i]))))
            return order[i];
    return address->fallback_mechanism;
}

static struct str write_properties(struct writer w, struct str title)
{
    static const char *const capabilities[] = {
        "publisher_confirms",     "exchange_exchange_bindings", "basic.nack",
        "consumer_cancel_notify", "connection.blocked",         "authentication_failure_close"};
    size_t mark = table_begin_nested(&w, STR("capabilities"), 'F');

    for (size_t i = 0; i < ARRAY_LEN(capabilities); i++)
        table_put_bool(&w, str_from_c(capabilities[i]), true);
    table_end(&w, mark);
    table_put_longstr(&w, STR("product"), STR("TokkiMQ"));
    table_put_longstr(&w, STR("connection_name"), title);
    return writer_text(&w);
}

void amqp_client_log_in(struct amqp_client *client, const struct amqp_connection_start *start)
{
    enum address_mechanism mechanism = choose_mechanism(&client->address, start->mechanisms);
    struct amqp_connection_start_ok reply = {.locale = STR("en_US")};
    char properties[2048];
    char response[ADDRESS_RESPONSE_MAX];

    if (mechanism == 0) {
        amqp_client_fail(client, "the server offers only these auth mechanisms: %.*s",
                         STR_ARG(start->mechanisms));
        return;
    }
    reply.mechanism = str_from_c(address_mechanism_name(mechanism));
    reply.client_properties =
        write_properties(writer_of(properties, sizeof properties), client->title);
    reply.response = address_response(&client->address, mechanism, response);
    amqp_client_send(client, 0, AMQP_CONNECTION_START_OK, &reply);
    client->events->greeted(client, start->server_properties);
}

/* 0 is no limit. */
static uint32_t lower_limit(uint32_t a, uint32_t b)
{
    return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

void amqp_client_tune(struct amqp_client *client, const struct amqp_connection_tune *tune)
{
    struct address *address = &client->address;
    uint32_t frame_max =
        lower_limit(lower_limit(tune->frame_max, address->frame_max), AMQP_LINK_PAYLOAD_MAX);
    const struct amqp_connection_open open = {.virtual_host = str_from_c(address->uri.vhost)};
    const struct amqp_connection_tune_ok reply = {
        .channel_max = (uint16_t)lower_limit(tune->channel_max, address->channel_max),
        .frame_max = MAX(frame_max, FRAME_MIN),
        .heartbeat = (uint16_t)lower_limit(tune->heartbeat, address->heartbeat_s),
    };

    client->frame_max = reply.frame_max;
    address->channel_max = reply.channel_max;
    address->heartbeat_s = reply.heartbeat;
    address->has_command_channel &= reply.channel_max != 1;
    amqp_client_send(client, 0, AMQP_CONNECTION_TUNE_OK, &reply);
    amqp_client_send(client, 0, AMQP_CONNECTION_OPEN, &open);
}
