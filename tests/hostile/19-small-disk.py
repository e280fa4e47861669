# SPDX-License-Identifier: Apache-2.0
# A disk that is too small for the log: the error says how much is missing, and the options that it names help.
import re

from broker import TokkiMQ
from durable import PERSISTENT
from harness import *
from mount import Mount

if not TOKKI:
    skip("starts TokkiMQ on a small disk")


@check
def what_is_missing_and_what_helps():
    with Mount("tmpfs", "size=20m") as mount:
        with TokkiMQ(options=["--log-segment-size", "64MiB"], wrapper=mount.wrapper, starts=False) as broker:
            broker.data = mount.path + "/data"
            text = broker.refused()
            assert "needs 256 MiB" in text and re.search(r"\b(19|20) MiB are free", text), text
            broker.options = re.search(r"--log-segment-size \d+MiB", text).group().split()
            assert "--disk-free-limit" in text, text
            broker.options += ["--disk-free-limit", "1MB"]
            broker.start()
            ch = connect(port=broker.port).channel()
            queue = ch.queue("kept", exclusive=False, durable=True)
            ch.rpc("confirm.select")
            for _ in range(5):
                ch.publish(key=queue, body=b"x" * 1_000_000, props=PERSISTENT)
            until(lambda: ch.wait("basic.ack").delivery_tag == 5, "the confirms")


main()
