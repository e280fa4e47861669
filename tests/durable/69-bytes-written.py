# SPDX-License-Identifier: Apache-2.0
# A log that grows by large messages writes each byte once, and its files that had no zeros survive kill -9.
from broker import TokkiMQ, written
from harness import eq, main, only
from wire import connect

BODY, COUNT = bytes(range(256)) * 1024, 200


@only("tokkimq")
def large_bodies_are_written_once():
    with TokkiMQ(options=["--log-segment-size=8MiB", "--shards=1"]) as broker:
        channel = connect(port=broker.port).channel()
        channel.queue("q", exclusive=False, durable=True)
        channel.rpc("confirm.select")
        before = written(broker)
        for number in range(1, COUNT + 1):
            channel.publish("", "q", BODY, {"delivery_mode": 2})
            channel.confirms(1, first=number)
        share = (written(broker) - before) / (COUNT * len(BODY))
        assert 1 <= share < 1.2, share
        broker.kill()
        broker.start()
        channel = connect(port=broker.port).channel()
        eq(sum(channel.get("q").body == BODY for _ in range(COUNT)), COUNT)


main()
