# SPDX-License-Identifier: Apache-2.0
"""Ways to make a running broker short of file descriptors."""
import contextlib
import os
import resource
import socket

from harness import until

LIMIT = 256
# At this limit the node keeps 144 descriptors from clients, and 96 from callers at the port for nodes.
CLIENTS = 112
LOW_LIMIT = ["prlimit", f"--nofile={LIMIT}:{LIMIT}"]


def sockets_of(pid):
    count = 0
    for name in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            count += os.readlink(f"/proc/{pid}/fd/{name}").startswith("socket:")
    return count


@contextlib.contextmanager
def crowd(broker, *ports, size=LIMIT + 20):
    """Silent clients take every descriptor that the broker gives them. The others wait in the kernel's backlog."""
    with contextlib.ExitStack() as clients:
        for port in ports:
            for _ in range(size):
                clients.enter_context(socket.create_connection(("127.0.0.1", port)))
        until(lambda: sockets_of(broker.pid) >= CLIENTS, "the crowd is accepted")
        yield


@contextlib.contextmanager
def lowered(broker, soft):
    """The running process has a lower limit for a while, as after prlimit(1)."""
    kind = resource.RLIMIT_NOFILE
    before = resource.prlimit(broker.pid, kind)
    resource.prlimit(broker.pid, kind, (soft, before[1]))
    try:
        yield
    finally:
        if broker.alive():
            resource.prlimit(broker.pid, kind, before)
