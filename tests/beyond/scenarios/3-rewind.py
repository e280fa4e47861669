# SPDX-License-Identifier: Apache-2.0
# Acknowledged messages stay gone, until somebody asks for those of a span of time.
from beyond import *


def work_off(site, queue, count):
    """The commit says that the acknowledgements are safe."""
    ch = site.channel()
    ch.rpc("tx.select")
    ch.consume(queue)
    ch.ack(ch.deliveries(count)[-1].delivery_tag, multiple=True)
    ch.rpc("tx.commit")
    ch.close()


def history(site, queue):
    return site.api.get(f"/queues/%2F/{queue}")["messages_history"]


@scenario
def rewind_of_a_span(site):
    queue, other = site.declare({"x-history": "1h"}), site.declare()
    site.fill(queue, BACKLOG)
    work_off(site, queue, len(BACKLOG))
    border = int(time.time() + 0.01)
    until(lambda: time.time() > border + 1.01)
    site.fill(queue, numbers(0, 20))
    site.expect(queue, numbers(0, 20))
    site.fill(queue, [b"waiting"])
    yield
    eq(history(site, queue), len(BACKLOG) + 20)
    site.ctl("rewind_queue", queue, "--from", "1h", "--to", f"@{border}", "--destination", other)
    site.expect(other, BACKLOG)
    clock = time.strftime("%H:%M:%S", time.localtime(border + 1))
    site.ctl("rewind_queue", queue, "--from", clock, "--filter", "body=7")
    site.expect(queue, [b"waiting", b"7", b"17"])
    assert "no history" in site.api.post(f"/queues/%2F/{other}/rewind", {"from": 0}, 400)["reason"]


@scenario
def rewind_history_is_bounded(site):
    by_time, by_size = site.declare({"x-history": 1}), site.declare({"x-history": "20kB"})
    for queue in (by_time, by_size):
        site.fill(queue, numbers(0, 500))
        site.expect(queue, numbers(0, 500))
        site.fill(queue, [b"waiting"])
    site.channel().refused(406, re.compile(".*2h.*"), "queue.declare", queue="bad", arguments={"x-history": "long"})
    yield
    until(lambda: history(site, by_time) == 0 and 150 <= history(site, by_size) <= 150 + 130)
    site.expect(by_time, [b"waiting"])
