# SPDX-License-Identifier: Apache-2.0
# A node that stops hands its queues over: publishers elsewhere get no nack, and their order holds.
# timeout: 120
import itertools
import threading

from harness import *
from replicated import *

a, b, c = three_nodes("--queue-memory=2MB")


def publish_during(node, queues, action):
    """Returns how many each queue got."""
    worker = threading.Thread(target=action)
    with node.visit() as channel:
        channel.rpc("confirm.select")
        worker.start()
        for count in itertools.count(1):
            for queue in queues:
                channel.publish("", queue, b"%d" % (count - 1), PERSISTENT)
            worker.join(0.005)
            if not worker.is_alive():
                channel.confirms(count * len(queues))
                return count


@check
def publishers_notice_nothing():
    mirror(a, "ha", sync_mode="automatic")
    a.declare("quorum", QUORUM)
    a.declare("ha")
    count = publish_during(b, ["quorum", "ha"], a.halt)
    for queue in ("quorum", "ha"):
        eq(bodies(empty(c, queue)), numbers(0, count))


@check
def a_copy_catches_up_with_a_backlog_that_is_on_the_disk():
    backlog = [body.ljust(1000) for body in numbers(0, 8000)]
    fill(b, "quorum", backlog)
    a.start()
    b.halt()
    fill(a, "quorum", [b"last"])  # a is needed for this
    c.halt()
    b.start()
    assert bodies(empty(a, "quorum")) == backlog + [b"last"]
    for node in (a, b):
        node.stop()


main()
