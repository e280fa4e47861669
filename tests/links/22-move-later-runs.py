# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Moves that take several runs of the command: a stream that is stopped and resumed, and the old broker's links.
import os

from harness import check, eq, main, skip, until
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
