# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A message whose headers have outgrown a frame crosses a link whole, or stays at its source with a reason.
from harness import TOKKI, check, eq, main, until
from links import Site, numbers, start_other, start_ours

BIG = "x" * 130_900
ours, other = start_ours(), start_other()


def grow_letter(site, queue, headers=None):
    """The message fits into a frame until x-death is added."""
    before = site.ch.count(queue)
    site.queue("dying", x_message_ttl=0, x_dead_letter_exchange="", x_dead_letter_routing_key=queue)
    site.fill("dying", [b"letter"], headers=headers or {"big": BIG})
    until(lambda: site.ch.count(queue) == before + 1, "the dead letter")


def with_letter(broker, before=3):
    site = Site(broker)
    site.queue("q")
    site.fill("q", numbers(before))
    grow_letter(site, "q")
    site.fill("q", [b"behind"])
    return site


def peek(site, count):
    until(lambda: site.ch.count("q") == count, f"{count} messages")
    request = {"count": count, "ackmode": "ack_requeue_true", "encoding": "auto"}
    return site.api.post(f"/queues/{site.vhost}/q/get", request)


def has_all(site):
    messages = peek(site, 5)
    eq([message["payload"] for message in messages][3:], ["letter", "behind"])
    headers = messages[3]["properties"]["headers"]
    assert headers.get("big") == BIG and "x-death" in headers, list(headers)


@check
def a_shovel_pulls_it_whole_from_and_to_each_broker():
    for near, far in (ours, other), (other, ours):
        source, target = with_letter(far), Site(near)
        target.shovel(src_uri=source.uri, src_queue="q", dest_uri=target.local, dest_queue="q")
        has_all(target)
        target.delete_shovel()


@check
def a_federated_queue_pulls_it_whole():
    source, target = with_letter(ours), Site(other)
    target.queue("q")
    target.set("federation-upstream", "up", uri=source.uri)
    target.federate("^q$")
    channel = target.channel()
    channel.c.frame_max = 0  # RabbitMQ sends its consumers the whole header.
    channel.rpc("basic.qos", prefetch_count=10)
    channel.consume("q")
    channel.deliveries(5)
    channel.c.end()
    has_all(target)


@check
def a_consumer_gets_the_headers_that_fit_and_the_log_says_so():
    site = with_letter(ours, before=0)
    assert "big" not in site.take("q", 2)[0].props["headers"]
    until(lambda: b"without some of its headers" in ours.log(), "the warning")


@check
def a_shovel_that_cannot_push_it_repeats_and_loses_nothing():
    for mode in "on-confirm", "on-publish":
        source, target = with_letter(ours, before=300), Site(other)
        source.shovel(state=None, src_uri=source.local, src_queue="q", dest_uri=target.uri, dest_queue="q",
                      ack_mode=mode, reconnect_delay=1)
        source.status(reason="exceed the frame_max of 131072")
        source.delete_shovel()
        eq(target.bodies("q", 300), numbers(300))
        eq([message["payload"] for message in peek(source, 2)], ["letter", "behind"])


@check
def a_no_ack_shovel_that_cannot_push_it_loses_no_other():
    source, target = with_letter(ours), Site(other)
    source.fill("q", numbers(2000))
    source.shovel(src_uri=source.local, src_queue="q", dest_uri=target.uri, dest_queue="q", ack_mode="no-ack")
    eq(target.bodies("q", 2004), [*numbers(3), "behind", *numbers(2000)])
    until(lambda: b"a no-ack link drops a message" in ours.log(), "the warning")


def start_with(setting):
    broker = start_ours(starts=False)
    broker.options += ["--config", f"{broker.directory}/rabbitmq.conf"]
    with open(broker.options[-1], "w") as file:
        file.write(f"{setting}\n")
    broker.start()
    return broker


if TOKKI:
    wide = start_with("frame_max = 524288")

    @check
    def a_higher_frame_max_at_the_destination_lets_it_pass():
        source, target = with_letter(ours), Site(wide)
        source.shovel(src_uri=source.local, src_queue="q", dest_uri=target.uri, dest_queue="q")
        has_all(target)

    @check
    def a_local_destination_takes_what_a_publisher_may_send():
        source, target = Site(wide), Site(ours)
        source.queue("q")
        source.fill("q", [b"large"], headers={"big": BIG * 3})
        target.shovel(src_uri=source.uri, src_queue="q", dest_uri=target.local, dest_queue="q")
        eq(peek(target, 1)[0]["properties"]["headers"]["big"], BIG * 3)

    @check
    def headers_that_no_link_reads_stay_at_the_source():
        source, target = Site(wide), Site(ours)
        source.queue("q")
        source.fill("q", [b"before"])
        grow_letter(source, "q", {"big": "x" * 524_200})
        source.fill("q", [b"behind"])
        target.shovel(state=None, src_uri=source.uri, src_queue="q", dest_uri=target.local, dest_queue="q")
        target.status(state="terminated", reason="the headers of a message exceed 512 KiB")
        eq(target.bodies("q", 1), ["before"])
        eq([message["payload"] for message in peek(source, 2)], ["letter", "behind"])
        target.shovel(src_uri=source.uri, src_queue="q", dest_uri=target.local, dest_queue="q", ack_mode="no-ack")
        eq(target.bodies("q", 2), ["letter", "behind"])

    @check
    def a_no_ack_link_drops_only_the_bodies_above_its_own_limit():
        narrow = start_with("max_message_size = 100000")
        behind = numbers(2000)
        for keys in {"src_queue": "q"}, {"src_protocol": "amqp10", "src_address": "/queues/q"}:
            source, target = Site(ours), Site(narrow)
            source.queue("q")
            target.queue("q")
            source.fill("q", [b"before", bytes(100_001), b"between", bytes(3_000_000), *behind])
            target.shovel(src_uri=source.uri, dest_uri=target.local, dest_queue="q", ack_mode="no-ack", **keys)
            eq(target.bodies("q", 2002), ["before", "between", *behind])
        assert b"larger than max_message_size 100000" in narrow.log()


@check
def the_status_says_that_a_message_is_refused():
    source, target = Site(ours), Site(other)
    source.queue("q")
    target.queue("q", x_max_length=1, x_overflow="reject-publish")
    source.fill("q", numbers(2))
    source.shovel(src_uri=source.local, src_queue="q", dest_uri=target.uri, dest_queue="q")
    source.status(state="running", reason="keeps refusing the oldest message")
    target.bodies("q", 2)
    until(lambda: "reason" not in source.status(), "the end of the refusals")


main()
