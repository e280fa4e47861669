# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Rates and findings also count the messages that never wait in their queue.
from harness import TOKKI, check, eq, main, skip, until
from links import Site, start_ours

if not TOKKI:
    skip("RabbitMQ has no findings")

broker = start_ours()
site = Site(broker)
unused_channel = site.ch.c.channel(9)
QUEUES = {
    "expiring": {"x_message_ttl": 0},
    "expiring-quorum": {"x_message_ttl": 0, "x_queue_type": "quorum"},
    "immediate": {"x_message_ttl": 0},
    "refusing": {"x_max_length": 0, "x_overflow": "reject-publish"},
    "deduplicating": {"x_message_deduplication": True},
}


def publish(queue):
    site.ch.publish("", queue, "", {"headers": {"x-deduplication-header": "same"}})


def sampled(queue):
    """Returns the number of publishes in the queue's last sample."""
    row = site.api.get(f"/queues/{site.vhost}/{queue}?msg_rates_age=60&msg_rates_incr=5")
    samples = row.get("message_stats", {}).get("publish_details", {}).get("samples", [])
    return max((sample["sample"] for sample in samples), default=0)


@check
def each_publish_to_an_idle_queue_is_sampled():
    for name, arguments in QUEUES.items():
        site.queue(name, **arguments)
    site.queue("unused")
    site.queue("polled")
    site.ch.consume("immediate", no_ack=True)
    publish("polled")
    for _ in range(3):
        message = until(lambda: site.ch.get("polled", no_ack=False))
        site.ch.send("basic.reject", delivery_tag=message.delivery_tag, requeue=True)
    publish("deduplicating")
    until(lambda: sampled("deduplicating") == 1, "the sample that follows the declarations", 30)
    for name in QUEUES:
        publish(name)
    site.ch.delivery()
    wanted = dict.fromkeys(QUEUES, 1) | {"deduplicating": 2}
    until(lambda: {name: sampled(name) for name in QUEUES} == wanted, "the next sample", 30)


@check
def messages_that_expire_on_arrival_are_reported():
    def dropping():
        return {entry["name"] for entry in site.api.get("/findings") if entry.get("cause") == "ttl"}

    until(lambda: dropping() == {"expiring", "expiring-quorum"}, "the findings", 30)


@check
def gets_count_their_redeliveries_but_are_no_loop():
    [channel] = [row for row in site.api.get("/channels") if row.get("message_stats", {}).get("get")]
    eq([row["message_stats"]["redeliver"] for row in (site.api.get(f"/queues/{site.vhost}/polled"), channel)], [2, 2])
    eq([entry for entry in site.api.get("/findings") if entry["name"] == "polled" and "loop" in entry["kind"]], [])


@check
def what_was_never_used_is_idle():
    until(lambda: "idle_since" in site.api.get(f"/queues/{site.vhost}/unused"), "an idle queue", 30)
    until(lambda: any("idle_since" in row and "message_stats" not in row for row in site.api.get("/channels")),
          "an idle channel", 30)


@check
def it_stops_cleanly():
    eq(broker.stop(), [])


main()
