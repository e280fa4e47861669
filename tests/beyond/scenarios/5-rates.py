# SPDX-License-Identifier: Apache-2.0
# Rates are never exceeded, and hold up nobody else. Only lower bounds of times are checked.
from beyond import *


@scenario
def rate_of_a_queue_and_of_a_value(site):
    for more in ({}, {"x-rate-limit-by": "k"}):
        queue = site.declare({"x-rate-limit": 100, **more})
        site.fill(queue, numbers(0, 16), k="a")
        began = time.monotonic()
        site.expect(queue, numbers(0, 16))
        assert time.monotonic() - began > 0.1


@scenario
def rate_of_one_value_holds_up_no_other(site):
    queue = site.declare({"x-rate-limit": 1, "x-rate-period": 3600000, "x-rate-burst": 2, "x-rate-limit-by": "k"})
    site.fill(queue, BACKLOG, k="big")
    site.fill(queue, [b"small"], k="small")
    yield
    ch = site.channel()
    ch.consume(queue)
    eq(bodies(ch.deliveries(3)), BACKLOG[:2] + [b"small"])
    ch.quiet(queue)
    site.api.put(f"/policies/%2F/{queue}", {"pattern": queue, "priority": 9, "definition": {"rate-period": 1}})
    eq(bodies(ch.deliveries(5)), BACKLOG[2:7])
    ch.close()


@scenario
def rate_fair_turns(site):
    queue = site.declare({"x-fair-by": "k"})
    for key, count in (("a", 5), ("b", 2), ("c", 1)):
        site.fill(queue, [key] * count, k=key)
    yield
    eq(b"".join(bodies(empty(site.node, queue))), b"abcabaaa")
    mixed = {"x-fair-by": "k", "x-message-group": "other"}
    site.channel().refused(406, re.compile(".*the same header"), "queue.declare", queue="bad", arguments=mixed)


@scenario
def rate_quota_of_a_queue(site):
    queue = site.declare()
    site.ctl("set_queue_limits", queue, '{"max-publish-rate": 100}')
    yield
    began = time.monotonic()
    site.fill(queue, numbers(0, 130))
    assert time.monotonic() - began > 0.2
    site.expect(queue, numbers(0, 130))
