# SPDX-License-Identifier: Apache-2.0
"""Rates and broker CPU of TokkiMQ and then RabbitMQ 4.0, as medians in one table."""
import contextlib
import os
import re
import statistics
import subprocess
import sys
from pathlib import Path

from broker import free_port

TOOLS = os.environ.get("TOKKI_ORACLE_DIR") or Path(__file__).resolve().parents[3] / "shared/tools"
ORACLE = os.path.join(TOOLS, "rabbitmq4-oracle")


@contextlib.contextmanager
def rabbitmq(listener):
    """Yields port and pid. One that runs already is used, and left running."""
    env = {f"ORACLE_{name}_PORT": str(free_port()) for name in "AMQP HTTP MQTT STOMP STREAM PROMETHEUS DIST EPMD".split()}
    was_running = subprocess.run([ORACLE, "status"], capture_output=True).returncode == 0
    env = None if was_running else {**env, "ORACLE_PLUGINS": "stream", **os.environ}
    subprocess.run([ORACLE, "start"], env=env, check=True, stdout=sys.stderr)
    try:
        status = subprocess.check_output([ORACLE, "status"], env=env, text=True)
        yield int(re.search(rf"{listener}: port (\d+)", status)[1]), int(re.search(r"pid (\d+)", status)[1])
    finally:
        if not was_running:
            subprocess.run([ORACLE, "stop"], env=env)


def measure(run_once, options, port, pid):
    """`run_once` yields rate and CPU for each row. Returns their medians."""
    runs = [list(run_once(options, port, pid)) for _ in range(options.runs)]
    return [[statistics.median(values) for values in zip(*row)] for row in zip(*runs)]


def compare(rows, own, run_once, options, listener):
    """Measures RabbitMQ and prints the table. A row begins with its title and ends with its goal."""
    others = [None] * len(rows)
    try:
        if not options.no_oracle:
            with rabbitmq(listener) as (port, pid):
                others = measure(run_once, options, port, pid)
    except (FileNotFoundError, subprocess.CalledProcessError) as error:
        print("without RabbitMQ:", error, file=sys.stderr)
    print("| | goal | TokkiMQ | CPU ns each | RabbitMQ | CPU ns each | CPU ratio |\n" + "|---" * 7 + "|")
    for (title, *_, goal), (rate, cpu), other in zip(rows, own, others):
        beside = f"{other[0]:,.0f} | {other[1]:,.0f} | {other[1] / cpu:.1f}" if other else " | | "
        print(f"| {title} | {f'{goal:,.0f}' if goal else ''} | {rate:,.0f} | {cpu:,.0f} | {beside} |")
