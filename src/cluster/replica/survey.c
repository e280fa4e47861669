/* SPDX-License-Identifier: Apache-2.0 */
/* A copy that has just been read from a disk may be older than the group believes: the disk may have come from a snapshot, or have
 * lost what it reported as synced. When such a copy wins an election, it surveys the other copies first (rule 29). Until the survey
 * is over it cuts no copy, commits nothing and takes no member out of the set in sync. */
#include "cluster/replica/replica_internal.h"

static bool is_in_sync(const struct feed *feed)
{
    return group_copy_of(&feed->replica->group, feed->peer->node) == feed->copy;
}

/* A copy in sync has every committed round, so only a disk that went back explains this. */
static bool proves_loss(const struct feed *feed)
{
    const struct replica *replica = feed->replica;

    return feed->member.committed.epoch < replica->epoch &&
           round_is_before(replica->leader->inherited, feed->member.committed);
}

/* ---- when a member has answered ---- */

/* The member has acknowledged nothing in this epoch, so nothing was committed in it, and the lead can still be given away. */
static bool yields_late(struct feed *feed)
{
    if (!is_in_sync(feed) || !proves_loss(feed) || !OBEYS(feed->replica, RULE_YIELD))
        return false;
    feed->should_lead = true;
    return true;
}

/* Rule 31. It is not new to the queue, so it gets the older messages whatever the policy says. */
static bool has_gone_back(struct feed *feed)
{
    struct replica *replica = feed->replica;

    if (!feed->is_needed || !(feed->member.state.flags & NOTE_KNOWS_HISTORY) ||
        !round_is_before(feed->member.reached, history_committed(replica->leader)) ||
        !OBEYS(replica, RULE_WENTBACK))
        return false;
    log_warn("a replica has less than it had acknowledged, so its disk was restored, replaced or "
             "damaged; it is not in sync until it has caught up",
             QUEUE_FORMAT " member=%u", QUEUE_ARG(replica), feed->peer->node);
    feed->state = FEED_UNFIT;
    feed->may_sync = true;
    return true;
}

static bool has_doubtful(struct feed *feed)
{
    return (feed->member.state.flags & NOTE_KNOWS_HISTORY) &&
           OBEYS(feed->replica, RULE_UNWITNESSED) && match_has_doubtful(feed);
}

/* Rule 32. The member describes itself again when its messages are safe. */
static bool must_rescue(struct feed *feed)
{
    struct replica *replica = feed->replica;
    bool is_certain =
        copy_history_lacks(copy_history_of(replica->queue), feed->member.committed, replica->epoch);

    if ((feed->member.state.flags & NOTE_HAS_RESCUED) || !OBEYS(replica, RULE_RESCUE) ||
        (!is_certain && !has_doubtful(feed)))
        return false;
    match_order_rescue(feed, is_certain);
    feed->may_sync = true;
    feed->member = (struct member_answer){0};
    return true;
}

static void decide(struct feed *feed)
{
    if (!yields_late(feed) && !has_gone_back(feed) && !must_rescue(feed)) {
        members_note_checked(feed);
        match_copies(feed, &feed->member.state);
    }
    feed_forget_answer(feed);
}

void survey_take_state(struct feed *feed, const struct replica_note *state)
{
    feed->member.state = *state;
    feed->copy = state->first;
    feed->run = state->value;
    if (!feed->replica->may_be_old)
        decide(feed);
}

/* ---- the survey ---- */

static bool has_answered(const struct feed *feed)
{
    return feed->member.state.kind == NOTE_STATE;
}

/* When all nodes start together, one that takes no links yet is probably about to. */
static bool may_be_starting(const struct feed *feed)
{
    const struct replica_host *host = feed->replica->host;

    return feed->peer->reach != REACH_GONE && host_now(host) < host->started_ms + STALL_MS;
}

static bool is_awaited(const struct feed *feed)
{
    struct replica_host *host = feed->replica->host;

    if (!feed->is_needed || has_answered(feed))
        return false;
    if (replica_host_misses(host, feed->peer->node))
        return may_be_starting(feed);
    return host_now(host) < MAX(feed->replica->leader->began_ms, feed->peer->since_ms) + STALL_MS;
}

/* A quorum queue cannot commit without a majority, so it loses nothing by waiting for one. */
static bool has_all_answers(const struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct replica_group present = replica->group;
    uint32_t answers = 1;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        if (is_awaited(leader->feeds[i]))
            return false;
        answers += has_answered(leader->feeds[i]);
    }
    replica_drop_forgotten(replica, &present);
    return !replica_is_quorum(replica) || answers >= replica_majority(replica, &present);
}

/* NULL: no copy in sync is further than the leader's. */
static struct feed *find_furthest(const struct leader *leader)
{
    struct round_id furthest = leader->inherited;
    struct feed *found = NULL;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        struct feed *feed = leader->feeds[i];
        if (has_answered(feed) && is_in_sync(feed) &&
            round_is_before(furthest, feed->member.reached)) {
            furthest = feed->member.reached;
            found = feed;
        }
    }
    return found;
}

/* Each copy in sync has every committed round, so a second one that is no further shows that this copy lacks none. A copy that
 * comes from its disk shows nothing, because one power cut can make two disks lose the same writes. */
static bool has_witness(const struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *feed = leader->feeds[i];
        bool has_kept_running = !(feed->member.state.flags & NOTE_MAY_BE_OLD);

        if (has_answered(feed) && is_in_sync(feed) && feed->member.reached.epoch != 0 &&
            !round_is_before(feed->member.reached, history_committed(leader)) &&
            (has_kept_running || !OBEYS(leader->replica, RULE_WITNESS)))
            return true;
    }
    return false;
}

/* Later terms do not count: this copy may have won before, and taken publishes during a survey that it did not finish. */
static void add_ends(struct history_gap *gap, const struct queue *queue)
{
    const struct lane *lane;

    if (stream_of(queue))
        history_gap_add_end(gap, stream_copy_end_of_epoch(stream_of(queue), gap->after.epoch));
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        uint32_t later = 0;

        while (later + 1 < lane->spans.count &&
               epoch_of_term(lane->spans.items[later].term) <= gap->after.epoch)
            later++;
        history_gap_add_end(gap, lane->spans.items[later].first);
    }
}

static void note_gap(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct history_gap gap = {
        .after = leader->inherited,
        .next_epoch = replica->epoch,
        .is_unwitnessed = !has_witness(leader),
    };

    add_ends(&gap, replica->queue);
    copy_history_add_gap(replica->queue, gap);
    /* Rule 39. No policy removes members of a quorum queue or a stream, and an older node could not read the mark. */
    if (!gap.is_unwitnessed || replica_is_quorum(replica) ||
        replica->host->events->has_older_nodes(replica->host))
        return;
    for (uint32_t i = 0; i < leader->feed_count; i++)
        leader->feeds[i]->is_unchecked = true;
}

/* A member that was not asked, or is not in sync, may have commits that this copy lacks. The gap lets a later comparison see it. */
static void end_survey(struct leader *leader)
{
    struct replica *replica = leader->replica;

    replica->may_be_old = false;
    if (history_may_keep(replica))
        note_gap(leader);
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (has_answered(leader->feeds[i]))
            decide(leader->feeds[i]);
}

void survey_look(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct feed *furthest;

    replica_look_in(replica, LOOK_MS);
    if (!OBEYS(replica, RULE_YIELD)) {
        end_survey(leader);
        return;
    }
    if (replica->proposed || !has_all_answers(leader))
        return;
    furthest = find_furthest(leader);
    if (furthest)
        furthest->should_lead = true;
    else
        end_survey(leader);
}

/* The copies that this leader has matched have no more than it has, and may have its epoch in their history already. */
void survey_step_back(const struct leader *leader, const struct feed *successor,
                      struct replica_group *next)
{
    struct replica *replica = leader->replica;

    if (!proves_loss(successor))
        return;
    log_error(
        "the replica on this node lacks committed messages, so its disk was restored or has "
        "lost synced writes; a replica that has them leads the queue, and this one catches up",
        QUEUE_FORMAT, QUEUE_ARG(replica));
    group_set_copy(next, replica->host->node, 0);
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->state == FEED_MATCHED)
            group_set_copy(next, leader->feeds[i]->peer->node, 0);
}
