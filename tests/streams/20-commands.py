# SPDX-License-Identifier: Apache-2.0
# The stream protocol: handshake, streams, super streams and permissions, with RabbitMQ's codes.
from harness import *
from stream_client import *


@check
def handshake():
    c = server.client()
    eq((c.server["product"], c.tune), ("RabbitMQ", (1048576, 60)))
    assert "PLAIN" in c.mechanisms
    eq(c.advertised, {"advertised_host": "127.0.0.1", "advertised_port": str(server.port)})
    got = c.ask("command_versions", [])
    versions = got.list(lambda: got.number("HHH"))
    assert {(KEYS["publish"], 1, 2), (KEYS["stats"], 1, 1), (KEYS["create_super_stream"], 1, 1)} <= set(versions)
    c.ask("close", pack("H", OK), "bye")
    c.closed()


@check
def refused_logins():
    server.raw().greet().authenticate(password="wrong", code=BAD_LOGIN).closed()
    server.raw().greet().authenticate(mechanism="MAGIC", code=UNKNOWN_MECHANISM).closed()
    server.client(vhost="missing", code=BAD_VHOST).closed()


@check
def a_second_login_keeps_user_and_mechanism():
    c = server.client().authenticate()
    c.create()
    c.authenticate(server.user(), code=21)
    server.client().authenticate(mechanism="AMQPLAIN", code=20)


@check
def heartbeats():
    c = server.client(heartbeat=1)
    c.wait("heartbeat")
    c.closed()


@check
def unknown_command():
    c = server.client()
    c.send(99, pack("I", 1))
    eq(c.closed(UNKNOWN_FRAME), "unknown frame")


@check
def create_and_delete():
    c = server.client()
    options = {"max_age": "1D", "max_length_bytes": 10**6, "stream_max_segment_size_bytes": 10**5}
    stream = c.create(**options, unknown="ignored")
    arguments = {"x-queue-type": "stream", **{"x-" + key.replace("_", "-"): value for key, value in options.items()}}
    eq(server.api().get(f"/queues/%2F/{stream}")["arguments"], arguments)
    c.create(stream, STREAM_EXISTS, **options)
    c.create(stream, PRECONDITION, max_age="2D")
    eq(c.metadata(stream), (OK, ("127.0.0.1", server.port), []))
    c.ask("delete", stream)
    c.ask("delete", stream, code=NO_STREAM)
    eq(c.metadata(stream), (NO_STREAM, None, []))


@check
def wrong_declarations():
    c = server.client()
    for name in "", "amq.stream":
        c.create(name, PRECONDITION)
    for option in {"initial_cluster_size": 0}, {"queue_leader_locator": "x"}, {"stream_filter_size_bytes": 256}:
        c.create(code=PRECONDITION, **option)
    if TOKKI:  # RabbitMQ drops the connection
        c.create(code=PRECONDITION, max_age="soon")


@check
def a_classic_queue_is_no_stream():
    c, ch = server.client(), server.amqp()
    queue = ch.queue(unique(), durable=True, exclusive=False)
    c.create(queue, PRECONDITION)
    c.declare(queue, code=NO_STREAM)
    c.subscribe(queue, code=NO_STREAM)
    c.stats(queue, NO_STREAM)
    c.ask("delete", queue, code=NO_STREAM)
    ch.rpc("queue.declare", queue=queue, passive=True)


@check
def a_taken_publisher_id_is_named_before_a_missing_stream():
    c = server.client()
    c.declare(c.create())
    c.ask("declare_publisher", pack("B", 0), "", unique(), code=PRECONDITION)


@check
def deletion_ends_publishers_and_consumers():
    c, publisher, consumer = server.client(), server.client(), server.client()
    stream = c.declare(publisher.declare(c.create()))
    consumer.subscribe(stream)
    c.ask("delete", stream)
    for each in c, publisher, consumer:
        each.lost(stream)
    c.create(stream)
    publisher.send_entries([entry(b"late")], first_id=7)
    eq(publisher.errors(), [(7, NO_PUBLISHER)])
    consumer.unsubscribe(code=NO_SUBSCRIPTION)
    consumer.quiet(stream)


@check
def deletion_is_told_to_those_who_track_offsets():
    c, asking, storing = server.client(), server.client(), server.client()
    asking.stored(stream := c.create(), "reader")
    storing.store(stream, "reader", 1)
    storing.metadata(stream)
    c.ask("delete", stream)
    for each in asking, storing:
        each.lost(stream)
        each.quiet(c.create())


@check
def super_streams():
    c = server.client()
    name = c.create_super_stream("zam", max_age="1h")
    eq(c.partitions(name), [f"{name}-{key}" for key in "zam"])
    eq((c.partitions(name, "a"), c.partitions(name, "other")), ([f"{name}-a"], []))
    eq(server.api().get(f"/exchanges/%2F/{name}")["arguments"], {"x-super-stream": True})
    local = c.create_super_stream("a", queue_leader_locator="client-local")
    for one, locator in (name, "balanced"), (local, "client-local"):
        eq(server.api().get(f"/queues/%2F/{one}-a")["arguments"]["x-queue-leader-locator"], locator)
    c.create_super_stream("b", name, STREAM_EXISTS)
    c.ask("delete_super_stream", name)
    c.ask("delete_super_stream", name, code=NO_STREAM)
    eq((c.partitions(name, code=NO_STREAM), c.partitions(name, "a", NO_STREAM)), ([], []))
    eq(c.metadata(f"{name}-a")[0], NO_STREAM)


@check
def a_refused_super_stream_leaves_nothing():
    c, name = server.client(), unique()
    c.create(f"{name}-b")
    c.create_super_stream("ab", name, STREAM_EXISTS)
    c.create_super_stream("aa", name, PRECONDITION)
    c.ask("create_super_stream", name, ["one"], ["two", "keys"], {}, code=PRECONDITION)
    c.create_super_stream("a", name, by_target(INTERNAL, PRECONDITION), queue_leader_locator="x")
    c.partitions(name, code=NO_STREAM)
    eq((c.metadata(f"{name}-a")[0], c.metadata(f"{name}-b")[0]), (NO_STREAM, OK))


@check
def permissions():
    owner = server.client()
    stream, several = owner.create(), owner.create_super_stream("a")
    reader, writer = server.client(server.user(read=".*")), server.client(server.user(write=".*"))
    for c in reader, writer:
        c.create(code=REFUSED)
        c.create_super_stream("a", code=REFUSED)
        c.ask("delete", stream, code=REFUSED)
        c.ask("delete_super_stream", several, code=REFUSED)
        eq(len(c.partitions(several)), 1)
    nobody = server.client(server.user())
    nobody.store(stream, "forbidden", 1)
    nobody.partitions(several, code=by_target(OK, REFUSED))
    reader.declare(stream, code=REFUSED)
    reader.subscribe(stream)
    reader.store(stream, "name", 1)
    until(lambda: reader.stored(stream, "name") == 1)
    eq(reader.stored(stream, "forbidden"), None)
    writer.declare(stream)
    writer.subscribe(stream, code=REFUSED)
    writer.stats(stream, REFUSED)
    writer.store(stream, "name", 2)
    writer.sequence(stream, "name", REFUSED)
    writer.publish([b"behind the offset"])
    eq(reader.stored(stream, "name"), 1)


with Server() as server:
    main()
