# SPDX-License-Identifier: Apache-2.0
# Outcomes and settle modes, both ways.
import random

from amqp10_client import *
from harness import *


def with_dead_letters(s, kind):
    dead = s.queue()
    return s.queue(kind, dead_letter_exchange="", dead_letter_routing_key=name_of(dead)), s.receiver(dead)


@check
def publishers_learn_what_happened():
    s = Session()
    eq(s.sender("/exchanges/amq.direct/nowhere").outcome(b"1").kind, "released")
    link = s.sender(s.queue(max_length=Typed("long", 1), overflow="reject-publish"))
    eq([link.outcome(b"1").kind for _ in range(3)], ["accepted", "rejected", "rejected"])


@only("tokkimq")
def a_message_is_released_if_no_queue_is_behind_an_exchange_that_remembers(ch):
    s = Session()
    for kind, kept in ("x-message-deduplication", []), ("x-recent-history", [b"released"]):
        exchange = ch.exchange(unique("x"), kind, auto_delete=True, arguments={"x-cache-size": 9})
        link, queue, key = s.sender(f"/exchanges/{exchange}"), ch.queue(), {"x-deduplication-header": "one"}
        eq(link.outcome(message(b"released", application=key)).kind, "released")
        ch.bind(queue, exchange)
        eq(link.outcome(message(b"again", application=key)).kind, "accepted")
        ch.consume(queue, no_ack=True)
        eq([one.body for one in ch.deliveries(len(kept) + 1)], [*kept, b"again"])


@check
def settled_deliveries_need_no_answer():
    s = Session()
    s.sender(address := s.queue(), snd_mode=SETTLED).transfer(b"1", settled=True)
    link = s.receiver(address, snd_mode=SETTLED)
    eq(link.get().settled, True)
    link.detach()
    eq((s.count(address), [f for f in s.peer.frames if f.kind == "disposition"]), (0, []))


@check
def a_range_may_span_links_and_holes():
    s = Session()
    addresses, got = [s.queue(), s.queue("quorum")], []
    links = [s.receiver(address) for address in addresses]
    for i in range(6):
        s.sender(addresses[i % 2]).put(b"%d" % i)
        got.append(links[i % 2].get())
    s.settle(got[2])
    s.settle(got[1], last=got[4])
    s.peer.close()
    eq([Session().receiver(address).get().data for address in addresses], [b"0", b"5"])
    until(lambda: all(Session().count(address) <= 1 for address in addresses))


@check
def a_detach_returns_only_the_messages_of_its_link():
    s = Session()
    s.sender(address := s.queue()).put(*(b"%d" % i for i in range(200)))
    leaves, stays = s.receiver(address, 0), s.receiver(address, 0)
    first = leaves.drain(70)
    s.count(address)  # its response takes a delivery-id
    kept, last = stays.drain(60), leaves.drain(70)
    s.settle(first[1], last=first[-1])
    leaves.detach()
    s.settle(first[0], last=last[-1])
    eq((len(kept), bodies(stays.drain())), (60, bodies(first[:1] + last)))


@only("tokkimq")
def each_message_of_a_pipeline_gets_its_own_outcome_once():
    s, wanted = Session(), {}
    full = s.queue(max_length=Typed("long", 0), overflow="reject-publish")
    targets = {
        s.queue(): "accepted",
        s.queue("quorum"): "accepted",
        full: "rejected",
        "/exchanges/amq.direct/no": "released",
    }
    links, chance = [(s.sender(address), outcome) for address, outcome in targets.items()], random.Random(1)
    for link, outcome in chance.choices(links, k=600):
        number = link.transfer(b"1", settled=(settled := chance.random() < 0.2))
        wanted |= {} if settled else {number: outcome}
    while wanted:
        got = s.wait("disposition")
        eq({wanted.pop(number) for number in range(got.first, got.last + 1)}, {got.state.kind})


@check
def an_outcome_that_is_not_settled_gets_settled():
    s = Session()
    s.sender(address := s.queue()).put(b"1")
    got = (link := s.receiver(address, rcv_mode=Typed("ubyte", by_target(0, 1)))).get()
    eq(link.attach.rcv_mode, by_target(0, 1))
    s.send("disposition", role=True, first=got.id, settled=False, state=Fields("accepted"))
    s.wait("disposition", role=False, first=got.id, settled=True)


@check
def only_failed_deliveries_count():
    s = Session()
    s.sender(address := s.queue("quorum")).put(b"1")
    got = (link := s.receiver(address)).get()
    for outcome, failed, count in ("released", None, 0), ("modified", False, 0), ("modified", True, 1):
        s.settle(got, outcome, failed=failed)
        got = link.get()
        eq((got.header.delivery_count or 0, bool(got.header.first_acquirer)), (count, False))


@check
def rejected_messages_die_with_their_bare_bytes():
    s, bare = Session(), message(value=[1, "a"], properties={"subject": "s"})
    address, dead = with_dead_letters(s, "classic")
    s.sender(address).put(Raw(message(header={"ttl": 99000}) + bare))
    s.settle(s.receiver(address).get(), "rejected")
    got = dead.get()
    (death,) = got.annotations["x-opt-deaths"]
    assert got.payload.endswith(bare) and death.pop("first-time") == death.pop("last-time")
    name = name_of(address)
    eq(death, {"queue": name, "reason": "rejected", "count": 1, "exchange": "", "routing-keys": [name], "ttl": 99000})
    eq((got.annotations["x-first-death-reason"], got.header.ttl), ("rejected", None))


@check
def modified_adds_annotations():
    for sent in Raw(b"\0Su\xa0\0"), message(bytes(300_000), annotations={"x-opt-a": "old"}):
        s = Session()
        address, dead = with_dead_letters(s, "quorum")
        s.sender(address).put(sent)
        link = s.receiver(address)
        s.settle(link.get(), "modified", annotations=symbols({"x-opt-a": "new", "x-opt-b": 1}))
        eq((got := link.get()).annotations["x-opt-a"], "new")
        s.settle(got, "modified", undeliverable=True, annotations=symbols({"x-opt-b": 2}))
        annotations = dead.get().annotations
        eq((annotations["x-opt-a"], annotations["x-opt-b"]), ("new", 2))


@check
def the_user_id_is_checked():
    s = Session()
    link = s.sender(s.queue()).put(message(b"1", properties={"user": b"guest"}))
    link.transfer(message(b"1", properties={"user": b"boss"}))
    s.fails("detach" if is_at_least(4, 2) else "end", "unauthorized-access", "user_id property set to 'boss'")


@since(4, 2)
def x_cc_names_further_keys():
    s = Session()
    s.sender(s.queue()).put(message(b"1", annotations={"x-cc": [name_of(other := s.queue())]}))
    eq(s.receiver(other).get().data, b"1")


@only("tokkimq")
def a_receiver_has_its_own_timeout():
    s = Session()
    s.sender(address := s.queue("quorum")).put(b"1")
    s.receiver(address, properties=symbols({"rabbitmq:consumer-timeout": Typed("uint", 200)})).get()
    s.fails("end", "precondition-failed", "200 ms")
    eq(Session().receiver(address).get().data, b"1")


@only("tokkimq")  # and RabbitMQ 4.3
def a_rejection_names_the_full_queue():
    s, limit = Session(), {"x-max-length": Typed("long", 0), "x-overflow": "reject-publish"}
    for kind in "classic", "quorum":
        full, key = unique().ljust(255, "q"), unique()
        s.request("PUT", "/queues/" + full, {"durable": True, "arguments": {"x-queue-type": kind, **limit}})
        for queue in full, name_of(s.queue()):
            s.request("POST", "/bindings", {"source": "amq.direct", "binding_key": key, "destination_queue": queue})
            for session in s, Session():
                error = session.sender("/exchanges/amq.direct/" + key).outcome(b"1").error
                eq((error.condition, error.info), ("amqp:resource-limit-exceeded", {"queue": full, "reason": "maxlen"}))


main()
