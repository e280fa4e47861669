# SPDX-License-Identifier: Apache-2.0
# event_exchange.protocol = amqp_1_0: the details of events are message annotations.
import atexit

from amqp10_client import *
from broker import Oracle
from harness import *
from stomp_client import Server

if not is_at_least(4, 1):
    skip("needs RabbitMQ 4.1")


def listen(key):
    s = Session(Peer(server.broker and server.broker.port).sasl().open())
    return s, s.receiver(f"/exchange/amq.rabbitmq.event/{key}")


def event_of(link, name):
    return next(got for got in iter(link.get, None) if got.annotations.get("x-opt-name") == name)


@check
def details_are_annotations():
    s, link = listen("queue.created")
    got = event_of(link, name_of(s.queue(max_length=Typed("long", 5))))
    wanted = {"vhost": "/", "durable": True, "auto-delete": False, "user-who-performed-action": "guest"}
    wanted["arguments"] = {"x-max-length": 5, "x-queue-type": "classic"}
    eq({name: got.annotations["x-opt-" + name] for name in wanted}, wanted)
    eq((got.annotations["x-routing-key"], got.data, got.properties.created > 10**12), ("queue.created", b"", True))


@only("tokkimq")
def deep_arguments_do_not_hide_an_event():
    (_, link), ch, arguments = listen("queue.created"), server.amqp(), {}
    for _ in range(63):
        arguments = {"a": arguments}
        ch.rpc("queue.declare", queue=(name := unique()), arguments=arguments)
        event_of(link, name)


def set_protocol_of_rabbitmq(protocol):
    """Its handler of events reads the setting when it is registered."""
    term = f"application:set_env(rabbitmq_event_exchange, protocol, {protocol}), "
    term += "rabbit_exchange_type_event:unregister(), rabbit_exchange_type_event:register()."
    eq(Oracle(TARGET).call("ctl", "eval", term, quiet=True), 0)


if not TOKKI:
    set_protocol_of_rabbitmq("amqp_1_0")
    atexit.register(set_protocol_of_rabbitmq, "amqp_0_9_1")
with Server(*["event_exchange.protocol = amqp_1_0"] * TOKKI, plugins="rabbitmq_event_exchange") as server:
    main()
