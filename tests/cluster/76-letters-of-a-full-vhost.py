# SPDX-License-Identifier: Apache-2.0
# A replicated queue that fills its vhost on all nodes can dead-letter to several queues, but no loop fills a node.
# timeout: 120
from harness import check, eq, main, unique, until
from management import Api
from replicated import PERSISTENT, QUORUM, three_nodes

a, b, c = three_nodes("--management-port=0")
api = Api(a.http_port())
LIMIT, COUNT, BODY = 1_100_000, 200, bytes(20_000)


def overfull_queue(arguments, count):
    """Returns a new vhost, a channel in it, and channels for two targets, which are on the other nodes."""
    vhost = unique()
    api.put(f"/vhosts/{vhost}")
    api.put(f"/permissions/{vhost}/guest", dict.fromkeys(("configure", "write", "read"), ".*"))
    channel, *readers = (node.connect(vhost=vhost).channel() for node in (a, b, c))
    for name, reader in zip("bc", readers):
        reader.bind(reader.queue(name, exclusive=False, durable=True), "amq.fanout")
    channel.queue("source", exclusive=False, durable=True,
                  arguments=QUORUM | {"x-dead-letter-exchange": "amq.fanout"} | arguments)
    channel.rpc("confirm.select")
    for _ in range(count):
        channel.publish("", "source", BODY, PERSISTENT)
    channel.confirms(count)
    api.put(f"/vhost-limits/{vhost}/max-bytes", {"value": LIMIT})
    return vhost, channel, readers


@check
def a_loop_of_dead_letters_stops_when_it_has_filled_another_node():
    _, channel, readers = overfull_queue({}, 10)
    channel.bind("source", "amq.fanout")

    def reject_until_kept():
        if got := channel.get("source", no_ack=False):
            channel.send("basic.reject", delivery_tag=got.delivery_tag, requeue=False)
        assert readers[0].count("b") * len(BODY) < 8 * LIMIT
        return not got and b"far beyond max-bytes" in a.log()

    until(reject_until_kept, "a letter that is kept", 60)


@check
def dead_letters_do_not_wait_for_room_that_their_own_replicas_take():
    for is_deleted in False, True:
        vhost, channel, readers = overfull_queue({"x-dead-letter-on-delete": True}, COUNT)
        for name, reader in zip("bc", readers):
            reader.consume(name, no_ack=True)
        if is_deleted:
            channel.rpc("queue.delete", queue="source")
        else:
            channel.consume("source")
            last = channel.deliveries(COUNT)[-1]
            channel.send("basic.nack", delivery_tag=last.delivery_tag, multiple=True, requeue=False)
        for reader in readers:
            eq({len(message.body) for message in reader.deliveries(COUNT)}, {len(BODY)})
        api.delete(f"/vhosts/{vhost}")


main()
