/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind queue_cleanup.h share. */
#ifndef TOKKI_LINKS_RUN_QUEUE_CLEANUP_INTERNAL_H
#define TOKKI_LINKS_RUN_QUEUE_CLEANUP_INTERNAL_H

#include "links/run/host.h"
#include "links/run/queue_cleanup.h"

/* What is known of the links that may use the queue. Of two answers the later one counts. */
enum successor {
    SUCCESSOR_NONE,
    SUCCESSOR_CONSUMES, /* So the queue's consumers tell whether it is needed. */
    SUCCESSOR_IS_REMOTE,
    SUCCESSOR_IS_DOWN,
    SUCCESSOR_IS_CERTAIN,
};

/* These are the queues that a link may leave. */
enum { NAME_OWN, NAME_SUBSTITUTE, NAME_BEFORE_RENAME, NAME_KINDS };

/* Owner: bridge_host.cleanups. Thread: that shard. Freed by: itself. */
struct queue_cleanup {
    struct list link;
    struct bridge_host *host;
    struct vhost *vhost;
    uint64_t link_id;
    struct address address;
    struct end *end; /* It is NULL between attempts. */
    struct timer timer;
    uint64_t started_ms;
    uint32_t attempts;
    uint32_t failures;        /* So many attempts have not reached the upstream. */
    enum successor successor; /* as the last search has found it */
    bool is_link_wanted;      /* Likewise: its link should run, perhaps with another definition. */
    struct str exchange;      /* This and the next are on the heap. */
    struct str upstream_exchange;
    char upstream_cluster[CLUSTER_NAME_MAX + 1];
    char shown_uri[ADDRESS_SHOWN_MAX];
    bool keeps_queues;   /* It only waits to hand over. */
    bool is_mode_never;  /* Its own link has resource-cleanup-mode never. */
    bool is_vetoed;      /* The link of another upstream has that mode. */
    bool is_late;        /* It was resumed, or has waited a minute for the upstream. */
    bool counts_again;   /* One count without a consumer is not enough. */
    bool is_handed_over; /* A successor has inherited `queue`. */
    bool has_ended;
    bool has_consumer;   /* The attempt has found a consumer at a queue. */
    bool has_other_mark; /* It has found the mark of another cluster. */
    struct upstream_queue queue;
    char names[NAME_KINDS][256];
    uint32_t name_count;
    uint32_t next; /* The attempt counts or deletes this one. */
};

/* This is what the cleanups of one link have in common. */
struct ended_link {
    struct bridge_host *host;
    struct vhost *vhost;
    uint64_t id;
    struct str exchange;
    struct str upstream_exchange;
    const struct upstream_queue *queue;
    const struct upstream_claim *claim; /* It is NULL if the link has none. */
    bool is_resumed;
};

static inline const struct node *cleanup_node(const struct queue_cleanup *self)
{
    return self->host->site.broker->node;
}

/* The newest cleanup is the first of its list. */
static inline struct list *cleanups_of(struct bridge_host *host, struct str exchange)
{
    return &host->cleanups[str_hash(exchange, 0) % HOST_BUCKETS];
}

/* ---- queue_cleanup.c ---- */

/* Starts a cleanup for each of the plan's URIs that the claim has, and returns whether there is one. */
bool cleanup_start_at_claimed_places(const struct ended_link *ended,
                                     const struct bridge_plan *plan);
/* Adds a cleanup that has ended from its start: it releases the claim, and keeps the next scans from resuming it. */
void cleanup_add_ended(const struct ended_link *ended);

/* ---- queue_cleanup_users.c ---- */

/* Is this cleanup under way for the queue that such a link would use? */
bool cleanup_is_for_queue(const struct queue_cleanup *self, const struct vhost *vhost,
                          struct str exchange, struct str upstream_exchange,
                          const char *upstream_vhost);
/* Looks for a link that may use the cleanup's queue, and returns what is known of it. Sets `successor` and `is_link_wanted`. */
enum successor cleanup_find_successor(struct queue_cleanup *self);
/* Does the same, and sets `keeps_queues` for good if another link is known to need the queues, even if that link ends. */
void cleanup_look_at_other_links(struct queue_cleanup *self);

#endif
