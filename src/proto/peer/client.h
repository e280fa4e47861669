/* SPDX-License-Identifier: Apache-2.0 */
/* Client: the end of a link that uses the queues of another node. */
#ifndef TOKKI_PROTO_PEER_CLIENT_H
#define TOKKI_PROTO_PEER_CLIENT_H

#include "proto/peer/absence.h"
#include "proto/peer/ephemeral_links.h"
#include "proto/peer/outstanding.h"
#include "proto/peer/links_internal.h"
#include "proto/peer/skipped_queues.h"
#include "proto/peer/repeats.h"

struct dial;

/* A consumer of a session of this node.
 * Freed by: the answer to its cancel, the end of its queue or of the link. */
struct far_consumer {
    struct peer_client *client;
    struct consumer_owner owner;
    uint32_t generation;
};

/*     down ---- dial ----> calling ---- connected, greeted ----> up
 *       ^                     |                                   |
 *       '---------------------+------- refused, silent, closed ---'
 *
 * Owner: struct peer_links. Thread: the link shard's. Freed by: peers_free. */
struct peer_client {
    struct list link; /* in links->clients */
    struct peer_links *links;
    struct str name; /* heap */
    uint32_t home;
    struct peer_link wire;
    struct dial *dial; /* while a thread connects */
    bool is_cut_off;   /* see struct peer_status */
    bool is_up;
    bool has_left;      /* the catalog does not name it any more */
    uint32_t version;   /* of its last link; 0: there was none */
    uint64_t dial_ms;   /* not before */
    uint32_t pause_ms;  /* until the next try, when this one fails */
    uint64_t place;     /* that the home was told */
    uint64_t seen;      /* likewise */
    uint32_t state;     /* enum peer_state bits of the home */
    uint32_t room;      /* the disk_budget_report of the home */
    uint64_t looked_ms; /* A long gap since this time shows that this node was stalled. */
    struct outstanding outstanding;
    const struct queue_ref *last_target; /* Only far_publish_to_all uses this, while it runs. */
    /* What sessions here call the position of a delivery is its tag on the link, plus this: so tags of an older link are none
     * of this one's. */
    uint64_t base;
    uint64_t last; /* the highest position so far */
    struct ephemeral_receiver ephemeral;
    struct absence absence;
    struct skipped_queues skipped_queues;
    struct repeat_receiver repeats;
    /* replication.c: */
    enum peer_reach reach;
    uint64_t link_number; /* rises whenever `reach` changes */
    uint64_t beat_ms;     /* of the last beat */
    uint64_t *shelf;      /* heap, or NULL: the body at each place of the other end's */
};

/* By the number of the home of a queue (queue_ref.slot); NULL: there is no such node. */
struct peer_client *client_by_number(struct peer_links *links, uint32_t number);
struct peer_client *client_by_home(struct peer_links *links, uint32_t home);

/* Have a client for each other node that the catalog names; dial those that are down and due. */
void clients_look(struct peer_links *links);
/* False: a node may have joined since the last clients_look. */
bool clients_are_current(const struct peer_links *links);
/* Brings peers_have_older up to date. */
void clients_note_versions(struct peer_links *links);
/* It lives: dial it now. */
void client_hurry(struct peer_links *links, uint32_t home);
/* Before a frame: the home waits until its catalog is as far as ours. */
void client_tell_place(struct peer_client *client);
/* At once: answers wait for it. */
void clients_tell_seen(struct peer_links *links);
void clients_free(struct peer_links *links);

/* ---- questions.c ---- */

void question_ask(struct broker_shard *here, struct operation *operation,
                  const struct far_question *question, far_answered *answered);
enum link_progress question_on_answer(struct peer_client *client, struct cursor *in);
/* The link is gone. */
void questions_refuse(struct peer_client *client);
/* The catalog has gone on. */
void questions_go_on(struct peer_links *links);

/* ---- consumers ---- */

/* NULL: it is gone. */
struct far_consumer *far_consumer_find(const struct peer_links *links, struct consumer_ref ref);
void far_consumer_free(struct peer_links *links, uint32_t number);

#endif
