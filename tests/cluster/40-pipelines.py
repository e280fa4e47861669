# SPDX-License-Identifier: Apache-2.0
# Declarations that a client sends without waiting are agreed on together, and behave as if they came one by one.
import re
from collections import Counter

import codec
from cluster import Node
from management import Api
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

a, b = (Node(name, options=["--management-port", "0"]) for name in "ab")
b.join(a)
until(lambda: b"node is linked" in a.log() and b"node is linked" in b.log(), "the links")
api = Api(a.http_port())


def new_vhost():
    vhost = unique("v")
    api.put(f"/vhosts/{vhost}")
    return vhost


def send_at_once(node, vhost, methods):
    channel = connect(port=node.port, vhost=vhost).channel()
    channel.c.write(b"".join(codec.method_frame(1, name, **args) for name, args in methods))
    return channel


def queue(name, **args):
    return "queue.declare", {"queue": name, **args}


def exchange(name, kind="direct"):
    return "exchange.declare", {"exchange": name, "type": kind}


def bind(name, source, **args):
    return "queue.bind", {"queue": name, "exchange": source, **args}


def are_answered(channel, methods):
    for name, args in methods:
        answer = channel.wait()
        eq(answer.name, name + "-ok", answer)
        if name == "queue.declare" and args["queue"]:
            eq(answer.queue, args["queue"])


def queues_of(vhost, column="name"):
    return [row[column] for row in api.get(f"/queues/{vhost}?columns={column}")]


@check
def answers_keep_their_order():
    vhost = new_vhost()
    methods = [queue("old"), exchange("x", "fanout")]
    for i in range(100):
        methods += [queue(f"q{i}", durable=i % 2 == 0), bind(f"q{i}", "x"), exchange(f"x{i}")]
        if i % 25 == 0:  # these are answered at once, or depend on the answer before
            methods += [queue("old", passive=True), queue("amq.rabbitmq.reply-to"), queue("", exclusive=True), bind("", "x")]
    are_answered(send_at_once(a, vhost, methods), methods)
    other = connect(port=b.port, vhost=vhost).channel()
    other.publish("x", "", b"hello")
    eq([other.count(name) for name in ("q0", "q99")], [1, 1])


@check
def nothing_happens_behind_an_error():
    good = [exchange("h", "headers"), queue("one"), queue("two")]
    for bad, code in [
        (queue("two", durable=True), 406),
        (queue("tw\no", durable=True), 406),
        (queue("three", arguments={"x-max-length": "many"}), 406),
        (queue("three", passive=True), 404),
        (queue("amq.three"), 403),
        (exchange("h", "topic"), 406),
        (bind("three", "amq.direct"), 404),
        (bind("two", "nowhere"), 404),
        (bind("two", "h", arguments={"x-match": "some"}), 406),
    ]:
        vhost = new_vhost()
        channel = send_at_once(b, vhost, [queue("first"), *good, bad, queue("behind")])
        are_answered(channel, [queue("first"), *good])
        channel.closed(code, re.compile(""), bad[0])
        eq(sorted(queues_of(vhost)), ["first", "one", "two"], bad)


@check
def two_nodes_declare_the_same():
    vhost = new_vhost()
    methods = [queue(f"q{i}", durable=True) for i in range(200)]
    for channel in [send_at_once(node, vhost, methods) for node in (a, b, a, b)]:
        are_answered(channel, methods)
    eq(len(queues_of(vhost)), 200)


@check
def a_client_leaves_meanwhile():
    vhost = new_vhost()
    channel = send_at_once(a, vhost, [queue(f"q{i}", exclusive=True) for i in range(500)])
    channel.wait()
    channel.c.close()
    until(lambda: not api.get(f"/vhosts/{vhost}/connections") and not queues_of(vhost), "the end of its queues")


@check
def the_locator_counts_what_is_proposed():
    vhost = new_vhost()
    for old in api.get("/vhosts"):
        if old["name"] not in ("/", vhost):
            api.delete(f"/vhosts/{old['name']}")
    methods = [queue(f"q{i}", arguments={"x-queue-leader-locator": "balanced"}) for i in range(40)]
    are_answered(send_at_once(a, vhost, methods), methods)
    until(lambda: Counter(queues_of(vhost, "node")) == {a.name: 20, b.name: 20}, "20 queues on each node")


@check
def the_limit_counts_what_is_proposed():
    vhost = new_vhost()
    api.put(f"/vhost-limits/{vhost}/max-queues", {"value": 30})
    methods = [queue(f"q{i}") for i in range(60)]
    are_answered(send_at_once(b, vhost, methods[:10]), methods[:10])
    channel = send_at_once(a, vhost, methods[10:])
    are_answered(channel, methods[10:30])
    channel.closed(406, re.compile("queue limit in vhost"), "queue.declare")
    eq(len(queues_of(vhost)), 30)


@check
def definitions_are_imported():
    """An import once looked for its pieces before the nodes had agreed on them, and made nothing."""
    for node in a, b:
        vhost, names = unique("v"), [f"q{i}" for i in range(400)]
        common = {"vhost": vhost, "durable": True, "auto_delete": False, "arguments": {}}
        binding = {"vhost": vhost, "source": "x", "destination_type": "queue", "routing_key": "", "arguments": {}}
        definitions = {
            "vhosts": [{"name": vhost}],
            "permissions": [{"vhost": vhost, "user": "guest", "configure": ".*", "write": ".*", "read": ".*"}],
            "exchanges": [{"name": "x", "type": "fanout", **common}],
            "queues": [{"name": name, **common} for name in names],
            "bindings": [{"destination": name, **binding} for name in names],
        }
        Api(node.http_port()).post("/definitions", definitions)
        eq(len(Api(node.http_port()).get(f"/exchanges/{vhost}/x/bindings/source")), len(names))
        until(lambda: len(queues_of(vhost)) == len(names), "the queues")


@check
def a_node_that_starts_reads_packed_entries():
    vhost, methods = new_vhost(), [exchange(f"x{i}") for i in range(300)]
    eq(b.halt(), [])
    are_answered(send_at_once(a, vhost, methods), methods)
    b.start()
    eq(len([row for row in Api(b.http_port()).get(f"/exchanges/{vhost}") if row["name"].startswith("x")]), 300)
    eq(b.halt() + a.halt(), [])


main()
