# SPDX-License-Identifier: Apache-2.0
# Every answer has RabbitMQ's members, with their types: shapes.txt.
# Record it anew: RECORD_SHAPES=1 tests/run --target rabbitmq3 --suite management shapes
import os
import time
from urllib.parse import quote

from harness import *
from management import Api
from shapes import Shapes

FILE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "shapes.txt")
PATHS = """
/overview /nodes /nodes/NODE /nodes/NODE?memory=true&binary=true /nodes/NODE/memory /nodes/NODE/memory/relative
/connections /connections/CONNECTION /connections/username/guest /vhosts/VHOST/connections
/channels /channels/CHANNEL /connections/CONNECTION/channels /vhosts/VHOST/channels /consumers /consumers/VHOST
/queues /queues/VHOST /queues/VHOST/busy /queues/VHOST/single /queues/VHOST/mine
/queues/VHOST/busy?lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5 /queues/VHOST?page=1&page_size=2
/queues/VHOST/busy/bindings /exchanges /exchanges/VHOST /exchanges/VHOST/topics /exchanges/VHOST/topics/bindings/source
/bindings /bindings/VHOST /bindings/VHOST/e/topics/q/busy /vhosts /vhosts/VHOST /vhosts/VHOST/permissions
/users /users/USER /users/USER/permissions /users/without-permissions /whoami /permissions /permissions/VHOST/guest
/topic-permissions /topic-permissions/VHOST/guest /policies /policies/VHOST /policies/VHOST/short /operator-policies
/parameters /global-parameters /global-parameters/shapes /vhost-limits /vhost-limits/VHOST /user-limits /user-limits/USER
/definitions /definitions/VHOST /cluster-name /feature-flags /auth /auth/attempts/NODE /aliveness-test/VHOST
/health/checks/alarms /health/checks/local-alarms /health/checks/virtual-hosts /health/checks/port-listener/PORT
/health/checks/protocol-listener/amqp091 /health/checks/node-is-quorum-critical /health/checks/certificate-expiration/1/weeks
/healthchecks/node
""".split()

api = Api()
vhost, user = unique("v"), unique("u")


def declare():
    everything = {"configure": ".*", "write": ".*", "read": ".*"}
    api.put(f"/vhosts/{vhost}")
    api.put(f"/users/{user}", {"password": "p", "tags": "management"})
    api.put(f"/permissions/{vhost}/guest", everything)
    api.put(f"/topic-permissions/{vhost}/guest", {"exchange": "topics", "write": ".*", "read": ".*"})
    api.put(f"/policies/{vhost}/short", {"pattern": "^busy$", "definition": {"max-length": 100}, "apply-to": "queues"})
    api.put(f"/operator-policies/{vhost}/all", {"pattern": "^none$", "definition": {"max-length": 100}})
    api.put(f"/parameters/vhost-limits/{vhost}/limits", {"value": {"max-queues": 100}})
    api.put(f"/user-limits/{user}/max-channels", {"value": 100})
    api.put("/global-parameters/shapes", {"value": "x"})


def work():
    """One connection with all that listings show: acks, confirms, an empty get, an exclusive queue."""
    ch = connect(vhost=vhost).channel()
    ch.rpc("queue.declare", queue="busy", durable=True)
    ch.rpc("queue.declare", queue="single", arguments={"x-single-active-consumer": True})
    ch.queue("mine")
    ch.exchange("topics", "topic")
    ch.bind("busy", "topics", "a.#")
    ch.rpc("confirm.select")
    for _ in range(5):
        ch.publish("topics", "a.b", b"x" * 10)
    ch.confirms(5)
    ch.rpc("basic.qos", prefetch_count=3)
    ch.consume("busy", "tag")
    ch.consume("single", "one")
    ch.ack(ch.deliveries(3)[-1].delivery_tag, multiple=True)
    ch.deliveries(2)
    ch.get("mine")
    return ch


def ours(answer):
    """Without what others have declared or set."""
    if isinstance(answer, list) and answer and isinstance(answer[0], dict):
        return [row for row in answer if row.get("vhost", vhost) == vhost and row.get("user", user) in (user, "guest")]
    return answer


def ask(path):
    for name, value in values.items():
        path = path.replace(name, quote(value, safe=""))
    return ours(api.get(path))


def missing(shapes):
    return [line for path in shapes.of for line in shapes.complaints(path, ask(path))]


@check
def members():
    shapes = Shapes(FILE)
    if os.environ.get("RECORD_SHAPES"):
        time.sleep(15)  # until RabbitMQ has statistics of everything
        shapes.write(FILE, {path: ask(path) for path in PATHS})
        skip("has recorded the answers, and compared none")
    eq(sorted(shapes.of), sorted(PATHS))
    deadline = time.monotonic() + max(PATIENCE, 15)
    while (lines := missing(shapes)) and time.monotonic() < deadline:  # statistics come every 5 s
        time.sleep(0.5)
    assert not lines, "\n" + "\n".join(lines)


@check
def clean_up():
    channel.c.end()
    api.delete(f"/vhosts/{vhost}")
    api.delete(f"/users/{user}")
    api.delete("/global-parameters/shapes")


declare()
channel = work()
chan = until(lambda: [row for row in api.get(f"/vhosts/{vhost}/channels") if row.get("connection_details")], "the channel is listed")[0]
values = {
    "NODE": api.get("/overview")["node"],
    "CONNECTION": chan["connection_details"]["name"],
    "CHANNEL": chan["name"],
    "VHOST": vhost,
    "USER": user,
    "PORT": str(PORT),
}
main()
