# SPDX-License-Identifier: Apache-2.0
# Backups in S3 and encrypted ones: only what is new is sent, and no fault of the store costs the last backup.
# timeout: 240
import itertools
import json
import os
import re
import tempfile
import time
from pathlib import Path

import s3
import streams
from backups import back_up, backs_up, begin, counts, ctl, finish, largest, restored
from broker import TokkiMQ
from certificates import Authority
from damage import flip
from durable import Node, Publisher, take
from fake_clock import HOUR, start_with_clock
from harness import check, eq, main, skip, until
from mount import Mount
from replicated import bodies, empty, fill
from standby import Site

store = s3.Store()
proxy = store.proxy
files = tempfile.TemporaryDirectory()


def noise(count, size=10_000):
    return [os.urandom(size) for _ in range(count)]


def filled(count=10, segment="16MiB", **keys):
    """The segments are large, because compaction would give old messages new bytes at a moment of its own."""
    node = Site(options=["--undo-window=0", f"--log-segment-size={segment}"], **keys)
    node.declare("q")
    node.sent = noise(count)
    fill(node, "q", node.sent)
    return node


def saved(name, text, encoding="utf-8"):
    Path(files.name, name).write_text(text, encoding)
    return f"{files.name}/{name}"


def refusal(node, place):
    return ctl(node.data, "backup", place, code=69)


@check
def only_what_is_new_is_sent_and_restore_chooses_by_time():
    with filled(300) as node:
        place, more, entries = store.place(), noise(50), noise(5, 200_000)
        node.declare("log", streams.arguments_of(segment=200_000))
        for entry in entries:
            fill(node, "log", [entry])
        # An entry that a backup finds in the message store is sent again when it has moved into the stream's file.
        until(lambda: node.api.get("/queues/%2F/log")["segments"] == len(entries), "the stream's files")
        assert (sent := back_up(node, place)["bytes_copied"]) > 4_000_000, sent
        first = int(time.time())
        until(lambda: time.time() >= first + 1)
        node.crash()
        fill(node, "q", more)
        assert (sent := back_up(node, place)["bytes_copied"]) < 700_000, sent
        eq(counts(place), {"q": 350, "log": 5})
        with restored(place) as copy:
            assert bodies(take(copy.channel(), "q")) == node.sent + more
            assert [body for _, body in streams.read(copy.channel(), "log", "first", 5)] == entries
            assert "before it was reset or restored" in refusal(copy.broker, place)
        empty(node, "q")
        ctl(node.data, "restore", place, "--queue", "^q", "--at", f"@{first}")
        assert bodies(empty(node, "q")) == node.sent
        assert "the oldest is of" in ctl("nowhere", "verify-backup", place, "--at", "1d", code=65)
        ctl("nowhere", "verify-backup", place, "--definitions", f"{files.name}/d.json")
        eq(len(json.loads(Path(files.name, "d.json").read_text())["queues"]), 2)


@check
def a_segment_whose_end_was_consumed_is_not_sent_again_after_a_restart():
    with filled(0, "1MiB") as node:
        for body in noise(8, 100_000):
            fill(node, "q", [body])
        node.declare("gone")
        for body in noise(4, 60_000):
            fill(node, "gone", [body])
        back_up(node, place := store.place())
        node.ctl("delete_queue", "gone")
        node.crash()
        assert (sent := back_up(node, place)["bytes_copied"]) < 300_000, sent
        eq(counts(place), {"q": 8})


@check
def passing_faults_are_retried():
    turns, failed = itertools.count(), set()

    def fault(request):
        """Every request fails once, and listings have pages of three."""
        key = request.command, request.path
        failed.symmetric_difference_update({key})
        if key not in failed:
            is_listing = "list-type" in request.path and request.forward()[0] == 200
            return request.sign_anew(("max-keys", "3")) if is_listing else None
        kind = next(turns) % 5
        if kind < 3:
            return s3.error(*[(503, "SlowDown"), (200, "InternalError"), (409, "ConditionalRequestConflict")][kind])
        request.is_cut = kind == 3
        answer = request.forward()
        if kind == 4:
            raise ConnectionError("the answer is lost")
        return answer

    with filled(100, keep=1) as node, proxy.faulty(fault):
        place = store.place()
        back_up(node, place)
        assert (sent := back_up(node, place)["bytes_copied"]) < 300_000, sent
        eq(counts(place), {"q": 100})
        eq(len(store.objects(place, "part-")), 1)


@check
def a_job_under_way_outlasts_more_faults_than_a_new_one():
    tries = {"PUT": [], "GET": []}

    def fault(request):
        """A new job gives up after 7 tries."""
        if request.is_for("PUT", "part-") or request.is_for("GET", "part-") and other in f"s3:/{request.path}":
            (times := tries[request.command]).append(time.monotonic())
            return len(times) <= 7 and s3.error(503, "SlowDown", {"Retry-After": "1"} if len(times) == 1 else {})
        return down in f"s3:/{request.path}" and s3.error(503, "SlowDown", {"Retry-After": "3600"})

    with filled() as node:
        place, other, down = store.place(), store.place() + "-other", store.place() + "-down"
        back_up(node, other)
        with proxy.faulty(fault):
            tools = [(begin(node.data, "backup", place), 0), (begin("nowhere", "verify-backup", other), 0),
                     (begin("nowhere", "verify-backup", down), 69)]
            until(lambda: all(tool.poll() is not None for tool, _ in tools), "the end of the tools", 50)
        for tool, code in tools:
            finish(tool, code)
        assert all(times[1] - times[0] > 0.9 for times in tries.values()), tries
        asked, slow_down = [], s3.error(503, "SlowDown", {"Retry-After": "3600"})
        with proxy.faulty(lambda request: request.is_for("PUT", "part-") and (asked.append(1) or slow_down)):
            tool = begin(node.data, "backup", place)
            until(lambda: asked)
            node.api.send("DELETE", "/backup")
            assert "interrupted" in finish(tool, 69)


@check
def a_download_that_is_cut_unnoticed_is_no_damage():
    turns, cut = itertools.count(1), set()

    def shorten(request):
        status, headers, body = request.forward()
        return status, headers, body[: -next(turns)]

    def once(request):
        if request.command == "GET" and request.path not in cut:
            cut.add(request.path)
            return shorten(request)

    with filled() as node:
        back_up(node, place := store.place())
        with proxy.faulty(once):
            eq(counts(place), {"q": 10})
        with proxy.faulty(lambda request: request.is_for("GET", "data-") and shorten(request)):
            assert "each download is cut" in ctl(f"{node.directory}/new", "restore", place, "--recover", code=69)


@check
def a_commit_whose_answer_is_lost_counts_once():
    writes = itertools.count(1)

    def fault(request):
        if request.is_for("PUT", "index") and next(writes) == 2:
            request.forward()
            raise ConnectionError("the answer is lost")

    with filled() as node, proxy.faulty(fault):
        back_up(node, place := store.place())
        assert "keeps 2" not in ctl("nowhere", "verify-backup", place)


@check
def lasting_faults_are_named():
    def without(header):
        return lambda request: request.sign_anew() if header in request.headers else None

    with filled() as node:
        place = store.place()
        for fault, words in (
            (without("If-Match"), "does not support conditional writes"),
            (without("If-None-Match"), "does not support conditional writes"),
            (lambda request: request.headers.replace_header("X-Amz-Date", "20200101T000000Z"), "TooSkewed"),
            (lambda _: s3.error(301, "PermanentRedirect"), "Check the region"),
            (lambda _: (200, {}, b"<html>"), "not from S3"),
        ):
            with proxy.faulty(fault):
                assert words in (said := refusal(node, place)), said
        assert "NoSuchBucket" in refusal(node, "s3://missing/x")
        assert "only letters" in refusal(node, f"s3://{s3.BUCKET}/a/../b")
        store.object("PUT", other := store.place(), "letter.txt", b"not ours")
        assert "is not empty" in refusal(node, other)
        eq(list(store.objects(other)), ["letter.txt"])
        assert "has no index" in ctl("nowhere", "verify-backup", other, code=65)
        back_up(node, place)
        with proxy.faulty(lambda request: request.is_for("GET", "data-") and s3.error(403, "AccessDenied")):
            assert "AccessDenied" in ctl(f"{node.directory}/new", "restore", place, "--recover", code=69)
        with proxy.faulty(lambda request: request.command != "GET" and s3.error(403, "AccessDenied")):
            eq(counts(place), {"q": 10})


@check
def a_skewed_clock_is_corrected_for():
    with start_with_clock(Site(starts=False, keep=1), -30 * HOUR) as node:
        node.declare("q")
        back_up(node, place := store.place())
        node.await_log("clock differs from the store's")
        node.clock.set(HOUR)
        node.publish("q", b"kept")
        back_up(node, place)
        eq((counts(place), len(store.objects(place, "part-"))), ({"q": 1}, 1))


@check
def an_interrupted_backup_holds_up_nobody_and_is_removed_later():
    with filled() as node:
        back_up(node, place := store.place())
        for kind, end in ("part-", node.kill), ("data-", lambda: eq(node.halt(), [])):
            with proxy.holding("PUT", kind) as is_held:
                tool = begin(node.data, "backup", place)
                until(is_held)
                fill(node, "q", noise(5))
                end()
                finish(tool, 69)
            eq(counts(place), {"q": 10})
            node.start()
            assert store.objects(place, "data-2-")
        back_up(node, place)
        eq((store.objects(place, "data-2-"), counts(place)), ({}, {"q": 20}))


@check
def a_stalled_backup_gives_up_before_the_disk_alarm():
    with Mount("tmpfs", "size=256m") as mount, Site(starts=False) as node:
        node.data, node.wrapper = f"{mount.path}/data", node.wrapper + mount.wrapper
        node.start()
        until(lambda: node.api.get("/nodes")[0]["disk_free"] > 0)
        with proxy.holding("PUT", "data-") as is_held:
            tool = begin(node.data, "backup", store.place(), wrapper=mount.wrapper)
            until(is_held)
            mount.fill(100_000_000)
            assert "nearly full" in finish(tool, 69)
        assert not node.api.get("/nodes")[0]["disk_free_alarm"]


@check
def keeping_fewer_backups_makes_room_in_a_full_place():
    def renew():
        node.ctl("purge_queue", "q")
        fill(node, "q", [os.urandom(100_000) for _ in range(30)])

    with Mount("tmpfs", "size=72m") as mount:  # A backup leaves about 64 MiB free.
        place = f"{mount.path}/place"
        with Site(options=["--undo-window=0"], starts=False, place=place, keep=3) as node:
            node.wrapper += mount.wrapper
            node.start()
            node.declare("q")
            for _ in range(2):
                renew()
                back_up(node, place)
            renew()
            assert "not enough space" in ctl(node.data, "backup", place, code=69)
            node.halt()
            node.configure(f"tokkimq.backup.place = {place}\ntokkimq.backup.keep = 1")
            node.start()
            until(lambda: backs_up(node, place), "a backup that fits")


@check
def a_store_that_refuses_removals_is_reported():
    with filled(place=(place := store.place()), keep=1) as node:
        back_up(node, place)
        with proxy.faulty(lambda request: request.command == "DELETE" and s3.error(403, "AccessDenied")):
            tool = begin(node.data, "backup", place)
            assert "cannot be removed" in (said := tool.communicate()[1]) and tool.returncode == 0, said
        until(lambda: "AccessDenied" in node.schedule()["error"], "the schedule's error")
        assert "warning" not in back_up(node, place)


@check
def pruning_spares_what_a_restore_reads():
    with filled(200, keep=1) as node, Site("r", starts=False) as copy:
        back_up(node, place := store.place())
        with proxy.holding("GET", "data-") as is_held:
            tool = begin(copy.data, "restore", place)
            until(is_held)
            node.ctl("purge_queue", "q")
            back_up(node, place)
        finish(tool)
        copy.start()
        assert bodies(empty(copy, "q")) == node.sent
        back_up(node, place)
        assert sum(store.objects(place).values()) < 100_000, store.objects(place)


@check
def damage_is_found_and_sent_anew():
    with filled(200, "1MiB") as node:
        back_up(node, place := store.place())
        sizes = store.objects(place, "data-")
        second, first = sorted(sizes, key=sizes.get)[-2:]
        store.object("DELETE", place, first)
        assert "messages are lost" in ctl("nowhere", "verify-backup", place, code=65)
        back_up(node, place)
        eq(counts(place), {"q": 200})
        store.object("PUT", place, second, b"other bytes")
        assert second in ctl("nowhere", "verify-backup", place, code=65)
        back_up(node, place, "--verify")
        store.object("PUT", place, "index", b"other bytes")
        eq(counts(place), {"q": 200})
        assert "damaged" in refusal(node, place)


@check
def objects_that_are_truncated_or_vanish_are_sent_anew():
    def largest_object():
        return max(sizes := store.objects(place, "data-"), key=sizes.get)

    def expire(request):
        if request.is_for("PUT", "part-"):
            store.object("DELETE", place, largest_object())

    def list_larger(request):
        if "list-type" in request.path:
            status, headers, page = request.forward()
            return status, headers, page.replace(b"<Size>", b"<Size>1")

    with filled(50) as node:
        back_up(node, place := store.place())
        store.object("PUT", place, name := largest_object(), store.object("GET", place, name)[:-1000])
        back_up(node, place)
        eq(counts(place), {"q": 50})
        store.object("DELETE", place, name)
        with proxy.faulty(expire):
            assert "lost an object during the backup" in refusal(node, place)
        back_up(node, place)
        eq(counts(place), {"q": 50})
        with proxy.faulty(list_larger):
            copied = back_up(node, place)["bytes_copied"]
        assert copied < 100_000, copied


@check
def archived_objects_are_sent_anew():
    def archive(kinds, listed_as):
        names = [name for name in store.objects(place) if name.startswith(kinds)]

        def fault(request):
            if any(request.is_for("GET", name) for name in names):
                return s3.error(403, "InvalidObjectState")
            if "list-type" not in request.path:
                return None
            status, headers, page = request.forward()
            return status, headers, re.sub(f"((?:{'|'.join(names)})<.*?)STANDARD".encode(), rb"\1" + listed_as, page)

        return proxy.faulty(fault)

    with filled(50) as node:
        back_up(node, place := store.place())
        for kinds, listed_as, options in (
            ("data-", b"GLACIER", ()),
            ("data-", b"DEEP_ARCHIVE", ()),
            ("data-", b"INTELLIGENT_TIERING", ("--verify",)),
            (("data-", "part-"), b"GLACIER", ()),
        ):
            with archive(kinds, listed_as):
                assert "InvalidObjectState" in ctl(f"{node.directory}/new", "restore", place, "--recover", code=69)
                back_up(node, place, *options)
                eq(counts(place), {"q": 50})


@check
def a_wrong_key_is_told_from_damage():
    key, other = saved("key", os.urandom(32).hex() + "\r\n", "utf-16"), saved("other", "A" * 43 + "=")
    with filled(100, key_file=key) as node:
        path = f"{node.directory}/backup"
        for place in store.place(), path:
            back_up(node, place)
            assert "it is encrypted" in ctl("nowhere", "verify-backup", place, code=64)
            assert "another key" in ctl("nowhere", "verify-backup", place, "--key-file", other, code=64)
            with restored(place, "--key-file", key) as copy:
                assert bodies(take(copy.channel(), "q")) == node.sent
        file, verify = largest(path, "data-*"), ("nowhere", "verify-backup", path, "--key-file")
        assert "openssl rand" in ctl(*verify, saved("short", "a passphrase"), code=64)
        flip(file, 1000, 1)
        assert "it is damaged" in ctl(*verify, key, code=65)
        file.write_bytes(largest(path, "part-*").read_bytes())
        assert "altered or renamed" in ctl(*verify, key, code=65)


@check
def settings_give_tls_and_credentials_that_change():
    authority = Authority()
    secure = s3.Proxy(store, authority.sign("localhost"))
    text = f"[other]\naws_access_key_id = x\n[default]\naws_access_key_id = {s3.KEY_ID}\naws_secret_access_key = "
    keys = {"s3_endpoint": secure.url, "s3_credentials_file": saved("credentials", text + "expired")}
    with filled(**keys, **{"s3_ssl_options.cacertfile": authority.file}) as node:
        assert "SignatureDoesNotMatch" in refusal(node, place := store.place())
        saved("credentials", text + s3.SECRET)
        back_up(node, place)
        assert secure.seen and s3.SECRET.encode() not in node.log()
    tool = ["env", f"AWS_ENDPOINT_URL={secure.url}"]
    assert "certificate" in ctl("nowhere", "verify-backup", place, wrapper=tool, code=69)
    ctl("nowhere", "verify-backup", place, wrapper=[*tool, f"AWS_CA_BUNDLE={authority.file}"])
    assert "needs credentials" in ctl("nowhere", "verify-backup", place, wrapper=["env", "AWS_ACCESS_KEY_ID="], code=64)


@check
def a_backup_of_the_last_release_restores():
    if not os.environ.get("TOKKI_OLD_BIN"):
        skip("needs TOKKI_OLD_BIN")
    with Node(own=TokkiMQ(os.environ["TOKKI_OLD_BIN"])) as old:
        old.channel().queue("q", durable=True, exclusive=False)
        Publisher(old).put("q", "kept")
        back_up(old.broker, path := f"{old.broker.directory}/backup")
        with restored(path) as copy:
            eq(bodies(take(copy.channel(), "q")), [b"kept"])


main()
