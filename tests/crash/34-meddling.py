# SPDX-License-Identifier: Apache-2.0
# Other programs remove, swap, protect or freeze a node's files. timeout: 240
import shutil
import subprocess
import tempfile
from pathlib import Path

import streams
from broker import TokkiMQ
from durable import PERSISTENT
from frozen import thread_stopped
from harness import PATIENCE, TOKKI, check, connect, eq, main, skip, until
from management import Api

if not TOKKI:
    skip("changes the files of a TokkiMQ")

OPTIONS = ["--shards", "1", "--queue-memory", "1MiB", "--log-segment-size", "1MiB"]
BODIES = [bytes([number]) * 50_000 for number in range(200)]


def fill(ch, name, props=None):
    ch.queue(name, exclusive=False, durable=True)
    streams.append(ch, name, BODIES, props)


def assert_whole(ch, name):
    ch.consume(name, no_ack=True)
    assert [delivery.body for delivery in ch.deliveries(len(BODIES))] == BODIES


@check
def paging_goes_on_when_its_directory_is_removed():
    """The first removal comes before any paging. The second takes the current segment, and the messages in it."""
    with TokkiMQ(options=OPTIONS) as broker:
        ch, directory = connect(port=broker.port).channel(), Path(broker.data, "transient")
        for name in "first", "second":
            until(lambda: subprocess.call(["rm", "-r", directory]) == 0, "the removal")
            fill(ch, f"{name}-filler")
            until(lambda: list(directory.glob("segment-*")), "a new segment")
            fill(ch, name)
            assert_whole(ch, name)


@check
def no_message_is_paged_into_a_removed_segment():
    with TokkiMQ(options=[*OPTIONS, "--log-segment-size", "64MiB"]) as broker:
        ch, directory = connect(port=broker.port).channel(), Path(broker.data, "transient")
        fill(ch, "filler")
        until(lambda: list(directory.glob("segment-*")), "a segment")
        ch.rpc("queue.delete", queue="filler")
        until(lambda: subprocess.call(["rm", "-r", directory]) == 0, "the removal")
        fill(ch, "q")
        assert_whole(ch, "q")


@check
def a_link_in_place_of_a_segment_is_named_and_costs_no_message():
    with TokkiMQ(options=OPTIONS) as broker, tempfile.TemporaryDirectory() as elsewhere:
        fill(connect(port=broker.port).channel(), "q", PERSISTENT)
        eq(broker.halt(), [])
        segment = sorted(Path(broker.data).glob("segment-*"))[2]
        segment.symlink_to(moved := shutil.move(segment, elsewhere))
        for more in [], ["--recover"]:
            broker.options = [*OPTIONS, *more]
            said = broker.refused(PATIENCE)
            assert f"{segment.name} is a symbolic link" in said and "missing" not in said, said
        segment.unlink()
        shutil.move(moved, segment)
        broker.options = OPTIONS
        broker.start()
        assert_whole(connect(port=broker.port).channel(), "q")


@check
def an_immutable_segment_is_read():
    with TokkiMQ(options=OPTIONS) as broker:
        fill(connect(port=broker.port).channel(), "q", PERSISTENT)
        broker.kill()
        segments = sorted(Path(broker.data).glob("segment-*"))[:-2]
        if not shutil.which("chattr") or subprocess.call(["chattr", "+i", *segments]) != 0:
            broker.start()
            skip("cannot make a file immutable here")
        try:
            broker.start()
            assert_whole(connect(port=broker.port).channel(), "q")
        finally:
            subprocess.call(["chattr", "-i", *segments])


def first_file_of_new_stream(broker, name):
    """When a third file exists, the store has been told of the first."""
    ch, before = connect(port=broker.port).channel(), set(streams.files(broker))
    streams.declare(ch, name, stream_max_segment_size_bytes=1_000_000)
    for count in 1, 2, 3:
        streams.append(ch, name, [name.encode() * 1_100_000])
        until(lambda: len(set(streams.files(broker)) - before) == count, "a new file")
    return min(set(streams.files(broker)) - before)


@check
def the_file_of_another_stream_is_not_delivered():
    with TokkiMQ() as broker:
        own, other = (first_file_of_new_stream(broker, name) for name in "ab")
        eq(broker.halt(), [])
        own.write_bytes(other.read_bytes()[:16] + own.read_bytes()[16:])  # A damaged header alone does no harm.
        broker.start()
        eq(streams.read(connect(port=broker.port).channel(), "a", "first", 1)[0][0], 0)
        eq(broker.halt(), [])
        shutil.copy(other, own)
        assert "belongs to another stream" in broker.refused(PATIENCE)
        broker.options += ["--recover"]
        broker.start()
        offset, body = streams.read(connect(port=broker.port).channel(), "a", "first", 1)[0]
        eq((offset, body[:1]), (1, b"a"))
        assert own.with_name(f"foreign-{own.name}").read_bytes() == other.read_bytes()


@check
def files_that_are_swapped_while_the_node_runs_are_not_delivered():
    with TokkiMQ(options=["--management-port=0"]) as broker:
        own, other = (first_file_of_new_stream(broker, name) for name in "ab")
        right = own.read_bytes()
        shutil.copy(other, own)
        ch = connect(port=broker.port).channel()
        streams.subscribe(ch, "a", "first")
        eq(ch.wait("basic.deliver", "basic.cancel").name, "basic.cancel")
        until(lambda: b"belongs to another stream" in broker.log(), "the reason")
        assert "cannot be read from disk" in Api(broker.http_port()).get("/queues/%2F/a/browse", 503)["reason"]
        own.write_bytes(right)
        eq(streams.read(ch, "a", "first", 1)[0][1][:1], b"a")


@check
def a_hung_write_of_streams_is_logged():
    with TokkiMQ() as broker:
        first_file_of_new_stream(broker, "a")
        with thread_stopped(broker, "stream-copier") as is_stopped:
            if not is_stopped:
                skip("may not stop a thread")
            ch = connect(port=broker.port).channel()
            ch.publish("", "a", bytes(1_100_000))
            until(lambda: b"the disk of streams has not finished" in broker.log(), "the warning", 3 * PATIENCE)
        until(lambda: b"the disk of streams answers again" in broker.log(), "its end")


main()
