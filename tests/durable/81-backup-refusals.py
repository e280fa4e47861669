# SPDX-License-Identifier: Apache-2.0
# A wrong directory, a full disk, an interruption, damage and a newer format get a clear error, and change nothing.
# timeout: 120
import os
import shutil
import signal
from pathlib import Path

import broker
import streams
from backups import SMALL_FILES, await_stored, back_up, begin, counts, ctl, fingerprint, finish, holding_up, largest
from damage import crc32c, flip
from durable import Node, Publisher
from frozen import freeze_process
from harness import TOKKI, check, eq, lacks, main, skip, until
from management import Api
from mount import Mount

if not TOKKI:
    skip("RabbitMQ has no such backup")


def fill(node, count=2000):
    node.channel().queue("q", exclusive=False, durable=True)
    Publisher(node).put("q", *streams.entries(0, count))


def rewrite_manifest(path, old, new):
    file = largest(path, "manifest.*")
    text = file.read_bytes().rpartition(b',"crc"')[0]
    assert old in text
    text = text.replace(old, new, 1)
    file.write_bytes(text + b',"crc":"%08x"}\n' % crc32c(text))


@check
def only_administrators_and_only_our_directories():
    with Node(SMALL_FILES) as node, Node(SMALL_FILES) as other:
        api, home, data = Api(node.broker.http_port()), Path(node.broker.directory), node.broker.data
        api.put("/users/watcher", {"password": "p", "tags": "monitoring,policymaker"})
        for method in "POST", "GET", "DELETE":
            api.as_user("watcher", "p").call(
                method, "/backup", {"path": f"{home}/b"} if method == "POST" else None, 401
            )
        for route in "/backup/part", "/backup/messages/%2F/q":
            assert api.send("POST", route, {"path": f"{home}/b", "id": "1"})[0] in (401, 404, 405)
        for body in (
            {},
            {"path": "b"},
            {"path": "/a\0b"},
            {"path": f"{home}/b", "rate": -1},
            {"path": f"{home}/b", "local": 1},
            {"path": f"{home}/b", "verify": 1},
        ):
            api.post("/backup", body, 400)
        eq(api.get("/backup")["state"], "none")

        (home / "letters").mkdir()
        (home / "letters/manifest.1").write_text("mine")
        assert "neither empty nor a backup" in ctl(data, "backup", home / "letters", code=69)
        eq(os.listdir(home / "letters"), ["manifest.1"])
        assert "neither empty nor a backup" in ctl(data, "backup", data, code=69)
        assert "cannot make or open" in ctl(data, "backup", home / "letters/manifest.1", code=69)
        assert "cannot make or open" in ctl(data, "backup", home / "no/such", code=69)
        assert "--rate must be" in ctl(data, "backup", home / "b", "--rate", "fast", code=64)
        assert "is no backup" in ctl(data, "verify-backup", home / "letters", code=65)

        api.post("/backup", {"path": f"{home}/b"})
        until(lambda: api.get("/backup")["state"] == "done", "the backup's end")
        (home / "b/notes.1").write_text("mine")
        back_up(node.broker, home / "b")
        eq((home / "b/notes.1").read_text(), "mine")
        before = fingerprint(home / "b")
        assert "a backup of another data directory" in ctl(other.broker.data, "backup", home / "b", code=69)
        eq(fingerprint(home / "b"), before)
        assert "is not empty" in ctl(data, "restore", home / "b", code=69)
        assert "is not empty" in ctl(home / "letters", "restore", home / "b", code=69)
        eq(os.listdir(home / "letters"), ["manifest.1"])


@check
def an_interrupted_backup_leaves_the_previous_one():
    with Node(SMALL_FILES) as node:
        api, path, data = Api(node.broker.http_port()), f"{node.broker.directory}/backup", node.broker.data
        fill(node, 100)
        back_up(node.broker, path)
        before = fingerprint(path)
        Publisher(node).put("q", *streams.entries(100, 5000))
        node.forget()

        def slow_backup():
            earlier = api.get("/backup")["id"]
            tool = begin(data, "backup", path, "--rate", "4000")
            until(lambda: (now := api.get("/backup"))["id"] != earlier and now["bytes_copied"], "the first bytes")
            return tool

        tool = slow_backup()
        assert "Another backup is still running" in ctl(data, "backup", path + "2", code=69)
        assert "is being written" in ctl(data, "verify-backup", path, code=69)
        assert tool.stdout.readline().startswith("Backing up") and tool.stdout.readline().endswith("%)\n")
        tool.send_signal(signal.SIGINT)
        assert "interrupted" in finish(tool, 69)
        eq(fingerprint(path), before)

        tool = slow_backup()
        ctl(data, "set_disk_free_limit", 10**18)
        assert "has raised a disk alarm" in finish(tool, 69)
        eq(fingerprint(path), before)
        ctl(data, "set_disk_free_limit", "1MB")

        tool = slow_backup()
        ctl(data, "stop_app")
        finish(tool, 69)
        eq(fingerprint(path), before)
        ctl(data, "start_app")
        eq(counts(path), {"q": 100})
        back_up(node.broker, path)
        eq(counts(path), {"q": 5000})


@check
def damage_is_found_and_nothing_is_restored():
    with Node(SMALL_FILES) as node:
        home = Path(node.broker.directory)
        good, bad, new = home / "good", home / "bad", home / "new"
        fill(node)
        streams.append(node.channel(), streams.declare(node.channel(), "log", segment=100_000), streams.entries(0, 300))
        await_stored(node, "log", 2)
        Publisher(node).put("q", "last")
        back_up(node.broker, good)

        def is_refused(harm, text):
            shutil.rmtree(bad, ignore_errors=True)
            shutil.copytree(good, bad, ignore=shutil.ignore_patterns("manifest-copy.*"))
            harm()
            for data, words in (
                (new, ["verify-backup"]),
                (new, ["restore"]),
                (node.broker.data, ["restore", "--queue=."]),
            ):
                said = ctl(data, *words, bad, code=65)
                assert text in said, said
            assert not new.exists()
            eq(node.channel().count("q"), 2001)

        for pattern in "segment-*", "manifest.*":
            is_refused(lambda: os.truncate(largest(bad, pattern), 30), "cut off")
        is_refused(lambda: [os.truncate(file, 30) for file in bad.glob("*checkpoint-*")], "cut off")
        is_refused(lambda: flip(largest(bad, "manifest.*"), 40, 3), "damaged")
        is_refused(lambda: flip(largest(bad, "stream-*"), 50_000, 3), "queue 'log' in vhost '/': ")
        is_refused(lambda: largest(bad, "segment-*").unlink(), "No such file")
        is_refused(lambda: largest(bad, "manifest.*").unlink(), "no backup was finished")
        is_refused(lambda: rewrite_manifest(bad, b'"name":"checkpoint', b'"name":"../checkpoint'), "malformed")
        is_refused(lambda: rewrite_manifest(bad, b'"name":"checkpoint', b'"name":"a'), "malformed")
        is_refused(lambda: rewrite_manifest(bad, b'"format":1', b'"format":2'), "made by a newer version")
        before = fingerprint(bad)
        assert "made by a newer version" in ctl(node.broker.data, "backup", bad, code=69)
        eq(fingerprint(bad), before)

        # The next backup mends one with a missing file or a damaged manifest.
        for harm in lambda: largest(good, "segment-*").unlink(), lambda: flip(largest(good, "manifest.*"), 40):
            harm()
            back_up(node.broker, good)
            eq(counts(good), {"q": 2001, "log": 300})

        # Damage in the node does not replace a good backup. A new one has it, although its own checksums are right.
        node.halt()
        for file in *Path(node.broker.data).glob("segment-*"), *Path(node.broker.data).glob("cold-*"):
            if (at := file.read_bytes().find(b"<777>")) >= 0:  # which file has it depends on the sizes of the batches
                flip(file, at + 10)
        node.up()
        assert "the previous backup is kept" in ctl(node.broker.data, "backup", good, code=69)
        eq(counts(good), {"q": 2001, "log": 300})
        for words in [], [], ["--verify"]:
            assert "already damaged" in ctl(node.broker.data, "backup", home / "other", *words, code=65)
        verdict = ctl(new, "verify-backup", home / "other", code=65)
        assert "queue 'q' in vhost '/': 1 of 2001 messages are lost" in verdict
        assert "1 of 2001 messages are lost" in ctl(new, "restore", home / "other", code=65)
        assert not new.exists()
        ctl(new, "restore", home / "other", "--recover")


@check
def root_follows_no_link_that_the_directory_s_owner_makes_during_a_restore():
    if os.geteuid() != 0:
        lacks("needs root")
    with Node(SMALL_FILES) as node:
        home = Path(node.broker.directory)
        path, new, private = home / "backup", home / "new", home / "private"
        fill(node, 10)
        streams.append(node.channel(), streams.declare(node.channel(), "log", segment=100_000), streams.entries(0, 300))
        await_stored(node, "log", 2)
        Publisher(node).put("q", "last")
        back_up(node.broker, path)
        private.mkdir()
        (private / "secret").write_text("root's")
        before = fingerprint(private)
        new.mkdir()
        os.chown(new, 1234, 1234)

        with holding_up(min(path.glob("stream-*"))) as is_waiting:
            tool = begin(new, "restore", path)
            until(is_waiting, "the middle of the restore")
            copied = os.listdir(new / "restoring")
            assert copied
            (new / "restoring").rename(new / "aside")
            (new / "restoring").symlink_to(private)
            for name in copied:
                (new / name).symlink_to(private / "secret")
        assert "cannot make the data directory" in finish(tool, 69)
        eq(fingerprint(private), before)
        eq({file.stat().st_uid for file in (private, private / "secret")}, {0})


@check
def no_broker_starts_on_an_unfinished_restore():
    with Node(SMALL_FILES) as node:
        path = Path(node.broker.directory) / "backup"
        fill(node, 10)
        streams.append(node.channel(), streams.declare(node.channel(), "log", segment=100_000), streams.entries(0, 300))
        await_stored(node, "log", 2)
        back_up(node.broker, path)
        new = broker.TokkiMQ(options=SMALL_FILES, starts=False)
        with holding_up(min(path.glob("stream-*"))) as is_waiting:
            tool = begin(new.data, "restore", path)
            until(is_waiting, "the middle of the restore")
            tool.kill()
            tool.communicate()
        assert "another restore into it has not finished" in ctl(new.data, "restore", path, code=69)

        def is_refused():
            before = fingerprint(Path(new.data))
            for options in SMALL_FILES, [*SMALL_FILES, "--recover"]:
                new.options = list(options)
                assert "has not finished; nothing was changed" in new.refused()
            eq(fingerprint(Path(new.data)), before)

        is_refused()
        # A restore that is killed at its very beginning has only made its folder.
        shutil.rmtree(new.data)
        os.makedirs(f"{new.data}/restoring")
        is_refused()
        shutil.rmtree(new.data)
        ctl(new.data, "restore", path)
        # One that is killed at its very end has only left that folder behind.
        os.mkdir(f"{new.data}/restoring")
        new.options = list(SMALL_FILES)
        new.start()
        with Node(own=new) as restored:
            eq(restored.channel().count("q"), 10)


@check
def a_full_disk():
    with Mount("tmpfs", "size=8m") as small:
        with Node(own=broker.TokkiMQ(options=SMALL_FILES, wrapper=small.wrapper)) as node:
            api, path, seen = Api(node.broker.http_port()), f"{small.path}/backup", f"{small.outside}/backup"
            fill(node)
            back_up(node.broker, path)
            before = fingerprint(seen)
            Publisher(node).put("q", *streams.entries(2000, 4000))
            small.fill(leave=500_000)
            assert "not enough space" in ctl(node.broker.data, "backup", path, code=69)
            eq(fingerprint(seen), before)
            said = ctl(f"{small.path}/new", "restore", path, code=69, wrapper=small.wrapper)
            assert "No space left" in said and not os.path.exists(f"{small.outside}/new"), said
            small.give_back()

            # It fills up while the backup runs. The broker is stopped meanwhile, so that it cannot finish before.
            earlier = api.get("/backup")["id"]
            tool = begin(node.broker.data, "backup", path, "--rate", "20000")
            until(lambda: (now := api.get("/backup"))["id"] != earlier and now["bytes_copied"], "the first bytes")
            freeze_process(node.broker.pid)
            small.fill(leave=0)
            os.kill(node.broker.pid, signal.SIGCONT)
            assert "No space left" in finish(tool, 69)
            eq(fingerprint(seen), before)


main()
