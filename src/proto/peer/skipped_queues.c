/* SPDX-License-Identifier: Apache-2.0 */
/* A publish names only its queue's incarnation, so the catalog is searched, and the result is kept for the outage. */
#include "proto/peer/skipped_queues.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "core/mqtt_names.h"
#include "proto/peer/client.h"

/* A search visits all queues, so a catalog that keeps changing is searched only so often. */
#define SEARCH_AGAIN_MS 3000U

static void add(struct id_map *set, const struct queue_record *queue)
{
    if (!id_map_find(set, queue->ref.incarnation))
        id_map_add(set, queue->ref.incarnation, set);
}

static void search_vhost(struct peer_client *client, const struct vhost_view *view)
{
    const struct absence *absence = &client->absence;
    const struct queue_record *queue;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter))) {
        if (!queue->exclusive || queue_home(queue) != client->home)
            continue;
        if (mqtt_names_queue_of_qos(queue->name, 0))
            add(&client->skipped_queues.of_qos0, queue);
        if (absence->is_dead && queue_ends_with_node(view, queue, absence->dead_scope))
            add(&client->skipped_queues.ended, queue);
    }
}

/* If only this link is cut, the node can still declare queues. */
static void search_if_due(struct peer_client *client)
{
    struct skipped_queues *queues = &client->skipped_queues;
    uint64_t place = atomic_load(&client->links->node->catalog_seen);
    uint64_t now_ms = client->links->here->shard->now_ms;
    const struct vhost *vhost;
    struct hamt_iter iter;

    if (queues->next_search_ms != 0 &&
        (place == queues->searched_place || now_ms < queues->next_search_ms))
        return;
    queues->searched_place = place;
    queues->next_search_ms = now_ms + SEARCH_AGAIN_MS;
    hamt_iter_init(&iter, catalog_vhosts(client->links->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        search_vhost(client, catalog_view(vhost));
}

bool skipped_queues_has(struct peer_client *client, uint64_t incarnation)
{
    if (!client->links->is_stopping)
        search_if_due(client);
    if (agreed_lacks_majority(client->links->node) &&
        id_map_find(&client->skipped_queues.ended, incarnation)) {
        log_warn_rarely("messages skip the exclusive queues of a node that is down, which cannot "
                        "be deleted without etcd; check that node and etcd",
                        "node='%.*s'", STR_ARG(client->name));
        return true;
    }
    if (!id_map_find(&client->skipped_queues.of_qos0, incarnation))
        return false;
    log_warn_rarely("MQTT subscribers with QoS 0 miss messages, because their node cannot be "
                    "reached; check that node and the network",
                    "node='%.*s'", STR_ARG(client->name));
    return true;
}

void skipped_queues_clear(struct skipped_queues *queues)
{
    mem_free(queues->of_qos0.slots);
    mem_free(queues->ended.slots);
    *queues = (struct skipped_queues){0};
}
