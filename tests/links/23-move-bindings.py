# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A move in each direction, with bindings and exchanges that only one broker has, or that JSON cannot describe.
from concurrent.futures import ThreadPoolExecutor

from forwarding import FORWARDING, OUTBOX, TAP, await_binding, subscribe
from harness import check, eq, main, until
from links import Cable, ctl
from moving import Move, named, start_remote, start_with_plugins

ours, remote = start_with_plugins(), start_remote()


def moves():
    return [Move(command, ours, remote) for command in ("import-from", "export-to")]


def keys_of(site, queue):
    return [row["routing_key"] for row in site.api.get(f"/queues/{site.vhost}/{queue}/bindings") if row["source"]]


def recorded_queues(site):
    return [row["routing_key"] for row in site.api.get(f"/exchanges/{site.vhost}/{FORWARDING}.history/bindings/source")]


def await_only_built_in_exchanges(site):
    """A deleted shovel removes its exchange when it has drained, which may be after the command's end."""
    until(lambda: all(name.startswith("amq.") for name in site.names("exchanges") if name), "the exchanges' end")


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
        await_only_built_in_exchanges(new)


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
def a_command_ends_after_its_shovels_have_cleaned_up():
    for last_options in ["--stop"], []:
        move, cable = Move("export-to", ours, remote), Cable(remote.port)
        move.port = cable.port
        move.old.fill(move.old.queue("work"), ["moves"])
        move.run("--follow")
        until(lambda move=move: keys_of(move.new, "work") == [""], "the shovel's own binding")
        cable.latency = 0.05
        move.run(*last_options)
        eq(keys_of(move.new, "work"), [])


@check
def no_vhost_waits_for_the_end_of_another():
    def roles():
        return [row["value"]["migration"] for row in move.old.api.get("/parameters/shovel")]

    with start_with_plugins() as broker, ThreadPoolExecutor() as pool:
        cable = Cable(remote.port)
        for _ in range(2):
            move = Move("export-to", broker, remote)
            move.port = cable.port
            move.run("--follow")
        cable.flows.clear()
        stop = pool.submit(ctl, broker, "export-to", f"amqp://127.0.0.1:{cable.port}", "--stop")
        until(lambda: roles() == ["forwarding-end"] * 2, "both forwardings begin to end")
        cable.flows.set()
        stop.result()
        eq(roles(), [])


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
            old.ch.bind(old.queue("work", x_overflow="reject-publish-dlx", x_max_length_bytes=9), "amq.topic", key)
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
def the_default_queue_type_moves_unless_a_queue_of_the_target_relies_on_it():
    for move in moves():
        old, new, path = move.old, move.new, f"/vhosts/{move.old.vhost}"
        old.queue("earlier")
        old.api.put(path, {"default_queue_type": "quorum"})
        old.queue("work")
        new.api.put(path, {"description": "kept", "tags": "a,b"})
        new.queue("own")
        conflicts = named(move.report(), "changes", "default queue type")
        move.run("--no-messages")
        new.queue("own")
        new.ch.rpc("queue.delete", queue="own")
        move.run("--no-messages")
        new.queue("work")
        eq(conflicts, ["own"])
        eq([new.api.get(path)[key] for key in ("description", "tags")], ["kept", ["a", "b"]])
        eq(new.api.get(f"/queues/{new.vhost}/earlier")["type"], "classic")
        said = move.run("--no-definitions", "--no-messages")
        assert "earlier" not in said and "default queue type" not in said, said


@check
def a_publishers_own_delivery_count_is_forwarded():
    move = Move("export-to", ours, remote)
    subscribers = [subscribe(site, "amq.direct", "k") for site in (move.old, move.new)]
    move.run("--follow")
    await_binding(move.old, OUTBOX, "k")
    await_binding(move.new, TAP, "k")
    for site, count in (move.new, 7), (move.old, 8):
        site.fill("k", ["counted"], "amq.direct", headers={"x-delivery-count": count, "other": 1})
        eq([each.delivery().props["headers"].get("x-delivery-count") for each in subscribers], [count] * 2)
    move.run("--stop")


@check
def the_probe_of_a_quorum_queue_adds_no_delivery_count():
    """Only RabbitMQ 4 needs that probe."""
    move = Move("import-from", ours, remote)
    move.old.ch.queue("probed", durable=True, exclusive=False, arguments={"x-queue-type": "quorum"})
    move.old.fill("probed", ["first", "second"], headers={"other": 1})
    move.run()
    move.new.ch.consume("probed")
    eq([each.props["headers"] for each in move.new.ch.deliveries(2)], [{"other": 1}] * 2)


@check
def the_outbox_and_the_tap_add_no_delivery_count():
    move = Move("export-to", ours, remote)
    here, there = move.old, move.new
    subscribers = [subscribe(site, "amq.direct", "k") for site in (here, there)]
    move.run("--follow")
    await_binding(here, OUTBOX, "k")
    await_binding(there, TAP, "k")
    takers = [here.channel(), there.channel()]
    for taker, queue in zip(takers, (OUTBOX, TAP)):
        taker.consume(queue, arguments={"x-priority": 9})
    here.ch.publish("amq.direct", "k", "returned", {"headers": {"other": 1}})
    for taker in takers:
        taker.delivery()
        taker.c.end()
    eq([each.delivery().props["headers"] for each in subscribers], [{"other": 1}] * 2)
    move.run("--stop")


@check
def the_first_export_announces_the_duplicates_of_late_queues():
    move = Move("export-to", ours, remote)
    eq(named(move.report(), "clients", "declared during --follow"), [])
    assert "declared during --follow" in move.run("--follow")
    move.run("--stop")


@check
def a_queue_that_dead_letters_its_refusals_gets_only_what_it_has_room_for():
    for move in moves():
        old, new = move.old, move.new
        for site, bodies in (new, "ab"), (old, "cde"):
            site.ch.bind(site.queue("dead"), "amq.fanout")
            site.queue("work", x_max_length=3, x_overflow="reject-publish-dlx", x_dead_letter_exchange="amq.fanout")
            site.fill("work", list(bodies))
        with ThreadPoolExecutor() as pool:
            run = pool.submit(move.run)
            until(lambda: new.ch.count("work") == 3, patience=60)
            new.ch.consume("work", no_ack=True)
            eq(b"".join(new.ch.delivery().body for _ in range(5)), b"abcde")
            run.result()
        eq(new.ch.drain("dead"), [])


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
