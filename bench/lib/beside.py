# SPDX-License-Identifier: Apache-2.0
"""TokkiMQ, RabbitMQ 4.2 and other running brokers take turns, and their medians stand in one table."""
import argparse
import contextlib
import os
import signal
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from broker import Oracle, has_rabbitmq

Result = tuple[float, float]  # a rate, and the broker's CPU ns for each message
# The scheme of a peer's URI says which bench measures it, so that `make bench` can give all peers to each bench.
SCHEMES = {"amqp": 5672, "amqps": 5671, "amqp10": 5672, "stream": 5552, "mqtt": 1883, "cluster": 5672}


@dataclass
class Broker:
    name: str
    uri: str
    pid: int
    is_ours: bool = False  # It rests while the others are measured.

    @property
    def port(self) -> int:
        return urlsplit(self.uri).port or SCHEMES[urlsplit(self.uri).scheme]

    @contextlib.contextmanager
    def awake(self) -> Iterator[None]:
        if self.is_ours:
            os.kill(self.pid, signal.SIGCONT)
            time.sleep(0.5)  # Its timers catch up first.
        try:
            yield
        finally:
            if self.is_ours:
                os.kill(self.pid, signal.SIGSTOP)


def parse_peer(text: str) -> Broker:
    try:
        name, rest = text.split("=", 1)
        uri, pid = rest.rsplit(",", 1)
        peer = Broker(name, uri, int(pid))
    except ValueError:
        raise argparse.ArgumentTypeError("expected NAME=URI,PID") from None
    if urlsplit(uri).scheme not in SCHEMES:
        raise argparse.ArgumentTypeError(f"the scheme of a peer's URI is one of {', '.join(SCHEMES)}")
    return peer


def add_peer_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--peer", type=parse_peer, action="append", default=[], metavar="NAME=URI,PID",
                        help="another broker that runs on this machine (bench/README.md); may be repeated")


def peers_with(options: argparse.Namespace, scheme: str) -> list[Broker]:
    return [peer for peer in options.peer if urlsplit(peer.uri).scheme == scheme]


def parse_with_brokers(parser: argparse.ArgumentParser, rows: Iterable[str]) -> argparse.Namespace:
    """Adds the options that choose rows and brokers. Without a row, all are chosen."""
    parser.add_argument("rows", nargs="*", metavar="ROW", help=" ".join(rows))
    add_peer_option(parser)
    parser.add_argument("--no-oracle", action="store_true", help="without RabbitMQ")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    if unknown := set(options.rows) - set(rows):
        parser.error(f"there is no row {', '.join(sorted(unknown))}")
    options.rows = options.rows or list(rows)
    return options


@contextlib.contextmanager
def rabbitmq(listener):
    """Yields port and pid. It has no plugin but that of the listener."""
    oracle = Oracle("rabbitmq4", [] if listener == "amqp" else [listener.upper()])
    try:
        yield int(os.environ[f"ORACLE_{listener.upper()}_PORT"]), oracle.node_pid()
    finally:
        oracle.stop()


@contextlib.contextmanager
def brokers_beside(options: argparse.Namespace, scheme: str, port: int, pid: int) -> Iterator[list[Broker]]:
    """The TokkiMQ with this port and pid, then RabbitMQ if it is wanted and installed, then the peers."""
    listener = "amqp" if scheme == "amqp10" else scheme
    peers = [replace(peer, uri=peer.uri.replace(scheme, listener, 1)) for peer in peers_with(options, scheme)]
    with contextlib.ExitStack() as stack:
        started = [("TokkiMQ", port, pid)]
        if not options.no_oracle and has_rabbitmq("rabbitmq4"):
            started.append(("RabbitMQ 4.2", *stack.enter_context(rabbitmq(listener))))
        ours = [Broker(name, f"{listener}://127.0.0.1:{port}", pid, is_ours=True) for name, port, pid in started]
        for broker in ours:
            stack.callback(os.kill, broker.pid, signal.SIGCONT)
            os.kill(broker.pid, signal.SIGSTOP)
        yield ours + peers


def compare(options: argparse.Namespace, rows: dict[str, tuple[str, str]], brokers: list[Broker],
            run_once: Callable[[argparse.Namespace, Broker], Iterable[Result]]) -> dict[str, list[Result]]:
    """`rows` has the title and the goal of each row, and `run_once` a result for each chosen row. Prints and returns
    the medians, which are in the order of `brokers`."""
    runs: list[list[list[Result]]] = [[] for _ in brokers]
    for _ in range(options.runs):
        for broker, own in zip(brokers, runs):
            with broker.awake():
                own.append(list(run_once(options, broker)))
    print("| | goal |", " | ".join(broker.name for broker in brokers), "| our share of their CPU |")
    print("|---" * (len(brokers) + 3) + "|")
    table = {}
    for i, name in enumerate(options.rows):
        table[name] = [(statistics.median(run[i][0] for run in own), statistics.median(run[i][1] for run in own))
                       for own in runs]
        cells = [f"{rate:,.0f}, {cpu:,.0f} ns" for rate, cpu in table[name]]
        shares = ", ".join(f"{table[name][0][1] / cpu:.2f}" for _, cpu in table[name][1:])
        print("|", " | ".join([*rows[name], *cells, shares]), "|")
    return table
