# SPDX-License-Identifier: Apache-2.0
# A restored stream keeps its incarnation, but gets other messages. A later offset must not make a shovel skip them.
import gzip
import os

from backups import back_up, ctl
from harness import TOKKI, check, eq, main, skip, until
from links import Site, start_ours
from moving import start_with_plugins, streams
from stream_client import sub_batch

if not TOKKI:
    skip("RabbitMQ has no such backup")

BEFORE = ["a", "b"]


def define(site, filter_value=None):
    arguments = {"x-stream-offset": "first"} | ({"x-stream-filter": filter_value} if filter_value else {})
    site.shovel(src_uri=site.local, src_queue="in", dest_uri=site.local, dest_queue="out", src_consumer_args=arguments)


def offset_path(site):
    return f"/parameters/shovel-offset/{site.vhost}"


def store_offset(site, offset, moved=None):
    """A shovel stores its offset at once when it restarts. Returns the parameter's value."""
    site.status(forwarded=moved or offset, pending=0)
    ctl(site.broker.data, "restart_shovel", "-p", site.vhost, "s")
    return until(lambda: [row["value"] for row in site.api.get(offset_path(site)) if row["value"]["offset"] == offset],
                 f"the offset {offset}")[0]


def send(site, bodies):
    """Each message gets a chunk of its own, and its body as its filter value."""
    for body in bodies:
        site.fill("in", [body], headers={"x-stream-filter-value": body})


def stream_site():
    site = Site(original)
    site.queue("out")
    site.queue("in", x_queue_type="stream")
    send(site, BEFORE)
    return site


original, restored = start_ours(), start_ours(starts=False)
unused = [stream_site() for _ in range(8)]
running = stream_site()
define(running)
eq(running.bodies("out", 2), BEFORE)
store_offset(running, 2)
back_up(original, backup := os.path.join(original.directory, "backup"))
ctl(restored.data, "restore", backup)
restored.start()


def diverge(lost, new, filter_value=None):
    """The original's shovel moves `lost`, and the restored stream gets `new` instead. Returns both sites."""
    old = unused.pop()
    send(old, lost)
    define(old, filter_value)
    store_offset(old, len(BEFORE + lost), filter_value and lost.count(filter_value))
    site = Site(restored, old.vhost)
    send(site, new)
    return old, site


def copy_offset(old, site):
    """The offset is not marked as imported, so it looks like one that the restored node has stored itself."""
    site.api.put(offset_path(site) + "/s", {"value": old.api.get(offset_path(old) + "/s")["value"]})


@check
def an_offset_of_the_backup_repeats_nothing():
    site = Site(restored, running.vhost)
    send(site, ["c"])
    [message] = site.take("out", 1)
    eq((message.body, message.props["headers"]), (b"c", {"x-stream-filter-value": "c", "x-stream-offset": 2}))


@check
def a_stream_that_is_shorter_than_the_offset_is_read_at_once():
    for new in ["new"], ["new", "newer"]:
        old, site = diverge(["c", "d", "e"], new)
        copy_offset(old, site)
        define(site)
        eq(site.bodies("out", len(BEFORE + new)), BEFORE + new)


@check
def a_shorter_stream_without_new_messages_is_read_again_only_once():
    old, site = diverge(["c", "d"], [])
    copy_offset(old, site)
    define(site)
    eq(site.bodies("out", 2), BEFORE)
    send(site, ["new"])
    eq(site.bodies("out", 1), ["new"])


@check
def an_equal_message_at_the_offset_hides_no_other():
    for is_imported in False, True:
        new = ["new", "tick", "newer"]
        old, site = diverge(["c", "tick"], new)
        if is_imported:
            site.api.post(f"/definitions/{site.vhost}", old.api.get(f"/definitions/{old.vhost}"))
        else:
            copy_offset(old, site)
            define(site)
        eq(site.bodies("out", 5), BEFORE + new)


@check
def a_filter_does_not_hide_that_the_stream_has_other_messages():
    for wanted in "yes", "other":
        old, site = diverge(["c", "yes"], [wanted, "no", wanted], "yes")
        copy_offset(old, site)
        define(site, wanted)
        eq([message.props["headers"]["x-stream-offset"] for message in site.take("out", 2)], [2, 4])


@check
def a_new_filter_repeats_nothing_in_the_same_stream():
    site = unused.pop()
    define(site, "b")
    eq(site.bodies("out", 1), ["b"])
    store_offset(site, 2, 1)
    define(site, "a")
    until(lambda: [row["arguments"]["x-stream-filter"] for row in site.api.get(f"/consumers/{site.vhost}")] == ["a"])
    send(site, ["b", "a"])
    eq([message.props["headers"]["x-stream-offset"] for message in site.take("out", 1)], [3])


@check
def a_compressed_batch_is_moved_unchanged_and_has_a_time_too():
    with start_with_plugins() as broker:
        site = Site(broker)
        site.queue("in", x_queue_type="stream")
        client = streams(site)
        client.declare("in")
        client.send_entries([sub_batch([b"a", b"b"], 1, gzip.compress)])
        client.confirms(1)
        define(site)
        [message] = site.take("out", 1)
        eq(message.props["headers"], {"x-stream-offset": 0, "x-stream-batch-size": 2})
        assert store_offset(site, 1)["written"] > 0


@check
def all_stop_cleanly():
    eq(original.stop() + restored.stop(), [])


main()
