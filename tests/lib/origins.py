# SPDX-License-Identifier: Apache-2.0
"""Every way in which a message can reach an exchange, for the matrix of publish_matrix.py.

An origin is a function of a Cell, an exchange and messages. It prepares what it needs, and returns a function that
sends the messages and waits as long as this origin can. That one raises Refused if the origin hears of a refusal."""
import collections
import contextlib
import time

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
import three_nodes
from amqp10_codec import Typed, message
from harness import until
from wire import Closed

Message = collections.namedtuple("Message", "key body headers expiration", defaults=({}, None))
Origin = collections.namedtuple("Origin", "name prepare traits")
ORIGINS = []

# What an origin can say, and which rules hold for it. docs/publishing.md has the same as a table.
TRAITS = {
    "routed": "its messages go through an exchange",
    "ordered": "it sends several messages in their order",
    "default": "it can name the default exchange",
    "replies": "it reaches a direct reply-to address",
    "cc": "the keys in CC count",
    "bcc": "the keys in BCC count",
    "delay": "x-delay is still positive when the message reaches the exchange",
    "times": "no queue has the message before, so expiration and x-opt-delivery-time hold at the target",
    "memory": "no other exchange with a memory comes first",
    "drops": "it lets go of a message that no queue wants",
    "once": "it does not try a refused message again",
    "nacked": "it hears that a full queue has refused a message",
    "rights": "the topic permissions of its user hold at the exchange",
    "new": "interceptors stamp the message on this step",
    "keyed": "a last-value key acts on its messages",
    "repeats": "it is no move, so a deduplication window acts on its messages",
    "traced": "the firehose shows the queues that get the message",
    "waits": "a pause or a quota makes it wait",
    "refused": "a pause or a quota refuses it",
    "passes": "a pause or a quota does not concern it",
    "blocked": "an alarm makes it wait",
    "turned away": "an alarm refuses it",
    "local": "it is on the node of the queues",
}
USUAL = {"routed", "ordered", "delay", "memory", "drops", "once", "local"}
PUBLISHER = USUAL | {"times", "new", "keyed", "repeats", "traced", "waits", "blocked"}
CLIENT = PUBLISHER | {"default", "replies", "rights", "nacked"}
AMQP = CLIENT | {"cc", "bcc"}
THROUGH_EXCHANGE = PUBLISHER | {"cc", "bcc", "nacked"}
LINK = (USUAL | {"cc", "new", "traced", "blocked"}) - {"once"}
JOB = (USUAL | {"default", "rights", "nacked", "passes", "blocked"}) - {"drops"}


class Refused(Exception):
    pass


def origin(traits):
    assert traits <= set(TRAITS), traits - set(TRAITS)

    def add(prepare):
        ORIGINS.append(Origin(prepare.__name__, prepare, traits))
        return prepare

    return add


def properties(one):
    return {"delivery_mode": 2, "headers": one.headers} | ({"expiration": one.expiration} if one.expiration else {})


def as_text(headers):
    return {name: str(value) for name, value in headers.items()}


# ---- AMQP 0-9-1


def publisher(cell, exchange, messages, begin, end, **where):
    """All messages go in one channel, so those behind the first take the fast path if they may."""
    channel = cell.connect(**where).channel()
    if begin:
        channel.rpc(begin)

    def send():
        try:
            for one in messages:
                channel.publish(exchange, one.key, one.body, properties(one))
            end(channel)
        except Closed as error:
            raise Refused(error) from None

    return send


def await_confirms(count):
    def wait(channel):
        answered = set()
        while len(answered) < count:
            got = channel.wait("basic.ack", "basic.nack")
            if got.name == "basic.nack":
                raise Refused(got)
            answered |= set(range(1 if got.multiple else got.delivery_tag, got.delivery_tag + 1))

    return wait


@origin(AMQP - {"nacked"})
def plain(cell, exchange, messages):
    return publisher(cell, exchange, messages, None, lambda channel: channel.rpc("basic.qos"))


@origin(AMQP)
def confirmed(cell, exchange, messages, **where):
    return publisher(cell, exchange, messages, "confirm.select", await_confirms(len(messages)), **where)


@origin(AMQP)
def transaction(cell, exchange, messages):
    return publisher(cell, exchange, messages, "tx.select", lambda channel: channel.rpc("tx.commit"))


# ---- other protocols


# An alarm takes its credit, but admits what was sent with that credit.
@origin((CLIENT | {"cc"}) - {"blocked"})
def amqp10(cell, exchange, messages):
    peer = cell.closing(amqp10_client.Peer(cell.site.port), lambda peer: peer.sock.close())
    sender = amqp10_client.Session(peer.sasl().open()).sender(None)

    def encode(one):
        values = {name: Typed("long", v) if isinstance(v, int) else v for name, v in one.headers.items()}
        annotations = {"x-cc" if name == "CC" else name: v for name, v in values.items() if name != "kind"}
        header = {"durable": True} | ({"ttl": int(one.expiration)} if one.expiration else {})
        to = f"/exchanges/{exchange}/{one.key}" if exchange else f"/queues/{one.key}"
        own = {"application": {"kind": values["kind"]}} if "kind" in values else {}
        return message(one.body.encode(), header=header, annotations=annotations, properties={"to": to}, **own)

    def send():
        for one in messages:
            if (outcome := sender.outcome(encode(one))).kind == "rejected":
                raise Refused(outcome)

    return send


@origin(CLIENT)
def stomp(cell, exchange, messages):
    client = cell.closing(stomp_client.Client(stomp_client.dial(cell.site.stomp_port)), lambda c: c.sock.close())
    client.login()

    def send():
        for one in messages:
            to = f"/exchange/{exchange}/{one.key}" if exchange else f"/amq/queue/{one.key}"
            own = dict(destination=to, persistent="true", expiration=one.expiration, receipt="r")
            client.send("SEND", one.body.encode(), **own, **as_text(one.headers))
            if (got := client.read()).command == "ERROR":
                raise Refused(got, got.body)

    return send


def mqtt_client(cell):
    return cell.closing(mqtt_wire.Client(cell.site.mqtt_port), mqtt_wire.Client.drop)


def mqtt_properties(one):
    expiry = {"expiry": -(-int(one.expiration) // 1000)} if one.expiration else {}
    return {"user": list(as_text(one.headers).items()), **expiry}


def bind_topics(cell, source, exchange):
    cell.ch.rpc("exchange.bind", destination=exchange, source=source, routing_key=f"{cell.name}.#")


@origin(PUBLISHER | {"nacked"})
def mqtt(cell, exchange, messages):
    bind_topics(cell, "amq.topic", exchange)
    client = mqtt_client(cell).connect(login=("guest", "guest"))

    def send():
        for one in messages:
            if (reason := client.publish(one.key.replace(".", "/"), one.body, **mqtt_properties(one))) >= 0x80:
                raise Refused(reason)

    return send


@origin((USUAL | {"times", "new", "keyed", "repeats", "traced", "passes", "blocked"}) - {"ordered"})
def will(cell, exchange, messages):
    bind_topics(cell, "amq.topic", exchange)
    wills = [(one.key.replace(".", "/"), one.body, 1, False, mqtt_properties(one)) for one in messages]
    clients = [mqtt_client(cell).connect(login=("guest", "guest"), will=one) for one in wills]
    return lambda: [client.drop() for client in clients]


@origin({"ordered", "blocked", "local"})
def stream_protocol(cell, _, messages):
    client = stream_client.Client(stomp_client.dial(cell.site.stream_port))
    cell.closing(client, lambda c: (c.input.close(), c.sock.close())).greet().authenticate().open()
    client.declare(messages[0].key)
    return lambda: [client.publish([one.body.encode()]) for one in messages]


@origin((AMQP - {"waits", "blocked"}) | {"refused", "turned away"})
def http(cell, exchange, messages, api=None):
    def send():
        for one in messages:
            body = dict(routing_key=one.key, payload=one.body, payload_encoding="string", properties=properties(one))
            path = f"/exchanges/%2F/{exchange or 'amq.default'}/publish"
            status, _, text = (api or cell.api).send("POST", path, body)
            if status != 200:
                raise Refused(status, text)

    return send


# ---- other exchanges


@origin(THROUGH_EXCHANGE)
def alternate_exchange(cell, exchange, messages):
    return confirmed(cell, cell.exchange("entry", "direct", {"alternate-exchange": exchange}), messages)


def bound_entry(cell, exchange, kind, arguments=None):
    entry = cell.exchange("entry", kind, arguments)
    cell.ch.rpc("exchange.bind", destination=exchange, source=entry)
    return entry


@origin(THROUGH_EXCHANGE)
def exchange_binding(cell, exchange, messages):
    return confirmed(cell, bound_entry(cell, exchange, "fanout"), messages)


@origin((THROUGH_EXCHANGE - {"memory", "traced", "waits"}) | {"passes"})
def recent_history(cell, exchange, messages):
    return confirmed(cell, bound_entry(cell, exchange, "x-recent-history"), messages)


@origin((THROUGH_EXCHANGE - {"delay", "nacked", "traced", "waits"}) | {"passes"})
def end_of_a_delay(cell, exchange, messages):
    entry = bound_entry(cell, exchange, "x-delayed-message", {"x-delayed-type": "fanout"})
    return confirmed(cell, entry, [one._replace(headers={**one.headers, "x-delay": 1}) for one in messages])


# ---- messages that are in a queue first


def stored(cell, messages, arguments=None):
    """A queue that has the messages, with their own keys."""
    queue, entry = cell.queue("source", arguments), cell.exchange("entry", "fanout")
    cell.ch.bind(queue, entry)
    confirmed(cell, entry, messages)()
    return queue


@origin(USUAL | {"default", "replies", "cc", "passes"})
def dead_letter(cell, exchange, messages):
    queue = stored(cell, messages, {"x-dead-letter-exchange": exchange})
    channel = cell.connect().channel()
    tags = [channel.get(queue, no_ack=False).delivery_tag for _ in messages]
    return lambda: channel.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=False)


def shovel(cell, exchange, messages, uri):
    value = {"src-uri": "amqp://", "src-queue": stored(cell, messages), "dest-uri": uri, "dest-exchange": exchange}
    path = f"/parameters/shovel/%2F/{cell.name}"

    def has_ended():
        rows = [row for row in cell.api.get("/shovels") if row["name"] == cell.name]
        if rows and "ACCESS_REFUSED" in rows[0].get("reason", ""):
            cell.api.delete(path)
            raise Refused(rows[0]["reason"])
        return cell.api.send("GET", path)[0] == 404

    def send():
        cell.api.put(path, {"value": value | {"src-delete-after": len(messages)}})
        until(has_ended, "the end of the shovel")

    return send


@origin(LINK | {"default", "replies"})
def local_shovel(cell, exchange, messages):
    return shovel(cell, exchange, messages, "amqp://")


@origin(LINK | {"default", "replies", "rights", "waits", "keyed"})
def remote_shovel(cell, exchange, messages):
    return shovel(cell, exchange, messages, f"amqp://guest:guest@127.0.0.1:{cell.site.port}")


@origin(LINK | {"keyed", "repeats"})
def federation(cell, exchange, messages):
    def is_bound():
        bindings = cell.api.get("/exchanges/upstream/federated/bindings/source")
        return any(one["routing_key"] == f"{cell.name}.#" for one in bindings)

    bind_topics(cell, "federated", exchange)
    until(is_bound, "the binding upstream")
    cell.exchange("barrier", "direct")  # This is answered when all nodes have it, and so the binding too.
    return confirmed(cell, "federated", messages, vhost="upstream")


def job(cell, path, exchange, count, **order):
    def send():
        number = cell.api.post(path, {"destination": {"exchange": exchange}, **order})["id"]
        ended = until(lambda: (row := cell.api.get(f"/jobs/{number}"))["state"] != "running" and row, "the job's end")
        # A job that waits for an alarm to end lets its queue's leader move, and must then be started again.
        if three_nodes.move_interval() and ended["messages_done"] == 0 and "leader" in ended["reason"]:
            send()
        elif ended["messages_done"] != count:
            raise Refused(ended)

    return send


@origin(JOB)
def move(cell, exchange, messages):
    return job(cell, f"/queues/%2F/{stored(cell, messages)}/jobs", exchange, len(messages), action="move")


# A memory alarm may end the time for an undo.
@origin(JOB - {"blocked"})
def undo(cell, exchange, messages):
    cell.ch.rpc("queue.purge", queue=(queue := stored(cell, messages)))
    return job(cell, f"/deleted-queues/%2F/{queue}", exchange, len(messages))


@origin(JOB)
def rewind(cell, exchange, messages):
    cell.ch.drain(queue := stored(cell, messages, {"x-history": "1h"}))
    return job(cell, f"/queues/%2F/{queue}/rewind", exchange, len(messages), **{"from": 0, "to": int(time.time()) + 60})


@contextlib.contextmanager
def refusal(is_expected, text=""):
    """The block raises Refused with this text if that is expected, and else nothing."""
    try:
        yield
    except Refused as error:
        assert is_expected and text in str(error), f"refused: {error}"
    else:
        assert not is_expected, "it was not refused"
