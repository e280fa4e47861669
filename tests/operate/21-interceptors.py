# SPDX-License-Identifier: Apache-2.0
# The interceptors for the time of arrival and the node's name. The publish matrix tries them with every origin.
import time

from amqp10_client import session_at
from amqp10_codec import Typed, message
from configured import Configured, assert_refused
from harness import check, connect, eq, main

KEY = "message_interceptors.incoming.set_header_%s.overwrite = %s\n"
TIMESTAMP_TERM = "[{rabbit, [{message_interceptors, [{rabbit_msg_interceptor_timestamp, #{%s}}]}]}]."
OWN = {"timestamp": 7, "headers": {"timestamp_in_ms": 7000, "x-routed-by": "me", "other": 1}}


def both(overwrite):
    return KEY % ("timestamp", overwrite) + KEY % ("routing_node", overwrite)


def passed(broker, props=None, body="x"):
    """The properties of a message, of which equal ones went before."""
    ch = connect(port=broker.port).channel()
    queue = ch.queue()
    for _ in range(3):
        ch.publish("", queue, body, props)
    got = [ch.get(queue) for _ in range(3)][-1]
    eq(got.body.decode(), body)
    ch.c.end()
    return got.props


def assert_stamped(props, began):
    headers = props["headers"]
    assert int(began * 1000) <= headers["timestamp_in_ms"] <= time.time() * 1000 + 1, props
    eq((props["timestamp"], headers["x-routed-by"].split("@")[0]), (headers["timestamp_in_ms"] // 1000, "rabbit"))


@check
def false_spares_what_the_publisher_has_set():
    with Configured(both("false")) as broker:
        began = time.time()
        assert_stamped(passed(broker), began)
        assert_stamped(passed(broker, body="x" * 700_000), began)
        eq(passed(broker, OWN), OWN)
        partly = passed(broker, {"timestamp": 7})
        eq((partly["timestamp"], sorted(partly["headers"])), (7, ["timestamp_in_ms", "x-routed-by"]))


@check
def true_overwrites_and_every_reader_sees_it():
    with Configured(both("true")) as broker:
        began = time.time()
        assert_stamped(props := passed(broker, OWN), began)
        eq(props["headers"]["other"], 1)
        ch, session = connect(port=broker.port).channel(), session_at(broker)
        node = props["headers"]["x-routed-by"]
        ch.bind(routed := ch.queue(), "amq.headers", **{"x-match": "all-with-x", "x-routed-by": node})
        ch.publish("amq.headers", "", "stamped before it is routed")
        eq(ch.count(routed), 1)
        own = {"x-routed-by": "me", "x-opt-rabbitmq-received-time": Typed("timestamp", 7000)}
        for address in session.queue(), session.queue("stream"):
            receiver = session.receiver(address)
            session.sender(address).put(message(b"x", annotations=own))
            annotations = receiver.get().annotations
            assert annotations["x-opt-rabbitmq-received-time"] >= int(began * 1000), annotations
            eq(annotations["x-routed-by"], node)
        ch.rpc("basic.qos", prefetch_count=1)
        ch.consume(address.removeprefix("/queues/"), arguments={"x-stream-offset": "first"})
        assert_stamped(ch.delivery().props, began)


@check
def each_works_alone_and_as_a_term():
    old = "[{rabbit, [{incoming_message_interceptors, [{set_header_routing_node, false}]}]}]."
    with Configured(terms=old) as broker:
        props = passed(broker)
        eq((list(props), list(props["headers"])), (["headers"], ["x-routed-by"]))
    with Configured(terms=TIMESTAMP_TERM % "incoming => true, overwrite => false") as broker:
        eq(passed(broker, OWN), OWN)
        eq(list(passed(broker)["headers"]), ["timestamp_in_ms"])


@check
def what_is_not_there_is_refused():
    assert_refused("false or true", KEY % ("timestamp", "1"))
    assert_refused("interceptor", "message_interceptors.incoming.other.enabled = true")


@check
def deliveries_get_the_time_of_sending():
    name = "x-opt-rabbitmq-sent-time"
    with Configured(terms=TIMESTAMP_TERM % "outgoing => true") as broker:
        eq(list(passed(broker)["headers"]), [name])
    with Configured("message_interceptors.outgoing.timestamp.enabled = true") as broker:
        ch, session = connect(port=broker.port).channel(), session_at(broker)
        for body in b"x", b"x" * 700_000:
            session.sender(address := session.queue()).put(*[message(body, annotations={name: 7})] * 2)
            began = int(time.time() * 1000)
            assert session.receiver(address, credit=1).get().annotations[name] >= began
            ch.consume(address.removeprefix("/queues/"))
            got = ch.delivery()
            assert got.props["headers"][name] >= began and got.body == body


main()
