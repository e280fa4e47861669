/* SPDX-License-Identifier: Apache-2.0 */
/* The leader: when a change is committed, and when the queue may deliver.
 *
 * All changes of one turn are a *round*. The leader seals it at the end of the turn, a small one a little later
 * (gathers_changes), and its feeds send it. Confirms wait for the round's number, as those of other queues wait for
 * a part of the log. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/queue/features/last_value.h"
#include "core/queue/lane/dead.h"

/* So long a new queue waits for copies that it can do without. */
#define NEW_COPIES_MS 2000U
/* Fewer changes than these wait for the round before them, but not for longer than that. */
#define GATHER_CHANGES 32U
#define GATHER_MS 3U

/* ---- may it act? ---- */

bool leader_is_alone(const struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (host_now(replica->host) >= replica->quiet_until_ms)
        return true;
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->state < FEED_MATCHED && leader->feeds[i]->peer->reach != REACH_GONE)
            return false;
    replica->quiet_until_ms = 0;
    return true;
}

/* Could a member be elected that this leader does not wait for? Rule 28: one that is only proposed counts. */
static bool needs_proof(const struct leader *leader)
{
    const struct replica *replica = leader->replica;
    const struct replica_group *proposed = replica->proposed;

    if (!replica->group.allows_unsynced && !(proposed && proposed->allows_unsynced))
        return false;
    if (!OBEYS(replica, RULE_TOUCH) ||
        (!OBEYS(replica, RULE_TOUCHALL) && group_in_sync_count(&replica->group) > 1))
        return false;
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (!leader->feeds[i]->is_needed)
            return true;
    for (uint32_t i = 0; proposed && OBEYS(replica, RULE_GROWSENT) && i < proposed->count; i++)
        if (!group_find(&replica->group, proposed->members[i].node))
            return true;
    return false;
}

/* Rules 25 and 26: less than PROOF_MS ago the cluster had this leader, and no claim. */
static bool has_proof(struct replica *replica)
{
    return host_has_proof(replica->host) &&
           (!replica->group.claim.is_made || !OBEYS(replica, RULE_KEYTOO));
}

static bool may_commit(struct leader *leader)
{
    struct replica *replica = leader->replica;

    return !leader->is_new && !replica->group.is_new && !replica->may_be_old &&
           !replica_lacks_majority(replica) &&
           (leader_is_alone(leader) || !OBEYS(replica, RULE_WAITOLD)) &&
           (!needs_proof(leader) || has_proof(replica));
}

static bool may_deliver(struct leader *leader)
{
    const struct replica *replica = leader->replica;

    if (leader->handover >= HANDOVER_PREPARING || leader->wants_end ||
        leader->committed < leader->purge_round)
        return false;
    if (replica->copy.awaits_claims ||
        leader->committed < leader->claims.end_round) /* rules 40 and 43 */
        return false;
    if (leader->committed < leader->first_round && OBEYS(replica, RULE_WHOLE)) /* rule 22 */
        return false;
    for (uint32_t i = 0; i < leader->feed_count && OBEYS(replica, RULE_FRESH); i++)
        if (leader->feeds[i]->is_needed && !feed_is_fresh(leader->feeds[i])) /* rule 19 */
            return false;
    return may_commit(leader);
}

static void wait_for_signs(struct leader *leader)
{
    if (!list_is_linked(&leader->stale))
        list_push_back(&leader->replica->host->stale, &leader->stale);
    replica_look_in(leader->replica, LOOK_MS);
}

bool leader_serves(struct leader *leader)
{
    if (LIKELY(may_deliver(leader))) {
        leader->has_served = true;
        return true;
    }
    leader->was_refused = true;
    wait_for_signs(leader);
    return false;
}

/* ---- what the queue has done ---- */

static void send_edit(struct leader *leader, const struct lane *lane, const struct lane_edit *edit)
{
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->state == FEED_MATCHED)
            feed_send_edit(leader->feeds[i], lane, edit);
}

static void send_dropped(struct leader *leader)
{
    if (leader->dropped_in)
        send_edit(leader, leader->dropped_in, &leader->dropped);
    leader->dropped_in = NULL;
}

/* An edit opens no round: nobody waits for an ack, so it costs no sync. */
void leader_edited(struct leader *leader, struct lane *lane, const struct lane_edit *edit)
{
    if (edit->kind != LANE_DROPPED) {
        send_edit(leader, lane, edit);
    } else if (leader->dropped_in == lane && leader->dropped.end == edit->first &&
               leader->dropped.value == edit->value) {
        leader->dropped.end = edit->end;
    } else {
        send_dropped(leader);
        leader->dropped_in = lane;
        leader->dropped = *edit;
        leader->drop_round = leader->replica->round + 1;
        replica_mark_dirty(leader->replica);
    }
}

/* ---- rounds ---- */

static struct open_round *round_at(const struct leader *leader, uint32_t i)
{
    return RING_AT(&leader->rounds, struct open_round, i);
}

static void seal(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct open_round round = {.round = replica->round + 1,
                               .sealed_ms = host_now(replica->host),
                               .published = replica->queue->stats.published};
    uint32_t before = leader->rounds.count;
    struct lane *lane;

    for (; (lane = queue_lane(replica->queue, round.lane)); round.lane++) {
        if (leader->handover == HANDOVER_CLOSED) /* rule 45 */
            break;
        round.mark = marks_advance(lane, &leader->paces[round.lane]);
        if (round.mark != 0)
            *RING_PUSH(&leader->rounds, struct open_round) = round;
    }
    if (leader->rounds.count == before && !leader->is_changed)
        return;
    if (stream_of(replica->queue)) {
        stream_close_chunk(stream_of(replica->queue));
        round.mark = stream_of(replica->queue)->tape.end.position;
    }
    if (leader->rounds.count == before)
        *RING_PUSH(&leader->rounds, struct open_round) = round;
    round.recorded = history_seal(leader, round.round);
    for (lsn_t lsn = replica_sync_log(replica); before < leader->rounds.count; before++) {
        round_at(leader, before)->lsn = lsn;
        round_at(leader, before)->recorded = round.recorded;
    }
    replica->round++;
    leader->is_changed = false;
    leader->changes = 0;
    leader->transaction = 0;
}

/* A round costs each copy a sync and several wake-ups, however small it is. A steady trickle would take all of the CPU. */
static bool gathers_changes(struct leader *leader)
{
    uint64_t age_ms;

    if (leader->rounds.count == 0 || leader->changes >= GATHER_CHANGES || leader->wants_end)
        return false;
    age_ms =
        host_now(leader->replica->host) - round_at(leader, leader->rounds.count - 1)->sealed_ms;
    if (age_ms >= GATHER_MS)
        return false;
    replica_look_in(leader->replica, GATHER_MS - age_ms);
    return true;
}

uint64_t leader_acked_by_all(const struct leader *leader)
{
    uint64_t round = leader->replica->round;

    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->is_needed || members_awaits(leader->feeds[i]))
            round = MIN(round, leader->feeds[i]->acked_round);
    return round;
}

static bool is_synced_here(struct leader *leader, lsn_t lsn)
{
    struct replica_host *host = leader->replica->host;

    if (host_is_durable(host, lsn) || !OBEYS(leader->replica, RULE_SYNCOWN))
        return true;
    if (!list_is_linked(&leader->syncing))
        list_push_back(&host->syncing, &leader->syncing);
    return false;
}

/* No member has more than this restarted leader. The next seal tells them that they are whole, and nothing commits before
 * they know it: else, after another restart, none of them would take over and save the transient messages. */
static void declare_whole(struct leader *leader)
{
    leader->replica->is_newcomer = false;
    leader->whole_round = leader->replica->round + 1;
    leader->is_changed = true;
    replica_mark_dirty(leader->replica);
}

/* Rule 10. Returns the last round that is committed now; 0: no further one. */
static uint64_t take_committed(struct leader *leader)
{
    struct queue *queue = leader->replica->queue;
    uint64_t acked = leader_acked_by_all(leader);
    uint64_t last = 0;

    if (UNLIKELY(leader->replica->is_newcomer) && acked >= leader->first_round)
        declare_whole(leader);
    while (leader->rounds.count > 0 && acked >= leader->whole_round) {
        const struct open_round *round = round_at(leader, 0);
        if (round->round > acked || !is_synced_here(leader, MAX(round->lsn, leader->first_lsn)))
            break;
        if (stream_of(queue)) {
            stream_commit_to(stream_of(queue), round->mark);
        } else if (round->mark != 0) {
            queue_lane(queue, round->lane)->deliver_below = round->mark;
            queue_mark_dirty(queue);
        }
        last = round->round;
        leader->committed_published = round->published;
        leader->commit_took_ms = host_now(leader->replica->host) - round->sealed_ms;
        leader->history.committed = round->recorded;
        ring_pop(&leader->rounds);
    }
    return last;
}

/* Clients go on from these calls, and may do anything to the queue. */
static void tell_clients(struct queue *queue, uint64_t round, bool has_failed)
{
    queue->host->events->committed(queue, round, has_failed);
    if (queue->getters)
        queue->host->events->loaded(queue);
}

static bool is_receiving(const struct feed *feed)
{
    return feed->state == FEED_MATCHED &&
           (feed->acked_bytes < feed->sent_bytes || list_is_linked(&feed->waiting)) &&
           feed_stalled_ms(feed) < STALL_MS;
}

/* A large round takes long on a slow link, and so does a member that must catch up to restore the majority. But the round
 * will commit as long as enough members make progress. */
static bool is_on_its_way(const struct leader *leader)
{
    const struct replica *replica = leader->replica;
    uint32_t lacking = 0;
    uint32_t receiving = 0;
    uint32_t done = 1;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        const struct feed *feed = leader->feeds[i];

        if (feed->is_needed && feed->acked_round >= round_at(leader, 0)->round)
            done++;
        else if (is_receiving(feed))
            receiving += feed->is_needed || replica_is_quorum(replica);
        else
            lacking += feed->is_needed;
    }
    if (replica_is_quorum(replica))
        return receiving > 0 && done + receiving >= replica_majority(replica, &replica->group);
    return receiving > 0 && lacking == 0;
}

/* The messages stay in the queue, and are delivered if it recovers: a nack only says that nobody can promise it. */
static void refuse_when_stuck(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t now_ms = host_now(replica->host);
    uint64_t since_ms = MAX(round_at(leader, 0)->sealed_ms, leader->committed_ms);

    if (LIKELY(now_ms < since_ms + FRESH_MS))
        return;
    if (is_on_its_way(leader))
        leader->on_its_way_ms = now_ms;
    if (now_ms < MAX(since_ms, leader->on_its_way_ms) + REPLICA_PATIENCE_MS)
        return;
    if (!leader->is_stuck)
        log_warn_rarely("a queue refuses publishes until more of its replicas are reachable; start "
                        "their nodes or repair the network",
                        QUEUE_FORMAT, QUEUE_ARG(replica));
    leader->is_stuck = true;
    tell_clients(replica->queue, replica->round, true);
}

/* Rules 62 and 63. Until the claims are in, a message that a consumer holds looks as if it waited. */
static void replace_last_values(struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (replica->copy.awaits_claims || replica->queue->state != QUEUE_LIVE)
        return;
    if (UNLIKELY(!leader->has_replaced_inherited) && OBEYS(replica, RULE_REPLACEOLD))
        last_values_commit_inherited(replica->queue);
    leader->has_replaced_inherited = true;
    last_values_commit(replica->queue, leader->committed);
}

static void commit(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t round = 0;
    uint64_t sealed_ms;

    if (leader->rounds.count == 0)
        return;
    sealed_ms = round_at(leader, 0)->sealed_ms;
    if (may_commit(leader))
        round = take_committed(leader);
    else
        wait_for_signs(leader);
    replica_look_in(replica, LOOK_MS);
    if (round == 0) {
        members_watch_lag(leader, round_at(leader, 0));
        refuse_when_stuck(leader);
        return;
    }
    leader->committed = round;
    leader->committed_ms = host_now(replica->host);
    consumer_wait_note_commit(&replica->copy.wait, leader->committed_ms - sealed_ms,
                              leader->committed_ms);
    leader->is_stuck = false;
    replica->election.tries = 0;
    replace_last_values(leader);
    tell_clients(replica->queue, UNLIKELY(leader->holds_confirms) ? 0 : round, false);
}

struct commit_lag replica_commit_lag(const struct replica *replica)
{
    const struct leader *leader = replica->leader;
    struct commit_lag lag = {0};

    if (!leader)
        return lag;
    lag.messages = replica->queue->stats.published - leader->committed_published;
    lag.ms = leader->commit_took_ms;
    if (leader->rounds.count > 0)
        lag.ms = MAX(lag.ms, host_now(replica->host) - round_at(leader, 0)->sealed_ms);
    return lag;
}

/* ---- a look ---- */

static bool has_its_first_copies(const struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (replica->group.revision == 0)
        return false;
    for (uint32_t i = 0; i < replica->group.count; i++) {
        const struct group_member *member = &replica->group.members[i];
        if (member->copy == 0 && !replica_host_misses(replica->host, member->node))
            return host_now(replica->host) >= replica->group_ms + NEW_COPIES_MS;
    }
    return true;
}

static void resume(struct leader *leader)
{
    struct replica *replica = leader->replica;

    leader->was_refused = false;
    if (!queue_serves(replica->queue))
        return;
    replica->host->events->resumed(replica);
    queue_copy_resume(replica->queue);
}

/* The last consumer may have ended with an earlier leader. Those that live find this one in time, or are cancelled.
 * A durable queue also waits for those that are cut off, as the earlier leader would have done. */
static void watch_auto_delete(struct leader *leader)
{
    struct replica *replica = leader->replica;
    uint64_t patience_ms =
        replica->queue->settings.durable ? QUEUE_LOST_CONSUMER_MS : REPLICA_PATIENCE_MS;

    if (replica->queue->consumer_count > 0) {
        leader->is_changed |= !replica->had_consumer;
        replica->had_consumer = true;
    } else if (replica->had_consumer) {
        if (host_now(replica->host) < leader->began_ms + patience_ms)
            replica_look_in(replica, LOOK_MS);
        else
            queue_tell_idle(replica->queue);
    }
}

/* A queue's length limit is suspended while its consumers catch up after a slow commit (consumer_wait.h). This dispatches the
 * queue when that period ends, so that an idle queue is trimmed too. */
static void watch_catch_up(struct replica *replica)
{
    struct consumer_wait *wait = &replica->copy.wait;
    uint64_t now_ms = host_now(replica->host);

    if (consumer_wait_is_catching_up(wait, now_ms)) {
        replica_look_in(replica, wait->until_ms - now_ms);
        return;
    }
    wait->until_ms = 0;
    queue_mark_dirty(replica->queue);
}

void leader_look(struct leader *leader)
{
    bool gathers = gathers_changes(leader);

    if (UNLIKELY(leader->replica->may_be_old))
        survey_look(leader);
    if (UNLIKELY(!leader->history.is_kept) && !leader->replica->may_be_old)
        history_start_keeping(leader);
    if (UNLIKELY(leader->replica->queue->settings.auto_delete))
        watch_auto_delete(leader);
    if (!OBEYS(leader->replica, RULE_REPLACEWAIT))
        last_values_commit(leader->replica->queue, UINT64_MAX);
    /* A member must not get the id or the receipt of a removal before its drops. */
    if (!gathers || leader->replica->queue->settings.effective.last_value_header.len > 0)
        send_dropped(leader);
    if (!gathers)
        seal(leader);
    for (uint32_t i = 0; i < leader->feed_count; i++)
        feed_look(leader->feeds[i]);
    if (leader->is_new && has_its_first_copies(leader))
        leader->is_new = false;
    commit(leader);
    if (UNLIKELY(leader->replica->copy.wait.until_ms != 0))
        watch_catch_up(leader->replica);
    if (gathers && leader->rounds.count == 0)
        replica_mark_dirty(leader->replica);
    if (UNLIKELY(leader->replica->copy.awaits_claims))
        consumer_claims_look(leader);
    history_look(leader);
    stall_look(leader);
    handover_to_fuller_copy(leader);
    if (UNLIKELY(leader->replica->unreadable.is_noted))
        handover_for_unreadable(leader);
    if (UNLIKELY(leader->must_plan))
        handover_to_better_connected(leader);
    if (leader->handover != HANDOVER_NONE)
        handover_look(leader);
    /* A group must not name a copy whose id is not on the disk. */
    if (!leader->replica->proposed && (!leader->replica->may_be_old || leader->wants_end) &&
        is_synced_here(leader, leader->first_lsn))
        members_look(leader);
    if (leader->was_refused)
        resume(leader);
}

/* ---- life ---- */

/* With the run in it a term is unique even if epochs repeat, because the cluster was restored from a backup. */
static uint64_t term_of(const struct replica *replica)
{
    return (uint64_t)replica->epoch << 32 | (uint32_t)replica->group.leader_run;
}

void leader_begin(struct replica *replica)
{
    struct leader *leader = mem_alloc_zero(sizeof *leader);

    leader->paces = mem_alloc_zero(replica_lane_count(replica) * sizeof *leader->paces);
    numbered_forget_lost_nodes(replica);
    queue_copy_lead(replica->queue, term_of(replica));
    if (!OBEYS(replica, RULE_WHOLE)) /* the first mark is a part of that rule */
        queue_lane(replica->queue, 0)->deliver_below = queue_lane(replica->queue, 0)->entries.tail;
    leader->replica = replica;
    leader->began_ms = host_now(replica->host);
    leader->first_round = replica->round + 1;
    leader->committed_published = replica->queue->stats.published;
    leader->first_lsn = replica_sync_log(replica);
    leader->inherited = copy_history_of(replica->queue)->reached;
    leader->is_changed = true;
    leader->was_refused = true;
    list_init(&leader->syncing);
    list_init(&leader->stale);
    replica->leader = leader;
    replica->is_newcomer &= !replica_is_quorum(replica); /* else until declare_whole */
    members_follow_group(leader);
    replica_mark_dirty(replica);
}

/* Rule 50: no earlier leader knew of these lanes, so they are empty on all copies, and the feeds need no comparison. */
void leader_add_lanes(struct leader *leader, uint32_t first)
{
    struct replica *replica = leader->replica;
    uint32_t count = replica_lane_count(replica);

    leader->paces = mem_resize(leader->paces, count * sizeof *leader->paces);
    for (uint32_t i = 0; i < leader->feed_count; i++) {
        struct feed *feed = leader->feeds[i];

        feed->lanes = mem_resize(feed->lanes, count * sizeof *feed->lanes);
        memset(feed->lanes + first, 0, (count - first) * sizeof *feed->lanes);
        if (feed->state == FEED_ASKED) /* An order to rescue must name all lanes. */
            feed_reset(feed);
    }
    for (uint32_t i = first; i < count; i++) {
        leader->paces[i] = (struct lane_pace){0};
        lane_copy_begin_span(queue_lane(replica->queue, i), term_of(replica), 0, 0);
    }
    replica_mark_dirty(replica);
}

void leader_free(struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count; i++)
        feed_free(leader->feeds[i]);
    list_remove(&leader->syncing);
    list_remove(&leader->stale);
    leader->replica->leader = NULL;
    mem_free(leader->rounds.items);
    mem_free(leader->senders.items);
    mem_free(leader->claims.answered.items);
    mem_free(leader->paces);
    mem_free(leader);
}

/* What is undecided fails: the next leader may have it or not. Senders ask that one again (numbered.h). */
void leader_end(struct leader *leader)
{
    struct replica *replica = leader->replica;

    leader_free(leader);
    dead_release(replica->queue);
    if (replica->queue->state != QUEUE_DELETING)
        queue_copy_follow(replica->queue);
    replica_mark_dirty(replica);
    replica->host->events->resumed(replica);
    tell_clients(replica->queue, ++replica->round, true);
}
