# SPDX-License-Identifier: Apache-2.0
# Under a heavy load a stream's entries are written once, and are as safe as those that go through the message store.
# timeout: 180
import contextlib
import os
import random
from pathlib import Path

import streams
from broker import answers
from crash import Broker
from harness import TOKKI, check, eq, main, skip, until
from stream_client import Server, entry

if not TOKKI:
    skip("looks at TokkiMQ's files")

ROUNDS = int(os.environ.get("TOKKI_STREAM_ROUNDS", "6"))
SEED = int(os.environ.get("TOKKI_SEED", random.randrange(10**9)))
HEAVY = 800_000  # One such entry is a heavy load, however fast the disk is.
dice = random.Random(SEED)
print("seed", SEED)


def body(number):
    return (b"<%d>" % number).ljust(HEAVY if number % 16 == 2 else 3000, b".")


def bypass_one(server, client):
    """Returns the bodies that it took until one was written only once. A slow disk may send some through the store."""
    bodies = []

    def is_written_once():
        bodies.append(dice.randbytes(HEAVY))
        client.publish(bodies[-1:])
        having = []
        for path in Path(server.broker.data).iterdir():
            with contextlib.suppress(FileNotFoundError):
                having += [path.name] if path.is_file() and bodies[-1][:40] in path.read_bytes() else []
        return len(having) == 1 and having[0].startswith("stream-")

    until(is_written_once, "an entry that is only in the file of its stream")
    return bodies


def small_server():
    return Server(broker=Broker(["--log-segment-size=1MiB"]), shards=2)


def has_after_a_kill(server, bodies):
    server.broker.kill()
    server.start()
    client = server.client()
    client.subscribe("s")
    assert client.take(len(bodies)) == bodies
    client.drop()


@check
def it_is_written_once_and_a_start_removes_what_was_not_confirmed():
    with small_server() as server:
        client = server.client()
        client.declare(client.create("s"))
        bodies = bypass_one(server, client)
        path = streams.files(server.broker)[-1]
        size = path.stat().st_size
        with path.open("ab") as file:
            file.write(b"the message store has never learned of this")
        has_after_a_kill(server, bodies)
        eq(path.stat().st_size, size)


@check
def the_store_takes_over_when_a_file_cannot_be_written():
    with small_server() as server:
        client = server.client()
        client.declare(client.create("s", stream_max_segment_size_bytes=100_000))
        bodies = bypass_one(server, client)
        prefix, number = str(streams.files(server.broker)[-1]).rsplit("-", 1)
        obstacle = Path(f"{prefix}-{int(number, 16) + 1:016x}")
        obstacle.mkdir()
        client.publish([body(2)])
        server.broker.kill()
        obstacle.rmdir()
        has_after_a_kill(server, bodies + [body(2)])


@check
def messages_and_transactions_of_amqp_come_in_between():
    with small_server() as server:
        client, ch = server.client(), server.amqp()
        client.declare(client.create("s"))
        ch.rpc("tx.select")
        for _ in range(8):
            client.send_entries([entry(body(2))])
            streams.append(ch, "s", [b"plain"])
            client.send_entries([entry(body(2))])
            ch.publish("", "s", b"committed")
            ch.rpc("tx.commit")
        eq(sorted(client.confirms(16)), list(range(1, 17)))
        client.subscribe("s")
        has_after_a_kill(server, client.take(32))


def publish_until_the_cut(server, first):
    """Returns the last number that was confirmed or delivered."""
    safe = first - 1
    with contextlib.suppress(OSError, EOFError):
        client = server.client()
        client.declare("s", name="writer")
        client.declare("light", publisher=1)
        client.subscribe("s", "next", credit=1000)
        for number in range(first, first + dice.randrange(20, 150)):
            client.send_entries([entry(body(number))], first_id=number)
            client.send_entries([entry(bytes(60_000))], publisher=1)  # These fill the store, and cause checkpoints.
            while safe < number - 5:
                confirm = client.wait("confirm")
                if confirm.number("B") == 0:
                    safe = max(safe, *confirm.list(lambda: confirm.number("Q")))
                while client.frames:
                    chunk = client.chunk()
                    safe = max(safe, chunk.offset + chunk.records)
    return safe


@check
def a_power_cut_keeps_what_was_confirmed_or_delivered_and_the_publisher_s_id():
    with small_server() as server:
        node, client, last = server.broker, server.client(), 0
        client.create("s", stream_max_segment_size_bytes=2_000_000)
        client.create("light", stream_max_segment_size_bytes=2_000_000, max_length_bytes=1)
        for _ in range(ROUNDS):
            node.kill()
            node.wrapper.append(f"TOKKI_LOSSY_DISK={dice.randrange(10**9)}:{dice.randrange(40, 400)}")
            node.start(wait=False)
            until(lambda: not node.alive() or answers(server.port), "the start")
            safe = publish_until_the_cut(server, last + 1)
            node.kill()
            node.wrapper.pop()
            server.start()
            client = server.client()
            first, last = last + 1, client.sequence("s", "writer") + 1
            assert last > safe, (last, safe)
            client.declare("s", name="writer")
            client.publish([body(last)], first_id=last)
            client.subscribe("s", first - 1)
            assert client.take(last - first + 1) == [body(number) for number in range(first, last + 1)]
            client.drop()
        print(f"{ROUNDS} rounds, {last} entries")


main()
