/* SPDX-License-Identifier: Apache-2.0 */
/* The way from operations and from the catalog's writer to the links, and RabbitMQ's words for a home that is down. */
#include "broker/session/far.h"

#include "base/bug.h"
#include "broker/session/mail.h"
#include "broker/state/peers.h"

void far_ask(struct operation *operation, struct broker_shard *here,
             const struct far_question *question, far_answered *answered)
{
    here->far->ops->ask(here, operation, question, answered);
}

void far_home_changed(struct node *node, struct queue_ref queue, enum home_state state)
{
    struct broker_shard *writer = node->brokers[CATALOG_SHARD];

    /* Before the shards run, the links look themselves; and who is in no cluster has none (far_homes_begin). */
    if (node->tells_homes && shard_current == writer->shard)
        mail_home_changed(writer, node_link_shard(node), &queue, state);
}

void far_homes_begin(struct node *node)
{
    node->tells_homes = true;
    for (uint16_t shard = 0; shard < node->settings.shards; shard++)
        for (uint32_t slot = 0; slot < atomic_load(&node->slots[shard].used); slot++) {
            const struct queue *queue = queue_table_get(node->brokers[shard]->queues.table, slot);
            if (queue)
                far_home_changed(node, queue->ref, HOME_HERE);
        }
}

int far_refuse_down(struct refusal *refusal, struct str home, const struct far_question *question)
{
    /* A queue that is not durable ends with its node. */
    if (!question->queue.is_durable)
        return refuse(refusal, REFUSAL_NOT_FOUND, "no queue '%.*s' in vhost '%.*s'",
                      STR_ARG(question->name), STR_ARG(question->vhost));
    return refuse(refusal, REFUSAL_NOT_FOUND,
                  "home node '%.*s' of durable queue '%.*s' in vhost '%.*s' is down or "
                  "inaccessible",
                  STR_ARG(home), STR_ARG(question->name), STR_ARG(question->vhost));
}

void far_turn(struct broker_shard *here)
{
    if (far_is_here(here))
        here->far->ops->turn(here);
}

void far_stop(struct broker_shard *here)
{
    if (far_is_here(here))
        here->far->ops->stop(here);
}

void far_free(struct broker_shard *here)
{
    if (far_is_here(here))
        here->far->ops->free(here);
}

bool far_is_unlinked(const struct node *node, struct queue_ref queue)
{
    return queue.shard == node_link_shard(node) && queue.slot < PEERS_MAX &&
           !peer_is_up(node, queue.slot);
}

enum delivery_fate far_fate(const struct broker_shard *here, const struct ledger_run *run)
{
    const struct peers *peers = &here->node->peers;
    uint32_t peer = run->queue.slot;
    bool is_steady;

    if (run->queue.shard != node_link_shard(here->node) || peer >= PEERS_MAX)
        return DELIVERY_HELD;
    /* The link shard stores a loss before it calls the peer steady again, so the loads have the opposite order. */
    is_steady = here->shard->now_ms < atomic_load(&peers->steady_until_ms[peer]);
    if ((run->position & LANE_REST) <= atomic_load(&peers->lost_position[peer]))
        return DELIVERY_LOST;
    return is_steady ? DELIVERY_HELD : DELIVERY_IN_DOUBT;
}
