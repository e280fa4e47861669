# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Each node has queues of a sharded exchange, and consumers on any nodes leave none of them unread.
# The exchange type x-local-random, too, tells the queues of its node from the others.
import json
import os
import tempfile

import amqp10_client
import stomp_client
from broker import free_port
from cluster import Node
from harness import check, eq, main, skip, unique, until
from management import Api

VHOST = "tenant"
LOCAL_URI = f"amqp:///{VHOST}"
LOGIN = {"vhost": VHOST, "user": "tenant", "password": "secret"}


def start(letter, settings="", **options):
    node = Node(letter, starts=False, options=["--shards=2"], **options)
    node.stomp_port = free_port()
    with open(f"{node.directory}/plugins", "w") as file:
        file.write("[rabbitmq_management,rabbitmq_sharding,rabbitmq_stomp,rabbitmq_amqp1_0,")
        file.write("rabbitmq_shovel,rabbitmq_federation].")
    node.wrapper += [f"RABBITMQ_ENABLED_PLUGINS_FILE={node.directory}/plugins"]
    node.configure(f"stomp.listeners.tcp.1 = {node.stomp_port}\n{settings}")
    node.start()
    return node


def add_tenant(node):
    node.ctl("add_vhost", VHOST)
    node.ctl("add_user", "tenant", "secret")
    for user in "tenant", "guest":
        node.ctl("set_permissions", "-p", VHOST, user, ".*", ".*", ".*")


a, b, c = nodes = [start(letter) for letter in "abc"]
b.join(a)
c.join(a)
add_tenant(a)


def channel(node):
    return node.connect(**LOGIN).channel()


def set_policy(node, exchange, count, **more):
    definition = json.dumps({"shards-per-node": count, **more})
    node.ctl("set_policy", "-p", VHOST, "--apply-to", "exchanges", exchange, f"^{exchange}$", definition)


def declare(node, count):
    exchange = unique("images")
    set_policy(node, exchange, count)
    return channel(node).exchange(exchange, "x-modulus-hash", durable=True, auto_delete=False)


def shard_names(exchange, owners, count):
    return sorted(f"sharding: {exchange} - {owner} - {number}" for owner in owners for number in range(count))


def bound(node, exchange):
    rows = Api(node.http_port()).get(f"/exchanges/{VHOST}/{exchange}/bindings/source")
    return sorted(row["destination"] for row in rows)


def consumer_counts(node, exchange):
    ch = channel(node)
    return [ch.rpc("queue.declare", queue=name, passive=True).consumer_count for name in bound(node, exchange)]


def publish(node, exchange, count):
    ch = channel(node)
    ch.rpc("confirm.select")
    for number in range(count):
        ch.publish(exchange, f"key {number}", str(number), {"delivery_mode": 2}, mandatory=True)
    ch.confirms(count)


def exported(exchange, owners, count):
    """Returns the definitions of a sharded exchange, as another broker exports them."""
    names = shard_names(exchange, owners, count)
    about = {"vhost": VHOST, "durable": True, "auto_delete": False, "arguments": {}}
    binding = {**about, "source": exchange, "destination_type": "queue", "routing_key": ""}
    policy = {"vhost": VHOST, "name": exchange, "pattern": f"^{exchange}$", "definition": {"shards-per-node": count}}
    return {
        "policies": [policy],
        "exchanges": [{**about, "name": exchange, "type": "x-modulus-hash", "internal": False}],
        "queues": [{**about, "name": name} for name in names],
        "bindings": [{**binding, "destination": name} for name in names],
    }


def import_shards(owners, count):
    """The imported queues are all placed on node a."""
    exchange = unique("images")
    Api(a.http_port()).call("POST", "/definitions", exported(exchange, owners, count))
    eq(bound(a, exchange), shard_names(exchange, owners, count))
    return exchange


def add_reader(pattern):
    """Returns the login of a new user who may read only what matches."""
    user, api = unique("reader"), Api(a.http_port())
    api.call("PUT", f"/users/{user}", {"password": "secret", "tags": ""})
    api.call("PUT", f"/permissions/{VHOST}/{user}", {"configure": "", "write": "", "read": pattern})
    return {**LOGIN, "user": user}


@check
def each_node_has_its_own_queues_and_they_follow_the_policy():
    exchange, owners = declare(b, 2), [node.name for node in nodes]
    eq(bound(c, exchange), shard_names(exchange, owners, 2))
    for node in nodes:
        for name in shard_names(exchange, [node.name], 2):
            eq(Api(a.http_port()).get(f"/queues/{VHOST}/{name.replace(' ', '%20')}")["node"], node.name)
    for node, count, key in (c, 3, ""), (a, 1, "new"), (b, 2, "new"):
        set_policy(node, exchange, count, **{"routing-key": key})
        eq(bound(node, exchange), shard_names(exchange, owners, count))
    a.ctl("clear_policy", "-p", VHOST, exchange)
    eq(bound(a, exchange), [])


@check
def a_consumer_gets_a_queue_of_its_own_node_first():
    exchange = declare(a, 2)
    consumers = [channel(c), channel(c)]
    for ch in consumers:
        ch.consume(exchange)
    eq(consumer_counts(a, exchange), [0, 0, 0, 0, 1, 1])


@check
def consumers_of_one_node_read_the_queues_of_all():
    exchange = declare(a, 40)  # That is more than one batch of questions.
    ch = channel(b)
    for _ in range(120):
        ch.consume(exchange, no_ack=True)
    eq(consumer_counts(a, exchange), [1] * 120)
    publish(c, exchange, 300)
    eq(sorted(int(message.body) for message in ch.deliveries(300)), list(range(300)))


@check
def consumers_that_start_together_leave_no_queue_unread():
    for places in [a] * 6, [a, b, c] * 2, [b, b, b, b, c, a]:
        for exchange in declare(a, 2), import_shards(["rabbit@x"], 6):
            consumers = [channel(node) for node in places]
            for ch in consumers:
                ch.send("basic.consume", queue=exchange)
            for ch in consumers:
                ch.wait("basic.consume-ok")
            eq(consumer_counts(a, exchange), [1] * 6)


@check
def the_queues_that_a_limit_allows_are_bound():
    room = len(Api(a.http_port()).get(f"/queues/{VHOST}")) + 5
    a.ctl("set_vhost_limits", "-p", VHOST, json.dumps({"max-queues": room}))
    exchange = declare(a, 2)
    a.ctl("clear_vhost_limits", "-p", VHOST)
    eq(len(bound(a, exchange)), 5)
    publish(b, exchange, 20)


@check
def a_local_random_exchange_prefers_the_queues_of_the_publishers_node():
    channels = {node: channel(node) for node in nodes}
    exchange = channels[a].exchange(unique("rpc"), "x-local-random")
    queues = {node: [channels[node].queue(exclusive=True) for _ in range(count)] for node, count in ((a, 40), (b, 2))}

    def counts(node):
        return [channels[node].count(queue) for queue in queues[node]]

    for node, names in queues.items():
        for name in names:
            channels[node].bind(name, exchange, "")
    publish(b, exchange, 200)
    eq((sum(counts(a)), sum(counts(b)), min(counts(b)) > 50), (0, 200, True))
    publish(c, exchange, 100)
    eq(sum(counts(a) + counts(b)), 300)


@check
def a_local_random_exchange_avoids_the_queues_of_a_stopped_node():
    ch = channel(b)
    exchange = ch.exchange(unique("rpc"), "x-local-random")
    queues = [channel(node).queue(unique("rpc"), exclusive=False, durable=True) for node in (a, c)]
    for name in queues:
        ch.bind(name, exchange, "")
    eq(c.halt(), [])
    try:
        until(lambda: b.nodes() == ("abc", "ab"), "the loss of c")
        publish(b, exchange, 50)
        eq(ch.count(queues[0]), 50)
    finally:
        c.start()


@check
def imported_queues_are_shared_out_among_the_consumers_of_all_nodes():
    exchange = import_shards(["rabbit@x", "rabbit@y", "rabbit@z"], 2)
    consumers = [channel(node) for node in (b, c, a, c, b, a)]
    for ch in consumers:
        ch.consume(exchange)
    eq(consumer_counts(b, exchange), [1] * 6)


@check
def stomp_and_amqp_1_0_are_spread_too():
    exchange = import_shards(["rabbit@x"], 4)
    stomp = stomp_client.Client(stomp_client.dial(b.stomp_port))
    stomp.login(host=VHOST, login="tenant", passcode="secret")
    session = amqp10_client.session_at(c, hostname=f"vhost:{VHOST}")
    for number in range(2):
        stomp.subscribe(f"/amq/queue/{exchange}", id=str(number))
        session.receiver(f"/amq/queue/{exchange}", 1)
    eq(consumer_counts(a, exchange), [1] * 4)


@check
def the_name_is_declared_on_a_node_that_has_none_of_its_queues():
    exchange = import_shards(["rabbit@x"], 1)
    publish(a, exchange, 3)
    for passive in True, False:
        eq(channel(b).rpc("queue.declare", queue=exchange, durable=True, passive=passive).message_count, 3)
    stomp = stomp_client.Client(stomp_client.dial(b.stomp_port))
    stomp.login(host=VHOST, login="tenant", passcode="secret")
    stomp.subscribe(f"/queue/{exchange}")
    session = amqp10_client.session_at(c, hostname=f"vhost:{VHOST}")
    session.receiver(f"/queue/{exchange}", 1)
    eq(consumer_counts(a, exchange), [2])


@check
def a_shovel_and_a_federated_queue_read_by_the_name():
    exchange, ch = import_shards(["rabbit@x"], 2), channel(b)
    user, target = add_reader("^sharding: ")["user"], ch.queue(unique("target"), exclusive=False, durable=True)
    uri = f"amqp://{user}:secret@/{VHOST}"
    links = {
        "shovel": {"src-uri": uri, "src-queue": exchange, "dest-uri": f"amqp:///{VHOST}", "dest-queue": target},
        "federation-upstream": {"uri": uri, "queue": exchange},
    }
    ch.consume(target, no_ack=True)
    for kind, definition in links.items():
        a.ctl("set_parameter", "-p", VHOST, kind, "link", json.dumps(definition))
    a.ctl("set_policy", "-p", VHOST, target, f"^{target}$", '{"federation-upstream": "link"}')
    until(lambda: consumer_counts(a, exchange) == [1, 1], "both links")
    publish(c, exchange, 20)
    eq(sorted(int(message.body) for message in ch.deliveries(20)), list(range(20)))
    a.ctl("set_permissions", "-p", VHOST, user, "", "", f"^{exchange}$")
    until(lambda: consumer_counts(a, exchange) == [0, 0], "the end of the links' rights")
    for kind in links:
        a.ctl("clear_parameter", "-p", VHOST, kind, "link")


def set_link(kind, name, definition):
    Api(a.http_port()).call("PUT", f"/parameters/{kind}/{VHOST}/{name}", {"value": definition})


def shovel(source, target):
    return {"src-uri": LOCAL_URI, "src-queue": source, "dest-uri": LOCAL_URI, "dest-queue": target}


@check
def links_follow_a_later_policy_and_still_empty_the_queue_with_the_name():
    ch, api = channel(b), Api(a.http_port())
    exchange, target = (ch.queue(unique(name), exclusive=False, durable=True) for name in ("images", "target"))
    ch.consume(target, no_ack=True)
    set_link("shovel", "early", shovel(exchange, target))
    set_link("federation-upstream", "early", {"uri": LOCAL_URI, "queue": exchange})
    a.ctl("set_policy", "-p", VHOST, target, f"^{target}$", '{"federation-upstream": "early"}')
    until(lambda: ch.rpc("queue.declare", queue=exchange, passive=True).consumer_count == 2, "both links")
    api.call("POST", "/definitions", exported(exchange, ["rabbit@x"], 2))
    publish(c, exchange, 20)
    eq(sorted(int(message.body) for message in ch.deliveries(20)), list(range(20)))
    a.ctl("clear_parameter", "-p", VHOST, "federation-upstream", "early")
    a.ctl("clear_parameter", "-p", VHOST, "shovel", "early")
    until(lambda: consumer_counts(a, exchange) == [0, 0], "the end of both links")
    ch.publish("", exchange, "left behind")
    set_link("shovel", "late", shovel(exchange, target))
    eq(ch.delivery().body, b"left behind")
    a.ctl("clear_parameter", "-p", VHOST, "shovel", "late")


@check
def a_shovel_refuses_to_take_one_queues_length_for_that_of_all():
    exchange, target, api = declare(a, 1), unique("target"), Api(a.http_port())
    publish(a, exchange, 20)
    set_link("shovel", "once", {**shovel(exchange, target), "src-delete-after": "queue-length"})
    until(lambda: any("each of its queues" in row.get("reason", "") for row in api.get("/shovels")), "the error")
    eq(sum(map(channel(a).count, bound(a, exchange))), 20)
    a.ctl("clear_parameter", "-p", VHOST, "shovel", "once")


def crowd(subscribe, kind="classic"):
    """Returns an exchange and its two queues. `subscribe` is called while only the first one exists."""
    exchange = unique("images")
    for count in 1, 2:
        definitions = exported(exchange, ["rabbit@x"], count)
        for queue in definitions["queues"]:
            queue["arguments"] = {"x-queue-type": kind}
        Api(a.http_port()).call("POST", "/definitions", definitions)
        if count == 1:
            subscribe(exchange)
    return exchange, *bound(a, exchange)


@check
def a_consumer_that_moves_keeps_its_deliveries_and_its_prefetch():
    for node, kind in (a, "classic"), (b, "quorum"):
        ch, other = channel(node), channel(c)
        ch.rpc("basic.qos", prefetch_count=1)
        exchange, first, second = crowd(lambda name: ch.consume(name, "moves"), kind)
        other.publish("", first, "held")
        held = ch.delivery()
        other.consume(first)
        for body in "12":
            other.publish("", second, body)
        until(lambda: consumer_counts(a, exchange) == [1, 0], "the consumer's leaving")
        ch.quiet(second)
        ch.ack(held.delivery_tag)
        message = ch.delivery()
        eq((message.body, message.consumer_tag, ch.count(second)), (b"1", "moves", 1))
        ch.close()
        until(lambda: other.count(second) == 2, "the requeue")
        eq(consumer_counts(a, exchange), [1, 0])
        other.quiet(first)


@check
def a_consumer_is_cancelled_or_goes_back_between_two_queues():
    ch, other, held = channel(b), channel(c), {}
    ch.rpc("basic.qos", prefetch_count=1)
    exchange, first, second = crowd(lambda name: [ch.consume(name, tag) for tag in ("ends", "returns")])
    for _ in range(2):
        other.publish("", first, "held")
        message = ch.delivery()
        held[message.consumer_tag] = message.delivery_tag
    other.consume(first)
    other.publish("", second, "unread")
    until(lambda: consumer_counts(a, exchange) == [1, 0], "the leaving of both")
    ch.rpc("basic.cancel", consumer_tag="ends")
    other.consume(second)
    ch.ack(held["returns"])
    until(lambda: consumer_counts(a, exchange) == [2, 1], "the return")


@check
def only_a_consumer_that_may_read_the_queue_moves():
    narrow, receivers = b.connect(**add_reader(" - 0$")).channel(), []

    def subscribe(name):
        for _ in range(8):
            narrow.consume(name)
        receivers.append(amqp10_client.session_at(b, hostname=f"vhost:{VHOST}").receiver(f"/amq/queue/{name}", 1))

    exchange, _, second = crowd(subscribe)
    ch = channel(a)
    for body in "12":
        ch.publish("", second, body)
    receivers[0].get()
    eq((consumer_counts(a, exchange), ch.count(second)), ([8, 1], 1))


@check
def the_backlog_of_surplus_queues_is_read():
    exchange = declare(a, 2)
    publish(a, exchange, 60)
    set_policy(a, exchange, 1)
    stomp = stomp_client.Client(stomp_client.dial(b.stomp_port))
    stomp.login(host=VHOST, login="tenant", passcode="secret")
    for number in range(3):
        stomp.subscribe(f"/amq/queue/{exchange}", id=str(number))
    eq(sorted(map(int, stomp.bodies(60))), list(range(60)))
    publish(a, exchange, 60)
    eq(sorted(map(int, stomp.bodies(60))), list(range(60)))


@check
def a_node_that_was_down_gets_its_queues_at_its_start():
    eq(c.halt(), [])
    exchange = declare(a, 2)
    eq(bound(a, exchange), shard_names(exchange, [a.name, b.name], 2))
    publish(b, exchange, 20)
    c.start()
    eq(bound(c, exchange), shard_names(exchange, [node.name for node in nodes], 2))


@check
def the_queues_of_a_dead_node_get_no_consumers_until_it_returns():
    exchange = declare(a, 1)
    c.power_off()
    until(lambda: a.nodes() == ("abc", "ab"), "the loss of c")
    ch = channel(a)
    for _ in range(4):
        ch.consume(exchange)
    c.start()
    eq(consumer_counts(a, exchange), [2, 2, 0])
    publish(b, exchange, 30)
    eq(sorted(int(message.body) for message in ch.deliveries(30)), list(range(30)))
    eq(sorted(consumer_counts(a, exchange)), [1, 1, 2])


@check
def a_node_that_joins_gets_queues_and_one_that_is_forgotten_leaves_some():
    grows = import_shards([a.name], 2)
    d = start("d")
    d.join(a)
    eq(bound(d, grows), shard_names(grows, [node.name for node in (a, b, c, d)], 2))
    only_there = declare(d, 1)
    for name in shard_names(only_there, [node.name for node in nodes], 1):
        channel(a).rpc("queue.delete", queue=name)
    d.power_off()
    until(lambda: a.tool("forget_cluster_node", d.name)[0] == 0, "the removal", 60)
    for exchange, count in (grows, 2), (only_there, 1):
        eq(bound(a, exchange), shard_names(exchange, [node.name for node in nodes], count))
        publish(a, exchange, 20)


@check
def all_stop_cleanly():
    eq([node.stop() for node in nodes], [[], [], []])


@check
def definitions_that_wait_for_the_cluster_get_no_queues_beside_their_own():
    owners = "rabbit@x", "rabbit@y"
    with_queues, without = exported("old", owners, 2), exported("new", [], 1)
    everything = {"configure": ".*", "write": ".*", "read": ".*"}
    definitions = {
        **{kind: with_queues[kind] + without[kind] for kind in with_queues},
        "vhosts": [{"name": VHOST}],
        "users": [{"name": "guest", "password": "guest", "tags": "administrator"}],
        "permissions": [{"user": "guest", "vhost": VHOST, **everything}],
    }
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump(definitions, file)
        file.flush()
        settings = f"load_definitions = {file.name}\ncluster_formation.target_cluster_size_hint = 2"
        first, second = pair = [start(letter, settings) for letter in "hi"]
        second.join(first)
    wanted = shard_names("new", [node.name for node in pair], 1)
    until(lambda: bound(first, "new") == wanted, "a queue on each node")
    until(lambda: set(bound(first, "old")) >= set(shard_names("old", owners, 2)), "the imported queues")
    eq(bound(first, "old"), shard_names("old", owners, 2))
    eq([node.stop() for node in pair], [[], []])


@check
def an_upgrade_adds_no_queues_that_the_consumers_would_miss():
    old = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
    first, *others = cluster = [start(letter, binary=old) for letter in "efg"]
    for node in others:
        node.join(first)
    add_tenant(first)
    exchange = declare(first, 2)
    for node in cluster:
        eq(node.halt(), [])
        node.binary = os.environ["TOKKI_BIN"]
        node.start()
    set_policy(others[0], exchange, 2)
    eq(bound(first, exchange), shard_names(exchange, [first.name], 2))
    first.ctl("clear_policy", "-p", VHOST, exchange)
    set_policy(others[0], exchange, 2)
    eq(bound(first, exchange), shard_names(exchange, [node.name for node in cluster], 2))
    eq([node.stop() for node in cluster], [[], [], []])


main()
