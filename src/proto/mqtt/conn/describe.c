/* SPDX-License-Identifier: Apache-2.0 */
/* An MQTT connection as listings show it. */
#include "proto/mqtt/conn/conn.h"

#include "core/table.h"
#include "proto/mqtt/conn/mqtt.h"

/* The further columns of list_mqtt_connections. */
static struct str write_details(const struct mqtt_conn *conn, const struct session_record *record)
{
    struct writer w = writer_of(conn->shard->details, sizeof conn->shard->details);

    table_put_longstr(&w, STR("client_id"), conn->client_id);
    table_put_longstr(&w, STR("exchange"), conn->shard->exchange);
    table_put_bool(&w, STR("clean_sess"), conn->clean_start);
    table_put_bool(&w, STR("will_defined"), record->will.len > 0);
    table_put_i64(&w, STR("session_expiry"), record->expiry_s);
    table_put_i64(&w, STR("prefetch"), conn->window);
    table_put_i64(&w, STR("subscriptions"),
                  conn->filters.count + (int64_t)table_count(record->shares));
    table_put_i64(&w, STR("messages_unconfirmed"), conn->acks.count);
    table_put_i64(&w, STR("messages_unacknowledged"),
                  conn->outbox ? conn->outbox->flights.ring.count : 0);
    return str_of(w.start, writer_len(&w));
}

void mqtt_describe(const struct client *client, struct connection_description *out)
{
    static const char *const names[][MQTT_5 + 1] = {
        {[MQTT_3_1] = "MQTT 3-1-0", [MQTT_3_1_1] = "MQTT 3-1-1", [MQTT_5] = "MQTT 5-0"},
        {[MQTT_3_1] = "Web MQTT 3-1-0", [MQTT_3_1_1] = "Web MQTT 3-1-1", [MQTT_5] = "Web MQTT 5-0"},
    };
    const struct mqtt_conn *conn = CONTAINER_OF(client, const struct mqtt_conn, client);

    if (conn->version != 0)
        out->protocol = names[client->base.port->protocol == &web_mqtt_protocol][conn->version];
    if (conn->session)
        out->details = write_details(conn, &conn->session->record);
    if (conn->copies && client->state == CLIENT_OPEN && mqtt_copies_meet_alarm(conn))
        out->state = "blocked"; /* Its retained messages wait for the end of the alarm. */
    out->client_properties = conn->client_properties;
    out->has_mqtt_events = true;
    out->heartbeat_s = conn->keepalive_s;
    out->memory_bytes = sizeof *conn + conn->filters.count * sizeof *conn->filters.all;
}
