# SPDX-License-Identifier: Apache-2.0
"""Backups with messages: the tool's commands, and brokers that start from what is restored."""
import contextlib
import fcntl
import hashlib
import json
import os
import select
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from broker import SLOW, TokkiMQ
from durable import Node
from harness import eq, until
from management import Api

TOOL = os.path.join(os.path.dirname(os.environ["TOKKI_BIN"]), "tokkictl")
SMALL_FILES = ["--log-segment-size=1MiB", "--shards=2"]


def begin(data, *words, wrapper=()):
    command = [*wrapper, TOOL, "--data-dir", str(data), *map(str, words)]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def finish(tool, code=0):
    """What it says: on stdout, or when it fails, as it has to with a `code`, on stderr."""
    out, error = tool.communicate(timeout=8 * SLOW)
    eq(tool.returncode, code, f"{tool.args[3:]}: {out}{error}")
    return error if code else out


def ctl(data, *words, code=0, **options):
    return finish(begin(data, *words, **options), code)


def back_up(broker, path, *words):
    """Returns the figures of the finished backup."""
    return json.loads(ctl(broker.data, "backup", path, "--formatter", "json", *words))


def backs_up(broker, path):
    """Whether it works. After a fault in a cluster, a leader may be changing or a part may still run."""
    tool = begin(broker.data, "backup", path)
    print(tool.communicate()[1], end="")
    return tool.returncode == 0


def listing(path):
    """The rows of verify-backup."""
    return json.loads(ctl("nowhere", "verify-backup", path, "--formatter", "json"))


def counts(path):
    return {row["name"]: row["messages"] for row in listing(path)}


def restored(path, *words, options=SMALL_FILES):
    """A durable.Node that runs on a new data directory."""
    broker = TokkiMQ(options=options, starts=False)
    ctl(broker.data, "restore", path, *words)
    broker.start()
    return Node(own=broker)


def await_stored(node, stream, segments):
    """A stream's file exists before it counts as stored, and until then a backup takes its entries from the log."""
    api = Api(node.broker.http_port())
    until(lambda: api.get(f"/queues/%2F/{stream}")["segments"] >= segments, "the stream's files")


def fingerprint(path):
    """The names and bytes of all files below."""
    files = (file for file in Path(path).rglob("*") if file.is_file())
    return {str(file.relative_to(path)): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def largest(path, pattern):
    return max(Path(path).glob(pattern), key=lambda file: file.stat().st_size)


@contextlib.contextmanager
def holding_up(file):
    """Whoever opens the file waits for this lease until the block ends. The function says whether somebody does."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(file, "rb") as held:
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) != fcntl.F_WRLCK


def interrupt_restore(data, requests, *words):
    """The broker takes so many requests with messages, and the tool loses its connection before the last answer."""
    with tempfile.TemporaryDirectory() as front, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{front}/admin.sock")
        listener.listen()
        tool, peers, answering = begin(front, "restore", *words), {}, set()
        try:
            while True:
                ready = select.select([listener, *peers], [], [], 1)[0]
                assert ready or tool.poll() is None, f"the restore has ended: {tool.communicate()}"
                if not ready:
                    continue
                end = ready[0]
                if end is listener:
                    client, server = listener.accept()[0], socket.socket(socket.AF_UNIX)
                    server.connect(f"{data}/admin.sock")
                    peers.update({client: server, server: client})
                elif not (got := end.recv(1 << 20)):
                    peers.pop(peers[end]).close()
                    peers.pop(end).close()
                elif end in answering and got.startswith(b"HTTP/1.1 200"):
                    break
                else:
                    if got.startswith(b"POST /api/backup/") and (requests := requests - 1) == 0:
                        answering.add(peers[end])
                    peers[end].sendall(got)
        finally:
            for end in listener, *peers:
                end.close()
        return finish(tool, 69)


def as_a_node(node, method, path, body=None):
    """A request such as the coordinator of a backup sends."""
    command = ["curl", "-sSf", "--unix-socket", f"{node.data}/admin.sock", "-X", method]
    command += [f"http://node/api/backup/{path}", *(["-d", json.dumps(body)] if body else [])]
    return json.loads(subprocess.check_output(command))
