# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# What --follow does about queues that expire, policies that change later, and BCC.
from forwarding import FORWARDING, TAP, await_binding, forward, subscribe
from harness import check, eq, main, until
from links import Cable, Site, numbers
from moving import Move, mqtt, start_remote, start_with_plugins

ours, remote = start_with_plugins(), start_remote()


def sites():
    there = Site(remote)
    return Site(ours, there.vhost), there


def start(here, there, **options):
    forward(here, there, **options)
    here.status(FORWARDING, ready=True)


def finish(here, there):
    forward(here, there, "forwarding-end")
    until(lambda: FORWARDING not in here.names("parameters/shovel"), "the end of the forwarding")


def follow(here, queue, uri):
    ends = {"src_uri": uri, "dest_uri": here.local, "dest_protocol": "local", "src_queue": queue, "dest_queue": queue}
    here.set("shovel", f"import-from {queue}", migration="followed-queue", **ends)


def set_expiry(site, pattern, ms):
    site.api.put(f"/policies/{site.vhost}/{pattern}", {"pattern": pattern, "definition": {"expires": ms}})


@check
def queues_and_sessions_expire_here_only_when_they_are_no_longer_followed():
    here, there = sites()
    device, watcher = mqtt(here, "device", session_expiry=1), mqtt(here, "other", session_expiry=2)
    device.subscribe("news"), watcher.subscribe("news")
    queues = [here.queue("kept"), here.queue("kept-quorum", x_queue_type="quorum"), "mqtt-subscription-deviceqos1"]
    start(here, there)
    dead = Cable(remote.port)
    dead.flows.clear()
    for queue in queues:
        follow(here, queue, there.uri_at(dead.port))
    here.queue("not-kept")
    set_expiry(here, "kept", 50)
    device.disconnect(), watcher.disconnect()
    until(lambda: not {"not-kept", "mqtt-subscription-otherqos1"} & set(here.names("queues")))
    eq([name for name in here.names("queues") if name in queues], queues)
    dead.cut()
    for queue in queues:
        here.api.delete(f"/parameters/shovel/{here.vhost}/import-from%20{queue}")
    until(lambda: not set(queues) & set(here.names("queues")))
    finish(here, there)


@check
def a_queue_that_expires_there_during_an_outage_misses_nothing_of_its_bindings():
    move = Move("import-from", ours, remote)
    here, there = move.new, move.old
    for queue in "expires", "survives", "unmoved":
        there.ch.bind(there.queue(queue, x_expires=10**8), "amq.direct", queue)
    there.ch.consume("unmoved")
    move.run("--follow")
    consumer = here.channel()
    for queue in "unmoved", "expires", "survives":
        consumer.consume(queue, no_ack=True)
    await_binding(there, TAP, "expires"), await_binding(there, TAP, "survives")
    assert "unmoved" not in str(there.api.get(f"/queues/{there.vhost}/{TAP}/bindings"))
    there.fill("expires", ["before"], "amq.direct")
    eq(consumer.delivery().body, b"before")
    here.status(FORWARDING + ".in", forwarded=1, pending=0)
    forward(here, there, login="guest:wrong")
    here.status(FORWARDING, reason="401")
    here.api.delete(f"/parameters/shovel/{here.vhost}/import-from%20expires")
    until(lambda: not {"import-from expires", FORWARDING + ".in"} & set(here.names("shovels")))
    for queue in "expires", "survives":
        there.fill(queue, [queue], "amq.direct")
    set_expiry(there, "expires", 1)
    until(lambda: "expires" not in there.names("queues"))
    there.fill("expires", ["gone"], "amq.direct")
    start(here, there)
    eq(sorted(message.body for message in consumer.deliveries(3)), [b"expires", b"gone", b"survives"])
    move.run("--stop")
    consumer.quiet()


@check
def a_policy_that_no_snapshot_has_shown_drops_nothing():
    here, there = sites()
    here.ch.bind(here.queue("subscriber"), "amq.direct", "k")
    start(here, there)
    forward(here, there, login="guest:wrong")
    here.status(FORWARDING, reason="401")
    until(lambda: there.consumers(TAP) == 0)
    for kind in "policies", "operator-policies":
        there.api.put(f"/{kind}/{there.vhost}/all", {"pattern": ".*", "priority": 99, "definition": {"max-length": 1}})
    there.fill("k", numbers(5), "amq.direct")
    finish(here, there)
    eq((here.ch.drain("subscriber"), there.names("policies")), (numbers(5), ["all"]))


@check
def a_limit_that_changes_only_at_the_other_broker_drops_nothing():
    move = Move("import-from", ours, remote)
    old, new = move.old, move.new
    changes = {
        "lifted": ("policies", "max-length", "classic"),
        "lifted-ttl": ("policies", "message-ttl", "quorum"),
        "lifted-cap": ("operator-policies", "max-length-bytes", "classic"),
        "added": ("policies", "max-length", "classic"),
    }

    def limit(site, name):
        kind, key, _ = changes[name]
        policy = {"pattern": f"^{name}$", "apply-to": "queues", "definition": {key: 3}}
        site.api.put(f"/{kind}/{site.vhost}/{name}", policy)

    def lift(site, name):
        site.api.delete(f"/{changes[name][0]}/{site.vhost}/{name}")

    def await_refusals():
        for name, (_, key, _) in changes.items():
            new.status(f"import-from {name}", reason=f"stricter {key}", src_messages=20, forwarded=0)

    lifted = [name for name in changes if name != "added"]
    for name, (_, _, queue_type) in changes.items():
        old.queue(name, x_queue_type=queue_type)
    for name in lifted:
        limit(old, name), limit(new, name)
    # A classic queue ignores this policy, so it must not hold up the way back.
    ignored = {"pattern": "^added$", "priority": -1, "definition": {"max-length": 1, "delivery-limit": 5}}
    old.api.put(f"/policies/{old.vhost}/ignored", ignored)
    consumer = old.channel()
    consumer.rpc("basic.qos", prefetch_count=1)
    consumer.consume("added")
    move.run("--follow")
    limit(old, "added")
    for name in lifted:
        lift(old, name)
    for name, (_, key, _) in changes.items():
        new.status(f"import-from {name}", reason=f"stricter {key}")
        (new if name == "added" else old).fill(name, numbers(20))
    await_refusals()
    # A new forwarding has no snapshot, and the limits that the command has noted are outdated.
    forward(new, old, login="guest:wrong")
    for name in changes:
        new.status(f"import-from {name}", reason="management API", src_messages=20, forwarded=0)
    forward(new, old)
    await_refusals()
    finish(new, old)
    for name in changes:
        new.status(f"import-from {name}", reason="management API", src_messages=20, forwarded=0)
    start(new, old)
    lift(old, "added")
    for name in lifted:
        lift(new, name)
        eq(new.bodies(name, 20), numbers(20))
    until(lambda: old.ch.count("added") == 19)
    move.run("--stop")


@check
def bcc_reaches_each_queue_of_both_brokers_once():
    here, there = sites()
    for site, name in (here, "near"), (there, "far"):
        for key in "open", "blind", "neither":
            site.ch.bind(site.queue(f"{name}-{key}"), "amq.direct", key)
        site.ch.bind(site.queue("common"), "amq.direct", "blind")
        site.queue("bound-there")
    there.ch.bind("bound-there", "amq.direct", "blind")
    start(here, there)
    here.fill("open", numbers(3), "amq.direct", headers={"BCC": ["blind"]})
    finish(here, there)
    eq([here.ch.count(q) for q in ("near-open", "near-blind", "near-neither", "common")], [3, 3, 0, 3])
    eq([there.ch.count(q) for q in ("far-open", "bound-there", "far-neither", "common")], [3, 3, 0, 0])
    got = [(m.routing_key, m.body.decode(), m.props.get("headers") or {}) for m in there.take("far-blind", 3)]
    eq(got, [("open", body, {}) for body in numbers(3)])


@check
def the_old_bcc_of_a_shovelled_message_does_not_count():
    here, there = sites()
    here.fill(here.queue("source"), ["moved"], headers={"BCC": ["blind"]})
    subscribers = [subscribe(site, "amq.direct", "k") for site in (here, there)]
    there.ch.bind(there.queue("blind"), "amq.direct", "blind")
    start(here, there)
    address = {"dest_exchange": "amq.direct", "dest_exchange_key": "k"}
    here.shovel(src_uri=here.local, src_queue="source", dest_uri=here.local, **address)
    eq([subscriber.delivery().body for subscriber in subscribers], [b"moved"] * 2)
    finish(here, there)
    eq(there.ch.count("blind"), 0)


@check
def a_message_that_only_bcc_has_led_to_the_tap_is_logged():
    here, there = sites()
    for queue in "blind", "leaves":
        here.ch.bind(here.queue(queue), "amq.direct", queue)
    start(here, there)
    holder = there.channel()
    holder.consume(TAP, arguments={"x-priority": 1})
    there.fill("leaves", ["not owed"], "amq.direct")
    there.fill("open", ["dropped"], "amq.direct", headers={"BCC": ["blind"]})
    holder.deliveries(2)
    here.ch.rpc("queue.delete", queue="leaves")
    holder.c.end()
    until(lambda: b"routing_key='open'" in ours.log())
    finish(here, there)
    eq((ours.log().count(b"removed its BCC header"), here.ch.count("blind")), (1, 0))


@check
def the_shovel_of_a_queue_that_was_deleted_here_removes_its_exchange():
    def own_exchanges():
        return [name for name in there.names("exchanges") if name.startswith(FORWARDING)]

    for command in "export-to", "import-from":
        move = Move(command, ours, remote)
        here, there = (move.old, move.new) if command == "export-to" else (move.new, move.old)
        move.old.queue("q")
        move.run("--follow")
        there.ch.consume("q")
        until(lambda: own_exchanges() and here.consumers("q") == 1)
        here.ch.rpc("queue.delete", queue="q")
        here.status(f"{command} q", reason="NOT_FOUND")
        move.run("--stop")
        eq(own_exchanges(), [])


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
