/* SPDX-License-Identifier: Apache-2.0 */
/* What publish.c shares with its branches in ops/publish_branches.c. */
#ifndef TOKKI_BROKER_PUBLISH_INTERNAL_H
#define TOKKI_BROKER_PUBLISH_INTERNAL_H

#include "broker/session/publish_part.h"

/* Counts a publish for which `queues` queues must still answer. Returns its number, or 0 if the session has no confirms. */
static inline uint64_t count_confirm(struct session *session, uint32_t queues)
{
    uint64_t seq;

    if (!session->is_confirming)
        return 0;
    seq = confirms_add(&session->confirms, queues);
    if (!list_is_linked(&session->confirming) && confirms_pending(&session->confirms))
        list_push_back(&session->broker->confirming, &session->confirming);
    return seq;
}

static inline struct publish_part part_of(const struct session *session, uint64_t seq)
{
    return (struct publish_part){.session = session->ref, .seq = seq};
}

/* Publishes to the targets that are not on this shard. Each takes a reference of `message`. */
void publish_far(struct session *session, const struct route_cache *cache,
                 const struct message *message, const struct publish_part *part);

static inline struct message message_for(const struct queue_ref *target,
                                         const struct message *message)
{
    struct message copy = *message;
    copy.flags |= target->type != QUEUE_CLASSIC ? MESSAGE_PERSISTENT : 0;
    return copy;
}

/* The queues in `route` were found in an earlier turn. Since then any of them may have got replicas and another
 * leader, so this renews their refs. Then it does what route_mind_failovers does. */
void route_follow_leaders(struct broker_shard *here, struct route_cache *route);

#endif
