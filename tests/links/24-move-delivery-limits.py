# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# An interrupted move loses no message that is on its last delivery.
import json
import uuid

from harness import TARGET, TOKKI, check, eq, main, skip, until
from links import ctl, numbers
from moving import Move, amqp10, relay_management, start_remote, start_with_plugins
from proton import Message

DROPPED = "tokkimq.migration.dropped"
ours, remote = start_with_plugins(), start_remote()


def leftovers(site):
    kinds = "queues", "exchanges", "policies", "operator-policies"
    return [name for kind in kinds for name in site.names(kind) if "migration" in name]


def set_policy(site, name, pattern, priority, definition, kind="policies"):
    policy = {"pattern": pattern, "priority": priority, "definition": definition, "apply-to": "queues"}
    site.api.put(f"/{kind}/{site.vhost}/{name}", policy)


def crash_with_last_deliveries(command):
    move = Move(command, ours, remote)
    old, new = move.old, move.new
    old.fill(old.queue("q", x_queue_type="quorum", x_delivery_limit=1), numbers(20))
    holder = old.channel()
    holder.consume("q")
    holder.deliveries(20)
    holder.c.end()
    until(lambda: old.ch.count("q") == 20)
    # A quorum queue of RabbitMQ takes a whole burst before it refuses.
    new.queue("q", **({"x_queue_type": "quorum", "x_delivery_limit": 1} if command == "import-from" else {}))
    set_policy(new, "full", "^q$", 0, {"max-length": 3, "overflow": "reject-publish"})
    move.run("--follow")
    here = new if command == "import-from" else old
    here.status(f"{command} q", blocked_status="flow")
    here.fill(here.queue("synced"), ["The store has all earlier records."])
    ours.kill()
    ours.start()
    here.ch = here.channel()
    new.api.delete(f"/policies/{new.vhost}/full")
    return move, move.run()


@check
def a_crash_during_an_import_drops_nothing():
    move, said = crash_with_last_deliveries("import-from")
    eq(DROPPED in said, not TOKKI, said)
    kept = [] if TOKKI else move.new.ch.drain(DROPPED)
    assert len(kept) <= 1, f"returned messages are read one at a time, but {kept} were held"
    eq((set(move.new.ch.drain("q") + kept), leftovers(move.old)), (set(numbers(20)), []))


@check
def a_crash_during_an_export_drops_nothing():
    move, _ = crash_with_last_deliveries("export-to")
    eq((set(move.new.ch.drain("q")), leftovers(move.new)), (set(numbers(20)), []))


@check
def only_what_exceeds_the_limit_is_kept():
    move = Move("import-from", ours, remote)
    old, new = move.old, move.new
    set_policy(old, "short", "^(?!q$)", 0, {"message-ttl": 0})
    set_policy(old, "short", "^(?!q$)", 0, {"message-ttl": 0}, "operator-policies")
    worker = old.channel()
    worker.consume(old.queue("q", x_queue_type="quorum", x_delivery_limit=0))
    move.run("--follow")
    old.fill("q", ["rejected", "poison"])
    worker.send("basic.reject", delivery_tag=worker.deliveries(2)[0].delivery_tag, requeue=False)
    worker.c.end()
    until(lambda: old.ch.count(DROPPED))
    assert f"Queue '{DROPPED}' in vhost '{old.vhost}' of this node keeps messages" in move.run()
    eq((new.ch.count(DROPPED), new.ch.count("q")), (1, 0))
    ctl(ours, "move_messages", "-p", new.vhost, DROPPED, "q", "--filter", "header.x-last-death-queue=q")
    eq((new.ch.drain("q"), new.ch.count(DROPPED), leftovers(old)), (["poison"], 0, []))
    assert DROPPED not in move.run("--no-definitions")
    eq(leftovers(new), [])


@check
def no_policy_of_the_operator_is_overridden():
    move = Move("import-from", ours, remote)
    old = move.old

    def await_policy(queue, name):
        until(lambda: old.api.get(f"/queues/{old.vhost}/{queue}").get("policy") == name, f"{name} for {queue}")

    set_policy(old, "own", "^ruled", -5, {"delivery-limit": 4})
    for name in "alone", "ruled", "gone":
        old.queue(name, x_queue_type="quorum", x_delivery_limit=5)
    assert "never overrides" in move.run("--follow")
    await_policy("alone", f"{DROPPED}.fallback")
    await_policy("ruled", "own")
    old.api.delete(f"/queues/{old.vhost}/gone")
    assert f"Queue 'gone' in vhost '{old.vhost}' has expired or was deleted" in move.run("--follow", "--no-definitions")
    move.run("--stop")
    eq((leftovers(old), old.names("policies"), move.new.names("policies")), ([], ["own"], ["own"]))


@check
def a_message_that_rabbitmq_cannot_convert_survives_a_limit_of_0():
    if TARGET != "rabbitmq4":
        skip("only RabbitMQ 4 fails to convert a UUID")
    move = Move("import-from", ours, remote)
    move.old.fill(move.old.queue("once", x_queue_type="quorum", x_delivery_limit=0), numbers(10))
    connection = amqp10(move.old)
    connection.create_sender("/queues/once").send(Message(b"10", inferred=True, properties={"id": uuid.UUID(int=7)}))
    connection.close()
    move.old.fill("once", numbers(10, 11))
    set_policy(move.old, "own", "^once", 0, {"queue-leader-locator": "balanced"})
    assert "with delivery-limit 0" in move.run("--mixed", "once", code=69)
    move.old.api.delete(f"/policies/{move.old.vhost}/own")
    move.run("--mixed", "once")
    eq((set(move.new.ch.drain("once") + move.new.ch.drain(DROPPED)), leftovers(move.old)), (set(numbers(21)), []))


@check
def the_last_step_does_not_wait_for_the_consumer_of_a_deleted_queue():
    def like_rabbitmq_3(path, status, body):
        if TOKKI and path.startswith("/api/consumers/"):
            row = {"consumer_tag": "tokkimq.migration.uncounted", "channel_details": []}
            rows = [{**row, "queue": {"name": name, "vhost": old.vhost}} for name in deleted]
            body = json.dumps(json.loads(body) + rows).encode()
        return status, body

    move, deleted = Move("import-from", ours, remote), ("gone", "replaced")
    old, move.http_port = move.old, relay_management(remote, like_rabbitmq_3)
    for name in "stays", *deleted:
        old.queue(name, x_queue_type="quorum", x_delivery_limit=5)
    move.run("--follow")
    for name in deleted:
        move.new.ch.consume(name)
    until(lambda: set(deleted) <= {row["queue"]["name"] for row in old.api.get(f"/consumers/{old.vhost}")})
    until(lambda: [old.consumers(name) for name in deleted] == [1, 1])
    for name in deleted:
        old.ch.rpc("queue.delete", queue=name)
    old.queue("replaced", x_queue_type="quorum", x_delivery_limit=5)
    assert DROPPED in leftovers(old)
    move.run("--no-definitions")
    eq(leftovers(old), [])


@check
def all_stop_cleanly():
    eq(ours.stop() + remote.stop(), [])


main()
