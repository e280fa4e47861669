# SPDX-License-Identifier: Apache-2.0
# A node of 0.11 serves 64 connections at its port for tools, and a burst of twice as many can lock that port.
# An upgraded node must not send it that many. timeout: 180
import concurrent.futures
import os
import subprocess
import time

from cluster import Node
from harness import check, eq, main, skip, until
from management import Api

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if "0.11." not in subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout:
    skip("needs a build of 0.11")
new, old = (Node(name, options=["--shards=1", "--management-port=0"], binary=OLD) for name in "ab")
CLIENTS = 200


@check
def a_burst_of_forwarded_changes_is_answered():
    old.join(new)
    eq(new.halt(), [])
    new.binary = os.environ["TOKKI_BIN"]
    new.start()
    until(lambda: new.nodes() == old.nodes() == ("ab", "ab"), "both nodes")
    api = Api(new.http_port())
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        for _ in range(3):
            old.freeze()
            answers = [pool.submit(api.send, "DELETE", "/connections/username/nobody") for _ in range(CLIENTS)]
            time.sleep(0.7)  # The requests pile up.
            old.thaw()
            eq({answer.result()[0] for answer in answers}, {200})
    old.ctl("status")


main()
