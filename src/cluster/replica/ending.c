/* SPDX-License-Identifier: Apache-2.0 */
/* Rule 60: what a leader waits for before it deletes its queue.
 *
 * An undo restores the copy with the most messages, so each replica must first learn which messages have left. */
#include "cluster/replica/replica_internal.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/lane/dead.h"

/* The client that deletes the queue must get its answer within REPLICA_PATIENCE_MS. */
#define LAST_LETTERS_MS 10000U
/* Other dead letters are awaited only while they move, since their target may be down or ending, too. */
#define LETTER_PROGRESS_MS 1000U
/* A replica that is down may still count as in sync. */
#define REPLICAS_MS 1000U

/* While the queue exists, the next leader can go on with its dead letters. */
static bool awaits_last_letters(const struct leader *leader)
{
    const struct replica *replica = leader->replica;

    return last_letters_count(replica->queue) > 0 &&
           (leader->ending.last_letters_until_ms == 0 ||
            (queue_count(replica->queue).dead > 0 &&
             host_now(replica->host) < leader->ending.last_letters_until_ms));
}

static bool awaits_dead_letters(struct leader *leader)
{
    const struct queue *queue = leader->replica->queue;
    const uint64_t now_ms = host_now(leader->replica->host);
    const uint64_t dead = queue_count(queue).dead;
    struct leader_ending *ending = &leader->ending;

    if (dead == 0 || queue->is_hidden || last_letters_are_wanted(queue))
        return false;
    if (ending->fewest_letters == 0)
        ending->letters_until_ms = now_ms + LAST_LETTERS_MS;
    if (ending->fewest_letters == 0 || dead < ending->fewest_letters) {
        ending->fewest_letters = dead;
        ending->progress_ms = now_ms;
    }
    return (dead_letters_are_ready(queue) || dead_letters_are_in_flight(queue)) &&
           now_ms < MIN(ending->letters_until_ms, ending->progress_ms + LETTER_PROGRESS_MS);
}

/* A drop opens no round by itself, so nothing would show that the replicas have it. */
static void open_round_for_drops(struct leader *leader)
{
    leader->is_changed |= leader->drop_round > leader->replica->round;
}

/* The deletion travels through etcd, so it could overtake the last drops. */
static bool awaits_replicas(struct leader *leader)
{
    const uint64_t now_ms = host_now(leader->replica->host);

    if (leader_acked_by_all(leader) >= leader->drop_round)
        return false;
    if (leader->ending.replicas_until_ms == 0)
        leader->ending.replicas_until_ms = now_ms + REPLICAS_MS;
    return now_ms < leader->ending.replicas_until_ms;
}

static bool must_wait(struct leader *leader)
{
    return awaits_last_letters(leader) || awaits_dead_letters(leader) || awaits_replicas(leader);
}

void ending_look(struct leader *leader)
{
    struct replica *replica = leader->replica;

    if (!must_wait(leader)) {
        replica->host->events->abandoned(replica);
        return;
    }
    leader->wants_end = true;
    if (leader->ending.last_letters_until_ms == 0 && last_letters_are_wanted(replica->queue)) {
        leader->ending.last_letters_until_ms = host_now(replica->host) + LAST_LETTERS_MS;
        last_letters_give_up_waiting(replica->queue);
    }
    open_round_for_drops(leader);
    replica_look_in(replica, LOOK_MS);
    leader_look(leader);
}

bool replica_end(struct replica *replica)
{
    if (!replica->leader || (replica->group.is_ending && !must_wait(replica->leader)))
        return false;
    replica->leader->wants_end = true;
    replica->leader->must_plan = true;
    open_round_for_drops(replica->leader); /* This round runs while the group agrees on the end. */
    replica_mark_dirty(replica);
    return true;
}

bool replica_is_ending(const struct replica *replica)
{
    return replica->leader && replica->leader->wants_end;
}
