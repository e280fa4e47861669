/* SPDX-License-Identifier: Apache-2.0 */
/* The held packets stay in the connection's input, so they count for the limits like any unfinished message. */
#include "proto/mqtt/conn/held.h"

#include "proto/mqtt/conn/conn.h"

/* So much of a subscriber's input may wait for max-bytes while its acknowledgements are still read. */
#define HELD_MAX_BYTES (256U * 1024U)

static bool may_overtake(const struct mqtt_packet *packet)
{
    return packet->type == MQTT_PUBACK || packet->type == MQTT_PUBREC ||
           packet->type == MQTT_PUBCOMP || packet->type == MQTT_PINGREQ;
}

size_t mqtt_overtake_held(struct mqtt_conn *conn, struct str input)
{
    struct client *client = &conn->client;
    char *bytes = (char *)(uintptr_t)input.data; /* nobody else points at unparsed input */
    bool is_subscriber = conn->is_connected && conn->channel.subscription_count > 0;
    size_t at = conn->held_bytes;
    struct mqtt_packet packet;
    size_t handled;

    if (!flow_read_on(&client->flow,
                      is_subscriber && input.len <= HELD_MAX_BYTES && client_may_send_more(client)))
        return 0;
    while (client->state == CLIENT_OPEN &&
           mqtt_read_packet(str_of(bytes + at, input.len - at), &packet) == 0) {
        if (!may_overtake(&packet)) {
            memmove(bytes + conn->held_bytes, bytes + at, packet.size);
            conn->held_bytes += packet.size;
        } else if (mqtt_handle(conn, &packet) != 0) {
            break;
        }
        at += packet.size;
    }
    handled = at - conn->held_bytes;
    if (handled > 0)
        memmove(bytes + handled, bytes, conn->held_bytes);
    return handled;
}

/* Nothing else frees what retained messages take of max-bytes, so their deletion passes that limit like a commit. */
static bool meets_alarm(struct mqtt_conn *conn, const struct mqtt_packet *packet, bool is_complete)
{
    struct flow *flow = &conn->client.flow;

    if (packet->type == MQTT_PUBLISH && mqtt_qos_of(packet) > 0)
        mqtt_session_note_use(conn->session); /* The client must keep a message that is held. */
    return is_complete && conn->client.state == CLIENT_OPEN && mqtt_deletes_retained(conn, packet)
               ? flow_holds_transaction(flow)
               : flow_holds_publish(flow);
}

bool mqtt_is_held(struct mqtt_conn *conn, const struct mqtt_packet *packet, struct str input,
                  bool is_complete)
{
    (void)input;
    return meets_alarm(conn, packet, is_complete);
}
