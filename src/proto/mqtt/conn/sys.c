/* SPDX-License-Identifier: Apache-2.0 */
/* Each subscriber has a timer and gets the figures directly, so they never reach a queue. */
#include "proto/mqtt/conn/sys.h"

#include "base/mem.h"
#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/conn/conn.h"

#include <stdio.h>

/* Owner: the connection. Thread: its shard. Freed by: mqtt_sys_end. */
struct mqtt_sys_watch {
    struct timer timer;
    struct mqtt_conn *conn;
};

static const struct mqtt_filter *find_filter(const struct mqtt_conn *conn, struct str topic)
{
    struct mqtt_name key;

    mqtt_topic_to_key(topic, false, &key);
    for (uint32_t i = 0; i < conn->filters.count; i++)
        if (mqtt_key_matches(conn->filters.all[i].key, mqtt_name_str(&key)))
            return &conn->filters.all[i];
    return NULL;
}

static void send_text(struct mqtt_conn *conn, const char *topic, const char *text)
{
    struct mqtt_publish publish = {
        .message = {.topic = str_from_c(topic), .payload = str_from_c(text)}};
    const struct mqtt_filter *filter = find_filter(conn, publish.message.topic);
    uint8_t properties[8];
    struct writer w = writer_of(properties, sizeof properties);
    size_t size;

    if (filter && filter->options.id != 0)
        mqtt_property_put_number(&w, MQTT_SUBSCRIPTION_ID, filter->options.id);
    publish.message.properties = str_of(properties, writer_len(&w));
    size = mqtt_publish_size(conn->version, &publish.message);
    if (!filter || size > conn->packet_max_bytes ||
        conn->client.stream.out_bytes > CONN_OUTPUT_HIGH)
        return;
    w = mqtt_output_begin(conn, size);
    mqtt_write_publish(&w, conn->version, &publish);
    writer_str(&w, publish.message.payload);
    mqtt_output_end(conn, &w);
}

static void send_number(struct mqtt_conn *conn, const char *topic, uint64_t number,
                        const char *unit)
{
    char text[48];

    snprintf(text, sizeof text, "%llu%s", (unsigned long long)number, unit);
    send_text(conn, topic, text);
}

static void send_count(struct mqtt_conn *conn, const char *topic, const struct mqtt_usage *usage,
                       enum mqtt_count what)
{
    uint64_t sum = 0;

    for (uint16_t i = 0; i < conn->shard->service->shard_count; i++)
        sum += atomic_load_explicit(&usage->counts[i].of[what], memory_order_relaxed);
    send_number(conn, topic, sum, "");
}

/* The names are Mosquitto's. */
static void send_figures(struct mqtt_conn *conn)
{
    struct mqtt_service *service = conn->shard->service;
    const struct mqtt_usage *usage = mqtt_usage_of(service, conn->channel.vhost);

    send_text(conn, "$SYS/broker/version", "TokkiMQ " TOKKIMQ_VERSION);
    send_number(conn, "$SYS/broker/uptime", node_uptime_s(service->node), " seconds");
    send_count(conn, "$SYS/broker/clients/connected", usage, MQTT_CONNECTED);
    send_count(conn, "$SYS/broker/clients/total", usage, MQTT_SESSIONS);
    send_count(conn, "$SYS/broker/publish/messages/received", usage, MQTT_RECEIVED);
    send_count(conn, "$SYS/broker/publish/messages/sent", usage, MQTT_SENT);
    send_number(conn, "$SYS/broker/retained messages/count", usage->retained_count, "");
    send_number(conn, "$SYS/broker/retained messages/bytes", usage->retained_bytes, "");
}

static void on_timer(struct timer *timer)
{
    mqtt_sys_watch(CONTAINER_OF(timer, struct mqtt_sys_watch, timer)->conn);
}

void mqtt_sys_watch(struct mqtt_conn *conn)
{
    struct shard *shard = conn->client.broker->shard;
    uint64_t interval_ms = conn->shard->settings->sys_interval_s * 1000ULL;

    if (interval_ms == 0 || conn->client.state != CLIENT_OPEN ||
        !mqtt_filters_have_prefix(&conn->filters, STR("$SYS.")))
        return;
    send_figures(conn);
    if (!conn->sys) {
        conn->sys = mem_alloc_zero(sizeof *conn->sys);
        conn->sys->conn = conn;
        timer_init(&conn->sys->timer, on_timer);
    }
    timer_start(&shard->timers, &conn->sys->timer, shard->now_ms + interval_ms);
}

void mqtt_sys_end(struct mqtt_conn *conn)
{
    if (!conn->sys)
        return;
    timer_stop(&conn->client.broker->shard->timers, &conn->sys->timer);
    mem_free(conn->sys);
    conn->sys = NULL;
}
