/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of replicas.h share. */
#ifndef TOKKI_BROKER_REPLICAS_INTERNAL_H
#define TOKKI_BROKER_REPLICAS_INTERNAL_H

#include "broker/remote/replicas.h"
#include "broker/remote/replicas_settings.h"
#include "broker/state/service.h"

/* What this shard sends to one node. */
struct note_outbox {
    uint32_t node;
    uint64_t link;
    bool is_up;
    struct note_batch *batch; /* NULL: nothing */
};

/* Owner: the broker_shard. Thread: its shard. Freed by: replicas_free. */
struct replicas {
    struct replica_host host;
    struct broker_shard *here;
    rescue_queue_declare_fn declare_rescue_queue;
    struct replicas_settings settings;
    struct note_outbox *outboxes;
    uint32_t outbox_count;
    bool has_notes;
    uint64_t nodes_generation; /* of the cluster's nodes in the settings, when it last looked */
    uint32_t lowest_version;   /* of their protocols, likewise */
    bool is_walking;           /* through all queues, to update each ... */
    bool is_first_walk;        /* ... for the first time after the start */
    uint32_t walk_slot;
    uint64_t lost_ms; /* when a link last ended, or a replica here stopped to lead */
    struct senders *senders;
    struct list transactions;        /* replicas_transaction.c */
    struct ring proofs;              /* the catalog shard's: replicas_catalog.c */
    struct timer founders;           /* the catalog shard's: replicas_founding.c */
    struct rescue_publisher *rescue; /* replicas_rescue.c; NULL: nothing was rescued so far */
};

static inline struct replicas *replicas_here(const struct broker_shard *here)
{
    return here->services[SERVICE_REPLICAS];
}

/* All shards have the same. Thread: any. */
static inline const struct replicas_settings *replicas_settings_of(const struct node *node)
{
    return &replicas_here(node->brokers[CATALOG_SHARD])->settings;
}

static inline struct replicas *replicas_of(struct replica_host *host)
{
    return CONTAINER_OF(host, struct replicas, host);
}

/* The view of the queue's vhost; NULL when that is gone. */
const struct vhost_view *replicas_view(struct broker_shard *here, const struct queue *queue);
/* The nodes have changed, or their links. */
void replicas_walk_again(struct replicas *replicas);

/* ---- replicas_mail.c ---- */

struct note_outbox *replicas_outbox(struct replicas *replicas, uint32_t node);
void replicas_send(struct replica_host *host, uint32_t node, const struct replica_note *note,
                   struct message *message);
void replicas_flush(struct replicas *replicas);

/* ---- replicas_catalog.c ---- */

void replicas_propose_group(struct broker_shard *here, struct str vhost,
                            struct catalog_queue_id queue, const struct replica_group *group);
void replicas_propose(struct replica *replica, const struct replica_group *group);
void replicas_ask_proof(struct replica_host *host);
/* On the catalog shard, after a commit. */
void replicas_pass_proofs(struct replicas *replicas);
/* Likewise: the link to `node` has come or gone, so sessions reach its queues in another way. */
void replicas_place_queues_of(struct broker_shard *writer, uint32_t node);

/* ---- replicas_founding.c ---- */

void replicas_founding_init(struct replicas *replicas);
/* A node may have become unreachable. The catalog shard then looks for its new queues until all nodes are up. */
void replicas_watch_founders(struct replicas *replicas);

/* ---- replicas_rescue.c ---- */

bool replicas_may_rescue(struct replica *replica);
void replicas_rescue(struct replica *replica, struct message *message);
void replicas_rescued(struct replica *replica, uint64_t count, bool is_committed);
/* Only when `replicas->rescue` is set. */
void replicas_rescue_turn(struct replicas *replicas);
void replicas_rescue_free(struct replicas *replicas);

/* ---- replicas_plan.c ---- */

/* Can all nodes take part? One of an older version would stop at the first group. */
bool replicas_may_begin(const struct node *node);
struct replica_policy replicas_policy(struct broker_shard *here, const struct vhost_view *view,
                                      const struct queue *queue);
void replicas_plan(struct replica *replica, struct replica_group *next);
/* The first group that the queue's node would plan, except that no member is in sync. */
void replicas_plan_without_founder(struct broker_shard *here, const struct vhost_view *view,
                                   const struct queue_record *queue, struct replica_group *out);

#endif
