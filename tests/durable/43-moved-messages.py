# SPDX-License-Identifier: Apache-2.0
# A job moves messages while the broker is killed, again and again: each message stays in its queue until it is safe in the other.
from durable import *
from harness import *
from links import ctl
from management import Api

if not TOKKI:
    skip("RabbitMQ has no such jobs")

MANY = 10000  # The job needs two seconds for them, so that a late kill still finds it at work.
KILLS = 4


def has_moved(api, job, messages):
    """So many, or all that were left."""
    now = api.get(f"/jobs/{job}")
    return now["messages_done"] >= messages or now["state"] == "done"


@check
def nothing_is_lost():
    with Node(["--shards", "2", "--queue-memory", "1MiB", "--log-segment-size", "1MiB"]) as node:
        ch = node.channel()
        source, target = (ch.queue(unique(), exclusive=False, durable=True) for _ in "12")
        publisher = Publisher(node)
        publisher.put(source, *(b"%d:" % n + FILLER[:1000] for n in range(MANY)))
        print(f"seed {SEED}")
        chance = random.Random(SEED)
        in_the_middle = 0
        for kill in range(KILLS + 1):
            api = Api(node.broker.http_port())
            job = api.post(f"/queues/%2F/{source}/jobs", dict(action="move", destination=target, rate=5000), 201)
            if kill == KILLS:
                until(lambda: api.get(f"/jobs/{job['id']}")["state"] == "done", "the end of the job")
                break
            done = chance.randrange(1, 500)

            until(lambda: has_moved(api, job["id"], done), f"{done} moved messages")
            node.kill()
            node.up()
            ch = node.channel()
            in_the_middle += 0 < ch.count(source) < MANY
            assert ch.count(source) + ch.count(target) >= MANY, (ch.count(source), ch.count(target))
        eq((ch.count(source), in_the_middle > 0), (0, True))
        eq({int(m.body.split(b":")[0]) for m in take(ch, target)}, set(range(MANY)))


@check
def what_was_stored_stays_stored():
    """A quorum queue stores transient messages too. A move does not change their properties."""
    for is_paged in False, True:
        with Node(["--shards", "2"]) as node:
            ch = node.channel()
            ch.queue("quorum", exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
            for name in "first", "second", "plain":
                ch.queue(name, exclusive=False, durable=True)
            publisher = Publisher(node)
            publisher.put("quorum", *[b"kept"] * 300, delivery_mode=1)
            if is_paged:
                node.again()
                publisher = Publisher(node)
            publisher.put("plain", b"transient", delivery_mode=1)
            for source, target in ("quorum", "first"), ("plain", "first"), ("first", "second"):
                assert "Warning" not in ctl(node.broker, "move_messages", source, target)
            node.kill()
            ch = node.up()
            eq([(m.body, m.props["delivery_mode"]) for m in take(ch, "second")], [(b"kept", 1)] * 300)


@check
def a_move_into_a_queue_that_is_not_durable_draws_a_warning():
    with Node() as node:
        publisher = Publisher(node)
        publisher.ch.queue("durable", exclusive=False, durable=True)
        publisher.ch.queue("transient", exclusive=False)
        publisher.put("durable", b"m", delivery_mode=1)
        assert "Warning" not in ctl(node.broker, "move_messages", "durable", "transient")
        publisher.put("durable", b"m")
        assert "Warning" not in ctl(node.broker, "copy_messages", "durable", "transient")
        assert "Warning: queue 'transient' is not durable" in ctl(node.broker, "move_messages", "durable", "transient")


main()
