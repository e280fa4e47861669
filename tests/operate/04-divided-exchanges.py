# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# A policy divides an exchange over queues (shards-per-node), and clients read them by its name. Also runs with RabbitMQ.
import json
import subprocess

from broker import Oracle, TokkiMQ
from harness import *

broker = TokkiMQ(options=["--shards", "2", "--node-name", "rabbit@divided"]) if TOKKI else Oracle(TARGET)
MODULUS = "x-modulus-hash"


def ctl(*arguments, code=0):
    """Runs a command; returns what it prints, or with another `code` than 0 its errors."""
    tool = (
        [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "--data-dir", broker.data]
        if TOKKI
        else [*broker.script, "ctl"]
    )
    done = subprocess.run(
        [*tool, "-q", *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60
    )
    assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def enable_plugin():
    path = os.path.join(os.environ["ORACLE_DIR"], "enabled_plugins")
    with open(path, "w") as file:
        file.write("[rabbitmq_management,rabbitmq_sharding].")
    ctl("eval", f'rabbit_plugins:ensure("{path}").')


if not TOKKI:
    enable_plugin()
NODE = "rabbit@divided" if TOKKI else os.environ["ORACLE_NODE"]


def divide(name, queues, key=None, pattern=None):
    definition = {"shards-per-node": queues, **({"routing-key": key} if key else {})}
    ctl("set_policy", "--apply-to", "exchanges", name, pattern or f"^{name}$", json.dumps(definition))


def queue_of(exchange, number):
    return f"sharding: {exchange} - {NODE} - {number}"


def queues(exchange):
    """Numbers of the exchange's queues, with their consumers."""
    begin = queue_of(exchange, "")
    rows = [line.split("\t") for line in ctl("list_queues", "name", "consumers").splitlines()]
    return {int(name[len(begin) :]): int(consumers) for name, consumers in rows if name.startswith(begin)}


def bindings(exchange):
    """Number and key of each binding from the exchange to its queues."""
    rows = [
        line.split("\t") for line in ctl("list_bindings", "source_name", "destination_name", "routing_key").splitlines()
    ]
    begin = queue_of(exchange, "")
    return sorted(
        (int(row[1][len(begin) :]), row[2]) for row in rows if row[0] == exchange and row[1].startswith(begin)
    )


def channel():
    return connect(port=broker.port).channel()


def declare(ch, name=None, kind=MODULUS, durable=True):
    return ch.exchange(name or unique("images"), kind, durable=durable, auto_delete=False)


@check
def the_policy_comes_first():
    name = unique("images")
    divide(name, 3, "k")
    eq(queues(name), {})
    declare(channel(), name)
    eq(queues(name), {0: 0, 1: 0, 2: 0})
    eq(bindings(name), [(0, "k"), (1, "k"), (2, "k")])


@check
def the_exchange_comes_first():
    """They are as durable as it is, and of any type."""
    ch = channel()
    for kind, durable in (MODULUS, True), ("fanout", False), ("direct", True):
        name = declare(ch, kind=kind, durable=durable)
        divide(name, 2)
        eq(queues(name), {0: 0, 1: 0})
        eq(bindings(name), [(0, ""), (1, "")])
        assert f"{queue_of(name, 1)}\t{str(durable).lower()}" in ctl("list_queues", "name", "durable")


@check
def a_higher_number_makes_more_and_a_lower_one_deletes_none():
    name = declare(channel())
    divide(name, 1, "k")
    divide(name, 3, "k")
    eq(bindings(name), [(0, "k"), (1, "k"), (2, "k")])
    divide(name, 2, "k")
    eq(queues(name), {0: 0, 1: 0, 2: 0})
    eq(bindings(name), [(0, "k"), (1, "k"), *by_target([(2, "k")], [])])


@check
def another_key():
    """The exchange has auto-delete: it must not end in between."""
    ch = channel()
    name = ch.exchange(unique("images"), "direct", durable=True, auto_delete=TOKKI)
    divide(name, 2, "old")
    divide(name, 2, "new")
    eq(bindings(name), [(0, "new"), (1, "new")])
    ch.publish(name, "new", "x")
    until(lambda: ch.count(queue_of(name, 0)) == ch.count(queue_of(name, 1)) == 1)


@check
def the_end_of_the_policy():
    ch = channel()
    name = declare(ch)
    divide(name, 2, "k")
    ctl("clear_policy", name)
    eq(queues(name), {0: 0, 1: 0})
    eq(bindings(name), [])
    ch.refused(404, f"NOT_FOUND - no queue '{name}' in vhost '/'", "basic.consume", queue=name)


@check
def consumers_are_spread():
    ch = channel()
    name = declare(ch)
    divide(name, 3)
    connections = []
    for expected in {0: 1, 1: 0, 2: 0}, {0: 1, 1: 1, 2: 0}, {0: 1, 1: 1, 2: 1}, {0: 2, 1: 1, 2: 1}:
        connections.append(connect(port=broker.port))
        connections[-1].channel().consume(name)
        eq(queues(name), expected)
    connections[1].close()
    until(lambda: queues(name) == {0: 2, 1: 0, 2: 1})
    ch.consume(name)
    eq(queues(name), {0: 2, 1: 1, 2: 1})


@check
def every_message_arrives():
    ch = channel()
    name = declare(ch)
    divide(name, 3)
    for _ in range(3):
        ch.consume(name, no_ack=True)
    for i in range(100):
        ch.publish(name, f"key {i}", str(i))
    eq(sorted(int(got.body) for got in ch.deliveries(100)), list(range(100)))


@check
def declaring_it_and_reading_one_message():
    ch = channel()
    name = declare(ch, kind="fanout")
    divide(name, 2)
    for passive in False, True:
        ok = ch.rpc("queue.declare", queue=name, durable=True, passive=passive)
        eq(ok.queue, by_target(queue_of(name, 0), name))
    eq(queues(name), {0: 0, 1: 0})
    text = f"PRECONDITION_FAILED - inequivalent arg 'durable' for queue '{queue_of(name, 0)}' in vhost '/'"
    ch.refused(406, re.compile(re.escape(text)), "queue.declare", queue=name)
    ch.publish(name, "", "x")
    until(lambda: ch.count(name) == 1)
    eq(ch.get(name).body, b"x")
    eq((ch.count(queue_of(name, 0)), ch.count(queue_of(name, 1))), (0, 1))


@only("tokkimq")  # the connection ends there with 541
def what_cannot_be_done_by_its_name():
    ch = channel()
    name = declare(ch)
    divide(name, 2)
    for verb, more in (
        ("bind", {"exchange": "amq.direct"}),
        ("unbind", {"exchange": "amq.direct"}),
        ("purge", {}),
        ("delete", {}),
    ):
        text = f'PRECONDITION_FAILED - Can\'t {verb} sharded queue: <<"{name}">>'
        ch.refused(406, text, f"queue.{verb}", queue=name, **more)


@check
def wrong_values():
    for definition, text in {
        '{"shards-per-node":-1}': "shards-per-node should be greater than 0, actually was -1",
        '{"shards-per-node":"a"}': 'shards-per-node should be a number, actually was <<"a">>',
        '{"routing-key":"a"}': "shards-per-node must be specified",
        '{"shards-per-node":1,"routing-key":3}': "routing-key should be binary, actually was 3",
    }.items():
        eq(ctl("set_policy", "bad", "^q", definition, code=69), f"Error:\nValidation failed\n\n{text}\n\n")
    ctl("set_policy", "zero", "^q", '{"shards-per-node":0}')


@check
def a_start_makes_what_is_missing():
    """And the queues keep their messages."""
    ch = channel()
    name = declare(ch)
    divide(name, 3, "k")
    ch.rpc("confirm.select")
    for i in range(30):
        ch.publish(name, f"key {i}", str(i), {"delivery_mode": 2})
    ch.confirms(30)
    ch.rpc("queue.delete", queue=queue_of(name, 1))
    eq(queues(name), {0: 0, 2: 0})
    left = ch.count(queue_of(name, 0)) + ch.count(queue_of(name, 2))
    broker.kill() if TOKKI else broker.halt()
    broker.start()
    if not TOKKI:
        enable_plugin()
    eq(queues(name), {0: 0, 1: 0, 2: 0})
    eq(bindings(name), [(0, "k"), (1, "k"), (2, "k")])
    ch = channel()
    eq(sum(ch.count(queue_of(name, i)) for i in range(3)), left)


@only("tokkimq")
def an_import_divides():
    """Policy and exchange come together, or the policy finds an exchange."""
    ch = channel()
    old, new = declare(ch), unique("images")
    path = os.path.join(broker.directory, "definitions.json")
    policy = {"vhost": "/", "name": "import", "pattern": f"^({old}|{new})$", "apply-to": "exchanges", "priority": 0}
    exchange = {"vhost": "/", "name": new, "type": "direct", "durable": True, "auto_delete": False, "internal": False}
    with open(path, "w") as file:
        policy["definition"] = {"shards-per-node": 2, "routing-key": "k"}
        json.dump({"policies": [policy], "exchanges": [{**exchange, "arguments": {}}]}, file)
    ctl("import_definitions", path)
    for name in old, new:
        eq(bindings(name), [(0, "k"), (1, "k")])


@only("tokkimq")
def an_import_brings_the_queues():
    """They have the name of the node that they come from, and are used as they are."""
    name, path = unique("images"), os.path.join(broker.directory, "queues.json")
    old = [f"sharding: {name} - rabbit@old - {i}" for i in range(2)]
    about = {"vhost": "/", "durable": True, "auto_delete": False, "arguments": {}}
    definitions = {
        "policies": [{"vhost": "/", "name": name, "pattern": name, "definition": {"shards-per-node": 2}}],
        "queues": [{**about, "name": queue} for queue in old],
        "exchanges": [{**about, "name": name, "type": MODULUS, "internal": False}],
        "bindings": [
            {
                "vhost": "/",
                "source": name,
                "destination": queue,
                "destination_type": "queue",
                "routing_key": "",
                "arguments": {},
            }
            for queue in old
        ],
    }
    with open(path, "w") as file:
        json.dump(definitions, file)
    ctl("import_definitions", path)
    eq(queues(name), {})
    ch = channel()
    for _ in old:
        ch.consume(name, no_ack=True)
    for i in range(50):
        ch.publish(name, f"key {i}", str(i))
    eq(sorted(int(got.body) for got in ch.deliveries(50)), list(range(50)))


@only("tokkimq")
def the_node_gets_another_name():
    """A container has a new one at each start: its data, and so its queues, have the old one."""
    ch = channel()
    name = declare(ch)
    divide(name, 2)
    ch.rpc("confirm.select")
    for i in range(50):
        ch.publish(name, f"key {i}", str(i), {"delivery_mode": 2})
    ch.confirms(50)
    broker.halt()
    broker.options[-1] = "rabbit@divided-again"  # No other test may name it: tools find any node of this machine.
    broker.start()
    eq(queues(name), {0: 0, 1: 0})
    assert f"sharding: {name} - rabbit@divided-again" not in ctl("list_queues", "name")
    ch = channel()
    for _ in range(2):
        ch.consume(name, no_ack=True)
    eq(sorted(int(got.body) for got in ch.deliveries(50)), list(range(50)))
    ctl("clear_policy", name)
    eq(bindings(name), [])
    broker.halt()
    broker.options[-1] = NODE
    broker.start()


@only("tokkimq")
def a_queue_that_cannot_be_made():
    """The exchange is there all the same, and the log says what is missing."""
    ctl("add_vhost", "small")
    ctl("set_permissions", "-p", "small", "guest", ".*", ".*", ".*")
    ctl("set_vhost_limits", "-p", "small", '{"max-queues": 1}')
    ctl("set_policy", "-p", "small", "all", ".", '{"shards-per-node": 2}', "--apply-to", "exchanges")
    ch = connect(port=broker.port, vhost="small").channel()
    declare(ch, "images")
    until(lambda: b"cannot declare or bind a queue of a sharded exchange" in broker.log())
    ch.publish("images", "k", "x")


if TOKKI:
    with broker:
        main()
else:
    main()
