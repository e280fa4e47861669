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
#define RECORD_KIND "retained"
#define REQUEST_MAX 1024U
#define CONNECT_WITH_LOGIN_AND_CLEAN_START 0xC2U
#define SUBSCRIBE_FLAGS 2U
/* Only one request is open at a time. */
#define PACKET_ID 1U

struct mqtt_client {
    struct wire wire;
    enum mqtt_version version;
};

struct reading {
    struct mqtt_client from;
    json_t *found;          /* the messages (pack_message), by key_of */
    uint64_t quiet_from_ms; /* when the broker last sent a retained message or a SUBACK */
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

/* The vhost "" is MQTT's default. Each session has its own client id, because RabbitMQ may close a connection whose
 * predecessor's queue is still being deleted. */
static void log_in(struct mqtt_client *client, const struct move *move, struct side *side,
                   const char *vhost)
{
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
    mqtt_write_binary(&w, arena_print(&side->arena, MOVE_MARK "-%d-%llu", getpid(),
                                      (unsigned long long)clock_mono_ms()));
    mqtt_write_binary(&w, arena_print(&side->arena, "%s%s%s", vhost, vhost[0] ? ":" : "",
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

/* ---- reading ---- */

/* RabbitMQ delivers the topic "a.b" as "a/b", so topics are compared as routing keys. */
static struct mqtt_name key_of(struct str topic)
{
    struct mqtt_name key;

    mqtt_topic_to_key(topic, false, &key);
    return key;
}

static json_t *pack_bytes(struct str bytes)
{
    return json_stringn_nocheck(bytes.len > 0 ? bytes.data : "", bytes.len);
}

/* The digest is 0 for an empty payload, which clears a topic. It fits a number of JSON. */
static json_t *pack_message(const struct mqtt_message *message)
{
    uint64_t digest = message->payload.len > 0 ? str_hash(message->payload, 0) >> 16 | 1 : 0;

    return json_pack("{s:o, s:o, s:o, s:i, s:I}", "topic", pack_bytes(message->topic), "properties",
                     pack_bytes(message->properties), "payload", pack_bytes(message->payload),
                     "qos", message->qos, "digest", (json_int_t)digest);
}

static struct mqtt_message unpack_message(const json_t *packed)
{
    return (struct mqtt_message){.topic = json_text(json_object_get(packed, "topic")),
                                 .properties = json_text(json_object_get(packed, "properties")),
                                 .payload = json_text(json_object_get(packed, "payload")),
                                 .qos = (uint8_t)object_number(packed, "qos"),
                                 .retain = true};
}

/* Reads one packet, and keeps it if it is a retained message. */
static struct mqtt_packet take_packet(struct reading *reading)
{
    struct mqtt_packet packet = read_packet(&reading->from);
    struct mqtt_publish got;
    uint8_t id[2];

    if (packet.type != MQTT_PUBLISH)
        return packet;
    if (mqtt_read_publish(&packet, reading->from.version, &got)) {
        wire_fail(&reading->from.wire, "a message is malformed");
        return packet;
    }
    if (got.message.retain) {
        struct mqtt_name key = key_of(got.message.topic);
        json_object_setn_new_nocheck(reading->found, key.text, key.len, pack_message(&got.message));
        reading->quiet_from_ms = clock_mono_ms();
    }
    store_u16(id, got.id);
    if (got.message.qos > 0)
        send_packet(&reading->from, MQTT_PUBACK, 0, str_of(id, sizeof id));
    return packet;
}

/* `type` is MQTT_SUBSCRIBE or MQTT_UNSUBSCRIBE. Returns the answer. */
static struct mqtt_packet ask(struct reading *reading, enum mqtt_type type, struct str topic)
{
    size_t size = REQUEST_MAX + topic.len;
    struct writer w = writer_of(mem_alloc(size), size);
    struct mqtt_packet answer;

    writer_u16(&w, PACKET_ID);
    put_no_properties(&reading->from, &w);
    mqtt_write_binary(&w, topic);
    if (type == MQTT_SUBSCRIBE)
        writer_u8(&w, 1); /* QoS */
    send_packet(&reading->from, type, SUBSCRIBE_FLAGS, writer_text(&w));
    mem_free(w.start);
    do
        answer = take_packet(reading);
    while (answer.type == MQTT_PUBLISH);
    return answer;
}

static void subscribe(struct reading *reading, struct str topic)
{
    struct mqtt_packet answer = ask(reading, MQTT_SUBSCRIBE, topic);

    if (answer.type != MQTT_SUBACK || answer.body.len == 0 ||
        (uint8_t)answer.body.data[answer.body.len - 1] >= MQTT_UNSPECIFIED)
        wire_fail(&reading->from.wire, "the subscription to '%.*s' is refused", STR_ARG(topic));
    reading->quiet_from_ms = clock_mono_ms();
}

/* Adds the retained messages of these topics to `found`. False: stderr says why it has failed. */
static bool read_messages(struct move *move, struct side *side, const char *vhost,
                          const json_t *topics, json_t *found)
{
    for (size_t first = 0; first < json_array_size(topics); first += TOPICS_PER_SESSION) {
        size_t end = MIN(first + TOPICS_PER_SESSION, json_array_size(topics));
        struct reading reading = {.found = found};
        struct wire *wire = &reading.from.wire;

        log_in(&reading.from, move, side, vhost);
        for (size_t i = first; i < end && wire_works(wire); i++)
            subscribe(&reading, json_text(json_array_get(topics, i)));
        while (wire_works(wire) && clock_mono_ms() < reading.quiet_from_ms + QUIET_MS &&
               wire_await(wire, QUIET_MS))
            (void)take_packet(&reading);
        /* RabbitMQ may disconnect a publisher whose message meets a queue that is being deleted. */
        for (size_t i = first; i < end && wire_works(wire); i++)
            (void)ask(&reading, MQTT_UNSUBSCRIBE, json_text(json_array_get(topics, i)));
        if (!log_out(&reading.from, side))
            return false;
    }
    return true;
}

/* ---- the copy ---- */

/* The record has each topic, with the digest of the message that both brokers had last. */
static void record_message(struct move *move, const char *vhost, const char *key,
                           const json_t *message)
{
    record_set(move, RECORD_KIND, vhost, key,
               json_pack("{s:O, s:I}", "topic", json_object_get(message, "topic"), "digest",
                         object_number(message, "digest")));
}

static long long recorded_digest(const struct move *move, const char *vhost, const char *key)
{
    return object_number(record_get(move, RECORD_KIND, vhost, key), "digest");
}

/* A topic without a message gets an empty one, and so does a filter. */
static void add_empty_messages(const json_t *topics, json_t *messages, bool names_them)
{
    FOR_EACH_OBJECT (topic, topics) {
        const struct mqtt_message empty = {.topic = json_text(topic), .qos = 1};
        struct mqtt_name key = key_of(empty.topic);

        if (json_object_getn(messages, key.text, key.len))
            continue;
        json_object_setn_new_nocheck(messages, key.text, key.len, pack_message(&empty));
        if (names_them && mqtt_topic_is_valid(empty.topic))
            escape_print_line(stdout, "Topic '%s' has no retained message", empty.topic.data);
    }
}

/* Removes the messages whose topics have changed at the target too, because moved clients have the last word. */
static bool spare_newer_messages(struct move *move, const char *vhost, json_t *changed)
{
    json_t *topics = json_array();
    json_t *present = json_object();
    const char *key;
    json_t *message;
    void *next;
    bool works;

    json_object_foreach(changed, key, message)
    {
        json_array_append(topics, json_object_get(message, "topic"));
    }
    works = read_messages(move, &move->target, vhost, topics, present);
    json_object_foreach_safe(changed, next, key, message)
    {
        long long digest = object_number(json_object_get(present, key), "digest");

        if (!works || digest == recorded_digest(move, vhost, key))
            continue;
        if (digest == object_number(message, "digest"))
            record_message(move, vhost, key, message);
        else
            escape_print_line(stderr,
                              "Warning: the retained message of topic '%s' has changed at both "
                              "brokers. The new broker keeps its own",
                              json_string_in(message, "topic"));
        json_object_del(changed, key);
    }
    json_decref(topics);
    json_decref(present);
    return works;
}

static bool write_messages(struct move *move, const char *vhost, json_t *messages)
{
    struct mqtt_client to = {0};
    const char *key;
    json_t *packed;

    log_in(&to, move, &move->target, vhost);
    json_object_foreach(messages, key, packed)
    {
        const struct mqtt_message message = unpack_message(packed);

        publish(&to, &message);
        if (wire_works(&to.wire))
            record_message(move, vhost, key, packed);
    }
    return log_out(&to, &move->target);
}

static int copy_topics(struct move *move, const char *vhost, const json_t *topics, bool copies_all)
{
    json_t *messages = json_object();
    json_t *changed = json_object();
    bool works = read_messages(move, &move->source, vhost, topics, messages);
    const char *key;
    json_t *message;

    add_empty_messages(topics, messages, works && copies_all);
    json_object_foreach(messages, key, message)
    {
        long long digest = object_number(message, "digest");

        if (digest != recorded_digest(move, vhost, key) || (copies_all && digest != 0))
            json_object_set_nocheck(changed, key, message);
        else
            record_message(move, vhost, key, message);
    }
    works = works && (copies_all || spare_newer_messages(move, vhost, changed)) &&
            write_messages(move, vhost, changed);
    if (works)
        printf("%zu retained messages %s\n", json_object_size(changed),
               copies_all ? "copied" : "updated");
    json_decref(messages);
    json_decref(changed);
    return works ? record_save(move) : EXIT_UNAVAILABLE;
}

int retained_copy(struct move *move, const json_t *topics)
{
    return copy_topics(move, move->options.vhost ? move->options.vhost : "", topics,
                       move->options.with_definitions);
}

int retained_update(struct move *move)
{
    json_t *all = record_collect(move, "topic");
    int code = EXIT_SUCCESS;
    const char *vhost;
    json_t *topics;

    json_object_foreach(all, vhost, topics)
    {
        if (vhost[0] && !move->options.vhost &&
            !objects_first(move_defined(move, "vhosts"), "name", vhost))
            continue;
        if (!side_speaks(&move->source, "mqtt"))
            escape_print_line(stderr,
                              "Warning: the retained messages of %zu topics may be out of date, "
                              "because the old broker has no MQTT listener",
                              json_array_size(topics));
        else if (copy_topics(move, vhost, topics, false) != EXIT_SUCCESS)
            code = EXIT_UNAVAILABLE;
    }
    json_decref(all);
    return code;
}
