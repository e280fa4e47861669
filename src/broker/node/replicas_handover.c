/* SPDX-License-Identifier: Apache-2.0 */
/* Before a stop or maintenance, a node gives away the queues that it leads. */
#include "broker/metadata/agreed.h"
#include "broker/node/disk_watch.h"
#include "broker/node/replicas_handover.h"
#include "broker/remote/replicas.h"

#include <unistd.h>

/* What is not handed over by then fails over like after a crash. */
#define HANDOVER_MS 10000U
/* That time does not run while a slow replica gets its backlog, but a drain ends after this one. */
#define DRAIN_MAX_MS 150000U
#define POLL_US 10000U

struct handover_state {
    bool is_under_way;
    bool is_throttling;
    uint32_t movable;
};

struct handover_call {
    struct call call;
    bool begins;
    bool is_leaving;
    struct handover_state *state;
};

static void visit(struct call *call, struct shard *shard)
{
    struct handover_call *ask = CONTAINER_OF(call, struct handover_call, call);
    struct replica_host *host = replicas_host(broker_of(shard));

    if (ask->begins)
        replica_host_hand_over(host, ask->is_leaving);
    ask->state->is_under_way |= replica_host_is_handing_over(host);
    ask->state->is_throttling |= replica_host_is_throttling(host);
    ask->state->movable += replica_host_count_movable(host);
    call_end(call, 0);
}

static struct handover_state visit_all(struct node *node, bool begins, bool is_leaving)
{
    struct handover_state state = {0};

    for (uint16_t i = 0; i < node->settings.shards; i++) {
        struct handover_call ask = {.begins = begins, .is_leaving = is_leaving, .state = &state};
        if (call_wait(&ask.call, node->shards->shards[i], visit, CALL_WAITS_ALWAYS) != 0)
            break; /* the node stops */
    }
    return state;
}

/* Queues leave a disk that hangs without this node's help from the agreement, which may hang with it. */
static bool can_move_queues(const struct node *node, bool is_leaving)
{
    return !node_has_failed(node) &&
           (!agreed_lacks_majority(node) || (!is_leaving && disk_watch_is_hung(node)));
}

/* A drain also moves the queues that could not begin at first, or whose handover was given up. */
uint32_t replicas_hand_over_all(struct node *node, bool is_leaving)
{
    uint64_t end_ms = clock_mono_ms() + HANDOVER_MS;
    const uint64_t latest_ms = clock_mono_ms() + DRAIN_MAX_MS;
    struct handover_state state = {0};
    bool begins = true;

    if (!node->agreed)
        return 0;
    while (can_move_queues(node, is_leaving) && clock_mono_ms() < end_ms) {
        state = visit_all(node, begins, is_leaving);
        if (!state.is_under_way && (is_leaving || state.movable == 0))
            return state.movable;
        if (state.is_throttling && !is_leaving)
            end_ms = MIN(clock_mono_ms() + HANDOVER_MS, latest_ms);
        begins = !state.is_under_way;
        usleep(POLL_US);
    }
    return is_leaving ? state.movable : visit_all(node, false, false).movable;
}
