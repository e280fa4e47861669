/* SPDX-License-Identifier: Apache-2.0 */
/* A follower whose leader is away asks to lead. The catalog lets one of them win. */
#include "cluster/replica/replica_internal.h"

/* Candidates ask one after the other, so that mostly only one has to. */
#define RANK_MS 200U
/* A copy that has just started, whose disk hangs or whose node is under maintenance lets others go first. */
#define RELUCTANT_MS 600U
#define BACK_OFF_MS 250U
#define BACK_OFF_DOUBLINGS 4U

/* Rule 4: the group must name this very copy. */
static bool is_in_sync(const struct replica *replica)
{
    uint64_t copy = group_copy_of(&replica->group, replica->host->node);
    return copy != 0 && (copy == replica->queue->copy_id || !OBEYS(replica, RULE_STOREID));
}

/* After --recover it may lack anything. As a leader it would take that from the whole copies, too. */
static bool has_safer_copy(const struct replica *replica, const struct replica_group *next)
{
    return replica_was_damaged(replica) && replica->is_newcomer && group_in_sync_count(next) > 1;
}

static bool is_leader_away(struct replica *replica)
{
    const struct replica_group *group = &replica->group;
    struct replica_host *host = replica->host;

    if (group->leader == host->node || group_copy_of(group, group->leader) == 0 ||
        replica_host_misses(host, group->leader))
        return true;
    if (host_peer(host, group->leader)->reach == REACH_UNSURE)
        replica_look_in(replica, LOOK_MS);
    return false;
}

/* Members that are in reach, this one included. */
static uint32_t count_present(struct replica *replica, const struct replica_group *group,
                              bool only_in_sync)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < group->count; i++)
        count += (!only_in_sync || group->members[i].copy != 0) &&
                 !replica_host_misses(replica->host, group->members[i].node);
    return count;
}

/* ---- when ---- */

/* How many candidates come before this one? The oldest mirror is first, as in RabbitMQ. Quorum queues spread over the nodes. */
static uint32_t rank(struct replica *replica)
{
    const struct replica_group *group = &replica->group;
    uint64_t start = replica_is_quorum(replica) ? replica->queue->ref.incarnation : 0;
    uint32_t before = 0;

    for (uint32_t i = 0; i < group->count; i++) {
        const struct group_member *member = &group->members[(start + i) % group->count];
        if (member->node == replica->host->node)
            break;
        before += member->copy != 0 && !replica_host_misses(replica->host, member->node);
    }
    return before;
}

/* Rule 18: each try that brought no commit doubles the wait. */
static uint64_t wait_ms(struct replica *replica)
{
    struct replica_host *host = replica->host;
    uint32_t tries = MIN(replica->election.tries, BACK_OFF_DOUBLINGS);
    bool is_reluctant =
        replica->is_newcomer || host_is_stalled(host) || host->events->is_drained(host, host->node);
    uint64_t ms = (uint64_t)rank(replica) * RANK_MS;

    if (is_reluctant && count_present(replica, &replica->group, true) > 1)
        ms += RELUCTANT_MS;
    return tries == 0 ? ms : ms + host_random(host) % (BACK_OFF_MS << tries);
}

static bool is_due(struct replica *replica)
{
    uint64_t now_ms = host_now(replica->host);

    if (replica->election.due_ms == 0)
        replica->election.due_ms = now_ms + wait_ms(replica);
    if (now_ms < replica->election.due_ms) {
        replica_look_in(replica, replica->election.due_ms - now_ms);
        return false;
    }
    replica->election.due_ms = 0;
    replica->election.tries++;
    return true;
}

/* ---- a copy that is in sync ---- */

static void propose_to_lead(struct replica *replica, struct replica_group *next)
{
    next->epoch = history_next_epoch(next, copy_history_of(replica->queue)->reached);
    next->leader = replica->host->node;
    next->leader_run = replica->host->run;
    next->is_moving = false;
    next->was_handed_over = false;
    next->claim = (struct group_claim){0};
    replica_propose(replica, next);
}

/* Rule 16. A copy that may be old leaves the last leader in the set, since it may have to yield to that one (rule 29). */
static void stand(struct replica *replica, struct replica_group *next)
{
    if (!is_due(replica))
        return;
    if (replica_host_misses(replica->host, next->leader) && !replica->may_be_old)
        replica_evict(replica, next, next->leader);
    propose_to_lead(replica, next);
}

/* Rule 33. The leader has chosen this copy, so it waits for no other candidate. If it does not win, the leader asks again. */
static void take_over(struct replica *replica)
{
    struct replica_group next = replica->group;

    replica->following.has_resigned = false;
    if (!is_in_sync(replica))
        return;
    replica_evict(replica, &next, next.leader);
    propose_to_lead(replica, &next);
}

/* ---- a copy that is not (rule 27) ---- */

/* An unsynchronised mirror has its leader's term and end, but not the messages from before it joined. */
static bool was_never_whole(const struct replica *replica)
{
    return !stream_of(replica->queue) && copy_history_exists(replica->queue) &&
           copy_history_of(replica->queue)->reached.round == 0;
}

static bool has_nothing_to_offer(const struct replica *replica)
{
    struct queue_counts counts = queue_count(replica->queue);

    return replica->queue->copy_id == 0 ||
           (was_never_whole(replica) &&
            counts.ready + counts.unacked + counts.delayed + counts.dead == 0);
}

/* Rule 49: a copy that was never whole ranks behind a whole one with the same end, and behind all others if it is empty. */
static struct group_claim own_claim(const struct replica *replica)
{
    struct group_claim claim = {.is_made = true, .node = replica->host->node};
    const struct lane *lane;

    if (has_nothing_to_offer(replica))
        return claim;
    for (uint32_t i = 0; (lane = queue_lane(replica->queue, i)); i++) {
        claim.end += lane_copy_end(lane);
        for (uint32_t k = 0; k < lane->spans.count; k++)
            claim.term = MAX(claim.term, lane->spans.items[k].term);
    }
    if (stream_of(replica->queue))
        stream_copy_claim(stream_of(replica->queue), &claim);
    claim.end -= claim.end > 0 && was_never_whole(replica);
    return claim;
}

static bool is_better(const struct group_claim *own, const struct group_claim *other)
{
    return own->term != other->term ? own->term > other->term : own->end > other->end;
}

/* Rule 49. The winner of a claim erases what only the others have, and a member that is away may have more. */
static bool awaits_better_copy(struct replica *replica, const struct replica_group *next)
{
    bool is_careful =
        has_nothing_to_offer(replica) || (!replica_is_quorum(replica) && !next->allows_unsynced);

    return is_careful && replica->queue->settings.durable &&
           count_present(replica, next, false) < next->count && OBEYS(replica, RULE_BESTCOPY);
}

/* As in RabbitMQ, a mirror that has just started waits for its leader. When no copy in sync is left anywhere, the best of
 * the others leads. */
static bool may_claim(struct replica *replica, const struct replica_group *next)
{
    if (group_in_sync_count(next) == 0 && !awaits_better_copy(replica, next))
        return true;
    return next->allows_unsynced && replica->has_followed &&
           (count_present(replica, next, true) == 0 || !OBEYS(replica, RULE_UNCLALL));
}

static bool has_lost_transient_copy(const struct replica *replica)
{
    return replica->queue->copy_id == 0 && !replica->queue->settings.durable;
}

/* This node's group may be outdated, and another member may lead by now. Then the proposal fails, and the queue stays. */
static void propose_end(struct replica *replica, struct replica_group *next)
{
    next->is_ending = true;
    replica_propose(replica, next);
}

/* If a node without a copy wins, no other has one. */
static void lead_unsynced(struct replica *replica, struct replica_group *next)
{
    struct lane *lane = queue_lane(replica->queue, 0);

    if (has_lost_transient_copy(replica)) {
        propose_end(replica, next);
        return;
    }
    if (replica_name_copy(replica) && lane)
        lane_copy_begin_span(lane, 0, 0, lane->entries.tail);
    for (uint32_t i = 0; i < next->count; i++)
        next->members[i].copy = 0;
    group_set_copy(next, replica->host->node, replica->queue->copy_id);
    propose_to_lead(replica, next);
}

/* A claim that stands for much longer than it must was given up: its node has restarted, for example. */
static bool yields_to(struct replica *replica, const struct group_claim *own,
                      const struct group_claim *other)
{
    return other->is_made && !is_better(own, other) &&
           !replica_host_misses(replica->host, other->node) &&
           host_now(replica->host) < replica->group_ms + 2ULL * CLAIM_MS;
}

/* A leader that lives takes the claim away. That moves the revision, so the second proposal fails. */
static void claim(struct replica *replica, struct replica_group *next)
{
    struct replica_host *host = replica->host;
    struct group_claim own = own_claim(replica);
    bool has_claimed = next->claim.is_made && next->claim.node == host->node;

    if (next->is_ending && has_lost_transient_copy(replica) &&
        (has_claimed || group_in_sync_count(next) == 0)) {
        host->events->abandoned(replica);
        return;
    }
    if (has_claimed) {
        if (host_now(host) >= replica->group_ms + CLAIM_MS || !OBEYS(replica, RULE_UNCLWAIT))
            lead_unsynced(replica, next);
        return;
    }
    if (yields_to(replica, &own, &next->claim))
        return;
    next->claim = own;
    if (is_due(replica))
        replica_propose(replica, next);
}

/* Rule 48. An etcd that was restored from a backup may wrongly say is_new, so this replica's own commit point is checked too. */
static bool has_never_committed(const struct replica *replica)
{
    return replica->group.is_new && copy_history_of(replica->queue)->committed.round == 0;
}

/* The leader can commit only after a change of the group, and that would make this proposal fail. So no claim is needed. */
static void replace_founder(struct replica *replica, struct replica_group *next)
{
    if (is_due(replica))
        lead_unsynced(replica, next);
}

/* The group names a copy that a restart, damage or a new disk has taken. Others must not wait for it. */
static void admit_loss(struct replica *replica, struct replica_group *next)
{
    group_set_copy(next, replica->host->node, 0);
    if (!replica->queue->settings.durable && group_in_sync_count(next) == 0 &&
        count_present(replica, next, false) == 1)
        propose_end(replica, next);
    else
        replica_propose(replica, next);
}

void election_look(struct replica *replica)
{
    struct replica_group next;

    if (replica->proposed || replica->epoch > replica->group.epoch || replica->host->is_leaving)
        return;
    if (!is_leader_away(replica)) {
        if (replica->following.has_resigned)
            take_over(replica);
        replica->election.due_ms = 0;
        return;
    }
    replica_look_in(replica, LOOK_MS);
    next = replica->group;
    replica_drop_forgotten(replica, &next);
    /* A minority could commit nothing, and would only depose a leader that can. */
    if (replica_is_quorum(replica) &&
        count_present(replica, &next, false) < replica_majority(replica, &next))
        return;
    if (is_in_sync(replica) && !has_safer_copy(replica, &next))
        stand(replica, &next);
    else if (group_copy_of(&next, replica->host->node) != 0)
        admit_loss(replica, &next);
    else if (has_never_committed(replica))
        replace_founder(replica, &next);
    else if (may_claim(replica, &next))
        claim(replica, &next);
}
