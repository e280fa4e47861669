/* SPDX-License-Identifier: Apache-2.0 */
/* The leader keeps the group true: members that have caught up are in sync, those that stall are not. */
#include "cluster/replica/replica_internal.h"

/* So long commits wait for a member that is about to join. */
#define JOIN_STALL_MS 1000U
/* So long they wait for a member that is slower than a majority. */
#define LAG_MS 3000U

/* ---- feeds ---- */

struct feed *members_feed(const struct leader *leader, uint32_t node)
{
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->peer->node == node)
            return leader->feeds[i];
    return NULL;
}

/* Rule 12: while a proposal is open, the members of both sets are. */
static bool is_needed(const struct replica *replica, uint32_t node)
{
    bool is_in = group_copy_of(&replica->group, node) != 0;
    bool will_be = replica->proposed ? group_copy_of(replica->proposed, node) != 0 : is_in;

    if (is_in == will_be)
        return is_in;
    return will_be ? OBEYS(replica, RULE_JOINNEED) : OBEYS(replica, RULE_SHRWAIT);
}

static void follow_member(struct leader *leader, const struct group_member *member)
{
    uint32_t node = member->node;
    struct feed *feed = members_feed(leader, node);
    bool was_needed = feed && feed->is_needed;
    /* Rule 53: what a mirror has acknowledged before a conversion may be only in its memory. */
    bool is_converted = feed && member->is_joining && !feed->is_joining;

    if (!feed) {
        feed = leader->feeds[leader->feed_count++] = feed_new(leader->replica, node);
        feed->is_unchecked = member->is_unchecked;
    }
    feed->is_needed = is_needed(leader->replica, node);
    feed->is_joining = member->is_joining;
    if ((was_needed || is_converted) && !feed->is_needed)
        feed_reset(feed);
}

void members_follow_group(struct leader *leader)
{
    const struct replica *replica = leader->replica;

    for (uint32_t i = leader->feed_count; i-- > 0;) {
        if (group_find(&replica->group, leader->feeds[i]->peer->node))
            continue;
        feed_free(leader->feeds[i]);
        leader->feeds[i] = leader->feeds[--leader->feed_count];
    }
    for (uint32_t i = 0; i < replica->group.count; i++)
        if (replica->group.members[i].node != replica->host->node)
            follow_member(leader, &replica->group.members[i]);
    leader->must_plan = true;
}

/* ---- members that may have messages to rescue (rule 39) ---- */

void members_note_checked(struct feed *feed)
{
    struct leader *leader = feed->replica->leader;

    leader->must_plan |= feed->is_unchecked && leader->keeps_unchecked;
    feed->is_unchecked = false;
}

/* The next leader must know the mark. That it is gone can wait for the next change of the group. */
static bool lacks_mark(const struct feed *feed)
{
    return feed->is_unchecked && !group_find(&feed->replica->group, feed->peer->node)->is_unchecked;
}

static void mark_unchecked(const struct leader *leader, struct replica_group *next)
{
    for (uint32_t i = 0; i < next->count; i++) {
        const struct feed *feed = members_feed(leader, next->members[i].node);

        next->members[i].is_unchecked = feed && feed->is_unchecked;
    }
}

/* A member that leaves the group deletes its copy. Only an operator's command may make an unchecked one do so. */
static void plan_list(struct leader *leader, struct replica_group *next)
{
    struct replica *replica = leader->replica;
    const struct replica_group before = *next;

    replica->host->events->plan(replica, next);
    leader->keeps_unchecked = false;
    for (uint32_t i = 0; i < before.count && OBEYS(replica, RULE_UNCHECKED); i++) {
        const struct group_member *member = &before.members[i];

        if (!member->is_unchecked || group_find(next, member->node))
            continue;
        leader->keeps_unchecked = true;
        if (next->count >= GROUP_PLANNED_MAX) {
            *next = before;
            return;
        }
        next->members[next->count++] = *member;
    }
}

/* ---- who comes and who goes ---- */

/* Under load a member would never have all that is committed, if commits did not wait for it. */
bool members_awaits(const struct feed *feed)
{
    return feed->has_caught_up && feed->acked_round > 0 && feed_is_fresh(feed) &&
           feed_stalled_ms(feed) < JOIN_STALL_MS && OBEYS(feed->replica, RULE_CAUGHT);
}

/* Rule 30: else the copy would look like one whose disk went back. It would hide a breach of the two other rules. */
static bool has_stored_history(const struct leader *leader, const struct feed *feed)
{
    return feed->has_recorded || !leader->history.is_kept ||
           !OBEYS(leader->replica, RULE_MATCHED) || !OBEYS(leader->replica, RULE_INHERIT);
}

/* Rules 14 and 21. A restarted leader admits nobody while a mirror may have transient messages that it lacks.
 * A member must know that it is whole, or it would let a restarted leader take its transient messages. */
static bool may_join(const struct leader *leader, const struct feed *feed)
{
    const struct replica *replica = leader->replica;

    return !feed->is_needed && !replica->is_newcomer &&
           (feed->knows_whole || !OBEYS(replica, RULE_INHERIT)) && feed_is_fresh(feed) &&
           feed_stalled_ms(feed) < JOIN_STALL_MS && !feed_misses_messages(feed) &&
           has_stored_history(leader, feed) &&
           (feed->acked_round >= leader->committed || !OBEYS(replica, RULE_CAUGHT)) &&
           (feed->acked_round >= leader->first_round || !OBEYS(replica, RULE_INHERIT)) &&
           (leader_is_alone(leader) || !OBEYS(replica, RULE_JOINOLD));
}

/* Returns whether a majority has had for seconds a round that this member lacks. */
static bool lags(const struct feed *feed)
{
    const struct leader *leader = feed->replica->leader;

    return leader->lag_round > MAX(leader->committed, feed->acked_round) &&
           host_now(feed->replica->host) >= leader->lag_ms + LAG_MS;
}

/* Returns the last round that a majority has, or 0. */
static uint64_t round_of_majority(const struct leader *leader)
{
    const struct replica *replica = leader->replica;
    uint64_t last = 0;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        uint64_t round = leader->feeds[i]->acked_round;
        uint32_t copies = 1;

        for (uint32_t j = 0; j < leader->feed_count; j++)
            copies += leader->feeds[j]->is_needed && leader->feeds[j]->acked_round >= round;
        if (copies >= replica_majority(replica, &replica->group))
            last = MAX(last, round);
    }
    return last;
}

/* Rule 15. The round to reach is the majority's newest one, because a member that falls ever further behind a steady flow
 * still acknowledges each next round soon. A mirrored queue has no majority, so its publishers wait for a slow mirror. */
void members_watch_lag(struct leader *leader, const struct open_round *oldest)
{
    const struct replica *replica = leader->replica;
    uint64_t round;

    if (LIKELY(host_now(replica->host) < oldest->sealed_ms + STALL_MS - LAG_MS) ||
        !replica_is_quorum(replica))
        return;
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        struct feed *feed = leader->feeds[i];

        if (!feed->is_needed && members_awaits(feed) && lags(feed))
            feed_reset(feed);
    }
    round = round_of_majority(leader);
    if (round < MAX(oldest->round, leader->lag_round)) {
        leader->lag_round = 0;
    } else if (leader->lag_round < oldest->round) {
        leader->lag_round = round;
        leader->lag_ms = host_now(replica->host);
    }
}

/* Rule 15. Returns whether clients wait for this silent member, although a majority could serve them. An idle queue keeps its
 * member for longer, so a short outage costs no changes of thousands of groups. */
static bool holds_up_majority(const struct feed *feed)
{
    const struct replica *replica = feed->replica;
    const struct leader *leader = replica->leader;
    uint32_t answering = 1;

    if (LIKELY(!peer_is_silent(feed->peer)) || !replica_is_quorum(replica) ||
        (leader->rounds.count == 0 && !leader->was_refused))
        return false;
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *other = leader->feeds[i];

        answering += other->is_needed && feed_is_fresh(other) && !peer_is_silent(other->peer);
    }
    return answering >= replica_majority(replica, &replica->group);
}

static bool must_go(const struct feed *feed)
{
    struct replica_host *host = feed->replica->host;
    const struct replica_peer *peer = feed->peer;
    uint64_t heard_ms = MAX(MAX(peer->echo_ms, peer->since_ms), feed->progress_ms);

    return feed->is_needed &&
           (feed->state == FEED_UNFIT || replica_host_misses(host, peer->node) ||
            feed_stalled_ms(feed) >= STALL_MS || host_now(host) >= heard_ms + STALL_MS ||
            lags(feed) || holds_up_majority(feed));
}

/* An unfit copy goes even if too few are left: it could lead with less than was confirmed. */
static void change_set(struct leader *leader, struct replica_group *next)
{
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *feed = leader->feeds[i];
        if (may_join(leader, feed))
            group_set_copy(next, feed->peer->node, feed->copy);
        else if (feed->state == FEED_UNFIT)
            group_set_copy(next, feed->peer->node, 0);
    }
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (must_go(leader->feeds[i]))
            replica_evict(leader->replica, next, leader->feeds[i]->peer->node);
}

/* Not before rule 20 is met: that waits for the members, and the earlier leader must still be one. */
static void change_list(struct leader *leader, struct replica_group *next)
{
    struct replica *replica = leader->replica;
    const struct replica_policy *policy = &replica->policy;

    if (!leader_is_alone(leader) && OBEYS(replica, RULE_JOINOLD)) {
        replica_look_in(replica, LOOK_MS);
        return;
    }
    replica_drop_forgotten(replica, next);
    plan_list(leader, next);
    next->allows_unsynced =
        policy->promotes_on_failure && (!replica->host->is_leaving || policy->promotes_on_shutdown);
    leader->must_plan = false;
}

static bool has_news(struct leader *leader)
{
    bool has_some = leader->must_plan;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *feed = leader->feeds[i];
        has_some |= may_join(leader, feed) || must_go(feed) || lacks_mark(feed);
        /* Time alone may change the answer for these. */
        if (feed->is_needed ? feed->state != FEED_MATCHED : feed->has_caught_up)
            replica_look_in(leader->replica, LOOK_MS);
    }
    return has_some;
}

/* Rule 60. The nodes that know the claims of consumers can read this flag, too. */
static bool must_tell_expiry(const struct replica *replica)
{
    return replica->queue->has_expired &&
           replica->queue->settings.effective.dead_letters_on_delete &&
           replica->host->events->has_consumer_claims(replica->host);
}

void members_look(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct replica_group next;

    if (LIKELY(!has_news(leader)))
        return;
    next = replica->group;
    next.claim = (struct group_claim){0};
    mark_unchecked(leader, &next);
    change_set(leader, &next);
    if (leader->must_plan)
        change_list(leader, &next);
    next.is_new &= group_in_sync_count(&next) < replica_majority(replica, &next); /* rule 48 */
    next.is_ending = leader->wants_end;
    next.has_expired = next.is_ending && must_tell_expiry(replica);
    next.is_moving = leader->handover >= HANDOVER_DRAINING;
    if (next.revision == 0 || !group_equals(&next, &replica->group))
        replica_propose(replica, &next);
}
