# SPDX-License-Identifier: Apache-2.0
"""Three nodes with mirrored and quorum queues."""
import json

from cluster import Node

QUORUM = {"x-queue-type": "quorum"}
PERSISTENT = {"delivery_mode": 2}


def three_nodes(*options):
    nodes = [Node(letter, options=["--shards=2", *options]) for letter in "abc"]
    for node in nodes[1:]:
        node.join(nodes[0])
    return nodes


def mirror(node, pattern, **keys):
    """A policy; `sync_mode` is ha-sync-mode."""
    definition = {"ha-" + key.replace("_", "-"): value for key, value in {"mode": "all", **keys}.items()}
    node.ctl("set_policy", pattern, "^" + pattern, json.dumps(definition))


def numbers(first, end):
    return [b"%d" % i for i in range(first, end)]


def fill(node, queue, bodies, props=PERSISTENT, exchange=""):
    """All are confirmed."""
    with node.visit() as channel:
        channel.rpc("confirm.select")
        for body in bodies:
            channel.publish(exchange, queue, body, props)
        channel.confirms(len(bodies))


def empty(node, queue):
    """Takes all that the queue has, and returns the deliveries."""
    with node.visit() as channel:
        count = channel.count(queue)
        channel.consume(queue, no_ack=True)
        return channel.deliveries(count)


def bodies(deliveries):
    return [delivery.body for delivery in deliveries]
