# SPDX-License-Identifier: Apache-2.0
# A fork has what its original had, without a second copy on the disk, and outlives it.
import metrics
from beyond import *


def written(node):
    return metrics.read(port=node.http_port("metrics"))["rabbitmq_io_write_bytes_total"]


@scenario
def fork_shares_and_outlives(site):
    queue, first, second = site.declare(), unique("fork"), unique("fork")
    site.fill(queue, BACKLOG)
    ch = site.channel()
    ch.get(queue, no_ack=False)
    before = written(site.home)
    site.ctl("fork_queue", queue, first)
    assert 0 < written(site.home) - before < sum(map(len, BACKLOG)) / 2
    assert "exists" in site.api.post(f"/queues/%2F/{queue}/fork", {"destination": first}, 400)["reason"]
    ch.close()
    site.ctl("fork_queue", first, second)
    site.expect(first, BACKLOG)
    yield
    if site.kind in ("quorum", "mirrored"):  # the forks are on the node that was killed
        second = unique("fork")
        site.ctl("fork_queue", queue, second)
    site.expect(queue, BACKLOG)
    site.expect(second, BACKLOG)


@scenario
def fork_copies_what_it_cannot_share(site):
    queue, mixed, limited = site.declare(), unique("fork"), unique("fork")
    site.fill(queue, numbers(0, 200))
    fill(site.node, queue, numbers(200, 210), {"delivery_mode": 1})
    site.fill(queue, numbers(210, 300))
    site.ctl("set_policy", limited, limited, '{"max-length": 1000}')
    for fork in (mixed, limited, unique("mirrored")):
        site.ctl("fork_queue", queue, fork)
        site.expect(fork, numbers(0, 300))


@scenario
def fork_keeps_delays(site):
    queue, fork = site.declare(), unique("fork")
    site.fill(queue, [b"first"])
    site.fill(queue, [b"later"], **{"x-opt-delivery-delay": 3_600_000})
    site.fill(queue, [b"second"])
    site.ctl("fork_queue", queue, fork)
    site.expect(fork, [b"first", b"second"])
    site.ctl("deliver_delayed", fork)
    site.expect(fork, [b"later"])
