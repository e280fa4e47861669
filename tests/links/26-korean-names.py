# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Links with Korean names work at a RabbitMQ that ends the connection where it should refuse a request.
import contextlib
import socket
import struct

from forwarding import FORWARDING, TAP, await_binding, forward, subscribe
from harness import TOKKI, check, eq, main, unique, until
from links import Cable, Site, ctl, numbers, start_other, start_ours
from moving import Move, relay_management

CHANNEL_CLOSE = struct.pack(">HH", 20, 40)
CRASH = struct.pack(">HHHB14sHH", 10, 50, 541, 14, b"INTERNAL_ERROR", 0, 0)
NAMES = (("v", "토끼"), ("가상", "plain"), ("v", "토끼" * 30))  # a vhost, and an exchange or queue
ours, other = start_ours(), start_other()
ctl(ours, "set_cluster_name", "ours")


class LikeRabbitMQ3(Cable):
    """It makes a TokkiMQ look like RabbitMQ 3.13, which crashes at each refusal with a Korean character."""

    crashes = 0

    def relay(self, source, sink):
        if not TOKKI or source.getpeername()[1] != other.port:
            return super().relay(source, sink)
        frames = source.makefile("rb")
        with contextlib.suppress(OSError):
            while len(head := frames.read(7)) == 7:
                rest = frames.read(int.from_bytes(head[3:], "big") + 1)
                if head[0] == 1 and rest.startswith(CHANNEL_CLOSE) and not rest[7:7 + rest[6]].isascii():
                    self.crashes += 1
                    source.shutdown(socket.SHUT_RDWR)
                    sink.sendall(struct.pack(">BHI", 1, 0, len(CRASH)) + CRASH + b"\xce")
                    break
                sink.sendall(head + rest.replace(b"tokkimq_version", b"another_version"))
            sink.shutdown(socket.SHUT_WR)


def sites(vhost="v"):
    """Returns this site, the other one, and a URI of the other one."""
    there = Site(other, unique(vhost))
    return Site(ours, there.vhost), there, there.uri_at(LikeRabbitMQ3(other.port).port)


def channels_of(site, queue):
    rows = site.api.get(f"/consumers/{site.vhost}")
    return [row["channel_details"].get("name") for row in rows if row["queue"]["name"] == queue]


@check
def a_federated_exchange_starts_follows_an_edit_and_cleans_up():
    for vhost, name in NAMES:
        here, there, uri = sites(vhost)
        here.ch.bind(here.queue("out"), here.ch.exchange(name, "topic", durable=True), "k")
        here.set("federation-upstream", "up", uri=uri)
        here.federate(f"^{name}$")
        there.fill("k", ["first"], name)
        eq(here.bodies("out", 1), ["first"])
        here.set("federation-upstream", "up", uri=uri, message_ttl=600_000)

        def is_replaced():
            rows = there.api.get(f"/queues/{there.vhost}")
            return [(row["name"][-2:], row["arguments"].get("x-message-ttl")) for row in rows] == [("rs", 600_000)]

        until(is_replaced, "the new queue")
        there.fill("k", ["second"], name)
        eq(here.bodies("out", 1), ["second"])
        here.api.delete(f"/policies/{here.vhost}/federate")
        until(lambda: there.names("queues") == [], "the cleanup")


@check
def a_federated_queue_declares_its_upstream():
    for vhost, name in NAMES:
        here, there, uri = sites(vhost)
        here.queue(name)
        here.set("federation-upstream", "up", uri=uri)
        here.federate(f"^{name}$")
        there.fill(name, numbers(3))
        eq(here.bodies(name, 3), numbers(3))


@check
def a_shovel_declares_its_source_and_its_destination():
    for vhost, name in NAMES:
        here, there, uri = sites(vhost)
        here.shovel(src_uri=uri, src_queue=name, dest_uri=uri, dest_queue=name + "2")
        there.fill(name, numbers(3))
        eq(there.bodies(name + "2", 3), numbers(3))


@check
def a_refusal_that_stops_a_link_is_explained():
    here, there, uri = sites()
    name = "토끼" * 42
    here.shovel(state=None, src_uri=uri, src_queue=name, src_predeclared=True, dest_uri=here.local, dest_queue="q")
    here.status(reason="RabbitMQ has refused queue.declare of '토끼")


@check
def a_refused_request_of_a_migration_repeats_no_message():
    here, there, there.uri = sites("가상")
    here.queue("full", x_max_length=0, x_overflow="reject-publish")
    there.fill(there.queue("full"), ["waits"])
    ends = {"src_uri": there.uri, "dest_uri": here.local, "dest_protocol": "local"}
    here.ch.exchange("x", "topic", durable=True), there.ch.exchange("x", "topic", durable=True)
    here.ch.exchange("y", "topic", durable=True), there.ch.exchange("y", "topic", durable=True)
    management = Cable(other.http_port())
    forward(here, there, http_port=management.port)
    here.shovel("import-from full", None, migration="followed-queue", src_queue="full", dest_queue="full", **ends)
    here.status(FORWARDING, ready=True)
    consumer = until(lambda: list(filter(None, channels_of(there, "full"))))
    management.flows.clear()  # The forwarding does not learn that the exchange is gone, and binds to it.
    there.ch.rpc("exchange.delete", exchange="x")
    here.ch.bind(here.ch.queue(exclusive=True), "x", "refused")
    subscriber = subscribe(here, "y", "k")
    await_binding(there, TAP, "k")
    management.flows.set()
    there.fill("k", ["arrives"], "y")
    eq(subscriber.delivery().body, b"arrives")
    eq(channels_of(there, "full"), consumer)


def move(here, there, queue, role="followed-queue", is_export=False):
    ends = {"src_uri": there.uri, "dest_uri": here.local, "dest_protocol": "local"}
    if is_export:
        ends = {"src_uri": here.local, "dest_uri": there.uri, "src_protocol": "local"}
    here.queue(queue), there.queue(queue)
    here.shovel(queue, migration=role, src_queue=queue, dest_queue=queue, reconnect_delay=1, **ends)


def consumer_at(site, queue):
    channel = site.channel()
    channel.consume(queue, no_ack=True)
    return channel


@check
def the_move_of_a_deleted_queue_waits_until_it_is_back():
    for vhost, name, role in ("v", "주문", "followed-queue"), ("가상", "order", "followed-queue"), ("v", "주문", "queue"):
        here, there, there.uri = sites(vhost)
        if role == "followed-queue":
            forward(here, there)
        move(here, there, name, role), move(here, there, "work", role)
        orders, work = consumer_at(here, name), consumer_at(here, "work")
        until(lambda: there.consumers(name) == 1)
        there.ch.rpc("queue.delete", queue=name)
        here.status(name, reason="NOT_FOUND")
        there.fill(there.queue(name), ["is back"])
        eq(orders.delivery().body, b"is back")
        there.fill("work", ["arrives"])
        eq(work.delivery().body, b"arrives")


@check
def a_queue_that_is_gone_or_exclusive_crashes_the_connection_only_once():
    name = "주문" * 42
    for is_export, is_replaced in (False, False), (False, True), (True, False):
        there, cable = Site(other), LikeRabbitMQ3(other.port)
        here, there.uri = Site(ours, there.vhost), there.uri_at(cable.port)
        forward(here, there)
        here.status(FORWARDING, ready=True)
        move(here, there, name, is_export=is_export), move(here, there, "결제", is_export=is_export)
        there.ch.rpc("queue.delete", queue=name)
        if is_replaced:
            there.ch.queue(name, exclusive=True)
        here.status(name, reason="NOT_FOUND")
        old, new = (here, there) if is_export else (there, here)
        old.fill("결제", numbers(3))
        eq(new.bodies("결제", 3), numbers(3))
        assert cable.crashes <= 1, cable.crashes


@check
def an_exclusive_consumer_crashes_the_connection_only_once():
    there, cable, name = Site(other), LikeRabbitMQ3(other.port), "주문" * 42
    here, there.uri = Site(ours, there.vhost), there.uri_at(cable.port)
    owner = there.channel()
    owner.consume(there.queue(name), exclusive=True)
    here.ch.consume(here.queue(name), no_ack=True)
    ends = {"src_uri": there.uri, "dest_uri": here.local, "dest_protocol": "local"}
    here.shovel(state=None, migration="followed-queue", src_queue=name, dest_queue=name, **ends)
    here.status(state="running", reason="exclusive")
    owner.c.end()
    there.fill(name, ["arrives"])
    eq(here.ch.delivery().body, b"arrives")
    assert cable.crashes <= 1, cable.crashes


@check
def a_single_vhost_moves_although_rabbitmq_4_cannot_export_it():
    def like_rabbitmq_4(path, status, body):
        return (500, b"") if TOKKI and path.startswith("/api/definitions/%") else (status, body)

    for command in "import-from", "export-to":
        run = Move(command, ours, other, unique("판매처"))
        old, new, run.http_port = run.old, run.new, relay_management(other, like_rabbitmq_4)
        Site(old.broker).queue("of another vhost")
        old.ch.bind(old.queue("q"), old.ch.exchange("x", "topic", durable=True), "k")
        old.api.put(f"/policies/{old.vhost}/p", {"pattern": "^q$", "definition": {"max-length": 9}})
        old.fill("q", ["first"])
        assert "0 vhosts, 0 users, 1 policies, 1 exchanges, 1 queues, 1 bindings" in run.run()
        old.fill(old.queue("late"), ["late"])
        run.run("--no-definitions")
        new.fill("k", ["second"], "x")
        eq((new.names("queues"), new.names("policies")), (["late", "q"], ["p"]))
        eq(new.bodies("q", 2) + new.bodies("late", 1), ["first", "second", "late"])


main()
