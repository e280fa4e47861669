# SPDX-License-Identifier: Apache-2.0
# timeout: 400
# A shovel that cannot move messages must not let its source queue vanish, whatever makes that queue temporary.
import itertools

from harness import check, eq, main, only, until
from links import Cable, Site, numbers, start_other, start_ours, start_static

ours, other = start_ours(), start_other()
EXPIRES = 9000
AMQP10 = {"src_protocol": "amqp10", "src_address": "/amq/queue/in"}
FULL = {"max-length": 0, "overflow": "reject-publish"}


def wait_for_expiry():
    """An unused queue shows that the expiry time has passed."""
    clock = Site(other)
    clock.queue("clock", x_expires=EXPIRES + 3000)
    until(lambda: not clock.names("queues"), "an expiry", 40)


def shovel(cable, there, is_local=False, **values):
    here = there if is_local else Site(ours)
    here.shovel(src_uri=there.local if is_local else there.uri, dest_uri=here.uri_at(cable.port), dest_queue="out",
                reconnect_delay=1, **values)
    return here


@check
def temporary_queues_outlast_an_unreachable_destination():
    cable, links = Cable(ours.port), []
    queues = [{"auto_delete": True}, {"auto_delete": True, "durable": False}, {"arguments": {"x-expires": EXPIRES}},
              {"arguments": {"x-expires": EXPIRES, "x-queue-type": "quorum", "x-delivery-limit": 2}}]
    sources = {"src_queue": "in"}, {"src_queue": "in", "is_local": True}, AMQP10
    for queue, source, mode in itertools.product(queues, sources, ("on-confirm", "on-publish")):
        there = Site(ours if "is_local" in source else other)
        there.ch.queue("in", **{"exclusive": False, "durable": True, **queue})
        links.append((shovel(cable, there, ack_mode=mode, **source), there))
    here = Site(ours)
    here.queue("in", x_queue_type="quorum")
    here.api.put(f"/policies/{here.vhost}/p", {"pattern": "^in$", "definition": {"expires": EXPIRES}})
    links.append((shovel(cable, here, is_local=True, src_queue="in", ack_mode="on-publish"), here))
    with cable.unplugged():
        for here, _ in links:
            here.status(reason="destination")
        for _, there in links:
            there.fill("in", numbers(5))
        wait_for_expiry()
        for _, there in links:
            until(lambda: there.ch.count("in") == 5, "messages for other consumers")
    for here, there in links:
        here.status(state="running")
        until(lambda: there.consumers("in") == 1, "the end of the placeholder")
        eq(list(dict.fromkeys(here.expect_with_duplicates("out", numbers(5)))), numbers(5))
        here.delete_shovel()


@check
def a_new_shovel_prevents_expiry_and_causes_no_auto_delete():
    cable, sources = Cable(ours.port), {name: Site(other) for name in ("in", "주문/" * 30)}
    quorum = {"x-queue-type": "quorum", "x-expires": EXPIRES}
    with cable.unplugged():
        links = []
        for name, there in sources.items():
            arguments = {"x-expires": EXPIRES} if name == "in" else quorum
            there.ch.queue(name, exclusive=False, durable=True, auto_delete=name == "in", arguments=arguments)
            there.fill(name, numbers(3))
            links.append(shovel(cable, there, src_queue=name, src_queue_args=arguments, state="terminated"))
        # AMQP 1.0 has its own ways to name a vhost, to escape a name and to log in anonymously.
        there, here = sources.setdefault("a/b", Site(other)), Site(ours)
        there.fill(there.queue("a/b", x_expires=EXPIRES), numbers(3))
        here.shovel(state="terminated", src_uri=f"amqp://127.0.0.1:{other.port}?hostname=vhost:{there.vhost}",
                    src_protocol="amqp10", src_address="/amq/queue/a%2Fb", dest_uri=here.uri_at(cable.port),
                    dest_queue="out", reconnect_delay=1)
        links.append(here)
        # A user who may not configure a queue cannot find out that it is auto-delete.
        there, here, arguments = sources.setdefault("read", Site(other)), Site(ours), {"x-expires": EXPIRES}
        there.ch.queue("read", exclusive=False, durable=True, auto_delete=True, arguments=arguments)
        there.fill("read", numbers(3))
        there.api.put("/users/reader", {"password": "p", "tags": ""})
        there.api.put(f"/permissions/{there.vhost}/reader", {"configure": "", "write": "", "read": ".*"})
        here.shovel(state="terminated", src_uri=there.uri.replace("guest:guest", "reader:p"), src_queue="read",
                    src_queue_args=arguments, dest_uri=here.uri_at(cable.port), dest_queue="out", reconnect_delay=1)
        links.append(here)
        wait_for_expiry()
        for here in links:
            here.delete_shovel()
    for name, there in sources.items():
        eq(there.bodies(name, 3), numbers(3))


@check
def a_source_stays_if_the_shovel_cannot_examine_it_or_it_expires_between_two_polls():
    cable, links = Cable(ours.port), []
    auto_delete, quorum = {"auto_delete": True}, {"arguments": {"x-queue-type": "quorum", "x-expires": EXPIRES}}
    brief = [{"arguments": {"x-queue-type": kind, "x-expires": 1500}} for kind in ("classic", "quorum")]
    for name, user, queue in (*itertools.product(["in"], ["lesser"], (auto_delete, quorum)),
                              *itertools.product(["주문"], ["guest"], (auto_delete, quorum)),
                              *itertools.product(["in"], ["guest"], brief)):
        there, here = Site(other), Site(ours)
        there.api.put("/users/lesser", {"password": "guest", "tags": ""})
        there.api.put(f"/permissions/{there.vhost}/lesser", {"configure": "", "write": "", "read": ".*"})
        there.ch.queue(name, exclusive=False, durable=True, **queue)
        tag = there.ch.consume(name)  # The queue must not expire while the shovel starts.
        here.shovel(src_uri=there.uri.replace("guest", user, 1), src_queue=name, dest_uri=here.uri_at(cable.port),
                    dest_queue="out", reconnect_delay=1)
        there.ch.rpc("basic.cancel", consumer_tag=tag)
        links.append((here, there, name))
    with cable.unplugged():
        for here, there, name in links:
            here.status(reason="destination")
            there.fill(name, numbers(5))
        wait_for_expiry()
        eq([there.names("queues") for _, there, _ in links], [[name] for _, _, name in links])
        for _, there, name in links:
            until(lambda: there.ch.count(name) == 5, "messages for other consumers")
    for here, there, name in links:
        here.expect_with_duplicates("out", numbers(5))
        until(lambda: there.consumers(name) == 1, "the end of the placeholder")
        here.delete_shovel()


@check
def a_link_that_recovers_from_a_stall_ends_its_placeholder_and_goes_on():
    links = []
    for source in {"src_queue": "in"}, AMQP10:
        here, there = Site(ours), Site(other)
        there.fill(there.ch.queue("in", exclusive=False, durable=True, auto_delete=True), numbers(20))
        here.api.put(f"/policies/{here.vhost}/p", {"pattern": "", "definition": FULL})
        here.shovel(src_uri=there.uri, src_prefetch_count=5, dest_uri=here.local, dest_queue="out", **source)
        links.append((here, there))
    for here, there in links:
        until(lambda: there.consumers("in") == 2, "the placeholder", 30)
        here.api.delete(f"/policies/{here.vhost}/p")
    for here, there in links:
        until(lambda: there.consumers("in") == 1, "the end of the placeholder", 40)
        there.fill("in", numbers(20, 20))
        eq(here.bodies("out", 40), numbers(40))
        here.delete_shovel()


@check
def a_remote_quorum_queue_outlasts_the_expiry_of_a_policy():
    cable, links, expires = Cable(ours.port), [], 35000
    quorum = {"x_queue_type": "quorum"}
    for arguments, source in (quorum, AMQP10), ({}, {}), ({**quorum, "x_message_ttl": 10**7}, {}):
        there = Site(other)
        if not arguments:
            there.api.put(f"/vhosts/{there.vhost}", {"default_queue_type": "quorum"})
        there.api.put(f"/policies/{there.vhost}/p", {"pattern": "", "definition": {"expires": expires}})
        there.queue("in", **arguments)
        links.append((shovel(cable, there, **source or {"src_queue": "in"}), there))
    with cable.unplugged():
        for here, there in links:
            until(lambda: there.consumers("in") == 0)
            there.fill("in", numbers(3))
        # The shovel of a new definition must not postpone the next visit.
        for prefetch in range(1, 5):
            here.shovel(state="terminated", src_uri=there.uri, src_queue="in", src_prefetch_count=prefetch,
                        dest_uri=here.uri_at(cable.port), dest_queue="out", reconnect_delay=1)
            wait_for_expiry()
    for here, _ in links:
        eq(here.bodies("out", 3), numbers(3))
        here.delete_shovel()


@check
def an_ordinary_queue_gets_one_connection_and_no_consumer():
    cable, to_source, there, here = Cable(ours.port), Cable(other.port), Site(other), Site(ours)
    there.queue("in")
    with cable.unplugged():
        here.shovel(state="terminated", src_uri=there.uri_at(to_source.port), src_queue="in",
                    dest_uri=here.uri_at(cable.port), dest_queue="out", reconnect_delay=1)
        wait_for_expiry()
        eq((len(to_source.sockets) // 2, there.consumers("in")), (1, 0))
        there.fill("in", numbers(3))
        there.api.put(f"/vhost-limits/{there.vhost}/max-connections", {"value": 2})
    here.status(state="running")
    eq(here.bodies("out", 3), numbers(3))
    here.delete_shovel()


@check
def an_auto_delete_source_stays_if_it_is_slow_or_has_room_for_only_two_connections():
    cable, to_slow, slow, tight = Cable(ours.port), Cable(other.port), Site(other), Site(ours)
    tight.api.put("/users/tight", {"password": "p", "tags": ""})
    tight.api.put(f"/permissions/{tight.vhost}/tight", {"configure": ".*", "write": ".*", "read": ".*"})
    tight.api.put("/user-limits/tight/max-connections", {"value": 2})
    links = []
    for there, uri in (slow, slow.uri_at(to_slow.port)), (tight, f"amqp://tight:p@/{tight.vhost}"):
        here = Site(ours)
        there.ch.queue("in", exclusive=False, durable=True, auto_delete=True)
        here.shovel(src_uri=uri, src_queue="in", dest_uri=here.uri_at(cable.port), dest_queue="out", reconnect_delay=1)
        links.append((here, there))
    to_slow.latency = 0.4
    with cable.unplugged():
        for _, there in links:
            there.fill("in", numbers(3))
        for _, there in links:
            until(lambda: there.ch.count("in") == 3, "messages for other consumers", 30)
        to_slow.latency = 0
    for here, _ in links:
        here.expect_with_duplicates("out", numbers(3))
        here.delete_shovel()


@check
def a_full_connection_limit_keeps_neither_a_local_shovel_nor_its_placeholder_out():
    cable, here, target = Cable(ours.port), Site(ours), Site(ours)
    here.ch.queue("in", exclusive=False, durable=True, auto_delete=True)
    here.ch.rpc("confirm.select")
    here.shovel(src_uri=here.local, src_queue="in", dest_uri=target.uri_at(cable.port), dest_queue="out",
                reconnect_delay=1)
    for number in 1, 2:
        with cable.unplugged():
            here.status(reason="destination")
            here.ch.publish("", "in", str(number))
            here.ch.confirms(1, number)
            until(lambda: (here.ch.count("in"), here.consumers("in")) == (1, 1), "the placeholder alone")
            here.api.put(f"/vhost-limits/{here.vhost}/max-connections", {"value": 2})
        target.expect_with_duplicates("out", [str(number)])
        here.status(state="running", pending=0)
        until(lambda: (here.ch.count("in"), here.consumers("in")) == (0, 1), "the shovel alone")
    here.delete_shovel()


class FailingCable(Cable):
    """It passes the first connection and refuses the next ones. The attempt `hanging` waits until `flows` is set."""

    attempts = 0

    def __init__(self, port, hanging):
        self.hanging = hanging
        super().__init__(port)

    @property
    def is_plugged(self):
        self.attempts += 1
        if self.attempts == self.hanging:
            self.flows.clear()
        return not 1 < self.attempts < self.hanging and self.flows.wait()


@check
def a_hanging_connection_attempt_does_not_keep_messages_from_other_consumers():
    links = []
    for hanging, auto_delete in itertools.product((2, 3), (False, True)):
        cable, there, here = FailingCable(ours.port, hanging), Site(other), Site(ours)
        there.ch.queue("in", exclusive=False, durable=True, auto_delete=auto_delete)
        here.shovel(src_uri=there.uri, src_queue="in", dest_queue="out",
                    dest_uri=here.uri_at(cable.port) + "?connection_timeout=600000")
        cable.cut()
        until(lambda: cable.attempts == hanging)
        there.fill("in", numbers(3))
        links.append((cable, here, there, int(auto_delete)))
    for cable, here, there, placeholders in links:
        until(lambda: (there.ch.count("in"), there.consumers("in")) == (3, placeholders), "messages for others", 15)
        cable.flows.set()
        here.expect_with_duplicates("out", numbers(3))
        here.delete_shovel()


@check
def a_stalled_federated_queue_gets_no_placeholder():
    here, there, clock = Site(ours), Site(other), Site(other)
    for site in there, clock:
        site.ch.queue("in", exclusive=False, durable=True, auto_delete=True)
        site.fill("in", numbers(3))
    here.queue("in")
    here.set("federation-upstream", "up", uri=there.uri)
    here.federate("^in$", federation_upstream="up", max_length_bytes=0, overflow="reject-publish")
    here.ch.consume("in")
    until(lambda: there.consumers("in") == 1)
    # A shovel that stalls later shows when a placeholder would have come.
    here.shovel(src_uri=clock.uri, src_queue="in", dest_uri=here.local, dest_queue="in")
    until(lambda: clock.consumers("in") == 2, "the shovel's placeholder", 30)
    eq(there.consumers("in"), 1)
    here.delete_shovel()
    here.api.delete(f"/policies/{here.vhost}/federate")


@check
def an_idle_link_keeps_a_quorum_queue_from_expiring():
    here, there, cable = Site(ours), Site(other), Cable(other.port)
    here.ch.bind(here.queue("out"), "amq.direct", "k")
    here.api.put(f"/policies/{here.vhost}/full", {"pattern": "^out$", "definition": FULL})
    here.set("federation-upstream", "up", uri=there.uri_at(cable.port), queue_type="quorum", expires=EXPIRES)
    here.federate("^amq.direct$")
    there.await_bindings("amq.direct", ["k"])
    there.fill("k", numbers(5), "amq.direct")
    until(lambda: here.links(1)[0]["blocked_status"] == "flow")
    cable.cut()
    until(lambda: cable.sockets, "a new connection")
    wait_for_expiry()
    here.api.delete(f"/policies/{here.vhost}/full")
    here.expect_with_duplicates("out", numbers(5))
    here.api.delete(f"/policies/{here.vhost}/federate")


STATIC = """[{rabbitmq_shovel, [{shovels, [{s, [
  {source, [{uris, ["%s"]}, {queue, <<"own">>}, {declarations, [{'queue.declare', [{queue, <<"own">>}, exclusive]},
                                                 {'queue.bind', [{exchange, <<"amq.fanout">>}, {queue, <<"own">>}]}]}]},
  {destination, [{uris, ["%s"]}, {publish_fields, [{exchange, <<>>}, {routing_key, <<"out">>}]}]}]}]}]}]."""


@check
def the_queue_of_a_source_exchange_stays_in_each_ack_mode():
    cable, there, target = Cable(ours.port), Site(other), Site(ours)
    sources = ({"src_exchange": "amq.fanout", "src_exchange_key": ""},
               {"src_protocol": "amqp10", "src_address": "/exchange/amq.fanout/k"})
    links = [shovel(cable, there, ack_mode=mode, src_prefetch_count=3, **source)
             for source in sources for mode in ("on-confirm", "on-publish", "no-ack")]
    target.queue("out")
    with start_static(STATIC % (there.uri, target.uri_at(cable.port))):
        until(lambda: len(there.api.get(f"/consumers/{there.vhost}")) == 7)
        with cable.unplugged():
            for here in links:
                here.status(reason="destination")
            there.fill("", numbers(20), "amq.fanout")
            wait_for_expiry()
        for here in *links, target:
            eq(here.bodies("out", 20), numbers(20))
    for here in links:
        here.delete_shovel()


@check
def a_static_shovel_does_not_own_a_named_queue_that_it_has_declared_last():
    cable, there = Cable(ours.port), Site(other)
    config = STATIC.replace('{queue, <<"own">>}, {decl', "{queue, <<>>}, {decl").replace("exclusive", "durable")
    there.queue("own")
    with start_static(config % (there.uri, Site(ours).uri_at(cable.port))):
        until(lambda: there.consumers("own") > 0)
        with cable.unplugged():
            until(lambda: there.consumers("own") == 0, "room for other consumers")


@check
def deliveries_behind_a_failed_publish_wait_for_the_next_destination():
    """A local destination fails within the publish, while the source is handing over further deliveries."""
    for mode in "on-publish", "no-ack":
        here, there, cable = Site(ours), Site(other), Cable(other.port)
        here.shovel(src_uri=there.uri_at(cable.port), src_exchange="amq.fanout", src_exchange_key="", ack_mode=mode,
                    dest_uri=here.local, dest_queue="out")
        here.ch.rpc("queue.delete", queue="out")
        cable.flows.clear()
        there.fill("", numbers(50), "amq.fanout")
        cable.flows.set()
        here.status(forwarded=50)
        eq(here.bodies("out", 50), numbers(50))
        here.delete_shovel()


@check
def without_confirms_refused_messages_do_not_block_later_ones():
    here = Site(ours)
    here.ch.bind(here.queue("out"), "amq.topic", "#")
    here.api.put(f"/topic-permissions/{here.vhost}/guest", {"exchange": "amq.topic", "write": "^good", "read": ""})
    here.shovel(src_uri=here.local, src_exchange="amq.fanout", src_exchange_key="", ack_mode="on-publish",
                dest_uri=f"amqp://guest@/{here.vhost}", dest_exchange="amq.topic")
    here.fill("bad", numbers(100), "amq.fanout")
    until(lambda: here.fill("good", ["x"], "amq.fanout") or here.ch.count("out"), "a later message")
    here.delete_shovel()


@only("tokkimq")  # RabbitMQ looks for timeouts once a minute.
def an_auto_delete_queue_outlasts_the_consumer_timeout():
    here, there = Site(ours), Site(other)
    there.fill(there.ch.queue("in", exclusive=False, durable=True, auto_delete=True), numbers(20))
    there.api.put(f"/policies/{there.vhost}/p", {"pattern": "", "definition": {"consumer-timeout": 20000}})
    here.api.put(f"/policies/{here.vhost}/p", {"pattern": "", "definition": FULL})
    here.shovel(src_uri=there.uri, src_queue="in", src_prefetch_count=5, dest_uri=here.local, dest_queue="out")
    until(lambda: there.ch.count("in") == 15, "the prefetch")
    until(lambda: there.ch.count("in") == 20, "the timeout", 60)
    here.api.delete(f"/policies/{here.vhost}/p")
    here.expect_with_duplicates("out", numbers(20))
    here.delete_shovel()


@only("rabbitmq3")  # It looks for timeouts once a minute. RabbitMQ 4.2 has none for AMQP 1.0.
def an_expiring_queue_outlasts_a_timeout_that_waits_behind_deliveries():
    here, there = Site(ours), Site(other)
    there.api.put(f"/policies/{there.vhost}/p", {"pattern": "", "definition": {"consumer-timeout": 5000}})
    here.api.put(f"/policies/{here.vhost}/p", {"pattern": "", "definition": FULL})
    there.fill(there.queue("in", x_queue_type="quorum", x_expires=EXPIRES), numbers(20))
    here.shovel(src_uri=there.uri, src_prefetch_count=5, dest_uri=here.local, dest_queue="out", **AMQP10)
    until(lambda: there.ch.count("in") < 20, "the prefetch")
    until(lambda: there.ch.count("in") == 20, "the timeout", 150)
    for _ in range(2):
        wait_for_expiry()
    here.api.delete(f"/policies/{here.vhost}/p")
    here.expect_with_duplicates("out", numbers(20))
    here.delete_shovel()


@check
def a_node_stops_cleanly_during_an_outage():
    cable, there = Cable(ours.port), Site(other)
    there.ch.queue("in", exclusive=False, durable=True, auto_delete=True)
    shovel(cable, there, src_queue="in")
    with cable.unplugged():
        until(lambda: "x-priority" in str(there.api.get(f"/consumers/{there.vhost}")), "the placeholder")
        eq(ours.stop() + other.stop(), [])


main()
