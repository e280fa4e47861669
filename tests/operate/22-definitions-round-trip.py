# SPDX-License-Identifier: Apache-2.0
# For any state that clients can make, the export imports into a fresh broker, which exports the same again.
# timeout: 240
#
# TOKKI_SEED is the first seed and TOKKI_ROUNDS their number. With --target rabbitmq4 and TOKKI_BIN, each export must
# also import into RabbitMQ, with all its queues, exchanges and bindings.
import json
import os
import random
import struct
from urllib.parse import quote

from codec import FIXED, Tagged
from configured import Configured
from harness import TARGET, TOKKI, check, connect, eq, main, skip
from management import Api

if TARGET == "rabbitmq3" or "TOKKI_BIN" not in os.environ:
    skip("needs TOKKI_BIN, and a RabbitMQ 4 if any")

FIRST_SEED = int(os.environ.get("TOKKI_SEED", "1"))
ROUNDS = int(os.environ.get("TOKKI_ROUNDS", "3"))
TEXTS = ["", "a", "a.b", "#", "가게", "a b/c%", 'q"\\', "a\0b", "\x7f\u2028", "undefined", "é" * 120, "🐇"]
REALS = [0.0, -0.0, 1.0, 0.1, 0.1 + 0.2, 1e22, 5e-324, 1.7976931348623157e308]
QUEUE_ARGUMENTS = {
    "x-message-ttl": [0, Tagged("b", 5), Tagged("l", 2**32 - 1)],
    "x-max-length": [Tagged("s", 0), Tagged("i", 2**31)],
    "x-max-priority": [Tagged("B", 5)],
    "x-overflow": ["drop-head", "reject-publish"],
    "x-dead-letter-exchange": ["", "a\0b"],
    "x-single-active-consumer": [True, False],
    "x-queue-type": ["classic", "quorum", "stream"],
}


def any_value(dice, depth=0):
    tag = dice.choice("tbBsuIilTfdDSxV" + ("FA" if depth < 3 else ""))
    if tag in "FA":
        return any_table(dice, depth + 1) if tag == "F" else [any_value(dice, depth + 1) for _ in range(2)]
    if tag in "Sx":
        return Tagged(tag, dice.choice([dice.choice(TEXTS).encode(), dice.randbytes(5)]))
    if tag in "tdDV":
        decimal = dice.choice([0, 2, 255]), dice.randrange(2**31)
        return Tagged(tag, {"t": dice.random() < 0.5, "d": dice.choice(REALS), "D": decimal, "V": None}[tag])
    if tag == "f":
        return Tagged(tag, dice.choice([0.1, -3.4e38, 1e-45]))
    size = struct.calcsize(FIXED[tag])
    raw = dice.choice([dice.randbytes(size), b"\xff" * size, (1).to_bytes(size, "big")])
    return Tagged(tag, struct.unpack(FIXED[tag], raw)[0])


def any_table(dice, depth=0):
    """A name is there twice when the table has it as text and as bytes."""
    names = ["a", b"a", "b", "", "가게", b"\xff", b"\xfe" * 200, "x-expires\0"]
    return {dice.choice(names): any_value(dice, depth) for _ in range(dice.randrange(4))}


def attempt(ch, method, **fields):
    """Returns the answer, or None when the broker refuses."""
    ch.send(method, **fields)
    answer = ch.wait(method + "-ok", "channel.close")
    if answer.name != "channel.close":
        return answer
    ch.send("channel.close-ok")
    ch.open()
    return None


def declare_things(dice, ch):
    exchanges, queues = ["amq.topic", "amq.headers"], []
    for number in range(30):
        name = f"{number}{dice.choice(TEXTS)}"
        flags = {"durable": dice.random() < 0.7, "auto_delete": dice.random() < 0.2}
        if number % 3 == 0:
            kind = dice.choice(["direct", "fanout", "topic", "headers"])
            flags["internal"] = dice.random() < 0.2
            if attempt(ch, "exchange.declare", exchange=name, type=kind, arguments=any_table(dice), **flags):
                exchanges.append(name)
            continue
        known = {key: dice.choice(values) for key, values in QUEUE_ARGUMENTS.items() if dice.random() < 0.2}
        name, flags["exclusive"] = name if dice.random() < 0.8 else "", dice.random() < 0.2
        answer = attempt(ch, "queue.declare", queue=name, arguments=known | any_table(dice), **flags)
        queues += [answer.queue] if answer else []
    deepest = None
    for _ in range(63):
        deepest = [deepest]
    ch.bind(ch.queue("deep", exclusive=False, durable=True), "amq.headers", deepest=deepest, long="x" * 100000)
    for _ in range(40):
        source, key = dice.choice(exchanges), dice.choice(TEXTS)
        method, ends = dice.choice(
            [
                ("queue.bind", {"exchange": source, "queue": dice.choice(queues)}),
                ("exchange.bind", {"source": source, "destination": dice.choice(exchanges)}),
            ]
        )
        # The last three differ in AMQP, and not in JSON.
        twins = [{"n": Tagged("b", 1), "m": 2}, {"n": Tagged("l", 1), "m": 2}, {"m": 2, "n": Tagged("T", 1)}]
        for arguments in [any_table(dice), *(twins if dice.random() < 0.2 else [])]:
            attempt(ch, method, routing_key=key, arguments=arguments, **ends)


def make_state(dice, broker, vhost):
    """Returns the connection that owns the exclusive queues."""
    api, where = Api(broker.http_port()), quote(vhost, safe="")
    api.put(f"/vhosts/{where}", {"description": "가게", "tags": "a,b"})
    api.put(f"/users/{where}", {"password": "secret", "tags": dice.choice(["", "monitoring,x"])})
    for user in "guest", where:
        api.put(f"/permissions/{where}/{user}", {"configure": ".*", "write": ".*", "read": ".*"})
    api.put(f"/policies/{where}/p", {"pattern": "^1", "definition": {"max-length": 7}, "priority": dice.randrange(9)})
    connection = connect(port=broker.port, vhost=vhost)
    declare_things(dice, connection.channel())
    api.put(f"/vhosts/{where}", {"default_queue_type": dice.choice(["classic", "quorum"])})
    api.put(f"/vhost-limits/{where}/max-queues", {"value": 1000})
    return connection


def assert_same(got, wanted):
    for key in wanted:
        if isinstance(wanted[key], list):
            for left, right in zip(got[key], wanted[key]):
                eq(json.dumps(left, sort_keys=True), json.dumps(right, sort_keys=True), key)
        eq(got[key], wanted[key], key)


def import_into_rabbitmq(text, vhosts):
    api = Api()
    eq(api.send("POST", "/definitions", text, {"Content-Type": "application/json"})[::2], (204, b""))
    exported = json.loads(text)
    for vhost in vhosts:
        where = quote(vhost, safe="")
        for kind in "queues", "exchanges":
            there = {row["name"] for row in api.get(f"/{kind}/{where}?columns=name")}
            eq({row["name"] for row in exported[kind] if row["vhost"] == vhost} - there, set(), kind)
        there = {(row["source"], row["destination"]) for row in api.get(f"/bindings/{where}")}
        wanted = {(row["source"], row["destination"]) for row in exported["bindings"] if row["vhost"] == vhost}
        eq(wanted - there, set())
        api.delete(f"/vhosts/{where}")


@check
def an_export_comes_back_from_a_fresh_broker():
    for seed in range(FIRST_SEED, FIRST_SEED + ROUNDS):
        print(f"seed {seed}")
        dice, vhosts = random.Random(seed), [f"shop{seed}", f"가게/{seed}"]
        with Configured() as first, Configured() as second:
            connections = [make_state(dice, first, vhost) for vhost in vhosts]
            text = Api(first.http_port()).send("GET", "/definitions")[2]
            exported = json.loads(text)
            assert exported["queues"] and exported["exchanges"] and exported["bindings"], exported
            if seed % 2:
                Api(second.http_port()).post("/definitions", text, 204)
            else:
                first.ctl("export_definitions", path := os.path.join(first.directory, "definitions.json"))
                eq(second.ctl("import_definitions", path), "")
            assert_same(Api(second.http_port()).get("/definitions"), exported)
            for connection in connections:
                connection.close()
        if not TOKKI:
            import_into_rabbitmq(text, vhosts)


@check
def arguments_as_large_as_a_frame_come_back():
    with Configured("frame_max = 524288\n") as first, Configured() as second:
        ch = connect(port=first.port, frame_max=524288).channel()
        ch.queue("q", exclusive=False, durable=True, arguments={"note": "q" * 140000})
        for size in 1, 262000, 500000:
            ch.bind("q", "amq.headers", long=random.Random(size).randbytes(size // 2).hex())
        exported = Api(first.http_port()).get("/definitions")
        eq(len(exported["bindings"]), 3)
        Api(second.http_port()).post("/definitions", exported, 204)
        assert Api(second.http_port()).get("/definitions") == exported
        exported["queues"][0]["arguments"]["note"] *= 4
        assert "too large" in Api(second.http_port()).post("/definitions", exported, 400)["reason"]


@check
def a_binding_for_a_header_with_any_value_keeps_its_meaning():
    with Configured() as first, Configured() as second:
        ch = connect(port=first.port).channel()
        ch.bind(ch.queue("q", exclusive=False, durable=True), "amq.headers", region=None)
        exported = Api(first.http_port()).get("/definitions")
        eq(exported["bindings"][0]["arguments"], {"region": "undefined"})
        api = Api(second.http_port())
        api.post("/definitions", exported, 204)
        message = {"routing_key": "", "payload": "", "payload_encoding": "string"}
        answer = api.post("/exchanges/%2F/amq.headers/publish", message | {"properties": {"headers": {"region": "eu"}}})
        eq(answer["routed"], True)
        exported["bindings"][0]["arguments"] = {"edited": 1}
        api.post("/definitions", exported, 204)
        eq([row["arguments"] for row in api.get("/definitions")["bindings"]], [{"edited": 1}, {"region": "undefined"}])


main()
