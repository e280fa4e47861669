/* SPDX-License-Identifier: Apache-2.0 */
/* Before a stop or maintenance, a node gives away the queues that it leads. */
#include "broker/agreed.h"
#include "broker/replicas.h"
#include "broker/replicas_order.h"

#include <unistd.h>

/* What is not handed over by then fails over like after a crash. */
#define HANDOVER_MS 10000U
#define POLL_US 10000U

struct handover_call {
    struct call call;
    bool begins;
    bool is_leaving;
    bool is_under_way;
};

static void visit(struct call *call, struct shard *shard)
{
    struct handover_call *ask = CONTAINER_OF(call, struct handover_call, call);
    struct replica_host *host = replicas_host(broker_of(shard));

    if (ask->begins)
        replica_host_hand_over(host, ask->is_leaving);
    ask->is_under_way |= replica_host_is_handing_over(host);
    call_end(call, 0);
}

/* Returns whether some handover is under way. */
static bool visit_all(struct node *node, bool begins, bool is_leaving)
{
    bool is_under_way = false;

    for (uint16_t i = 0; i < node->settings.shards; i++) {
        struct handover_call ask = {.begins = begins, .is_leaving = is_leaving};
        is_under_way |=
            call_wait(&ask.call, node->shards->shards[i], visit, CALL_WAITS_ALWAYS) == 0 &&
            ask.is_under_way;
    }
    return is_under_way;
}

void replicas_hand_over_all(struct node *node, bool is_leaving)
{
    uint64_t end_ms = clock_mono_ms() + HANDOVER_MS;

    for (bool begins = true; node->agreed && !node_has_failed(node) && !agreed_lacks_majority(node);
         begins = false) {
        if (!visit_all(node, begins, is_leaving) || clock_mono_ms() >= end_ms)
            return;
        usleep(POLL_US);
    }
}
