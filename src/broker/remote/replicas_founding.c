/* SPDX-License-Identifier: Apache-2.0 */
/* The other nodes propose the first group of a new quorum queue or stream whose own node is lost before it could.
 *
 * The declaration says that the queue awaits a group, and its node commits nothing without one, also after a restart. So
 * the queue has no confirmed message. The group has no member in sync, and rule 48 of cluster/replica finds its leader. */
#include "broker/remote/replicas_internal.h"
#include "broker/state/peers.h"

#define LOOK_EVERY_MS 1000U

static void found_in_vhost(struct broker_shard *here, const struct vhost *vhost)
{
    const struct vhost_view *view = broker_view(here, vhost);
    size_t left = view->queues_awaiting_group;
    const struct queue_record *queue;
    struct replica_group group;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while (left > 0 && (queue = (const struct queue_record *)hamt_iter_next(&iter))) {
        left -= queue->awaits_group;
        if (!queue->awaits_group || !replica_host_misses(replicas_host(here), queue_home(queue)))
            continue;
        replicas_plan_without_founder(here, view, queue, &group);
        if (group.count > 1)
            replicas_propose_group(here, vhost->name,
                                   (struct catalog_queue_id){queue->name, queue->ref.incarnation},
                                   &group);
    }
}

static void on_timer(struct timer *timer)
{
    struct replicas *replicas = CONTAINER_OF(timer, struct replicas, founders);
    struct broker_shard *here = replicas->here;
    const struct vhost *vhost;
    struct hamt_iter iter;

    if (here->shard->stopping || peers_are_all_up(here->node))
        return;
    hamt_iter_init(&iter, catalog_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        found_in_vhost(here, vhost);
    replicas_watch_founders(replicas);
}

void replicas_watch_founders(struct replicas *replicas)
{
    struct shard *shard = replicas->here->shard;

    if (shard->id == CATALOG_SHARD && !timer_is_running(&replicas->founders))
        timer_start(&shard->timers, &replicas->founders, shard->now_ms + LOOK_EVERY_MS);
}

void replicas_founding_init(struct replicas *replicas)
{
    timer_init(&replicas->founders, on_timer);
}
