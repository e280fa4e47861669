# SPDX-License-Identifier: Apache-2.0
# A delivery with a lease outlives the consumer timeout; others do not.
from beyond import *


def holder(site, queue, count=1):
    ch = site.channel()
    for _ in range(count):
        ch.get(queue, no_ack=False)
    return ch


def lease(ch, tag, ms):
    ch.send("queue.declare", queue=f"amq.lease.{tag}.{ms}", passive=True, nowait=True)


def set_timeout(site, ms):
    site.reload(f"consumer_timeout = {ms}")


def times_out(ch):
    ch.closed(406, re.compile(".*timed out.*"), ...)


@scenario
def lease_outlives_the_timeout(site):
    queue = site.declare()
    site.fill(queue, numbers(0, 74))
    helped = holder(site, queue)
    site.ctl("extend_lease", queue, "600")
    leased, partly, ended = holder(site, queue, 70), holder(site, queue, 2), holder(site, queue)
    for ch, tags in ((leased, range(1, 71)), (partly, [1, 2]), (ended, [1])):
        for tag in tags:
            lease(ch, tag, 600_000)
        ch.rpc("basic.qos")
    set_timeout(site, 100)
    for ch in (helped, leased, partly, ended):  # a new channel makes its shard look at the timeouts
        ch.c.channel(2)
    lease(partly, 2, 0)
    times_out(partly)
    ended.rpc("basic.qos")
    lease(ended, 1, 200)
    times_out(ended)
    leased.rpc("tx.select")
    leased.ack(70, multiple=True)
    leased.rpc("tx.commit")
    leased.refused(406, re.compile(".*unknown delivery tag 1"), "queue.declare", queue="amq.lease.1.5", passive=True)
    site.channel().refused(406, re.compile(".*TAG.*"), "queue.declare", queue="amq.lease.1", passive=True)
    set_timeout(site, 1_800_000)
    helped.rpc("basic.qos")
    helped.close()
    yield
    site.expect(queue, [b"0", *numbers(71, 74)])
