# SPDX-License-Identifier: Apache-2.0
# kill -9 under load: every message with a receipt is there afterwards, and no transaction is there in part.
import contextlib

from harness import *
from stomp_client import Server, frame

if not TOKKI:
    skip("kills a TokkiMQ")

DURABLE = {"durable": "true", "auto_delete": "false", "x_queue_name": "collected"}


def send(number, destination, **headers):
    return frame("SEND", b"%d" % number, destination=destination, persistent="true", **headers)


def single(number):
    return send(number, "/topic/t", receipt=number)


def transaction(number):
    sends = b"".join(send(number, f"/queue/{name}", transaction="t") for name in "abc")
    return frame("BEGIN", transaction="t") + sends + frame("COMMIT", transaction="t", receipt=number)


def publish_until_killed(server, frames_of, count):
    """Keeps 50 receipts outstanding, and kills at the receipt `count`. Returns how many came."""
    client, receipts = server.client(), 0
    client.sock.sendall(b"".join(map(frames_of, range(50))))
    with contextlib.suppress(EOFError, ConnectionError):
        while True:
            eq(client.wait("RECEIPT")["receipt-id"], str(receipts))
            receipts += 1
            if receipts < count:
                client.sock.sendall(frames_of(49 + receipts))
            elif receipts == count:
                server.broker.kill()
    assert receipts >= count
    return receipts


@check
def receipts_are_kept():
    for frames_of, queues, count in (single, ["collected"], 1), (single, ["collected"], 700), (transaction, "abc", 60):
        with Server() as server:
            server.client().subscribe("/topic/t", **DURABLE).disconnect()
            receipts = publish_until_killed(server, frames_of, count)
            server.start()
            (found,) = {tuple(server.amqp().drain(queue)) for queue in queues}
            eq(found, tuple(map(str, range(max(len(found), receipts)))))


main()
