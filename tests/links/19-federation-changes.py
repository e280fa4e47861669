# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# A federated exchange loses nothing when its link restarts or is redefined, and leaves no queue at the upstream.
import contextlib
import itertools
import re
import threading

from broker import SLOW
from harness import check, eq, main, only, until
from links import Cable, Site, claim_path, ctl, numbers, start_other, start_ours
from stomp_client import Server

FOLLOWS_UP = {"pattern": "^x$", "definition": {"federation-upstream": "up"}}
ours, other = start_ours(), start_other()
ctl(ours, "set_cluster_name", "ours")


def listen(site):
    site.ch.bind(site.queue("out"), site.ch.exchange("x", "topic", durable=True), "k")
    return site


def linked(**upstream):
    up, down, cable = Site(other), listen(Site(ours)), Cable(other.port)
    up.through_cable = up.uri_at(cable.port)
    down.set("federation-upstream", "up", uri=up.through_cable, reconnect_delay=1, **upstream)
    down.federate("^x$", federation_upstream="up")
    up.await_bindings("x", ["k"])
    return up, down, cable


def upstream_queues(up):
    return {row["name"]: row["arguments"] for row in up.api.get(f"/queues/{up.vhost}")}


def name_for(down, cluster="ours"):
    return f"federation: x -> {cluster}:{down.vhost}:x"


def settles(up, down, cluster="ours", **wanted):
    name, wanted = name_for(down, cluster), {key.replace("_", "-"): value for key, value in wanted.items()}

    def is_settled():
        queues = upstream_queues(up)
        return list(queues) == [name] and wanted.items() <= queues[name].items()

    until(is_settled, f"only {name} with {wanted}", 3 * SLOW)
    up.await_bindings("x", ["k"])
    down.links(1)


@contextlib.contextmanager
def under_traffic(up, down):
    """All that is confirmed meanwhile must arrive, and the first copy of each message in order."""
    sent, ended = [], threading.Event()

    def publish():
        for number in itertools.takewhile(lambda _: not ended.wait(0.002), itertools.count()):
            up.fill("k", [str(number)], "x")
            sent.append(str(number))

    publisher = threading.Thread(target=publish)
    publisher.start()
    try:
        until(lambda: sent)
        yield
    finally:
        ended.set()
        publisher.join()
    eq(list(dict.fromkeys(down.expect_with_duplicates("out", sent))), sent)


def stall(down):
    full = {"pattern": "^out$", "definition": {"max-length": 0, "overflow": "reject-publish"}}
    down.api.put(f"/policies/{down.vhost}/full", full)


def resume(down):
    down.api.delete(f"/policies/{down.vhost}/full")


def halfway():
    """Returns a stalled link whose former queue has the numbers below 50, and whose substitute has those below 100."""
    up, down, cable = linked()
    stall(down)
    up.fill("k", numbers(50), "x")
    down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000)
    until(lambda: f"{name_for(down)} T" in upstream_queues(up), "the substitute", 3 * SLOW)
    down.links(1)
    up.fill("k", numbers(50, 50), "x")
    return up, down, cable


def leaves_nothing(up):
    until(lambda: upstream_queues(up) == {}, "the deletion of the upstream's queue", 3 * SLOW)
    up.await_bindings("x", [])


@check
def a_restarted_link_keeps_its_bindings_two_hops_away():
    first, middle, last = Site(ours), Site(other), listen(Site(ours))
    middle.ch.exchange("x", "topic", durable=True)
    for site, upstream in (middle, first), (last, middle):
        site.set("federation-upstream", "up", uri=upstream.uri, max_hops=2)
        site.federate("^x$")
    first.await_bindings("x", ["k"])

    def origins():
        rows = first.api.get(f"/exchanges/{first.vhost}/x/bindings/source")
        return [row["arguments"]["x-bound-from"][-1]["exchange"] for row in rows]

    for suffix in "AB":
        (link,) = last.links(1)
        ctl(ours, "restart_federation_link", link["id"])
        until(lambda: origins() == [f"{last.vhost}:x {suffix}"], "the binding of the new collector")
        first.fill("k", [suffix], "x")
        eq(last.bodies("out", 1), [suffix])
    middle.api.delete(f"/policies/{middle.vhost}/federate")


@check
def no_policy_federates_the_lock():
    up, down, cable = Site(other), listen(Site(ours)), Cable(other.port)
    cable.latency = 0.05
    up.set("federation-upstream", "down", uri=down.uri)
    up.federate(" L$", links=0)
    down.set("federation-upstream", "up", uri=up.uri_at(cable.port))
    down.federate("^x$")
    eq(down.names("queues"), ["out"])


@check
def an_ordinary_queue_with_the_name_of_the_lock_keeps_no_link_out():
    up, down, cable = linked()
    up.queue(f"{name_for(down)} L")
    with under_traffic(up, down):
        cable.cut()
        settles(up, down)


@check
def new_arguments_replace_the_queue_under_traffic():
    up, down, _ = linked(message_ttl=500_000)
    with under_traffic(up, down):
        down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000, expires=700_000)
        settles(up, down, x_message_ttl=600_000, x_expires=700_000)
        down.set("federation-upstream", "up", uri=up.through_cable, queue_type="quorum")
        settles(up, down, x_queue_type="quorum")


@check
def and_behind_a_backlog_although_the_node_is_killed_halfway():
    up, down, _ = halfway()
    ours.kill()
    ours.start()
    resume(down)
    settles(up, down, x_message_ttl=600_000)
    eq(list(dict.fromkeys(down.expect_with_duplicates("out", numbers(100)))), numbers(100))


@check
def or_the_upstream_gets_another_address_halfway():
    up, down, _ = halfway()
    down.set("federation-upstream", "up", uri=up.uri, message_ttl=600_000)
    witness, its_down, _ = linked()  # Its cleanup ends after the one that must spare the substitute.
    its_down.api.delete(f"/vhosts/{its_down.vhost}")
    leaves_nothing(witness)
    resume(down)
    settles(up, down, x_message_ttl=600_000)
    down.expect_with_duplicates("out", numbers(100))


@check
def a_long_korean_name_does_not_prevent_the_replacement():
    up, down, name = Site(other), Site(ours), "토끼" * 5
    down.ch.bind(down.queue("out"), down.ch.exchange(name, "topic", durable=True), "k")
    down.set("federation-upstream", "up", uri=up.uri)
    down.federate("^토끼")
    down.set("federation-upstream", "up", uri=up.uri, message_ttl=600_000)

    def is_replaced():
        queues = upstream_queues(up)
        return [(queue[-1], arguments.get("x-message-ttl")) for queue, arguments in queues.items()] == [("끼", 600_000)]

    until(is_replaced, "the new queue", 3 * SLOW)
    up.fill("k", ["arrives"], name)
    eq(down.bodies("out", 1), ["arrives"])


@check
def a_limit_of_one_queue_at_the_upstream_keeps_no_link_out():
    up, down, cable = Site(other), listen(Site(ours)), Cable(other.port)
    up.api.put(f"/vhost-limits/{up.vhost}/max-queues", {"value": 1})
    down.set("federation-upstream", "up", uri=up.uri_at(cable.port))
    down.federate("^x$")
    with cable.unplugged():
        up.fill("k", ["meanwhile"], "x")
    eq(down.bodies("out", 1), ["meanwhile"])


@check
def a_queue_that_must_be_kept_or_has_another_consumer_is_not_replaced():
    up, down, _ = linked(resource_cleanup_mode="never")
    down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000, resource_cleanup_mode="never")
    until(lambda: b"keeps its old arguments: resource-cleanup-mode is never" in ours.log(), "the warning")
    rival = up.channel()
    rival.consume(name_for(down))
    down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000)
    until(lambda: b"keeps its old arguments: it has another consumer" in ours.log(), "the warning", 3 * SLOW)
    until(lambda: list(upstream_queues(up)) == [name_for(down)])
    rival.c.end()
    settles(up, down, x_message_ttl=600_000)


def permit(up, down, cluster, **others):
    """Gives a user the names that RabbitMQ's link needs, and returns that user's name."""
    names = f"^(x|{re.escape(name_for(down, cluster))}( [AB])?)$"
    up.api.put(f"/users/{up.vhost}", {"password": "guest", "tags": ""})
    up.api.put(f"/permissions/{up.vhost}/{up.vhost}", dict.fromkeys(("configure", "write", "read"), names) | others)
    return up.vhost


def restricted(**others):
    up, down, cable = Site(other), listen(Site(ours)), Cable(other.port)
    up.through_cable = up.uri_at(cable.port).replace("guest", permit(up, down, "ours", **others), 1)
    down.set("federation-upstream", "up", uri=up.through_cable, reconnect_delay=1)
    down.federate("^x$")
    return up, down, cable


def await_log(text):
    until(lambda: text.encode() in ours.log(), text, 3 * SLOW)


@check
def the_permissions_of_rabbitmqs_link_are_enough():
    for others in {"configure": ".*"}, {"configure": ".*", "read": ".*"}, {"configure": ".*", "write": ".*"}, {}:
        up, down, _ = restricted(**others)
        with under_traffic(up, down):
            down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000)
            await_log(f"'{name_for(down)}' keeps its old arguments: ACCESS_REFUSED")
            settles(up, down)
        down.api.delete(f"/policies/{down.vhost}/federate")
        leaves_nothing(up)


@check
def also_if_they_cover_only_the_new_cluster_name():
    for restarts in False, True:
        up, down, cable = restricted()
        down.await_claims()
        with cable.unplugged():
            up.fill("k", ["old"], "x")
            permit(up, down, "renamed")
            if restarts:
                eq(ours.halt(), [])
                ours.start()
            ctl(ours, "set_cluster_name", "renamed")
        try:
            await_log(f"'{name_for(down)}' stays behind")
            down.links(1)
            up.fill("k", ["new"], "x")
            eq(down.bodies("out", 1), ["new"])
            eq(up.ch.count(name_for(down)), 2)
        finally:
            down.api.delete(f"/vhosts/{down.vhost}")
            ctl(ours, "set_cluster_name", "ours")


@check
def a_renamed_cluster_moves_to_its_new_queue():
    up, down, cable = linked()
    with under_traffic(up, down):
        ctl(ours, "set_cluster_name", "renamed")
        settles(up, down, "renamed")
    with cable.unplugged():
        up.fill("k", numbers(20), "x")
        ctl(ours, "set_cluster_name", "ours")
    settles(up, down)
    down.expect_with_duplicates("out", numbers(20))


@check
def but_leaves_the_old_one_to_a_cluster_that_keeps_the_name():
    up, down, _ = linked()
    with start_ours() as broker:
        ctl(broker, "set_cluster_name", "ours")
        twin = listen(Site(broker, down.vhost))
        twin.set("federation-upstream", "up", uri=up.uri)
        (link,) = twin.federate("^x$")
        ctl(broker, "set_cluster_name", "twin")
        until(lambda: name_for(down, "twin") in upstream_queues(up), "the new queue")
        twin.links(1)
        up.fill("k", numbers(20), "x")
        eq(down.bodies("out", 20), numbers(20))
        until(lambda: b"is left to another cluster" in broker.log(), "the warning", 3 * SLOW)
        eq(twin.bodies("out", 20), numbers(20))
        until(lambda: "former" not in twin.claim(link), "the claim without the old queue")
        eq(ours.halt(), [])
        eq(broker.halt(), [])
        broker.start()
        up.fill("k", numbers(20), "x")
        eq(twin.bodies("out", 20), numbers(20))
        ours.start()
        eq(down.bodies("out", 20), numbers(20))
    down.api.delete(f"/vhosts/{down.vhost}")


@check
def also_while_that_cluster_is_disconnected_and_the_last_one_deletes_the_queue():
    with start_ours() as broker:
        for ending in "policy", "rename", "rename after a restart":
            ctl(broker, "set_cluster_name", "ours")
            up, down, cable = restricted()
            name, twin, its_cable = name_for(down), listen(Site(broker, down.vhost)), Cable(other.port)

            def has_left():
                return re.search(f"'{name}' (stays|is left)".encode(), broker.log())

            with cable.unplugged():
                twin.set("federation-upstream", "up", uri=up.uri_at(its_cable.port))
                twin.federate("^x$")
                twin.await_claims()
                with its_cable.unplugged():
                    until(lambda: up.consumers(name) == 0)
                    up.fill("k", numbers(20), "x")
                    if ending == "rename after a restart":
                        eq(broker.halt(), [])
                        broker.start()
                    if ending == "policy":
                        twin.api.delete(f"/policies/{twin.vhost}/federate")
                        twin.links(0)
                    else:
                        ctl(broker, "set_cluster_name", "twin")
                until(lambda: has_left() or name not in upstream_queues(up), "the twin's decision", 3 * SLOW)
                eq(up.ch.count(name), 20, ending)
            eq(down.bodies("out", 20), numbers(20))
            for site in twin, down:
                site.api.delete(f"/vhosts/{site.vhost}")
            leaves_nothing(up)
            eq([exchange for exchange in up.names("exchanges") if exchange.startswith("federation")], [])


@check
def and_uses_the_old_one_while_the_upstream_has_no_room():
    up, down, cable = linked()
    limit = f"/vhost-limits/{up.vhost}/max-queues"
    up.api.put(limit, {"value": 1})
    with cable.unplugged():
        up.fill("k", numbers(20), "x")
        ctl(ours, "set_cluster_name", "renamed")
    try:
        down.expect_with_duplicates("out", numbers(20))
        with under_traffic(up, down):
            up.api.delete(limit)
        settles(up, down, "renamed")
    finally:
        ctl(ours, "set_cluster_name", "ours")


@check
def also_if_its_upstream_is_redefined_at_the_same_time():
    up, down, cable = linked()
    with cable.unplugged():
        up.fill("k", numbers(20), "x")
        ctl(ours, "set_cluster_name", "renamed")
        down.set("federation-upstream", "up", uri=up.through_cable, message_ttl=600_000)
    settles(up, down, "renamed", x_message_ttl=600_000)
    down.expect_with_duplicates("out", numbers(20))
    ctl(ours, "set_cluster_name", "ours")
    settles(up, down)


@check
def also_if_its_upstream_gets_a_new_name_at_the_same_time():
    up, down, cable = linked()
    with cable.unplugged():
        up.fill("k", numbers(20), "x")
        ctl(ours, "set_cluster_name", "renamed")
        down.set("federation-upstream", "new", uri=up.through_cable, reconnect_delay=1)
        follows_all = {**FOLLOWS_UP, "definition": {"federation-upstream-set": "all"}}
        down.api.put(f"/policies/{down.vhost}/federate", follows_all)
        down.links(2, "error")
        down.api.delete(f"/parameters/federation-upstream/{down.vhost}/up")
        down.links(1, "error")
    try:
        down.expect_with_duplicates("out", numbers(20))
        settles(up, down, "renamed")
    finally:
        ctl(ours, "set_cluster_name", "ours")


@check
def also_if_it_is_renamed_before_its_link_has_run_since_a_crash():
    (up, down, cable), (half_up, half_down, half_cable) = linked(), halfway()
    down.await_claims()
    half_down.await_claims()
    with cable.unplugged(), half_cable.unplugged():
        up.fill("k", numbers(20), "x")
        ours.kill()
        ours.start()
        ctl(ours, "set_cluster_name", "renamed")
        rival = up.channel()
        rival.consume(name_for(down))
    until(lambda: name_for(down, "renamed") in upstream_queues(up), "the new queue")
    down.links(1)
    eq(up.consumers(name_for(down)), 1)
    up.fill("k", numbers(5, 20), "x")
    eq([rival.delivery().body for _ in range(25)][20:], [body.encode() for body in numbers(5, 20)])
    eq(up.ch.count(name_for(down, "renamed")), 5)
    rival.c.end()
    resume(half_down)
    down.expect_with_duplicates("out", numbers(25))
    half_down.expect_with_duplicates("out", numbers(100))
    settles(up, down, "renamed")
    settles(half_up, half_down, "renamed", x_message_ttl=600_000)
    ctl(ours, "set_cluster_name", "ours")
    settles(up, down)


@check
def also_after_a_name_that_was_too_long():
    up, down, _ = linked()
    ctl(ours, "set_cluster_name", "n" * 250)
    down.links(1, "error")
    up.fill("k", numbers(20), "x")
    ctl(ours, "set_cluster_name", "ours")
    eq(down.bodies("out", 20), numbers(20))


@check
def a_copy_with_the_same_cluster_name_spares_the_queue_of_its_original():
    up, down, original_cable = linked()
    with start_ours() as broker:
        ctl(broker, "set_cluster_name", "ours")
        copy, cable = listen(Site(broker, down.vhost)), Cable(other.port)
        copy.set("federation-upstream", "up", uri=up.uri_at(cable.port))
        copy.federate("^x$")
        copy.api.delete(f"/policies/{copy.vhost}/federate")
        until(lambda: len(cable.sockets) >= 6, "two attempts of the cleanup")
        eq(up.consumers(name_for(down)), 1)
        with original_cable.unplugged():
            with cable.unplugged():
                eq(broker.halt(), [])
                broker.start()
                copy.api.put(f"/policies/{copy.vhost}/federate", FOLLOWS_UP)
                copy.links(1, "error")
                up.fill("k", numbers(20), "x")
                ctl(broker, "set_cluster_name", "copy")
            copy.links(1)
        eq(down.bodies("out", 20), numbers(20))


@check
def an_upstream_with_a_new_name_or_uri_takes_over_the_backlog():
    for name, is_same_uri in ("new", True), ("new", False), ("up", False):
        up, down, _ = linked()
        slow = Cable(other.port)
        slow.latency = 0.05
        stall(down)
        up.fill("k", numbers(100), "x")
        down.set("federation-upstream", name, uri=up.through_cable if is_same_uri else up.uri_at(slow.port))
        down.api.put(f"/policies/{down.vhost}/federate", {**FOLLOWS_UP, "definition": {"federation-upstream": name}})
        until(lambda: [(row["upstream"], row["status"], str(slow.port) not in row["uri"])
                       for row in down.api.get(f"/federation-links/{down.vhost}")] == [(name, "running", is_same_uri)])
        resume(down)
        down.expect_with_duplicates("out", numbers(100))
        settles(up, down)


@check
def a_former_upstream_keeps_no_queue():
    for broker, vhost_is_equal in (other, False), (ours, True):
        up, down, _ = linked()
        new = Site(broker, up.vhost if vhost_is_equal else None)
        down.set("federation-upstream", "up", uri=new.uri)
        leaves_nothing(up)
        settles(new, down)


@check
def nor_does_that_of_a_deleted_vhost_or_of_a_link_that_was_down():
    up, down, _ = linked()
    down.api.delete(f"/vhosts/{down.vhost}")
    leaves_nothing(up)
    up, down, cable = linked()
    with cable.unplugged():
        down.links(1, "error")
        down.api.delete(f"/policies/{down.vhost}/federate")
        down.links(0)
    leaves_nothing(up)


@check
def nor_does_any_broker_that_one_of_several_uris_has_led_to():
    ups, down = [Site(other), Site(other)], listen(Site(ours))
    cables = [Cable(other.port) for _ in ups]
    with cables[1].unplugged():
        down.set("federation-upstream", "up", uri=[up.uri_at(cable.port) for up, cable in zip(ups, cables)])
        down.federate("^x$")
        (link,) = down.await_claims()
    with cables[0].unplugged():
        until(lambda: upstream_queues(ups[1]), "the second queue")
        until(lambda: len(down.claim(link)["places"]) == 2, "both places")
    down.api.delete(f"/policies/{down.vhost}/federate")
    for up in ups:
        leaves_nothing(up)


@check
def nor_does_an_upstream_that_is_away_until_after_a_crash():
    links = (up, down, _), (lost_up, lost_down, _), (back_up, back_down, _) = linked(), linked(), linked()
    claimed = [site.await_claims()[0] for _, site, _ in links]
    with contextlib.ExitStack() as outage:
        for _, site, cable in links:
            outage.enter_context(cable.unplugged())
            site.api.delete(f"/policies/{site.vhost}/federate")
        lost_down.api.delete(f"/parameters/federation-upstream/{lost_down.vhost}/up")
        back_up.fill("k", numbers(20), "x")
        ours.kill()
        ours.start()
        back_down.api.put(f"/policies/{back_down.vhost}/federate", FOLLOWS_UP)
    leaves_nothing(up)
    eq(back_down.bodies("out", 20), numbers(20))
    eq(ours.log().count(f"vhost '{lost_down.vhost}' may have left a queue".encode()), 1)
    until(lambda: [bool(down.claim(link)) for link in claimed] == [False, False, True], "only the last claim")


@check
def the_backlog_of_a_transient_exchange_waits_for_its_application_after_a_restart():
    up, down = Site(other), Site(ours)
    down.ch.bind(down.queue("out"), down.ch.exchange("x", "topic"), "k")
    down.set("federation-upstream", "up", uri=up.uri)
    down.federate("^x$")
    up.await_bindings("x", ["k"])
    (link,) = down.await_claims()
    eq(ours.halt(), [])
    up.fill("k", numbers(20), "x")
    ours.start()
    until(lambda: not down.claim(link), "the end of the claim", 3 * SLOW)
    eq(up.ch.rpc("queue.declare", queue=name_for(down), passive=True).message_count, 20)


@check
def an_upstream_that_keeps_its_queue_keeps_it_from_the_others_too():
    def shared_link():
        up, down, cable = linked()
        down.set("federation-upstream", "keeper", uri=up.uri, resource_cleanup_mode="never")
        down.federate("^x$", links=2)
        down.await_claims(2)
        stall(down)
        up.fill("k", numbers(20), "x")
        return up, down

    (up, down), (orphaned_up, deleted), (later_up, later) = shared_link(), shared_link(), shared_link()
    later.federate("^x$", federation_upstream="up")
    eq(ours.halt(), [])
    ours.start()
    down.links(2)
    later.links(1)
    claimed = deleted.links(2)
    down.api.delete(f"/policies/{down.vhost}/federate")
    later.api.delete(f"/policies/{later.vhost}/federate")
    deleted.api.delete(f"/vhosts/{deleted.vhost}")
    for site, its_down in (up, down), (later_up, later), (orphaned_up, deleted):
        name = name_for(its_down)
        until(lambda: f"'{name}' stays".encode() in ours.log() or not upstream_queues(site), "the cleanup", 3 * SLOW)
        until(lambda: site.ch.rpc("queue.declare", queue=name, passive=True).message_count == 20, "the backlog")
    until(lambda: not any(down.claim(link) for link in claimed), "the end of the deleted vhost's claims")


@only("tokkimq")
def claims_are_hidden_from_listings_exports_events_and_policymakers():
    with Server(plugins="rabbitmq_management,rabbitmq_event_exchange") as server:
        watcher, down = server.amqp(), listen(Site(server.broker))
        down.set("federation-upstream", "up", uri=Site(other).uri)
        watcher.bind(events := watcher.queue("events"), "amq.rabbitmq.event", "parameter.set")
        down.federate("^x$")
        (link,) = down.await_claims()
        down.api.put("/global-parameters/last", {"value": 1})
        watcher.consume(events, no_ack=True)
        eq(watcher.delivery().props["headers"]["name"], "last")
        for path in "/global-parameters", "/definitions":
            assert "claim" not in str(down.api.get(path)), path
        down.api.put("/users/tenant", {"password": "secret", "tags": "policymaker"})
        tenant = down.api.as_user("tenant", "secret")
        tenant.get("/global-parameters/last")
        tenant.get(claim_path(link), status=401)
        tenant.put(claim_path(link), {"value": 1}, status=401)


@check
def a_policy_that_comes_back_in_time_finds_its_backlog():
    up, down, cable = linked()
    with cable.unplugged():
        down.links(1, "error")
        up.fill("k", numbers(20), "x")
        down.api.delete(f"/policies/{down.vhost}/federate")
        down.links(0)
        down.api.put(f"/policies/{down.vhost}/federate", FOLLOWS_UP)
    eq(down.bodies("out", 20), numbers(20))


@check
def a_federated_queue_renames_the_cc_header():
    for near, far in (ours, other), (other, ours):
        up, down = Site(far), Site(near)
        up.fill(up.queue("q"), ["copied"], headers={"CC": ["elsewhere"], "kept": 1})
        down.queue("q")
        down.set("federation-upstream", "up", uri=up.uri)
        down.federate("^q$")
        headers = down.take("q", 1)[0].props["headers"]
        eq((headers.get("CC"), headers["x-original-cc"], headers["kept"]), (None, ["elsewhere"], 1))
        down.api.delete(f"/policies/{down.vhost}/federate")


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
