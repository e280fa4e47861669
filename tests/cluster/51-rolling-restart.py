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
        in_transactions = channel.c.channel(2)
        in_transactions.rpc("tx.select")
        worker.start()
        for count in itertools.count(1):
            for queue in queues:
                channel.publish("", queue, b"%d" % (count - 1), PERSISTENT)
            in_transactions.publish("", "tx", b"%d" % (count - 1))
            in_transactions.send("tx.commit")
            worker.join(0.02)
            if not worker.is_alive():
                channel.confirms(count * len(queues))
                for _ in range(count):
                    in_transactions.wait("tx.commit-ok")
                return count


@check
def a_stop_keeps_dead_letters_that_wait_for_a_leader():
    a.declare("target")
    fill(a, "target", [b"old"])  # so no mirror is in sync, and none takes over
    mirror(a, "target")
    c.declare("source", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "target"})
    fill(c, "source", [b"letter"])
    a.declare("later", QUORUM)  # when its group is agreed, that of the target is, too
    with c.visit() as channel:
        channel.rpc("queue.delete", queue="later")
        tag = channel.get("source", no_ack=False).delivery_tag
        a.halt()
        c.await_log("link to a node is down")
        channel.quiet("source")
        channel.send("basic.reject", delivery_tag=tag, requeue=False)
        channel.quiet("source")
    c.halt()
    a.start()
    c.start()
    eq(bodies(empty(c, "source")), [b"letter"])


@check
def publishers_notice_nothing():
    mirror(a, "ha", sync_mode="automatic")
    a.declare("quorum", QUORUM)
    a.declare("tx", QUORUM)
    a.declare("ha")
    await_all_in_sync(a, "quorum", "tx", "ha")
    count = publish_during(b, ["quorum", "ha"], a.halt)
    for queue in ("quorum", "ha", "tx"):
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


@check
def a_queue_goes_when_its_last_member_is_forgotten():
    c.start()
    c.declare("alone", {**QUORUM, "x-quorum-initial-group-size": 1})
    c.halt()
    a.ctl("forget_cluster_node", c.name)
    until(lambda: "alone" not in b.ctl("list_bindings"), "the queue is deleted")
    fill(a, "quorum", [b"others stay"])
    for node in (a, b):
        node.stop()


main()
