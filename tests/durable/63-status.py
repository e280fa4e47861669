# SPDX-License-Identifier: Apache-2.0
# The line of counters that SIGUSR1 asks for: alarms, how often they were set, totals, memory, the disk. timeout: 120
from durable import *
from harness import *

if not TOKKI:
    skip("TokkiMQ's own signal")


def tells(node, **wanted):
    """Shards learn of some things a moment later than a client."""
    until(lambda: (got := status(node)) and {name: got[name] for name in wanted} == wanted, f"{wanted}")


@check
def at_rest():
    with Node(["--memory-limit", "64MiB"]) as node:
        ch = node.channel()
        ch.queue(unique(), exclusive=False, durable=True)
        tells(node, alarms="none", connections=1, queues=1, memory_alarms=0, memory_limit_bytes=64 << 20)
        assert status(node)["log_bytes"] > 0


@check
def totals_of_all_shards():
    with Node(["--shards", "3"]) as node:
        channels = [node.channel() for _ in range(6)]
        for ch in channels:  # queues are spread over the shards
            queue = ch.queue(unique(), exclusive=False)
            for _ in range(10):
                ch.publish("", queue, "x")
            ch.rpc("basic.qos", prefetch_count=4)
            ch.consume(queue, no_ack=False)
            for _ in range(4):
                ch.delivery()
        tells(node, connections=6, channels=6, consumers=6, queues=6, messages_ready=36, messages_unacknowledged=24)
        channels[0].rpc("queue.delete", queue=queue)
        channels[0].close()
        # What the closed channel had not acknowledged is ready again.
        tells(node, connections=6, channels=5, consumers=4, queues=5, messages_ready=34, messages_unacknowledged=16)


@check
def only_clients_have_channels():
    """Dead letters are published by the broker itself."""
    with Node() as node:
        ch = node.channel()
        dead = ch.queue()
        queue = ch.queue(arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead, "x-max-length": 0})
        ch.publish("", queue, "x")
        until(lambda: ch.count(dead) == 1)
        eq(status(node)["channels"], 1)


@check
def alarms_are_counted():
    """Once set and once cleared: shown, then counted."""
    with Node(["--queue-memory", "512MiB"]) as node:
        node.broker.leave_room(7 << 20)
        queue = node.channel().queue(unique(), exclusive=False)
        p = node.channel()
        for _ in range(84):
            p.publish("", queue, FILLER[:100_000])
        # These may be too few, if the broker has given back other memory meanwhile.
        until(lambda: status(node)["alarms"] == "memory," or p.publish("", queue, FILLER[:100_000]), "the alarm")
        ch = node.channel()
        ch.rpc("queue.purge", queue=queue)
        until(lambda: status(node)["alarms"] == "none", "its end")
        assert status(node)["memory_alarms"] >= 1


main()
