# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# With on-confirm no kill -9 and no cut loses a message, and an orderly stop doubles none. TOKKI_LINK_ROUNDS: of each fault.
import collections
import contextlib
import os

from harness import *
from links import *

ROUNDS = int(os.environ.get("TOKKI_LINK_ROUNDS", "2"))
COUNT, PREFETCH = 2000, 20

ours, other = start_ours(), start_other()
here, there, cable = Site(ours), Site(other), Cable(other.port)
far = there.uri_at(cable.port)
# The queue at the end of each way, and where.
WAYS = {"pushed": there, "pulled": here, "moved": here, "federated": here}
here.ch.bind(here.queue("federated"), here.ch.exchange("x", "fanout", durable=True))
here.set("federation-upstream", "up", uri=far, prefetch_count=PREFETCH, reconnect_delay=1)
here.federate("^x$")
for name, source, destination in (
    ("pushed", here.local, far),
    ("pulled", far, here.local),
    ("moved", here.local, here.local),
):
    here.shovel(
        name,
        src_uri=source,
        src_queue=f"to-be-{name}",
        dest_uri=destination,
        dest_queue=name,
        prefetch_count=PREFETCH,
        reconnect_delay=1,
    )
FED = {"pulled": there, "pushed": here, "moved": here}
if TARGET != "rabbitmq3":
    WAYS["amqp10"] = FED["amqp10"] = there
    ends = {"src": there.queue("to-be-amqp10"), "dest": there.queue("amqp10")}
    shovel = {"prefetch_count": PREFETCH, "reconnect_delay": 1}
    for side, queue in ends.items():
        shovel |= {f"{side}_protocol": "amqp10", f"{side}_uri": far, f"{side}_address": f"/queues/{queue}"}
    here.shovel("amqp10", **shovel)


def feed(bodies):
    there.fill("", bodies, "x")
    for name, site in FED.items():
        site.fill(f"to-be-{name}", bodies)


def collect(site, queue, wanted):
    """Counts messages until all that are wanted have come, or nothing comes any more."""
    channel, seen = site.channel(), collections.Counter()
    channel.consume(queue, no_ack=True)
    with contextlib.suppress(TimeoutError):
        while len(seen) < len(wanted):
            if (body := channel.delivery().body.decode()) in wanted:
                seen[body] += 1
    channel.c.end()
    return seen


def play(fault, is_stalled=False):
    """The fault strikes while backlogs move. Returns how many messages were still to move then, and the duplicates."""
    stem = unique("m")
    bodies = [f"{stem}-{i}" for i in range(COUNT)]
    cable.flows.clear()
    feed(bodies)
    left = COUNT
    if not is_stalled:
        cable.flows.set()
        left -= until(lambda: here.ch.count("pulled"))
    here.ch.c.close(), there.ch.c.close()
    fault()
    here.ch, there.ch = here.channel(), there.channel()
    feed([stem])  # behind all duplicates
    duplicates = 0
    for queue, site in WAYS.items():
        seen = collect(site, queue, {stem, *bodies})
        lost = [body for body in bodies if not seen[body]]
        assert not lost, f"{len(lost)} {queue} messages are lost, the first is {lost[0]}"
        duplicates += sum(seen[body] - 1 for body in bodies)
    return left, duplicates


def rounds(name, fault):
    results = [play(fault) for _ in range(ROUNDS)]
    duplicates = sum(count for _, count in results)
    print(
        f"{name}: {ROUNDS} rounds, {sum(left > 0 for left, _ in results)} in mid-flow, {ROUNDS * COUNT * len(WAYS)} messages, none lost, {duplicates} duplicates"
    )
    return duplicates


@check
def an_orderly_stop_makes_no_duplicates():
    eq(rounds("stop", lambda: (eq(ours.halt(), []), ours.start())), 0)


@check
def the_cable_is_cut():
    rounds("cut", cable.cut)


@check
def what_was_sent_never_arrives():
    play(cable.cut, is_stalled=True)


@check
def ours_is_killed():
    rounds("kill ours", lambda: (ours.kill(), ours.start()))


@check
def the_other_is_killed():
    rounds("kill the other", lambda: (other.kill(), other.start()))


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
