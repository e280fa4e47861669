# SPDX-License-Identifier: Apache-2.0
# x-last-value-key, x-deduplication-window and x-lvc with limits, policies, dead letters, jobs and backups.
import atexit
import json

from backups import back_up, ctl
from configured import Configured
from harness import check, eq, main, until
from tenants import PERSISTENT, Tenant, offer

broker = Configured()
atexit.register(broker.remove)
LAST = {"x-last-value-key": "k"}
ONCE = {"x-deduplication-window": 3_600_000}


class Queue:
    """A queue in a vhost of its own."""

    def __init__(self, arguments=None, max_bytes=None):
        self.tenant = Tenant(broker, max_bytes)
        self.ch, self.name = self.tenant.channel(), self.tenant.queue(arguments)

    def put(self, body, once=None, **headers):
        return offer(self.ch, "", self.name, body, headers | {"x-deduplication-header": once})

    def drain(self):
        return self.ch.drain(self.name)

    def set_policy(self, definition):
        self.tenant.api.put(f"/policies/{self.tenant.name}/p", {"pattern": "", "definition": definition})


@check
def wrong_arguments_are_refused():
    tenant = Tenant(broker, None)
    wrong = [{"x-deduplication-window": value} for value in (0, -1, "1h", 2**62)] + [{"x-last-value-key": 1}]
    for arguments in wrong + [one | {"x-queue-type": "stream"} for one in (LAST, ONCE)]:
        status, _, text = tenant.api.send("PUT", f"/queues/{tenant.name}/q", {"durable": True, "arguments": arguments})
        assert status == 400 and next(iter(arguments)).encode() in text, (arguments, text)


@check
def a_shovel_that_moves_messages_back_makes_no_duplicates_of_them():
    queue = Queue(ONCE)
    tenant, parked = queue.tenant, queue.tenant.queue(None)
    queue.put("kept", 1)
    for source, target in (queue.name, parked), (parked, queue.name):
        uri = f"amqp:///{tenant.name}"
        shovel = {"src-uri": uri, "src-queue": source, "dest-uri": uri, "dest-queue": target, "src-delete-after": 1}
        ctl(broker.data, "set_parameter", "-p", tenant.name, "shovel", source, json.dumps(shovel))
        until(lambda: queue.ch.count(target) == 1, "the moved message")
        until(lambda: source not in ctl(broker.data, "list_parameters", "-p", tenant.name), "the end of the shovel")


@check
def lasting_and_remote_shovels_make_no_duplicates():
    for kind in "local", "amqp091", "amqp10":
        queue = Queue(ONCE)
        vhost, parked = queue.tenant.name, queue.tenant.queue(None)
        queue.tenant.api.put(f"/permissions/{vhost}/guest", dict.fromkeys(("configure", "write", "read"), ".*"))
        for name in queue.name, parked, parked, parked:
            offer(queue.ch, "", name, "same", {"x-deduplication-header": "id"})
        host = "" if kind == "local" else f"guest:guest@127.0.0.1:{broker.port}"
        shovel = {"src-uri": f"amqp:///{vhost}", "src-queue": parked, "dest-uri": f"amqp://{host}/{vhost}"}
        if kind == "amqp10":
            shovel |= {"dest-protocol": kind, "dest-address": f"/queues/{queue.name}"}
        else:
            shovel |= {"dest-queue": queue.name}
        ctl(broker.data, "set_parameter", "-p", vhost, "shovel", "back", json.dumps(shovel))
        until(lambda: queue.ch.count(queue.name) == 4, f"the messages of the {kind} shovel")
        ctl(broker.data, "clear_parameter", "-p", vhost, "shovel", "back")


@check
def a_replaced_value_is_not_requeued():
    for kind in "classic", "quorum":
        queue = Queue(LAST | {"x-queue-type": kind})
        queue.put("old", k=1)
        held = queue.ch.get(queue.name, no_ack=False)
        queue.put("new", k=1)
        queue.ch.send("basic.nack", delivery_tag=held.delivery_tag, requeue=True)
        eq(queue.drain(), ["new"])


@check
def the_dead_letters_of_a_deleted_queue_replace_nothing():
    target = Queue(LAST)
    to_target = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target.name}
    source = target.tenant.queue(to_target | {"x-dead-letter-on-delete": True})
    for body in "old", "new":
        offer(target.ch, "", source, body, {"k": 1})
    target.ch.rpc("queue.delete", queue=source)
    until(lambda: target.ch.count(target.name) == 2, "both dead letters")


@check
def a_refused_message_replaces_nothing_and_may_come_again():
    queue = Queue(LAST | ONCE | {"x-max-length-bytes": 8, "x-overflow": "reject-publish"})
    queue.put("other", k=2)
    eq([queue.put("old", 1, k=1), queue.put("longer", 2, k=1), queue.put("old", 1, k=1)], ["ack", "nack", "ack"])
    eq(queue.drain(), ["other", "old"])
    queue.put("longer", 2, k=1)
    eq(queue.drain(), ["longer"])


@check
def keys_count_across_priorities_and_only_when_committed():
    queue = Queue(LAST | ONCE | {"x-max-priority": 3})
    ch = queue.tenant.channel("tx.select")
    steps = [("a", 3, "commit"), ("b", 2, "rollback"), ("b", 1, "commit"), ("a", 0, "commit"), ("c", 0, "rollback")]
    for name, priority, end in steps:
        ch.publish("", queue.name, name, {"message_id": name, "priority": priority, "headers": {"k": 1}})
        ch.rpc(f"tx.{end}")
    eq(queue.drain(), ["b"])


@check
def a_transient_message_does_not_stand_in_for_a_persistent_one():
    queue = Queue(ONCE)
    for number, mode in enumerate((1, 1, 2, 2, 1)):
        queue.ch.publish("", queue.name, str(number), {"message_id": "same", "delivery_mode": mode})
    queue.ch.confirms(5)
    eq(queue.drain(), ["0", "2"])


@check
def policies_change_a_live_queue():
    queue = Queue()
    queue.set_policy({"deduplication-window": 3_600_000, "last-value-key": "k"})
    for body, once in ("replaced", 1), ("last", 2), ("duplicate", 1):
        queue.put(body, once, k=1)
    queue.set_policy({"deduplication-window": 1, "last-value-key": "other"})
    queue.put("by another header", other=1)
    eq(queue.drain(), ["last", "by another header"])
    until(lambda: queue.put("again", 1) and queue.drain(), "the end of the window")
    queue.set_policy({"max-length": 9})
    for _ in range(2):
        queue.put("plain", 3, other=1)
    eq(queue.drain(), ["plain"] * 2)


@check
def an_operator_bounds_the_ids():
    queue = Queue(ONCE)
    queue.tenant.operator_policy({"cache-size": 2})
    for name in "abccba":
        queue.put(name, name)
    eq(queue.drain(), list("abca"))


@check
def ids_count_for_max_bytes_until_they_expire():
    queue = Queue(ONCE | {"x-max-length": 0}, max_bytes=2**24)
    for number in range(2000):
        queue.ch.publish("", queue.name, "", {**PERSISTENT, "message_id": str(number)})
    queue.ch.confirms(2000)
    until(lambda: 44 * 2000 <= queue.tenant.usage()["queues"] <= 88 * 2000, "the bytes of the ids")
    queue.set_policy({"deduplication-window": 1})
    queue.tenant.await_usage(queues=0)


@check
def a_returning_dead_letter_is_no_duplicate_and_replaces_nothing():
    queue = Queue(LAST | ONCE | {"x-dead-letter-exchange": "amq.fanout"})
    parked = queue.tenant.queue({"x-dead-letter-exchange": ""})
    queue.ch.bind(parked, "amq.fanout")
    queue.put("rejected", 1, k=1)
    queue.ch.send("basic.reject", delivery_tag=queue.ch.get(queue.name, no_ack=False).delivery_tag, requeue=False)
    held = until(lambda: queue.ch.get(parked, no_ack=False), "the parked dead letter")
    queue.put("newer", 2, k=1)
    queue.ch.send("basic.reject", delivery_tag=held.delivery_tag, requeue=False)
    until(lambda: queue.ch.count(queue.name) == 2, "the dead letter")
    eq(queue.drain(), ["newer", "rejected"])


@check
def moved_and_restored_messages_are_no_duplicates():
    queue, path = Queue(ONCE), f"{broker.directory}/backup"
    other, vhost = queue.tenant.queue(), queue.tenant.name
    queue.put("original", 1)
    back_up(broker, path)
    offer(queue.ch, "", other, "moved", {"x-deduplication-header": 1})
    queue.tenant.api.post(f"/queues/{vhost}/{other}/jobs", {"action": "move", "destination": queue.name}, 201)
    until(lambda: queue.ch.count(queue.name) == 2, "the move")
    eq(queue.drain(), ["original", "moved"])
    ctl(broker.data, "restore", path, f"--queue={queue.name}", "-p", vhost)
    queue.put("duplicate", 1)
    eq(queue.drain(), ["original"])


@check
def a_restore_brings_no_outdated_value_back():
    queue, path = Queue(LAST), f"{broker.directory}/values"
    for body in "outdated", "current":
        queue.put(body, k=1)
        queue.ch.get(queue.name, no_ack=False)
    back_up(broker, path)
    queue.ch.rpc("queue.delete", queue=queue.name)
    ctl(broker.data, "restore", path, f"--queue={queue.name}", "-p", queue.tenant.name)
    eq(queue.drain(), ["current"])


@check
def an_lvc_exchange_keeps_each_key_within_its_bound():
    queue = Queue()
    exchange = queue.tenant.exchange("x-lvc", {})
    queue.tenant.operator_policy({"cache-size": 3})
    offer(queue.ch, exchange, "oldest", "pushed out")
    offer(queue.ch, exchange, "key", "value", {"CC": ["copy", "x" * 300], "BCC": ["blind"]})
    for key in "oldest", "copy", "copy", "blind":
        queue.ch.bind(queue.name, exchange, key)
    for key in "copy", "blind":
        got = queue.ch.get(queue.name)
        eq((got.routing_key, got.body, "BCC" in got.props["headers"]), (key, b"value", False))
    offer(queue.ch, exchange, "copy", "once", {"CC": ["blind"]})
    eq(queue.drain(), ["once"])
    queue.ch.bind(queue.name, "amq.fanout")
    queue.ch.rpc("exchange.bind", destination="amq.fanout", source=exchange, routing_key="key")
    eq(until(queue.drain, "the value"), ["value"])


@check
def expired_values_leave_max_bytes_by_themselves():
    queue = Queue(max_bytes=2**24)
    exchange = queue.tenant.exchange("x-lvc", {})
    values = {"for ever": {}, "for an hour": {"expiration": "3600000"}, "replaced": {}}
    values["delayed"] = {"expiration": "1", "headers": {"x-opt-delivery-delay": 3_600_000}}
    for key, props in values.items():
        queue.ch.publish(exchange, key, key, props)
    for key in "replaced", *map(str, range(100)):
        queue.ch.publish(exchange, key, bytes(10_000), {"expiration": "500", "headers": {"CC": [f"copy of {key}"]}})
    queue.ch.publish(exchange, "due", bytes(10_000), {"expiration": "1", "headers": {"x-opt-delivery-delay": 100}})
    queue.ch.confirms(106)
    until(lambda: 0 < queue.tenant.usage()["exchanges"] < 5000, "the end of the values")
    for key in *values, "0":
        queue.ch.bind(queue.name, exchange, key)
    eq(queue.drain(), ["for ever", "for an hour"])
    until(lambda: queue.tenant.usage()["queues"] > 0, "the delayed value in the queue")


@check
def expired_keys_of_an_exchange_leave_max_bytes_by_themselves():
    queue = Queue(max_bytes=2**24)
    exchange = queue.tenant.exchange("x-message-deduplication", {"x-cache-size": 10**6})
    lasting = [{"x-deduplication-header": "for ever"}, {"x-deduplication-header": "long", "x-cache-ttl": 2**62}]
    brief = [{"x-deduplication-header": number, "x-cache-ttl": 500} for number in range(5000)]
    for headers in lasting + brief:
        queue.ch.publish(exchange, "", "", {"headers": headers})
    queue.ch.confirms(5002)
    queue.ch.sent = 5002
    until(lambda: 0 < queue.tenant.usage()["exchanges"] < 20_000, "the end of the keys")
    queue.ch.bind(queue.name, exchange)
    for headers in *lasting, brief[0]:
        offer(queue.ch, exchange, "", str(headers["x-deduplication-header"]), headers)
    eq(queue.drain(), ["0"])


@check
def the_keys_of_refused_messages_expire_too():
    queue = Queue(max_bytes=2**24)
    exchange = queue.tenant.exchange("x-message-deduplication", {"x-cache-size": 10**6, "x-cache-ttl": 1000})
    for name in queue.name, queue.tenant.queue({"x-max-length": 0, "x-overflow": "reject-publish"}):
        queue.ch.bind(name, exchange)
    for number in range(20):
        eq(offer(queue.ch, exchange, "", "", {"x-deduplication-header": number}), "nack")
    queue.tenant.await_usage(exchanges=0)


@check
def keys_and_values_expire_after_a_restart():
    queue = Queue(max_bytes=2**24)
    keys = queue.tenant.exchange("x-message-deduplication", {"x-cache-size": 10, "x-cache-ttl": 2000})
    values = queue.tenant.exchange("x-lvc", {})
    for exchange in keys, values:
        queue.ch.publish(exchange, "", "value", {"expiration": "2000", "headers": {"x-deduplication-header": 1}})
    queue.ch.confirms(2)
    broker.kill()
    broker.start()
    queue.tenant.await_usage(exchanges=0)


@check
def a_binding_under_traffic_gets_values_in_order():
    queue = Queue()
    exchange, binder = queue.tenant.exchange("x-lvc", {}), queue.tenant.channel(None)
    for number in range(200):
        queue.ch.publish(exchange, "key", str(number))
        if number == 100:
            binder.send("queue.bind", queue=queue.name, exchange=exchange, routing_key="key")
    queue.ch.confirms(200)
    binder.wait("queue.bind-ok")
    got = [int(body) for body in queue.drain()]
    eq(got, list(range(got[0], 200)))


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
