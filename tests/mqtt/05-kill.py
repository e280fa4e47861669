# SPDX-License-Identifier: Apache-2.0
# What outlives kill -9. Under load each message is accounted for: at least once with QoS 1, exactly once with QoS 2.
import concurrent.futures
import random

from mqtt_brokers import *

KILLS = int(os.environ.get("MQTT_KILLS", "5"))
b = MqttNode()


@check
def sessions_retained_messages_and_wills():
    large = os.urandom(300_000)
    b.lasting("sleeper").subscribe("news/#", ids=[4]).disconnect()
    b.lasting("member").subscribe("$share/g/news/a").disconnect()
    for restart in b.kill, lambda: eq(b.halt(meanwhile=lambda: [one.ends(0x8B) for one in (c, clean)]), []):
        c = b.lasting(will=("news/will", "gone", 1, False, {}))
        clean = b.client().subscribe("$share/passing/a")
        brief = b.lasting(session_expiry=1).subscribe("a")
        c.publish("news/a", "waits")
        c.publish("state/large", large, retain=True)
        brief.drop()
        restart()
        b.start()
        sleeper, member = b.lasting("sleeper"), b.lasting("member")
        eq(sleeper.receive().props, {"ids": [4]})
        sleeper.gets("gone")
        member.gets("waits")
        sleeper.disconnect()
        member.disconnect()
        assert b.client().subscribe("state/+").receive().payload == large
        until(lambda: not b.queues_with(brief.id) and not b.queues_with("passing"), "ended sessions leave no queue")


class Publisher:
    """Keeps its half of the session as the specification demands. It has few ids, so each is used again soon."""

    def __init__(self, topic, qos):
        self.id, self.topic, self.qos = unique("p"), topic, qos
        self.count, self.flights, self.goes_on = 0, {}, True  # id -> number; None after PUBREC

    def send(self, c, id, dup=False):
        if self.flights[id] is None:
            c.ack(PUBREL, id)
        else:
            c.write(c.publish_packet(self.topic, f"{self.id} {self.flights[id]}", self.qos, id, dup=dup))

    def work(self, c):
        for id in self.flights:
            self.send(c, id, dup=True)
        while self.goes_on or self.flights:
            for id in set(range(1, 5)) - set(self.flights) if self.goes_on else ():
                self.flights[id], self.count = self.count, self.count + 1
                self.send(c, id)
            answer = c.read()
            if answer.kind == PUBREC:
                self.flights[answer.id] = None
                self.send(c, answer.id)
            else:
                del self.flights[answer.id]


class Subscriber:
    def __init__(self, topic, qos):
        self.id, self.got, self.unreleased = unique("s"), [], set()
        b.lasting(self.id).subscribe(topic, qos).disconnect()

    def work(self, c):
        while (p := c.read()).payload != b"end":
            if p.kind == PUBREL:
                self.unreleased.discard(p.id)
                c.ack(PUBCOMP, p.id)
                continue
            if p.id not in self.unreleased:
                self.got.append(p.payload.decode().split())
            if p.qos == 2:
                self.unreleased.add(p.id)
            c.ack(PUBREC if p.qos == 2 else PUBACK, p.id)


def kill_under_load(publishers, subscribers):
    goal = len(subscribers[0].got) + random.randrange(50, 300)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        jobs = [pool.submit(one.work, b.lasting(one.id)) for one in subscribers + publishers]
        try:
            until(lambda: len(subscribers[0].got) >= goal, "messages flow")
        finally:
            b.kill()
    assert all(isinstance(job.exception(), OSError) for job in jobs), [job.exception() for job in jobs]
    b.start()


def account(qos):
    topic = unique()
    publishers, subscribers = [Publisher(topic, qos) for _ in range(3)], [Subscriber(topic, qos) for _ in range(3)]
    for _ in range(KILLS):
        kill_under_load(publishers, subscribers)
    for publisher in publishers:
        publisher.goes_on = False
        publisher.work(b.lasting(publisher.id))
    b.client().publish(topic, "end")
    for subscriber in subscribers:
        subscriber.work(b.lasting(subscriber.id))
        for publisher in publishers:
            numbers = [int(number) for id, number in subscriber.got if id == publisher.id]
            numbers = numbers if qos == 2 else list(dict.fromkeys(numbers))
            assert numbers == list(range(publisher.count)), f"{len(numbers)} of {publisher.count}, or out of order"
    print(f"QoS {qos}: {sum(p.count for p in publishers)} messages, {KILLS} kills")


@check
def at_least_once():
    account(1)


@check
def exactly_once():
    account(2)
    assert all(queue["messages"] <= 2 for queue in b.queues_with("qos2").values()), "old states stay"


run(b)
