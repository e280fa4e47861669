# SPDX-License-Identifier: Apache-2.0
# alter_queue changes the arguments and the type of a queue on one node, and keeps its messages, bindings and consumers.
# timeout: 120
import json

from cluster import Node
from harness import check, eq, main, unique, until
from management import Api
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, numbers

CLASSIC = {"x-queue-type": "classic"}
TRANSIENT = {"delivery_mode": 1}
node = Node("a", options=["--shards=2", "--management-port=0", "--queue-memory=1MiB"], starts=False)
node.configure("tokkimq.compatibility = 3.13")
node.start()


def api():
    return Api(node.http_port())


def declare(arguments=None, prefix="q"):
    name = unique(prefix)
    node.declare(name, arguments)
    return name


def alter(queue, arguments, status=200, by=None, **options):
    return (by or api()).post(f"/queues/%2F/{queue}/alter", {"arguments": arguments, **options}, status)


def shown(queue):
    return api().get(f"/queues/%2F/{queue}")


def takes_declaration(queue, arguments):
    with node.visit() as channel:
        channel.send("queue.declare", queue=queue, durable=True, arguments=arguments)
        return channel.wait("queue.declare-ok", "channel.close").name == "queue.declare-ok"


def crash(level="3.13"):
    node.kill()
    node.configure(f"tokkimq.compatibility = {level}")
    node.start()


def with_priority(priority):
    return {**PERSISTENT, "priority": priority}


@check
def ids_and_last_values_follow_alterations():
    queue, keys = declare(), {"x-last-value-key": "k", "x-deduplication-window": 3_600_000}

    def put(name, key):
        fill(node, queue, [name.encode()], {**TRANSIENT, "message_id": name, "headers": {"k": key}})

    for name, value in keys.items():
        alter(queue, {name: value}, 400)
    alter(queue, keys, force=True)
    put("replaced", 1)
    node.ctl("alter_queue", queue, "--type", "quorum")
    put("original", 2)
    crash()
    put("original", 3)
    put("replaced", 4)
    put("last", 1)
    alter(queue, dict.fromkeys(keys))
    put("last", 1)
    eq(bodies(empty(node, queue)), [b"original", b"last", b"last"])


@check
def declarations_during_and_after_a_rollout():
    first, target = {"x-message-ttl": 3_600_000}, declare()
    second = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target, "x-dead-letter-on-delete": True}
    third, queue = {**second, **QUORUM}, declare(first)
    fill(node, queue, [b"rejected", b"kept"])
    node.ctl("alter_queue", queue, json.dumps({**second, "x-message-ttl": None}))
    with node.visit() as channel:
        channel.send("basic.reject", delivery_tag=channel.get(queue, no_ack=False).delivery_tag, requeue=False)
        until(lambda: channel.count(target) == 1, "the dead letter")
    node.ctl("alter_queue", queue, "--type", "quorum")
    for stop in node.halt, node.kill:
        stop()
        node.start()
        eq([takes_declaration(queue, each) for each in (first, second, third, {})], [True, True, True, False])
        eq((shown(queue)["arguments"], shown(queue)["former_arguments"]), (third, [second, first]))
    assert "3600000" in node.ctl("list_queues", "name", "former_arguments")
    eq(alter(queue, third)["result"], "unchanged")
    node.ctl("alter_queue", queue, "--end-rollout")
    crash()
    eq([takes_declaration(queue, each) for each in (first, second, third)], [False, False, True])
    eq(bodies(empty(node, queue)), [b"kept"])
    eq(bodies(empty(node, target)), [b"rejected"])


@check
def a_rollout_goes_on_after_an_undelete():
    first = {"x-max-length": 5}
    queue = declare(first)
    fill(node, queue, [b"kept"])
    alter(queue, {"x-max-length": 9, **QUORUM})
    api().delete(f"/queues/%2F/{queue}")
    crash()
    node.ctl("undelete_queue", queue)
    eq([takes_declaration(queue, each) for each in (first, {"x-max-length": 9, **QUORUM}, {})], [True, True, False])
    eq(bodies(empty(node, queue)), [b"kept"])


@check
def a_change_that_can_lose_messages_needs_force():
    queue = declare({"x-dead-letter-exchange": "amq.direct", "x-history": "1h", "x-dead-letter-on-delete": True})
    fill(node, queue, numbers(0, 5))
    for name, value, words in [
        ("x-max-length", 2, "length limit"),
        ("x-max-length-bytes", 2, "length limit"),
        ("x-message-ttl", 1, "expire"),
        ("x-expires", 1, "deleted"),
        ("x-delivery-limit", 3, "delivery limit"),
        ("x-message-deduplication", True, "duplicates"),
        ("x-dead-letter-exchange", None, "dead letters"),
        ("x-dead-letter-exchange", "missing", "dead letters"),
        ("x-dead-letter-on-delete", None, "dead letters"),
        ("x-history", "1m", "history"),
    ]:
        assert words in alter(queue, {name: value}, 400)["reason"], name
        assert words in alter(queue, {name: value}, dry_run=True, force=True)["risks"][0], name
    alter(queue, {"x-max-length": 2, "x-overflow": "reject-publish"})
    assert "--force" in node.ctl("alter_queue", queue, '{"x-overflow": null}', code=69)
    node.ctl("alter_queue", queue, '{"x-overflow": null}', "--force")
    eq(bodies(empty(node, queue)), numbers(3, 5))


@check
def another_overflow_ends_at_least_once():
    keeping = {"x-dead-letter-exchange": "", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
    assert "dead letters" in alter(declare(keeping), {"x-overflow": None}, 400)["reason"]


@check
def policies_of_the_new_type_count():
    queue = declare(prefix="bounded")
    policy = {"pattern": "^bounded", "apply-to": "quorum_queues", "definition": {"max-length": 1}}
    api().put("/operator-policies/%2F/bound", policy)
    fill(node, queue, numbers(0, 3))
    assert "length limit" in alter(queue, QUORUM, 400)["reason"]
    node.ctl("alter_queue", queue, '{"x-max-length": 100}', "--type", "quorum", "--force")
    eq(bodies(empty(node, queue)), [b"2"])


@check
def priorities_come_and_go():
    queue = declare()
    fill(node, queue, [b"old"])
    alter(queue, {"x-max-priority": 255})
    for priority in 0, 3, 255:
        fill(node, queue, [b"%d" % priority], with_priority(priority))
    alter(queue, {"x-max-priority": None})
    fill(node, queue, [b"last"], with_priority(9))
    crash()
    eq(bodies(empty(node, queue)), [b"255", b"3", b"old", b"0", b"last"])


@check
def a_message_group_keeps_its_consumer():
    queue = declare({"x-message-group": "key"})
    fill(node, queue, numbers(0, 2), {"headers": {"key": "same"}})
    with node.visit() as holder, node.visit() as other:
        held = holder.get(queue, no_ack=False)
        alter(queue, {"x-max-priority": 3})
        fill(node, queue, [b"urgent"], {"headers": {"key": "another"}, "priority": 3})
        other.consume(queue)
        eq(other.delivery().body, b"urgent")
        other.quiet(queue)
        holder.ack(held.delivery_tag)
        eq(other.delivery().body, b"1")


@check
def single_active_consumer_comes_and_goes():
    queue = declare()
    with node.visit() as channel:
        for tag in "ab":
            channel.consume(queue, tag, no_ack=True)
        for is_single, active in (True, 1), (None, 2):
            alter(queue, {"x-single-active-consumer": is_single})
            sent = numbers(0, 50)

            def count_active():
                fill(node, queue, sent)
                return len({delivery.consumer_tag for delivery in channel.deliveries(len(sent))})

            until(lambda: count_active() == active, f"{active} active consumers")


@check
def the_pattern_matches_characters():
    names = [declare(prefix=prefix) for prefix in ("주문", "결제", "알림")]
    said = node.ctl("alter_queue", "--pattern", "^[주결]", "--type", "quorum")
    eq([name in said for name in names], [True, True, False], said)


@check
def transient_messages_become_durable():
    mixed, plain = declare({"x-queue-mode": "lazy"}, "many"), declare(prefix="many")
    sent = [body.ljust(2000) for body in numbers(0, 2000)]
    sent[3] = sent[1500] = sent[-2] = bytes(range(256)) * 3000
    fill(node, plain, numbers(0, 3), TRANSIENT)
    with node.visit() as channel, node.visit() as publisher:
        channel.bind(mixed, "amq.direct", mixed)
        publisher.rpc("confirm.select")
        for i, body in enumerate(sent[:-1]):
            publisher.publish("amq.direct", mixed, body, PERSISTENT if 500 < i < 1000 and i % 3 else TRANSIENT)
        publisher.confirms(len(sent) - 1)
        channel.rpc("basic.qos", prefetch_count=5)
        channel.consume(mixed)
        held = channel.deliveries(5)
        eq(node.ctl("alter_queue", "--pattern", "^many", "--type", "quorum").count(": altered"), 2)
        channel.ack(held[0].delivery_tag)
        eq(channel.delivery().body, sent[5])
        publisher.publish("amq.direct", mixed, sent[-1], TRANSIENT)
        publisher.confirms(1, len(sent))
    crash()
    eq((shown(mixed)["type"], shown(mixed)["arguments"]), ("quorum", QUORUM))
    assert bodies(empty(node, mixed)) == sent[1:]
    alter(plain, CLASSIC)
    fill(node, plain, [b"transient again"], TRANSIENT)
    crash()
    eq((shown(plain)["type"], bodies(empty(node, plain))), ("classic", numbers(0, 3)))


@check
def a_crash_during_a_conversion_leaves_the_classic_queue():
    queue = declare()
    fill(node, queue, numbers(0, 100))
    fill(node, queue, [bytes(4000)] * 1000, TRANSIENT)
    fill(node, queue, numbers(100, 200))
    eq(alter(queue, QUORUM, wait=0)["result"], "storing")
    crash()
    eq(shown(queue)["type"], "classic")
    eq([body for body in bodies(empty(node, queue)) if body != bytes(4000)], numbers(0, 200))


@check
def a_stream_changes_its_retention():
    stream = declare({"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 1000})
    assert "stream" in alter(stream, QUORUM, 400)["reason"]
    alter(stream, {"x-stream-initial-offset": 7}, 400)
    alter(stream, {"x-max-age": "1h"}, 400)
    alter(stream, {"x-max-length-bytes": 100_000}, force=True)

    def first_offset():
        fill(node, stream, [bytes(100_000)] * 5)
        with node.visit() as channel:
            channel.rpc("basic.qos", prefetch_count=1)
            channel.consume(stream, arguments={"x-stream-offset": "first"})
            return channel.delivery().props["headers"]["x-stream-offset"]

    until(lambda: first_offset() > 0, "the deletion of a segment")


@check
def refusals_name_their_cause():
    queue = declare({"x-max-priority": 3})
    with node.visit() as channel:
        for name, arguments, words in [
            (queue, QUORUM, "x-max-priority"),
            (queue, {"x-queue-type": "stream"}, "stream"),
            (queue, {"x-queue-type": "odd"}, "unsupported queue type"),
            (queue, {"x-max-length": -1}, "value_negative"),
            (channel.queue(unique(), exclusive=True), {"x-max-priority": 1}, "exclusive"),
            (channel.queue(unique(), exclusive=False), QUORUM, "durable"),
        ]:
            assert words in alter(name, arguments, 400, force=True)["reason"], words
    alter(queue, {"x-max-priority": 4}, 400, dryrun=True)
    alter("missing", QUORUM, 404)
    eq(shown(queue)["arguments"], {"x-max-priority": 3})
    for number in range(16):
        alter(queue, {"x-own": number})
    assert "end the rollout" in alter(queue, {"x-own": 16}, 400)["reason"]


@check
def rights_and_the_audit_log():
    own, foreign = declare(prefix="own"), declare()
    api().put("/users/tenant", {"password": "secret", "tags": "management"})
    api().put("/permissions/%2F/tenant", dict.fromkeys(("configure", "write", "read"), "^own"))
    tenant = api().as_user("tenant", "secret")
    alter(foreign, QUORUM, 401, tenant)
    alter(own, {"x-dead-letter-exchange": "amq.direct"}, 401, tenant)
    alter(own, {"x-dead-letter-exchange": "own.dead"}, 200, tenant)

    def audited():
        return [record["action"] for record in api().get("/audit?search=own.dead")["records"]]

    until(lambda: audited() == ["queue.alter"], "the audit record")


@check
def order_holds_where_quorum_queues_have_priorities():
    for level in "4.2", "4.3":
        crash(level)
        plain, ranked = declare(), declare({"x-max-priority": 200})
        fill(node, plain, numbers(0, 2), TRANSIENT)
        fill(node, ranked, [b"1"])
        fill(node, ranked, [b"0"], with_priority(200))
        assert "delivery limit" in alter(plain, QUORUM, 400)["reason"]
        for queue in plain, ranked:
            node.ctl("alter_queue", queue, '{"x-max-priority": null, "x-delivery-limit": -1}', "--type", "quorum")
            fill(node, queue, numbers(2, 4))
        if level == "4.3":
            eq(shown(ranked)["messages_by_priority"], {"0": 3, "31": 1})
        fill(node, plain, [b"urgent"], with_priority(9))
        crash(level)
        eq(bodies(empty(node, plain)), [b"urgent", *numbers(0, 4)])
        eq(bodies(empty(node, ranked)), numbers(0, 4))


@check
def counts_of_returns_survive_the_way_back():
    crash("4.3")
    queue = declare({**QUORUM, "x-delivery-limit": 5})
    fill(node, queue, [b"requeued"])
    with node.visit() as channel:
        for arguments in {}, CLASSIC:
            alter(queue, arguments)
            channel.send("basic.nack", delivery_tag=channel.get(queue, no_ack=False).delivery_tag, requeue=True)
            eq(channel.count(queue), 1)


@check
def a_mistaken_name_is_refused():
    queue = declare({**CLASSIC, "max-length": 1})
    for name, words in {"dead-letter-exchange": "'x-dead-letter-exchange'", "x-max-lenght": "'x-max-length'",
                        "durable": "not an argument"}.items():
        assert words in alter(queue, {name: "a"}, 400)["reason"], name
    eq(alter(queue, {"max-length": None, "owner": "shop"})["arguments"], {**CLASSIC, "owner": "shop"})


main()
