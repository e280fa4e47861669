# SPDX-License-Identifier: Apache-2.0
"""MQTT clients with lasting sessions that account for each message while nodes are killed."""
import concurrent.futures
import contextlib
import random

from mqtt_brokers import *


def read(c):
    if (p := c.read()).kind == DISCONNECT:
        raise ConnectionResetError(p)
    assert p.kind not in (PUBACK, PUBREC) or p.reason < 0x80, p
    return p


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
            answer = read(c)
            if answer.kind == PUBREC:
                self.flights[answer.id] = None
                self.send(c, answer.id)
            else:
                del self.flights[answer.id]


class Subscriber:
    def __init__(self, node, topic, qos):
        self.id, self.got, self.unreleased = unique("s"), [], set()
        node.lasting(self.id).subscribe(topic, qos).disconnect()

    def work(self, c):
        while (p := read(c)).payload != b"end":
            if p.kind == PUBREL:
                self.unreleased.discard(p.id)
                c.ack(PUBCOMP, p.id)
                continue
            if p.id not in self.unreleased:
                self.got.append(p.payload.decode().split())
            if p.qos == 2:
                self.unreleased.add(p.id)
            c.ack(PUBREC if p.qos == 2 else PUBACK, p.id)


def resume(node, id):
    """In a cluster a session may have to wait for its queues."""

    def attempt():
        with contextlib.suppress(AssertionError, OSError):
            return node.lasting(id)

    return until(attempt, f"{id} connects")


def kill_under_load(victim, clients, got):
    """`clients` has the node of each."""
    goal = len(got) + random.randrange(50, 300)
    connections = {one: resume(node, one.id) for one, node in clients.items()}
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        jobs = [pool.submit(one.work, c) for one, c in connections.items()]
        try:
            until(lambda: len(got) >= goal or any(job.done() for job in jobs), "messages flow")
        finally:
            victim.kill()
            for c in connections.values():
                with contextlib.suppress(OSError):
                    c.socket.shutdown(socket.SHUT_RDWR)
    assert all(isinstance(job.exception(), OSError) for job in jobs), [job.exception() for job in jobs]
    victim.start()


def finish(client, node):
    def attempt():
        with contextlib.suppress(ConnectionError):
            client.work(resume(node, client.id))
            return True

    until(attempt, f"{client.id} finishes")


def account(nodes, qos, kills):
    """Each of `nodes` has a publisher and a subscriber."""
    topic = unique()
    publishers = {Publisher(topic, qos): node for node in nodes}
    subscribers = {Subscriber(node, topic, qos): node for node in nodes}
    for i in range(kills):
        kill_under_load(nodes[i % len(nodes)], subscribers | publishers, next(iter(subscribers)).got)
    for publisher, node in publishers.items():
        publisher.goes_on = False
        finish(publisher, node)
    until(lambda: nodes[0].client().publish(topic, "end") == 0)
    for subscriber, node in subscribers.items():
        finish(subscriber, node)
        for publisher in publishers:
            numbers = [int(number) for id, number in subscriber.got if id == publisher.id]
            numbers = numbers if qos == 2 else list(dict.fromkeys(numbers))
            assert numbers == list(range(publisher.count)), f"{len(numbers)} of {publisher.count}, or out of order"
    print(f"QoS {qos}: {sum(p.count for p in publishers)} messages, {kills} kills")
