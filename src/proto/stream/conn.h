/* SPDX-License-Identifier: Apache-2.0 */
/* A connection of the stream protocol with its one session, and what the files of this folder share. */
#ifndef TOKKI_PROTO_STREAM_CONN_H
#define TOKKI_PROTO_STREAM_CONN_H

#include "base/id_map.h"
#include "base/ring.h"
#include "broker/state/catalog_watch.h"
#include "proto/client.h"
#include "proto/stream/codec.h"
#include "proto/stream/rsp.h"

/* Of the name of a publisher or consumer. */
#define RSP_REFERENCE_MAX 255U

/* Each handshake command leads to the next phase. */
enum rsp_phase { PHASE_GREETING, PHASE_LOGIN, PHASE_TUNING, PHASE_OPENING, PHASE_OPEN };

/* Owner: rsp_publishing.publishers. Strings are on the heap. Freed by: rsp_publisher_end. */
struct rsp_publisher {
    struct rsp_publisher_facts facts;
    struct queue_ref leader; /* the first one that it had: README.md, rule 3 */
    uint64_t first_seq;      /* older confirm numbers belong to an earlier publisher with this id */
    uint64_t view_version;   /* leader and permission were checked with this view ... */
    uint64_t checked_ms;     /* ... at this time */
    uint8_t last_id[RSP_ID_BYTES]; /* of its last batch, once it has published one */
    bool is_lost;                  /* its stream's leader has failed it */
};

struct rsp_publishing {
    struct rsp_publisher *publishers[RSP_IDS];
    struct ring batches; /* one for each confirm number behind `answered` (confirms.c) */
    uint64_t answered;
    uint64_t unconfirmed; /* credits that `batches` take */
    uint64_t published;   /* messages, for statistics */
    uint64_t confirmed;
    bool is_out_of_credit;
};

struct rsp_consumer;

struct rsp_consuming {
    struct rsp_consumer *consumers[RSP_IDS];
    struct list ready;    /* consumers with credit and chunks, in turn */
    struct ring finished; /* delivery tags to acknowledge */
    uint64_t delivered;   /* messages, for statistics */
    uint16_t deliver_version;
    uint16_t count;
    uint8_t details[32]; /* a table for listings, with `count` */
    uint8_t details_len;
};

/* Owner: itself. Thread: its shard's. Freed by: client_ops.free. */
struct rsp_conn {
    struct client client;
    struct session session; /* open in PHASE_OPEN */
    const struct rsp_settings *settings;
    enum rsp_phase phase;
    uint32_t frame_max;
    uint32_t heartbeat_s;
    uint32_t last_correlation; /* of our own requests */
    struct str properties;     /* the client's: heap, a table */

    /* The request at hand; it stays while the connection waits for an operation. */
    struct {
        enum rsp_key key;
        uint32_t correlation;
        uint8_t id;
        struct rsp_start start;
        bool must_repeat; /* when the authorization backend has answered */
    } current;

    struct rsp_publishing publishing;
    struct rsp_consuming consuming;
    struct id_map watched; /* by incarnation: the names of streams (rsp_watch_stream) */
    struct catalog_watch watch;
    struct deferred later;
    bool is_later_due;
    bool is_review_due;
    bool has_new_secret; /* its consumers' permissions are not all checked with that yet */
};

#define RSP_OF(pointer, member) CONTAINER_OF(pointer, struct rsp_conn, member)

typedef void rsp_handler(struct rsp_conn *conn, const struct rsp_request *request);
rsp_handler rsp_on_peer_properties, rsp_on_sasl_handshake, rsp_on_sasl_authenticate, rsp_on_tune,
    rsp_on_open, rsp_on_command_versions, rsp_on_close;
rsp_handler rsp_on_declare_publisher, rsp_on_publish, rsp_on_delete_publisher, rsp_on_store_offset;
rsp_handler rsp_on_subscribe, rsp_on_credit, rsp_on_unsubscribe, rsp_on_consumer_update;
rsp_handler rsp_on_query, rsp_on_metadata, rsp_on_partitions;
rsp_handler rsp_on_create, rsp_on_delete, rsp_on_create_super_stream, rsp_on_delete_super_stream;

/* ---- conn.c ---- */

void rsp_open_session(struct rsp_conn *conn);
/* Acknowledge finished deliveries at the end of the turn. */
void rsp_settle_later(struct rsp_conn *conn);
/* Likewise, and look for lost streams and unused subscriptions. */
void rsp_review_later(struct rsp_conn *conn);

/* ---- requests.c ---- */

static inline const struct vhost_view *rsp_view(const struct rsp_conn *conn)
{
    return broker_view(conn->client.broker, conn->session.vhost);
}

/* The code that stands for a refusal, or RSP_OK. REFUSAL_LATER has the request repeated: until then all answers to it
 * are dropped, so handlers treat it like any other refusal. */
enum rsp_code rsp_code_of(struct rsp_conn *conn, const struct refusal *refusal);
enum rsp_code rsp_permit(struct rsp_conn *conn, enum permission what, const char *kind,
                         struct str name);
/* For a request that needs either permission: the one to ask for. */
enum permission rsp_read_or_write(const struct rsp_conn *conn, const char *kind, struct str name);
/* Find a stream to which the user may do `what`. `*leader` may have LEADERLESS_SLOT. */
enum rsp_code rsp_find(struct rsp_conn *conn, enum permission what, struct str stream,
                       struct queue_ref *leader);
/* The same for a stream that must have a leader now, or be on a planned move to the next one. */
enum rsp_code rsp_find_led(struct rsp_conn *conn, enum permission what, struct str stream,
                           struct queue_ref *leader);
/* Must clients be told that the stream is not available? Not while its leader hands over to another replica: that is short, and
 * requests and publishes wait for the new leader. */
bool rsp_lacks_leader(const struct rsp_conn *conn, const struct queue_ref *leader);
/* The head of an operation whose permission is checked already. `done` must call rsp_resume. */
struct operation rsp_operation(struct rsp_conn *conn, operation_step done);
struct rsp_conn *rsp_resume(const struct operation *operation);
/* Properties as a table on the heap. Those with names above 255 bytes are left out. */
struct str rsp_properties_table(struct rsp_list properties);

/* ---- output.c ---- */

/* A frame that is being written. */
struct rsp_frame {
    struct writer w;
    uint8_t room[512];
};

/* Begin a frame, whose fields take at most `bytes`. rsp_send must follow. */
struct writer *rsp_begin(struct rsp_frame *frame, unsigned key, size_t bytes);
/* The same for the answer to the request at hand. */
struct writer *rsp_begin_answer(const struct rsp_conn *conn, struct rsp_frame *frame,
                                enum rsp_code code, size_t bytes);
void rsp_send(struct rsp_conn *conn, struct rsp_frame *frame);
/* Count a failure for the metrics; and write its code, too. */
void rsp_count_code(const struct rsp_conn *conn, enum rsp_code code);
void rsp_put_code(const struct rsp_conn *conn, struct writer *w, enum rsp_code code);
void rsp_answer(struct rsp_conn *conn, enum rsp_code code);
/* Tell the client why, and close the connection. */
void rsp_fail(struct rsp_conn *conn, enum rsp_code code, const char *reason);

/* ---- handshake.c ---- */

void rsp_authenticated(struct client *client, enum client_verdict verdict);
void rsp_challenged(struct client *client, struct str challenge);
void rsp_logged_in(struct client *client, enum client_admission admission, const char *reason);

/* ---- publish.c, confirms.c ---- */

void rsp_publisher_end(struct rsp_conn *conn, uint32_t id);

/* What one message to a stream holds. A stored offset has no entries. */
struct rsp_batch {
    uint8_t *ids; /* heap: publishing ids as on the wire; NULL when the client has its answer */
    uint32_t entries;
    uint8_t publisher;
    bool is_answered;
    uint64_t records;
};

/* The session's next publish is this batch. Takes its ids. */
void rsp_await_confirm(struct rsp_conn *conn, const struct rsp_batch *batch);
void rsp_refuse_batch(struct rsp_conn *conn, const struct rsp_batch *batch, enum rsp_code code);
void rsp_on_confirm(struct session *session, uint64_t seq, enum confirm_answer answer);
void rsp_forget_batches(struct rsp_conn *conn);

/* ---- metadata.c ---- */

/* As in RabbitMQ, a client that has stored or queried an offset is told when the stream is deleted, unless one of its
 * publishers or consumers of that stream has ended since. */
void rsp_watch_stream(struct rsp_conn *conn, struct str name, uint64_t incarnation);
void rsp_unwatch_stream(struct rsp_conn *conn, uint64_t incarnation);
/* End publishers and consumers of streams that are gone or have failed them, and tell the client. */
void rsp_review_streams(struct rsp_conn *conn);
/* After a new secret, which may allow less than the old one: consumers lose the streams that they may not read. */
void rsp_review_permissions(struct client *client);

/* This is the accept_fn of the protocol's ports. */
void rsp_accept(struct shard *shard, int fd, const struct sockaddr_storage *peer, void *context);

#endif
