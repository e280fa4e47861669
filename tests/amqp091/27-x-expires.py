# SPDX-License-Identifier: Apache-2.0
# x-expires: a queue nobody uses goes after its time; consumers, gets and redeclares keep it.
from harness import *
from wire import THREE_NODES


def exists(ch, name):
    """Without using the queue: binding it is no use in the sense of x-expires."""
    ch.send("queue.bind", queue=name, exchange="amq.direct", routing_key="x-expires")
    got = ch.wait("queue.bind-ok", "channel.close")
    if got.name == "channel.close":
        ch.send("channel.close-ok")
        ch.open()
    return got.name == "queue.bind-ok"


def used_at_once(ch, expires, method, **arguments):
    """A new queue and what comes next in one write: its time must not be over before that. Returns the queue's name."""
    name = unique()
    raw = codec.method_frame(1, "queue.declare", queue=name, arguments={"x-expires": expires})
    ch.c.write(raw + codec.method_frame(1, method, queue=name, **arguments))
    ch.wait("queue.declare-ok")
    ch.wait(method + "-ok")
    return name


@check
def unused_queue_goes(ch):
    started = time.monotonic()
    name = ch.queue(unique(), exclusive=False, arguments={"x-expires": 300})
    ch.publish(key=name, body="messages do not keep it")
    until(lambda: not exists(ch, name))
    assert time.monotonic() - started > 0.28


@check
def consumer_keeps_it(ch):
    name = used_at_once(ch, 300, "basic.consume", consumer_tag="c")
    started = time.monotonic()
    until(lambda: time.monotonic() - started > 0.9)
    assert exists(ch, name)
    ch.rpc("basic.cancel", consumer_tag="c")
    until(lambda: not exists(ch, name))
    assert time.monotonic() - started > 1.1


@check
def gets_and_redeclares_keep_it(ch):
    lifetime = SLOWNESS * (4 if THREE_NODES else 1)  # A cluster needs an election for the quorum queue.
    arguments = {"x-expires": int(1000 * lifetime)}
    names = got, declared, counted = [ch.queue(unique(), exclusive=False, arguments=arguments) for _ in range(3)]
    quorum = dict(queue=unique(), exclusive=False, durable=True, arguments={"x-queue-type": "quorum", **arguments})
    ch.publish("", ch.queue(**quorum), "kept")
    started = time.monotonic()
    while time.monotonic() - started < 2 * lifetime:
        ch.get(got)
        ch.queue(**quorum)
        ch.queue(declared, exclusive=False, arguments=arguments)
        ch.rpc("queue.declare", queue=counted, passive=True)
        threading.Event().wait(0.05)
    assert all(exists(ch, name) for name in names)
    eq(ch.count(quorum["queue"]), by_target(0, 1))  # RabbitMQ lets it expire, and makes a new one.
    until(lambda: not any(exists(ch, name) for name in names))


@check
def passive_declarations_do_not_keep_a_quorum_queue(ch):
    arguments = {"x-queue-type": "quorum", "x-expires": 500}
    started = time.monotonic()
    name = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)

    def is_gone_although_declared():
        if not exists(ch, name):
            return True
        ch.send("queue.declare", queue=name, passive=True)
        if ch.wait("queue.declare-ok", "channel.close").name == "channel.close":
            ch.send("channel.close-ok")
            ch.open()
            return True
        return False

    until(is_gone_although_declared)
    assert time.monotonic() - started > 0.48


@check
def its_bindings_go_too(ch):
    exchange = ch.exchange(unique(), "fanout", auto_delete=True)
    name = used_at_once(ch, 200, "queue.bind", exchange=exchange)
    until(lambda: not exists(ch, name))
    ch.refused(
        404, f"NOT_FOUND - no exchange '{exchange}' in vhost '/'", "exchange.declare", exchange=exchange, passive=True
    )


main()
