/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a replica: it learns of groups and epochs, and leads or follows as they say. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/queue/features/past.h"
#include "core/queue/lane/keys.h"

/* A proposal whose outcome is open is sent again after this time. */
#define PROPOSE_AGAIN_MS 5000U

/* ---- what all roles use ---- */

void replica_look_in(struct replica *replica, uint64_t ms)
{
    uint64_t due_ms = host_now(replica->host) + ms;

    if (!timer_is_running(&replica->timer) || replica->timer.due_ms > due_ms)
        timer_start(&replica->host->queues->shard->timers, &replica->timer, due_ms);
}

void replica_send(struct replica *replica, uint32_t node, struct replica_note note)
{
    note.queue = replica->queue->ref.incarnation;
    note.epoch = replica->epoch;
    replica->host->events->send(replica->host, node, &note, NULL);
}

bool replica_name_copy(struct replica *replica)
{
    if (replica->queue->copy_id != 0)
        return false;
    replica->queue->copy_id = OBEYS(replica, RULE_STOREID) ? host_random(replica->host) | 1 : 1;
    if (stream_of(replica->queue))
        (void)tape_stage(
            &stream_of(replica->queue)->tape,
            (struct tape_change){.kind = CHANGE_NAMED, .numbers = {replica->queue->copy_id}});
    return true;
}

lsn_t replica_sync_log(struct replica *replica)
{
    struct stage *stage = replica->host->queues->stage;
    return replica->queue->settings.durable && stage_keeps(stage) ? stage_all(stage) : 0;
}

/* ---- what a rewind finds here ---- */

void replica_note_missed_acks(struct replica *replica)
{
    replica->missed_acks_s = past_now_s(replica->host->queues);
}

bool replica_has_acks_since(const struct replica *replica, uint32_t from_s)
{
    return group_copy_of(&replica->group, replica->host->node) != 0 &&
           (replica->missed_acks_s == 0 || replica->missed_acks_s < from_s);
}

uint64_t replica_count_messages(const struct replica *replica)
{
    struct queue_counts counts = queue_count(replica->queue);

    return counts.ready + counts.unacked + counts.dead + counts.delayed;
}

/* This holds for the first members of a new queue, which join it after its first publishes. */
static bool has_every_sequence(const struct replica *replica)
{
    uint64_t sequences = 0;
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(replica->queue, i)); i++)
        sequences += lane_copy_end(lane);
    return sequences ==
           replica_count_messages(replica) + queue_past_totals(replica->queue, PAST_ACKED).count;
}

/* A copy that catches up gets no messages that are gone. */
static void note_own_membership(struct replica *replica, const struct replica_group *next)
{
    uint32_t node = replica->host->node;

    if (!group_find(&replica->group, node) && group_find(next, node) &&
        (replica->group.revision != 0 || replica->queue->copy_id == 0))
        replica->added_s = past_now_s(replica->host->queues);
    if (group_copy_of(&replica->group, node) == 0 && group_copy_of(next, node) != 0 &&
        !has_every_sequence(replica))
        replica_note_missed_acks(replica);
}

/* ---- proposals ---- */

void replica_drop_forgotten(struct replica *replica, struct replica_group *next)
{
    struct replica_host *host = replica->host;

    for (uint32_t i = next->count; i-- > 0;)
        if (next->members[i].node != host->node &&
            !host->events->has_node(host, next->members[i].node))
            group_remove(next, next->members[i].node);
}

void replica_evict(const struct replica *replica, struct replica_group *next, uint32_t node)
{
    if (!replica_is_quorum(replica) ||
        group_in_sync_count(next) > replica_majority(replica, next) || !OBEYS(replica, RULE_QMAJ))
        group_set_copy(next, node, 0);
}

static void send_proposal(struct replica *replica)
{
    replica->proposed_ms = host_now(replica->host);
    replica_look_in(replica, PROPOSE_AGAIN_MS);
    replica->host->events->propose(replica, replica->proposed);
}

/* Rule 12: one at a time, and it counts before it is sent. */
void replica_propose(struct replica *replica, const struct replica_group *next)
{
    BUG_ON(replica->proposed != NULL, "two proposals for queue %.*s",
           STR_ARG(replica->queue->name));
    replica->proposed = mem_alloc(sizeof *next);
    *replica->proposed = *next;
    replica->proposed->revision = replica->group.revision + 1;
    if (replica->leader)
        members_follow_group(replica->leader);
    send_proposal(replica);
}

static void forget_proposal(struct replica *replica)
{
    mem_free(replica->proposed);
    replica->proposed = NULL;
}

/* Rule 13: silence proves nothing. A leader's proposal is open until the revision has moved.
 * A follower decides anew: its leader may be back, and a claim would lose messages for nothing. */
static void watch_proposal(struct replica *replica)
{
    uint64_t waited_ms = host_now(replica->host) - replica->proposed_ms;

    if (waited_ms < PROPOSE_AGAIN_MS) {
        replica_look_in(replica, PROPOSE_AGAIN_MS - waited_ms);
    } else if (!replica->leader) {
        forget_proposal(replica);
    } else if (OBEYS(replica, RULE_UNKNOWN)) {
        send_proposal(replica);
    } else {
        forget_proposal(replica);
        members_follow_group(replica->leader);
    }
}

/* ---- epochs ---- */

void replica_accept_epoch(struct replica *replica, uint32_t epoch)
{
    const struct replica_peer *old = replica->following.peer;

    if (epoch <= replica->epoch)
        return;
    replica->epoch = epoch;
    replica->following.peer = NULL;
    replica->following.feed = 0;
    replica->following.has_resigned = false;
    replica->election.due_ms = 0;
    if (replica->leader)
        leader_end(replica->leader);
    if (!old)
        return;
    replica->quiet_until_ms = MAX(replica->quiet_until_ms, old->answered_ms + QUIET_MS);
    replica_send(replica, old->node, (struct replica_note){.kind = NOTE_REFUSED});
}

/* Rule 17. */
static bool names_this_run(const struct replica *replica, const struct replica_group *group)
{
    return group->leader == replica->host->node &&
           (group->leader_run == replica->host->run || !OBEYS(replica, RULE_INC));
}

/* A node may crash after its claim has won, and is then elected as a copy in sync. A mirror that was not sent some
 * messages still shows that, because it has no round in its history. So may the leader of a new queue, which
 * has missed nothing. */
static bool may_have_holes(const struct replica *replica)
{
    return replica->may_be_old && copy_history_of(replica->queue)->reached.epoch == 0 &&
           !replica->group.is_new;
}

static void take_lead(struct replica *replica, bool was_claimed)
{
    struct replica_host *host = replica->host;

    host->elections++;
    host->unsynced_elections += was_claimed;
    if (was_claimed)
        log_error("a replica that was not in sync leads the queue now: messages that only other "
                  "replicas had are lost; publish them again if you can",
                  QUEUE_FORMAT " epoch=%u", QUEUE_ARG(replica), replica->epoch);
    else
        log_info("this node leads the queue now", QUEUE_FORMAT " epoch=%u", QUEUE_ARG(replica),
                 replica->epoch);
    if ((was_claimed || may_have_holes(replica)) && OBEYS(replica, RULE_LOSTID))
        queue_forget_ids(replica->queue); /* rule 61 */
    if (replica->group.was_handed_over)
        replica->quiet_until_ms = 0;
    if (was_claimed || replica->group.was_handed_over)
        replica->may_be_old = false;
    rescue_cancel(replica);
    undelivered_apply(replica);
    leader_begin(replica);
    restores_end_after_loss(replica, !was_claimed);
    consumer_claims_begin(replica->leader);
}

void replica_set_group(struct replica *replica, const struct replica_group *group)
{
    bool is_new_epoch = group->epoch > replica->epoch;
    bool was_claimed = replica->group.claim.is_made && replica->group.claim.node == group->leader &&
                       !group->was_handed_over &&
                       group_copy_of(&replica->group, group->leader) == 0;

    if (group->revision <= replica->group.revision || replica->queue->state == QUEUE_DELETING)
        return;
    if (group_copy_of(&replica->group, replica->host->node) ==
        0) /* rule 43: it may have missed marks */
        replica->delivered_epoch = MAX(replica->delivered_epoch, replica->group.epoch);
    note_own_membership(replica, group);
    replica->group = *group;
    replica->group_ms = host_now(replica->host);
    if (group->has_expired || !names_this_run(replica, group))
        replica->queue->has_expired = group->has_expired;
    forget_proposal(replica);
    replica_accept_epoch(replica, group->epoch);
    if (replica->leader && !names_this_run(replica, &replica->group))
        leader_end(replica->leader); /* an earlier run of this node has founded the group */
    if (replica->leader)
        members_follow_group(replica->leader);
    else if (is_new_epoch && names_this_run(replica, &replica->group) && !replica->host->is_stopped)
        take_lead(replica, was_claimed);
    replica_mark_dirty(replica);
}

void replica_set_policy(struct replica *replica, const struct replica_policy *policy)
{
    replica->policy = *policy;
    if (replica->leader)
        replica->leader->must_plan = true;
    replica_mark_dirty(replica);
}

void replica_look(struct replica *replica)
{
    if (replica->host->is_stopped || replica->queue->state == QUEUE_DELETING)
        return;
    if (replica->proposed)
        watch_proposal(replica);
    if (UNLIKELY(rescue_is_under_way(replica)))
        rescue_look(replica);
    if (stream_of(replica->queue))
        stream_copy_watch_readers(replica);
    if (replica->leader && replica->group.is_ending)
        ending_look(replica->leader);
    else if (replica->leader)
        leader_look(replica->leader);
    else if (!group_find(&replica->group, replica->host->node))
        follower_discard(replica);
    else
        election_look(replica);
}

/* ---- life ---- */

static void on_timer(struct timer *timer)
{
    replica_mark_dirty(CONTAINER_OF(timer, struct replica, timer));
}

static struct replica *replica_new(struct replica_host *host, struct queue *queue,
                                   const struct replica_policy *policy)
{
    struct replica *replica = mem_alloc(sizeof *replica);

    *replica = (struct replica){
        .copy.events = &replicated_queue_events, .queue = queue, .host = host, .policy = *policy};
    list_init(&replica->dirty);
    timer_init(&replica->timer, on_timer);
    queue_copy_attach(queue, &replica->copy);
    queue->ops = &replicated_queue_ops;
    if (stream_of(queue))
        replica->round = stream_of(queue)->round; /* publishers may wait for these numbers */
    host_add(host, replica);
    return replica;
}

/* Rule 2: it knows the group's epoch before it hears any leader. Rule 20: it has forgotten whom it answered before the start. */
struct replica *replica_open(struct replica_host *host, struct queue *queue,
                             const struct replica_policy *policy, const struct replica_group *group)
{
    struct replica *replica = replica_new(host, queue, policy);

    replica->is_newcomer = true;
    replica->delivered_epoch = group->epoch;
    replica->may_be_old = queue->settings.durable;
    if (host->has_lost_data && queue->copy_id != 0 && history_may_keep(replica))
        copy_history_note_damage(queue);
    else if (host->was_damaged && !copy_history_of(queue)->is_damaged)
        copy_history_forget(queue);
    replica->quiet_until_ms = host->started_ms + QUIET_MS;
    queue_copy_follow(queue);
    replica_set_group(replica, group);
    if (!OBEYS(replica, RULE_READ1ST))
        replica->epoch = 0;
    return replica;
}

struct replica *replica_found(struct replica_host *host, struct queue *queue,
                              const struct replica_policy *policy, bool is_new)
{
    struct replica *replica = replica_new(host, queue, policy);

    (void)replica_name_copy(replica);
    replica->epoch = 1;
    replica->group =
        (struct replica_group){.epoch = 1, .leader = host->node, .leader_run = host->run};
    replica->group.is_new =
        is_new && replica_is_quorum(replica) && host->events->has_consumer_claims(host);
    (void)group_add(&replica->group, host->node, false);
    group_set_copy(&replica->group, host->node, queue->copy_id);
    leader_begin(replica);
    replica->leader->is_new = is_new;
    return replica;
}

bool replica_is_new(const struct replica *replica)
{
    return replica->leader && replica->leader->is_new;
}

bool replica_may_lack_transient(const struct replica *replica)
{
    return replica->is_newcomer && group_copy_of(&replica->group, replica->host->node) != 0 &&
           OBEYS(replica, RULE_WHOLEFIRST);
}

bool replica_has_all(const struct replica *replica, uint64_t synced_copy)
{
    return synced_copy != 0 && synced_copy == replica->queue->copy_id && !replica->is_newcomer &&
           !replica->may_be_old && !replica_was_damaged(replica);
}

void replica_free(struct replica *replica)
{
    if (replica->leader)
        leader_free(replica->leader);
    rescue_cancel(replica);
    history_forget_announced_gap(replica);
    undelivered_forget(replica);
    timer_stop(&replica->host->queues->shard->timers, &replica->timer);
    list_remove(&replica->link);
    list_remove(&replica->dirty);
    replica->queue->copy = NULL;
    mem_free(replica->proposed);
    mem_free(replica);
}
