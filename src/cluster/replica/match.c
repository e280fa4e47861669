/* SPDX-License-Identifier: Apache-2.0 */
/* The leader compares a member's copy with its own, lane by lane.
 *
 * Up to the *common* sequence both got the same messages. What the member has behind it is cut off. Before it, the two differ only
 * in what they have dropped since:
 *
 *     only the member has a message    a *surplus*: the leader tells it to drop that one
 *     only the leader has it           a *hole*
 *
 * A copy in sync got every message, so its holes are settles of an earlier leader that this one has missed. It takes them over
 * (rule 23). Any other copy may just lack the message: it is cut at its first hole, and gets the rest again. */
#include "cluster/replica/replica_internal.h"
#include "core/queue/features/past.h"
#include "core/queue/lane/keys.h"

#define NO_HOLE UINT64_MAX
#define NO_SURPLUS UINT64_MAX
/* A member may be so much ahead in the time of a message: notes are under way for a while, and clocks drift. */
#define TIME_TOLERANCE_MS 10000U

/* The notes [first, end) of the member's answer, which are about one lane: SPAN, then HAS. */
struct comparison {
    struct feed *feed;
    struct lane *lane;
    uint32_t first;
    uint32_t end;
    uint64_t common;
    bool takes_holes;
    bool drops_surplus;
    uint64_t first_hole;
    uint64_t first_surplus;
};

static const struct replica_note *note_at(const struct feed *feed, uint32_t i)
{
    return RING_AT(&feed->answer, struct replica_note, i);
}

/* ---- the common sequence ---- */

static const struct span *find_term(const struct spans *spans, uint64_t term)
{
    for (uint32_t i = spans->count; term != 0 && i-- > 0;)
        if (spans->items[i].term == term)
            return &spans->items[i];
    return NULL;
}

/* Rule 11: in the newest term that both have, the smaller of the two ends. */
static uint64_t find_common(const struct comparison *c)
{
    for (uint32_t i = c->end; i-- > c->first;) {
        const struct replica_note *theirs = note_at(c->feed, i);
        const struct span *ours;
        if (theirs->kind != NOTE_SPAN)
            continue;
        ours = OBEYS(c->feed->replica, RULE_CUTEPOCH) ? find_term(&c->lane->spans, theirs->value)
                                                      : spans_last(&c->lane->spans);
        if (ours)
            return MIN(theirs->end, span_end(ours, c->lane->entries.tail));
    }
    return 0;
}

/* ---- before it ---- */

/* No earlier leader has settled a message of this term. A crash between a delay and its message leaves such a hole. */
static void on_hole(struct comparison *c, uint64_t first, uint64_t end)
{
    if (!c->takes_holes || first >= spans_last(&c->lane->spans)->first) {
        c->first_hole = MIN(c->first_hole, first);
        return;
    }
    lane_copy_edit(c->lane, &(struct lane_edit){LANE_DROPPED, lane_copy_position(c->lane, first),
                                                lane_copy_position(c->lane, end), 0});
    replica_note_missed_acks(c->feed->replica);
}

static void on_surplus(struct comparison *c, uint64_t first, uint64_t end)
{
    c->first_surplus = MIN(c->first_surplus, first);
    if (!c->drops_surplus)
        return;
    feed_send(c->feed, (struct replica_note){.kind = NOTE_DROP,
                                             .lane = (uint16_t)c->lane->number,
                                             .first = first,
                                             .end = end});
}

static const struct sequence_run no_run = {UINT64_MAX, UINT64_MAX};

static struct sequence_run next_of_member(const struct comparison *c, uint32_t *i)
{
    while (*i < c->end) {
        const struct replica_note *note = note_at(c->feed, (*i)++);
        if (note->kind == NOTE_HAS)
            return (struct sequence_run){note->first, note->end};
    }
    return no_run;
}

/* Where a run next begins or ends, seen from `at`. */
static uint64_t next_border(const struct sequence_run *run, uint64_t at)
{
    return run->first > at ? run->first : run->end;
}

static void compare_runs(struct comparison *c)
{
    struct sequence_run ours = {0};
    struct sequence_run theirs = {0};
    uint64_t position = 0;
    uint32_t i = c->first;

    c->first_hole = NO_HOLE;
    c->first_surplus = NO_SURPLUS;
    for (uint64_t at = 0, end; at < c->common; at = end) {
        if (ours.end <= at && !lane_copy_next_run(c->lane, &position, &ours))
            ours = no_run;
        while (theirs.end <= at)
            theirs = next_of_member(c, &i);
        end = MIN(MIN(next_border(&ours, at), next_border(&theirs, at)), c->common);
        if (ours.first <= at && theirs.first > at)
            on_hole(c, at, end);
        else if (theirs.first <= at && ours.first > at)
            on_surplus(c, at, end);
    }
}

/* A member stores dates by its own clock. If that was set forward while its node was down, the member would expire messages
 * early when it leads. */
static bool has_early_times(const struct comparison *c)
{
    for (uint32_t i = c->first; i < c->end; i++) {
        const struct replica_note *note = note_at(c->feed, i);
        if (note->kind == NOTE_HAS && note->value != 0 && note->end <= c->common &&
            lane_copy_time_left_ms(c->lane, lane_copy_position(c->lane, note->end - 1)) >
                note->value + TIME_TOLERANCE_MS)
            return true;
    }
    return false;
}

/* The member may have missed that messages came back, or were outdated. */
static void send_returns(struct feed *feed, const struct lane *lane)
{
    const struct entries *entries = &lane->entries;

    for (const struct returned_chunk *chunk = return_counts_next(entries->returns, 0); chunk;
         chunk = return_counts_next(entries->returns, chunk->number + 1))
        for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
            uint64_t position = chunk->number * ENTRIES_PER_CHUNK + i;
            if (returned_chunk_has(chunk, i) && entries_next_live(entries, position) == position)
                feed_send_returns(feed, lane, position);
        }
    if (lane->keys)
        feed_send_outdated(feed, lane, 0, entries->tail);
}

/* ---- ids and conversions ---- */

/* Rule 61. A leader that may have lost messages has lost all its ids, or all transient ones, up to some position. */
static void name_first_ids(const struct lane *lane, struct replica_note *cut)
{
    const struct lane_key *first = lane_next_id(lane, 0);

    cut->value = spans_sequence_of(&lane->spans, first ? first->position : lane->entries.tail);
    cut->end = spans_sequence_of(&lane->spans, lane_first_transient_id(lane));
}

/* Rule 53. A mirror that has missed the conversion must not count for a majority with messages that are only in its
 * memory. If it has restarted instead, it lacks their ids. Returns the sequence from which it gets all again. */
static uint64_t first_unstored(const struct comparison *c, const struct replica_note *state)
{
    const struct replica *replica = c->feed->replica;
    const struct group_member *member = group_find(&replica->group, c->feed->peer->node);

    if (c->feed->is_needed || !member || !member->is_joining ||
        !replica->queue->settings.alterations.is_converted || !OBEYS(replica, RULE_UNSTORED))
        return NO_HOLE;
    if (state->flags & NOTE_MAY_HAVE_TRANSIENT)
        return 0;
    return spans_sequence_of(&c->lane->spans, lane_first_transient_id(c->lane));
}

/* ---- the outcome ---- */

/* `syncs` false: ha-sync-mode manual. The member keeps what it has, and gets only new messages. */
static void start_lane(struct comparison *c, bool syncs)
{
    uint64_t from = MIN(c->common, c->first_hole);
    uint64_t position = lane_copy_position(c->lane, from);
    struct replica_note cut = {
        .kind = NOTE_CUT, .lane = (uint16_t)c->lane->number, .first = syncs ? from : c->common};

    name_first_ids(c->lane, &cut);
    feed_send(c->feed, cut);
    c->feed->lanes[c->lane->number].next = position;
    c->feed->lanes[c->lane->number].told = syncs ? from : c->common;
    if (!syncs && lane_next_current(c->lane, position) < c->lane->entries.tail)
        feed_pass_over(c->feed, c->lane);
    send_returns(c->feed, c->lane);
}

/* Once the leader has served, all copies in sync were compared, and got nothing but its own settles. */
static bool trusts_holes(const struct feed *feed, const struct replica_note *state)
{
    return (feed->is_needed && !feed->replica->leader->has_served &&
            !(state->flags & NOTE_MAY_HAVE_LOST)) ||
           !OBEYS(feed->replica, RULE_HOLES);
}

/* Rule 4. */
static bool is_another_copy(const struct feed *feed)
{
    const struct replica *replica = feed->replica;
    uint64_t named = group_copy_of(&replica->group, feed->peer->node);

    if (named == 0 && replica->proposed)
        named = group_copy_of(replica->proposed, feed->peer->node);
    return feed->is_needed && named != feed->copy;
}

/* A leader that has restarted lacks its transient messages, and would make a copy that kept running drop them. */
static bool may_have_more(const struct feed *feed, const struct replica_note *state)
{
    /* A copy that may be old comes from its disk too, and would give the lead back (rule 29). */
    return feed->replica->is_newcomer && !(state->flags & (NOTE_IS_NEWCOMER | NOTE_MAY_BE_OLD)) &&
           group_copy_of(&feed->replica->group, feed->peer->node) != 0;
}

/* Move on to lane `number`, which is behind the one compared last. False: there is none. */
static bool next_lane(struct comparison *c, uint32_t number)
{
    c->lane = queue_lane(c->feed->replica->queue, number);
    if (!c->lane)
        return false;
    for (c->first = c->end;
         c->end < c->feed->answer.count && note_at(c->feed, c->end)->lane == number;)
        c->end++;
    c->common = find_common(c);
    return true;
}

/* The sequence behind the member's last message in this lane. */
static uint64_t member_end(const struct feed *feed, uint32_t lane)
{
    uint64_t end = 0;

    for (uint32_t i = 0; i < feed->answer.count; i++)
        if (note_at(feed, i)->kind == NOTE_SPAN && note_at(feed, i)->lane == lane)
            end = note_at(feed, i)->end;
    return end;
}

/* How far the member may have come at most. A member that is not in sync has no round in its history, or has messages behind
 * that round. But its messages name their epochs. */
static struct round_id reached_by_terms(const struct feed *feed)
{
    struct round_id reached = {.round = UINT64_MAX};

    for (uint32_t i = 0; i < feed->answer.count; i++)
        if (note_at(feed, i)->kind == NOTE_SPAN)
            reached.epoch = MAX(reached.epoch, epoch_of_term(note_at(feed, i)->value));
    return reached;
}

/* Each lane has a border of its own: a member that was catching up can be ahead in one lane and behind in another. */
static uint64_t first_doubtful(const struct feed *feed, uint32_t lane)
{
    const struct replica *replica = feed->replica;
    const struct copy_history *history = copy_history_of(replica->queue);
    const struct round_id by_terms = reached_by_terms(feed);
    uint64_t first =
        copy_history_first_doubtful(history, feed->member.reached, lane, replica->epoch);

    if (first == UINT64_MAX && round_is_before(feed->member.reached, by_terms))
        first = copy_history_first_doubtful(history, by_terms, lane, replica->epoch);
    return MIN(first, member_end(feed, lane));
}

/* A surplus is normally a message that the leader has settled. But a disk may go back to a time when its mirror was not
 * synchronised yet, and then the leader never had that message. It cannot tell the two apart, so the rescue may make duplicates.
 * After an upgrade from a version without histories, neither copy has one, and a surplus counts as settled. */
static bool is_surplus_doubtful(const struct feed *feed)
{
    const struct replica *replica = feed->replica;
    const struct member_answer *member = &feed->member;

    return member->keeps_history &&
           copy_history_may_have_holes(copy_history_of(replica->queue),
                                       member->reached.epoch != 0 ? member->reached
                                                                  : reached_by_terms(feed),
                                       replica->epoch);
}

/* The common sequence is 0 once the leader has forgotten the term, so the gap's border keeps consumed messages out of the rescue. */
static uint64_t first_to_rescue(struct comparison *c, uint32_t lane, bool is_committed)
{
    uint64_t common;

    if (!next_lane(c, lane)) {
        common = stream_copy_common(c->feed);
        return is_committed || common != 0 ? common : first_doubtful(c->feed, lane);
    }
    if (is_surplus_doubtful(c->feed)) {
        compare_runs(c);
        return MIN(c->first_surplus, c->common);
    }
    return is_committed ? c->common : MAX(c->common, first_doubtful(c->feed, lane));
}

bool match_has_doubtful(struct feed *feed)
{
    struct comparison c = {.feed = feed};

    if (copy_history_of(feed->replica->queue)->gap_count == 0)
        return false;
    for (uint32_t i = 0; i < replica_lane_count(feed->replica); i++) {
        uint64_t first = first_to_rescue(&c, i, false);

        if (stream_of(feed->replica->queue))
            first = MAX(first, first_doubtful(feed, i));
        if (first < member_end(feed, i))
            return true;
    }
    return false;
}

static enum rescue_cause cause_of_rescue(const struct feed *feed, bool is_committed)
{
    const struct copy_history *history = copy_history_of(feed->replica->queue);

    if (!is_committed)
        return RESCUE_DOUBTFUL;
    if (history->gap_count == COPY_GAPS_MAX &&
        feed->member.committed.epoch < history->gaps[0].next_epoch)
        return RESCUE_WIDE_GAP;
    return RESCUE_COMMITTED;
}

void match_order_rescue(struct feed *feed, bool is_committed)
{
    struct comparison c = {.feed = feed};

    for (uint32_t i = 0; i < replica_lane_count(feed->replica); i++)
        feed_send(feed, (struct replica_note){.kind = NOTE_RESCUE,
                                              .lane = (uint16_t)i,
                                              .first = first_to_rescue(&c, i, is_committed),
                                              .value = cause_of_rescue(feed, is_committed)});
}

void match_copies(struct feed *feed, const struct replica_note *state)
{
    const struct replica *replica = feed->replica;
    bool syncs = feed->is_needed || feed->may_sync || replica->policy.syncs_by_itself ||
                 !(state->flags & NOTE_IS_NEWCOMER);
    struct comparison c = {
        .feed = feed, .takes_holes = trusts_holes(feed, state), .drops_surplus = true};

    feed->state = FEED_UNFIT;
    history_send(feed);
    if (is_another_copy(feed) || (stream_of(replica->queue) && !stream_copy_match(feed, state)))
        return;
    if (may_have_more(feed, state)) {
        feed->state = FEED_ASKED;
        feed->should_lead = true;
        return;
    }
    for (uint32_t i = 0; next_lane(&c, i); i++) {
        compare_runs(&c);
        /* It gets all messages again, with their times. A member in sync is not cut, because a majority may need it. */
        if (!feed->is_needed && has_early_times(&c))
            c.first_hole = 0;
        c.first_hole = MIN(c.first_hole, first_unstored(&c, state));
        /* It must leave the set before it is cut: the cut may take confirmed messages. */
        if (c.first_hole != NO_HOLE && feed->is_needed)
            return;
        start_lane(&c, syncs);
    }
    feed->state = FEED_MATCHED;
}
