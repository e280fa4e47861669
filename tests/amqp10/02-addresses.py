# SPDX-License-Identifier: Apache-2.0
# Addresses of versions 2 and 1, the anonymous relay, dynamic nodes, and attaches that are refused.
from amqp10_client import *
from harness import *

REFUSAL = "detach" if is_at_least(4, 2) else "end"


def dynamic(end, capability):
    terms = dict(expiry_policy=Symbol("link-detach"), capabilities=symbol_array(capability))
    return {end: Fields(end, dynamic=True, **terms)}


@check
def version_2_is_percent_encoded(ch):
    s, name = Session(), unique()
    ch.bind(ch.queue(f"é /{name}", exclusive=False, auto_delete=True), "amq.direct", f"a/{name}")
    s.sender(f"/exchanges/amq.direct/a%2F{name}").put(b"1")
    got = s.receiver(f"/queues/%C3%A9%20%2f{name}").get()
    eq((got.annotations["x-exchange"], got.annotations["x-routing-key"]), ("amq.direct", f"a/{name}"))


@check
def the_anonymous_relay_goes_by_to():
    s = Session()
    relay, addresses = s.sender(None), [s.queue(), s.queue()]
    for address in addresses:
        relay.put(message(b"1", properties={"to": address}))
        eq(s.receiver(address).get().properties.to, address)
    eq(relay.outcome(message(b"1", properties={"to": "/queues/nowhere"})).kind, "released")
    for to, condition in (None, "precondition-failed"), ("q", "precondition-failed"), ("/exchanges/no", "not-found"):
        eq(relay.outcome(message(b"1", properties={"to": to})).error.condition, "amqp:" + condition)
    relay.transfer(message(b"1", properties={"to": "/exchanges/no"}), settled=True)
    s.fails("detach", "not-found", "no exchange 'no' in vhost '/'")


@check
def version_1_declares_queues():
    s, name = Session(), unique()
    for address in name, f"/queue/{name}", f"/amq/queue/{name}", "/queue":
        s.sender(address).put(message(b"1", properties={"subject": name}))
    eq(len(s.receiver(name, 0).drain()), 4)
    eq(s.request("GET", f"/queues/{name}")[1]["durable"], False)
    s.receiver(None, source=Fields("source", address=name + "d", durable=2))
    eq(s.request("GET", f"/queues/{name}d")[1]["durable"], True)


@check
def version_1_subscribes_to_exchanges():
    s, key = Session(), unique()
    links = [s.receiver(address) for address in (f"/topic/{key}.*", f"/exchange/amq.topic/{key}.#")]
    for address in f"/topic/{key}.a", f"/exchange/amq.topic/{key}.a", "/exchange/amq.topic":
        s.sender(address).put(message(address.encode(), properties={"subject": f"{key}.b"}))
        eq([link.get().data for link in links], [address.encode()] * 2)


@check
def attaches_that_are_refused(ch):
    ch.exchange(internal := unique(), internal=True, auto_delete=True)
    for kind, address, condition in (
        (Sender, "/queues/nowhere", "not-found"),
        (Receiver, "/queues/nowhere", "not-found"),
        (Sender, "/exchanges/nowhere/k", "not-found"),
        (Sender, "/exchanges/amq.default/k", "invalid-field"),
        (Sender, "/exchanges/a/b/c", "invalid-field"),
        (Receiver, "/exchanges/amq.direct/k", "invalid-field"),
        (Sender, f"/exchanges/{internal}", "unauthorized-access"),
        (Receiver, f"/queues/{ch.queue(exclusive=True)}", "resource-locked"),
    ):
        link = kind(s := Session(), address)
        s.fails(REFUSAL, condition)
        if TOKKI:
            eq(getattr(Link.attached(link).attach, "target" if kind is Sender else "source"), None)
            s.send("detach", handle=link.handle, closed=True)
            s.sender(None, handle=link.handle)


@only("tokkimq")
def transactions_recovery_and_browsing_are_refused():
    s = Session()
    Sender(s, None, target=Fields("coordinator"))
    s.fails("detach", "not-implemented", "transactions")
    Sender(s, address := s.queue(), unsettled={b"tag": None})
    s.fails("detach", "not-implemented", "link recovery")
    s.sender(address).transfer(b"1", resume=True)
    s.fails("detach", "not-implemented", "link recovery")
    Receiver(s, None, source=Fields("source", address=address, distribution_mode=Symbol("copy")))
    s.fails("detach", "not-implemented", "copy")


@check
def links_end_with_their_queue():
    s = Session()
    s.receiver(address := s.queue())
    Session().request("DELETE", address)
    s.fails("detach", "resource-deleted")
    s.sender(address := s.queue()).put(b"1")
    Session().request("DELETE", address)
    s.fails("detach", "resource-deleted")


@since(4, 2)
def dynamic_nodes_live_as_long_as_their_link():
    s = Session()
    source = s.receiver(None, **dynamic("source", "temporary-queue"))
    Session().sender(source.attach.source.address).put(b"1")
    eq(source.get().data, b"1")
    target = s.sender(None, **dynamic("target", "temporary-queue")).put(b"2")
    eq(s.receiver(target.attach.target.address).get().data, b"2")
    for end in source.attach.source, target.attach.target:
        eq((end.address[:16], end.capabilities), ("/queues/amq.dyn-", ["temporary-queue"]))
    source.detach()
    eq(s.request("GET", source.attach.source.address)[0], 404)
    s.send("detach", handle=target.handle, closed=True)
    until(lambda: Session().request("GET", target.attach.target.address)[0] == 404)


@since(4, 2)
def direct_replies_need_no_queue(ch):
    s = Session()
    replies = s.receiver(None, snd_mode=SETTLED, **dynamic("source", "rabbitmq:volatile-queue"))
    eq(replies.attach.source.capabilities, ["rabbitmq:volatile-queue"])
    address, requests = replies.attach.source.address, ch.queue()
    s.sender(f"/queues/{requests}").put(message(b"?", properties={"reply_to": address}))
    ch.publish("", ch.get(requests).props["reply_to"], b"from 0-9-1")
    eq(replies.get().data, b"from 0-9-1")
    Session().sender(address).put(b"from 1.0")
    eq(replies.get().data, b"from 1.0")
    eq(Session().request("GET", address)[0], 200)
    replies.detach()
    eq(s.request("GET", address)[0], 404)


@since(4, 2)
def a_temporary_topic_is_refused():
    Sender(s := Session(), None, **dynamic("target", "temporary-topic"))
    s.fails("detach", "not-implemented")


@check
def a_sender_learns_which_exchange_is_gone():
    s, name = Session(), unique()
    s.request("PUT", f"/exchanges/{name}", {})
    link = s.sender(f"/exchanges/{name}")
    s.request("DELETE", f"/exchanges/{name}")
    link.transfer(b"1")
    s.fails("detach", "not-found", name)


main()
