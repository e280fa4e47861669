# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# A shovel that goes on running gives the memory of its large messages back, in each protocol and at both ends.
import random

from broker import rss_kib
from harness import SANITIZED, TOKKI, check, main, skip, until
from links import Site, ctl, start_ours
from moving import start_with_plugins

if not TOKKI or SANITIZED:
    skip("needs a TokkiMQ whose resident size follows what it holds")

BODY = random.Random(1).randbytes(60_000_000)
remote = start_with_plugins()


def gives_memory_back(here, source, target, **shovel):
    here.shovel(**shovel)
    bound = rss_kib(here.broker.pid) * 1024 + len(BODY) * 4 // 5
    source.fill("q", [BODY, b"last"])
    channel = target.channel()
    channel.rpc("basic.qos", prefetch_count=2)
    channel.consume("q", arguments=shovel.get("src_consumer_args", {}))
    assert [message.body for message in channel.deliveries(2)] == [BODY, b"last"]
    ctl(here.broker, "set_vm_memory_high_watermark", "absolute", str(bound))  # The heap is trimmed only near it.
    until(lambda: rss_kib(here.broker.pid) * 1024 < bound, "the memory comes back")


def relays(**shovel):
    source, target = Site(remote), Site(remote)
    source.queue("q")
    target.queue("q")
    with start_ours() as ours:
        gives_memory_back(Site(ours), source, target, src_uri=source.uri, dest_uri=target.uri, **shovel)


@check
def from_amqp10_to_amqp091():
    relays(src_protocol="amqp10", src_address="/queues/q", dest_queue="q")


@check
def from_amqp091_to_amqp10():
    for mode in "on-confirm", "on-publish":
        relays(src_queue="q", dest_protocol="amqp10", dest_address="/queues/q", ack_mode=mode)


@check
def from_a_stream_port():
    with start_ours() as ours:
        source, here = Site(remote), Site(ours)
        source.queue("q", x_queue_type="stream")
        here.queue("q", x_queue_type="stream")
        ends = {"src_uri": source.uri, "src_queue": "q", "dest_uri": here.local, "dest_protocol": "local"}
        copy = {"migration": "queue", "src_consumer_args": {"x-stream-offset": "first"}}
        gives_memory_back(here, source, here, src_stream_port=remote.stream_port, **ends, **copy)


main()
