# SPDX-License-Identifier: Apache-2.0
# The nodes ask each other at the port for tools, and leave room there for each other and for tools. timeout: 180
import concurrent.futures
import contextlib
import http.client
import os
import signal
import socket

from cluster import Node
from harness import PATIENCE, check, eq, main, until
from management import Api
from wire import connect

few_files, many_files = (Node(name, options=["--shards=1", "--management-port=0"],
                              wrapper=["prlimit", f"--nofile={limit}"]) for name, limit in (("a", 1024), ("b", 4096)))


@contextlib.contextmanager
def connections(node, count, asks):
    """Another node keeps such a connection for each request that it has had under way at one time."""
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            client = stack.enter_context(contextlib.closing(http.client.HTTPConnection("node")))
            client.sock = socket.socket(socket.AF_UNIX)
            client.sock.connect(f"{node.data}/admin.sock")
            if asks:
                client.request("GET", "/api/version")
                client.getresponse().read()
        yield


@check
def a_full_port_is_named():
    many_files.ctl("stop_app")
    with connections(few_files, 80, asks=False):
        assert "too many connections" in many_files.ctl("join_cluster", few_files.name, code=69)
        for command in "status", "list_queues", "cluster_status":
            assert "too many connections" in few_files.ctl(command, code=69), command


@check
def idle_connections_leave_room():
    until(lambda: few_files.tool("ping")[0] == 0, "room at the port")
    many_files.join(few_files)
    with connections(few_files, 100, asks=True):
        few_files.ctl("status")
        eq([node["running"] for node in Api(many_files.http_port()).get("/nodes")], [True, True])


@check
def reads_of_each_others_queues_do_not_wait_for_each_other():
    """A queue's node asks the other node for its consumers, and that one asks back for their state."""
    apis = [Api(node.http_port()) for node in (few_files, many_files)]
    for i, api in enumerate(apis):
        api.put(f"/queues/%2f/q{i}", {"durable": True})
    channels = [connect(port=node.port).channel() for node in (many_files, few_files)]
    for i, channel in enumerate(channels):
        channel.consume(f"q{i}")
    with concurrent.futures.ThreadPoolExecutor(160) as pool:
        rows = pool.map(lambda i: apis[i].get(f"/queues/%2f/q{1 - i}"), [0, 1] * 80, timeout=PATIENCE)
        eq([row["state"] for row in rows], ["running"] * 160)


@check
def the_limit_grows_with_that_of_open_files():
    with connections(many_files, 200, asks=False):
        many_files.ctl("status")


@check
def a_burst_above_the_limit_does_not_lock_the_port():
    """The connections of a burst are all accepted before the HTTP library has counted the first."""
    for _ in range(10):
        with connections(few_files, 120, asks=False):
            os.kill(few_files.pid, signal.SIGSTOP)
            with contextlib.ExitStack() as stack:
                for _ in range(60):
                    (client := stack.enter_context(socket.socket(socket.AF_UNIX))).setblocking(False)
                    client.connect_ex(f"{few_files.data}/admin.sock")
                os.kill(few_files.pid, signal.SIGCONT)
                few_files.tool("ping", "--timeout", "5")
        until(lambda: few_files.tool("ping", "--timeout", "5")[0] == 0, "room at the port")


main()
