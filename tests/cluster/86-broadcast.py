# SPDX-License-Identifier: Apache-2.0
# A message for thousands of queues takes several turns. It reaches those that get mirrors and move meanwhile.
# timeout: 240
from concurrent.futures import ThreadPoolExecutor

import codec
from cluster import Node
from durable import PERSISTENT
from harness import check, eq, main, until
from management import Api
from replicated import bodies, empty, in_sync, mirror, numbers

a, b = (Node(letter, options=["--shards=2"]) for letter in "ab")
MOVING = [f"moving-{i}" for i in range(4)]
ONLY_ONE = {"x-max-length": 1}


def mirror_and_move():
    mirror(a, "moving", sync_mode="automatic")
    for name in MOVING:
        until(lambda: in_sync(a, name) == "ab", "the mirror")
        eq(Api(a.http_port()).send("PUT", f"/queues/%2F/{name}/leader", {"node": b.name})[0] // 100, 2)


@check
def queues_get_mirrors_and_move():
    with a.visit() as ch, ThreadPoolExecutor(1) as pool:
        for i in range(5000):
            ch.c.write(codec.method_frame(1, "queue.declare", queue=f"q{i}", arguments=ONLY_ONE, nowait=True))
            ch.c.write(codec.method_frame(1, "queue.bind", queue=f"q{i}", exchange="amq.fanout", nowait=True))
        for name in MOVING:
            ch.rpc("queue.declare", queue=name, durable=True)
            ch.bind(name, "amq.fanout")
        b.join(a)
        ch.rpc("confirm.select")
        moves, sent = pool.submit(mirror_and_move), 0
        while not moves.done():
            ch.publish("amq.fanout", "", b"%d" % sent, PERSISTENT)
            eq(ch.wait("basic.ack", "basic.nack").name, "basic.ack")
            sent += 1
        moves.result()
    for name in MOVING:
        eq(bodies(empty(b, name)), numbers(0, sent), name)


main()
