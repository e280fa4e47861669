# SPDX-License-Identifier: Apache-2.0
# Publishers on all shards send the same messages through exchanges that remember, while others bind, unbind and delete:
# each message arrives once, and every publish is answered. timeout: 150
from crowd import Crowd, sharded_port
from harness import *

ONCE, HISTORY = "x-message-deduplication", "x-recent-history"
COUNTING = threading.Lock()  # guards the newest key


def publisher(port, exchange, crowd, sent):
    """Keys are the same for all publishers; the newest is far less old than the exchange remembers."""

    def work(rng):
        ch, number = connect(port=port).channel(), 0
        ch.rpc("confirm.select")
        while crowd.going():
            count = rng.randrange(1, 60)
            for _ in range(count):
                with COUNTING:
                    key = sent[0] = sent[0] + (rng.random() < 0.05)
                body = str(key) + " " * (rng.choice((0, 100, 5000)) if rng.random() > 0.01 else 300_000)
                ch.publish(exchange, "", body, {"headers": {"x-deduplication-header": key}})
            ch.confirms(count, number + 1)
            number += count

    return work


def come_and_go(ch, name, kind, rng):
    ch.exchange(name, kind, arguments={"x-cache-size": 50} if kind == ONCE else {"x-recent-history-length": 7})
    ch.rpc("exchange.bind", destination=name, source="amq.fanout")
    for _ in range(rng.randrange(5)):
        ch.bind(ch.queue(), name)
        for i in range(rng.randrange(50)):
            ch.publish("amq.fanout", "", f"{i}", {"headers": {"x-deduplication-header": i % 30}})
    if rng.random() < 0.5:
        ch.rpc("exchange.delete", exchange=name)


def restless(port, name, kind, crowd):
    """An exchange that comes and goes, with queues that do, too."""

    def work(rng):
        while crowd.going():
            c = connect(port=port)
            try:
                come_and_go(c.channel(), name, kind, rng)
            except Closed as closed:  # somebody else deleted it
                eq(closed.how and closed.how.reply_code, 404)
            c.close()

    return work


@check
def each_message_once():
    with sharded_port() as port:
        ch, crowd, sent = connect(port=port).channel(), Crowd(), [0]
        exchange = ch.exchange(unique(), ONCE, arguments={"x-cache-size": 100_000})
        queues = [ch.queue() for _ in range(3)]
        for queue in queues:
            ch.bind(queue, exchange)
        for _ in range(5):
            crowd.add(publisher(port, exchange, crowd, sent))
        for kind in ONCE, HISTORY:
            name = unique()
            for _ in range(2):
                crowd.add(restless(port, name, kind, crowd))
        crowd.run()
        for queue in queues:
            got = [int(body) for body in ch.drain(queue)]
            eq(len(set(got)), len(got), "different messages")
            assert len(got) > 20 and max(got) == sent[0], (len(got), max(got), sent)


if not TOKKI:
    skip("needs RabbitMQ's plugins")
main()
