# SPDX-License-Identifier: Apache-2.0
# Delays, keys, max-prefetch and conversions work over AMQP 1.0, for each type of queue and through each node.
import itertools
import time

from amqp10_client import Typed, bodies, message, name_of, session_at, symbols
from cluster import Node
from harness import check, eq, main, until
from management import Api

DELAY, TIME = "x-opt-delivery-delay", "x-opt-delivery-time"
HOUR_MS = 3_600_000
home, other = nodes = [Node(name, starts=False) for name in "ab"]
for one in nodes:
    one.configure("tokkimq.compatibility = 4.3")
    one.start()
other.join(home)
api = Api(home.http_port())
api.put("/policies/%2F/cap", {"pattern": "", "definition": {"max-prefetch": 2}})


def crossings(*kinds, **arguments):
    """Yields a session and the address of a new queue."""
    for kind, node in itertools.product(kinds, nodes):
        owner, session = session_at(home), session_at(node)
        yield session, owner.queue(kind, **arguments)
        owner.peer.close()
        session.peer.close()


def is_soon(unix_ms):
    return unix_ms < time.time() * 1000 + HOUR_MS / 2


@check
def a_drain_ends_at_max_prefetch():
    for session, queue in crossings("classic", "quorum"):
        session.sender(queue).put(b"a", b"b", b"c", b"d", b"e")
        link = session.receiver(queue, 0)
        for wanted in [b"a", b"b"], [b"c", b"d"], [b"e"]:
            got = link.drain()
            eq(bodies(got), wanted)
            session.settle(got[0], last=got[-1])


@check
def a_receiver_gets_a_time_instead_of_the_delay():
    for session, queue in crossings("classic", "quorum"):
        session.sender(queue).put(message(b"a", annotations={DELAY: 1, "x-own": 7}))
        got = session.receiver(queue).get().annotations
        eq((DELAY in got, TIME in got, got["x-own"]), (False, True, 7))


@check
def an_early_delivery_shows_its_new_time():
    for session, queue in crossings("classic", "quorum"):
        due = Typed("timestamp", int(time.time() * 1000) + HOUR_MS)
        session.sender(queue).put(*[message(b"a", annotations={TIME: due})] * 2)
        home.ctl("deliver_delayed", name_of(queue))
        assert is_soon(session.receiver(queue, 1).get().annotations[TIME])
        with other.visit() as channel:
            assert is_soon(until(lambda: channel.get(name_of(queue))).props["headers"][TIME])


@check
def the_delay_of_a_retry_holds_once():
    for session, queue in crossings("quorum"):
        session.sender(queue).put(b"a")
        link = session.receiver(queue)
        session.settle(link.get(), "modified", annotations=symbols({DELAY: 1}))
        got = link.get()
        assert DELAY not in got.annotations, got
        session.settle(got, "modified", annotations=symbols({DELAY: HOUR_MS}))
        until(lambda: "1 messages done" in home.ctl("deliver_delayed", name_of(queue)))
        session.settle(link.get(), "released")
        eq(link.get().data, b"a")


@check
def a_running_consumer_gets_the_timeout_of_a_quorum_queue():
    for session, queue in crossings("classic", consumer_timeout=100):
        session.sender(queue).put(b"a")
        link = session.receiver(queue)
        got = link.get()
        home.ctl("alter_queue", name_of(queue), "--type", "quorum", "--force")
        eq(session.wait("disposition", role=False).state.kind, "released")
        session.settle(got)
        eq(link.get().data, b"a")


@check
def times_within_one_second_are_different_keys():
    name = "x-deduplication-header"
    for rule in {"last_value_key": name}, {"deduplication_window": HOUR_MS}, {"message_deduplication": True}:
        for session, queue in crossings("classic", **rule):
            for section, ms in itertools.product(("application", "annotations"), (1, 2)):
                key = {name: Typed("timestamp", HOUR_MS + ms)}
                session.sender(queue).put(message(b"%d" % ms, **{section: key}))
            eq(session.count(queue), 2)
            eq(bodies(session.receiver(queue, 0).drain()), [b"1", b"2"])


@check
def the_nodes_stop_cleanly():
    eq([node.stop() for node in (other, home)], [[], []])


main()
