# SPDX-License-Identifier: Apache-2.0
# A standby follows the backups of a node, and its promotion brings back all that they hold.
# timeout: 240
import json
import os
import shutil
import tempfile
import time

import s3
import stream_client
import streams
from backups import back_up, ctl, fingerprint
from broker import answers
from harness import PATIENCE, check, eq, main, until
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, numbers
from standby import Site, Standby

store = s3.Store()
proxy = store.proxy


def pass_on(node, place, *standbys):
    """Returns the bytes that were downloaded."""
    moment, before = time.time(), proxy.downloaded()
    back_up(node, place)
    for standby in standbys:
        standby.await_newer(moment)
    return proxy.downloaded() - before


def stream_reader(node):
    return stream_client.Client(stream_client.dial(node.stream_port)).greet().authenticate().open()


def add_state(node):
    node.ctl("add_user", "ada", "secret")
    node.lasting("sleeper").subscribe("news/#").disconnect()
    client = node.client()
    client.publish("news/a", "waits")
    client.publish("state", "kept", retain=True)
    client.disconnect()
    reader = stream_reader(node)
    reader.store("log", "reader", 7)
    until(lambda: reader.stored("log", "reader") == 7)
    reader.drop()
    kinds = {"quorum": QUORUM, "ranked": {"x-max-priority": 5}, "once": {"x-message-deduplication": True}}
    for name in *kinds, "left", "right", "purged", "deleted", "brief":
        node.declare(name, kinds.get(name))
    fill(node, "quorum", numbers(0, 3))
    with node.visit() as ch:
        ch.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        ch.bind("left", "amq.fanout")
        ch.bind("right", "amq.fanout")
        ch.ack(ch.get("quorum", no_ack=False).delivery_tag)
        ch.get("quorum", no_ack=False)
    fill(node, "", numbers(0, 200), {**PERSISTENT, "headers": {"x-delay": 86_400_000}}, "later")
    fill(node, "", streams.entries(0, 200, 3000), exchange="amq.fanout")
    fill(node, "once", [b"first"], {**PERSISTENT, "headers": {"x-deduplication-header": "k"}})
    for priority in 1, 4:
        fill(node, "ranked", [b"%d" % priority], {**PERSISTENT, "priority": priority})
    for name, command in ("purged", "purge_queue"), ("deleted", "delete_queue"):
        fill(node, name, numbers(0, 200))
        node.ctl(command, name)


def check_state(node):
    node.ctl("authenticate_user", "ada", "secret")
    sleeper, newcomer = node.lasting("sleeper"), node.client()
    sleeper.gets("waits")
    newcomer.subscribe("state").gets("kept")
    sleeper.disconnect()
    newcomer.disconnect()
    eq((reader := stream_reader(node)).stored("log", "reader"), 7)
    reader.drop()
    counts = {m.body: m.props.get("headers", {}).get("x-delivery-count", 0) for m in empty(node, "quorum")}
    eq(counts, {b"1": 1, b"2": 0})
    eq(node.api.get("/exchanges/%2F/later")["messages_delayed"], 200)
    assert bodies(empty(node, "left")) == bodies(empty(node, "right")) == streams.entries(0, 200, 3000)
    with node.visit() as ch:
        ch.publish("", "once", b"again", {"headers": {"x-deduplication-header": "k"}})
        eq((ch.drain("once"), ch.drain("ranked"), ch.count("purged")), (["first"], ["4", "1"], 0))
        until(lambda: ch.count("brief") == 0, "the expiry")
    for name in "purged", "deleted":
        node.ctl("undelete_queue", name)
        until(lambda name=name: node.api.get(f"/queues/%2F/{name}")["messages"] == 200, "the undo")
        eq(bodies(empty(node, name)), numbers(0, 200))


@check
def a_promotion_brings_back_everything():
    place, long = store.place(), [*(os.urandom(4000) for _ in range(2000)), os.urandom(3_000_000)]
    with Site(options=["--queue-memory=1MiB"]) as node, Standby(place) as standby:
        eq((standby.health()["status"], standby.metric("standby_ready")), ("failed", 0))
        assert "has no index" in standby.ctl("promote", "--force", code=69)
        node.declare("long")
        node.declare("log", streams.arguments_of(segment=100_000))
        fill(node, "long", long)
        fill(node, "log", streams.entries(0, 500))
        add_state(node)
        assert pass_on(node, place, standby) > 11_000_000
        eq((standby.health()["status"], standby.metric("standby_ready")), ("ok", 1))
        assert not answers(standby.port) and not answers(standby.mqtt_port)
        for command in "list_queues", "start_app", "force_reset":
            assert "is a standby" in standby.tool(command)[2], command
        for step, party in enumerate((standby, node)):
            party.crash()
            eq(node.take("long"), long.pop(0))
            long.append(b"more")
            fill(node, "long", long[-1:])
            fill(node, "log", streams.entries(500 + 150 * step, 650 + 150 * step))
            assert (size := pass_on(node, place, standby)) < 5_000_000, f"{size} bytes in step {step}"
        with proxy.holding("GET", "data-") as is_held:
            fill(node, "long", [b"last"])
            fill(node, "brief", [b"expires"], {**PERSISTENT, "expiration": "1500"})
            back_up(node, place)
            until(is_held)
            standby.crash()
        fill(node, "long", [b"too late"])
        standby.ctl("promote")
        assert "a standby was promoted" in node.ctl("backup", place, code=69)
        assert "no standby" in standby.tool("promote")[2]
        fill(standby, "long", [b"new"])
        fill(standby, "log", streams.entries(800, 810))
        standby.crash()
        back_up(standby, place)
        assert bodies(empty(standby, "long")) == [*long, b"last", b"new"]
        with standby.visit() as ch:
            assert streams.read(ch, "log", "first", 810) == list(enumerate(streams.entries(0, 810)))
        check_state(standby)


@check
def a_restart_costs_no_new_download_unless_the_disk_went_back():
    place, backlog = store.place(), [os.urandom(100_000) for _ in range(40)]
    with Site(options=["--undo-window=0"]) as node, Standby(place) as standby:

        def leave_segment():
            node.declare("gone")
            fill(node, "gone", [bytes(100_000)] * 12)
            node.ctl("delete_queue", "gone")

        node.declare("q")
        fill(node, "q", backlog)
        leave_segment()
        for _ in range(2):  # The second round empties the standby's cache.
            pass_on(node, place, standby)
        leave_segment()
        node.kill()
        shutil.copytree(node.data, older := f"{node.directory}/older", ignore=shutil.ignore_patterns("*.sock"))
        node.start()
        fill(node, "q", [b"forgotten"])
        leave_segment()
        assert (size := pass_on(node, place, standby)) < 2_500_000, size
        node.kill()
        shutil.rmtree(node.data)
        os.rename(older, node.data)
        node.start()
        for _ in range(2):
            leave_segment()
        fill(node, "q", [b"in its place"])
        back_up(node, place)
        standby.ctl("promote")
        assert bodies(empty(standby, "q")) == [*backlog, b"in its place"]


@check
def a_queue_within_its_limit_of_bytes_loses_nothing():
    large = [bytes(100_000)] * 10
    with tempfile.TemporaryDirectory() as place, Site(place=place) as node, Standby(place) as standby:
        node.declare("q", {"x-max-length-bytes": 1_100_000})
        fill(node, "q", [*large, *numbers(0, 118)])
        pass_on(node, place, standby)
        for _ in large:
            node.take("q")
        fill(node, "q", large)
        pass_on(node, place, standby)
        standby.ctl("promote")
        eq(len(empty(standby, "q")), 128)


@check
def a_promotion_that_cannot_fetch_leaves_the_place_to_the_old_site():
    place = store.place()
    with Site() as node, Standby(place) as standby:
        node.declare("q")
        pass_on(node, place, standby)
        node.publish("q", b"late")
        with proxy.faulty(lambda request: s3.error(403, "AccessDenied") if request.is_for("GET", "data-") else None):
            back_up(node, place)
            assert "the old site keeps the place" in standby.ctl("promote", code=69)
        pass_on(node, place, standby)
        standby.ctl("promote")
        eq(bodies(empty(standby, "q")), [b"late"])


@check
def a_standby_claims_nothing_that_the_store_has_not_shown():
    place, is_lost, fault = store.place(), [], None

    def lose_takeover(request):
        if is_lost:
            return fault
        if request.is_for("PUT", "index"):
            is_lost.append(request.forward())
            raise ConnectionError("the answer is lost")

    with Site() as node, Standby(place) as standby:
        pass_on(node, place, standby)
        stale = 200, {"ETag": '"old"'}, store.object("GET", place, "index")
        pass_on(node, place, standby)
        with proxy.faulty(lambda request: request.is_for("GET", "index") and stale):
            standby.await_log("shows only older backups")
        assert b"empty its data directory" not in standby.log()
        with proxy.faulty(lose_takeover):
            for fault in s3.error(503, "SlowDown"), s3.error(403, "AccessDenied"):
                assert "may be shut out already" in standby.ctl("promote", code=69), fault
        assert "a standby was promoted" in node.ctl("backup", place, code=69)
        standby.ctl("promote")


@check
def a_standby_without_its_volumes_is_unhealthy_and_takes_no_place():
    place = store.place()
    with Site() as node, Standby(place, starts=False) as standby:
        volume = f"{standby.directory}/streams"
        with open(f"{standby.directory}/rabbitmq.conf", "a") as conf:
            conf.write(f"stream.data_dir = {volume}\n")
        standby.start()
        node.declare("q")
        node.publish("q", b"kept")
        pass_on(node, place, standby)
        os.rename(volume, volume + "-away")
        until(lambda: standby.health()["status"] == "failed", "the failed health check", 30)
        for options in (), ("--force",), ("--drill",):
            assert "mount that one" in standby.ctl("promote", *options, code=69)
        back_up(node, place)
        os.rename(volume + "-away", volume)
        standby.ctl("promote")
        eq(bodies(empty(standby, "q")), [b"kept"])


@check
def purged_messages_do_not_count_for_a_limit_of_bytes():
    large = [bytes(100_000)] * 10
    with tempfile.TemporaryDirectory() as place, Site(place=place) as node, Standby(place) as standby:
        node.declare("q", {"x-max-length-bytes": 1_100_000})
        fill(node, "q", large)
        node.ctl("purge_queue", "q")
        fill(node, "q", [*numbers(0, 118), *large])
        pass_on(node, place, standby)
        standby.ctl("promote")
        eq(len(empty(standby, "q")), 128)


@check
def a_drill_runs_no_links_and_leaves_the_place_alone():
    shovel = {"src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to"}
    with tempfile.TemporaryDirectory() as place, Site(place=place) as node:
        for name in "q", "from", "to":
            node.declare(name)
        node.publish("q", b"kept")
        node.ctl("set_parameter", "shovel", "s", json.dumps(shovel))
        with Standby(place, place=place, interval=1) as standby:
            pass_on(node, place, standby)
            before = fingerprint(place)
            standby.ctl("promote", "--drill")
            standby.publish("from", b"stays")
            eq(standby.take("q"), b"kept")
            assert "during a drill" in standby.tool("backup", place)[2]
            assert "in a drill" in standby.tool("promote")[2]
            assert "schedule" not in standby.api.get("/backup")
            eq((json.loads(standby.ctl("shovel_status", "--formatter", "json")), standby.take("from")), ([], b"stays"))
            eq(fingerprint(place), before)
            standby.crash()
            standby.ctl("promote")
            eq(standby.take("q"), b"kept")
            standby.publish("from", b"moves")
            until(lambda: empty(standby, "to"), "the shovel")
            standby.await_backup()


@check
def only_force_promotes_without_the_place_or_a_second_time():
    with Site() as node, Standby(place := store.place()) as first, Standby(place, "t") as second:
        node.declare("q")
        node.publish("q", b"kept")
        pass_on(node, place, first, second)
        first.ctl("promote")
        assert first.name in second.ctl("promote", code=69)
        for name in store.objects(place):
            store.object("DELETE", place, name)
        node.ctl("delete_queue", "q")
        for _ in range(2):
            back_up(node, place)
        second.await_log("holds other backups")
        until(lambda: second.metric("standby_following") == 0)
        with proxy.holding("GET", "index"):
            code, _, warning = second.tool("promote", "--force")
        assert code == 0 and "old site may still write" in warning, warning
        eq(second.take("q"), b"kept")


@check
def directories_of_brokers_and_standbys_are_not_mixed_up():
    with Site() as node, Standby(store.place()) as standby:
        eq(node.halt() + standby.halt(), [])
        node.options, standby.options = standby.options, node.options
        assert "holds the data of a broker" in node.refused()
        assert "data directory of a standby" in standby.refused()
        node.options = ["--standby=relative"]
        assert "absolute path" in node.refused()


@check
def a_mistyped_place_stops_only_a_standby_that_has_no_backup():
    with tempfile.TemporaryDirectory() as place, Standby(place) as standby:
        eq(standby.halt(), [])
        options = standby.options
        for wrong in f"{place}-typo", os.path.abspath(__file__), f"s3://{s3.BUCKET}-typo/site":
            standby.options = [*options, f"--standby={wrong}"]
            assert f"'{wrong}' does not exist" in standby.refused(PATIENCE)
    with Site() as node, Standby(place := store.place()) as standby:
        pass_on(node, place, standby)
        eq(standby.halt(), [])
        standby.options = [*standby.options, f"--standby={wrong}"]
        standby.start()
        until(lambda: b"NoSuchBucket" in standby.log(), "the warning")


@check
def a_standby_frees_what_was_consumed():
    with Site(options=["--undo-window=0"], keep=1) as node, Standby(place := store.place()) as standby:
        node.declare("q")
        node.declare("rare")
        for step in range(10):
            node.ctl("purge_queue", "q")
            fill(node, "q", [bytes(100_000)] * 40)
            fill(node, "rare", numbers(step, step + 1))
            pass_on(node, place, standby)

        def is_compacted():
            pass_on(node, place, standby)
            return sum(name.startswith("segment-") for name in os.listdir(standby.data)) < 9

        until(is_compacted, "the compaction", 60)
        ctl(standby.data, "promote")
        eq((bodies(empty(standby, "rare")), len(empty(standby, "q"))), (numbers(0, 10), 40))


main()
