/* SPDX-License-Identifier: Apache-2.0 */
/* An MQTT connection: its parts, and how a packet that takes several turns is handled. */
#ifndef TOKKI_MQTT_CONN_H
#define TOKKI_MQTT_CONN_H

#include "proto/client.h"
#include "proto/mqtt/codec/aliases.h"
#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/conn/acks.h"
#include "proto/mqtt/conn/outbox.h"
#include "proto/mqtt/conn/qos2.h"
#include "proto/mqtt/conn/retained_copies.h"
#include "proto/mqtt/conn/session.h"
#include "proto/mqtt/store/filters.h"
#include "proto/mqtt/store/quota.h"
#include "proto/mqtt/store/retained.h"

/* A handler of a packet returns 0, or ERR_AGAIN after it has started something that the connection waits for. Then
 * the same packet comes again. The steps of CONNECT, SUBSCRIBE and UNSUBSCRIBE do the same, and return ERR_REFUSED with
 * the reason in their request. */

/* How far the CONNECT, SUBSCRIBE or UNSUBSCRIBE in work has come.
 * Owner: the connection. Thread: its shard. Freed by: mqtt_request_end. */
struct mqtt_request {
    struct refusal refusal; /* of the last operation */
    uint32_t step;

    /* CONNECT */
    struct str will; /* packed, heap; the session takes it */
    uint32_t expiry_s;
    uint32_t checked_bindings; /* an authorization backend is asked about one at a time */
    bool has_session;

    /* SUBSCRIBE, UNSUBSCRIBE */
    struct mqtt_subscribe
        packet; /* of `filters` only the length is valid: the bytes that are left */
    bool was_subscribed;
    /* These three flags are about the filter in work (frozen_bindings.h). */
    bool is_frozen;
    bool is_spare;
    bool is_retry;       /* Its first attempt has timed out. */
    bool wants_copies;   /* A filter has asked for retained messages. */
    bool has_met_outage; /* A filter was refused because a majority or a queue is down. */
    /* This has a bit for each queue whose backlog is counted (retained_order.h). */
    uint32_t counted_queues;
    uint32_t answered;
    uint8_t reasons[];
};

/* A node may have very many that are idle, so what only some of them need is made on first use.
 * Owner: itself. Thread: its shard. Freed by: client_ops.free. */
struct mqtt_conn {
    struct client client;
    struct mqtt_shard *shard;
    struct mqtt_counts *counts;   /* of its vhost; NULL until it has claimed its session */
    struct session channel;       /* what the broker calls a session; open from the login on */
    struct mqtt_session *session; /* from its claim to its release */
    struct mqtt_request *request; /* or NULL */
    struct deferred work;         /* mqtt_schedule */
    struct mqtt_sys_watch *sys;   /* heap; NULL until it subscribes to $SYS */

    /* What CONNECT said. */
    struct str client_properties; /* heap: a table for listings */
    struct str client_id;         /* in that table */
    struct str session_key;       /* in that table, or behind it */
    enum mqtt_version version;    /* 0 before it */
    uint32_t window;              /* deliveries in flight at a time */
    uint32_t packet_max_bytes;    /* that the client takes */
    uint32_t input_max_bytes;     /* of a packet from the client, as CONNACK has said */
    uint16_t keepalive_s;
    bool clean_start;
    bool wants_reasons;

    bool is_connected; /* CONNACK was sent */
    bool is_work_due;
    bool
        had_lasting_session; /* its client has departed, and another connection has taken the session */
    bool has_retained;       /* the PUBLISH in work is stored, and not routed yet */
    bool is_in_transit;      /* The PUBLISH in work may pass max-bytes (held.c). */
    bool met_full_queue;     /* with the publish whose acknowledgement is added next */

    uint16_t retains_pending;  /* retained messages that the catalog has not answered yet */
    uint16_t retained_ahead;   /* stored retained messages behind the PUBLISH in work */
    uint32_t held_bytes;       /* whole packets of the input that wait for an alarm to end */
    uint64_t retains_until_ms; /* Until then, more packets may wait behind a retained message. */
    struct mqtt_copy_pace copy_pace;
    struct mqtt_filters filters;
    struct mqtt_aliases received_aliases;
    struct mqtt_aliases sent_aliases;
    struct ring acks;           /* acks.h */
    struct mqtt_outbox *outbox; /* heap; NULL until mqtt_outbox_open */
    struct mqtt_qos2 *qos2;     /* heap; NULL until mqtt_qos2_open */
    struct mqtt_resend *resend; /* heap; NULL until mqtt_resend_ask */
    struct mqtt_copies *copies; /* It is on the heap while retained messages are left to copy. */
    struct mqtt_order *order;   /* It is on the heap until those copies are delivered. */
    struct mqtt_frozen *frozen; /* It is on the heap once a binding has been abandoned. */
};

static inline struct mqtt_conn *mqtt_conn_of(struct client *client)
{
    return CONTAINER_OF(client, struct mqtt_conn, client);
}

static inline struct mqtt_conn *mqtt_conn_of_channel(struct session *channel)
{
    return CONTAINER_OF(channel, struct mqtt_conn, channel);
}

static inline unsigned mqtt_qos_of(const struct mqtt_packet *publish)
{
    return publish->flags >> 1 & 3U;
}

/* ---- conn.c ---- */

/* Passes a complete packet to its handler. */
int mqtt_handle(struct mqtt_conn *conn, const struct mqtt_packet *packet);
/* Send what has become ready, at the end of this turn. For callbacks, which must not settle or publish. */
void mqtt_schedule(struct mqtt_conn *conn);

/* ---- output.c ---- */

/* Room for a packet of at most `bytes`; mqtt_output_end sends what was written. */
struct writer mqtt_output_begin(struct mqtt_conn *conn, size_t bytes);
void mqtt_output_end(struct mqtt_conn *conn, const struct writer *w);
/* `text` as a list with a Reason String, in `out`. Empty if a packet with `other_bytes` would become too large. */
#define MQTT_REASON_ROOM (REFUSAL_TEXT_MAX + 3U)
struct str mqtt_reason_string(const struct mqtt_conn *conn, const char *text, size_t other_bytes,
                              char out[MQTT_REASON_ROOM]);
/* Tell the client why the connection ends, if its version can: by CONNACK or DISCONNECT. */
void mqtt_send_failure(struct mqtt_conn *conn, enum mqtt_reason reason, const char *text);
/* The same, then log it and close. Returns ERR_REFUSED. */
PRINTF_LIKE(3, 4)
COLD int mqtt_fail(struct mqtt_conn *conn, enum mqtt_reason reason, const char *format, ...);
COLD int mqtt_fail_for(struct mqtt_conn *conn, const struct mqtt_fault *fault);

/* ---- request.c ---- */

/* Deliveries wait from here to the end, so that they follow the answer. */
struct mqtt_request *mqtt_request_begin(struct mqtt_conn *conn, uint32_t reason_count);
void mqtt_request_end(struct mqtt_conn *conn);
/* For an operation of the connection's user. A refusal lands in the request. */
struct operation mqtt_request_operation(struct mqtt_conn *conn);
/* This is the `done` of such an operation. */
void mqtt_request_done(struct operation *operation, struct broker_shard *here);
/* Let other connections have a turn. Returns ERR_AGAIN. */
int mqtt_yield(struct mqtt_conn *conn);
/* May the user publish (PERMISSION_WRITE) or subscribe (PERMISSION_READ) with `key`? 0, ERR_AGAIN or ERR_REFUSED. */
MUST_CHECK int mqtt_check_topic(struct mqtt_conn *conn, enum permission what, struct str key,
                                struct refusal *refusal);
/* The same for publishing to a topic whose `key` may be a short form. */
MUST_CHECK int mqtt_check_publish(struct mqtt_conn *conn, struct str topic, struct str key,
                                  struct refusal *refusal);
/* The same of a queue, with the refusal in the request. */
MUST_CHECK int mqtt_check_queue(struct mqtt_conn *conn, enum permission what, struct str name);
enum mqtt_reason mqtt_reason_of(const struct refusal *refusal);

#define MQTT_LONG_TOPIC_TOO_EARLY "a topic above 255 bytes needs all nodes of the cluster upgraded"

/* Returns the hash of a topic or filter. Its seed is secret, so a client cannot choose names that collide. */
static inline uint64_t mqtt_hash_name(const struct mqtt_conn *conn, struct str name)
{
    return str_hash(name, conn->client.broker->node->token_secret);
}

/* ---- handlers, each in the file of its name ---- */

int mqtt_on_connect(struct mqtt_conn *conn, const struct mqtt_packet *packet);
int mqtt_on_publish(struct mqtt_conn *conn, const struct mqtt_packet *packet);
/* The PUBLISH in work waits for the catalog. If the connection is about to be closed, this also stores the retained messages
 * at the beginning of `rest`, the input behind that packet. */
void mqtt_retain_ahead(struct mqtt_conn *conn, struct str rest);
/* Does this complete packet delete a retained message that exists? */
bool mqtt_deletes_retained(const struct mqtt_conn *conn, const struct mqtt_packet *packet);
int mqtt_on_subscribe(struct mqtt_conn *conn,
                      const struct mqtt_packet *packet); /* and UNSUBSCRIBE */

/* describe.c: client_ops.describe */
void mqtt_describe(const struct client *client, struct connection_description *out);
/* login.c: start the login, or close the connection. */
void mqtt_login(struct mqtt_conn *conn, const struct mqtt_connect *connect);
/* publish.c: can the broker take this message or will? Fills the routing key. */
MUST_CHECK const struct mqtt_fault *mqtt_check_message(const struct mqtt_conn *conn,
                                                       const struct mqtt_message *message,
                                                       struct mqtt_name *key);

/* This is the accept_fn of the protocol's ports. */
void mqtt_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *context);

#endif
