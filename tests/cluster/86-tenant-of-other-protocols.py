# SPDX-License-Identifier: Apache-2.0
# Delays, reasons, last dead letters, max-prefetch and stream offsets work for a tenant, in each protocol.
# The queues are on node a, the clients on b, and the operator is on c.
import amqp10_client
import stomp_client
from amqp10_codec import Typed, message
from broker import free_port
from cluster import Node
from harness import check, eq, main, unique, until
from management import Api
from mqtt_brokers import MqttNode
from replicated import PERSISTENT, bodies, numbers

HOUR_MS = 3_600_000
KINDS = "classic", "quorum"
DELAY = "x-opt-delivery-delay"
stomp_port = free_port()

a, c = (Node(letter, options=["--shards=2"]) for letter in "ac")
b = MqttNode(f"stomp.listeners.tcp.1 = {stomp_port}", "b")
for node in b, c:
    node.join(a)
eq(b.tool("enable", "rabbitmq_stomp", tool="rabbitmq-plugins")[0], 0)
admin, api = Api(c.http_port()), Api(c.http_port(), user="tenant", password="secret")
admin.put("/vhosts/t")
admin.put("/users/tenant", {"password": "secret", "tags": "policymaker"})
admin.put("/permissions/t/tenant", dict.fromkeys(("configure", "write", "read"), "^(?!amq.fanout)"))


def channel(node=b):
    return node.connect(vhost="t", user="tenant", password="secret").channel()


def stomp():
    client = stomp_client.Client(stomp_client.dial(stomp_port))
    client.login(login="tenant", passcode="secret", host="t")
    return client


def amqp10():
    return amqp10_client.session_at(b, "tenant", "secret", hostname="vhost:t")


def mqtt(name=None):
    return b.client(name, login=("t:tenant", "secret"))


def declare(kind, arguments=None, prefix="q"):
    arguments = {"x-queue-type": kind, **(arguments or {})}
    return home.rpc("queue.declare", queue=unique(prefix), durable=True, arguments=arguments).queue


def fill(key, count, exchange=""):
    publisher = channel()
    publisher.rpc("confirm.select")
    for body in numbers(0, count):
        publisher.publish(exchange, key, body, PERSISTENT)
    publisher.confirms(count)


def take(queue, count):
    return [until(lambda: ch.get(queue), "a message") for _ in range(count)]


def holds(queue, unacknowledged, ready):
    def counts():
        row = api.get(f"/queues/t/{queue}")
        return row.get("messages_unacknowledged"), row.get("messages_ready")

    until(lambda: counts() == (unacknowledged, ready), f"the counts of {queue}")


home, ch = channel(a), channel()


@check
def each_protocol_delays_and_the_tenant_delivers_now():
    for kind in KINDS:
        ch.bind(queue := declare(kind), "amq.topic", kind)
        stomp().publish(f"/amq/queue/{queue}", b"stomp", **{DELAY: str(HOUR_MS)})
        mqtt().publish(kind, b"mqtt", user=[(DELAY, str(HOUR_MS))])
        amqp10().sender(f"/queues/{queue}").put(message(b"amqp10", annotations={DELAY: Typed("long", HOUR_MS)}))
        sent = dict(routing_key=kind, payload="http", payload_encoding="string")
        api.post("/exchanges/t/amq.topic/publish", {**sent, "properties": {"headers": {DELAY: HOUR_MS}}}, 200)
        ch.publish("", queue, b"amqp", {"headers": {DELAY: HOUR_MS}})
        path = f"/queues/t/{queue}/delayed"
        until(lambda: len(api.get(path)["messages"]) == 5, "the delayed messages")
        api.post(path, {"action": "deliver-now"})
        holds(queue, 0, 5)
        api.post(f"/queues/t/{queue}/jobs", {"action": "move", "destination": {"queue": (target := declare(kind))}})
        receiver = amqp10().receiver(f"/queues/{target}")
        got = amqp10_client.bodies([receiver.get() for _ in range(5)])
        eq(sorted(got), [b"amqp", b"amqp10", b"http", b"mqtt", b"stomp"])


@check
def a_reason_of_stomp_is_in_a_last_dead_letter():
    for kind in KINDS:
        failed, client = declare(kind), stomp()
        rules = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed, "x-dead-letter-on-delete": True}
        fill(queue := declare(kind, rules), 1)
        client.subscribe(f"/amq/queue/{queue}", ack="client-individual")
        client.call("NACK", id=client.message()["ack"], set_x_reason="no stock")
        eq(client.message()["x-reason"], "no stock")
        amqp10().request("DELETE", f"/queues/{queue}")
        headers = take(failed, 1)[0].props["headers"]
        eq([headers["x-reason"], headers["x-last-death-reason"]], ["no stock", "queue_deleted"])


@check
def last_dead_letters_need_the_permission_for_their_exchange():
    rules = {"x-dead-letter-exchange": "amq.fanout", "x-dead-letter-on-delete": True}
    api.put("/queues/t/forbidden", {"durable": True, "arguments": rules}, 401)


@check
def an_operator_caps_each_protocol_and_subscriptions_leave_dead_letters():
    failed, pattern = declare("quorum"), "^(capped|mqtt-subscription|stomp-subscription)"
    rules = {"dead-letter-exchange": "amq.direct", "dead-letter-routing-key": failed, "dead-letter-on-delete": True}
    ch.bind(failed, "amq.direct", failed)
    api.put("/policies/t/own", {"pattern": pattern, "definition": {**rules, "max-prefetch": 4}})
    admin.put("/operator-policies/t/cap", {"pattern": pattern, "definition": {"max-prefetch": 2}})
    clients = [stomp(), amqp10(), mqtt("capped")]
    for kind in KINDS:
        queues = [declare(kind, prefix="capped") for _ in range(2)]
        clients[0].subscribe(f"/amq/queue/{queues[0]}", kind, ack="client")
        clients[1].receiver(f"/queues/{queues[1]}")
        for queue in queues:
            fill(queue, 5)
            holds(queue, 2, 3)
    clients[0].subscribe("/topic/news", ack="client")
    clients[2].subscribe("news")
    fill("news", 5, "amq.topic")
    holds("mqtt-subscription-cappedqos1", 2, 3)
    clients[0].sock.close()
    clients[2].drop()
    eq(sorted(bodies(take(failed, 10))), sorted(2 * numbers(0, 5)))


@check
def a_tenant_that_may_only_read_goes_on_in_a_stream():
    fill(stream := declare("stream"), 3)
    admin.put("/permissions/t/tenant", {"configure": "", "write": "", "read": ".*"})
    for first, node in enumerate((b, c, a)):
        reader = channel(node)
        reader.rpc("basic.qos", prefetch_count=9)
        reader.consume(stream, "own", arguments={"x-stream-automatic-offset-tracking": True})
        eq(bodies(reader.deliveries(3 - first)), numbers(first, 3))
        reader.ack(1)
        reader.close()
        until(lambda: api.get(f"/stream/t/{stream}/tracking")["offsets"].get("own") == first, "the offset")


@check
def the_nodes_stop():
    eq([node.stop() for node in (a, b, c)], [[], [], []])


main()
