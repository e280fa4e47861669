# SPDX-License-Identifier: Apache-2.0
"""Publishes to the exchanges that keep state, and waits for their replicas."""
import tempfile

from backups import backs_up, listing
from harness import until
from management import Api
from replicated import PERSISTENT

HOUR_MS = 3_600_000


def declare_exchange(node, name, kind, arguments, *queues):
    """The exchange is durable, and the queues are bound to it."""
    with node.visit() as channel:
        channel.exchange(name, kind, durable=True, arguments=arguments)
        for queue in queues:
            channel.bind(queue, name, queue)


def is_confirmed(node, exchange, body, headers=None, key="", mandatory=False):
    with node.visit() as channel:
        channel.rpc("confirm.select")
        channel.publish(exchange, key, body, {**PERSISTENT, "headers": headers or {}}, mandatory)
        return channel.wait("basic.ack", "basic.nack", patience=60).name == "basic.ack"


def publish(node, exchange, body, headers=None, key=""):
    """A failover may refuse the message on a slow machine, so it is sent until it is confirmed."""
    until(lambda: is_confirmed(node, exchange, body, headers, key), f"a confirm of {exchange}", 60)


def key(value, **more):
    return {"x-deduplication-header": value, **more}


def taken(node, queue):
    with node.visit() as channel:
        return channel.drain(queue)


def history(node, exchange):
    """What a new binding gets."""
    with node.visit() as channel:
        channel.bind(queue := channel.queue(), exchange)
        return channel.drain(queue)


def await_delayed(exchange, count, nodes):
    for node in nodes:
        api, what = Api(node.http_port()), f"{count} messages in {exchange} as {node.name} sees it"
        until(lambda: api.get(f"/exchanges/%2F/{exchange}").get("messages_delayed") == count, what, 60)


def await_keys(node, exchange, count):
    """Only a backup tells how many keys the cluster has, and asking by a publish would add one."""

    def are_shared():
        path = tempfile.mkdtemp(dir=node.directory) + "/backup"
        return backs_up(node, path) and (exchange, count) in [(row["name"], row["messages"]) for row in listing(path)]

    until(are_shared, f"{count} keys of {exchange}", 60)


def await_bodies(node, queue, wanted):
    """Takes messages until all of these have come, and returns all that it took."""
    got = []
    with node.visit() as channel:
        until(lambda: got.extend(channel.drain(queue)) or set(got) >= set(wanted), f"{wanted} in {queue}", 60)
    return got


def critical(node):
    """What the check says would lose its majority without the node; empty if it passes."""
    code, out, error = node.tool("check_if_node_is_quorum_critical", tool="rabbitmq-queues")
    return (out + error) if code else ""


def await_replicas(*nodes):
    """Waits until every queue and exchange can do without any one of the nodes."""
    for node in nodes:
        until(lambda: not critical(node), f"replicas beside {node.name}", 60)


def usage(node, column, vhost="/"):
    return next(row[column] for row in Api(node.http_port()).get("/vhost-usage") if row["vhost"] == vhost)
