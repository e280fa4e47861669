# SPDX-License-Identifier: Apache-2.0
# The nodes ask each other at the port for tools, and leave room there for each other and for tools. timeout: 180
import contextlib
import http.client
import socket

from cluster import Node
from harness import check, eq, main, until
from management import Api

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
def the_limit_grows_with_that_of_open_files():
    with connections(many_files, 200, asks=False):
        many_files.ctl("status")


main()
