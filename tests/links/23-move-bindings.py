# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A move in each direction, with bindings and exchanges that only one broker has, or that JSON cannot describe.
from forwarding import FORWARDING, OUTBOX, await_binding, subscribe
from harness import check, eq, main, until
from moving import Move, named, start_remote, start_with_plugins

ours, remote = start_with_plugins(), start_remote()


def moves():
    return [Move(command, ours, remote) for command in ("import-from", "export-to")]


def keys_of(site, queue):
    return [row["routing_key"] for row in site.api.get(f"/queues/{site.vhost}/{queue}/bindings") if row["source"]]


def recorded_queues(site):
    return [row["routing_key"] for row in site.api.get(f"/exchanges/{site.vhost}/{FORWARDING}.history/bindings/source")]


@check
def a_reply_reaches_an_exchange_that_the_server_declares_at_the_last_moment():
    for move in moves():
        old, new = move.old, move.new
        old.queue("requests")
        move.run("--follow")
        new.ch.consume("requests", no_ack=True)
        for kind in "direct", "fanout", "topic", "headers":
            caller = subscribe(old, old.ch.exchange(kind, kind, auto_delete=True, arguments={"x-expires": 60000}), "k")
            old.fill("requests", ["question"], correlation_id="1")
            new.ch.delivery()
            new.ch.exchange(kind, kind, auto_delete=True, arguments={"x-expires": 60000})
            new.ch.publish(kind, "k", "answer")
            eq(caller.delivery().body, b"answer")
        move.run("--stop")
        eq([name for name in new.names("exchanges") if name and not name.startswith("amq.")], [])


@check
def a_queue_that_only_the_remote_broker_has_unbound_gets_what_is_published_here():
    move = Move("export-to", ours, remote)
    here, there = move.old, move.new
    here.ch.bind(here.queue("work"), "amq.direct", "k")
    here.ch.consume("work", no_ack=True)
    move.run("--follow")
    there.ch.rpc("queue.unbind", queue="work", exchange="amq.direct", routing_key="k")
    subscriber = subscribe(there, "amq.direct", "k")
    there.ch.bind(there.queue("later"), "amq.direct", "later")
    await_binding(here, OUTBOX, "k")
    until(lambda: "later" in recorded_queues(here))
    there.ch.rpc("queue.unbind", queue="later", exchange="amq.direct", routing_key="later")
    until(lambda: "later" not in recorded_queues(here), "a binding that was deleted later is forgotten")
    for key in "one more round", "and another":
        there.ch.bind("later", "amq.direct", key)
        await_binding(here, OUTBOX, key)
    here.fill("k", ["both"], "amq.direct")
    eq([subscriber.delivery().body, here.ch.delivery().body], [b"both"] * 2)
    move.run("--stop")
    eq(keys_of(there, "work"), [])


@check
def a_void_argument_still_matches_any_value():
    for move in moves():
        move.old.ch.bind(move.old.queue("work"), "amq.headers", tenant=None)
        if move.command == "export-to":
            eq(named(move.report(), "lacking", "void argument"), ["work"])
            move.run("--follow")
            move.run("--stop")
        else:
            move.run("--no-messages")
        move.new.fill("", ["matches"], "amq.headers", headers={"tenant": 7})
        eq(move.new.ch.drain("work"), ["matches"])


@check
def what_differs_after_a_rehearsal_is_named():
    for move in moves():
        old = move.old
        for key in "stale", "kept":
            old.ch.bind(old.queue("work", x_overflow="reject-publish-dlx"), "amq.topic", key)
        move.run("--no-messages")
        move.new.ch.bind("work", "amq.topic", "own")
        old.ch.rpc("queue.unbind", queue="work", exchange="amq.topic", routing_key="stale")
        eq(named(move.report(), "changes", "default queue type"), None)
        old.api.put(f"/vhosts/{old.vhost}", {"default_queue_type": "quorum"})
        report = move.report()
        eq(named(report, "changes", "deleted at the old broker"), ["stale' from 'amq.topic' to 'work"])
        eq(named(report, "changes", "default queue type"), [old.vhost])
        eq(named(report, "clients", "counts at one broker only"), ["amq.topic"])
        eq(named(report, "clients", "dead-letters a copy"), ["work"])
        assert "'stale'" in move.run("--no-definitions", "--no-messages")


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
