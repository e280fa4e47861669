/* SPDX-License-Identifier: Apache-2.0 */
/* A leader whose disk hangs can commit nothing, so it asks a follower to take over (rule 33).
 *
 * It cannot hand over in the usual way. That needs a last commit, and a proposal; but this node's member of etcd is probably on the
 * same disk. So the follower calls an ordinary election, which any copy in sync may do at any time. */
#include "cluster/replica/replica_internal.h"

#include "storage/log/pin.h"

/* The election must be over when a follower would be given up. Beats are counted because a paused process says nothing about its
 * disk. Nor does a log that pauses for a backup, so those beats are left out. */
#define STALLED_BEATS ((STALL_MS - 1000U) / BEAT_MS)
/* When a follower has not taken over after this time, another one is asked. */
#define ASK_AGAIN_MS 1000U

static bool was_stalled_at_last_beat(const struct replica_host *host)
{
    return host->stall.beats >= STALLED_BEATS;
}

void stall_watch_disk(struct replica_host *host)
{
    const struct stage *stage = host->queues->stage;
    bool was_stalled = was_stalled_at_last_beat(host);

    if (!stage_keeps(stage))
        return;
    if (log_under_way(stage->stream) > 0 && log_durable(stage->stream) == host->stall.durable)
        host->stall.beats += !was_stalled && !log_is_paused(stage->stream->log);
    else
        host->stall.beats = 0;
    host->stall.durable = log_durable(stage->stream);
    if (was_stalled_at_last_beat(host) != was_stalled)
        replica_host_plan_again(host);
}

/* The end of a stall does not wait for a beat: where nodes share storage, followers come back at the same moment. */
bool host_is_stalled(const struct replica_host *host)
{
    return was_stalled_at_last_beat(host) &&
           log_durable(host->queues->stage->stream) == host->stall.durable;
}

/* Its disk must have written a round since the stall began, or it may hang as well. */
static bool can_take_over(const struct feed *feed)
{
    const struct replica *replica = feed->replica;

    return feed_is_fresh(feed) && feed->acked_round >= replica->leader->stall.probe_round &&
           group_copy_of(&replica->group, feed->peer->node) != 0;
}

/* The member that an operator has chosen is best, and one under maintenance is worst. 0: it cannot take over. */
static uint32_t merit_of(const struct feed *feed)
{
    const struct leader *leader = feed->replica->leader;
    struct replica_host *host = feed->replica->host;

    if (!can_take_over(feed))
        return 0;
    if (leader->handover != HANDOVER_NONE && leader->successor == feed->peer->node)
        return 3;
    return host->events->is_drained(host, feed->peer->node) ? 1 : 2;
}

/* Among equals the choice differs from queue to queue, and from one try to the next. */
static struct feed *choose_successor(const struct leader *leader)
{
    uint64_t start = leader->replica->queue->ref.incarnation + leader->stall.tries;
    struct feed *best = NULL;

    for (uint32_t i = 0; i < leader->feed_count; i++) {
        struct feed *feed = leader->feeds[(start + i) % leader->feed_count];
        if (merit_of(feed) > (best ? merit_of(best) : 0))
            best = feed;
    }
    return best;
}

/* All members answer the probe at about the same time, but the best one need not be the first. */
static bool awaits_probe(const struct leader *leader)
{
    for (uint32_t i = 0; i < leader->feed_count; i++)
        if (leader->feeds[i]->is_needed && !can_take_over(leader->feeds[i]))
            return host_now(leader->replica->host) < leader->stall.due_ms;
    return leader->stall.tries > 0 && host_now(leader->replica->host) < leader->stall.due_ms;
}

void stall_look(struct leader *leader)
{
    struct replica *replica = leader->replica;
    struct replica_host *host = replica->host;
    struct feed *successor;

    if (!host_is_stalled(host) || !replica->queue->settings.durable ||
        !OBEYS(replica, RULE_RESIGN)) {
        leader->stall = (struct leader_stall){0};
        return;
    }
    replica_look_in(replica, LOOK_MS);
    if (leader->stall.probe_round == 0) {
        leader->stall.probe_round = replica->round + 1;
        leader->stall.due_ms = host_now(host) + LOOK_MS;
        history_force_round(leader);
    }
    if (awaits_probe(leader) || host->events->has_older_nodes(host) ||
        !(successor = choose_successor(leader)))
        return;
    if (leader->stall.tries++ == 0)
        log_warn_rarely("the disk of this node does not answer, so another replica is asked to "
                        "lead the queue. Check the disk",
                        QUEUE_FORMAT, QUEUE_ARG(replica));
    leader->stall.due_ms = host_now(host) + ASK_AGAIN_MS;
    feed_send(successor, (struct replica_note){.kind = NOTE_RESIGN});
}
