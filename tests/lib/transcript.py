# SPDX-License-Identifier: Apache-2.0
"""Transcripts: shell commands with RabbitMQ's output, errors and exit code, to compare TokkiMQ's tools with. The format is
explained in tests/operate/recordings/README.md."""
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile

import wire
from codec import Tagged

TOOLS = ["rabbitmqctl"] + [f"rabbitmq-{name}" for name in ("diagnostics", "plugins", "queues", "streams", "upgrade")]
LIMIT = 300  # seconds; a command of RabbitMQ takes one or two


class Step:
    """One command. `recorded` is what RabbitMQ said, `own` what TokkiMQ says instead, when `reason` is there."""

    def __init__(self, command):
        self.command, self.recorded, self.reason, self.own = command, [], None, []

    @property
    def expected(self):
        return self.recorded if self.reason is None else self.own


def read(path):
    """Its first lines, which are comments, and its steps."""
    head, steps = [], []
    with open(path, encoding="utf-8") as lines:
        for line in lines.read().split("\n")[:-1]:
            if line.startswith("$ "):
                steps.append(Step(line[2:]))
            elif not steps:
                head.append(line)
            elif line.startswith("~ "):
                steps[-1].reason = line[2:]
            else:
                steps[-1].expected.append(line)
    return head, steps


def write(path, head, steps):
    lines = list(head)
    for step in steps:
        lines += [f"$ {step.command}", *step.recorded]
        if step.reason is not None:
            lines += [f"~ {step.reason}", *step.own]
    with open(path, "w", encoding="utf-8") as out:
        out.write("\n".join(lines) + "\n")


def canonical(text):
    """JSON with its keys and rows in order; they are in none that means something. Other text as it is."""
    try:
        value = json.loads(text)
    except ValueError:
        return text
    if not isinstance(value, (dict, list)):
        return text
    if isinstance(value, list):
        value.sort(key=lambda row: json.dumps(row, sort_keys=True))
        rows = [json.dumps(row, sort_keys=True, ensure_ascii=False) for row in value]
        return "\n".join(["[", *rows, "]"])
    return json.dumps(value, sort_keys=True, ensure_ascii=False)


class Stage:
    """A broker with something in it, and a directory in which commands run."""

    def __init__(self, port, node, path, environment):
        self.node, self.port = node, port
        self.directory = tempfile.mkdtemp(prefix="transcript-")
        self.environment = dict(environment, PATH=f"{path}:/usr/bin:/bin", LC_ALL="C.UTF-8", HOME=self.directory)
        self.client = prepare(port)

    def remove(self):
        self.client.sock.close()
        shutil.rmtree(self.directory)

    def run(self, command):
        """Its output as lines of a transcript."""
        done = subprocess.run(
            ["/bin/sh", "-c", command],
            capture_output=True,
            stdin=subprocess.DEVNULL,
            cwd=self.directory,
            env=self.environment,
            timeout=LIMIT,
        )
        lines = ["  " + line for line in self.plain(done.stdout)] + ["! " + line for line in self.plain(done.stderr)]
        return lines + ([f"= {done.returncode}"] if done.returncode or not lines else [])

    def plain(self, raw):
        """Without what differs from run to run, from version to version, and in texts of help."""
        text = raw.decode("utf-8", "replace")
        text = re.sub(r"\n\s*(\x1b\[1m)?Usage(\x1b\[0m)?:?\n.*", "\n", text, flags=re.S)
        text = re.sub(r"--script-name [a-z-]+ ?", "", text)  # of the shims
        text = re.sub(r"(?m)^\n?\d\d:\d\d:\d\d\.\d+ \[.*\n", "", text)  # what RabbitMQ logs into its errors
        # A machine that reaches no name server has other words for an unknown host.
        text = text.replace("Temporary failure in name resolution", "Name or service not known")
        text = re.sub(r"/\S*/tokkimq-oracle-\w+", "HOME", text)
        text = text.replace(self.node, "NODE").replace(self.directory, "DIR")
        text = re.sub(r"<NODE\.\d+\.\d+\.\d+>", "<PID>", text)
        text = re.sub(r"\b(3\.10\.8|3\.13\.7)\b", "VERSION", text)
        # Other numbers may have the digits of a port: a TTL of 60000, or the frame size 131072.
        text = re.sub(rf"(?<=127\.0\.0\.1[\t:]){self.client.sock.getsockname()[1]}\b", "CLIENT", text)
        text = re.sub(rf"\b{self.port}\b", "PORT", text)
        text = re.sub(r"ports(:?) (?:(?:\d+|PORT)(?:, )?)+ ?", r"ports\1 PORTS ", text)
        if "\x1b(0" in text and "NODE" in text:  # boxes are as wide as the name
            text = re.sub("q{3,}", "qqq", re.sub(" {2,}", " ", text))
        if "\x1b(0" not in text:
            text = re.sub(r"\x1b\[\d*m", "", text)  # bold headings
        text = canonical(text).replace("\x1b", "\N{SYMBOL FOR ESCAPE}")
        return [line.rstrip() for line in text.split("\n") if line.strip()]


def prepare(port):
    """A connection, which stays, with a consumer; queues of each kind, messages, bindings."""
    client = wire.connect(port=port)
    channel = client.channel(1)
    channel.exchange("events", "topic", durable=True)
    channel.queue("full", exclusive=False, durable=True, arguments={"x-max-length": 100, "x-overflow": "reject-publish"})
    channel.queue("größe", exclusive=False, auto_delete=True, arguments={"x-message-ttl": 60000000})
    channel.queue("consumed", exclusive=True)
    channel.queue("quorum", exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    channel.bind("full", "events", "a.*")
    channel.bind("größe", "events", "ä.#", n=Tagged("l", 5))
    channel.rpc("confirm.select")
    for queue in ("full", "full", "größe", "quorum"):
        channel.publish("", queue, body=b"hello", props={"delivery_mode": 2})
    channel.confirms(4)
    channel.rpc("basic.qos", prefetch_count=7)
    channel.consume("consumed", "tag", arguments={"x-priority": 5})
    return client


def shims(directory, script):
    """Commands with the names of RabbitMQ's tools, which call the oracle's."""
    for tool in TOOLS:
        path = os.path.join(directory, tool)
        with open(path, "w") as file:
            file.write(f'#!/bin/sh\nexec {shlex.join(script)} ctl --script-name {tool} "$@"\n')
        os.chmod(path, 0o755)
    return directory
