/* SPDX-License-Identifier: Apache-2.0 */
/* Each node decides by its own links. */
#include "admin/request/first_node.h"

#include "broker/state/peers.h"

bool node_is_first_running(const struct node *node)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    bool is_first = true;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (is_first && peer_next(&iter, &facts))
        is_first = facts.home >= node->home || !peer_is_heard(node, facts.home);
    reclaim_unpin(node->reclaim, &pin);
    return is_first;
}
