/* SPDX-License-Identifier: Apache-2.0 */
/* Server: the end of a link whose other node uses queues of this one. */
#ifndef TOKKI_PROTO_PEER_SERVER_H
#define TOKKI_PROTO_PEER_SERVER_H

#include "proto/peer/ephemeral_links.h"
#include "base/id_map.h"
#include "proto/peer/handshake.h"
#include "proto/peer/links_internal.h"
#include "proto/peer/repeats.h"
#include "proto/peer/transit.h"

#define SHARE_STATE_BITS 3U

/* To the broker the other node is a client with one session: what that consumes and has not settled goes back when the link
 * ends, as it does for all clients. Who may do what was decided by the node that asks.
 *
 *     open ---- closed, silent ----> ending ---- its questions are answered ----> session_close ---- call_end
 *
 * Owner: its call, which keeps the shards from ending before it. Thread: the link shard's. Freed by: the call's end. */
struct peer_server {
    struct call call;
    struct node *node;
    int fd; /* until it is on the link shard */
    struct list link;
    struct peer_links *links;
    struct peer_link wire;
    struct handshake handshake;
    struct session session;
    struct subscription **consumers; /* by their numbers */
    uint32_t consumer_capacity;
    uint32_t questions; /* under way */
    bool is_ending;
    uint64_t place;               /* of the other node's catalog, when it sent what comes next */
    uint64_t excess_output_bytes; /* memory_use_recount_output */
    uint32_t state;               /* enum peer_state bits that it was told */
    uint32_t room;                /* the disk_budget_report that it was told */
    struct queue_ref last;        /* the queue of the last publish */
    struct ring targets; /* These are the queues from the TARGET frames since the last publish. */
    uint32_t home;       /* of the other node */
    struct deferred deferred;
    struct ephemeral_sender ephemeral;
    /* Each set has the shares, by incarnation, whose state on the other node has that bit (full_shares.c). */
    struct id_map shares_by_bit[SHARE_STATE_BITS];
    struct id_map excesses; /* This has a number on the heap for each share that is full there. */
    struct transit transit;
    struct repeat_sender repeats;
    /* replication.c: */
    uint64_t echoes[SHARDS_MAX]; /* the last beat that each shard has answered */
    struct message *shelf;       /* heap, or NULL */
};

/* The call's step. */
void server_begin(struct call *call, struct shard *here);
/* It did not get that far. */
void server_ended(struct call *call);
/* Each turn: tell the alarms; go on with what waited. */
void servers_look(struct peer_links *links);
void servers_stop(struct peer_links *links);
/* far_ops.origin */
uint32_t server_origin(const struct subscription *subscription, uint32_t *number);

/* ---- server_publishes.c ---- */

enum link_progress server_on_target(struct peer_server *server, uint64_t incarnation);
enum link_progress server_on_publish(struct peer_server *server, struct cursor *in,
                                     enum peer_frame type);

/* ---- server_questions.c ---- */

enum link_progress server_on_question(struct peer_server *server, struct cursor *in);
/* A question is answered: the end may go on. */
void server_question_done(struct peer_server *server);
/* Pass subscription.activity on, if it is known. */
void server_tell_activity(struct subscription *subscription);

#endif
