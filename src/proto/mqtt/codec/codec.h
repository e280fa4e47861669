/* SPDX-License-Identifier: Apache-2.0 */
/* MQTT packets: reading those of clients, writing those of servers. No allocation, no state. */
#ifndef TOKKI_MQTT_CODEC_H
#define TOKKI_MQTT_CODEC_H

#include "proto/mqtt/codec/properties.h"

/* The fixed header: type and flags, then the length of the body. */
#define MQTT_HEADER_MAX 5U

/* All strs of this file borrow from the received bytes. */
struct mqtt_packet {
    enum mqtt_type type;
    uint8_t flags;
    uint32_t size; /* with the fixed header */
    struct str body;
};

/* An application message: what a PUBLISH or a will carries. */
struct mqtt_message {
    struct str topic;
    struct str properties;
    struct str payload;
    uint8_t qos;
    bool retain;
};

struct mqtt_publish {
    struct mqtt_message message;
    uint16_t id; /* 0 with QoS 0 */
    bool is_duplicate;
};

struct mqtt_connect {
    enum mqtt_version version; /* for the answer; also set after a fault */
    bool clean_start;
    bool has_will;
    bool has_user;
    bool has_password;
    uint16_t keepalive_s;
    struct str properties;
    struct str client_id;
    struct mqtt_message will;
    struct str user;
    struct str password;
};

/* PUBACK, PUBREC, PUBREL, PUBCOMP; and DISCONNECT, which has no id. */
struct mqtt_ack {
    uint16_t id;
    uint8_t reason;
    struct str properties;
};

/* SUBSCRIBE and UNSUBSCRIBE. */
struct mqtt_subscribe {
    uint16_t id;
    uint32_t subscription_id; /* 0: none */
    uint32_t count;
    struct str filters; /* for mqtt_read_filter */
};

enum mqtt_retain_handling { MQTT_RETAINED_ALWAYS, MQTT_RETAINED_IF_NEW, MQTT_RETAINED_NEVER };

/* Of one subscription (MQTT 5, 3.8.3.1). */
struct mqtt_options {
    uint32_t id; /* subscription identifier; 0: none */
    uint8_t qos;
    bool no_local;
    bool retain_as_published;
    uint8_t retain_handling;
    /* No packet has this. The subscription is on a spare queue (conn/frozen_bindings.h). */
    bool is_spare;
};

/* ---- reading ---- */

/* The packet at the beginning of `bytes`. ERR_AGAIN: it is incomplete, and `out->size` is its size, or 0 while that is
 * unknown. ERR_CORRUPT: its length is malformed. */
MUST_CHECK int mqtt_read_packet(struct str bytes, struct mqtt_packet *out);

MUST_CHECK const struct mqtt_fault *mqtt_read_connect(const struct mqtt_packet *packet,
                                                      struct mqtt_connect *out);
/* The caller checks the topic (topic.h): it may be empty for an alias. */
MUST_CHECK const struct mqtt_fault *mqtt_read_publish(const struct mqtt_packet *packet,
                                                      enum mqtt_version version,
                                                      struct mqtt_publish *out);
MUST_CHECK const struct mqtt_fault *mqtt_read_ack(const struct mqtt_packet *packet,
                                                  enum mqtt_version version, struct mqtt_ack *out);
MUST_CHECK const struct mqtt_fault *mqtt_read_subscribe(const struct mqtt_packet *packet,
                                                        enum mqtt_version version,
                                                        struct mqtt_subscribe *out);
/* The next filter of a packet of `type`. Fills `options` but for the id. */
struct str mqtt_read_filter(struct cursor *in, enum mqtt_type type, enum mqtt_version version,
                            struct mqtt_options *options);

/* ---- writing; what the version does not have is left out ---- */

void mqtt_write_header(struct writer *w, enum mqtt_type type, unsigned flags, size_t body_bytes);
void mqtt_write_connack(struct writer *w, enum mqtt_version version, bool has_session,
                        enum mqtt_reason reason, struct str properties);
void mqtt_write_ack(struct writer *w, enum mqtt_version version, enum mqtt_type type,
                    const struct mqtt_ack *ack);
/* SUBACK or UNSUBACK, with one of `reasons` for each filter. */
void mqtt_write_suback(struct writer *w, enum mqtt_version version, enum mqtt_type type,
                       const struct mqtt_ack *ack, struct str reasons);
/* All of a PUBLISH before its payload, of which only the length is used. */
void mqtt_write_publish(struct writer *w, enum mqtt_version version,
                        const struct mqtt_publish *publish);
/* The size of that packet with its payload. */
size_t mqtt_publish_size(enum mqtt_version version, const struct mqtt_message *message);

#endif
