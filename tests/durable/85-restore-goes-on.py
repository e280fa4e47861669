# SPDX-License-Identifier: Apache-2.0
# `restore --queue` brings back every message whatever length limits say, and once although it is interrupted.
# timeout: 120
import json

import streams
from backups import SMALL_FILES, back_up, counts, ctl, interrupt_restore
from durable import Node, Publisher, bodies
from harness import TOKKI, check, eq, main, skip

if not TOKKI:
    skip("uses TokkiMQ's own backups")

# A request takes 128 messages, or a megabyte of a stream.
TEXTS = [f"order {i}" for i in range(300)]
ENTRIES = streams.entries(0, 25, 100_000)
KINDS = {"classic": {}, "priority": {"x-max-priority": 1}, "quorum": {"x-queue-type": "quorum"}}


def declare(ch, name, arguments):
    ch.queue(name, exclusive=False, durable=True, arguments=arguments)


def backup_of(node, *names):
    """The queues have TEXTS in the backup, and are gone from the node."""
    publisher, path = Publisher(node), f"{node.broker.directory}/backup"
    for name in names:
        declare(publisher.ch, name, KINDS.get(name, {}))
        for i, text in enumerate(TEXTS):
            publisher.send(name, text, priority=i % 2)
    publisher.confirm()
    back_up(node.broker, path)
    for name in names:
        publisher.ch.rpc("queue.delete", queue=name)
    return path


def parameters(node):
    rows = json.loads(ctl(node.broker.data, "list_global_parameters", "--formatter", "json"))
    return [row["name"] for row in rows if row["name"].startswith("internal_restore_")]


@check
def length_limits_refuse_and_drop_nothing():
    limits = {
        "refusing": {"x-max-length": 10, "x-overflow": "reject-publish"},
        "dropping": {"x-max-length": 10},
        "bytes": {"x-max-length-bytes": 100},
        "limited": {"x-max-length": 10, "x-overflow": "reject-publish", "x-queue-type": "quorum"},
    }
    with Node(SMALL_FILES) as node:
        path, ch = backup_of(node, *limits), node.channel()
        for name, arguments in limits.items():
            declare(ch, name, arguments)
        ctl(node.broker.data, "restore", path, "--queue=.")
        for end in node.kill, node.halt:
            end()
            ch = node.up()
        Publisher(node).put("dropping", "new")
        eq(bodies(ch, "dropping"), [*TEXTS[1:], "new"])
        for name in "refusing", "bytes", "limited":
            eq(bodies(ch, name), TEXTS, name)
        Publisher(node).put("dropping", *TEXTS)
        eq(bodies(ch, "dropping"), TEXTS[-10:])


@check
def a_later_policy_limits_restored_messages():
    with Node(SMALL_FILES) as node:
        path = backup_of(node, "classic")
        ctl(node.broker.data, "restore", path, "--queue=.")
        ctl(node.broker.data, "set_policy", "short", "classic", '{"max-length": 10}')
        Publisher(node).put("classic", "new")
        eq(bodies(node.channel(), "classic"), [*TEXTS[-9:], "new"])


@check
def an_interrupted_restore_adds_each_message_once():
    with Node(SMALL_FILES) as node:
        path, data = backup_of(node, *KINDS), node.broker.data
        for name, end in zip(KINDS, [node.kill, node.halt, node.kill]):
            assert "the same command goes on" in interrupt_restore(data, 2, path, "--queue", name)
            consumed = bodies(node.channel(), name)
            eq(len(consumed), 256)
            Publisher(node).put(name, "between")  # its confirm also makes the consumption durable
            end()
            ch = node.up()
            ctl(data, "restore", path, "--queue", name)
            eq(sorted(consumed + bodies(ch, name)), sorted([*TEXTS, "between"]), name)
        eq(parameters(node), [])

        # A restore that has finished begins anew.
        ctl(data, "restore", path, "--queue", "classic")
        eq(bodies(ch, "classic"), TEXTS)


@check
def a_purge_makes_the_restore_of_that_queue_begin_anew():
    with Node(SMALL_FILES) as node:
        path = backup_of(node, "classic")
        interrupt_restore(node.broker.data, 2, path, "--queue=.")
        # An import of this parameter would make a later restore skip messages.
        (parameter,) = parameters(node)
        assert parameter not in ctl(node.broker.data, "export_definitions", "-")
        node.channel().rpc("queue.purge", queue="classic")
        node.kill()
        ch = node.up()
        ctl(node.broker.data, "restore", path, "--queue=.")
        eq(bodies(ch, "classic"), TEXTS)


@check
def a_stream_gets_each_entry_once():
    with Node(SMALL_FILES) as node:
        ch = node.channel()
        streams.append(ch, streams.declare(ch, "log"), ENTRIES)
        path = backup_of(node)
        ch.rpc("queue.delete", queue="log")
        interrupt_restore(node.broker.data, 2, path, "--queue=.")
        node.kill()
        ch = node.up()
        ctl(node.broker.data, "restore", path, "--queue=.")
        streams.append(ch, "log", [b"new"])
        assert [body for _, body in streams.read(ch, "log", "first", len(ENTRIES) + 1)] == [*ENTRIES, b"new"]


@check
def a_delayed_exchange_gets_only_the_unanswered_request_again():
    with Node(SMALL_FILES) as node, Node(SMALL_FILES) as other:
        for ch in node.channel(), other.channel():
            ch.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        Publisher(node).put("", *TEXTS, exchange="later", headers={"x-delay": 86_400_000})
        path, after = backup_of(node), f"{other.broker.directory}/backup"
        interrupt_restore(other.broker.data, 3, path, "--queue=later")
        ctl(other.broker.data, "restore", path, "--queue=later")
        back_up(other.broker, after)
        assert len(TEXTS) <= counts(after)["later"] <= len(TEXTS) + 128, counts(after)


main()
