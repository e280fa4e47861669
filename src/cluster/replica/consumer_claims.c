/* SPDX-License-Identifier: Apache-2.0 */
/* A new leader gives consumers back what they held under an earlier one, before it delivers anything (rules 40 to 43).
 *
 *     leader_begin       first commit                       all nodes have answered, or CLAIMS_MS are over
 *     -----------> early ------------> claims are taken,  ------------------------------------------------> late
 *                                      and all nodes are asked
 *
 * Claims wait for the first commit, because the leader has then compared its copy with all others in sync. */
#include "base/mem.h"
#include "cluster/replica/replica_internal.h"
#include "core/queue/model/consumer.h"

/* It is longer than a silent link lasts, and shorter than consumers wait for a leader (REPLICA_PATIENCE_MS). */
#define CLAIMS_MS 8000U

/* ---- the leader waits ---- */

/* Only the members of its groups claim from a stream, and only after a planned move. */
void consumer_claims_begin(struct leader *leader)
{
    struct replica *replica = leader->replica;

    replica->copy.awaits_claims = (!stream_of(replica->queue) || replica->group.was_handed_over) &&
                                  replica->host->events->has_consumer_claims(replica->host);
}

static bool has_answered(const struct leader *leader, uint32_t node)
{
    for (uint32_t i = 0; i < leader->claims.answered.count; i++)
        if (*RING_AT(&leader->claims.answered, uint32_t, i) == node)
            return true;
    return false;
}

static void note_answer(struct replica *replica, uint32_t node, uint32_t epoch)
{
    struct leader *leader = replica->leader;

    if (!leader || epoch != replica->epoch || has_answered(leader, node))
        return;
    *RING_PUSH(&leader->claims.answered, uint32_t) = node;
    replica_mark_dirty(replica);
}

static bool is_awaited(const struct leader *leader, uint32_t node)
{
    return !has_answered(leader, node) && !replica_host_misses(leader->replica->host, node);
}

static bool awaits_any_node(const struct leader *leader)
{
    const struct replica_host *host = leader->replica->host;

    LIST_FOR_EACH (link, &host->peers)
        if (is_awaited(leader, CONTAINER_OF(link, struct replica_peer, link)->node))
            return true;
    return is_awaited(leader, host->node);
}

static void take_question(struct replica *replica, uint32_t node, uint32_t epoch);

/* The question is repeated, since a note gets lost with its link. */
static void ask_nodes(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct replica_host *host = replica->host;

    if (host_now(host) < leader->claims.next_question_ms)
        return;
    if (leader->claims.next_question_ms == 0)
        host->events->resumed(replica);
    leader->claims.next_question_ms = host_now(host) + LOOK_MS;
    LIST_FOR_EACH (link, &host->peers) {
        const struct replica_peer *peer = CONTAINER_OF(link, struct replica_peer, link);
        if (peer->reach == REACH_UP && !has_answered(leader, peer->node))
            replica_send(replica, peer->node, (struct replica_note){.kind = NOTE_ASK_CLAIMS});
    }
    take_question(replica, host->node, replica->epoch);
}

static bool is_compared(const struct leader *leader)
{
    return leader->committed >= leader->first_round;
}

void consumer_claims_look(struct leader *leader)
{
    struct replica *replica = leader->replica;
    bool is_over =
        host_now(replica->host) >= leader->began_ms + CLAIMS_MS && OBEYS(replica, RULE_CLAIMEND);

    if (!is_over && is_compared(leader))
        ask_nodes(leader);
    if (!is_over && (!is_compared(leader) || awaits_any_node(leader)) &&
        OBEYS(replica, RULE_CLAIMWAIT)) {
        replica_look_in(replica, LOOK_MS);
        return;
    }
    if (is_over && is_compared(leader) && awaits_any_node(leader))
        log_warn_rarely("a node has not told a queue's new leader in time what its consumers hold, "
                        "so those messages are redelivered; check the network and the nodes' load",
                        QUEUE_FORMAT, QUEUE_ARG(replica));
    replica->copy.awaits_claims = false;
    replica->delivered_epoch = replica->epoch;
    leader->claims.end_round = replica->round + 1;
    leader->is_changed = true;
    consumers_choose_active(replica->queue);
    replica->host->events->resumed(replica);
    replica_mark_dirty(replica);
}

/* ---- any node answers ---- */

void replica_claims_made(struct replica *replica, uint32_t epoch)
{
    struct replica_host *host = replica->host;
    const struct replica_note note = {
        .kind = NOTE_CLAIMED, .epoch = epoch, .queue = replica->queue->ref.incarnation};

    if (epoch != replica->claiming.epoch)
        return;
    replica->claiming.is_done = true;
    if (replica->claiming.leader == host->node)
        note_answer(replica, host->node, epoch);
    else
        host->events->send(host, replica->claiming.leader, &note, NULL);
}

static void take_question(struct replica *replica, uint32_t node, uint32_t epoch)
{
    if (epoch > replica->claiming.epoch) {
        replica->claiming.epoch = epoch;
        replica->claiming.leader = node;
        replica->claiming.is_done = false;
        replica->host->events->make_claims(replica, epoch);
    } else if (replica->claiming.is_done) {
        replica_claims_made(replica, epoch);
    }
}

void consumer_claims_receive(struct replica *replica, uint32_t node,
                             const struct replica_note *note)
{
    if (note->kind == NOTE_ASK_CLAIMS)
        take_question(replica, node, note->epoch);
    else
        note_answer(replica, node, note->epoch);
}

/* ---- the leader decides ---- */

enum claim_time replica_claim_time(const struct replica *replica, uint32_t epoch)
{
    if (!replica->leader)
        return CLAIM_IS_LATE;
    if (!replica->copy.awaits_claims)
        return OBEYS(replica, RULE_CLAIMLATE) ? CLAIM_IS_LATE : CLAIM_IS_IN_TIME;
    if (!is_compared(replica->leader))
        return CLAIM_IS_EARLY;
    /* Rule 43: a leader in between may have given the same things to others, who claim them now. */
    return epoch >= replica->delivered_epoch || !OBEYS(replica, RULE_CLAIMSTALE) ? CLAIM_IS_IN_TIME
                                                                                 : CLAIM_IS_LATE;
}

static enum claim_outcome decide(struct replica *replica, struct consumer *consumer,
                                 struct delivery_claim *claim)
{
    struct queue *queue = replica->queue;

    if (!queue_copy_find(queue, claim->name.sequence, &claim->position) ||
        queue_copy_is_rejected(queue, claim->position) ||
        (queue_copy_name(queue, claim->position).epoch != claim->name.epoch &&
         OBEYS(replica, RULE_CLAIMNAME)))
        return CLAIM_GONE;
    return queue_copy_claim(queue, claim->position, consumer) ? CLAIM_GRANTED : CLAIM_REFUSED;
}

void replica_decide_claims(struct replica *replica, uint32_t epoch, struct consumer *consumer,
                           struct delivery_claim *claims, uint32_t count)
{
    bool is_in_time = replica_claim_time(replica, epoch) == CLAIM_IS_IN_TIME;

    for (uint32_t i = 0; i < count; i++)
        claims[i].outcome =
            (uint8_t)(is_in_time ? decide(replica, consumer, &claims[i]) : CLAIM_REFUSED);
}

lsn_t replica_commit_settles(struct replica *replica)
{
    return leader_join_round(replica->leader);
}
