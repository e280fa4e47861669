# SPDX-License-Identifier: Apache-2.0
# A lack of room on a volume of 256 MiB refuses new work and nothing else, and ends with its cause. timeout: 300
import contextlib
import json
import os
import re
import shutil
import tempfile
import threading
from pathlib import Path

import amqp10_client
import backups
import codec
import mqtt_wire
import stomp_client
import stream_client
import streams
from amqp10_codec import message
from broker import TokkiMQ, free_port, rss_kib
from configured import run_tool
from durable import FILLER, PERSISTENT, take
from flood import flooding
from harness import PATIENCE, TOKKI, Closed, check, eq, main, memory_below, skip, until
from management import Api
from mount import Mount

if not TOKKI:
    skip("starts TokkiMQ on a small disk")

MQTT_PORT, STREAM_PORT = free_port(), free_port()
SIZE = 200_000
TO_WORK = {"destination": "/amq/queue/work", "persistent": "true"}


def body(number):
    return (b"%d/" % number + FILLER)[:SIZE]


class Site(stomp_client.Server):
    """A node with all protocols and the default sizes. The queue "kept" has small messages that must outlive it all."""

    def __init__(self, mount, *settings, has_data=True):
        broker, self.mount = TokkiMQ(wrapper=mount.wrapper, starts=False), mount
        if has_data:
            broker.data = f"{mount.path}/data"
        ports = f"mqtt.listeners.tcp.1 = {MQTT_PORT}", f"stream.listeners.tcp.1 = {STREAM_PORT}"
        plugins = "rabbitmq_management,rabbitmq_stomp,rabbitmq_mqtt,rabbitmq_stream"
        super().__init__(*ports, *settings, plugins=plugins, broker=broker)
        self.open()
        for name in "kept", "work", "probe":
            self.ch.queue(name, exclusive=False, durable=True)
        self.kept = [b"%d" % number for number in range(3000)]
        self.put("kept", self.kept)

    def open(self):
        self.ch, self.api = self.amqp(), Api(self.broker.http_port())

    def put(self, queue, bodies, props=PERSISTENT):
        streams.append(self.ch, queue, bodies, props)

    def has_alarm(self):
        return self.api.send("GET", "/health/checks/alarms")[0] == 503

    def fill(self):
        """The node may take or free some room meanwhile."""
        until(lambda: self.take_all_room() and self.has_alarm(), "the alarm on a full disk")

    def take_all_room(self):
        self.mount.fill(0)
        return self.mount.free_bytes() == 0

    def take_all_inodes(self):
        with contextlib.suppress(OSError):
            for number in range(os.statvfs(self.mount.outside).f_files):
                Path(self.mount.outside, f"other-{number}").touch()

    def flood(self, *queues, props=PERSISTENT):
        """Publishes to the queues in turn, as fast as the node takes it, until the alarm."""
        ch = self.amqp()

        def publish():
            with contextlib.suppress(OSError, Closed):
                for number in range(10**6):
                    ch.publish("", queues[number % len(queues)], body(number), props)

        thread = threading.Thread(target=publish)
        thread.start()
        until(self.has_alarm, "the alarm", 4 * PATIENCE)
        ch.c.sock.shutdown(2)
        thread.join()

    def is_served_again(self):
        until(lambda: not self.has_alarm(), "the end of the alarm")
        self.put("probe", [b"again"])
        eq(self.ch.get("probe").body, b"again")

    def restart(self):
        self.broker.kill()
        self.start()
        self.open()


@contextlib.contextmanager
def small_volume(*settings, options="size=256m"):
    with Mount("tmpfs", options) as mount, Site(mount, *settings) as site:
        yield site
        site.restart()
        assert [one.body for one in take(site.ch, "kept")] == site.kept
        site.ch.c.end()


def consume(ch, queue, count):
    """Returns the numbers of so many messages, which are whole and acknowledged one by one."""
    numbers = []
    ch.rpc("basic.qos", prefetch_count=20)
    tag = ch.consume(queue)
    for _ in range(count):
        one = ch.delivery()
        numbers.append(int(one.body.split(b"/", 1)[0]))
        assert one.body == body(numbers[-1])
        ch.ack(one.delivery_tag)
    ch.rpc("basic.cancel", consumer_tag=tag)
    return numbers


@check
def a_backlog_is_consumed():
    for props in PERSISTENT, {}:
        with small_volume("tokkimq.queue_memory = 4MiB") as site:
            site.flood("work", props=props)
            count = site.ch.count("work")
            assert count * SIZE > 100e6, f"the volume took only {count} messages"
            eq(consume(site.ch, "work", count), list(range(count)))
            site.is_served_again()


@check
def a_purge_frees_a_part_of_each_segment_on_a_full_disk():
    with small_volume("disk_free_limit.absolute = 20MB") as site:
        site.ch.queue("other", exclusive=False, durable=True)
        for first in range(0, 600, 4):
            site.put("work", [body(number) for number in range(first, first + 3)])
            site.put("other", [body(0)])
        site.fill()
        eq(site.ch.rpc("queue.purge", queue="other").message_count, 150)
        site.is_served_again()
        # The store's own alarm comes and goes meanwhile, and the log tells of one disk alarm.
        changes = re.findall(rb"disk resource limit alarm (set|cleared)", site.broker.log())
        assert all(first != second for first, second in zip(changes, changes[1:])), changes
        site.restart()
        eq(consume(site.ch, "work", 450), [number for number in range(600) if number % 4 != 3])


@check
def an_alarm_rewrites_no_backlog_of_which_nothing_has_gone():
    """Four of these messages leave a fifth of a segment unwritten."""
    with Mount("tmpfs", "size=256m") as mount, Site(mount) as site:
        data = Path(mount.outside, "data")

        def checkpoints_after_a_change():
            site.ch.queue("brief", exclusive=False, durable=True)
            site.ch.rpc("queue.delete", queue="brief")
            return max((int(file.name.split("-")[1], 16) for file in data.glob("checkpoint-*")), default=0)

        # The older segments have padding, and the newest one gets the dead records of the changes.
        older = set(data.glob("segment-*"))
        for _ in range(20):
            site.put("work", [os.urandom(850_000)])
        backlog = set(sorted(set(data.glob("segment-*")) - older)[:-1])
        assert len(backlog) >= 3, backlog
        site.ctl("set_disk_free_limit", "1GB")
        until(site.has_alarm, "the alarm")
        first = checkpoints_after_a_change()
        until(lambda: checkpoints_after_a_change() >= first + 4, "four checkpoints", 2 * PATIENCE)
        assert backlog <= set(data.iterdir())
        site.ch.c.end()


@check
def a_node_starts_on_a_full_disk_and_is_drained():
    for stop in TokkiMQ.kill, TokkiMQ.halt:
        with small_volume() as site:
            site.put("work", [body(number) for number in range(400)])
            assert not stop(site.broker)
            site.mount.fill(0)
            site.start()
            site.open()
            assert site.has_alarm()
            eq(consume(site.ch, "work", 400), list(range(400)))
            site.is_served_again()


@check
def acknowledgements_go_on_while_another_program_takes_all_that_is_freed():
    """Each declaration is a write of its own, and together they fill several segments."""
    with small_volume("tokkimq.log_segment_size = 1MiB") as site:
        site.fill()
        for _ in range(800):
            site.ch.ack(site.ch.get("kept", no_ack=False).delivery_tag)
            site.ch.queue("brief", exclusive=False, durable=True)
            site.ch.rpc("queue.delete", queue="brief")
            site.take_all_room()
        del site.kept[:800]
        site.mount.give_back()
        site.is_served_again()
        site.kept.append(b"last")
        site.put("kept", [b"last"])  # With its confirm, the acknowledgements are on the disk.


@check
def a_backlog_expires():
    with small_volume() as site:
        site.put("work", [body(0)] * 400, {**PERSISTENT, "expiration": "3600000"})
        site.fill()
        policy = {"pattern": "^work$", "definition": {"expires": 1}}
        eq(site.api.send("PUT", "/policies/%2F/brief", policy)[0], 201)
        site.is_served_again()


def dead_letter_all(site: Site, pattern: str) -> None:
    definition = {"max-length": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "work"}
    eq(site.api.send("PUT", "/policies/%2F/dead", {"pattern": pattern, "definition": definition})[0], 201)


def broadcast(site: Site, queues: int, count: int, props: dict) -> None:
    """The queues are "copy0", "copy1" and so on."""
    for index in range(queues):
        site.ch.queue(f"copy{index}", exclusive=False, durable=True)
    others = [f"copy{index}" for index in range(1, queues)]
    site.put("copy0", [body(number) for number in range(count)], {**props, "headers": {"CC": others}})


@check
def a_backlog_is_dead_lettered_on_a_full_disk():
    """The letters of one queue only move. Those of a broadcast need several times the room of their originals."""
    for queues, count in (1, 400), (2, 400):
        with small_volume() as site:
            broadcast(site, queues, count, PERSISTENT)
            site.fill()
            dead_letter_all(site, "^copy")
            until(lambda site=site: site.ch.count("work") > 0, "the first dead letter")
            eq(sorted(consume(site.ch, "work", queues * count)), sorted(queues * list(range(count))))
            site.is_served_again()


@contextlib.contextmanager
def full_spill():
    """The transient messages of one transaction exceed the volume."""
    with small_volume("tokkimq.queue_memory = 1MiB", "disk_free_limit.absolute = 0", options="size=64m") as site:
        names, large = [f"copy{index}" for index in range(30)], os.urandom(3_000_000)
        for name in names:
            site.ch.queue(name, exclusive=False, durable=True)
        ch = site.amqp()
        ch.rpc("tx.select")
        for name in names:
            ch.publish("", name, large)
        ch.rpc("tx.commit")
        until(site.has_alarm, "the alarm")
        yield site, names, large


@check
def paged_messages_that_found_no_room_are_delivered():
    with full_spill() as (site, names, large):
        # Without acknowledgements nothing is freed meanwhile.
        for name in names:
            assert site.ch.get(name, no_ack=False).body == large
        for name in names:
            site.ch.rpc("queue.delete", queue=name)
        site.is_served_again()


@check
def paged_messages_that_found_no_room_do_not_fail_a_stop():
    with full_spill() as (site, _, _):
        eq(site.broker.halt(PATIENCE), [])
        site.start()


@check
def a_transient_broadcast_is_paged_once_for_each_thread():
    """The broadcast is large enough to make sweeps of the spill due while its queues page it out."""
    for shards in 1, 2:
        with small_volume("tokkimq.queue_memory = 1MiB") as site:
            site.broker.options += ["--shards", str(shards)]
            site.restart()
            broadcast(site, 200, 100, {})
            for name in "copy0", "copy100", "copy199":
                eq(consume(site.ch, name, 100), list(range(100)))
            site.is_served_again()
            site.broker.kill()
            spill = b"".join(path.read_bytes() for path in Path(site.mount.outside, "data/transient").glob("segment-*"))
            copies = len(re.findall(re.escape(b"/" + FILLER[:32]), spill))
            assert 50 <= copies <= 120 * shards, copies


@check
def the_dead_letters_of_a_broadcast_wait_for_room_without_filling_the_memory():
    """The letters have 600 MB. After a restart, each queue reads its own copy of the originals."""
    for props in {}, PERSISTENT:
        with small_volume("vm_memory_high_watermark.absolute = 100MiB", "tokkimq.queue_memory = 8MiB") as site:
            broadcast(site, 150, 20, props)
            dead_letter_all(site, "^copy")
            until(lambda site=site: b"wait until the disk has room" in site.broker.log(), "the warning")
            if props:
                site.restart()
            site.ch.rpc("basic.qos", prefetch_count=20)
            site.ch.consume("work")
            missing = {(f"copy{index}", number) for index in range(150) for number in range(20)}
            while missing:
                letter = site.ch.delivery()
                missing.discard((letter.props["headers"]["x-first-death-queue"], int(letter.body.partition(b"/")[0])))
                site.ch.ack(letter.delivery_tag)
            memory_below(rss_kib(site.broker.pid, "VmHWM"), 300 << 10, "the peak in KiB")


@check
def the_dead_letters_of_a_tenant_s_broadcast_raise_no_disk_alarm():
    with small_volume(options="size=480m") as site:
        site.mount.fill(230 << 20)
        site.api.put("/vhost-limits/%2F/max-bytes", {"value": 5_000_000})
        names = [site.ch.queue(f"copy{index}", exclusive=False, durable=True) for index in range(1000)]
        site.put(names[0], [body(0)], {**PERSISTENT, "headers": {"CC": names[1:]}})
        dead_letter_all(site, "^copy")
        until(lambda: b"the disk is nearly full" in site.broker.log() or site.has_alarm(), "waiting letters")
        assert b"disk resource limit alarm" not in site.broker.log()
        site.mount.give_back()
        site.ch.consume("work", no_ack=True)
        assert all(site.ch.delivery(patience=4 * PATIENCE).body == body(0) for _ in names)
        assert b"disk resource limit alarm" not in site.broker.log()


@check
def an_undo_stops_before_its_copies_end_the_undo_window():
    def undelete(name):
        site.api.send("POST", f"/deleted-queues/%2F/{name}", {})
        until(lambda: all(job["state"] != "running" for job in site.api.get("/jobs")), "the job's end", 30)
        return max(site.api.get("/jobs"), key=lambda job: job["id"])["reason"]

    with small_volume(options="size=480m") as site:
        site.mount.fill(260 << 20)
        names = [f"copy{index}" for index in range(12)]
        broadcast(site, len(names), 100, PERSISTENT)
        for name in names:
            site.ch.rpc("queue.delete", queue=name)
        stopped, reason = next((index, reason) for index, name in enumerate(names) if (reason := undelete(name)))
        assert "the disk has no room" in reason, reason
        site.mount.give_back()
        for name in names[stopped], names[-1]:
            eq(undelete(name), "")
            eq(consume(site.ch, name, 100), list(range(100)))


@check
def a_dead_letter_that_is_larger_than_the_reserve_waits_for_room():
    with small_volume("max_message_size = 100000000") as site:
        large = os.urandom(40_000_000)
        broadcast(site, 1, 10, PERSISTENT)
        site.ch.queue("large", exclusive=False, durable=True)
        site.put("large", [large])
        site.fill()
        dead_letter_all(site, "^large")
        until(lambda: re.search(rb"has no room for it|wait until the disk has room", site.broker.log()), "the warning")
        eq(site.ch.rpc("queue.purge", queue="copy0").message_count, 10)
        site.mount.give_back()
        assert until(lambda: site.ch.get("work"), "the dead letter").body == large
        site.is_served_again()


@check
def many_messages_that_end_at_once_do_not_stop_the_store():
    with small_volume("disk_free_limit.absolute = 0", options="size=64m") as site:
        broadcast(site, 1, 10, PERSISTENT)
        channels = [site.amqp() for _ in range(120)]
        piece = codec.frame(codec.BODY, 1, bytes(100_000))
        begin = codec.method_frame(1, "basic.publish", routing_key="work") + codec.header_frame(1, 900_001, PERSISTENT)
        for ch in channels:
            ch.c.write(begin + piece * 9)
            ch.c.channel(2)  # The answer shows that all was read.
        for ch in channels:
            ch.c.write(codec.frame(codec.BODY, 1, b"x"))
        until(site.has_alarm, "the alarm", 2 * PATIENCE)
        eq(site.ch.rpc("queue.purge", queue="copy0").message_count, 10)
        site.ch.rpc("queue.delete", queue="work")
        site.is_served_again()


@check
def an_import_that_does_not_fit_is_refused():
    with small_volume() as site:
        parameters = [{"name": f"p{index}", "value": "x" * 50_000} for index in range(150)]
        site.fill()
        status, _, text = site.api.send("POST", "/definitions", {"global_parameters": parameters})
        eq((status, b"the import does not fit on the disk" in text), (400, True))
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump({"global_parameters": parameters}, file)
            file.flush()
            data = f"{site.mount.outside}/data"
            said = run_tool("rabbitmqctl", "--data-dir", data, "import_definitions", file.name, code=69)
        assert "the import does not fit on the disk" in said, said


@check
def what_is_larger_than_the_disk_is_refused():
    with small_volume("disk_free_limit.absolute = 0", "max_message_size = 100000000", options="size=64m") as site:
        piece, count, text = bytes(500_000), 135, "does not fit on the disk"
        ch = site.amqp()
        ch.rpc("tx.select")
        for _ in range(count):
            ch.publish("", "work", piece, PERSISTENT)
        ch.refused(406, re.compile(f"the transaction {text}"), "tx.commit")

        ch = site.amqp()
        ch.publish("", "work", piece * count, PERSISTENT)
        ch.closed(406, re.compile(f"the message {text}"), "basic.publish")

        stomp = site.client()
        stomp.send("BEGIN", transaction="t")
        for _ in range(count):
            stomp.send("SEND", piece.replace(b"\0", b"x"), transaction="t", **TO_WORK)
        stomp.send("COMMIT", transaction="t")
        assert text.encode() in stomp.wait("ERROR").body

        streams.declare(site.ch, "s")
        stream = stream_client.Client(stomp_client.dial(STREAM_PORT)).greet().authenticate().open()
        stream.declare("s")
        stream.send_entries([stream_client.entry(piece)] * count)
        eq(len(stream.errors()), count)
        eq(site.ch.count("work"), 0)
        site.is_served_again()


@check
def large_writes_that_fit_take_turns():
    """A write counts twice until the disk is measured again, so most of these have to wait."""
    with small_volume("disk_free_limit.absolute = 0", "stomp.max_frame_size = 9000000", options="size=96m") as site:
        large, ch, stomp = b"x" * 8_000_000, site.amqp(), site.client()
        ch.rpc("tx.select")
        for _ in range(2):
            ch.publish("", "work", large, PERSISTENT)
        ch.rpc("tx.commit")
        stomp.call("SEND", large, **TO_WORK)
        stomp.send("BEGIN", transaction="t")
        stomp.send("SEND", large, transaction="t", **TO_WORK)
        stomp.call("COMMIT", transaction="t")
        eq([one.body == large for one in take(site.ch, "work")], [True] * 4)


@check
def publishers_whose_large_messages_wait_for_room_are_told_of_the_alarm():
    with Mount("tmpfs", "size=120m") as mount, Site(mount) as site:
        with flooding(site.amqp, "work", 8_000_000) as channels:
            for ch in channels:
                eq(ch.c.wait(0, "connection.blocked").reason, "low on disk")
            until(lambda: site.ctl("list_connections", "state").count("blocked") == 8, "their state")
            site.ch.rpc("queue.delete", queue="work")
            for ch in channels:
                ch.c.wait(0, "connection.unblocked")


@check
def a_flood_that_fills_the_disk_again_and_again_leaves_room_for_acknowledgements():
    """The limit is so low that only the store's reserve helps. Once the consumer has caught up, writes are deferred."""
    with small_volume("disk_free_limit.absolute = 1MB", options="size=80m") as site:
        for _ in range(3):
            with flooding(site.amqp, "work", 100_000):
                until(site.has_alarm, "the alarm", 4 * PATIENCE)
                reader = site.amqp()
                reader.rpc("basic.qos", prefetch_count=200)
                reader.consume("work")
                for _ in range(2000):
                    reader.ack(reader.delivery().delivery_tag)
            reader.c.end()
            until(lambda: site.ch.rpc("queue.purge", queue="work").message_count == 0, "the last messages")
            site.is_served_again()


@check
def so_does_a_flood_of_small_broadcasts():
    with small_volume("disk_free_limit.absolute = 1MB", options="size=80m") as site:
        for size, publishers in (1000, 60), (200, 30), (20, 30):
            names = [site.ch.queue(f"copy{index}", exclusive=False, durable=True) for index in range(200)]
            for name in names:
                site.ch.bind(name, "amq.fanout", "")
            with flooding(site.amqp, "", size, publishers, exchange="amq.fanout") as channels:
                for ch in channels:
                    ch.c.wait(0, "connection.blocked", patience=8 * PATIENCE)
            for name in names:
                site.ch.rpc("queue.delete", queue=name)
            site.is_served_again()


@check
def a_close_does_not_overtake_a_message_that_waits_for_room():
    with small_volume("disk_free_limit.absolute = 0", "max_message_size = 100000000", options="size=96m") as site:
        ch = site.amqp()
        for size in 24_000_000, 10_000_000:
            ch.publish("", "work", bytes(size), PERSISTENT)
        ch.c.end()
        eq(site.ch.count("work"), 2)


@check
def the_deletion_of_a_file_of_a_stream_is_logged():
    with Mount("tmpfs", "size=256m") as mount, Site(mount) as site:
        streams.declare(site.ch, "s")
        site.put("s", [body(0)] * 50)
        file = until(lambda: next(Path(mount.outside, "data").glob("stream-*"), None), "a file of the stream")
        until(lambda: body(0) in file.read_bytes(), "a message in the file")
        file.unlink()
        site.put("s", [body(1)] * 50)
        until(lambda: b"a stream's file was deleted" in site.broker.log(), "the error in the log")
        site.ch.c.end()


@check
def streams_are_read_trimmed_and_deleted():
    with small_volume() as site:
        streams.declare(site.ch, "s", segment=4_000_000)
        site.flood("s")
        eq([entry for _, entry in streams.read(site.ch, "s", "first", 500)] == list(map(body, range(500))), True)
        policy = {"pattern": "^s$", "definition": {"max-length-bytes": 20_000_000}}
        eq(site.api.send("PUT", "/policies/%2F/short", policy)[0], 201)
        site.is_served_again()
        streams.declare(site.ch, "t")
        site.put("t", [body(0)] * 400)
        site.fill()
        site.ch.rpc("queue.delete", queue="t")
        site.is_served_again()


@check
def each_protocol_and_a_backup_while_the_disk_is_full():
    with small_volume() as site, tempfile.TemporaryDirectory() as backup:
        streams.declare(site.ch, "s")
        site.put("s", [b"old"])
        site.put("work", [b"for STOMP", b"for AMQP 1.0"])
        subscriber = mqtt_wire.Client(MQTT_PORT).connect("sub", clean=False)
        subscriber.subscribe("t")
        site.fill()
        # The message store's own alarm may come first, and may end when it has freed a file.
        until(lambda: b"Free disk space is insufficient" in site.broker.log(), "the alarm that lasts")

        stomp = site.client()
        stomp.subscribe("/amq/queue/work", ack="client-individual", **{"prefetch-count": 1})
        eq(stomp.message().body, b"for STOMP")
        session = amqp10_client.session_at(site.broker)
        eq(amqp10_client.bodies([session.receiver("/queues/work", credit=1).get()]), [b"for AMQP 1.0"])
        eq(streams.read(site.ch, "s", "first", 1), [(0, b"old")])
        site.ctl("backup", backup)
        eq(backups.counts(backup)["kept"], len(site.kept))

        stomp.send("SEND", b"STOMP", destination="/amq/queue/probe", persistent="true")
        mqtt = mqtt_wire.Client(MQTT_PORT).connect()
        mqtt.write(mqtt.publish_packet("t", b"MQTT", qos=1))
        stream = stream_client.Client(stomp_client.dial(STREAM_PORT)).greet().authenticate().open()
        stream.declare("s")
        stream.send_entries([stream_client.entry(b"new")])
        until(lambda: site.ctl("list_connections", "state").count("blocked") >= 3, "blocked publishers")

        site.mount.give_back()
        eq(until(lambda: site.ch.get("probe")).body, b"STOMP")
        subscriber.gets(b"MQTT")
        stream.confirms(1)
        site.is_served_again()
        sender = amqp10_client.session_at(site.broker).sender("/queues/probe")
        eq(sender.outcome(message(b"AMQP 1.0", header={"durable": True})).kind, "accepted")


@check
def no_inodes():
    with small_volume(options="size=256m,nr_inodes=200") as site:
        site.put("work", [body(0)] * 500)
        site.take_all_inodes()
        until(lambda: b"out of inodes" in site.broker.log(), "the cause in the log")
        assert site.has_alarm()
        site.restart()
        until(lambda: b"check the free inodes" in site.broker.log(), "the advice of the start")
        site.ch.rpc("queue.purge", queue="work")
        site.is_served_again()


@check
def no_inodes_and_no_reserve():
    """Releases before 0.12.0 left no reserve, and the notes of the newest files may get the last inodes."""
    with small_volume("tokkimq.log_segment_size = 1MiB", options="size=256m,nr_inodes=200") as site:
        site.put("work", [body(0)] * 300)
        eq(site.broker.halt(), [])
        data = Path(site.mount.outside, "data")
        for file in *data.rglob("reserve-*"), *data.rglob("spare*"):
            file.unlink()
        site.take_all_inodes()
        site.start()
        site.open()
        site.ch.rpc("queue.purge", queue="work")
        site.is_served_again()


@check
def no_inodes_no_reserve_and_no_checkpoint():
    """A release before 0.12.0 was killed before its first checkpoint, and had no spare file."""
    with Mount("tmpfs", "size=256m,nr_inodes=200") as mount, Site(mount, "tokkimq.log_segment_size = 4MiB") as site:
        site.put("work", [body(0)] * 50)
        site.broker.kill()
        data = Path(mount.outside, "data")
        # This release may have written a checkpoint already. Each segment has live messages, so all are still there.
        for pattern in "reserve-*", "spare*", "newest-*", "*checkpoint*":
            for file in list(data.rglob(pattern)):
                file.unlink()
        for name in "tokkimq.format", "tokkimq.lock":
            Path(data, "transient", name).touch()
        site.take_all_inodes()
        site.start()
        site.open()
        until(site.has_alarm, "the alarm")
        site.ch.rpc("queue.purge", queue="kept")
        until(lambda: list(data.glob("checkpoint-*")), "a checkpoint that frees no segment")
        site.ch.rpc("queue.purge", queue="work")
        until(lambda: len(list(data.glob("segment-*"))) == 1, "the end of the purged segments")
        site.ch.c.end()


@contextlib.contextmanager
def second_volume(*settings):
    """The data directory has room. The settings may name a small volume as {other}."""
    with Mount("tmpfs", "size=64m") as mount:
        with Site(mount, *(setting.format(other=mount.path) for setting in settings), has_data=False) as site:
            yield site
            site.ch.c.end()


@check
def the_volume_of_the_streams_is_full():
    """Without a limit, only the refused write tells of it."""
    for limit in "20MB", "0":
        with second_volume("stream.data_dir = {other}/streams", f"disk_free_limit.absolute = {limit}") as site:
            streams.declare(site.ch, "s", segment=400_000)
            site.take_all_room()
            if limit == "0":
                site.put("s", [3 * body(0)])  # a second publish could meet the alarm
            until(site.has_alarm, "the alarm")
            until(lambda: f"{site.mount.path}/streams free_bytes=".encode() in site.broker.log(), "the cause")
            site.mount.give_back()
            site.is_served_again()
            site.put("s", [body(0)] * 3)
            until(lambda: site.api.get("/queues/%2F/s")["segments"] > 0, "a file of the stream")


@check
def a_directory_in_the_data_directory_is_a_volume_of_its_own():
    with second_volume("disk_free_limit.absolute = 20MB") as site:
        for name in "transient", "etcd":
            eq(site.broker.halt(), [])
            directory = Path(site.broker.data, name)
            shutil.rmtree(directory, ignore_errors=True)
            Path(site.mount.outside, name).mkdir()
            directory.symlink_to(f"{site.mount.path}/{name}")
            site.start()
            site.open()
            site.fill()
            until(lambda: f"{directory} free_bytes=".encode() in site.broker.log(), "the cause")
            site.mount.give_back()
            site.is_served_again()
            eq(site.broker.halt(), [])
            directory.unlink()
            site.start()
        site.open()


@check
def logging_resumes():
    """The log has a volume of its own, which has neither blocks nor inodes when the node starts."""
    with Mount("tmpfs", "size=1m,nr_inodes=2") as mount:
        mount.fill(0)
        with TokkiMQ(wrapper=mount.wrapper, starts=False) as broker:
            broker.options += ["--config", f"{broker.directory}/log.conf"]
            Path(broker.options[-1]).write_text(f"log.file = {mount.path}/node.log\nlog.console = true\n")
            broker.start()
            mount.give_back()
            log = Path(mount.outside, "node.log")

            def has_new_line():
                amqp10_client.session_at(broker).peer.close()
                return os.path.exists(log) and "connection" in log.read_text()

            until(has_new_line, "a line in the log file")


main()
