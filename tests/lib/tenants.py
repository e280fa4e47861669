# SPDX-License-Identifier: Apache-2.0
"""A vhost with max-bytes, and the ways in which it can make a node keep bytes (docs/limits.md)."""
import time

from harness import unique, until
from management import Api
from wire import PATIENCE, connect

KIB, MIB = 1 << 10, 1 << 20
PERSISTENT = {"delivery_mode": 2}
KINDS = "queues streams delayed retained histories undo exchanges transactions incoming outgoing definitions".split()
REASON = "vhost limit max-bytes is reached"


class Tenant:
    """A new vhost, whose clients use `node`. `limit` None: it has no max-bytes."""

    def __init__(self, node, limit=MIB):
        self.node, self.limit, self.name = node, limit, unique("tenant")
        self.api.put(f"/vhosts/{self.name}")
        if limit is not None:
            self.set_limit(limit)

    @property
    def api(self):
        return Api(self.node.http_port())

    def set_limit(self, limit):
        self.api.put(f"/vhost-limits/{self.name}/max-bytes", {"value": limit})

    def operator_policy(self, definition, apply_to="all"):
        policy = {"pattern": "", "apply-to": apply_to, "definition": definition}
        self.api.put(f"/operator-policies/{self.name}/cap", policy)

    def channel(self, mode="confirm.select", node=None):
        channel = connect(port=(node or self.node).port, vhost=self.name).channel()
        channel.sent = 0
        if mode:
            channel.rpc(mode)
        return channel

    def queue(self, arguments=None, node=None):
        channel = self.channel(None, node)
        name = channel.queue(unique("q"), exclusive=False, durable=True, arguments=arguments or {})
        channel.c.end()
        return name

    def exchange(self, kind, arguments):
        channel = self.channel(None)
        name = channel.exchange(unique("x"), kind, durable=True, arguments=arguments)
        channel.c.end()
        return name

    def usage(self, node=None):
        rows = self.api.get(f"/vhost-usage/{self.name}")
        (row,) = [row for row in rows if node is None or row["node"] == node.name]
        return row

    def await_usage(self, node=None, **wanted):
        until(lambda: (row := self.usage(node)) and all(row[key] == wanted[key] for key in wanted), f"usage {wanted}")


def offer(channel, exchange, key, body, headers=None):
    """Publishes one message, and returns "ack", "nack" or "blocked". A blocked one is confirmed by `resume`."""
    channel.publish(exchange, key, body, {**PERSISTENT, "headers": headers or {}})
    channel.sent += 1
    answer = channel.c.next_method(time.monotonic() + PATIENCE)
    if answer.name == "connection.blocked":
        assert answer.reason == REASON, answer
    assert answer.name in ("basic.ack", "basic.nack", "connection.blocked"), answer
    return answer.name.split(".")[1]


def resume(channel):
    channel.c.wait(0, "connection.unblocked")
    channel.confirms(1, channel.sent)


def fill(channel, exchange, key, size=32 * KIB, headers=None, most=200, end="blocked"):
    """Publishes until the answer is `end`, and returns how many messages were confirmed."""
    for confirmed in range(most):
        answer = offer(channel, exchange, key, bytes(size), headers)
        if answer == end:
            return confirmed
        assert answer == "ack", answer
    raise AssertionError(f"{most} messages of {size} bytes were confirmed")
