# SPDX-License-Identifier: Apache-2.0
# With x-stream-automatic-offset-tracking a consumer goes on after what its tag has acknowledged.
import re

from beyond import scenario
from harness import eq, until
from replicated import bodies, numbers

TRACKING = {"x-stream-automatic-offset-tracking": True}


def declare(site):
    """In the site "far" the consumer reads from another node."""
    size = 1 if site.kind == "far" else 3
    return site.declare({"x-queue-type": "stream", "x-initial-cluster-size": size})


def reads(site, stream, first, end, tag="billing", **more):
    ch = site.channel()
    ch.rpc("basic.qos", prefetch_count=100)
    ch.consume(stream, tag, arguments={**TRACKING, **more})
    eq(bodies(ch.deliveries(end - first)), numbers(first, end))
    return ch


def await_stored(site, stream, offset):
    until(lambda: site.api.get(f"/stream/%2F/{stream}/tracking")["offsets"].get("billing") == offset, "the offset")


@scenario
def offsets_follow_acknowledgements(site):
    stream = declare(site)
    site.fill(stream, numbers(0, 10))
    ch = reads(site, stream, 0, 10)
    ch.ack(2, multiple=True)
    ch.ack(5)
    ch.close()
    ch = reads(site, stream, 2, 10, **{"x-stream-offset": "next"})
    ch.rpc("basic.cancel", consumer_tag="billing")
    ch.send("basic.reject", delivery_tag=1, requeue=False)
    ch.send("basic.reject", delivery_tag=3, requeue=True)
    ch.ack(8, multiple=True)
    ch.close()
    ch = reads(site, stream, 4, 10)
    ch.rpc("tx.select")
    ch.ack(1)
    ch.rpc("tx.commit")
    ch.ack(2)
    ch.close()
    reads(site, stream, 7, 10, "audit", **{"x-stream-offset": 7}).close()
    reads(site, stream, 7, 10, "audit").close()
    reads(site, stream, 5, 10).ack(1)
    await_stored(site, stream, 5)
    site.fill(stream, [b"10"])
    yield
    ch = reads(site, stream, 6, 11)
    ch.refused(406, re.compile(".*needs a consumer tag.*"), "basic.consume", queue=stream, arguments=TRACKING)


@scenario
def offsets_wait_for_the_oldest_delivery(site):
    stream, ch = declare(site), site.channel()
    site.fill(stream, numbers(0, 30), **{"x-stream-batch-size": 1000})
    ch.rpc("basic.qos", prefetch_count=2)
    ch.consume(stream, "billing", arguments=TRACKING)
    for _ in range(30):
        if (tag := ch.delivery().delivery_tag) != 3:
            ch.ack(tag)
    await_stored(site, stream, 1)
    ch.ack(3)
    await_stored(site, stream, 29)
    ch.close()


@scenario
def next_counts_only_the_first_time(site):
    from_next = {"x-stream-offset": "next"}
    for length in 0, 1:
        stream = declare(site)
        if length:
            site.fill(stream, numbers(0, length))
        reads(site, stream, length, length, **from_next).close()
        site.fill(stream, numbers(length, 3))
        for _ in range(2):
            reads(site, stream, length, 3, **from_next).close()
