# SPDX-License-Identifier: Apache-2.0
"""Three nodes with mirrored and quorum queues."""
import json

from cluster import Node
from harness import until
from management import Api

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


def send(node, queue, bodies):
    """Publishes one body after the other, each until it is confirmed: a failover may refuse it."""
    def is_confirmed(body):
        channel.publish("", queue, body, PERSISTENT)
        return channel.wait("basic.ack", "basic.nack").name == "basic.ack"

    with node.visit() as channel:
        channel.rpc("confirm.select")
        for body in bodies:
            until(lambda: is_confirmed(body), f"a confirm of {queue}", 60)


def empty(node, queue):
    """Takes all that the queue has, and returns the deliveries."""
    with node.visit() as channel:
        count = channel.count(queue)
        channel.consume(queue, no_ack=True)
        return channel.deliveries(count)


def bodies(deliveries):
    return [delivery.body for delivery in deliveries]


def tool(node, name, *words, code=0):
    """Runs rabbitmq-NAME, and returns stdout, or with a `code` stderr."""
    got, out, error = node.tool(*words, tool="rabbitmq-" + name)
    assert got == code, f"{node.name} {words}: {got}, not {code}: {out}{error}"
    return error if code else out


def letters(names):
    """Of nodes or pids."""
    return "".join(sorted(name.lstrip("<")[0] for name in names))


def in_sync(node, name):
    """The letters of the replicas that are in sync. The node asks the leader."""
    rows = Api(node.http_port()).get(f"/queues/%2F/{name}/replicas")
    return letters(row["node"] for row in rows if row["synchronised"])


def await_all_in_sync(node, *queues):
    """A new queue serves without a replica that is two seconds late, so a confirm does not show this."""
    for queue in queues:
        until(lambda: in_sync(node, queue) == "abc", f"the replicas of {queue}")


def shows(node, queue, **wanted):
    """Waits until the HTTP API shows these values; nodes are given by their letters, and `on` is the column "node"."""
    api, seen = Api(node.http_port()), {}

    def look():
        status, _, text = api.send("GET", f"/queues/%2F/{queue}")
        if status == 404:  # A declaration waits only two seconds for the other nodes.
            return False
        assert status == 200, (status, text)
        row = json.loads(text)
        row["on"] = [row["node"] or "?"]
        seen.update({key: letters(row[key]) if isinstance(row.get(key), list) else row.get(key) for key in wanted})
        return seen == wanted

    try:
        until(look)
    except AssertionError as error:
        raise AssertionError(f"{queue}: {seen}, not {wanted}") from error


def listed(node, *columns):
    """Rows of list_queues by name. No queue may come twice."""
    rows = json.loads(node.ctl("list_queues", "--formatter", "json", "name", *columns))
    by_name = {row["name"]: row for row in rows}
    assert len(by_name) == len(rows), rows
    return by_name
