# SPDX-License-Identifier: Apache-2.0
# A stream is browsed by offsets, from memory and from its files, and nothing counts as a delivery.
from concurrent.futures import ThreadPoolExecutor

from broker import TokkiMQ
from harness import check, eq, main, only
from management import Api
from wire import connect

only("tokkimq")


def browse(broker, query):
    answer = Api(broker.http_port()).get(f"/queues/%2F/log/browse?truncate=6&{query}")
    assert all(one["payload"] == f"m{int(one['position']):05}" for one in answer["messages"]), answer
    return [int(one["position"]) for one in answer["messages"]], answer["next"]


@check
def by_offset_by_filter_and_from_the_end():
    wanted = {
        "count=300": (list(range(300)), "300"),
        "from=997": ([997, 998, 999], None),
        "from=end&count=2": ([998, 999], None),
        "from=5000": ([], None),
        "filter=m00777": ([777], None),
    }
    with TokkiMQ(options=["--management-port=0"]) as broker:
        channel = connect(port=broker.port).channel()
        arguments = {"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 500000}
        channel.queue("log", durable=True, exclusive=False, arguments=arguments)
        eq(browse(broker, "from=end"), ([], None))
        channel.rpc("confirm.select")
        for i in range(1000):
            channel.publish("", "log", f"m{i:05}".ljust(2000000 if i == 777 else 2000))
        channel.confirms(1000)
        channel.c.end()
        eq({query: browse(broker, query) for query in wanted}, wanted)
        eq(Api(broker.http_port()).get("/queues/%2F/log").get("message_stats", {}).get("deliver", 0), 0)
        broker.halt()
        broker.start()
        with ThreadPoolExecutor() as pool:
            eq(list(pool.map(lambda query: browse(broker, query), wanted)), list(wanted.values()))


main()
