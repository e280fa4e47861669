# SPDX-License-Identifier: Apache-2.0
# The unsent dead letters of deleted queues, and what consumers have attached, survive a restore and a promotion.
# timeout: 200
import s3
from backups import backs_up, ctl
from harness import check, eq, main, until
from last_letters import KEPT, bind_target, unsent
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, in_sync, numbers
from standby import Site, Standby

store = s3.Store()
PLACE, LETTERS = store.place(), numbers(0, 5)
standby = Standby(PLACE)
a, b, c, new = (Site(letter) for letter in "abcn")


def delete_with_unsent(node, queue, arguments=None):
    """A consumer holds all messages, so none is sent before the deletion."""
    node.declare(queue, {**KEPT, **(arguments or {})})
    until(lambda: not arguments or in_sync(node, queue) == "abc", "the replicas")
    fill(node, queue, LETTERS)
    with node.visit() as ch:
        ch.consume(queue)
        ch.deliveries(len(LETTERS))
        ch.rpc("queue.delete", queue=queue)


def arrive(node, queue):
    target = bind_target(node, queue)
    with node.visit() as ch:
        until(lambda: ch.count(target) >= len(LETTERS) and not unsent(node, queue), "the dead letters", 30)
    eq(set(bodies(empty(node, target))), set(LETTERS))


def is_needed(node, queue):
    """The node goes off, and then no backup succeeds."""
    node.power_off()
    try:
        until(lambda: f"the deleted queue '{queue}'" in c.ctl("backup", PLACE, code=69), "the refusal", 60)
    finally:
        node.start()
    until(lambda: all(each.nodes() == ("abc", "abc") for each in (a, b, c)), "the links")


@check
def a_backup_needs_the_letters_from_before_the_cluster():
    delete_with_unsent(a, "early")
    b.join(a)
    c.join(a)
    is_needed(a, "early")
    arrive(a, "early")


@check
def a_restore_keeps_attached_headers_and_an_early_delivery():
    a.declare("marked")
    fill(a, "marked", [b"early", b"stays"], {**PERSISTENT, "headers": {"x-opt-delivery-delay": 3_600_000}})
    a.ctl("deliver_delayed", "marked", "--filter", "body=early")
    with a.visit() as ch:
        until(lambda: ch.get("marked", no_ack=False), "the message")
        ch.rpc("queue.declare", queue="amq.header.1.x-reason=busy", passive=True)
    fill(a, "marked", [b"last"])
    until(lambda: backs_up(a, PLACE), "a backup", 60)
    ctl(new.data, "restore", PLACE, "--queue", "marked")
    reasons = {one.body: one.props.get("headers", {}).get("x-reason") for one in empty(new, "marked")}
    eq(reasons, {b"early": "busy", b"last": None})


@check
def a_backup_needs_the_only_node_with_some_letters():
    delete_with_unsent(b, "alone")
    is_needed(b, "alone")


@check
def a_restore_has_the_letters_of_all_nodes_and_of_a_lost_leader():
    delete_with_unsent(c, "quorum", QUORUM)
    c.wipe()
    until(lambda: backs_up(a, PLACE), "a backup", 60)
    ctl(new.data, "restore", PLACE, "--queue", ".")
    names = [name for name in new.queues() if name.startswith("dead-letters.")]
    found = {name.split(".")[2]: bodies(empty(new, name)) for name in names}
    eq([found.get("alone"), found.get("quorum")], [LETTERS, LETTERS])


@check
def a_promoted_standby_keeps_them_when_it_becomes_a_cluster():
    eq(a.halt() + b.halt(), [])
    standby.ctl("promote")
    new.join(standby)
    eq(standby.halt(), [])
    standby.start()
    until(lambda: new.nodes() == ("ns", "ns"), "the link")
    for queue in "alone", "quorum":
        arrive(standby, queue)
    eq(standby.halt() + new.halt(), [])


main()
