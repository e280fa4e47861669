# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Why a queue grows, what holds a consumer back, and the times that the API tells beside RabbitMQ's members.
import threading

from harness import *
from management import Api

if not TOKKI:
    skip("RabbitMQ does not tell")

api = Api()
vhost = unique("v")
ROWS = {"no_consumers", "silent", "slow", "gets_all", "healthy", "drains", "polled"}


class Traffic(threading.Thread):
    """Publishes to all queues and has the slow consumer work, until it is stopped."""

    def __init__(self):
        super().__init__(daemon=True)
        self.stopping = threading.Event()
        self.publisher = connect(vhost=vhost)
        self.consumer = connect(vhost=vhost)
        self.silent, self.slow, self.all, self.fast, self.drain = (self.consumer.channel(i) for i in range(1, 6))

    def prepare(self):
        ch = self.publisher.channel()
        for name in ROWS:
            ch.rpc("queue.declare", queue=name, durable=True)
        for _ in range(4000):  # Up to 20 go each second, and some must be left for as long as the checks may wait.
            ch.publish("", "drains", body=b"x")
        for exchange, key in ("amq.fanout", ""), ("amq.direct", "k"), ("amq.topic", "a"), ("amq.topic", "b"):
            ch.rpc("queue.bind", queue="no_consumers", exchange=exchange, routing_key=key)
        self.silent.rpc("basic.qos", prefetch_count=1)
        self.silent.consume("silent", "silent")
        self.slow.rpc("basic.qos", prefetch_count=2)
        self.slow.consume("slow", "slow")
        self.all.consume("gets_all", "all")
        self.fast.consume("healthy", "fast", no_ack=True)
        self.ch = ch

    def run(self):
        while not self.stopping.wait(0.05):
            for name in ROWS - {"drains"}:
                for _ in range(3):
                    self.ch.publish("", name, body=b"x")
            for exchange, key in ("amq.fanout", "x"), ("amq.direct", "k"), ("amq.topic", "a"):
                self.ch.publish(exchange, key, body=b"x")
            self.slow.ack(self.slow.deliveries(1)[0].delivery_tag)
            self.fast.deliveries(3)
            self.drain.get("drains")
            self.drain.get("polled")

    def stop(self):
        self.stopping.set()
        self.join()
        self.consumer.end()
        self.publisher.end()


class Row(dict):
    """What is not known is left out: rabbitmqadmin ends with an error when such members are null."""

    def __missing__(self, name):
        return None


def rows_of(path):
    rows = [Row(row) for row in api.get(path)]
    assert not any(row.get(name, "") is None for row in rows for name in ("held_back_by", "growth_cause")), rows
    return rows


def queues():
    return {row["name"]: row for row in rows_of(f"/queues/{vhost}")}


def consumers():
    return {row["consumer_tag"]: row for row in rows_of(f"/consumers/{vhost}")}


@check
def prepare():
    global traffic, began
    began = time.monotonic()
    api.put(f"/vhosts/{vhost}")
    api.put(f"/permissions/{vhost}/guest", {"configure": ".*", "write": ".*", "read": ".*"})
    traffic = Traffic()
    traffic.prepare()
    traffic.start()


@check
def why_queues_grow():
    wanted = {
        "no_consumers": "no_consumers",
        "silent": "no_acks",
        "slow": "slow_consumers",
        "gets_all": "no_acks",
        "healthy": None,
        "drains": None,
        "polled": "slow_consumers",
    }

    def as_wanted():
        rows = queues()
        return {name: row["growth_cause"] for name, row in rows.items()} == wanted and rows

    rows = until(as_wanted, f"{wanted}", 40)
    reasons = {name: row["growth_reason"] for name, row in rows.items()}
    for name, words in {
        "no_consumers": "messages/s arrive, and it has no consumer.",
        "silent": "messages/s arrive, and its consumers acknowledge nothing: their prefetch is used up.",
        "slow": "more of this speed would keep up.",
        "gets_all": "messages/s arrive, and its consumers acknowledge nothing.",
    }.items():
        assert reasons[name].endswith(words), reasons
    eq((reasons["healthy"], reasons["drains"]), (None, None))
    eq({name for name, row in rows.items() if row["polled"]}, {"drains", "polled"})


@check
def views():
    def names(view):
        page = api.get(f"/queues/{vhost}?page=1&sort=name&view={view}")
        return [row["name"] for row in page["items"]], page["views"]

    growing = ["gets_all", "no_consumers", "polled", "silent", "slow"]
    found = until(lambda: (found := names("growing"))[0] == growing and found, "the growing ones", 20)
    eq(found[1], {"all": 7, "growing": 5, "no-consumers": 3, "attention": 5}, "how many are in each view")
    eq(names("no-consumers")[0], ["drains", "no_consumers", "polled"])
    eq(len(names("all")[0]), 7)
    assert "views" not in api.get(f"/queues/{vhost}?page=1"), "RabbitMQ's answer has no such member"
    api.get(f"/queues/{vhost}?page=1&view=strange", 400)


@check
def times_of_queues():
    rows = until(lambda: (rows := queues())["drains"]["seconds_to_drain"] and rows, "it drains", 20)
    eq((rows["slow"]["seconds_to_drain"], rows["no_consumers"]["seconds_to_drain"]), (None, None), "never at this rate")
    age = rows["no_consumers"]["oldest_message_age_seconds"]
    assert 0 < age < time.monotonic() - began + 1, age
    until(lambda: queues()["no_consumers"]["oldest_message_age_seconds"] > age, "it gets older")


@check
def rates_of_bindings():
    def rates():
        rows = rows_of(f"/queues/{vhost}/no_consumers/bindings")
        return {(row["source"], row["routing_key"]): row["messages_per_second"] for row in rows}

    found = until(
        lambda: (found := rates())["amq.fanout", ""] and found["amq.direct", "k"] and found, "messages go through the bindings", 20
    )
    unknown = {binding for binding, rate in found.items() if rate is None}
    eq(unknown, {("", "no_consumers"), ("amq.topic", "a"), ("amq.topic", "b")})


@check
def what_holds_consumers_back():
    rows = until(lambda: (rows := consumers())["slow"]["seconds_per_message"] and rows, "time per message", 30)
    holds = {tag: row["held_back_by"] for tag, row in rows.items()}
    eq(holds, dict(silent="prefetch used up", slow="prefetch used up", all=None, fast=None))
    eq([rows[tag]["messages_unacknowledged"] for tag in ("silent", "fast")], [1, 0])
    assert rows["silent"]["held_back_since"].startswith("20") and rows["fast"]["held_back_since"] is None, rows
    eq((rows["silent"]["seconds_per_message"], rows["silent"]["seconds_to_ack"]), (None, None), "it never finished one")
    # It has two messages at any time and acknowledges one every 50 ms or later.
    assert 0.045 < rows["slow"]["seconds_per_message"], rows["slow"]
    ratio = rows["slow"]["seconds_to_ack"] / rows["slow"]["seconds_per_message"]
    eq(round(ratio, 3), 2, "it has two")
    assert rows["slow"]["acks_per_second"] > 0, rows["slow"]


@check
def the_last_consumer_went():
    eq(queues()["silent"]["without_consumers_since"], None)
    traffic.stop()
    until(lambda: queues()["silent"]["without_consumers_since"], "it is told")
    eq(queues()["no_consumers"]["without_consumers_since"], None, "it never had one")


@check
def others_wait_for_the_active_consumer():
    first = connect(vhost=vhost).channel()
    first.rpc("queue.declare", queue="single", arguments={"x-single-active-consumer": True})
    first.consume("single", "active")
    first.consume("single", "waits")
    rows = until(lambda: {"active", "waits"} <= (rows := consumers()).keys() and rows, "both consume")
    eq((rows["active"]["held_back_by"], rows["waits"]["held_back_by"]), (None, "waiting for the active consumer"))
    assert rows["waits"]["held_back_since"], rows
    first.c.end()


@check
def a_client_that_does_not_read():
    ch = connect(vhost=vhost).channel()
    ch.rpc("queue.declare", queue="unread")
    client = connect(vhost=vhost)
    client.channel().send("basic.consume", queue="unread", consumer_tag="unread", no_ack=True)
    until(lambda: "unread" in consumers(), "it consumes")

    def held():
        ch.publish("", "unread", body=b"x" * 1000000)
        return consumers()["unread"]["held_back_by"]

    until(lambda: held() == "slow network", "its connection is full", 30)
    until(lambda: held() and queues()["unread"]["growth_cause"] == "slow_network", "that is why it grows", 30)
    client.close()
    ch.c.end()


@check
def alarms():
    overview = Row(api.get("/overview"))
    for name in ("seconds_to_memory_alarm", "seconds_to_disk_alarm"):
        assert overview[name] is None or overview[name] > 0, overview


@check
def a_queue_with_a_stuck_dead_letter_is_not_drained(ch):
    arguments = {"x-queue-type": "quorum", "x-message-ttl": 0, "x-overflow": "reject-publish",
                 "x-dead-letter-exchange": unique(), "x-dead-letter-strategy": "at-least-once"}
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    path = f"/queues/%2F/{queue}"
    eq(api.get(path)["seconds_to_drain"], 0)
    ch.publish("", queue, body=b"x")
    until(lambda: api.get(path).get("messages_dlx"))
    eq(api.get(path).get("seconds_to_drain"), None)
    api.delete(path)


@check
def clean_up():
    api.delete(f"/vhosts/{vhost}")


main()
