# SPDX-License-Identifier: Apache-2.0
# A paused queue delivers nothing, or takes nothing, and loses nothing.
from beyond import *


@scenario
def pause_of_delivery(site):
    queue = site.declare()
    site.ctl("pause_queue", queue)
    site.fill(queue, BACKLOG)
    eq(site.channel().get(queue), None)
    yield
    ch = site.channel()
    ch.consume(queue, no_ack=True)
    ch.quiet(queue)
    eq(ch.count(queue), len(BACKLOG))
    assert f"{queue}\ttrue" in site.ctl("list_queues", "name", "delivery_paused")
    site.ctl("resume_queue", queue)
    assert bodies(ch.deliveries(len(BACKLOG))) == BACKLOG


@scenario
def pause_of_publishing(site):
    queue, ch = site.declare(), site.channel()
    ch.rpc("confirm.select")
    ch.publish("", queue, b"0")
    ch.confirms(1)
    site.ctl("pause_queue", queue, "--publishing")
    for body in numbers(1, 5):
        ch.publish("", queue, body)
    eq(ch.c.channel(2).count(queue), 1)
    leaving = site.channel()
    leaving.publish("", queue, b"given up")
    leaving.c.end()
    message = {"routing_key": queue, "payload": "", "payload_encoding": "string", "properties": {}}
    assert "paused" in site.api.post("/exchanges/%2F/amq.default/publish", message, 400)["reason"]
    site.api.delete(f"/queues/%2F/{queue}/pause/publishing")
    ch.confirms(4, 2)
    site.expect(queue, numbers(0, 5))


@scenario
def pause_ends_with_the_queue(site):
    queue = site.declare()
    for what in ("delivery", "publishing"):
        site.api.put(f"/queues/%2F/{queue}/pause/{what}")
    site.api.delete(f"/queues/%2F/{queue}")
    site.declare(name=queue)
    site.fill(queue, [b"new"])
    site.expect(queue, [b"new"])
