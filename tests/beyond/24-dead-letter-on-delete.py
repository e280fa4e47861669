# SPDX-License-Identifier: Apache-2.0
# A deleted queue keeps its last dead letters through a crash, until an operator or the end of its vhost discards them.
from beyond import BACKLOG, OPTIONS, Site
from cluster import Node
from harness import check, eq, main, until
from last_letters import KEPT, RULES
from replicated import PERSISTENT, bodies, empty, fill, numbers

node = Node("a", options=["--shards=2", *OPTIONS])
site = Site("paged", node, node)


def unsent():
    return {row["name"]: row["messages"] for row in site.api.get("/deleted-queues") if row["state"] == "dead-lettering"}


def bind_target(key):
    target = site.declare()
    site.channel().bind(target, "amq.direct", key)
    return target


@check
def a_crash_in_the_middle_loses_nothing():
    queue = site.declare(KEPT)
    target = bind_target(queue)
    site.fill(queue, numbers(0, 10_000))
    site.channel().rpc("queue.delete", queue=queue)
    node.kill()
    node.start()
    until(lambda: not unsent(), "the dead letters")
    assert set(bodies(empty(node, target))) == set(numbers(0, 10_000))


@check
def an_auto_delete_queue_keeps_its_priorities_and_the_rules_of_its_policy():
    site.api.put("/policies/%2F/save", {"pattern": "^ranked$", "apply-to": "classic_queues", "definition": RULES})
    ch = site.channel()
    ch.rpc("queue.declare", queue="ranked", durable=True, auto_delete=True, arguments={"x-max-priority": 2})
    for priority in range(3):
        fill(node, "ranked", [b"%d" % priority], {**PERSISTENT, "priority": priority})
    ch.consume("ranked")
    ch.close()
    until(lambda: unsent() == {"ranked": 3}, "the deletion")
    site.api.delete("/policies/%2F/save")
    site.api.post("/deleted-queues/%2F/ranked", status=404)
    node.kill()
    node.start()
    target = bind_target("ranked")
    until(lambda: not unsent(), "the dead letters")
    eq(sorted(bodies(empty(node, target))), numbers(0, 3))


@check
def transient_messages_come_back_from_the_disk_in_order():
    ch = site.channel()
    queue = ch.queue(exclusive=True, arguments=KEPT)
    target = bind_target(queue)
    fill(node, queue, BACKLOG, {})
    ch.c.end()
    ch = site.channel()
    until(lambda: ch.count(target) == len(BACKLOG) and not unsent(), "the dead letters")
    site.expect(target, BACKLOG)


@check
def an_operator_or_the_end_of_the_vhost_discards_them():
    site.api.put("/vhosts/short")
    for vhost in ("/", "short"):
        ch = site.channel(vhost=vhost)
        ch.rpc("queue.declare", queue=f"in {vhost}", durable=True, arguments=KEPT)
        ch.publish("", f"in {vhost}", b"stuck", PERSISTENT)
        ch.rpc("queue.delete", queue=f"in {vhost}")
    eq(unsent(), {"in /": 1, "in short": 1})
    site.ctl("forget_deleted_queue", "in /")
    site.api.delete("/vhosts/short")
    site.api.put("/vhosts/short")
    eq(unsent(), {})


@check
def unroutable_letters_are_kept_for_the_undo_window():
    site.api.put("/operator-policies/%2F/brief", {"pattern": "^brief$", "definition": {"undo-window": 1000}})
    ch = site.channel()
    for queue in "patient", "brief":
        arguments = {"x-dead-letter-exchange": "missing", "x-dead-letter-on-delete": True}
        ch.rpc("queue.declare", queue=queue, durable=True, arguments=arguments)
        site.fill(queue, numbers(0, 3))
        ch.rpc("queue.delete", queue=queue)
    until(lambda: "brief" not in unsent(), "the end of the short window")
    eq(unsent(), {"patient": 3})
    target = site.declare()
    ch.rpc("exchange.declare", exchange="missing", type="fanout")
    ch.bind(target, "missing", "")
    until(lambda: not unsent(), "the dead letters")
    eq(sorted(bodies(empty(node, target))), numbers(0, 3))


@check
def the_node_stops_with_unsent_letters():
    ch = site.channel()
    site.fill(ch.queue(exclusive=True, arguments=KEPT), [b"stuck"])
    eq(node.stop(), [])


main()
