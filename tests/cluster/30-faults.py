# SPDX-License-Identifier: Apache-2.0
# Under load a node is killed, frozen, cut off, or its clock steps: no confirmed message is lost. timeout: 200
# Each fault comes once. TOKKI_FAULT_SECONDS adds random ones for so long; TOKKI_SEED repeats their order.
import random

from harness import *
from hosts import Network
from traffic import Traffic, declare

network = Network()
hosts = network.cluster("abc", has_clock=True)
queues = {host: declare(host, f"on-{host.name}") for host in hosts}
declared = set(queues.values())
seed = int(os.environ.get("TOKKI_SEED") or random.randrange(10**9))
dice = random.Random(seed)
print(f"TOKKI_SEED={seed}")


def links_lost(host):
    return host.log().count(b"link to a node is down")


def lose(traffic, others, fault):
    """The other nodes notice the fault, and go on with messages and declares."""
    before = [links_lost(host) for host in others]
    fault()
    until(lambda: all(links_lost(host) > count for host, count in zip(others, before)), "the loss of the links")
    traffic.flows([queues[host] for host in others], others)
    declared.add(declare(others[0], unique()))


def kill(traffic, victim, others):
    lose(traffic, others, victim.kill)
    victim.start()


def freeze(traffic, victim, others):
    lose(traffic, others, victim.freeze)
    victim.thaw()


def cut(traffic, victim, others):
    lose(traffic, others, lambda: network.cut([victim], others, both_ways=dice.random() < 0.7))
    traffic.flows([queues[victim]], [victim])
    network.heal()


def step_clock(traffic, victim, others):
    """The clock stays wrong, so later faults make new links with it."""
    for seconds in dice.sample([-3 * 86400, -3600, 3600, 3 * 86400], 4):
        victim.clock.set(seconds)
        traffic.flows()


def faults():
    kinds = [step_clock, kill, freeze, cut]
    end = time.monotonic() + float(os.environ.get("TOKKI_FAULT_SECONDS", "0"))
    yield from kinds
    while time.monotonic() < end:
        yield dice.choice(kinds)


@check
def every_confirmed_message_arrives():
    traffic = Traffic(queues.values(), publishers=hosts, consumers=hosts)
    for fault in faults():
        traffic.flows()
        victim, *others = dice.sample(hosts, len(hosts))
        print(time.strftime("%T"), fault.__name__, victim.name)
        fault(traffic, victim, others)
        declared.add(declare(victim, unique()))
    traffic.finish()


@check
def every_answered_declare_is_everywhere():
    for host in hosts:
        channel = host.connect().channel()
        for name in declared:
            channel.count(name)
        channel.c.end()


@check
def the_nodes_need_no_other_ports_and_stop_cleanly():
    network.assert_no_other_ports()
    for host in hosts:
        eq(host.halt(), [])


main()
