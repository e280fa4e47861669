# SPDX-License-Identifier: Apache-2.0
# With management.rates_mode = detailed, metrics and the API count each pair of channel, exchange and queue.
import re
from urllib.parse import quote

import metrics
from configured import Configured
from harness import check, connect, eq, main, until
from management import Api

CONF = "management.rates_mode = detailed\n"


def series(broker, name, page="per-object"):
    """The values of a metric, each behind the names of its exchange and its queue."""
    text = metrics.page(f"/metrics/{page}", broker.http_port("metrics"))[1]
    lines = re.findall(rf"^rabbitmq_{name}_total{{(.*)}} (\d+)$", text, re.M)
    return sorted((*re.findall(r'\b(?:exchange|queue)="(.*?)"', labels), int(value)) for labels, value in lines)


@check
def pairs_are_counted_and_end_with_their_objects():
    with Configured(CONF, plugins="[rabbitmq_management,rabbitmq_prometheus].") as broker:
        api, ch = Api(broker.http_port()), connect(port=broker.port).channel()
        for queue in "ab":
            ch.bind(ch.queue(queue, exclusive=False), "amq.fanout")
        ch.rpc("confirm.select")
        for _ in range(300):  # Their pairs are pruned.
            ch.publish("amq.direct", "nowhere")
            ch.get(passing := ch.queue())
            ch.rpc("queue.delete", queue=passing)
        for exchange in "amq.fanout", "", "amq.fanout", "amq.direct":
            ch.publish(exchange, "a")
        ch.confirms(304)
        ch.consume("b")
        ch.send("basic.ack", delivery_tag=ch.deliveries(2)[0].delivery_tag)
        ch.get("a")
        routed = [("", "a", 1), ("amq.fanout", "a", 2), ("amq.fanout", "b", 2)]
        eq(series(broker, "queue_messages_published"), routed)
        eq(series(broker, "channel_messages_published")[::2], [("", 1), ("amq.fanout", 2)])
        eq(series(broker, "channel_messages_acked"), [("a", 0), ("b", 1)])
        eq(series(broker, "channel_get"), [("a", 1), ("b", 0)])
        ch.c.end()
        until(lambda: not series(broker, "channel_get"))
        eq(series(broker, "queue_exchange_messages_published"), routed)
        page = "detailed?family=queue_exchange_metrics&queue=b"
        eq(series(broker, "detailed_queue_exchange_messages_published", page), routed[2:])
        incoming = api.get("/queues/%2F/a")["incoming"]
        eq({row["exchange"]["name"]: row["stats"]["publish"] for row in incoming}, {"": 1, "amq.fanout": 2})
        api.delete("/queues/%2F/a")
        eq([row["queue"] for row in api.get("/exchanges/%2F/amq.fanout")["outgoing"]], [{"name": "b", "vhost": "/"}])
        eq(api.get("/overview")["rates_mode"], "detailed")


@check
def per_object_metrics_by_default_have_pairs():
    with Configured("prometheus.return_per_object_metrics = true", plugins="[rabbitmq_prometheus].") as broker:
        ch = connect(port=broker.port).channel()
        ch.publish("amq.direct", "nowhere")
        until(lambda: series(broker, "channel_messages_published") == [("amq.direct", 1)])


@check
def confirms_and_gets_belong_to_their_pairs():
    with Configured(CONF, plugins="[rabbitmq_management,rabbitmq_prometheus].") as broker:
        api, ch = Api(broker.http_port()), connect(port=broker.port).channel()
        full = {"x-max-length": 2, "x-overflow": "reject-publish"}
        ch.bind(ch.queue("full", durable=True, exclusive=False, arguments=full), "amq.fanout")
        ch.bind(ch.queue("q", durable=True, exclusive=False), "amq.fanout")
        others = [f"x{number:02}" for number in range(20)]  # A channel remembers fewer exchanges than these.
        for name in others:
            ch.rpc("exchange.declare", exchange=name, type="fanout")
            ch.bind("q", name)
        ch.rpc("confirm.select")
        for name in others * 3:
            for exchange in "amq.fanout", name:
                ch.publish(exchange, "", props={"delivery_mode": 2})
        until(lambda: ch.get("q"))
        confirmed = [("amq.fanout", 2), *((name, 3) for name in others)]
        until(lambda: [row for row in series(broker, "exchange_messages_confirmed") if row[1]] == confirmed)
        channel = api.get(f"/channels/{quote(api.get('/channels')[0]['name'])}?msg_rates_age=10&msg_rates_incr=5")
        eq(sorted((row["exchange"]["name"], row["stats"]["confirm"]) for row in channel["publishes"]), confirmed)
        eq(len(channel["publishes"][0]["stats"]["confirm_details"]["samples"]), 3)
        eq([row["stats"]["confirm"] for row in api.get("/exchanges/%2F/amq.fanout")["incoming"]], [2])
        for shown in channel, api.get("/queues/%2F/q"):
            eq([row["stats"]["deliver_get"] for row in shown["deliveries"]], [1])


main()
