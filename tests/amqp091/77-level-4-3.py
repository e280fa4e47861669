# SPDX-License-Identifier: Apache-2.0
# What compatibility level 4.3 changes. The expectations come from the source of RabbitMQ 4.3.5.
import time

from amqp10_client import Symbol, Typed, activity, session_at
from configured import Configured
from harness import TOKKI, check, eq, main, skip, unique, until
from management import Api
from wire import connect

if not TOKKI:
    skip("needs TokkiMQ")
broker = Configured("tokkimq.compatibility = 4.3\ntokkimq.queue_memory = 1MiB")


def channel(**handshake):
    return connect(port=broker.port, **handshake).channel()


def filled(bodies, **arguments):
    """A body that is a number is its own priority."""
    arguments = {"x-" + key.replace("_", "-"): value for key, value in {"queue_type": "quorum", **arguments}.items()}
    ch = channel()
    ch.rpc("confirm.select")
    queue = ch.queue(unique(), exclusive=False, durable=True, arguments=arguments)
    for body in bodies.split():
        ch.publish("", queue, body, {"priority": int(body)} if body.isdigit() else None)
    ch.confirms(len(bodies.split()))
    ch.c.end()
    return queue


def shows(queue, **wanted):
    api = Api(broker.http_port())
    until(lambda: wanted.items() <= api.get(f"/queues/%2F/{queue}").items(), wanted)
    return api.get(f"/queues/%2F/{queue}")


def give_back(ch, queue, method, requeue=True):
    got = until(lambda: ch.get(queue, no_ack=False))
    ch.send(method, delivery_tag=got.delivery_tag, requeue=requeue)
    return got.props.get("headers", {})


def restart():
    eq(broker.halt(), [])
    broker.start()


@check
def priorities_are_strict_also_after_a_restart():
    queue = filled("0 5 31 4 none 200 3")
    shows(queue, messages_by_priority={"0": 1, "3": 1, "4": 2, "5": 1, "31": 2}, messages_active_priorities=5)
    restart()
    eq(channel().drain(queue), "31 200 5 4 none 3 0".split())


@check
def what_has_come_back_goes_first_unless_there_is_no_limit():
    ch, queue = channel(), filled("1")
    give_back(ch, queue, "basic.nack")
    ch.publish("", queue, "9", {"priority": 9})
    until(lambda: ch.count(queue) == 2)
    ch.consume(queue)
    eq([got.body for got in ch.deliveries(2)], [b"1", b"9"])
    give_back(ch, queue := filled("9 8 none 1", delivery_limit=-1), "basic.nack")
    ch.consume(queue)
    eq([got.body for got in ch.deliveries(4)], [b"8", b"none", b"9", b"1"])


@check
def a_rejected_message_stays_first_without_a_limit():
    queue, ch = filled("a b", delivery_limit=-1), channel()
    give_back(ch, queue, "basic.reject")
    eq(ch.drain(queue), ["a", "b"])


@check
def a_paged_backlog_goes_round_in_order():
    bodies = [f"{i:x<3000}" for i in range(1500)]
    ch = channel()
    ch.rpc("basic.qos", prefetch_count=50)
    ch.consume(filled(" ".join(bodies), delivery_limit=-1))
    for body in bodies * 2:
        eq((got := ch.delivery()).body.decode(), body)
        ch.send("basic.nack", delivery_tag=got.delivery_tag, requeue="headers" not in got.props)


@check
def only_failures_count_for_the_limit():
    ch, queue = channel(), filled("a", delivery_limit=1)
    eq([give_back(ch, queue, "basic.nack") for _ in range(30)][-1], {"x-acquired-count": 29})
    give_back(ch, queue, "basic.reject")
    ch.c.end()
    restart()
    eq(give_back(ch := channel(), queue, "basic.reject"), {"x-acquired-count": 31, "x-delivery-count": 1})
    shows(queue, messages=0)


@check
def amqp10_counts_failures_in_classic_queues_too():
    s = session_at(broker)
    for kind in "quorum", "classic":
        link = s.receiver("/queues/" + (queue := filled("a", queue_type=kind)), 3)
        s.settle(link.get(), "released")
        s.settle(link.get(), "modified", failed=True)
        eq(link.get().header.delivery_count, 1)
        link.detach()
    eq(until(lambda: channel().get(queue)).props, {})


@check
def a_nack_does_not_make_the_delay_grow():
    ch, queue = channel(), filled("a")
    shows(queue, delayed_retry="disabled")
    for _ in range(5):
        give_back(ch, queue, "basic.nack")
    until(lambda: ch.count(queue) == 1)
    keys = '{"delayed-retry-type": "all", "delayed-retry-min": 1000000, "delayed-retry-max": 9000000}'
    broker.ctl("set_policy", "retry", queue, keys)
    shows(queue, delayed_retry="all (min: 1000000ms, max: 9000000ms)")
    give_back(ch, queue, "basic.nack")
    eq(round((shows(queue, messages_delayed=1)["next_delayed_at"] / 1000 - time.time()) / 1000), 1)


@check
def a_retry_waits_for_the_time_that_its_consumer_names():
    s, queue = session_at(broker), filled("a b c", delayed_retry_type="all", delayed_retry_min=10**9)
    link, now = s.receiver("/queues/" + queue), time.time()
    for due in now + 2000, now + 1000:
        s.settle(link.get(), "modified", annotations={Symbol("x-opt-delivery-time"): Typed("long", int(due * 1000))})
    shows(queue, messages_delayed=2)
    s.settle(link.get())
    s.peer.close()
    restart()
    row = shows(queue, messages_delayed=2, messages_ready=0)
    eq([round(row[key] / 1000 - now, -2) for key in ("next_delayed_at", "last_delayed_at")], [1000, 2000])


@check
def a_retry_waits_for_the_delay_that_its_consumer_names():
    s, queue = session_at(broker), filled("a")
    delivery = s.receiver("/queues/" + queue).get()
    s.settle(delivery, "modified", annotations={Symbol("x-opt-delivery-delay"): Typed("long", 1_000_000)})
    eq(round(shows(queue, messages_delayed=1)["next_delayed_at"] / 1000 - time.time(), -3), 1000)


@check
def a_purge_takes_waiting_dead_letters():
    rules = dict(dead_letter_exchange="missing", dead_letter_strategy="at-least-once", overflow="reject-publish")
    give_back(ch := channel(), queue := filled("a b", **rules), "basic.reject", requeue=False)
    shows(queue, messages_dlx=1, message_bytes_dlx=1)
    eq(ch.rpc("queue.purge", queue=queue).message_count, 2)
    shows(queue, messages_dlx=0, messages=0)
    eq([row["messages"] for row in Api(broker.http_port()).get(f"/deleted-queues/%2F/{queue}")], [2])


@check
def the_timeout_cancels_one_consumer_and_a_late_ack_does_nothing():
    ch, other = channel(), channel()
    patient = [filled("a", queue_type="classic", consumer_timeout=1), filled("a")]
    for one in patient:
        ch.consume(one)
    tag = ch.consume(queue := filled("a b"), arguments={"x-consumer-timeout": 100})
    ch.deliveries(4)
    eq(ch.wait("basic.cancel").consumer_tag, tag)
    shows(queue, messages_ready=2, consumers=0)
    eq(other.get(queue, no_ack=False).props["headers"], {"x-acquired-count": 1})
    for one in patient:
        shows(one, messages_unacknowledged=1, consumers=1)
    ch.ack(4, multiple=True)
    ch.quiet(queue)
    shows(patient[1], messages=0)
    shows(queue, messages_ready=1, messages_unacknowledged=1)


@check
def a_client_that_cannot_be_cancelled_loses_its_channel():
    ch, getter = channel(capabilities={}), channel()
    ch.consume(filled("a"), arguments={"x-consumer-timeout": 100})
    getter.get(filled("a", consumer_timeout=100), no_ack=False)
    eq([one.wait("channel.close").reply_code for one in (ch, getter)], [406, 406])


@check
def an_amqp10_link_pauses_until_it_settles_what_has_timed_out():
    s, queue = session_at(broker), filled("a", consumer_timeout=100)
    got = (link := s.receiver("/queues/" + queue)).get()
    told = s.wait("disposition", role=False)
    eq((told.first, told.settled, told.state.kind), (got.id, False, "released"))
    shows(queue, messages_ready=1, consumers=1)
    s.settle(got)
    eq(link.get().data, b"a")
    s.peer.close()


@check
def a_single_active_consumer_that_times_out_makes_way():
    s, queue = session_at(broker), filled("a", consumer_timeout=100, single_active_consumer=True)
    got = (first := s.receiver("/queues/" + queue)).get()
    eq(s.receiver("/queues/" + queue).get().data, b"a")
    eq(activity(first, first), [True, False])
    s.settle(got, "released")
    eq(first.get().data, b"a")
    s.peer.close()


with broker:
    main()
