# SPDX-License-Identifier: Apache-2.0
"""The forwarding of a migration between two sites, without the command."""
from harness import until

FORWARDING, TAP, OUTBOX = "tokkimq.migration", "tokkimq.migration.tap", "amq.migration.outbox"


def forward(here, there, role="forwarding", login="guest:guest", http_port=None):
    management = {"uri": f"http://{login}@127.0.0.1:{http_port or there.broker.http_port()}"}
    ends = {"src_uri": there.uri, "dest_uri": here.local, "dest_protocol": "local"}
    here.set("shovel", FORWARDING, migration=role, management=management, **ends)


def await_binding(site, queue, key):
    """The default exchange does not count, which binds each queue by its name."""

    def is_wanted(row):
        return row["source"] and (row["destination"], row["routing_key"]) == (queue, key)

    until(lambda: any(map(is_wanted, site.api.get(f"/bindings/{site.vhost}"))), key)


def subscribe(site, exchange, key):
    channel = site.channel()
    queue = channel.queue(exclusive=True)
    channel.bind(queue, exchange, key)
    channel.consume(queue, no_ack=True)
    return channel
