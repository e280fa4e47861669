# SPDX-License-Identifier: Apache-2.0
# Keys about what a node keeps: the guard against a reset, the directory of streams, and relaxed redeclarations.
# timeout: 120
import itertools
import os
import re
import shutil
import subprocess
from pathlib import Path

import backups
from cluster import Node
from configured import Configured
from harness import TOKKI, check, eq, main, skip, until
from streams import append, declare, entries, entry, read
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

UNEQUAL = re.compile("inequivalent arg")


def channel_of(broker):
    return connect(port=broker.port).channel()


def reset(broker):
    for command in "stop_app", "reset", "start_app":
        broker.ctl(command)


def kill_during_a_reset(broker, removal):
    """Returns False if the reset ends before it removes a file for that time."""
    broker.ctl("stop_app")
    kill = f"-einject=unlink,unlinkat:signal=KILL:when={removal}"
    command = ["strace", "-o/dev/null", "-etrace=unlink,unlinkat", kill, "-p", str(broker.pid)]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as tracer:
        try:
            if b"attached" not in tracer.stderr.readline():
                skip("cannot trace a process")
            is_killed = broker.tool("reset")[0] != 0
        finally:
            tracer.kill()
    broker.kill()
    return is_killed


@check
def a_killed_reset_leaves_all_data_or_none():
    node, outcomes = Node("r"), []
    for removal in itertools.count(1, 2):
        node.declare("before")
        is_killed = kill_during_a_reset(node, removal)
        node.start()
        outcomes.append(node.queues())
        if not is_killed:
            break
    eq(node.stop(), [])
    assert len(outcomes) > 3 and all(found == [] for found in outcomes[1:]), outcomes


@check
def a_node_that_has_lost_its_data_does_not_start():
    with Configured("prevent_startup_if_node_was_reset = true\n") as broker:
        reset(broker)
        broker.kill()
        broker.start()
        eq(broker.halt(), [])
        marker = Path(broker.data, "node_initialized.marker")
        for file in Path(broker.data).iterdir():
            if file.is_file() and file != marker:
                file.unlink()
        for _ in range(2):
            assert f"delete '{marker}'" in broker.refused()
        marker.unlink()
        broker.start()


def stream_files(directory):
    return sorted(Path(directory).glob("stream-*-*"))


def fill_stream(broker, directory):
    channel = channel_of(broker)
    declare(channel, "s", segment=5000)
    for body in entries(0, 20):
        append(channel, "s", [body])
    until(lambda: len(stream_files(directory)) >= 4, "the files of the stream")


def assert_stream_is_whole(broker):
    eq(read(channel_of(broker), "s", 0, 20), [(offset, entry(offset)) for offset in range(20)])


@check
def streams_have_a_directory_of_their_own():
    with Configured(starts=False) as broker:
        streams = Path(broker.directory, "streams")
        conf = f"stream.data_dir = {streams}\n"
        broker.write("rabbitmq.conf", conf)
        broker.start()
        fill_stream(broker, streams)
        eq(stream_files(broker.data), [])
        broker.kill()
        with Configured(conf, starts=False) as other:
            for _ in range(2):
                assert "Check that the data directory is mounted" in other.refused()
        for wrong in "", f"stream.data_dir = {streams}-not-mounted\n":
            broker.write("rabbitmq.conf", wrong)
            assert "has its streams in another directory" in broker.refused()
            eq(broker.check()[0], 2)
        broker.write("rabbitmq.conf", conf)
        broker.start()
        assert_stream_is_whole(broker)
        reset(broker)
        eq(stream_files(streams), [])


@check
def an_older_copy_of_the_data_directory_cuts_no_stream():
    for end in "halt", "kill":
        with Configured(starts=False) as broker:
            streams, current, old = Path(broker.directory, "streams"), broker.data, f"{broker.directory}/old"
            broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
            broker.start()
            eq(broker.halt(), [])
            for source, copy in (current, old), (streams, f"{old}-streams"):
                subprocess.run(["cp", "-a", "--sparse=always", source, copy], check=True)
            broker.data = old
            broker.write("rabbitmq.conf", f"stream.data_dir = {old}-streams\n")
            for _ in range(2 * (end == "halt")):  # The copy has had more starts than the original.
                broker.start()
                eq(broker.halt(), [])
            broker.data = current
            broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
            broker.start()
            fill_stream(broker, streams)
            getattr(broker, end)()
            broker.data = old
            assert "another copy of the data directory" in broker.refused()
            broker.data = current
            broker.start()
            assert_stream_is_whole(broker)
            eq(broker.halt(), [])
            for directory in old, streams:
                Path(directory, "stream-directory").unlink()
            broker.data = old
            broker.start()
            until(lambda: stream_files(streams) == [], "the end of the newer stream")


@check
def a_refused_start_on_older_streams_does_not_lock_the_right_ones_out():
    with Configured(starts=False) as broker:
        streams, old = Path(broker.directory, "streams"), f"{broker.directory}/old"
        broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
        broker.start()
        shutil.copytree(streams, old)
        fill_stream(broker, streams)
        eq(broker.halt(), [])
        broker.write("rabbitmq.conf", f"stream.data_dir = {old}\n")
        assert "nothing was changed" in broker.refused()
        broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
        broker.start()
        assert_stream_is_whole(broker)


@check
def a_start_on_an_empty_mount_point_does_not_lock_the_data_directory_out():
    with Configured(starts=False) as broker:
        streams, current = Path(broker.directory, "streams"), broker.data
        broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
        for broker.data in current, f"{broker.directory}/empty":
            broker.start()
            eq(broker.halt(), [])
        broker.data = current
        broker.start()
        fill_stream(broker, streams)
        eq(broker.halt(), [])
        broker.data = f"{broker.directory}/empty"
        assert "another copy of the data directory" in broker.refused()


@check
def restored_streams_take_the_place_of_the_old_ones():
    with Configured(starts=False) as broker:
        streams, path = Path(broker.directory, "streams"), f"{broker.directory}/backup"
        broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
        broker.start()
        fill_stream(broker, streams)
        backups.back_up(broker, path)
        eq(broker.halt(), [])
        shutil.rmtree(broker.data)
        backups.ctl(broker.data, "restore", path)
        for file in stream_files(broker.data):
            os.replace(file, streams / Path(file).name)
        assert "delete the file stream-directory beside them" in broker.refused()
        (streams / "stream-directory").unlink()
        broker.start()
        assert_stream_is_whole(broker)


@check
def existing_streams_must_be_moved():
    with Configured() as broker:
        fill_stream(broker, broker.data)
        eq(broker.halt(), [])
        streams = Path(broker.directory, "streams")
        broker.write("rabbitmq.conf", f"stream.data_dir = {streams}\n")
        assert "move the files stream-*" in broker.refused()
        streams.mkdir()
        for file in stream_files(broker.data):
            shutil.move(file, streams)
        broker.start()
        assert_stream_is_whole(broker)


@check
def the_data_directory_of_another_node_is_refused():
    with Configured() as other:
        fill_stream(other, other.data)
        eq(other.halt(), [])
        with Configured(f"stream.data_dir = {other.data}\n", starts=False) as broker:
            assert "streams of another node" in broker.refused()
        other.start()
        assert_stream_is_whole(other)


@check
def a_quorum_queue_may_be_declared_as_a_classic_one():
    key = "quorum_queue.property_equivalence.relaxed_checks_on_redeclaration"
    with Configured(f"{key} = true\n") as broker:
        channel = channel_of(broker)
        channel.queue("q", exclusive=False, durable=True, arguments={"x-queue-type": "quorum", "x-max-length": 5})
        for more in {}, {"x-queue-type": "classic", "x-max-priority": 3}:
            channel.queue("q", exclusive=False, auto_delete=True, arguments={"x-max-length": 5, **more})
        channel.refused(406, UNEQUAL, "queue.declare", queue="q", durable=True, arguments={"x-max-length": 6})
        channel.refused(406, UNEQUAL, "queue.declare", queue="q", durable=True,
                        arguments={"x-queue-type": "stream", "x-max-length": 5})
        eq(broker.halt(), [])
        broker.write("rabbitmq.conf", "")
        broker.start()
        channel = channel_of(broker)
        channel.refused(406, UNEQUAL, "queue.declare", queue="q", durable=True, arguments={"x-max-length": 5})


main()
