# SPDX-License-Identifier: Apache-2.0
# Every origin of a message with every target and rule, on one node (docs/publishing.md).
# timeout: 120
import atexit
import threading

from broker import free_port
from configured import Configured
from durable import PERSISTENT
from harness import check, eq, main, until
from origins import ORIGINS
from publish_matrix import EXCHANGE_TYPES, TARGETS, WHOLE, Cell, Site, alarm, cells_of
from publish_matrix import first_delay_of_an_exchange, interceptors_and_firehose, quota, run
from wire import connect

PORTS = {protocol: free_port() for protocol in ("mqtt", "stomp", "stream")}
LISTENERS = "".join(f"{protocol}.listeners.tcp.1 = {port}\n" for protocol, port in PORTS.items())
INTERCEPTORS = """
message_interceptors.incoming.set_header_timestamp.overwrite = true
message_interceptors.incoming.set_header_routing_node.overwrite = true
"""
PLUGINS = "management mqtt stomp stream shovel shovel_management federation".split()

broker = Configured(LISTENERS, plugins=f"[{','.join('rabbitmq_' + name for name in PLUGINS)}].")
atexit.register(broker.remove)
site = Site(broker, **{f"{protocol}_port": port for protocol, port in PORTS.items()})


def federate():
    """The topic exchange `federated` gets what is published to its namesake in the vhost `upstream`."""
    api = site.api
    api.put("/vhosts/upstream")
    api.put("/permissions/upstream/guest", dict.fromkeys(("configure", "write", "read"), ".*"))
    for vhost in "%2F", "upstream":
        api.put(f"/exchanges/{vhost}/federated", {"type": "topic", "durable": True})
    api.put("/parameters/federation-upstream/%2F/up", {"value": {"uri": "amqp:///upstream"}})
    api.put("/policies/%2F/federate", {"pattern": "^federated$", "definition": {"federation-upstream": "up"}})


federate()


@check
def at_max_bytes():
    """This runs first. A full vhost accepts a new shovel only while it has few definitions."""
    cells = cells_of(site, ORIGINS, [alarm])
    run(cells, Cell.declare, Cell.prepare)
    broker.ctl("set_vhost_limits", '{"max-bytes": 0}')
    site.all_tried = threading.Barrier(len(cells), lambda: broker.ctl("clear_vhost_limits"))
    run(cells, Cell.finish, threads=len(cells))


@check
def all_targets():
    run(cells_of(site, ORIGINS, TARGETS), *WHOLE)


@check
def under_a_quota():
    cells = cells_of(site, ORIGINS, [quota])
    run(cells, Cell.declare, Cell.prepare)
    run(cells, Cell.finish, threads=len(cells))


@check
def during_an_alarm():
    """The first wills pass an alarm, which hostile/24 tests."""
    cells = [cell for cell in cells_of(site, ORIGINS, [alarm]) if cell.origin.name != "will"]
    run(cells, Cell.declare, Cell.prepare)
    broker.ctl("set_vm_memory_high_watermark", "0")
    until(lambda: broker.status()["alarms"] != "none", "the alarm")
    site.all_tried = threading.Barrier(len(cells), lambda: broker.ctl("set_vm_memory_high_watermark", "0.9"))
    run(cells, Cell.finish, threads=len(cells))


@check
def after_a_restart_with_interceptors():
    """With interceptors no message takes the fast path, so this also compares that path with the whole way."""
    cells = cells_of(site, ORIGINS, [*EXCHANGE_TYPES, first_delay_of_an_exchange])
    run(cells, Cell.declare, lambda cell: cell.exits.close())
    eq(broker.halt(), [])
    broker.write("rabbitmq.conf", LISTENERS + INTERCEPTORS)
    broker.start()
    site.find_api()
    run(cells, Cell.open, Cell.prepare, Cell.finish)
    broker.ctl("trace_on")
    run(cells_of(site, ORIGINS, [interceptors_and_firehose]), *WHOLE, threads=1)


@check
def a_dead_letter_is_the_first_message_of_a_start():
    """A thread has no list of targets until it has routed a message to a queue."""
    stale_reply = "amq.rabbitmq.reply-to.0000000000000000000200000000.0123456789abcdef"
    addresses = [("", stale_reply), ("", "nowhere"), ("missing", ""), ("amq.topic", "nowhere"), ("", "dead")]
    with Configured() as node:
        ch = connect(port=node.port).channel()
        ch.queue("dead", exclusive=False, durable=True)
        for number, (exchange, key) in enumerate(addresses):
            arguments = {"x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": key}
            queue = ch.queue(f"q{number}", exclusive=False, durable=True, arguments=arguments)
            for _ in range(2):  # The second letter uses what was worked out for the first.
                ch.publish("", queue, key, PERSISTENT)
            ch.quiet(queue)
        for number in range(len(addresses)):
            eq(node.halt(), [])
            node.start()
            ch = connect(port=node.port).channel()
            tags = [ch.get(f"q{number}", no_ack=False).delivery_tag for _ in range(2)]
            ch.send("basic.nack", delivery_tag=tags[-1], multiple=True, requeue=False)
            ch.quiet(f"q{number}")
        eq(until(lambda: ch.get("dead"), "the last dead letter").body, b"dead")


@check
def a_dead_letter_for_a_reply_address_of_a_missing_thread_is_dropped():
    """Such an address is left from a start with more threads, or is made up."""
    ch = connect(port=broker.port).channel()
    ch.consume("amq.rabbitmq.reply-to", no_ack=True)
    ch.publish("", asked := ch.queue(), "question", {"reply_to": "amq.rabbitmq.reply-to"})
    address = until(lambda: ch.get(asked)).props["reply_to"]
    prefix = "amq.rabbitmq.reply-to."
    for key in f"{prefix}ffff{address[len(prefix) + 4 :]}", address:
        arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": key, "x-message-ttl": 0}
        ch.publish("", ch.queue(arguments=arguments), key)
    eq(ch.delivery().body.decode(), address)
    until(lambda: b"the node of the requester is not there" in broker.all_logs(), "the report of the drop")


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
