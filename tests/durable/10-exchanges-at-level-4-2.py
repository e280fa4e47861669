# SPDX-License-Identifier: Apache-2.0
# From level 4.2 on, an exchange that is not durable outlives a restart with its bindings.
from configured import Configured
from durable import Node, exchange_exists, routed
from harness import TOKKI, check, eq, main, skip

if not TOKKI:
    skip("changes TokkiMQ's compatibility level")


@check
def it_stays_until_it_is_deleted():
    with Node(way="kill", own=Configured("tokkimq.compatibility = 4.2")) as node:
        ch = node.channel()
        ch.exchange("front", "fanout")
        ch.exchange("events", "fanout")
        ch.rpc("exchange.bind", source="front", destination="events")
        ch.bind(ch.queue("billing", exclusive=False, durable=True), "events")
        for node.way in "kill", "restart":
            ch = node.again()
            eq(routed(ch, "front", "", ["billing"]), {"billing"})
            ch.exchange("events", "fanout", durable=False)
        node.broker.write("rabbitmq.conf", "")
        ch = node.again()
        ch.rpc("exchange.delete", exchange="front")
        ch.exchange("late", "fanout")
        node.way = "kill"
        ch = node.again()
        eq([name for name in ("front", "events", "late") if exchange_exists(ch, name)], ["events"])


main()
