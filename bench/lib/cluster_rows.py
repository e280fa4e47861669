# SPDX-License-Identifier: Apache-2.0
"""What bench/cluster measures. The `load` of a row is a function of a Run, and returns the numbers."""
import json
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from urllib.parse import quote

import codec
from clusters import cpu_ns, frozen, written_bytes
from rows import Metric, Row, cpu, rate
from wire import connect

PATIENCE_S = 600
QUORUM = {"x-queue-type": "quorum"}


@dataclass
class Run:
    cluster: object
    vhost: str  # an empty one
    perf: str
    seconds: float
    warmup: float
    declares: int  # of a row that declares many

    def connect(self):
        return connect(port=self.cluster.ports[0], vhost=self.vhost)

    def uri(self, node):
        return f"amqp://127.0.0.1:{self.cluster.ports[node]}/{quote(self.vhost, safe='')}"

    def cpu_ns(self):
        return sum(cpu_ns(pid) for pid in self.cluster.pids)


def declarations(count, channels=1, arguments=None):
    return [codec.method_frame(1 + i % channels, "queue.declare", queue=f"q{i + 1}", durable=True, arguments=arguments or {})
            for i in range(count)]


def send_at_once(connection, frames):
    """Returns the seconds until all are answered."""
    began = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(connection.write, b"".join(frames))
        for _ in frames:
            answer = connection.next_method(began + PATIENCE_S)
            if not answer.name.endswith("-ok"):
                raise RuntimeError(f"the broker answers {answer}")
    return time.monotonic() - began


def messages(options, queues=1, arguments=None, consumer_node=1):
    """Queues are declared at the first node, where the publisher is."""

    def load(run):
        connection = run.connect().channel().c
        send_at_once(connection, declarations(queues, arguments=arguments))
        connection.end()
        command = [run.perf, "--quiet", "--json", "-h", run.uri(0), "--consumer-uri", run.uri(consumer_node), "-e", "",
                   *f"-p -qp q%d -qpt {queues} --warmup {run.warmup} -z {run.seconds} {options}".split()]
        before = run.cpu_ns()
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)
        result = json.loads(done.stdout)
        return {**result, "server_cpu_ns_per_msg": (run.cpu_ns() - before) / max(result["consumed_total"], 1)}

    return load


def one_by_one(run):
    channel, times = run.connect().channel(), []
    for frame in declarations(min(run.declares, 200)):
        began = time.monotonic()
        channel.c.write(frame)
        channel.wait("queue.declare-ok")
        times.append(time.monotonic() - began)
    channel.c.end()
    return {"median_s": statistics.median(times)}


def per_declare(run, seconds, cpu_before):
    return {"declared_per_s": run.declares / seconds, "server_cpu_ns_per_msg": (run.cpu_ns() - cpu_before) / run.declares}


def pipelines(channels):
    def load(run):
        connection, frames = run.connect(), declarations(run.declares, channels)
        for number in range(channels):
            connection.channel(number + 1)
        before = run.cpu_ns()
        result = per_declare(run, send_at_once(connection, frames), before)
        connection.end()
        return result

    return load


def imported(run):
    queue = {"vhost": run.vhost, "durable": True, "auto_delete": False, "arguments": {}}
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump({"queues": [{"name": f"q{i}", **queue} for i in range(run.declares)]}, file)
        file.flush()
        before, began = run.cpu_ns(), time.monotonic()
        run.cluster.ctl("import_definitions", file.name)
        return per_declare(run, time.monotonic() - began, before)


def failover(count):
    """From kill -9 of the leaders' node until each queue serves a client of another node again."""

    def load(run):
        connection = run.connect()
        connection.channel()
        send_at_once(connection, declarations(count, arguments=QUORUM))
        connection.end()
        survivor = connect(port=run.cluster.ports[1], vhost=run.vhost)
        channels = len([survivor.channel(number) for number in range(1, 101)])
        questions = declarations(count, channels, QUORUM)
        time.sleep(2)  # a node that has just started waits for earlier leaders
        began = time.monotonic()
        with run.cluster.without_first():
            send_at_once(survivor, questions)
            return {"seconds": time.monotonic() - began}

    return load


def frozen_replica(run):
    """Returns the time for one confirm just after a follower's node has frozen. Each follower is frozen in turn, and the
    longer time counts, because one of them may lead etcd."""
    channel = run.connect().channel()
    channel.queue("q1", exclusive=False, durable=True, arguments={**QUORUM, "x-queue-leader-locator": "client-local"})
    channel.rpc("confirm.select")
    waits = []
    for pid in run.cluster.pids[1:]:
        time.sleep(5)  # All replicas get in sync.
        with frozen(pid):
            began = time.monotonic()
            channel.publish("", "q1", b"x", {"delivery_mode": 2})
            channel.wait("basic.ack", patience=PATIENCE_S)
            waits.append(time.monotonic() - began)
    channel.c.end()
    return {"seconds": max(waits)}


def subscribe_and_leave(port, vhost, pids, count):
    """Returns the CPU time and the bytes written to the disk, for each client."""
    before = sum(map(cpu_ns, pids)), sum(map(written_bytes, pids))
    for _ in range(count):
        channel = connect(port=port, vhost=vhost).channel()
        channel.bind(channel.queue(), "amq.fanout")
        channel.c.end()
    return (sum(map(cpu_ns, pids)) - before[0]) / count, (sum(map(written_bytes, pids)) - before[1]) / count


def subscribers(run):
    count = min(run.declares // 5, 2000)
    cpu_time, written = subscribe_and_leave(run.cluster.ports[0], run.vhost, run.cluster.pids, count)
    result = {"server_cpu_ns_per_msg": cpu_time, "written_bytes": written}
    if run.cluster.single:
        with run.cluster.single() as node:
            result["single_cpu_ns"] = subscribe_and_leave(node.port, "/", [node.pid], count)[0]
    return result


def row(name, title, load, *metrics, **more):
    return Row(name, title, [], list(metrics), load=load, **more)


DECLARED = Metric("declared_per_s", "/s", 5e3, True)
SAFELY = "-s 1024 -f persistent"

ROWS = [
    row("16b-noack", "publish on A, consume on B: 16 B, no-ack", messages("-a"), rate(1e6), cpu()),
    row("1k-confirm", "the same: 1 KiB, confirms (window 1024), acks (prefetch 1000)",
        messages("-s 1024 -c 1024 -q 1000 -A 250"), rate(200e3), cpu()),
    row("declare", "declare one durable queue: median", one_by_one, Metric("median_s", "s", 5e-3)),
    row("declare-pipeline", "declare durable queues in one pipeline", pipelines(1), DECLARED, cpu()),
    row("declare-channels", "the same on 100 channels at once", pipelines(100), DECLARED, cpu()),
    row("declare-import", "the same by import_definitions", imported, DECLARED, cpu(), has_rabbit=False,
        notes=["RabbitMQ's command may return before its import has ended"]),
    row("exclusive", "connect, declare an exclusive queue, bind, close: CPU, bytes written, CPU of a single node",
        subscribers, cpu(), Metric("written_bytes", "bytes"), Metric("single_cpu_ns", "ns")),
    row("quorum", "one quorum queue, clients on A: 1 KiB, 256 outstanding, acks",
        messages(f"{SAFELY} -c 256 -q 1000 -A 100", 1, QUORUM, 0), rate(60e3), cpu(15e3)),
    row("quorum-latency", "the same at 5,000 msg/s: p99 of delivery, p99 of confirm",
        messages(f"{SAFELY} -c 256 -q 1000 -r 5000", 1, QUORUM, 0),
        Metric("latency_us.p99", "us", 10e3), Metric("confirm_latency_us.p99", "us", 10e3)),
    row("quorum-1000", "1,000 quorum queues: 1 KiB, one outstanding for each, acks",
        messages(f"{SAFELY} -X 1000 -Y 1000 -c 1 -q 100", 1000, QUORUM, 0), rate(60e3), cpu(), runs_once=True),
    row("quorum-channels", "the same 1,000 publishers and consumers on one quorum queue",
        messages(f"{SAFELY} -X 1000 -Y 1000 -c 1 -q 100", 1, QUORUM, 0), rate(), cpu(), has_rabbit=False),
    row("quorum-1000-alone", "1,000 quorum queues with one replica each, so that nothing is replicated",
        messages(f"{SAFELY} -X 1000 -Y 1000 -c 1 -q 100", 1000, {**QUORUM, "x-quorum-initial-group-size": 1}, 0), rate(), cpu(),
        has_rabbit=False),
    row("frozen-replica", "a confirm just after a follower has frozen", frozen_replica, Metric("seconds", "s", 0.1)),
    row("failover", "kill -9 of a quorum queue's leader, until it serves again", failover(1), Metric("seconds", "s", 0.1),
        has_rabbit=False),
    row("failover-10000", "the same with 10,000 queues", failover(10000), Metric("seconds", "s", 10), has_rabbit=False,
        runs_once=True),
]
