# SPDX-License-Identifier: Apache-2.0
# A cluster backs itself up to S3, and is destroyed. Its standby has all queues, and they get their replicas back.
# timeout: 300
import time

import s3
import streams
from backups import backs_up, counts, listing, restored
from exchange_state import declare_exchange, history, publish
from harness import check, eq, main, until
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, in_sync, mirror, numbers, send, shows
from standby import Site, Standby

store = s3.Store()
PLACE = store.place()
REPLICATED = {"quorum-a": QUORUM, "quorum-b": QUORUM, "mirrored": None, "log": streams.arguments_of(segment=50_000)}
LOG = streams.entries(0, 310)


def join(first, letters, **keys):
    """A blank node gets its settings as it joins, or it could claim the place for itself."""
    nodes = [Site(letter) for letter in letters]
    for node in nodes:
        with open(f"{node.directory}/rabbitmq.conf", "a") as file:
            file.writelines(f"tokkimq.backup.{key} = {value}\n" for key, value in keys.items())
        node.join(first)
    return nodes


standby = Standby(PLACE)
a = Site("a", place=PLACE, interval=1, keep=2)
b, c = join(a, "bc", place=PLACE, interval=1, keep=2)


@check
def the_standby_follows_all_nodes():
    mirror(a, "mirrored", sync_mode="automatic")
    for name, home in {"quorum-a": a, "quorum-b": b, "mirrored": c, "log": a, "plain-b": b, "plain-c": c}.items():
        home.declare(name, REPLICATED.get(name))
        if name in REPLICATED:
            until(lambda name=name: in_sync(a, name) == "abc", name)
        fill(home, name, LOG[:300] if name == "log" else numbers(0, 300))
    with b.visit() as ch:
        ch.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
    fill(b, "", [b"tomorrow"], {**PERSISTENT, "headers": {"x-delay": 86_400_000}}, "later")
    declare_exchange(a, "recent", "x-recent-history", {"x-recent-history-length": 2})
    for node in a, b, c:
        publish(node, "recent", node.name)
    c.lasting("sleeper").subscribe("news/#").disconnect()
    client = b.client()
    client.publish("news/a", "waits", retain=True)
    client.disconnect()
    standby.await_newer(time.time())
    eq({counts(PLACE)[name] for name in ("quorum-a", "plain-c", "log")}, {300})
    (holder,) = (row["node"] for row in listing(PLACE) if row["name"] == "recent")
    with restored(PLACE, "--from-node", holder) as copy:
        (ch := copy.channel()).bind(queue := ch.queue(), "recent")
        eq(ch.drain(queue), [b.name, c.name])


@check
def another_node_coordinates_when_the_first_is_lost():
    a.wipe()
    for name in *REPLICATED, "plain-b", "plain-c":
        send(b, name, LOG[300:] if name == "log" else numbers(300, 310))
    eq(c.take("plain-c"), b"0")
    c.await_backup()


@check
def the_promoted_standby_has_every_message_and_grows():
    b.wipe()
    c.wipe()
    standby.ctl("promote")
    eq((bodies(empty(standby, "plain-b")), bodies(empty(standby, "plain-c"))), (numbers(0, 310), numbers(1, 310)))
    eq(standby.api.get("/exchanges/%2F/later")["messages_delayed"], 1)
    eq(history(standby, "recent"), [b.name, c.name])
    sleeper, newcomer = standby.lasting("sleeper"), standby.client()
    sleeper.gets("waits")
    newcomer.subscribe("news/#").gets("waits")
    sleeper.disconnect()
    newcomer.disconnect()
    t, _ = join(standby, "tu")
    for name in REPLICATED:
        until(lambda name=name: in_sync(t, name) == "stu", f"the replicas of {name}", 60)
    for name in "quorum-a", "quorum-b", "log":
        shows(t, name, online="stu")
    until(lambda: backs_up(t, PLACE), "a backup of the new site", 60)
    eq(history(t, "recent"), [b.name, c.name])
    eq(standby.halt(), [])
    for name in REPLICATED:
        send(t, name, [b"new"])
    for name in "quorum-a", "quorum-b", "mirrored":
        eq(bodies(empty(t, name))[:311], [*numbers(0, 310), b"new"])
    with t.visit() as ch:
        assert streams.read(ch, "log", "first", 311) == list(enumerate([*LOG, b"new"]))


main()
