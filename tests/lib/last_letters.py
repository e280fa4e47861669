# SPDX-License-Identifier: Apache-2.0
"""Queues whose last dead letters wait until a test binds a target."""
from management import Api

RULES = {"dead-letter-exchange": "amq.direct", "dead-letter-on-delete": True, "dead-letter-strategy": "at-least-once"}
KEPT = {f"x-{key}": value for key, value in RULES.items()}


def unsent(node, queue):
    """Returns the number of messages by the letter of the node that has to send them."""
    rows = Api(node.http_port()).get(f"/deleted-queues/%2F/{queue}")
    return {row["node"][0]: row["messages"] for row in rows if row["state"] == "dead-lettering"}


def bind_target(node, queue):
    node.declare(target := f"letters of {queue}")
    with node.visit() as ch:
        ch.bind(target, "amq.direct", queue)
    return target
