# SPDX-License-Identifier: Apache-2.0
# A node that has missed a longer retention removes nothing by the old one. timeout: 240
import signal
import time

import streams
from harness import check, eq, main, skip, until
from hosts import Network

AGE_S = 20
network = Network()
c, a, b = network.cluster("cab")  # The founder has no other etcd to ask than its own.


def keep_for(name, age):
    a.ctl("set_policy", name, f"^{name}$", f'{{"max-age": "{age}"}}')


def is_whole(name):
    return [row["synchronised"] for row in a.api.get(f"/queues/%2F/{name}/replicas")] == [True] * 3


def first_offset(node, name):
    with node.visit() as channel:
        streams.subscribe(channel, name, "first", prefetch=1)
        return streams.offset_of(channel.deliveries(1)[0])


def raise_retention_without_c(name, leave, come_back, is_logged=False):
    keep_for(name, f"{AGE_S}s")
    with a.visit() as channel:
        streams.declare(channel, name, segment=10_000)
        until(lambda: is_whole(name), "all replicas")
        began = time.monotonic()
        for number in range(12):
            streams.append(channel, name, [body := f"<{name} {number}>".ljust(5000, ".").encode()])
    until(lambda: any(body in path.read_bytes() for path in streams.files(c)), "the stream's file")
    due = time.monotonic() + AGE_S + 1
    leave()
    until(lambda: a.tool("set_policy", name, f"^{name}$", '{"max-age": "7D"}')[0] == 0, "the new policy")
    is_in_time = time.monotonic() < began + AGE_S - 5
    time.sleep(max(0, due - time.monotonic()))
    if is_logged and is_in_time:
        c.await_log("streams grow beyond their limits")
    come_back()
    until(lambda: is_whole(name) and c.nodes() == ("abc", "abc"), "the return")
    if not is_in_time:
        skip("the machine was too slow to change the policy before the messages were due")
    eq([first_offset(node, name) for node in (a, b, c)], [0, 0, 0])
    keep_for(name, "1s")
    until(lambda: first_offset(c, name) > 0, "retention on the node that was away")


@check
def a_frozen_node():
    raise_retention_without_c("frozen", c.freeze, c.thaw)


@check
def a_node_that_is_cut_off():
    raise_retention_without_c("cut", lambda: network.cut([c], [a, b]), network.heal)


@check
def a_node_whose_etcd_hangs():
    raise_retention_without_c("hung", c.freeze_etcd, lambda: c.signal_etcd(signal.SIGCONT), is_logged=True)


main()
