/* SPDX-License-Identifier: Apache-2.0 */
/* A client's subscription, and the consumers of the broker that stand behind it. */
#ifndef TOKKI_PROTO_STREAM_CONSUMER_H
#define TOKKI_PROTO_STREAM_CONSUMER_H

#include "proto/stream/conn.h"

/* A connection with more subscriptions than this is kept busy without much read-ahead. */
#define RSP_FEW_SUBSCRIPTIONS 16U

/* A plain consumer has a reader for all its life. A single active consumer has a member in its group instead, and a
 * reader only during its turns:
 *
 *     turn begins --> ConsumerUpdate(active) --> the client names an offset --> the reader starts
 *     turn ends ----> the reader stops, ConsumerUpdate(inactive) --> the client answers --> acknowledge: the next one's turn
 */
struct rsp_turn {
    struct subscription *member;
    uint64_t tag;         /* of the last delivery to the member, until it is acknowledged; else 0 */
    uint32_t correlation; /* of the ConsumerUpdate that waits for an answer; else 0 */
    struct timer timeout;
    bool is_mine;
};

/* Owner: rsp_consuming.consumers. Strings are on the heap. Freed by: rsp_consumer_end. */
struct rsp_consumer {
    struct rsp_consumer_facts facts;
    struct rsp_conn *conn;
    struct rsp_start start;
    struct subscription *reader;
    struct ring held; /* chunks that wait for credit (deliver.c) */
    size_t held_bytes;
    uint64_t progress_ms; /* The consumer last got or sent a chunk at this time. */
    /* The delivery with this tag was sent, and is acknowledged when the client gives credit. 0 means none. */
    uint64_t withheld_tag;
    struct list ready;
    struct timer head_start; /* no chunk is sent while it runs */
    struct rsp_turn turn;
    uint8_t id;
    bool is_lost; /* the broker has cancelled its reader or member */
};

/* subscription.context; the broker frees it. */
struct rsp_role {
    enum { ROLE_NONE, ROLE_READER, ROLE_MEMBER, ROLE_PROBE } kind;
    struct rsp_consumer *consumer; /* of a reader or member */
    uint32_t correlation;          /* of the request that a probe answers */
};

/* ---- subscribe.c ---- */

void rsp_count_consumers(struct rsp_consuming *all, int change);
void rsp_set_role(struct subscription *subscription, struct rsp_role role);
/* Cancel the subscriptions that have lost their role. */
void rsp_cancel_unused(struct rsp_conn *conn);
void rsp_reader_start(struct rsp_consumer *consumer, struct rsp_start start);
void rsp_reader_stop(struct rsp_consumer *consumer);
void rsp_consumer_end(struct rsp_consumer *consumer);
void rsp_on_cancelled(struct subscription *subscription);

/* ---- consumer_arguments.c: both return a table on the heap ---- */

/* `properties` is the table of a subscription. */
struct str rsp_reader_arguments(struct rsp_start start, struct str properties, bool is_listed);
struct str rsp_member_arguments(const struct rsp_consumer_facts *facts);

/* ---- deliver.c ---- */

void rsp_on_delivery(struct subscription *subscription, struct message *message, uint64_t tag);
/* Acknowledge a delivery at the end of the turn. 0: none. */
void rsp_finish_delivery(struct rsp_conn *conn, uint64_t tag);
/* Send held chunks while there are credit and room in the output. */
void rsp_send_chunks(struct client *client);
/* The answer to Subscribe was just written. */
void rsp_delay_first_chunk(struct rsp_consumer *consumer);
void rsp_drop_chunks(struct rsp_consumer *consumer);
/* Returns the bytes of unsent chunks in the subscriptions that have made no progress for `for_ms`. */
uint64_t rsp_stalled_bytes(struct client *client, uint64_t for_ms);

/* ---- turns.c ---- */

void rsp_turn_init(struct rsp_consumer *consumer);
void rsp_turn_fini(struct rsp_consumer *consumer);
void rsp_take_turn(struct rsp_consumer *consumer, struct str body, uint64_t tag);

/* ---- queries.c ---- */

/* A probe has found the chunks in `body`; without any it has lost its stream. */
void rsp_end_probe(struct rsp_conn *conn, struct rsp_role *probe, struct str body);

#endif
