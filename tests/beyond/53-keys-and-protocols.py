# SPDX-License-Identifier: Apache-2.0
# Clients of AMQP 1.0 and STOMP publish once by their own ids, and stay connected while their queue is converted.
import atexit
import uuid

from amqp10_client import bodies, name_of, session_at
from amqp10_codec import Typed, message
from broker import free_port
from configured import Configured
from harness import check, eq, main, unique
from management import Api
from stomp_client import Client, dial
from tenants import Tenant, offer

STOMP_PORT = free_port()
broker = Configured(f"stomp.listeners.tcp.1 = {STOMP_PORT}\n", plugins="[rabbitmq_management,rabbitmq_stomp].")
atexit.register(broker.remove)
api = Api(broker.http_port())
ONCE = {"x-deduplication-window": 3_600_000}


def declare():
    name = unique("q")
    api.put(f"/queues/%2F/{name}", {"durable": True, "arguments": ONCE})
    return name


def convert(queue, kind):
    order = {"arguments": {"x-queue-type": kind}, "force": True, "wait": 5}
    while api.post(f"/queues/%2F/{queue}/alter", order, 200)["result"] in ("storing", "replicating"):
        pass


@check
def each_type_of_id_in_amqp10():
    session, address = session_at(broker), f"/queues/{declare()}"
    sender, receiver = session.sender(address), session.receiver(address)
    ids = ["text", "long" * 100, Typed("ulong", 7), uuid.UUID(int=7), b"\xff\x00"]
    messages = [message(b"%d" % i, properties={"id": one}) for i, one in enumerate(ids)]
    sender.put(*messages)
    eq(bodies([receiver.get() for _ in ids]), [b"0", b"1", b"2", b"3", b"4"])
    for kind in "quorum", "classic":
        convert(name_of(address), kind)
        sender.put(*messages, kind.encode())
        eq(bodies([receiver.get()]), [kind.encode()])


@check
def the_id_of_stomp():
    queue, publisher, consumer = declare(), Client(dial(STOMP_PORT)), Client(dial(STOMP_PORT))
    publisher.login()
    consumer.login()
    consumer.subscribe(f"/amq/queue/{queue}")
    for count, kind in enumerate(("classic", "quorum", "classic")):
        convert(queue, kind)
        for number in range(count + 1):
            publisher.publish(f"/amq/queue/{queue}", b"%d" % number, **{"amqp-message-id": str(number)})
        eq(consumer.message().body, b"%d" % count)


@check
def a_tenant_cannot_alter_its_way_past_the_operator():
    tenant = Tenant(broker)
    queue, channel = tenant.queue({"x-overflow": "reject-publish"}), tenant.channel()
    path = f"/queues/{tenant.name}/{queue}/alter"
    tenant.operator_policy({"max-length": 1})
    api.put("/users/tenant", {"password": "secret", "tags": "management"})
    api.put(f"/permissions/{tenant.name}/tenant", dict.fromkeys(("configure", "write", "read"), ".*"))
    own = api.as_user("tenant", "secret")
    own.post(path, {"arguments": {"x-max-length": 9, **ONCE}, "force": True}, 200)
    eq([offer(channel, "", queue, "", {"x-deduplication-header": one}) for one in "aab"], ["ack", "ack", "nack"])
    api.put(f"/permissions/{tenant.name}/tenant", {"configure": "", "write": ".*", "read": ".*"})
    own.post(path, {"end_rollout": True}, 401)


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
