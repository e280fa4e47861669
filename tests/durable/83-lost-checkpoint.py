# SPDX-License-Identifier: Apache-2.0
# The loss of the checkpoint after compaction costs nothing; that of its copy too is reported, and opens no door.
# timeout: 120
from pathlib import Path

import streams
from backups import SMALL_FILES, await_stored, back_up, ctl, restored
from damage import flip
from durable import Node, Publisher
from harness import TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("damages TokkiMQ's own files")

RECOVER = [*SMALL_FILES, "--recover"]
ORDERS = [f"order {i}" for i in range(300)]
ENTRIES = 20


def fill(node):
    """Afterwards no segment has the declarations any more."""
    publisher = Publisher(node)
    for name in "orders", "brief":
        publisher.ch.queue(name, exclusive=False, durable=True)
    channel = node.channel()
    streams.declare(channel, "events", segment=10_000)
    ctl(node.broker.data, "add_user", "ann", "secret")

    def is_compacted():
        publisher.put("brief", *["x" * 100_000] * 10)
        channel.drain("brief")
        return not Path(node.broker.data, "segment-0000000000000001").exists()

    until(is_compacted, "the end of the first segment")
    publisher.put("orders", *ORDERS)
    for entry in streams.entries(0, ENTRIES):
        streams.append(channel, "events", [entry])
    await_stored(node, "events", 2)


def assert_holds_all(node):
    channel = node.channel()
    eq(channel.drain("orders"), ORDERS)
    eq(streams.read(channel, "events", "first", ENTRIES), list(enumerate(streams.entries(0, ENTRIES))))
    ctl(node.broker.data, "authenticate_user", "ann", "secret")


def start(node, options):
    node.broker.options = options
    node.broker.start()


def report(node):
    return Path(node.broker.data, "recover-report.txt").read_text()


def overwrite(file):
    file.write_bytes(bytes(file.stat().st_size))


def users(node):
    return sorted(line.split("\t")[0] for line in ctl(node.broker.data, "list_users", "--silent").splitlines())


@check
def either_file_of_the_checkpoint_may_be_lost():
    with Node(SMALL_FILES) as node:
        fill(node)
        data = Path(node.broker.data)
        for harm in Path.unlink, overwrite:
            node.halt()
            harm(max(data.glob("checkpoint-*")))
            node.broker.options = SMALL_FILES
            assert "--recover" in str(node.broker.refused())
            start(node, RECOVER)
            said = report(node).rsplit("its copy was used\n", 1)[1]
            assert said.startswith("No message was lost") and "queue 'orders' in vhost '/': 300 messages" in said, said
        node.halt()
        max(data.glob("copy-checkpoint-*")).unlink()
        start(node, SMALL_FILES)
        until(lambda: list(data.glob("copy-checkpoint-*")), "a new copy")
        assert_holds_all(node)


@check
def lost_users_do_not_bring_the_default_user_back():
    with Node(SMALL_FILES) as node:
        fill(node)
        node.halt()
        for pattern in "checkpoint-*", "copy-checkpoint-*":
            max(Path(node.broker.data).glob(pattern)).unlink()
        for options in RECOVER, SMALL_FILES:
            start(node, options)
            eq(users(node), [])
            node.halt()
        assert "rabbitmqctl add_user" in report(node) and b"no user is left" in node.broker.log()
        start(node, SMALL_FILES)
        for words in ["add_vhost", "/"], ["add_user", "guest", "guest"], ["set_permissions", "guest", ".*", ".*", ".*"]:
            ctl(node.broker.data, *words)
        node.channel().queue()


@check
def a_deleted_default_user_is_not_recovered():
    with Node(SMALL_FILES) as node:
        ctl(node.broker.data, "delete_user", "guest")
        node.halt()
        start(node, RECOVER)
        eq(users(node), [])


@check
def a_backup_loses_its_checkpoint():
    with Node(SMALL_FILES) as node:
        backup = Path(node.broker.directory, "backup")
        fill(node)
        back_up(node.broker, backup)

        (copy,) = backup.glob("manifest-copy.*")
        flip(copy, 40)
        said = ctl("nowhere", "verify-backup", backup, code=65)
        assert f"{copy}' is damaged" in said and "no message is lost" in said, said
        flip(copy, 40)

        max(backup.glob("checkpoint-*")).unlink()
        assert "no message is lost" in ctl("nowhere", "verify-backup", backup, code=65)
        with restored(backup) as other:
            assert_holds_all(other)

        max(backup.glob("copy-checkpoint-*")).unlink()
        said = ctl("nowhere", "verify-backup", backup, code=65)
        for loss in "'orders' in vhost '/': all 300", f"'events' in vhost '/': all {ENTRIES}":
            assert f"queue {loss} messages are lost" in said, said
        with restored(backup, "--recover", options=RECOVER) as other:
            eq(users(other), ["ann", "guest"])
            eq(other.channel().count("orders"), 0)
            ctl(other.broker.data, "delete_user", "ann")
            other.halt()
            start(other, RECOVER)
            eq(users(other), ["guest"])


main()
