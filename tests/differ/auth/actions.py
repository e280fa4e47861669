# SPDX-License-Identifier: Apache-2.0
"""What clients do. Each action has a connection of its own, and ends with a verdict."""
import contextlib
import json
import socket
import time
from urllib.parse import quote

import amqp10_client
import mqtt_wire
import stomp_client
import stream_client
from wire import Closed, connect

ALLOWED, REFUSED, NO_LOGIN = "allowed", "refused", "no login"
# The clients raise one of these when a broker answers with an error or hangs up. A time-out ends the run.
REFUSALS = AssertionError, Closed, ConnectionError, EOFError
CLIENT_ID = "device-7"
WILL_SECONDS = 2
# TokkiMQ asks for a permission again within 15 seconds.
OUTAGE_SECONDS = 16


class Action:
    """`client` is a context manager that logs in. `work` gets what it yields, and may return a verdict of its own."""

    def __init__(self, name, client, work):
        self.name, self.client, self.work = name, client, work

    def play(self, side, login):
        verdict = NO_LOGIN
        with contextlib.suppress(*REFUSALS), self.client(side, login) as client:
            verdict = REFUSED
            verdict = self.work(client) or ALLOWED
        return verdict


def doing(*calls):
    """A work whose result is no verdict."""

    def work(client):
        for call in calls:
            call(client)

    return work


# ---- logins


@contextlib.contextmanager
def amqp091(side, login):
    if login.password is None:
        tls = side.backends.authority.client(*side.backends.authority.sign("client", f"/CN={login.user}"))
        connection = connect(port=side.ports["TLS"], tls=tls, mechanism="EXTERNAL", response="", vhost=login.vhost)
    else:
        connection = connect(port=side.ports["AMQP"], user=login.user, password=login.secret(), vhost=login.vhost)
    with contextlib.closing(connection):
        yield connection.channel()
        connection.end()


@contextlib.contextmanager
def amqp10(side, login):
    peer = amqp10_client.Peer(side.ports["AMQP"])
    with peer.sock:
        peer.sasl(response=f"\0{login.user}\0{login.secret()}".encode()).open(hostname=f"vhost:{login.vhost}")
        yield amqp10_client.Session(peer)
        peer.close()


@contextlib.contextmanager
def mqtt(side, login, **options):
    client = mqtt_wire.Client(side.ports["MQTT"])
    user = login.user if login.vhost == "/" else f"{login.vhost}:{login.user}"
    with client.socket, client.file:
        yield client.connect(CLIENT_ID, login=(user, login.secret()), **options)
        with contextlib.suppress(OSError):
            client.disconnect()


@contextlib.contextmanager
def stomp(side, login):
    client = stomp_client.Client(stomp_client.dial(side.ports["STOMP"]))
    with client.sock:
        yield client.login(login=login.user, passcode=login.secret(), host=login.vhost)
        client.disconnect()


@contextlib.contextmanager
def stream(side, login):
    client = stream_client.Client(stomp_client.dial(side.ports["STREAM"]))
    with client.sock, client.input:
        yield client.greet().authenticate(login.user, login.secret()).open(login.vhost)


# ---- work


def publish_091(exchange, key):
    return doing(
        lambda ch: ch.rpc("confirm.select"), lambda ch: ch.publish(exchange, key), lambda ch: ch.wait("basic.ack")
    )


def send_10(key):
    def work(session):
        outcome = session.sender(f"/exchanges/amq.topic/{key}").outcome(b"x")
        return REFUSED if outcome.kind == "rejected" else ALLOWED

    return work


def publish_mqtt(topic):
    return lambda client: REFUSED if client.publish(topic) >= 0x80 else ALLOWED


class Request:
    """A request to the HTTP API. It has no login of its own, so 401 is all that a refusal shows."""

    def __init__(self, name, method, path, body=None):
        self.name, self.method, self.path, self.body = f"http {name}", method, path, body

    def play(self, side, login):
        path = self.path.replace("VHOST", quote(login.vhost, safe=""))
        status, _, text = side.api.as_user(login.user, login.secret()).send(self.method, path, self.body)
        if status == 200 and self.path == "/whoami":
            user = json.loads(text)
            return f"{ALLOWED} as {user['name']} {sorted(set(user['tags']))}"
        return ALLOWED if status < 300 else f"status {status}"


class Will:
    """The client loses its connection. `meanwhile` gets the backends, and returns a context in which that happens."""

    def __init__(self, name, topic, meanwhile=lambda backends: contextlib.nullcontext()):
        self.name, self.topic, self.meanwhile = f"mqtt {name}", topic, meanwhile

    def play(self, side, login):
        verdict = NO_LOGIN
        with contextlib.suppress(*REFUSALS), mqtt(side, login, will=(self.topic, "gone", 1, False, {})) as client:
            with self.meanwhile(side.backends):
                with contextlib.suppress(OSError):
                    client.socket.shutdown(socket.SHUT_RDWR)
                deadline = time.monotonic() + WILL_SECONDS
                while not (will := side.watcher.get("wills")) and time.monotonic() < deadline:
                    time.sleep(0.02)
            verdict = ALLOWED if will else REFUSED
        return verdict


class Outage:
    """The client keeps publishing while the HTTP service is down."""

    name = "0-9-1 publishes through an outage"

    def play(self, side, login):
        def work(ch):
            publish_091("amq.topic", "a.b")(ch)
            with side.backends.outage():
                for _ in range(OUTAGE_SECONDS * 10):
                    ch.publish("amq.topic", "a.b")
                    ch.wait("basic.ack")
                    time.sleep(0.1)

        return Action(self.name, amqp091, work).play(side, login)


DECLARE = Action("0-9-1 declares", amqp091, doing(lambda ch: ch.queue("open", exclusive=False, durable=True)))
GET = Action("0-9-1 gets", amqp091, doing(lambda ch: ch.get("open")))
GET_SECRET = Action("0-9-1 gets a secret", amqp091, doing(lambda ch: ch.get("secret")))
PUBLISH = Action("0-9-1 publishes", amqp091, publish_091("amq.topic", "a.b"))
WHOAMI = Request("asks who it is", "GET", "/whoami")
LIST_QUEUES = Request("lists the queues of a vhost", "GET", "/queues/VHOST")
MQTT_PUBLISH = Action("mqtt publishes", mqtt, publish_mqtt("a/b"))
MQTT_SUBSCRIBE = Action("mqtt subscribes", mqtt, doing(lambda client: client.subscribe("a/c/+")))
STOMP_SEND = Action("stomp sends", stomp, lambda client: client.publish("/topic/a.b", b""))
AMQP10_SEND = Action("1.0 sends", amqp10, send_10("a.b"))
STREAM_READ = Action("stream subscribes", stream, lambda client: client.subscribe("open-stream"))
WILL = Will("leaves a will", "a/will")
LOST_WILL = Will("loses the right to its will", "a/will", lambda backends: backends.denying())

WITH_VHOST = [
    "/vhosts/VHOST",
    "/permissions/VHOST/anna",
    "/vhost-limits/VHOST",
    "/policies/VHOST",
    "/definitions/VHOST",
]
AMQP091 = [
    DECLARE,
    GET,
    GET_SECRET,
    PUBLISH,
    Action("0-9-1 publishes to a closed topic", amqp091, publish_091("amq.topic", "closed.b")),
    Action("0-9-1 publishes to the default exchange", amqp091, publish_091("", "nowhere")),
    Action("0-9-1 binds", amqp091, lambda ch: ch.bind("open", "amq.topic", "a.bound")),
]
EACH_PROTOCOL = [PUBLISH, AMQP10_SEND, MQTT_PUBLISH, STOMP_SEND, STREAM_READ, WHOAMI]
EVERYTHING = [
    *AMQP091,
    AMQP10_SEND,
    Action("1.0 sends to a closed topic", amqp10, send_10("closed.b")),
    Action("1.0 receives", amqp10, doing(lambda session: session.receiver("/queues/open").detach())),
    Action("1.0 receives a secret", amqp10, doing(lambda session: session.receiver("/queues/secret").detach())),
    MQTT_PUBLISH,
    Action("mqtt publishes to a closed topic", mqtt, publish_mqtt("closed/b")),
    MQTT_SUBSCRIBE,
    STOMP_SEND,
    Action("stomp subscribes", stomp, doing(lambda client: client.subscribe("/amq/queue/open"))),
    Action("stomp subscribes to a secret", stomp, doing(lambda client: client.subscribe("/amq/queue/secret"))),
    STREAM_READ,
    Action("stream subscribes to a secret", stream, lambda client: client.subscribe("secret-stream")),
    Action("stream publishes", stream, doing(lambda client: client.declare("open-stream"))),
    WHOAMI,
    LIST_QUEUES,
    *(Request(f"reads {path}", "GET", path) for path in WITH_VHOST),
    Request("declares", "PUT", "/queues/VHOST/open", {"durable": True}),
    Request(
        "publishes",
        "POST",
        "/exchanges/VHOST/amq.topic/publish",
        {"properties": {}, "routing_key": "a.b", "payload": "", "payload_encoding": "string"},
    ),
]
