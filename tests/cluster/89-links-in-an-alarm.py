# SPDX-License-Identifier: Apache-2.0
# Shovels end a memory alarm that their own messages in transit have raised. timeout: 600
from broker import SLOW, rss_kib
from harness import SANITIZED, check, eq, main, skip, until
from links import Site, start_ours
from mqtt_brokers import MqttNode

if SANITIZED:
    skip("a sanitizer takes the memory that these checks count on")

SETTINGS = "vm_memory_high_watermark.absolute = 128MiB\ntotal_memory_available_override_value = 4GB"
a, b = [MqttNode(SETTINGS, name) for name in "ab"]
BODY, SHOVELS, MESSAGES = bytes(8 << 20), 40, 45


def moves_all(here, source, target, **definition):
    """No message may come twice, or go back to its queue and thus count against a delivery limit."""
    source.queue("from"), target.queue("to")
    for _ in range(MESSAGES):
        source.fill("from", [BODY], delivery_mode=1)
    (holder := source.channel()).consume("from")
    holder.deliveries(MESSAGES)
    for number in range(SHOVELS):
        here.shovel(str(number), src_prefetch_count=1, **definition)
    holder.c.end()
    until(lambda: target.ch.count("to") >= MESSAGES, "all messages at the destination", 3 * SLOW)
    until(lambda: not any(node["mem_alarm"] for node in here.api.get("/nodes")), "the end of the alarm")
    for number in range(SHOVELS):
        here.delete_shovel(str(number))
    eq((source.ch.count("from"), target.ch.rpc("queue.delete", queue="to").message_count), (0, MESSAGES))
    assert b"has failed" not in here.broker.log() + target.broker.log()


@check
def with_local_uris():
    site = Site(a)
    moves_all(site, site, site, src_uri=site.local, src_queue="from", dest_uri=site.local, dest_queue="to")


@check
def over_tcp_within_a_node():
    site = Site(a)
    moves_all(site, site, site, src_uri=site.uri, src_queue="from", dest_uri=site.uri, dest_queue="to",
              ack_mode="on-publish")


@check
def over_amqp10():
    site = Site(a)
    moves_all(site, site, site, src_uri=site.local, src_queue="from", dest_uri=site.uri, dest_protocol="amqp10",
              dest_address="/queues/to")


@check
def from_another_broker():
    """The shovels take turns, because two copies of a message for each of them would take 640 MiB."""
    with start_ours() as remote, MqttNode(SETTINGS, "c") as node:
        for source in {"src_queue": "from"}, {"src_protocol": "amqp10", "src_address": "/queues/from"}:
            here, there = Site(node), Site(remote)
            moves_all(here, there, here, src_uri=there.uri, dest_uri=here.uri, dest_queue="to", **source)
            peak_mib = rss_kib(node.pid, "VmHWM") >> 10
            assert peak_mib < 480, peak_mib


@check
def federated_exchanges_take_turns():
    with start_ours() as remote, MqttNode(SETTINGS, "d") as node:
        here, there = Site(node), Site(remote)
        for number in range(SHOVELS):
            here.ch.bind(here.queue("to"), here.ch.exchange(f"x{number}", "fanout", durable=True), "")
        here.set("federation-upstream", "up", uri=there.uri, exchange="amq.fanout")
        here.federate("^x", SHOVELS)
        there.fill("", [BODY], "amq.fanout")
        until(lambda: here.ch.count("to") == SHOVELS, "a message from each link", 3 * SLOW)
        peak_mib = rss_kib(node.pid, "VmHWM") >> 10
        assert peak_mib < 340, peak_mib


@check
def to_another_node():
    b.join(a)
    here = Site(a)
    there = Site(b, here.vhost)
    moves_all(here, here, there, src_uri=here.uri, src_queue="from", dest_uri=there.uri, dest_queue="to")


main()
