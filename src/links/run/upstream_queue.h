/* SPDX-License-Identifier: Apache-2.0 */
/* This decides which queue at the upstream collects for a federated exchange, and replaces that queue without loss.
 *
 * The queue's name has this cluster's name in it, and its arguments come from the upstream's definition. When either changes,
 * the link binds a new queue, unbinds the former one, empties that, and deletes it. A queue that only needs other arguments
 * must keep its name, so it is replaced twice, the first time by a substitute (" T").
 *
 * Each step is decided while the link connects, because only a queue without consumers tells whether it is empty. The link
 * reconnects for the next step. A message can come twice while both queues are bound. */
#ifndef TOKKI_LINKS_RUN_UPSTREAM_QUEUE_H
#define TOKKI_LINKS_RUN_UPSTREAM_QUEUE_H

#include "links/endpoint/end.h"

/* Leaves room for a suffix. */
#define UPSTREAM_QUEUE_NAME_MAX 253

struct bridge;
struct bridge_plan;

/* All 0 is a link that has never connected. Owner: a struct exchange_link. */
struct upstream_queue {
    char cluster_name[CLUSTER_NAME_MAX + 1]; /* `name` was made with it. */
    char name[UPSTREAM_QUEUE_NAME_MAX + 1];  /* It is the name that RabbitMQ would use. */
    char bound[256];  /* `name`, its substitute, or `former` if `name` lacks room */
    char former[256]; /* It is "" if no queue remains to be emptied. */
    bool is_renamed;  /* `former` has another cluster name, and collectors of its own. */
    bool
        is_former_quiet; /* `former` has been unbound, and has then delivered nothing for a while. */
    bool reads_former;
    bool is_postponed; /* `name` has outdated arguments, and may be replaceable later. */
    bool has_warned;
    bool was_used; /* This link or its predecessor has consumed under `cluster_name`. */
    bool
        is_recalled; /* Only its claim says so (upstream_claim.h), and the link has not consumed since. */
    bool
        lacks_room; /* `name` could not be made, perhaps because the lock took the last free queue. */
    char refusal[END_ERROR_MAX]; /* The upstream has refused to declare `name` with this text. */
    /* The link's user was refused access to this queue of a former cluster name, or to its collectors. It is "" otherwise. */
    char refused[256];
    struct end_reply outdated; /* It has the counts of `name` after that refusal. */
    uint32_t attempts;         /* counts the reconnections since the last step */
    uint64_t started_ms;       /* The link began to consume then. */
    uint64_t delivered_ms;
    uint64_t
        awaits_rival_ms; /* Until then, a recalled link waits for its queue's consumer to go. */
    /* These three belong to former_queue.h. */
    uint64_t rival_seen_ms;    /* Since then `former` has had another consumer. 0: it has none */
    uint64_t lingers_until_ms; /* Until then a lost connection of the link may still consume. */
    uint64_t counted_ms;       /* The running link last counted the consumers of `former` then. */
    end_replied *then;
};

/* Returns true while the queue with the cluster's former name has another consumer, which may be another cluster's link. This
 * link then consumes nothing, and leaves that queue and its bindings alone. */
static inline bool upstream_queue_awaits_rival(const struct upstream_queue *queue)
{
    return queue->rival_seen_ms != 0;
}

/* A link with a new definition goes on with the replacement that its predecessor has begun or owes. */
void upstream_queue_inherit(struct upstream_queue *queue, const struct upstream_queue *predecessor);
/* Sets `name` for this exchange and vhost at the upstream. Returns false, and clears `name`, if that would be too long. */
MUST_CHECK bool upstream_queue_set_name(struct upstream_queue *queue,
                                        const struct bridge_plan *plan,
                                        struct str upstream_exchange, const char *upstream_vhost,
                                        const char *cluster_name);
/* Returns the name of the substitute, which lies in `text`. */
const char *upstream_queue_substitute(const struct upstream_queue *queue, char text[256]);

/* The next two set up a new source, in this order. They may fail the link instead of calling `then`. */

/* Sets `name`. */
void upstream_queue_name(struct bridge *bridge, end_replied *then);
/* Declares `bound`, and sets `former`. The caller holds the link's lock, and afterwards unbinds `former`. */
void upstream_queue_declare(struct bridge *bridge, end_replied *then);

/* Returns the queue to consume from. */
struct str upstream_queue_source(const struct upstream_queue *queue);
/* Returns whether a replacement is due or under way. Until it has ended, the running link calls upstream_queue_tick at
 * this interval. */
bool upstream_queue_is_changing(struct bridge *bridge);
#define UPSTREAM_QUEUE_TICK_MS 100U
/* It may stop the bridge, which then reconnects. */
void upstream_queue_tick(struct bridge *bridge);

#endif
