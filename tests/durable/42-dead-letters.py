# SPDX-License-Identifier: Apache-2.0
# Dead letters: kill -9 between a queue and its dead-letter exchange loses no confirmed message. timeout: 300
# Length limits hold after a restart, too.
from durable import *
from harness import *


def durable(ch, **arguments):
    return ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)


def with_dead_letters(ch, **arguments):
    dead = durable(ch)
    return durable(ch, **{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}, **arguments), dead


def still_missing(readers, missing):
    """What has come to these consumers is not missing any more."""
    for reader in readers:
        try:
            while True:
                missing.discard(origin_of(reader.delivery(patience=0.1).body))
        except TimeoutError:
            pass
    return missing


@after("restart", "kill", options=["--shards", "2"])
def nothing_is_lost_on_the_way(node):
    """Rejected, expired and too many, while the broker is killed: each message is in one of the queues at least."""
    ch = node.channel()
    pairs = [
        with_dead_letters(ch),
        with_dead_letters(ch, **{"x-message-ttl": 1}),
        with_dead_letters(ch, **{"x-max-length": 10}),
    ]
    for number in range(3 if TOKKI else 1):
        streams = [Stream(node, f"{number}/{i}", [queue]) for i, (queue, _) in enumerate(pairs)]
        consumer = node.channel()
        consumer.rpc("basic.qos", prefetch_count=50)
        consumer.consume(pairs[0][0])
        for _ in range(20):
            consumer.send("basic.nack", delivery_tag=consumer.deliveries(50)[-1].delivery_tag, multiple=True)
        until(lambda: all(len(s.confirmed) > 1000 for s in streams), "confirms")
        node.down()
        for stream in streams:
            stream.end()
        ch = node.up()
        for pair, stream in zip(pairs, streams):
            missing = {(stream.label, n) for n in stream.confirmed}
            readers = [node.channel() for _ in pair]
            for reader, queue in zip(readers, pair):  # some are still on their way
                reader.consume(queue, no_ack=True)
            until(lambda: not still_missing(readers, missing), f"all of {len(missing)} confirmed messages")
            for reader in readers:
                reader.c.end()
                node.connections.remove(reader.c)


@after("restart", "kill")
def limits_hold_in_the_next_life(node):
    p = Publisher(node)
    queue, dead = with_dead_letters(p.ch, **{"x-max-length": 3})
    p.put(queue, *"abcde")
    until(lambda: p.ch.count(dead) == 2)
    ch = node.again()
    p = Publisher(node)
    p.put(queue, "f")
    letters = set()  # a crash may have them die twice
    until(lambda: letters.update(ch.drain(dead)) or len(letters) >= 3, "three different dead letters")
    eq((bodies(ch, queue), letters | set(ch.drain(dead))), (list("def"), set("abc")))


@after("restart", "kill")
def rejected_out_of_a_long_queue(node):
    """What was never in memory since the start dies as well."""
    p = Publisher(node)
    queue, dead = with_dead_letters(p.ch)
    p.put(queue, *map(str, range(1000)))
    ch = node.again()
    ch.consume(queue)
    ch.deliveries(1000)
    ch.send("basic.nack", delivery_tag=1000, multiple=True)
    until(lambda: ch.count(dead) == 1000)
    eq([int(body) for body in bodies(ch, dead)], list(range(1000)))


@after("restart", options=["--queue-memory", "1MiB"])
def expired_messages_keep_their_order(node):
    """Some are in memory and some are paged out. Those with the long TTL have not been read since the start."""
    p = Publisher(node)
    for ttl, count in (300, 2000), (300, 20000), (3000, 20000):
        queue, dead = with_dead_letters(p.ch, **{"x-message-ttl": ttl})
        p.put(queue, *(f"{number:100}" for number in range(count)))
        ch = node.again() if ttl > 300 else p.ch
        until(lambda: ch.count(dead) >= count, "all dead letters")
        order = list(dict.fromkeys(map(int, bodies(ch, dead))))
        eq([pair for pair in zip(order, order[1:]) if pair[0] + 1 != pair[1]][:5], [], f"jumps with a TTL of {ttl}")


@after("restart", options=["--queue-memory", "1MiB"])
def equal_ttls_keep_their_order_among_others(node):
    count = 21000
    for ttls, restarts in ((1500, 200, 600), False), ((3500, 2200, 2600), True):
        p = Publisher(node)
        queue, dead = with_dead_letters(p.ch)
        for number in range(count):
            p.send(queue, f"{number:100}", expiration=str(ttls[number % 3]))
        p.confirm()
        ch = node.again() if restarts else p.ch
        until(lambda: ch.count(dead) >= count, "all dead letters")
        order = list(dict.fromkeys(map(int, bodies(ch, dead))))
        for kind, ttl in enumerate(ttls):
            same = [number for number in order if number % 3 == kind]
            eq([pair for pair in zip(same, same[1:]) if pair[0] + 3 != pair[1]][:5], [], f"jumps with a TTL of {ttl}")


main()
