/* SPDX-License-Identifier: Apache-2.0 */
/* A node that was frozen (SIGSTOP, a suspended machine) learns what the cluster has changed before it serves again.
 *
 * Else it would answer 404 for a queue that a client has declared elsewhere, or confirm a message for that queue as
 * unroutable. The other nodes wait out a short freeze (agreed_answers.c). Each shard notices a longer one by a timer that
 * is late. It then holds its thread: its clients have just waited for longer, and no protocol has to know of this. */
#include "base/clock.h"
#include "base/log.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/state/peers.h"
#include "broker/state/service.h"

#include <unistd.h>

#define PULSE_MS 250U
#define LATE_MS 750U
/* Without etcd the node serves what it knows. */
#define CATCH_UP_MS 8000U
#define POLL_US 1000U
/* This is the time for the missed changes to arrive, and to reach the queues of all shards. */
#define OUTDATED_MS 5000U

static_assert(2 * (PULSE_MS + LATE_MS) <= AGREED_ANSWER_WAIT_MS,
              "after a freeze that goes unnoticed there must be time left to apply the change");

uint64_t agreed_mark(struct agreed *agreed)
{
    return agreement_add(agreed->agreement, STR(""));
}

bool agreed_has_reached(const struct agreed *agreed, uint64_t mark)
{
    return atomic_load(&agreed->own_committed) >= mark;
}

static bool can_catch_up(const struct agreed *agreed, const struct shard *shard, uint64_t since_ms)
{
    return !agreed_is_alone(agreed) && !atomic_load(&shard->stop_requested) &&
           clock_mono_ms() < since_ms + CATCH_UP_MS;
}

struct pulse {
    struct timer timer;
    uint64_t outdated_until_ms;
};

static struct pulse *pulse_of(const struct broker_shard *here)
{
    return here->services[SERVICE_AGREED];
}

void agreed_shard_init(struct broker_shard *here)
{
    struct pulse *pulse = shard_service_new(here, SERVICE_AGREED, sizeof *pulse);

    timer_init(&pulse->timer, agreed_on_timer);
}

static bool is_late(const struct pulse *pulse, uint64_t now_ms)
{
    return pulse->timer.due_ms != 0 && now_ms > pulse->timer.due_ms + LATE_MS;
}

/* Without etcd, this node may miss metadata changes if another node is unreachable or reports newer metadata.
 * If neither is the case, no node has changed anything. */
static bool may_miss_changes(const struct broker_shard *here)
{
    return agreed_lacks_majority(here->node) &&
           (here->shard->now_ms < pulse_of(here)->outdated_until_ms ||
            !peers_are_all_up(here->node) || peers_are_ahead(here->node));
}

/* The shard's own clock is that of the turn's beginning, and a freeze may have come since. */
bool agreed_may_be_outdated(const struct broker_shard *here)
{
    const struct pulse *pulse = pulse_of(here);

    return here->node->agreed &&
           (here->shard->now_ms < pulse->outdated_until_ms || is_late(pulse, clock_mono_ms()));
}

static void wait_for_mark(struct broker_shard *here, void (*follow)(struct broker_shard *here))
{
    struct agreed *agreed = here->node->agreed;
    uint64_t mark = agreed_mark(agreed);

    log_warn_rarely("this node was suspended or stalled; catching up with the cluster. If this "
                    "repeats, check the machine's load and swap",
                    "late_ms=%llu",
                    (unsigned long long)(here->shard->now_ms - pulse_of(here)->timer.due_ms));
    while (!agreed_has_reached(agreed, mark) &&
           can_catch_up(agreed, here->shard, here->shard->now_ms)) {
        usleep(POLL_US);
        follow(here);
    }
    shard_read_clock(here->shard);
}

/* The pulse also gives the catalog shard the turns in which proposals time out. */
void agreed_catch_up(struct broker_shard *here, void (*follow)(struct broker_shard *here))
{
    struct shard *shard = here->shard;
    struct pulse *pulse = pulse_of(here);
    bool was_frozen;

    if (LIKELY(shard->now_ms < pulse->timer.due_ms) || shard->id == node_link_shard(here->node))
        return;
    was_frozen = is_late(pulse, shard->now_ms);
    if (was_frozen)
        wait_for_mark(here, follow);
    if (was_frozen || may_miss_changes(here))
        pulse->outdated_until_ms = shard->now_ms + OUTDATED_MS;
    timer_start(&shard->timers, &pulse->timer, shard->now_ms + PULSE_MS);
}

/* ---- one request catches up, while all others go on ---- */

struct refresh {
    struct operation operation;
    struct timer timer;
    uint64_t mark;
    uint64_t since_ms;
};

static void poll_refresh(struct timer *timer)
{
    struct refresh *refresh = CONTAINER_OF(timer, struct refresh, timer);
    struct broker_shard *here = broker_of(shard_current);
    const struct agreed *agreed = here->node->agreed;
    uint64_t now_ms = here->shard->now_ms;

    if (agreed_has_reached(agreed, refresh->mark) ||
        !can_catch_up(agreed, here->shard, refresh->since_ms))
        operation_return(&refresh->operation, here);
    else
        timer_start(&here->shard->timers, timer, now_ms + 1 + (now_ms - refresh->since_ms) / 16);
}

void agreed_refresh_start(struct broker_shard *here, const struct operation *request)
{
    const struct refresh first = {.operation = *request, .since_ms = here->shard->now_ms};
    struct refresh *refresh = operation_new(here, &first, sizeof first, 0);

    if (!agreed_is_alone(here->node->agreed))
        refresh->mark = agreed_mark(here->node->agreed);
    timer_init(&refresh->timer, poll_refresh);
    timer_start(&here->shard->timers, &refresh->timer, here->shard->now_ms + 1);
}
