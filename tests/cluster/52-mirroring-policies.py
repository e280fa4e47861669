# SPDX-License-Identifier: Apache-2.0
# ha-* policies as the guides use them: where mirrors go, and when they are in sync.
# timeout: 120
from harness import *
from replicated import *

a, b, c = three_nodes("--management-port=0")
GUIDE = [f"ha.queue{i}" for i in range(1, 6)]


@check
def the_checks_before_a_stop_fail_as_soon_as_a_node_hangs():
    mirror(a, "paired", mode="nodes", params=[a.name, b.name])
    for queue, arguments, replicas, kind in ("quorum", QUORUM, 3, "quorum"), ("paired", None, 2, "mirror_sync"):
        a.declare(queue, arguments)
        until(lambda: len(in_sync(a, queue)) == replicas, "the replicas", 60)
        until(lambda: a.tool(f"check_if_node_is_{kind}_critical", tool="rabbitmq-queues")[0] == 0, "a safe stop", 60)
        b.freeze()
        try:
            said = tool(a, "queues", f"check_if_node_is_{kind}_critical", code=69)
        finally:
            b.thaw()
        assert f"queue '{queue}'" in said and "lacks the data" not in said, said
        a.ctl("delete_queue", queue)
    a.ctl("clear_policy", "paired")
    tool(a, "upgrade", "await_online_quorum_plus_one")


@check
def all_nodes_mirror_queues_that_were_there_before():
    with a.visit() as channel:
        for name in GUIDE + ["plain"]:
            channel.queue(name, exclusive=False)
        channel.queue("ha.exclusive")
        a.ctl("set_policy", "ha-all", r"^ha\.", '{"ha-mode":"all"}')
        for name in GUIDE:
            shows(b, name, on="a", slave_nodes="bc", synchronised_slave_nodes="bc", recoverable_slaves="bc")
        rows = listed(c, "slave_pids", "synchronised_slave_pids", "mirror_pids")
    eq([letters(pids) for key, pids in rows["ha.queue1"].items() if key != "name"], ["bc"] * 3)
    eq([rows[name]["slave_pids"] for name in ("plain", "ha.exclusive")], ["", ""])
    eq(listed(c, "--local"), {})
    eq(sorted(listed(a, "--local").keys() - {"ha.exclusive"}), GUIDE + ["plain"])


@check
def older_messages_are_sent_on_request():
    for name in ("manual.tool", "manual.http", "manual.consumed"):
        a.declare(name)
        fill(a, name, numbers(0, 100))
    mirror(a, "manual", sync_batch_size=7)
    shows(a, "manual.tool", slave_nodes="bc", synchronised_slave_nodes="")
    behind = {"vhost": "/", "name": "manual.tool", "available": True, "down": [], "out_of_sync": [b.name, c.name]}
    behind["missing_replicas"] = 0

    def degraded():
        rows = Api(c.http_port()).get("/degraded-queues")
        return {row["name"]: {**row, "out_of_sync": sorted(row["out_of_sync"])} for row in rows}

    until(lambda: degraded().get("manual.tool") == behind, "the mirrors that are behind")
    until(lambda: GUIDE[0] not in degraded(), "a queue whose mirrors are in sync")
    assert "'manual.tool'" in tool(a, "queues", "check_if_node_is_mirror_sync_critical", code=69)
    tool(a, "upgrade", "await_online_synchronized_mirror", "-t", "1", code=69)
    assert "not_syncing" in b.ctl("cancel_sync_queue", "manual.tool")
    b.ctl("sync_queue", "manual.tool")
    eq(letters(listed(b, "synchronised_slave_pids")["manual.tool"]["synchronised_slave_pids"]), "bc")
    Api(c.http_port()).post("/queues/%2F/manual.http/actions", {"action": "sync"}, 204)
    Api(c.http_port()).post("/queues/%2F/manual.http/actions", {"action": "nonsense"}, 400)
    empty(b, "manual.consumed")
    tool(a, "upgrade", "await_online_synchronized_mirror")


@check
def a_policy_is_set_changed_and_cleared_under_a_consumer():
    a.declare("busy")
    fill(a, "busy", numbers(0, 20))
    worker = b.connect().channel()
    worker.rpc("basic.qos", prefetch_count=5)
    worker.consume("busy")
    held = worker.deliveries(5)
    mirror(a, "busy", mode="nodes", params=[a.name, b.name, "unknown@nowhere"], sync_mode="automatic")
    shows(a, "busy", on="a", slave_nodes="b", synchronised_slave_nodes="b")
    worker.ack(held[-1].delivery_tag, multiple=True)
    eq(bodies(held := worker.deliveries(5)), numbers(5, 10))
    mirror(a, "busy", mode="nodes", params=[b.name, c.name], sync_mode="automatic")
    shows(a, "busy", on="b", slave_nodes="c", synchronised_slave_nodes="c")
    shows(a, "busy", consumers=1, messages_unacknowledged=5)
    a.ctl("clear_policy", "busy")
    shows(a, "busy", on="b", slave_nodes=None, consumers=1)
    worker.ack(held[-1].delivery_tag, multiple=True)
    eq(bodies(worker.deliveries(5)), numbers(10, 15))
    worker.c.end()


@check
def of_policy_and_operator_policy_the_one_with_more_mirrors_counts():
    a.declare("both")
    everywhere, named = {"ha-mode": "all"}, {"ha-mode": "nodes", "ha-params": [a.name]}
    one, three = ({"ha-mode": "exactly", "ha-params": n} for n in (1, 3))
    for user, operator, winner in ((everywhere, one, everywhere), (one, named, one), (three, one, three), (one, everywhere, everywhere)):
        a.ctl("set_policy", "both", "^both", json.dumps(user))
        a.ctl("set_operator_policy", "both", "^both", json.dumps(operator))
        shows(a, "both", effective_policy_definition=winner, slave_nodes="" if winner == one else "bc")


@check
def mirrors_take_over_and_exactly_finds_a_replacement():
    a.ctl("set_policy", "ha-two", r"^two\.", '{"ha-mode":"exactly","ha-params":2,"ha-sync-mode":"automatic"}')
    a.declare("two.q")
    for name in GUIDE + ["two.q"]:
        fill(a, name, numbers(0, 3), {})
    until(lambda: len(in_sync(a, "two.q")) == 2, "a mirror in sync")
    eq(len(listed(a, "slave_pids")["two.q"]["slave_pids"]), 1)
    a.kill()
    for name in GUIDE:
        eq(bodies(empty(c, name)), numbers(0, 3))
    eq(bodies(empty(c, "manual.tool")), numbers(0, 100))

    def is_replaced():
        row = Api(b.http_port()).get("/queues/%2F/two.q")
        return letters([row["node"], *row["synchronised_slave_nodes"]]) == "bc"

    until(is_replaced)


@check
def mirroring_is_taken_out_of_policies():
    b.ctl("set_policy", "mixed", "^mixed", '{"ha-mode":"all","max-length":5}')
    assert "ha-two" in tool(b, "queues", "list_policies_with_classic_queue_mirroring")
    assert "both" in tool(b, "queues", "list_operator_policies_with_classic_queue_mirroring")
    tool(b, "diagnostics", "check_if_cluster_has_classic_queue_mirroring_policy", code=69)
    b.ctl("remove_classic_queue_mirroring_from_policies")
    tool(b, "diagnostics", "check_if_cluster_has_classic_queue_mirroring_policy")
    eq([policy["definition"] for policy in Api(b.http_port()).get("/policies")], [{"max-length": 5}])
    shows(b, "two.q", slave_nodes=None, messages=3)


@check
def synchronising_keeps_to_the_maximum_throughput():
    a.configure("mirroring_sync_max_throughput = 100kB")
    a.start()
    a.declare("slow")
    fill(a, "slow", [bytes(50_000)] * 4)
    began = time.monotonic()
    mirror(a, "slow", sync_mode="automatic", sync_batch_size=1)
    shows(a, "slow", synchronised_slave_nodes="bc")
    assert time.monotonic() - began > 1.4  # three pauses; a busy machine only takes longer


@check
def all_nodes_stop_cleanly():
    for node in (a, b, c):
        if node.alive():
            node.stop()


main()
