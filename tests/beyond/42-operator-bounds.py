# SPDX-License-Identifier: Apache-2.0
# An operator policy bounds every extension that keeps messages, whatever a tenant's arguments and policies ask for.
import atexit
import time

from configured import Configured
from harness import check, eq, main, until
from tenants import KIB, MIB, Tenant, fill, offer

broker = Configured()
atexit.register(broker.remove)


def tenant_under(bounds, wishes):
    tenant = Tenant(broker, None)
    tenant.operator_policy(bounds)
    tenant.api.put(f"/policies/{tenant.name}/wishes", {"pattern": "^q|^x", "definition": wishes})
    return tenant


def history_of(tenant, queue):
    return tenant.api.get(f"/queues/{tenant.name}/{queue}").get("messages_history", 0)


@check
def history():
    tenant = Tenant(broker, None)
    tenant.operator_policy({"history": "100kB"})
    tenant.api.put(f"/policies/{tenant.name}/wishes", {"pattern": "^wish", "definition": {"history": "1GB"}})
    channel, plain = tenant.channel(), tenant.queue()
    queues = [tenant.queue({"x-history": "7d"}), channel.queue("wish", exclusive=False, durable=True)]
    for queue in *queues, plain:
        for _ in range(100):
            offer(channel, "", queue, bytes(4 * KIB))
        channel.drain(queue)
    until(lambda: all(0 < history_of(tenant, queue) <= 25 for queue in queues), "short histories")
    eq(history_of(tenant, plain), 0)
    tenant.operator_policy({"history": 0})
    until(lambda: all(history_of(tenant, queue) == 0 for queue in queues), "no history")


@check
def the_bound_of_histories_leaves_streams_their_limits():
    tenant = Tenant(broker, None)
    tenant.operator_policy({"history": "1h", "max-length-bytes": 20000})
    stream = tenant.queue({"x-queue-type": "stream"})
    eq(tenant.api.get(f"/queues/{tenant.name}/{stream}")["effective_policy_definition"].get("max-length-bytes"), 20000)


@check
def undo():
    tenant = tenant_under({"undo-window": 0}, {"undo-window": 3_600_000})
    channel, (purged, deleted) = tenant.channel(), (tenant.queue() for _ in range(2))
    eq([offer(channel, "", queue, b"gone") for queue in (purged, deleted)], ["ack"] * 2)
    channel.rpc("queue.purge", queue=purged)
    channel.rpc("queue.delete", queue=deleted)
    eq(tenant.api.get(f"/deleted-queues/{tenant.name}"), [])


@check
def delayed_exchange():
    tenant = tenant_under({"max-delayed-bytes": 100 * KIB}, {"max-delayed-bytes": 100 * MIB})
    exchange = tenant.exchange("x-delayed-message", {"x-delayed-type": "fanout"})

    def room():
        return fill(tenant.channel(), exchange, "", headers={"x-delay": 3_600_000}, end="nack")

    eq(room(), 3)
    tenant.operator_policy({"max-delayed-bytes": 200 * KIB}, "exchanges")
    eq(room(), 3)
    broker.kill()
    broker.start()
    eq(room(), 0)


@check
def due_messages_that_no_queue_takes():
    tenant = tenant_under({"max-delayed-bytes": 100 * KIB}, {"max-delayed-bytes": 100 * MIB})
    exchange, channel = tenant.exchange("x-delayed-message", {"x-delayed-type": "fanout"}), tenant.channel()
    channel.bind(tenant.queue({"x-max-length": 0, "x-overflow": "reject-publish"}), exchange)
    answers = []
    for _ in range(5):
        answers.append(offer(channel, exchange, "", bytes(32 * KIB), {"x-delay": 1}))
        time.sleep(0.05)  # The message becomes due, and nothing shows that.
    eq(answers, ["ack"] * 3 + ["nack"] * 2)


@check
def delivery_times():
    tenant = tenant_under({"max-delayed-bytes": 100 * KIB}, {"max-delayed-bytes": 100 * MIB})
    later = {"x-opt-delivery-time": int(time.time() + 3600) * 1000}
    for arguments in {}, {"x-queue-type": "quorum"}, {"x-max-priority": 3}:
        channel, queue = tenant.channel(), tenant.queue(arguments)
        eq(fill(channel, "", queue, headers=later, end="nack"), 3)
        eq(offer(channel, "", queue, bytes(32 * KIB)), "ack")


@check
def recent_history():
    tenant = tenant_under({"recent-history-length": 2}, {"recent-history-length": 1000})
    channel, queue = tenant.channel(), tenant.queue()
    exchange = tenant.exchange("x-recent-history", {"x-recent-history-length": 1000})
    for body in "abcd":
        offer(channel, exchange, "", body)
    channel.bind(queue, exchange)
    eq(channel.drain(queue), ["c", "d"])


@check
def deduplication_keys():
    tenant = tenant_under({"cache-size": 2}, {"cache-size": 1000})
    channel, queue = tenant.channel(), tenant.queue()
    channel.bind(queue, exchange := tenant.exchange("x-message-deduplication", {"x-cache-size": 1000}))
    for key in "abcca":
        offer(channel, exchange, "", key, {"x-deduplication-header": key})
    eq(channel.drain(queue), list("abca"))


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
