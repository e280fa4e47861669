# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Moves that take several runs of the command: a stream that is stopped and resumed, and the old broker's links.
import os
import re
import shlex

from forwarding import FORWARDING, TAP, await_binding, forward
from harness import TARGET, check, eq, main, skip, until
from links import Site, ctl, numbers
from moving import Move, named, start_remote, start_with_plugins, streams

ours, remote = start_with_plugins(), start_remote()


@check
def a_stopped_copy_goes_on_unless_it_was_deleted():
    def copies(*bodies):
        move.run("--follow")
        client = streams(move.new)
        client.subscribe("events")
        eq([body[-1:] for body in client.take(len(bodies))], [*bodies])
        move.run("--stop")
        until(lambda: not here.names("shovels"))
        until(lambda: move.new.api.get(f"/queues/{here.vhost}/events").get("messages"))

    for command, opposite in ("import-from", "export-to"), ("export-to", "import-from"):
        move = Move(command, ours, remote)
        here = Site(ours, move.old.vhost)
        move.old.fill(move.old.queue("events", x_queue_type="stream"), ["a", "b"])
        copies(b"a", b"b")
        eq(here.api.get(f"/definitions/{here.vhost}")["parameters"], [])
        move.old.fill("events", ["c"])
        copies(b"a", b"b", b"c")
        move.new.ch.rpc("queue.delete", queue="events")
        copies(b"a", b"b", b"c")
        move.command = opposite
        assert "here already" in move.run()


@check
def a_link_that_reads_an_exchange_moves_while_its_publishers_pause():
    move, step = Move("import-from", ours, remote), ("--no-definitions", "--no-messages", "--with-links")
    old, new = move.old, move.new
    old.set("shovel", "s", src_uri=old.local, src_exchange="amq.fanout", dest_uri=old.local, dest_queue=old.queue("b"))
    until(lambda: old.api.get(f"/exchanges/{old.vhost}/amq.fanout/bindings/source"))
    move.run("--follow")
    eq(named(move.report(), "steps", "Pause the publishers"), ["s"])
    new.fill("", ["before"], "amq.fanout")
    until(lambda: new.ch.count("b") == 1)
    assert "Pause its publishers" in move.run(*step)
    new.status("s", state="running")
    old.api.delete(f"/parameters/shovel/{old.vhost}/s")
    until(lambda: not [name for name in old.names("queues") if name.startswith("amq.gen")])
    new.fill("", ["after"], "amq.fanout")
    move.run("--no-definitions")
    eq(new.bodies("b", 2), ["before", "after"])


@check
def a_move_of_one_vhost_names_a_policy_that_the_old_broker_has_deleted():
    for command in "import-from", "export-to":
        move = Move(command, ours, remote)
        for name in "stays", "goes":
            move.old.api.put(f"/policies/{move.old.vhost}/{name}", {"pattern": name, "definition": {"max-length": 9}})
        move.run()
        move.old.api.delete(f"/policies/{move.old.vhost}/goes")
        eq(named(move.report(), "changes", "the new one still has them"), ["goes"])


def policies_of(site):
    return [site.names(kind) for kind in ("policies", "operator-policies")]


def set_catch_all(site, kind, definition, priority=0):
    site.api.put(f"/{kind}/{site.vhost}/all", {"pattern": "^(?!kept)", "priority": priority, "definition": definition})


@check
def policies_for_all_queues_drop_nothing_of_the_tap():
    for command, last_step in ("import-from", "--stop"), ("export-to", "--no-definitions"):
        move = Move(command, ours, remote)
        here, there = (move.new, move.old) if command == "import-from" else (move.old, move.new)
        set_catch_all(move.old, "policies", {"max-length": 1, "delivery-limit": 1}, 2**31)
        set_catch_all(move.old, "operator-policies", {"message-ttl": 1})
        said = str(move.report())
        eq((policies_of(move.old), policies_of(move.new)), ([["all"]] * 2, [[]] * 2))
        said += move.run("--follow") + move.run("--follow")
        here.ch.bind(here.ch.queue("kept", exclusive=True), "amq.direct", "k")
        await_binding(there, TAP, "k")
        holder = there.channel()
        holder.consume(TAP, arguments={"x-priority": 1})
        there.fill("k", numbers(3), "amq.direct")
        for _ in range(25):  # RabbitMQ 4 has a default delivery limit of 20.
            holder.send("basic.nack", delivery_tag=holder.deliveries(3)[-1].delivery_tag, multiple=True, requeue=True)
        holder.c.end()
        said += move.run(last_step)
        eq(sorted(here.ch.drain("kept")), numbers(3))
        eq([policies_of(here), policies_of(there)], [[["all"]] * 2] * 2)
        assert FORWARDING not in said, said


@check
def a_later_policy_is_outranked_and_the_end_needs_no_command():
    here, there = Site(ours), Site(remote)
    forward(here, there)
    here.status(FORWARDING, ready=True)
    eq(policies_of(there), [[FORWARDING + ".reply", TAP]] * 2)
    mirrors = {} if TARGET == "rabbitmq4" else {"ha-mode": "all"}
    set_catch_all(there, "policies", {"expires": 10**6, **mirrors})
    path = f"/policies/{there.vhost}/{FORWARDING}.reply"
    until(lambda: there.api.get(path)["definition"] == {"message-ttl": 0, **mirrors})
    set_catch_all(there, "policies", {"expires": 10**6}, 2**31)
    until(lambda: there.api.get(path)["priority"] > 2**31)
    forward(here, there, "forwarding-end")
    until(lambda: not here.names("parameters/shovel"))
    eq(policies_of(there), [["all"], []])


@check
def a_policy_that_may_not_be_set_is_left_to_an_administrator():
    strict = start_with_plugins("management.restrictions.operator_policy_changes.disabled = true")
    move = Move("import-from", ours, strict)
    ctl(strict, "set_operator_policy", "-p", move.old.vhost, "all", ".*", '{"max-length": 1}')
    said = move.run("--dry-run", code=1)
    forward(move.new, move.old)
    move.new.status(FORWARDING, reason="may drop forwarded messages")
    for words in re.findall("`rabbitmqctl (set_.*?)`", said):
        ctl(strict, *shlex.split(words))
    assert FORWARDING not in move.run("--follow") + move.run("--stop")
    for words in re.findall("`rabbitmqctl (clear_.*?)`", said):
        ctl(strict, *shlex.split(words))
    eq((policies_of(move.old), strict.stop()), ([[], ["all"]], []))


@check
def the_account_says_what_holds_messages_back():
    if "TOKKI_LONG_WAITS" not in os.environ:
        skip("waits for the command's patience; set TOKKI_LONG_WAITS")
    move = Move("export-to", ours, remote)
    old, day = move.old, 86_400_000
    old.fill(old.queue("paused"), numbers(3))
    ctl(ours, "pause_queue", "-p", old.vhost, "paused")
    old.fill(old.queue("slow", x_rate_limit=1, x_rate_period=day), numbers(3))
    old.fill(old.queue("later"), numbers(3), headers={"x-opt-delivery-delay": day})
    lines = move.run(code=69).splitlines()
    for name, why in ("paused", "is paused"), ("slow", "its rate limit"), ("later", "delayed messages"):
        assert any(line.startswith(f"Queue '{name}'") and why in line for line in lines), lines


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
