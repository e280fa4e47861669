/* SPDX-License-Identifier: Apache-2.0 */
/* What operators ask of a leader: members come and go, older messages are sent, how far each member is. */
#include "cluster/replica/replica_internal.h"

/* Rule 28: only the leader changes the list. Rule 21: not while an earlier one may act. */
static bool is_busy(const struct replica *replica)
{
    return !replica->leader || replica->proposed || replica->group.revision == 0 ||
           replica->may_be_old || replica->leader->handover != HANDOVER_NONE ||
           !leader_is_alone(replica->leader);
}

/* Rule 24: it counts for the majority only when it has caught up. */
enum replica_answer replica_add_member(struct replica *replica, uint32_t node)
{
    struct replica_group next = replica->group;

    if (is_busy(replica) && (replica->leader || OBEYS(replica, RULE_GROWOWN)))
        return REPLICA_BUSY;
    if (!group_add(&next, node, true))
        return group_find(&next, node) ? REPLICA_IS_MEMBER : REPLICA_IS_FULL;
    replica_propose(replica, &next);
    return REPLICA_BEGUN;
}

enum replica_answer replica_remove_member(struct replica *replica, uint32_t node)
{
    struct replica_group next = replica->group;

    if (is_busy(replica))
        return REPLICA_BUSY;
    if (node == replica->host->node)
        return REPLICA_IS_LEADER;
    if (!group_find(&next, node))
        return REPLICA_NO_MEMBER;
    group_remove(&next, node);
    next.is_growing = false; /* the operator chooses the members from now on */
    if (replica_is_quorum(replica) && group_copy_of(&replica->group, node) != 0 &&
        group_in_sync_count(&next) < replica_majority(replica, &next))
        return REPLICA_NO_MAJORITY;
    replica_propose(replica, &next);
    return REPLICA_BEGUN;
}

static bool is_syncing(const struct feed *feed)
{
    return feed->state == FEED_MATCHED && !feed->is_needed && !feed->has_caught_up &&
           !feed_misses_messages(feed);
}

static void set_syncing(struct feed *feed, bool is_wanted)
{
    bool must_stop = !is_wanted && is_syncing(feed);
    const struct lane *lane;

    feed->may_sync = is_wanted;
    feed->is_cancelled = !is_wanted;
    for (uint32_t i = 0; must_stop && (lane = queue_lane(feed->replica->queue, i)); i++)
        feed_pass_over(feed, lane);
}

enum replica_answer replica_sync(struct replica *replica, bool is_wanted)
{
    const struct leader *leader = replica->leader;

    if (!leader || leader->must_plan)
        return REPLICA_BUSY;
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (!leader->feeds[i]->is_needed && leader->feeds[i]->peer->reach == REACH_UP)
            set_syncing(leader->feeds[i], is_wanted);
    replica_mark_dirty(replica);
    return REPLICA_BEGUN;
}

static bool will_be_in_sync(const struct feed *feed)
{
    bool is_wanted = feed->may_sync || feed->replica->policy.syncs_by_itself;

    return feed->is_needed || is_syncing(feed) || (is_wanted && !feed->is_cancelled);
}

struct member_progress replica_progress(const struct replica *replica, uint32_t node)
{
    const struct leader *leader = replica->leader;
    const struct feed *feed = leader ? members_feed(leader, node) : NULL;

    if (leader && node == replica->host->node)
        return (struct member_progress){
            .sent = replica->round, .synced = leader->committed, .committed = leader->committed};
    if (!feed)
        return (struct member_progress){0};
    return (struct member_progress){.is_syncing = will_be_in_sync(feed),
                                    .sent = feed->sent_round,
                                    .synced = feed->acked_round,
                                    .committed = MIN(feed->acked_round, leader->committed)};
}
