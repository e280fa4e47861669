/* SPDX-License-Identifier: Apache-2.0 */
/* An MQTT client subscribes at the source, and publishes what is retained there at the target. */
#include "tools/ctl/move/retained.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/mem.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/codec/topic.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/move/survey.h"
#include "tools/ctl/move/wire.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define TOPICS_BYTES_MAX (256U << 20)
/* MQTT does not say when the last retained message has come, so the client waits this long for another. */
#define QUIET_MS 2000
/* A session may have only so many subscriptions. */
#define TOPICS_PER_SESSION 5000U
#define REQUEST_MAX 1024U
#define CONNECT_WITH_LOGIN_AND_CLEAN_START 0xC2U
#define SUBSCRIBE_FLAGS 2U
/* Only one request is open at a time. */
#define PACKET_ID 1U

struct mqtt_client {
    struct wire wire;
    enum mqtt_version version;
};

struct copy {
    struct mqtt_client from;
    struct mqtt_client to;
    json_t *copied;         /* Its keys are those of key_of. */
    uint64_t quiet_from_ms; /* when the source last sent a retained message or a SUBACK */
};

/* ---- the file ---- */

static const char *fault_of_topic(const struct move *move, struct str topic)
{
    if (topic.len == 0 || topic.len > UINT16_MAX || !mqtt_is_text(topic))
        return "is not a topic of at most 65535 bytes";
    if (!mqtt_topic_is_valid(topic) && !side_is_tokkimq(&move->source))
        return "has a wildcard, by which RabbitMQ finds no retained messages";
    return NULL;
}

static json_t *parse_topics(const struct move *move, struct str text)
{
    json_t *topics = json_array();

    for (size_t number = 1; text.len > 0; number++) {
        struct str topic = text_cut(&text, '\n');
        const char *fault = topic.len > 0 ? fault_of_topic(move, topic) : NULL;
        if (fault) {
            print_errorf("line %zu of '%s' %s", number, move->options.retained_file, fault);
            json_decref(topics);
            return NULL;
        }
        if (topic.len > 0)
            json_array_append_new(topics, json_of_text(topic));
    }
    return topics;
}

json_t *retained_read_topics(const struct move *move)
{
    FILE *file = fopen(move->options.retained_file, "re");
    struct saved_text text = {0};
    int rc = file ? saved_text_read(file, TOPICS_BYTES_MAX, &text) : -errno;
    const char *fault = rc == 0 ? saved_text_normalize(&text) : err_text(rc);
    json_t *topics = fault ? NULL : parse_topics(move, str_of(text.data, text.len));

    if (fault)
        print_errorf("cannot read the topics in '%s': %s", move->options.retained_file, fault);
    saved_text_fini(&text);
    if (file)
        (void)fclose(file);
    return topics;
}

/* ---- the client ---- */

static void send_packet(struct mqtt_client *client, enum mqtt_type type, unsigned flags,
                        struct str body)
{
    size_t size = MQTT_HEADER_MAX + body.len;
    struct writer w = writer_of(mem_alloc(size), size);

    mqtt_write_header(&w, type, flags, body.len);
    writer_str(&w, body);
    wire_send(&client->wire, writer_text(&w));
    mem_free(w.start);
}

/* The packet lasts until the next read. After an error it has no type. */
static struct mqtt_packet read_packet(struct mqtt_client *client)
{
    uint8_t header[MQTT_HEADER_MAX] = {0};
    struct writer w = writer_of(header, sizeof header);
    struct cursor length = cursor_of(header + 1, sizeof header - 1);
    struct str body;

    writer_str(&w, wire_read(&client->wire, 2));
    for (size_t last = 1; last + 1 < sizeof header && header[last] >= 0x80; last++)
        writer_str(&w, wire_read(&client->wire, 1));
    body = wire_read(&client->wire, mqtt_read_varint(&length));
    if (!wire_works(&client->wire))
        return (struct mqtt_packet){.body = body};
    return (struct mqtt_packet){
        .type = (enum mqtt_type)(header[0] >> 4), .flags = header[0] & 0xFU, .body = body};
}

static void put_no_properties(const struct mqtt_client *client, struct writer *w)
{
    if (client->version == MQTT_5)
        mqtt_write_varint(w, 0);
}

static void log_in(struct mqtt_client *client, const struct move *move, struct side *side)
{
    const char *vhost = move->options.vhost;
    uint8_t bytes[REQUEST_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct mqtt_packet answer;

    wire_open(&client->wire, move, side, "mqtt");
    client->version = side_is_at_least(side, 3, 13) ? MQTT_5 : MQTT_3_1_1;
    mqtt_write_binary(&w, STR("MQTT"));
    writer_u8(&w, (uint8_t)client->version);
    writer_u8(&w, CONNECT_WITH_LOGIN_AND_CLEAN_START);
    writer_u16(&w, 0); /* no keepalive */
    put_no_properties(client, &w);
    mqtt_write_binary(&w, arena_print(&side->arena, MOVE_MARK "-%d", getpid()));
    mqtt_write_binary(&w, arena_print(&side->arena, "%s%s%s", vhost ? vhost : "", vhost ? ":" : "",
                                      move->address.uri.user));
    mqtt_write_binary(&w, str_from_c(move->address.uri.password));
    send_packet(client, MQTT_CONNECT, 0, writer_text(&w));
    answer = read_packet(client);
    if (answer.type != MQTT_CONNACK || answer.body.len < 2 || answer.body.data[1] != MQTT_SUCCESS)
        wire_fail(&client->wire, "the MQTT login of user '%s' is refused", move->address.uri.user);
}

/* False: the session has had an error, which is printed. */
static bool log_out(struct mqtt_client *client, const struct side *side)
{
    bool has_worked = wire_works(&client->wire);

    if (!has_worked)
        print_errorf("cannot copy the retained messages; at %s: %s", side->shown,
                     client->wire.error);
    send_packet(client, MQTT_DISCONNECT, 0, STR(""));
    wire_close(&client->wire);
    return has_worked;
}

/* QoS 0 has no acknowledgement, so a ping shows that the broker has taken the message. */
static void publish(struct mqtt_client *client, const struct mqtt_message *message)
{
    size_t size = mqtt_publish_size(client->version, message);
    struct writer w = writer_of(mem_alloc(size), size);
    struct mqtt_packet answer;

    mqtt_write_publish(&w, client->version,
                       &(struct mqtt_publish){.message = *message, .id = PACKET_ID});
    writer_str(&w, message->payload);
    wire_send(&client->wire, writer_text(&w));
    mem_free(w.start);
    if (message->qos == 0)
        send_packet(client, MQTT_PINGREQ, 0, STR(""));
    answer = read_packet(client);
    if (answer.type != (message->qos == 0 ? MQTT_PINGRESP : MQTT_PUBACK) ||
        (answer.body.len > 2 && (uint8_t)answer.body.data[2] >= MQTT_UNSPECIFIED))
        wire_fail(&client->wire, "the message of topic '%.*s' is refused", STR_ARG(message->topic));
}

/* ---- the copy ---- */

/* RabbitMQ delivers the topic "a.b" as "a/b", so topics are compared as routing keys. */
static struct mqtt_name key_of(struct str topic)
{
    struct mqtt_name key;

    mqtt_topic_to_key(topic, false, &key);
    return key;
}

static bool copy_works(const struct copy *copy)
{
    return wire_works(&copy->from.wire) && wire_works(&copy->to.wire);
}

/* Reads one packet of the source, and passes it on if it is a retained message. */
static struct mqtt_packet relay_packet(struct copy *copy)
{
    struct mqtt_packet packet = read_packet(&copy->from);
    struct mqtt_publish got;
    uint8_t id[2];

    if (packet.type != MQTT_PUBLISH)
        return packet;
    if (mqtt_read_publish(&packet, copy->from.version, &got)) {
        wire_fail(&copy->from.wire, "a message is malformed");
        return packet;
    }
    if (got.message.retain) {
        struct mqtt_name key = key_of(got.message.topic);
        publish(&copy->to, &got.message);
        json_object_setn_new(copy->copied, key.text, key.len, json_true());
        copy->quiet_from_ms = clock_mono_ms();
    }
    store_u16(id, got.id);
    if (got.message.qos > 0)
        send_packet(&copy->from, MQTT_PUBACK, 0, str_of(id, sizeof id));
    return packet;
}

static void subscribe(struct copy *copy, struct str topic)
{
    size_t size = REQUEST_MAX + topic.len;
    struct writer w = writer_of(mem_alloc(size), size);
    struct mqtt_packet answer;

    writer_u16(&w, PACKET_ID);
    put_no_properties(&copy->from, &w);
    mqtt_write_binary(&w, topic);
    writer_u8(&w, 1); /* QoS */
    send_packet(&copy->from, MQTT_SUBSCRIBE, SUBSCRIBE_FLAGS, writer_text(&w));
    mem_free(w.start);
    do
        answer = relay_packet(copy);
    while (answer.type == MQTT_PUBLISH);
    if (answer.type != MQTT_SUBACK || answer.body.len == 0 ||
        (uint8_t)answer.body.data[answer.body.len - 1] >= MQTT_UNSPECIFIED)
        wire_fail(&copy->from.wire, "the subscription to '%.*s' is refused", STR_ARG(topic));
    copy->quiet_from_ms = clock_mono_ms();
}

/* Copies the topics of one session, which begin at `first`. False: stderr says why it has failed. */
static bool copy_some(struct move *move, const json_t *topics, size_t first, json_t *copied)
{
    size_t end = MIN(first + TOPICS_PER_SESSION, json_array_size(topics));
    struct copy copy = {.copied = copied};
    bool has_read;

    log_in(&copy.from, move, &move->source);
    log_in(&copy.to, move, &move->target);
    for (size_t i = first; i < end && copy_works(&copy); i++)
        subscribe(&copy, json_text(json_array_get(topics, i)));
    while (copy_works(&copy) && clock_mono_ms() < copy.quiet_from_ms + QUIET_MS &&
           wire_await(&copy.from.wire, QUIET_MS))
        (void)relay_packet(&copy);
    has_read = log_out(&copy.from, &move->source);
    return log_out(&copy.to, &move->target) && has_read;
}

int retained_copy(struct move *move, const json_t *topics)
{
    json_t *copied = json_object();
    bool works = true;

    for (size_t first = 0; works && first < json_array_size(topics); first += TOPICS_PER_SESSION)
        works = copy_some(move, topics, first, copied);
    FOR_EACH_OBJECT (topic, topics) {
        struct mqtt_name key = key_of(json_text(topic));
        if (works && mqtt_topic_is_valid(json_text(topic)) &&
            !json_object_getn(copied, key.text, key.len))
            escape_print_line(stdout, "Topic '%s' has no retained message",
                              json_string_value(topic));
    }
    if (works)
        printf("%zu retained messages copied\n", json_object_size(copied));
    json_decref(copied);
    return works ? EXIT_SUCCESS : EXIT_UNAVAILABLE;
}
