# SPDX-License-Identifier: Apache-2.0
# The policy key max-prefetch caps consumers while they run.
from beyond import scenario
from management import Api
from replicated import numbers


def cap(site, queue, most, status=None):
    """The node that is asked answers when its queues follow the policy."""
    policy = {"pattern": f"^{queue}$", "definition": {"max-prefetch": most}}
    Api(site.home.http_port()).put(f"/operator-policies/%2F/{queue}", policy, status)


def gets_only(ch, queue, count):
    ch.deliveries(count)
    ch.quiet(queue)


@scenario
def max_prefetch_follows_its_policy(site):
    queue, greedy, modest = site.declare(), site.channel(), site.channel()
    greedy.consume(queue)
    modest.rpc("basic.qos", prefetch_count=2)
    modest.consume(queue)
    cap(site, queue, 0, 400)
    cap(site, queue, 3)
    site.fill(queue, numbers(0, 20))
    gets_only(greedy, queue, 3)
    gets_only(modest, queue, 2)
    cap(site, queue, 5)
    gets_only(greedy, queue, 2)
    cap(site, queue, 1)
    greedy.ack(4, multiple=True)
    modest.ack(2, multiple=True)
    gets_only(modest, queue, 1)
    greedy.quiet(queue)
    modest.close()
    site.api.delete(f"/operator-policies/%2F/{queue}")
    gets_only(greedy, queue, 13)
    greedy.close()
