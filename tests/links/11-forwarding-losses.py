# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# A forwarded message reaches each queue that was bound when it was confirmed, whatever happens at the other broker.
import contextlib
import os
import shutil
import subprocess
import time

from broker import free_port
from forwarding import FORWARDING, OUTBOX, TAP, await_binding, forward, subscribe
from harness import TARGET, TOKKI, check, eq, main, skip, until
from links import Cable, Site, ctl, numbers, start_other, start_ours

ours, other = start_ours(), start_other()
OUTBOUND = FORWARDING + ".out"
UNPROVEN = "amq.migration.unproven"
# RabbitMQ's process of the queue dies when its next message arrives, and is restarted at once.
CRASH_ON_MESSAGE = """
    Crash = fun(_, {in, {'$gen_cast', {deliver, _, _}}}, _) -> exit(self(), kill); (State, _, _) -> State end,
    ok = sys:install(amqqueue:get_pid(Queue), {Crash, none})"""
STORE = "rabbit_vhost_msg_store:vhost_store_pid(element(2, Name), msg_store_persistent)"


def sites():
    there = Site(other)
    return Site(ours, there.vhost), there


def start(here, there, http_port=None):
    forward(here, there, http_port=http_port)
    here.status(FORWARDING, ready=True)
    here.status(OUTBOUND, state="running")


def start_over_cable(here, there, http_port=None):
    """The cable passes nothing until the caller lets it."""
    cable = Cable(other.port)
    there.uri = there.uri_at(cable.port)
    start(here, there, http_port)
    cable.flows.clear()
    return cable


def interrupt(here, there):
    forward(here, there, login="guest:wrong")
    here.status(FORWARDING, reason="401")
    until(lambda: here.names("shovels") == [FORWARDING], "the end of both carriers")


def finish(here, there):
    forward(here, there, "forwarding-end")
    until(lambda: here.names("parameters/shovel") == [], "the end of the forwarding")


def in_rabbitmq(there, queue, code):
    name = f'Name = rabbit_misc:r(<<"{there.vhost}">>, queue, <<"{queue}">>)'
    eq(other.call("ctl", "eval", f"{name}, {{_, Queue}} = rabbit_amqqueue:lookup(Name), {code}.", quiet=True), 0)


def add_full_queue(there, exchange, key=""):
    there.ch.bind(there.queue("full", x_max_length=0, x_overflow="reject-publish"), exchange, key)


def unbind(site, queue, key):
    site.ch.rpc("queue.unbind", queue=queue, exchange="amq.direct", routing_key=key)


@check
def bindings_are_deleted_while_messages_are_on_their_way():
    here, there = sites()
    for queue, key in ("alone", "returned"), ("leaves", "confirmed"), ("stays", "confirmed"), ("gone", "nobody"):
        there.ch.bind(there.queue(queue), "amq.direct", key)
    for site in here, there:
        site.ch.bind(site.queue("common"), "amq.direct", "confirmed")
    cable = start_over_cable(here, there)
    for key in "returned", "confirmed", "nobody":
        here.fill(key, [key] * 2, "amq.direct")
    unbind(there, "alone", "returned"), unbind(there, "leaves", "confirmed"), unbind(there, "common", "confirmed")
    there.ch.rpc("queue.delete", queue="gone")
    cable.latency = 0.25
    cable.flows.set()
    until(lambda: there.ch.count("stays") >= 2)
    cable.latency = 0
    finish(here, there)
    eq([there.ch.count(queue) for queue in ("alone", "leaves")] + [here.ch.count("common")], [2] * 3)
    assert there.ch.count("stays") <= 4  # A message that became late on its way comes twice.
    eq(there.ch.get("alone").routing_key, "returned")


@check
def a_queue_that_is_unbound_just_after_the_confirm_has_the_message():
    here, there = sites()
    for queue in "leaves", "stays":
        there.ch.bind(there.queue(queue), "amq.direct", "k")
    cable = start_over_cable(here, there)
    cable.flows.set()
    here.fill("k", ["first"], "amq.direct")
    here.status(OUTBOUND, forwarded=1, pending=0)
    there.take("leaves", 1)
    cable.latency = 0.07
    here.fill("k", ["kept"], "amq.direct")
    unbind(there, "leaves", "k")
    eq(until(lambda: there.ch.get("leaves")).body, b"kept")


@check
def a_subscriber_that_is_unbound_here_gets_what_was_in_the_tap():
    here, there = sites()
    for queue in "leaves", "stays":
        here.ch.bind(here.queue(queue), "amq.direct", "k")
    cable = start_over_cable(here, there)
    there.fill("k", ["kept"], "amq.direct")
    unbind(here, "leaves", "k")
    cable.flows.set()
    records = f"/exchanges/{here.vhost}/{FORWARDING}.history/bindings/source"
    until(lambda: "leaves" not in [row["routing_key"] for row in here.api.get(records)])
    there.fill("k", ["later"], "amq.direct")
    eq((here.bodies("stays", 2), here.bodies("leaves", 1)), (["kept", "later"], ["kept"]))


@check
def a_queue_that_becomes_common_gets_what_was_in_the_tap():
    here, there = sites()
    here.ch.bind(here.queue("late"), "amq.direct", "k")
    start(here, there)
    holder = there.channel()
    holder.consume(TAP, arguments={"x-priority": 1})
    there.fill("k", ["kept"], "amq.direct")
    holder.delivery()
    await_binding(there, there.queue("late"), "k")
    holder.deliveries(2)  # The fences go back to the tap behind the message.
    holder.c.end()
    eq(here.bodies("late", 1), ["kept"])


@check
def what_the_tap_owes_is_remembered_through_a_crash():
    here, there = sites()
    here.ch.bind(here.queue("late"), "amq.direct", "k")
    snapshots = Cable(other.http_port())
    start(here, there, snapshots.port)
    holder = there.channel()
    holder.consume(TAP, arguments={"x-priority": 1})
    there.fill("k", ["kept"], "amq.direct")
    holder.delivery()
    await_binding(there, there.queue("late"), "k")
    there.ch.bind(there.queue("listed"), "amq.direct", "listed")
    await_binding(here, OUTBOX, "listed")
    snapshots.flows.clear()
    here.ch.bind(here.queue("brief"), "amq.direct", "brief")
    await_binding(there, TAP, "brief")
    there.fill("brief", ["kept"], "amq.direct")
    unbind(here, "brief", "brief")
    ours.kill()
    holder.c.end()
    until(lambda: there.consumers(TAP) == 0)
    snapshots.cut()
    ours.start()
    here = Site(ours, here.vhost)
    finish(here, there)
    eq([here.ch.count(queue) for queue in ("late", "brief")], [1, 1])


@check
def a_late_message_reaches_a_queue_that_is_bound_again_between_two_snapshots():
    here, there = sites()
    for queue in "returns", "stays":
        there.ch.bind(there.ch.queue(queue, exclusive=True), "amq.direct", "k")
    snapshots = Cable(other.http_port())
    cable = start_over_cable(here, there, snapshots.port)
    snapshots.flows.clear()
    here.fill("k", ["kept"], "amq.direct")
    unbind(there, "returns", "k")
    cable.flows.set()
    until(lambda: there.ch.count("stays"))
    there.ch.bind("returns", "amq.direct", "k")
    snapshots.flows.set()
    here.status(OUTBOUND, forwarded=1, pending=0)
    eq(there.ch.count("returns"), 1)


@check
def a_commit_waits_for_the_other_broker():
    here, there = sites()
    there.ch.bind(there.queue("far"), "amq.direct", "k")
    cable = start_over_cable(here, there)
    cable.latency = 0.1
    cable.flows.set()
    here.ch.rpc("tx.select")
    here.ch.publish("amq.direct", "k", "kept")
    here.ch.rpc("tx.commit")
    eq(there.ch.count("far"), 1)


@check
def a_burst_in_a_busy_moment_comes_once_and_unchanged():
    if "TOKKI_LONG_WAITS" not in os.environ:
        skip("must outwait the outbox's promise but not its patience; set TOKKI_LONG_WAITS")
    here, there = sites()
    subscriber = subscribe(there, "amq.direct", "k")
    for site in here, there:
        site.ch.bind(site.queue("common"), "amq.direct", "k")
    cable = start_over_cable(here, there)
    here.ch.rpc("confirm.select")
    for body in numbers(12000):
        here.ch.publish("amq.direct", "k", body)
        if body == "100":
            time.sleep(1.2)
            cable.flows.set()
    here.ch.confirms(12000)
    finish(here, there)
    eq({m.exchange for m in subscriber.deliveries(12000)}, {"amq.direct"})
    eq((here.ch.count("common"), there.ch.count("common")), (0, 12000))


@check
def the_copy_of_a_common_queue_that_is_deleted_there_misses_nothing():
    here, there = sites()
    queues = "deleted", "declared-again", "stays"
    for site in here, there:
        for queue in queues:
            site.ch.bind(site.queue(queue), "amq.direct", "k")
    subscriber = subscribe(there, "amq.direct", "k")
    snapshots = Cable(other.http_port())
    start(here, there, snapshots.port)
    snapshots.flows.clear()
    for queue in queues[:2]:
        there.ch.rpc("queue.delete", queue=queue)
    there.queue("declared-again")
    here.fill("k", ["kept"], "amq.direct")
    snapshots.flows.set()
    until(lambda: all(here.ch.count(queue) for queue in queues[:2]), "the message in both copies")
    await_binding(there, "declared-again", "k")
    finish(here, there)
    eq(here.ch.count("stays"), 0)
    eq((subscriber.delivery().body, there.ch.count("stays")), (b"kept", 1))
    subscriber.quiet()
    eq([name for name in there.names("exchanges") if "migration" in name], [])


@check
def a_reply_finds_its_caller_after_a_lost_connection():
    here, there = sites()
    server, caller = subscribe(there, "amq.direct", "k"), here.channel()
    cable = start_over_cable(here, there)
    cable.flows.set()
    caller.consume(address := caller.queue(exclusive=True), no_ack=True)
    caller.publish("amq.direct", "k", "question", {"reply_to": address})
    proxy = server.delivery().props["reply_to"]
    here.status(OUTBOUND, forwarded=1, pending=0)
    cable.cut()
    caller.bind(address, "amq.direct", "reconnected")
    await_binding(there, TAP, "reconnected")
    server.publish("", proxy, "answer")
    eq(caller.delivery().body, b"answer")
    finish(here, there)
    eq([name for name in there.names("queues") if "migration" in name], [])


@check
def a_backlog_needs_no_bindings_or_exchanges_after_a_restart():
    here, there = sites()
    for site, queue in (here, "new"), (there, "old"):
        site.ch.exchange("news", "topic", durable=True)
        site.ch.bind(site.queue(queue), "news", "sport.*")
        site.ch.bind(site.queue(f"{queue}-unrelated"), "news", "weather.*")
        site.ch.bind(site.queue(f"{queue}-backlog"), "amq.direct", "k")
    cable = start_over_cable(here, there)
    here.fill("sport.chess", ["kept"], "news")
    here.fill("k", numbers(300), "amq.direct")
    for site in here, there:
        site.ch.rpc("exchange.delete", exchange="news")
    ours.kill()
    cable.cut()
    ours.start()
    here = Site(ours, here.vhost)
    finish(here, there)
    for site, queue in (here, "new"), (there, "old"):
        eq((site.ch.count(queue), site.ch.count(f"{queue}-unrelated")), (1, 0))
        got = [(m.exchange, m.routing_key, m.body.decode()) for m in site.take(f"{queue}-backlog", 300)]
        eq(got, [("amq.direct" if site is here else "", "k", body) for body in numbers(300)])


@check
def what_is_unbound_while_the_forwarding_is_down_gets_its_message_or_a_copy_is_kept():
    here, there = sites()
    here.queue("common")
    there.ch.bind(there.queue("common"), there.ch.exchange("inner", "fanout"))
    there.ch.rpc("exchange.bind", source="amq.direct", destination="inner", routing_key="unknown")
    there.ch.bind(there.queue("far"), "amq.direct", "k")
    start(here, there)
    interrupt(here, there)
    for kind, key in ("policies", "message-ttl"), ("operator-policies", "max-length"):
        here.api.put(f"/{kind}/{here.vhost}/drops", {"pattern": "migration", "definition": {key: 0}})
    here.ch.bind(here.queue("unbound"), "amq.direct", "k")
    for name in "deleted", "auto-deleted":
        here.ch.bind(here.queue(name), here.ch.exchange(name, "fanout", auto_delete=name == "auto-deleted"))
        here.ch.rpc("exchange.bind", source="amq.direct", destination=name, routing_key="k")
    for key in "unknown", "k":
        here.fill(key, [key], "amq.direct")
    unbind(here, "unbound", "k")
    here.ch.rpc("exchange.delete", exchange="deleted")
    here.ch.rpc("queue.unbind", queue="auto-deleted", exchange="auto-deleted")
    there.ch.rpc("queue.unbind", queue="common", exchange="inner")
    finish(here, there)
    eq([here.ch.count(queue) for queue in ("unbound", "deleted", "auto-deleted")], [1] * 3)
    assert UNPROVEN in ctl(ours, "import-from", "--stop", "-p", here.vhost, code=69)
    eq((here.ch.count(UNPROVEN), there.ch.count("far")), (1, 1))
    here.ch.bind("common", "amq.direct", "unknown")
    here.shovel(src_uri=here.local, src_queue=UNPROVEN, dest_uri=here.local)
    eq(here.bodies("common", 1), ["unknown"])
    here.delete_shovel()
    here.ch.rpc("queue.delete", queue=UNPROVEN)
    ctl(ours, "import-from", "--stop", "-p", here.vhost)


@check
def an_auto_delete_queue_misses_nothing_when_its_last_consumer_leaves_one_broker():
    for step in 1, -1:
        here, there = sites()
        stays, leaves = (here, there)[::step]
        for site in here, there:
            site.ch.bind(site.ch.queue("shared", exclusive=False, durable=True, auto_delete=True), "amq.direct", "k")
        consumer = leaves.channel()
        consumer.consume("shared")
        start(here, there)
        leaves.fill("k", ["unacknowledged"], "amq.direct")
        consumer.delivery()
        consumer.c.end()
        until(lambda: "shared" not in leaves.names("queues"))
        leaves.fill("k", ["just after"], "amq.direct")
        finish(here, there)
        eq(set(stays.ch.drain("shared")), {"unacknowledged", "just after"})


@check
def a_deleted_binding_is_forgotten_when_the_outbox_has_caught_up():
    here, there = sites()
    for queue in "leaves", "stays":
        there.ch.bind(there.queue(queue), "amq.direct", "k")
    start(here, there)
    unbind(there, "leaves", "k")
    records = f"/exchanges/{here.vhost}/{FORWARDING}.history/bindings/source"
    until(lambda: [row["routing_key"] for row in here.api.get(records)] == ["stays"])
    finish(here, there)


@check
def a_common_queue_behind_a_new_exchange_gets_its_message():
    here, there = sites()
    there.queue("common")
    here.ch.bind(here.queue("common"), here.ch.exchange("new", "fanout"))
    here.ch.rpc("exchange.bind", source="amq.direct", destination="new", routing_key="k")
    subscriber = subscribe(there, "amq.direct", "k")
    start(here, there)
    here.fill("k", ["both"], "amq.direct")
    finish(here, there)
    eq((subscriber.delivery().body, here.ch.count("common")), (b"both", 1))


@check
def a_full_queue_does_not_hide_the_crash_of_another():
    if TOKKI:
        skip("ends processes of RabbitMQ")
    here, there = sites()
    add_full_queue(there, "amq.fanout")
    queues = there.queue("durable"), there.ch.queue("transient", exclusive=False), there.ch.queue("own", exclusive=True)
    for queue in queues:
        there.ch.bind(queue, "amq.fanout")
        in_rabbitmq(there, queue, CRASH_ON_MESSAGE)
    subscriber = subscribe(there, "amq.fanout", "")
    start(here, there)
    here.fill("", ["kept"], "amq.fanout")
    subscriber.delivery()
    there.ch.rpc("queue.delete", queue="full")
    here.status(OUTBOUND, forwarded=1, pending=0)
    eq([(there.ch.count(queue), there.consumers(queue)) for queue in queues], [(1, 0)] * 3)


@check
def a_message_stays_while_the_store_of_its_queue_stalls():
    if TOKKI:
        skip("stalls a process of RabbitMQ")
    here, there = sites()
    embed = "application:set_env(rabbit, queue_index_embed_msgs_below, %d)"
    in_rabbitmq(there, "stalls", embed % 0)
    there.ch.bind(there.queue("stalls"), "amq.fanout")
    add_full_queue(there, "amq.fanout")
    start(here, there)
    in_rabbitmq(there, "stalls", f"{embed % 4096}, sys:suspend({STORE})")
    here.fill("", ["kept"], "amq.fanout")
    until(lambda: there.ch.count("stalls") > 0)
    there.ch.rpc("queue.delete", queue="full")
    until(lambda: there.ch.count("stalls") == 2 or here.status(OUTBOUND)["forwarded"])
    forwarded = here.status(OUTBOUND)["forwarded"]
    in_rabbitmq(there, "stalls", f"sys:resume({STORE})")
    eq(forwarded, 0)
    here.status(OUTBOUND, forwarded=1, pending=0)


@check
def the_last_step_names_the_queue_that_messages_wait_for():
    if "TOKKI_LONG_WAITS" not in os.environ:
        skip("waits for the command's patience; set TOKKI_LONG_WAITS")
    here, there = sites()
    add_full_queue(there, "amq.fanout")
    start(here, there)
    here.fill("", ["kept"], "amq.fanout")
    said = ctl(ours, "import-from", "--stop", "-p", here.vhost, code=69)
    assert "queue 'full'" in said and OUTBOX in said, said
    there.ch.rpc("queue.delete", queue="full")
    until(lambda: here.names("parameters/shovel") == [], "the end of the forwarding")


@contextlib.contextmanager
def second_node(name):
    """Yields a function that runs rabbitmqctl for a node that has joined RabbitMQ."""

    def call(*words):
        subprocess.run([*other.script, *words], env=environment, stdout=subprocess.DEVNULL, check=True)

    directory = os.path.join(ours.directory, "second")
    environment = {key: value for key, value in os.environ.items() if not key.endswith("_PORT") or "EPMD" in key}
    environment |= {f"ORACLE_{port}_PORT": str(free_port()) for port in ("AMQP", "DIST", "HTTP")}
    environment |= {"ORACLE_DIR": directory, "ORACLE_NODE": name}
    os.mkdir(directory)
    shutil.copy(os.path.join(os.environ["ORACLE_DIR"], ".erlang.cookie"), directory)
    call("start")
    try:
        for words in ["stop_app"], ["join_cluster", os.environ["ORACLE_NODE"]], ["start_app"]:
            call("ctl", *words)
        yield lambda *words: call("ctl", *words)
    finally:
        call("stop")
        other.call("ctl", "forget_cluster_node", name, quiet=True)


@check
def a_queue_that_is_down_gets_its_messages_later():
    """RabbitMQ nacks for such a queue. After a restart it does not list the queue, and confirms or returns."""
    if TARGET != "rabbitmq3":
        skip("needs a RabbitMQ that starts without a majority")
    here, there = sites()
    start(here, there)  # The tap has its only replica on the first node.
    with second_node("second@localhost") as second:
        there.api.put(f"/queues/{there.vhost}/down", {"durable": True, "node": "second@localhost"})
        for queue, key in ("down", "alone"), ("down", "both"), (there.queue("up"), "both"), ("down", "nacked"):
            there.ch.bind(queue, "amq.direct", key)
        await_binding(here, OUTBOX, "nacked")
        second("stop_app")
        here.fill("nacked", ["nacked"], "amq.direct")
        eq([other.call("ctl", command, quiet=True) for command in ("stop_app", "start_app")], [0, 0])
        start(here, there)
        for exchange, key in ("amq.direct", "alone"), ("", "down"), ("amq.direct", "both"):
            here.fill(key, [key], exchange)
        eq(there.bodies("up", 1), ["both"])
        here.status(OUTBOUND, pending=4, waits_for="down")
        second("start_app")
        eq(sorted(there.bodies("down", 4)), ["alone", "both", "down", "nacked"])


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
