# SPDX-License-Identifier: Apache-2.0
# A queue with arguments that another version stored and this one cannot use: they are kept, passed over and logged.
import os
import stat

from durable import *
from harness import *
from management import Api

if not TOKKI:
    skip("starts a changed TokkiMQ")

# A program that has other names for these arguments takes and stores whatever they hold. Release 0.1.0 took the last three.
ARGUMENTS = {
    "x-expires": "1 day",
    "x-message-ttl": "2 days",
    "x-queue-leader-locator": "min-masters",
    "x-message-group": 7,
    "x-stream-initial-offset": 5,
}


def newer_program(broker):
    with open(broker.binary, "rb") as file:
        program = file.read()
    for name in ARGUMENTS:
        literal = name.encode() + b"\0"
        assert literal in program, name
        program = program.replace(literal, literal.replace(b"x-", b"y-"))
    path = os.path.join(broker.directory, "newer")
    with open(path, "wb") as file:
        file.write(program)
    os.chmod(path, stat.S_IRWXU)
    return path


@check
def the_node_starts_and_keeps_them():
    name, arguments = unique(), {**ARGUMENTS, "x-note": "kept"}
    with Node() as node:
        broker, known = node.broker, node.broker.binary
        node.halt()
        broker.binary = newer_program(broker)
        broker.start()
        publisher = Publisher(node)
        publisher.ch.rpc("queue.declare", queue=name, durable=True, arguments=arguments)
        publisher.put(name, "1", "2", "3")
        node.halt()

        newer, broker.binary = broker.binary, known
        broker.start()
        ch = node.channel()
        eq(ch.count(name), 3)
        Publisher(node).put(name, "4")
        ch.rpc("queue.declare", queue=name, durable=True, arguments=arguments)
        for argument in ARGUMENTS:
            line = f"has no effect in this version.*'{argument}' for queue '{name}'".encode()
            until(lambda: re.search(line, broker.log()), f"a warning about {argument}")
        eq(Api(broker.http_port()).get(f"/queues/%2F/{name}")["arguments"].items() >= arguments.items(), True)
        ch.rpc("queue.delete", queue=name)
        Api(broker.http_port()).post(f"/deleted-queues/%2F/{name}", status=201)
        until(lambda: Api(broker.http_port()).get("/jobs")[0]["state"] == "done", "the undo")
        node.halt()

        broker.binary = newer
        broker.start()
        ch = node.channel()
        eq(bodies(ch, name), ["1", "2", "3", "4"])
        broker.binary = known


main()
