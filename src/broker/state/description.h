/* SPDX-License-Identifier: Apache-2.0 */
/* What a protocol tells about its connections and sessions when they are listed. */
#ifndef TOKKI_BROKER_DESCRIPTION_H
#define TOKKI_BROKER_DESCRIPTION_H

#include "base/str.h"

#include <stdint.h>

struct sockaddr_storage;
struct stream;

/* Words are those of RabbitMQ's HTTP API. All that is pointed to is valid until the turn ends. */
struct connection_description {
    const char *protocol;       /* with its version: "AMQP 0-9-1" */
    const char *state;          /* "running" */
    const char *auth_mechanism; /* NULL: the client has not said how it logs in */
    const struct sockaddr_storage *peer;
    const struct stream *stream;
    uint64_t direct_id;           /* not 0: it has no socket, and is named by this number */
    struct str client_properties; /* a table */
    struct str
        details; /* a table of columns that only this protocol has; valid until the next describe */
    uint32_t heartbeat_s;
    uint32_t frame_max;
    uint32_t channel_max;
    uint32_t channels;
    /* The event connection.closed repeats connection.created, and properties are named by atoms. */
    bool has_mqtt_events;
    bool
        has_stomp_events; /* The event connection.created counts the one channel that is to come. */
    uint64_t blocked_ms;  /* since when an alarm stops it, since 1970; 0: none does */
    uint64_t
        memory_bytes; /* of itself and its channels, without buffers: those are counted by the shard */
};

struct session_description {
    uint32_t number; /* its channel */
    bool is_transactional;
    uint64_t kept_publishes; /* until the commit */
    uint64_t kept_settles;
};

#endif
