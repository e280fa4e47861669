# SPDX-License-Identifier: Apache-2.0
# Quotas and a memory alarm stop the offender, and nobody else.
import contextlib

from beyond import *
from cluster import Node

node = Node("a", options=["--management-port=0", "--queue-memory=4GiB"], starts=False)
node.configure("tokkimq.alarm_headroom = 64MiB")
node.start()
site = Site("q", node, node)


def flood_under(limit, **login):
    ch = site.channel(**login)
    queue = ch.queue(unique(), exclusive=False)
    ch.rpc("confirm.select")
    ch.publish("", queue, b"before")
    ch.confirms(1)
    site.api.put(limit, {"value": 1})
    for _ in range(500):
        ch.publish("", queue, b"flood")
    site.fill(site.declare(), numbers(0, 500))
    assert site.channel(**login).count(queue) < 400
    site.api.delete(limit)
    ch.confirms(500, 2)


@check
def quota_of_a_user():
    site.api.put("/users/batch", {"password": "p", "tags": ""})
    site.ctl("set_permissions", "batch", ".*", ".*", ".*")
    flood_under("/user-limits/batch/max-publish-rate", user="batch", password="p")


@check
def quota_of_a_vhost():
    site.api.put("/vhosts/test")
    flood_under("/vhost-limits/test/max-publish-rate", vhost="test")


@check
def a_higher_quota_holds_at_once():
    queue, channels = site.declare(), [site.channel() for _ in range(100)]
    site.api.put(f"/queues/%2F/{queue}/limits", {"max-publish-rate": 1})
    for ch in channels:
        ch.publish("", queue, b"a second of debt")
    watcher = site.channel()
    until(lambda: watcher.count(queue) == 100)
    site.api.put(f"/queues/%2F/{queue}/limits", {"max-publish-rate": 1000})
    for ch in reversed(channels):
        ch.publish("", queue, b"more")
        ch.close()


@check
def another_setting_erases_no_debt():
    queue, ch = site.declare(), site.channel()
    site.api.put(f"/queues/%2F/{queue}/limits", {"max-publish-rate": 1})
    began = time.monotonic()
    for _ in range(50):
        ch.publish("", queue, b"m")
    for limit in range(20):
        site.api.put("/user-limits/guest/max-channels", {"value": 10000 + limit})
    count = site.channel().count(queue)
    assert count <= 3 + time.monotonic() - began, count
    site.api.delete("/user-limits/guest/max-channels")
    site.api.delete(f"/queues/%2F/{queue}")


@check
def an_alarm_blocks_who_fills_the_memory():
    queue, heavy = site.declare(), site.channel()

    def flood():
        with contextlib.suppress(OSError):
            for _ in range(300):
                heavy.publish("", queue, b"x" * 100_000)

    node.leave_room(8 << 20)
    flooding = threading.Thread(target=flood, daemon=True)
    flooding.start()
    until(lambda: "blocked" in site.ctl("list_connections", "state"))
    node.leave_room(-4 << 20)
    for body in numbers(0, 3):
        node.publish(queue, body)
    eq(site.ctl("list_connections", "state").count("blocked"), 1)
    node.await_log("short_of=memory")  # The node looks once a second, and the deletion ends the alarm.
    site.api.delete(f"/queues/%2F/{queue}")
    site.ctl("set_vm_memory_high_watermark", "0.4")
    flooding.join()
    for connection in site.connections:
        connection.close()
    eq(node.stop(), [])


main()
