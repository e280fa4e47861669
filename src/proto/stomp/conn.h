/* SPDX-License-Identifier: Apache-2.0 */
/* A STOMP connection with its one session, and what the files of this folder share. */
#ifndef TOKKI_PROTO_STOMP_CONN_H
#define TOKKI_PROTO_STOMP_CONN_H

#include "base/ring.h"
#include "proto/client.h"
#include "proto/stomp/codec.h"
#include "proto/stomp/destination.h"
#include "proto/stomp/stomp.h"

enum stomp_version { STOMP_1_0, STOMP_1_1, STOMP_1_2 };
#define STOMP_VERSIONS "1.0,1.1,1.2"

/* A frame that needs operations of the broker stays in the input, and its handler is called again after each. The stage
 * says which was the last that succeeded; a handler skips those that it does not need. */
enum stomp_stage {
    STAGE_NEW,
    STAGE_DECLARED,
    STAGE_REPLY_QUEUE_DECLARED,
    STAGE_BOUND,
    STAGE_CANCELLED,
    STAGE_COMPLETE,
};

struct stomp_consumer_options {
    bool is_cumulative; /* ack:client */
    bool is_of_topic;
};

/* Of the frame at the start of the input. All 0 when it is new. */
struct stomp_progress {
    struct stomp_scan scan;
    enum stomp_stage stage;
    enum stomp_stage next_stage; /* when the operation that is under way succeeds */
    uint64_t first_publish; /* the confirm number of its first message; 0: it has published none */
    struct str queue;       /* heap, or without data: a name that later stages need */
    struct str receipt;     /* its header, for an ERROR; borrowed while the handler runs */
    struct stomp_consumer_options consumer; /* that it starts */
    bool has_new_queue;                     /* it has created `queue` for a subscription */
    bool has_skipped_declare;               /* an earlier frame has declared its /queue/ */
    bool has_missed_queue;                  /* its first attempt to consume found no queue */
    struct refusal *refusal;                /* heap: its first one; or NULL */
};

/* What a handler has done with its frame. */
enum stomp_result {
    FRAME_DONE,     /* send its receipt */
    FRAME_ANSWERED, /* no receipt now: it got an ERROR, or gets its answer later */
    FRAME_AGAIN,    /* call again when the client no longer waits */
};

/* RECEIPT frames that wait for confirms (receipts.c). */
struct stomp_receipts {
    struct ring waiting;
    uint64_t last_refused; /* the highest confirm number that a queue refused */
    struct deferred recheck;
    bool is_recheck_due;
};

/* Hashes of the names of /queue/ destinations that were declared, sorted (queues.c). */
struct stomp_declared {
    uint64_t *hashes;
    size_t count;
};

/* Owner: itself. Thread: its shard's. Freed by: client_ops.free. */
struct stomp_conn {
    struct client client;
    struct session session; /* open from the login on: while client.base.vhost is set */
    const struct stomp_settings *settings;
    enum stomp_version version;
    struct str session_id; /* in `session_text` */
    char session_text[GENERATED_NAME_MAX];
    uint32_t send_every_ms; /* heartbeats, as agreed on */
    uint32_t expect_every_ms;
    struct str login_user; /* these two: heap, for the text of a refusal */
    struct str login_vhost;
    struct str details; /* heap, a table: for listings */
    struct stomp_progress progress;
    struct stomp_receipts receipts;
    struct stomp_declared declared;
    struct list transactions;
    uint32_t transaction_count;
    size_t kept_bytes;       /* stomp_keep */
    struct str last_receipt; /* heap, or without data: that of DISCONNECT */
    bool is_web;
    bool is_implicit;      /* it has sent no CONNECT */
    bool is_disconnecting; /* DISCONNECT waits for earlier receipts */
    bool has_logged_error;
};

#define STOMP_OF(pointer, member) CONTAINER_OF(pointer, struct stomp_conn, member)

/* subscription.context: one allocation, since the broker frees it. */
struct stomp_consumer {
    struct stomp_consumer_options options;
    uint32_t first; /* is_cumulative: tags[first, end) are its unacknowledged deliveries */
    uint32_t end;
    uint32_t capacity;
    uint64_t tags[];
};

/* An ACK or NACK. */
struct stomp_settlement {
    uint64_t tag;
    uint32_t subscription; /* its id; 0: it has ended */
    enum queue_settle_how how;
};

typedef enum stomp_result stomp_handler(struct stomp_conn *conn, const struct stomp_frame *frame);
stomp_handler stomp_on_connect, stomp_on_disconnect, stomp_on_send, stomp_on_subscribe,
    stomp_on_unsubscribe, stomp_on_ack, stomp_on_nack, stomp_on_begin, stomp_on_commit,
    stomp_on_abort;

/* ---- conn.c ---- */

extern const struct session_events stomp_session_events;
/* The head of a request after which the frame goes on at `next`. */
struct operation stomp_operation(struct stomp_conn *conn, enum stomp_stage next);
/* Its `done`. */
void stomp_operation_done(struct operation *operation, struct broker_shard *here);
/* Count memory that the client makes us keep, beside messages. A client that has too much is closed. */
void stomp_keep(struct stomp_conn *conn, size_t bytes);
void stomp_release(struct stomp_conn *conn, size_t bytes);

/* ---- connect.c ---- */

/* Log in for a client whose first frame is no CONNECT. */
enum stomp_result stomp_connect_implicitly(struct stomp_conn *conn);
/* The version in which the frame is written. Before the login, that is the best one that it offers. */
enum stomp_version stomp_version_of(const struct stomp_conn *conn, const struct stomp_frame *frame);
void stomp_logged_in(struct client *client, enum client_admission admission, const char *reason);
void stomp_describe(const struct client *client, struct connection_description *out);

/* ---- output.c ---- */

/* The head of a frame that is being written. */
struct stomp_output {
    struct writer head;
    uint8_t room[8192];
};
/* The headers may take `bytes`, and 4 KiB more. */
void stomp_begin_frame(struct stomp_output *out, struct str command, size_t bytes);
void stomp_send_frame(struct stomp_conn *conn, struct stomp_output *out, struct str body);
void stomp_send_heartbeat(struct client *client);
void stomp_deliver(struct subscription *subscription, struct message *message, uint64_t tag);
/* What the client calls a subscription; without data when it gave no id. */
struct str stomp_subscription_id(const struct subscription *subscription);

/* ---- errors.c: all that return a result return FRAME_ANSWERED ---- */

/* `extra` is a further header, unless its value has no data. */
void stomp_send_error(struct stomp_conn *conn, const char *message, const char *detail,
                      struct stomp_header extra);
/* The frame at hand is wrong. As in RabbitMQ the connection goes on, if it has logged in. */
PRINTF_LIKE(3, 4)
enum stomp_result stomp_reject(struct stomp_conn *conn, const char *message, const char *format,
                               ...);
enum stomp_result stomp_reject_header(struct stomp_conn *conn, struct str name);
/* An ERROR that ends the connection. */
enum stomp_result stomp_fail(struct stomp_conn *conn, const char *message, const char *detail);
enum stomp_result stomp_refuse(struct stomp_conn *conn, const struct refusal *refusal);

/* ---- receipts.c ---- */

/* Send the receipt `id` (copied) of the frame at hand when all that was published so far is confirmed. */
void stomp_add_receipt(struct stomp_conn *conn, struct str id);
void stomp_on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer);
/* client_ops.ended: answer DISCONNECT, and drop the receipts that were never earned. */
void stomp_end_receipts(struct client *client);

/* ---- queues.c: FRAME_DONE means that the handler can go on ---- */

enum stomp_result stomp_read_destination(struct stomp_conn *conn, const struct stomp_frame *frame,
                                         struct stomp_destination *out);
bool stomp_is_durable(const struct stomp_frame *frame);
/* The queue of a /queue/ destination, unless this connection has declared it before. It is declared again when the
 * frame has missed it. */
enum stomp_result stomp_declare_shared(struct stomp_conn *conn, const struct stomp_frame *frame,
                                       struct str name);
/* The queue of a subscription to a topic or exchange, and its binding. progress.queue names it. */
enum stomp_result stomp_declare_bound(struct stomp_conn *conn, const struct stomp_frame *frame,
                                      const struct stomp_destination *destination);
/* Deletes the new queue of a refused subscription, which would otherwise fill up without a consumer. */
enum stomp_result stomp_delete_new_queue(struct stomp_conn *conn);
/* The queue behind a /temp-queue/. progress.queue names it. */
enum stomp_result stomp_declare_temporary(struct stomp_conn *conn);

/* ---- subscribe.c ---- */

/* Replace `*reply_to`, a /temp-queue/, by the name of its queue, which is made and subscribed to at its first use. */
enum stomp_result stomp_resolve_reply_queue(struct stomp_conn *conn, struct str *reply_to);
void stomp_on_cancelled(struct subscription *subscription);

/* ---- ack.c ---- */

void stomp_note_delivery(struct subscription *subscription, uint64_t tag);
/* What is settled already is passed over. */
void stomp_settle(struct stomp_conn *conn, const struct stomp_settlement *settlement);
/* Adds the deliveries that stomp_settle would settle to the check. */
struct settle_check;
void stomp_check_settlement(struct stomp_conn *conn, const struct stomp_settlement *settlement,
                            struct settle_check *check);

/* ---- transaction.c ---- */

/* flow_holds_publish for a SEND, which may continue a transaction. */
bool stomp_holds_send(struct stomp_conn *conn, const struct stomp_frame *frame);
struct stomp_transaction;
/* Fill `*out` with the transaction that the frame names, or with NULL when it names none. */
enum stomp_result stomp_find_transaction(struct stomp_conn *conn, const struct stomp_frame *frame,
                                         struct stomp_transaction **out);
/* Keep the frame at hand, with its receipt, for the commit. Takes `message`. */
enum stomp_result stomp_defer_send(struct stomp_conn *conn, struct stomp_transaction *transaction,
                                   const struct message *message);
enum stomp_result stomp_defer_settlement(struct stomp_conn *conn,
                                         struct stomp_transaction *transaction,
                                         const struct stomp_settlement *settlement);
void stomp_abort_all(struct stomp_conn *conn);
uint64_t stomp_transactions_memory(struct client *client);
/* The client has departed, and its deliveries go back to their queues. A transaction must not commit its messages without
 * its acknowledgements, so these two abort all that have one / the one that this ACK or NACK names. */
void stomp_abort_settling(struct stomp_conn *conn);
void stomp_abort_named(struct stomp_conn *conn, const struct stomp_frame *frame);

/* This is the accept_fn of the protocol's ports. */
void stomp_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *context);

#endif
