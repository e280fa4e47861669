/* SPDX-License-Identifier: Apache-2.0 */
/* Far: queues of other nodes, as sessions of this one use them; and what a protocol between nodes does for that. */
#ifndef TOKKI_BROKER_FAR_H
#define TOKKI_BROKER_FAR_H

#include "broker/session/session.h"
#include "core/queue/model/consumer.h"
#include "core/stream/requests.h"

struct operation;

/* For sessions a queue of another node is a queue of the link shard (node_link_shard), whose slot is the number of its
 * home (peers.h). So publishes, settles, places and operations get there as to any other shard:
 *
 *     session ---- mail, or a step of an operation ----> link shard ---- struct far_ops ----> the queue's home
 *
 * There is no queue there, so what looks for one finds none, and asks here. Queues of this node pay nothing for it. */

/* A queue whose home is another node, on the link shard? There `here->far` is set once links may be. */
static inline bool far_is_here(const struct broker_shard *here)
{
    return here->far != NULL;
}

/* Is the queue on another node, to which this one has no link? Thread: any. */
bool far_is_unlinked(const struct node *node, struct queue_ref queue);
/* Returns what the link of the run's deliveries says of them. Those of this node's queues are held. Thread: any shard. */
enum delivery_fate far_fate(const struct broker_shard *here, const struct ledger_run *run);

enum far_kind {
    FAR_COUNT,         /* how many messages and consumers it has */
    FAR_PURGE,         /* the messages dropped */
    FAR_DELETE,        /* the messages that went with it */
    FAR_CONSUME,       /* a consumer */
    FAR_CANCEL,        /* it is no consumer any more; not refused */
    FAR_GET,           /* a message, perhaps, and how many are behind it */
    FAR_BARRIER,       /* all that was sent to any node before was handled there */
    FAR_REPLY_ADDRESS, /* somebody waits there for direct replies */
    FAR_STREAM,        /* its facts; `tag` is the name that is asked for */
    FAR_PROBE,         /* the messages for a consumer; `consumers` is 1 if it is active */
    FAR_ANNOTATE,      /* nothing; `arguments` are the annotations */
    FAR_CLAIM,         /* the answers in `claims`, and `standing` (remote/claim_request.h) */
    FAR_KINDS,
};

/* Strings stay until the answer: they are the operation's. */
struct far_question {
    enum far_kind kind;
    struct queue_ref queue;
    struct str vhost;
    struct str name;
    bool no_ack;
    bool exclusive;
    bool if_unused;
    bool if_empty;
    bool is_leaving;
    bool only_looks;       /* FAR_COUNT: it is no redeclaration, which would renew x-expires */
    bool lends_places;     /* FAR_CONSUME: places_can_lend_ahead */
    bool keeps_turn;       /* FAR_CONSUME: consumer.keeps_turn */
    bool if_unread;        /* FAR_CONSUME: consume.if_unused */
    bool is_for_any_queue; /* FAR_ANNOTATE: as for session_annotate */
    int32_t priority;
    uint32_t prefetch;
    struct str tag;
    struct str arguments;
    const struct consumer_owner *owner; /* FAR_CONSUME: who gets the deliveries */
    struct consumer_ref consumer;       /* FAR_CANCEL, FAR_PROBE, FAR_ANNOTATE, FAR_CLAIM */
    uint64_t position; /* FAR_ANNOTATE; FAR_CLAIM: the lowest that is to be committed */
    struct consumer_standing
        standing;                  /* FAR_CONSUME, FAR_CLAIM: what is claimed; epoch 0: nothing */
    struct delivery_claim *claims; /* FAR_CLAIM: the operation's */
    uint32_t claim_count;
    uint64_t transaction; /* FAR_BARRIER: it ends this one; or 0 */
    uint32_t home;        /* FAR_REPLY_ADDRESS: the node; `name` is the address */
};

/* Of a question that was not refused (operation->refusal). */
struct far_answer {
    bool is_gone; /* there is no such queue any more, and this node knows it, too */
    uint32_t messages;
    uint32_t consumers;
    struct consumer_ref consumer;
    uint32_t places; /* that the new consumer has taken */
    struct stream_facts facts;
    bool found;
    struct message message; /* when found: the asker takes its reference */
    uint64_t position;      /* for settling it */
    struct message_name name;
    /* Of a replicated queue. FAR_GET has only the epoch; with FAR_CLAIM is_kept says that the settles are committed. */
    struct consumer_standing standing;
};

typedef void far_answered(struct operation *operation, struct broker_shard *here,
                          const struct far_answer *answer);

/* What this node has of a queue. */
enum home_state { HOME_GONE, HOME_HERE, HOME_FOLLOWS /* a copy that another node leads */ };

/* What the nodes think of one of them (proto/peer/absence.h). */
enum far_absence {
    FAR_MAY_RUN,
    FAR_UNDECIDED, /* Reports of other nodes may still come. */
    FAR_LOST, /* A majority finds that its process has ended, or that it has long been silent. */
};

struct ephemeral_changes;
struct note_batch;
struct numbered_publish;

/* What the protocol between nodes does; all set, called on the link shard. */
struct far_ops {
    /* Takes the message's reference. The session gets its answer as from any other shard; `seq` 0: it wants none. */
    void (*publish)(struct broker_shard *here, const struct queue_ref *queue,
                    struct message *message, const struct session_ref *session, uint64_t seq);
    /* Publishes to several queues, of any nodes. The session gets an answer for each (remote_fanout.h). */
    void (*publish_to_all)(struct broker_shard *here, const struct queue_ref *queues,
                           uint32_t count, struct message *message,
                           const struct session_ref *session, uint64_t seq);
    /* The same for one queue, with a tag (publish_numbered.h). */
    void (*publish_numbered)(struct broker_shard *here, struct numbered_publish *publish);
    void (*settle)(struct broker_shard *here, const struct ledger_run *run,
                   enum queue_settle_how how);
    void (*lend)(struct broker_shard *here, struct consumer_ref consumer, uint32_t places,
                 bool keeps_turn);
    void (*decline)(struct broker_shard *here, struct consumer_ref consumer);
    void (*answer_ping)(struct broker_shard *here, struct consumer_ref consumer, uint32_t steps);
    void (*recall)(struct broker_shard *here, struct consumer_ref consumer);
    /* Takes the message's reference. */
    void (*reply)(struct broker_shard *here, const struct reply_address *to,
                  struct message *message);
    /* Calls `answered` once, later or at once. */
    void (*ask)(struct broker_shard *here, struct operation *operation,
                const struct far_question *question, far_answered *answered);
    /* A queue of this node came, or is gone: other nodes name it by its incarnation. */
    void (*home_changed)(struct broker_shard *here, const struct queue_ref *queue,
                         enum home_state state);
    /* Notes of replicated queues (replicas.h). Takes the batch. */
    void (*send_notes)(struct broker_shard *here, struct note_batch *batch);
    /* Changes of this node's ephemeral queues, for all other nodes (ephemeral.h). Borrows them. */
    void (*send_ephemeral)(struct broker_shard *here, const struct ephemeral_changes *changes);
    /* Returns the node that a relayed subscription serves, and sets the consumer's number on that node. */
    uint32_t (*origin)(const struct subscription *subscription, uint32_t *number);
    enum far_absence (*absence)(struct broker_shard *here, uint32_t peer);
    void (*turn)(struct broker_shard *here); /* once a turn, before mail and output leave */
    void (*stop)(struct broker_shard *here); /* the node stops: serve no other node any more */
    void (*free)(struct broker_shard *here); /* no thread runs any more */
};

/* First member of what the protocol keeps. Owner: the link shard's broker_shard. Thread: the link shard's. */
struct far {
    const struct far_ops *ops;
};

/* On the link shard: ask the queue's home, and go on with `answered` there. */
void far_ask(struct operation *operation, struct broker_shard *here,
             const struct far_question *question, far_answered *answered);

/* Thread: the catalog's writer. */
void far_home_changed(struct node *node, struct queue_ref queue, enum home_state state);

/* The node has begun a cluster: tell of all its queues. Likewise. */
void far_homes_begin(struct node *node);

/* 404, as RabbitMQ says it when the queue's home cannot be reached. */
int far_refuse_down(struct refusal *refusal, struct str home, const struct far_question *question);

/* These call the far_ops of the same name on the link shard, and do nothing elsewhere. */
void far_turn(struct broker_shard *here);
void far_stop(struct broker_shard *here);
void far_free(struct broker_shard *here);

#endif
