# SPDX-License-Identifier: Apache-2.0
# A start that meets a shortage at any one call is refused clearly or has everything, also with --recover. timeout: 150
import os
import re
import shutil

import streams
from broker import TokkiMQ
from durable import Node, Publisher, take
from harness import TOKKI, check, main, skip, until

if not TOKKI:
    skip("makes TokkiMQ's own disk fail")
with open(os.environ["TOKKI_BIN"], "rb") as binary:
    if b"TOKKI_FAULTY_DISK" not in binary.read():
        skip("needs a test build (TOKKI_FAULTS)")

OPTIONS = ["--shards", "2", "--log-segment-size", "1MiB"]
BODIES = streams.entries(0, 150, 10000)
# So many starts in a row that succeed show that the failing call is no longer one of the start.
STARTS = 3


def fill(node):
    """The stream's file cannot be made, so the last checkpoint refers to its chunks in older segments."""
    p = Publisher(node)
    p.ch.queue("q", exclusive=False, durable=True)
    p.put(streams.declare(p.ch, "s"), *BODIES)
    p.put("q", *BODIES)
    node.halt()


def starts_whole(node, rule, reason):
    """Returns False if the start is refused for `reason`."""
    broker = node.broker
    broker.wrapper = ["env", f"TOKKI_FAULTY_DISK={rule}"]
    broker.start(wait=False)
    until(lambda: not broker.alive() or b"node started" in broker.log()[broker.log_begin :], "a start or an end")
    said = broker.log()[broker.log_begin :]
    assert not re.search(rb"damaged|data loss|quarantine", said), (rule, said)
    if b"node started" not in said:
        assert broker.process.returncode == 1 and reason in said, (rule, said)
        return False
    ch = node.channel()
    assert [message.body for message in take(ch, "q")] == BODIES, rule
    assert [body for _, body in streams.read(ch, "s", "first", len(BODIES))] == BODIES, rule
    node.kill()
    return True


@check
def each_call_is_refused_once():
    wrapper = ["env", "TOKKI_FAULTY_DISK=open:ENOSPC:1-:stream-"]
    with Node(own=TokkiMQ(options=OPTIONS, wrapper=wrapper)) as node:
        fill(node)
        data, saved = node.broker.data, node.broker.data + ".saved"
        shutil.copytree(data, saved)
        node.broker.options.append("--recover")
        for fault, reason in ("open:EMFILE", b"Too many open files"), ("read:ENOMEM", b"Cannot allocate memory"):
            results = []
            while results[-STARTS:] != [True] * STARTS:
                results.append(starts_whole(node, f"{fault}:{len(results) + 1}", reason))
                if results[-1]:  # A refused start has to leave the directory good for the next one.
                    shutil.rmtree(data)
                    shutil.copytree(saved, data)
            assert results.count(False) > 5, results
        node.broker.wrapper = []
        node.up()


main()
