/* SPDX-License-Identifier: Apache-2.0 */
/* A leader hands its queue to another member, and no publish is refused or lost on the way.
 *
 *     NONE ----> DRAINING -------------------> CLOSED -----------------> the successor's epoch is proposed
 *                the group says is_moving, so  publishes are refused;
 *                all nodes hold publishes      a last round commits
 *                back; nothing is delivered
 *
 * Before DRAINING comes PREPARING, in which other nodes still reach the queue. Consumers finish their claims after an earlier
 * move. Dead letters in flight get their confirms, so that the successor does not send them again. Their target may be a queue
 * that is preparing too, and whose dead letters come here.
 *
 * All that must be short, because clients wait only so long for a leader. So if a member is behind a slow link, THROTTLING
 * comes first. The queue serves as usual, until that member has been sent its backlog. Confirms are held back until CLOSED,
 * or the publishers would replace the backlog as fast as it goes (rule 54).
 *
 * If the successor falls out of sync meanwhile, or an auto-delete queue loses its last consumer, the leader goes on as before. */
#include "cluster/replica/replica_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/paging/set_aside.h"

/* When no publish has come for so long, none is on its way any more. */
#define SILENCE_MS 50U
/* While consumers cannot claim, they may take so long to acknowledge what they have. The rest is delivered again. */
#define ACKS_MS 500U
/* So long all nodes may take to learn of the move. */
#define DRAIN_MS 3000U
/* Dead letters may have to wait for a move of their target. */
#define DEAD_LETTERS_MS (DRAIN_MS + 1000U)
/* A backlog that has not gone by then is fed by publishers that do not wait for confirms. */
#define THROTTLING_MS 120000U
#define STEP_MS 10U
/* A copy that still cannot read some messages when the lead comes back keeps it for so long, and then for longer each time. */
#define UNREADABLE_PAUSE_MS 2000U
#define UNREADABLE_PAUSE_MAX_MS UINT64_C(600000)

static bool can_lead(const struct leader *leader, uint32_t node)
{
    const struct feed *feed = members_feed(leader, node);
    return feed && feed->state == FEED_MATCHED && group_copy_of(&leader->replica->group, node) != 0;
}

/* The clients of a node that stops cannot claim for long. */
static bool keeps_consumers(struct replica_host *host)
{
    return !host->is_leaving && host->events->has_consumer_claims(host);
}

static bool is_slow(const struct feed *feed)
{
    return host_now(feed->replica->host) < feed->peer->window.slow_until_ms;
}

static bool needs_slow_member(const struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->is_needed && is_slow(leader->feeds[i]))
            return true;
    return false;
}

/* What has been sent fits into the window, and so arrives within about a second. */
static bool has_backlog(const struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *feed = leader->feeds[i];

        if (feed->is_needed && feed->state == FEED_MATCHED &&
            feed->sent_round < leader->replica->round)
            return true;
    }
    return false;
}

static void begin_preparing(struct leader *leader)
{
    dead_hold(leader->replica->queue);
    leader->handover = HANDOVER_PREPARING;
    leader->handover_ms = host_now(leader->replica->host);
}

/* Publishers that have just had their confirms get a moment to show their next backlog. A node that stops cannot wait. */
static void throttle(struct leader *leader)
{
    struct replica_host *host = leader->replica->host;
    uint64_t waited_ms = host_now(host) - leader->handover_ms;

    if (has_backlog(leader) && waited_ms < THROTTLING_MS && !host->is_leaving)
        leader->holds_confirms = true;
    else if (waited_ms >= SILENCE_MS)
        begin_preparing(leader);
}

/* The next commit tells of the earlier ones too. Only a commit shows that this leader may still confirm (rule 25). */
static void release_confirms(struct leader *leader)
{
    if (!leader->holds_confirms)
        return;
    leader->holds_confirms = false;
    leader->is_changed = true;
    replica_mark_dirty(leader->replica);
}

static bool is_prepared(const struct leader *leader)
{
    if (leader->replica->copy.awaits_claims)
        return false;
    return !dead_letters_are_in_flight(leader->replica->queue) ||
           host_now(leader->replica->host) >= leader->handover_ms + DEAD_LETTERS_MS;
}

static bool is_drained(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t now_ms = host_now(replica->host);

    if (!replica->group.is_moving)
        return false;
    if (!replica->host->events->is_known_everywhere(replica))
        leader->published_ms = now_ms;
    if (now_ms >= replica->group_ms + DRAIN_MS)
        return true;
    if (dead_letters_are_of_refusals(replica->queue) && dead_letters_are_in_flight(replica->queue))
        return false;
    return now_ms >= MAX(leader->published_ms, replica->group_ms) + SILENCE_MS &&
           (keeps_consumers(replica->host) || queue_count(replica->queue).unacked == 0 ||
            now_ms >= leader->handover_ms + ACKS_MS);
}

static void propose_successor(struct leader *leader, const struct feed *successor)
{
    struct replica_group next = leader->replica->group;

    next.epoch = history_next_epoch(&next, successor->member.reached);
    next.leader = successor->peer->node;
    next.leader_run = successor->run;
    next.is_moving = false;
    next.was_handed_over = !successor->should_lead;
    next.claim = (struct group_claim){0};
    if (successor->should_lead)
        survey_step_back(leader, successor, &next);
    replica_propose(leader->replica, &next);
}

/* This leader has committed nothing. For its successor it is like an election, so rule 20 holds. */
void handover_to_fuller_copy(struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count && !leader->replica->proposed; i++)
        if (leader->feeds[i]->should_lead)
            propose_successor(leader, leader->feeds[i]);
}

/* Only this leader knows that the queue is to be deleted, and it must serve to do that. The clients of a node that stops may
 * return through another node. */
static bool must_delete_queue(const struct replica *replica)
{
    return replica->copy.missed_idle && replica->queue->settings.auto_delete &&
           replica->queue->consumer_count == 0 && !replica->host->is_leaving;
}

void handover_look(struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (replica->proposed)
        return;
    replica_look_in(replica, STEP_MS);
    if (!can_lead(leader, leader->successor) || leader->is_stuck || must_delete_queue(replica)) {
        leader->handover = HANDOVER_NONE;
        leader->must_plan = true;
        dead_release(replica->queue);
        release_confirms(leader);
    } else if (leader->handover == HANDOVER_THROTTLING) {
        throttle(leader);
    } else if (leader->handover == HANDOVER_PREPARING && is_prepared(leader)) {
        leader->handover = HANDOVER_DRAINING;
        leader->must_plan = true;
    } else if (leader->handover == HANDOVER_DRAINING && is_drained(leader)) {
        leader->handover = HANDOVER_CLOSED;
        undelivered_send(members_feed(leader, leader->successor));
        leader->is_changed = true;
        replica_mark_dirty(replica);
        release_confirms(leader);
    } else if (leader->handover == HANDOVER_CLOSED && leader->rounds.count == 0 &&
               !leader->is_changed) {
        propose_successor(leader, members_feed(leader, leader->successor));
    }
}

enum replica_answer replica_hand_over(struct replica *replica, uint32_t node)
{
    struct leader *leader = replica->leader;

    if (!leader || leader->handover != HANDOVER_NONE)
        return REPLICA_BUSY;
    if (node == replica->host->node)
        return REPLICA_IS_LEADER;
    if (!can_lead(leader, node))
        return group_find(&replica->group, node) ? REPLICA_NOT_IN_SYNC : REPLICA_NO_MEMBER;
    leader->handover = HANDOVER_THROTTLING;
    leader->handover_ms = host_now(replica->host);
    if (!needs_slow_member(leader))
        begin_preparing(leader);
    leader->successor = node;
    leader->must_plan = true;
    replica_mark_dirty(replica);
    return REPLICA_BEGUN;
}

bool replica_keep_lead(struct replica *replica, uint32_t ms)
{
    if (!replica->leader || replica->leader->handover != HANDOVER_NONE)
        return false;
    replica->kept_until_ms = MAX(replica->kept_until_ms, host_now(replica->host) + ms);
    return true;
}

/* How well a member would do as the next leader, from worst to best. */
enum fitness { FITNESS_NONE, FITNESS_DRAINED, FITNESS_SLOW, FITNESS_GOOD };

/* A node under maintenance is only better than a node that stops. */
static enum fitness fitness_of(struct replica *replica, uint32_t node)
{
    struct replica_host *host = replica->host;

    if (!can_lead(replica->leader, node))
        return FITNESS_NONE;
    if (host->events->is_drained(host, node))
        return host->is_leaving ? FITNESS_DRAINED : FITNESS_NONE;
    return is_slow(members_feed(replica->leader, node)) ? FITNESS_SLOW : FITNESS_GOOD;
}

/* Goes round the group from the index `start`, and returns the first member whose fitness is `least` or better, or NULL. */
static const struct group_member *find_fit(struct replica *replica, uint64_t start,
                                           enum fitness least)
{
    const struct replica_group *group = &replica->group;

    for (uint32_t i = 0; i < group->count; i++) {
        const struct group_member *member = &group->members[(start + i) % group->count];
        if (fitness_of(replica, member->node) >= least)
            return member;
    }
    return NULL;
}

/* Chooses the next leader: a member with the `wanted` fitness, or else the best one. Returns NULL if none can take over. */
static const struct group_member *find_successor_from(struct replica *replica, uint64_t start,
                                                      enum fitness wanted)
{
    const struct group_member *member = NULL;

    for (; !member && wanted > FITNESS_NONE; wanted--)
        member = find_fit(replica, start, wanted);
    return member;
}

/* Members are tried in the order in which they would stand for an election. Those behind a slow link come last. */
static const struct group_member *find_successor(struct replica *replica)
{
    return find_successor_from(
        replica, replica_is_quorum(replica) ? replica->queue->ref.incarnation : 0, FITNESS_GOOD);
}

enum replica_answer replica_hand_over_to_any(struct replica *replica)
{
    const struct group_member *successor;

    if (!replica->leader)
        return REPLICA_BUSY;
    successor = find_successor(replica);
    return successor ? replica_hand_over(replica, successor->node) : REPLICA_NOT_IN_SYNC;
}

/* Rule 47. Nodes pass nothing on for each other, so clients are served only on the nodes that the leader reaches. */
void handover_to_better_connected(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct replica_host *host = replica->host;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct replica_peer *peer = leader->feeds[i]->peer;

        if (peer_is_better_connected(peer) && !host->events->is_drained(host, peer->node) &&
            replica_hand_over(replica, peer->node) == REPLICA_BEGUN)
            log_warn_rarely("another replica reaches nodes that this node does not, so it is asked "
                            "to lead the queue. Check the network",
                            QUEUE_FORMAT, QUEUE_ARG(replica));
    }
}

void replica_note_unreadable(struct replica *replica)
{
    replica->unreadable.is_noted = true;
    replica_mark_dirty(replica);
}

/* The lead goes round the members in their order, so it reaches each one that may have the messages. It moves more and more
 * rarely while they come back undelivered. */
void handover_for_unreadable(struct leader *leader)
{
    struct replica *replica = leader->replica;
    const struct group_member *self = group_find(&replica->group, replica->host->node);
    uint64_t due_ms = leader->began_ms + replica->unreadable.pause_ms;
    uint64_t now_ms = host_now(replica->host);
    const struct group_member *successor;

    if (!stream_of(replica->queue) && queue_count_set_aside(replica->queue) == 0) {
        replica->unreadable = (struct unreadable){0};
        return;
    }
    if (now_ms < due_ms) {
        replica_look_in(replica, due_ms - now_ms);
        return;
    }
    successor =
        self ? find_successor_from(replica, (uint64_t)(self - replica->group.members), FITNESS_SLOW)
             : NULL;
    if (!successor || replica_hand_over(replica, successor->node) != REPLICA_BEGUN)
        return;
    /* A stream quarantines nothing, so only the next failed read shows that the chunk is still wanted. */
    replica->unreadable.is_noted = !stream_of(replica->queue);
    replica->unreadable.pause_ms =
        MIN(2 * replica->unreadable.pause_ms + UNREADABLE_PAUSE_MS, UNREADABLE_PAUSE_MAX_MS);
    log_warn_rarely("this node cannot read some messages of the queue, so it asks the next replica "
                    "to lead and to deliver them. Check the disk",
                    QUEUE_FORMAT, QUEUE_ARG(replica));
}

uint32_t replica_host_count_movable(struct replica_host *host)
{
    uint32_t count = 0;

    LIST_FOR_EACH (link, &host->all) {
        struct replica *replica = CONTAINER_OF(link, struct replica, link);
        count += replica->leader && replica->queue->state == QUEUE_LIVE && find_successor(replica);
    }
    return count;
}

/* Those that stay here plan again: ha-promote-on-shutdown holds from now on. */
void replica_host_hand_over(struct replica_host *host, bool is_leaving)
{
    host->is_leaving |= is_leaving;
    LIST_FOR_EACH (link, &host->all)
        (void)replica_hand_over_to_any(CONTAINER_OF(link, struct replica, link));
    replica_host_plan_again(host);
}

bool replica_host_is_handing_over(const struct replica_host *host)
{
    LIST_FOR_EACH (link, &host->all) {
        const struct replica *replica = CONTAINER_OF(link, struct replica, link);
        const struct leader *leader = replica->queue->state == QUEUE_LIVE ? replica->leader : NULL;
        if (leader && (leader->handover != HANDOVER_NONE || leader->must_plan || replica->proposed))
            return true;
    }
    return false;
}

bool replica_host_is_throttling(const struct replica_host *host)
{
    LIST_FOR_EACH (link, &host->all) {
        const struct leader *leader = CONTAINER_OF(link, struct replica, link)->leader;

        if (leader && leader->handover == HANDOVER_THROTTLING && leader->holds_confirms)
            return true;
    }
    return false;
}
