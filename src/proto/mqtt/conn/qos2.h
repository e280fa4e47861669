/* SPDX-License-Identifier: Apache-2.0 */
/* Exactly once: the packet identifiers of QoS 2 outlive a connection and a crash. */
#ifndef TOKKI_MQTT_QOS2_H
#define TOKKI_MQTT_QOS2_H

#include "io/shard.h"
#include "proto/mqtt/codec/id_set.h"
#include "proto/mqtt/store/repeats.h"
#include "proto/mqtt/store/tokens.h"

/* A lasting session keeps the ids of both directions as one message, the state, in a queue of its own. A transaction
 * publishes the new state together with what it speaks of, and the client is told after the commit:
 *
 *     PUBLISH comes   { publish the message, state has the id }        then PUBREC
 *     PUBREL comes    { state lacks the id }                           then PUBCOMP
 *     a delivery      { state has id and token }                       then PUBLISH
 *     PUBREC comes    { acknowledge the delivery, state has the id }   then PUBREL
 *
 * All packets of one read share a transaction, and the connection waits for its commit. Older states are removed after
 * it; the newest in the queue counts. Other sessions keep the ids in memory and wait for nothing.
 *
 * No state may have the id of a message that a full queue has refused: after a crash its retry would count as a duplicate.
 * So a transaction with messages publishes its state last, when all their queues have seen them.
 *
 * Transactions are not atomic between nodes. So in a cluster the two halves follow each other, in the order that loses
 * nothing: the messages, then the state, then the acknowledgements. What a crash in between repeats, the subscriber's
 * session drops (repeats.h).
 *
 * The queue is declared at its first use, which needs a majority. Until it has one, a session without that queue stores no
 * state. It remembers its client's messages in memory (unreleased.h), so only a crash or a change of node can repeat them.
 * It delivers with QoS 1, because a client would drop a new message that got a forgotten packet id. */

struct mqtt_conn;
struct mqtt_publish;

/* Owner: the connection. Thread: its shard. Freed by: mqtt_qos2_free. */
struct mqtt_qos2 {
    struct mqtt_conn *conn;
    struct deferred
        confirmed; /* The connection waits for it, because a confirm must not publish. */
    struct id_set
        received; /* published by the client and not released; the other direction is in flights.h */
    struct id_set refused; /* their last PUBREC said no (acks.c) */
    uint64_t written;      /* states so far */
    uint64_t committed;
    struct str
        flights; /* heap: as they were when the transaction ended, until its state is published */
    struct repeats repeats; /* in a cluster, like the next four */
    struct tokens tokens;
    uint32_t batch;       /* the client's messages since the last state */
    uint16_t first_id;    /* of the first message that this connection has taken */
    bool renews_tokens;   /* Each state starts a generation, because no resend is expected. */
    bool is_batch_closed; /* the state that covers it comes next */
    bool awaits_confirms; /* of that batch; the connection waits */
    bool lacks_queue;     /* The latest change has found no queue, and no majority to declare it. */
    bool has_failed;      /* nothing more is stored */
    bool is_loaded;
    bool is_changed;      /* since the last state */
    bool is_busy;         /* a request is under way */
    bool has_transaction; /* only during a parse */
    bool has_messages;    /* of QoS 2, in that transaction */
};

/* The connection's state, which is made if it has none. The four functions below take NULL for that. */
struct mqtt_qos2 *mqtt_qos2_open(struct mqtt_conn *conn);
void mqtt_qos2_free(struct mqtt_qos2 *qos2);

static inline uint64_t mqtt_qos2_committed(const struct mqtt_qos2 *qos2)
{
    return qos2 ? qos2->committed : 0;
}

/* The value of `committed` from which on all changes so far are safe. */
static inline uint64_t mqtt_qos2_needed(const struct mqtt_qos2 *qos2)
{
    return qos2 ? qos2->written + qos2->is_changed : 0;
}

static inline bool mqtt_qos2_has_transaction(const struct mqtt_qos2 *qos2)
{
    return qos2 && qos2->has_transaction;
}

/* A step (conn.h): read the stored state. */
MUST_CHECK int mqtt_qos2_load(struct mqtt_conn *conn);

void mqtt_qos2_note_change(struct mqtt_conn *conn);
/* The same, and what this parse publishes and settles from now on is atomic with the change. */
void mqtt_qos2_begin(struct mqtt_conn *conn);
/* A step: the same before a message is published. Fills its token; 0: any will do. */
MUST_CHECK int mqtt_qos2_begin_publish(struct mqtt_conn *conn, const struct mqtt_publish *publish,
                                       uint64_t *token);
void mqtt_qos2_note_published(struct mqtt_conn *conn, const struct mqtt_publish *publish);
/* Returns true if the session has taken this message of QoS 2 before. */
MUST_CHECK bool mqtt_qos2_is_resend(struct mqtt_conn *conn, const struct mqtt_publish *publish);
/* Lowers `qos` from 2 to 1 if the delivery's packet id cannot be stored. Returns false if the delivery must wait until the
 * next commit has declared the queue. */
MUST_CHECK bool mqtt_qos2_prepare_delivery(struct mqtt_conn *conn, uint8_t *qos);
/* Store the state if it has changed. */
void mqtt_qos2_commit(struct mqtt_conn *conn);

/* Call this for each confirm or nack of the client's publishes. `needs_retry` is true for a nack that cannot be reported by a
 * reason code. If QoS 2 messages are in flight, the connection is then closed, so that the client sends them again. */
void mqtt_qos2_on_confirm(struct mqtt_conn *conn, bool needs_retry);
/* PUBREL */
void mqtt_qos2_on_release(struct mqtt_conn *conn, uint16_t id);

#endif
