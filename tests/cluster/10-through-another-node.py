# SPDX-License-Identifier: Apache-2.0
# The tests of AMQP at one of two nodes, whose queues come to be on any of them: clients must not notice. timeout: 400
import concurrent.futures
import os
import subprocess
import tempfile

from broker import TESTS
from cluster import Node
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

FILES = """
    14-exchange-bindings 20-queue-declare 24-queue-autodelete 25-queue-delete-purge 28-quorum-queues 29-priorities
    30-direct-and-fanout 34-mandatory-and-immediate 35-confirms 36-properties 37-bodies 40-get 41-consume 42-cancel 43-ack
    44-requeue 45-qos 46-recover 47-dispatch 48-tx 49-single-active-consumer 50-direct-reply-to 52-consumer-crosstalk
    53-pipelining 62-length-limits 63-dead-letters 66-larger-than-a-frame
""".split()


def run(name, port):
    done = subprocess.run(
        [sys.executable, f"{TESTS}/amqp091/{name}.py"], env={**os.environ, "AMQP_PORT": str(port)}, capture_output=True, text=True
    )
    return name, done.returncode, done.stdout + done.stderr


@check
def queues_are_anywhere():
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as settings:
        settings.write("queue_leader_locator = random\n")
        settings.flush()
        os.environ["RABBITMQ_CONFIG_FILE"] = settings.name
        a, b = Node("a"), Node("b")
        del os.environ["RABBITMQ_CONFIG_FILE"]
        b.join(a)
        until(lambda: b"node is linked" in a.log() and b"node is linked" in b.log(), "the links")
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            results = list(pool.map(lambda name: run(name, b.port), FILES))
        failed = [f"{name}: {text}" for name, code, text in results if code != 0]
        assert not failed, "\n".join(failed)
        eq((a.halt(), b.halt()), ([], []))


main()
