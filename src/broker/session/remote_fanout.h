/* SPDX-License-Identifier: Apache-2.0 */
/* A message for several classic queues of another node crosses the link once, and that node stores its body once.
 *
 * The publisher's shard collects these targets while it walks the route, and mails them to the link shard together. Each
 * queue still answers for itself. Replicated queues number their publishes, so each of them gets its own. */
#ifndef TOKKI_BROKER_SESSION_REMOTE_FANOUT_H
#define TOKKI_BROKER_SESSION_REMOTE_FANOUT_H

#include "broker/session/publish_part.h"
#include "broker/state/peers.h"

/* It begins as zeros. Owner: the publisher's shard, and after remote_fanout_send the link shard, which frees `targets`. */
struct remote_fanout {
    struct message message; /* If there are targets, it holds one reference, which is exported. */
    struct queue_ref *targets;
    uint32_t count;
    uint32_t capacity;
};

/* Returns true if the target is a classic queue of another node, and all nodes can take a fan-out. */
static inline bool remote_fanout_fits(const struct node *node, const struct queue_ref *target)
{
    return target->shard == node_link_shard(node) && target->type == QUEUE_CLASSIC &&
           target->slot < LEADERLESS_SLOT && !peers_have_older(node, PEER_VERSION_0_12);
}

/* Works like publish_part_send, but collects a target that fits. All of these must have the same part and message. */
void remote_fanout_add(struct remote_fanout *fanout, struct broker_shard *here,
                       const struct publish_part *part, const struct queue_ref *target,
                       struct message *message);
/* Call this after the last remote_fanout_add, before the session publishes anything else. */
void remote_fanout_send(struct remote_fanout *fanout, struct session *session,
                        const struct publish_part *part);

#endif
