/* SPDX-License-Identifier: Apache-2.0 */
/* A connection of AMQP 1.0 and its sessions. */
#ifndef TOKKI_SRC_PROTO_AMQP10_CONN_H
#define TOKKI_SRC_PROTO_AMQP10_CONN_H

#include "base/ring.h"
#include "broker/limits/alarm.h"
#include "broker/state/catalog_watch.h"
#include "proto/amqp10/amqp10.h"
#include "proto/amqp10/engine.h"
#include "proto/amqp10/progress.h"
#include "proto/amqp10/unsettled.h"

/* Our incoming and outgoing window, renewed by every flow. Credit is what limits a sender. */
#define SESSION_WINDOW 2147483647U

/* What is expected next. Each phase leads to the one below it; a SASL response is rarely needed. */
enum phase {
    PHASE_SASL_HEADER,
    PHASE_SASL_INIT,
    PHASE_SASL_RESPONSE,
    PHASE_HEADER,
    PHASE_OPEN,
    PHASE_FRAMES
};

/* Senders get no credit during a resource alarm (incoming_credit.c). */
struct blockade {
    struct timer timer;
    struct alarm_watcher watcher; /* it watches while a sender has credit */
    uint64_t since_ms;            /* since 1970; 0: there is none */
    uint64_t admitted_bytes;      /* in_transit_admit */
    uint64_t waits_until_ms; /* Unsettled messages are declined from then on; 0: they may wait. */
    bool holds_frame;        /* This is set from incoming_hold to incoming_review_wait. */
    bool has_waited;
};

/* Consumers pause when their filters have taken too much of a turn (outgoing.c). */
struct filter_budget {
    struct timer pause;
    uint64_t turn_ms;
    uint64_t used_ns; /* in the turn that began then */
    bool is_spent;
};

/* Owner: itself. Thread: its shard's. Freed by: client_ops.free. */
struct amqp10_conn {
    struct client client;
    const struct amqp10_settings *settings;
    struct sasl_settings sasl;
    enum phase phase;
    enum sasl_mechanism mechanism; /* PHASE_SASL_RESPONSE */
    struct engine *engine;         /* from PHASE_FRAMES on */
    uint32_t frame_max;            /* of the client's frames */
    uint32_t piece_max;            /* of the payload of ours */
    uint32_t heartbeat_s;
    struct str properties; /* these two: heap, tables for listings */
    struct str details;
    struct list sessions;
    struct id_map by_channel; /* the sessions, by the client's channel number */

    struct progress progress;
    bool is_repeated; /* the current frame's handler has run before, and was not DONE */

    struct list chores; /* links with work that no callback of the broker may do */
    struct deferred tidy;
    bool is_tidy_due;
    bool has_ending_session;

    struct blockade blockade;
    struct filter_budget filter_budget;
    size_t partial_bytes;  /* room for messages that have not arrived completely */
    size_t gathered_bytes; /* what has arrived of them */
    uint32_t unconfirmed;  /* messages of the client that wait for their outcome */
};

/*            amqp10_session_fail         amqp10_session_release            the client's end
 *     BEGUN ---------------------> ENDING ------------------------> RELEASED ----------------> freed */
enum session_state { SESSION_BEGUN, SESSION_ENDING, SESSION_RELEASED };

/* Owner: its connection. Thread: its shard's. Freed by: amqp10_session_free. */
struct amqp10_session {
    struct session core;
    struct amqp10_conn *conn;
    struct list in_conn;
    struct pn_session_t *in_engine;
    enum session_state state;
    uint16_t channel; /* the client's */
    uint16_t own_channel;
    struct list links;
    struct amqp10_link **by_handle; /* heap: by the client's handle; NULL where it is free */
    uint32_t handle_room;
    struct list holders; /* links that hold messages; first the one whose message is half sent */

    /* Counts of transfer frames. */
    uint32_t next_incoming;
    uint32_t next_outgoing;
    uint32_t window; /* the client takes so many more */
    uint32_t remote_outgoing_window;

    struct unsettled unsettled;
    uint32_t annotated;      /* deliveries since the last pause (outgoing_settle.c) */
    bool has_overdue;        /* a link may have deliveries that have timed out */
    struct ring unconfirmed; /* incoming_credit.c: by confirm number, from ... */
    uint64_t first_unconfirmed;
    struct id_map full_queues; /* by confirm number: the name of the queue that refuses it; heap */
    struct catalog_watch targets; /* notices when the queue of a sender is deleted */
};

#define CONN_OF(pointer, member) CONTAINER_OF(pointer, struct amqp10_conn, member)
#define SESSION_OF(pointer, member) CONTAINER_OF(pointer, struct amqp10_session, member)

/* What a handler has done with its frame. AGAIN: call it again when the client no longer waits.
 * NEXT_TURN: the same, but other connections are served first. */
enum handled { DONE, AGAIN, NEXT_TURN };

/* ---- conn.c ---- */

void amqp10_write(void *conn, struct str bytes);
/* Close the connection with an error. Like all that fail something it returns DONE, and is safe in any callback. */
enum handled amqp10_fail(struct amqp10_conn *conn, const char *condition, const char *text);
const char *amqp10_condition_of(const struct refusal *refusal);
/* Have the chores done and ending sessions released, soon. */
void amqp10_tidy_later(struct amqp10_conn *conn);

/* ---- handshake.c ---- */

/* Returns the bytes used, like client_ops.parse. */
size_t amqp10_on_header(struct amqp10_conn *conn, struct str input);
/* Any frame before PHASE_FRAMES. */
enum handled amqp10_on_handshake(struct amqp10_conn *conn, const struct frame *frame);
void amqp10_authenticated(struct client *client, enum client_verdict verdict);
void amqp10_challenged(struct client *client, struct str challenge);
void amqp10_logged_in(struct client *client, enum client_admission admission, const char *reason);

/* ---- session.c ---- */

enum handled amqp10_on_session_frame(struct amqp10_conn *conn, const struct frame *frame);
/* Returns true for a transfer, unless it is a request to the management node. */
bool amqp10_is_publish(const struct amqp10_conn *conn, const struct frame *frame);
enum handled amqp10_session_fail(struct amqp10_session *session, const char *condition,
                                 const char *text);
/* End the broker's session; the client waits for that. No operation of the session may be under way. */
void amqp10_session_release(struct amqp10_session *session);
void amqp10_session_free(struct amqp10_session *session);

/* ---- describe.c ---- */

void amqp10_describe(const struct client *client, struct connection_description *out);
void amqp10_describe_session(const struct session *core, struct session_description *out);
struct str amqp10_describe_links(const struct session *core);

/* This is the accept_fn of the protocol's ports. */
void amqp10_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *port);

#endif
