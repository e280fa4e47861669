# SPDX-License-Identifier: Apache-2.0
# Data directories of earlier programs start; one of a newer program is named as such and left as it is. timeout: 180
import re

import kept
from damage import crc32c
from durable import *
from harness import *

if not TOKKI:
    skip("reads TokkiMQ's data directories")

FORMATS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "formats")
RELEASED_FORMATS = range(1, 9)


def format_of(broker):
    with open(os.path.join(broker.data, "tokkimq.format")) as file:
        return int(re.search(r"(?m)^format (\d+)$", file.read())[1])


@check
def directories_of_earlier_programs():
    for number in RELEASED_FORMATS:
        with kept.new_broker() as broker:
            kept.unpack(os.path.join(FORMATS, f"format-{number}.tar.xz"), broker.data)
            eq(format_of(broker), number)
            broker.start()
            kept.is_there(broker, number)


@check
def the_format_rises_with_what_needs_it():
    """So that an older program names itself too old, and does not find damage."""
    with Node() as node:
        ch = node.channel()
        ch.queue("plain", exclusive=False, durable=True)
        eq(format_of(node.broker), 2)  # it has users
        ch.queue("lanes", exclusive=False, durable=True, arguments={"x-max-priority": 3})
        eq(format_of(node.broker), 3)


def contents(directory):
    """Name and bytes of every file, but for the lock."""
    found = {}
    for name in sorted(os.listdir(directory)):
        if name != "tokkimq.lock" and not os.path.isdir(os.path.join(directory, name)):
            with open(os.path.join(directory, name), "rb") as file:
                found[name] = file.read()
    return found


@check
def a_directory_of_a_newer_program():
    """With --recover as well: nothing is damaged."""
    with Node(["--log-segment-size", "1MiB"]) as node:
        Publisher(node).put(node.channel().queue("kept", exclusive=False, durable=True), "1")
        node.halt()
        path = os.path.join(node.broker.data, "tokkimq.format")
        with open(path, "rb") as file:
            old = file.read()
        lines = re.sub(rb"(?m)^(needs|crc) .*\n", b"", old)
        lines = re.sub(rb"(?m)^format .*$", b"format 99", lines)
        lines += b"needs TokkiMQ 9.8.7\nand a line that nobody knows yet\n"
        with open(path, "wb") as file:
            file.write(lines + b"crc %08x\n" % crc32c(lines))
        before = contents(node.broker.data)
        for options in [], ["--recover"]:
            node.broker.options += options
            text = node.broker.refused()
            assert "made by a newer version" in text and "needs TokkiMQ 9.8.7" in text, text
            assert "damaged" not in text and "--recover" not in text, text
            eq(contents(node.broker.data), before)
        with open(path, "wb") as file:
            file.write(old)
        eq(bodies(node.up(), "kept"), ["1"])


main()
