# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Blank nodes with the same list form one cluster, and a node that has lost its disk comes back by itself.
import shutil
from concurrent.futures import ThreadPoolExecutor

from broker import answers
from cluster import Node, await_cluster, form
from harness import *
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")


def listed(letters, more=""):
    nodes = [Node(letter, starts=False) for letter in letters]
    lines = [f"cluster_formation.classic_config.nodes.{i} = {node.name}" for i, node in enumerate(reversed(nodes))]
    for node in nodes:
        node.configure("\n".join([*lines, "cluster_formation.discovery_retry_interval = 200", more]))
    return nodes


a, b, c = listed("abc", "cluster_formation.discovery_retry_limit = unlimited")


@check
def a_node_that_is_killed_while_it_waits_is_still_blank():
    b.start(wait=False)
    b.await_log("only the first node of the list may start a cluster")
    b.kill()


@check
def sigterm_during_the_wait_is_no_failure():
    b.start(wait=False)
    b.await_log("only the first node of the list may start a cluster")
    eq(b.halt(), [])


@check
def all_start_at_once():
    form([c, b, a])
    eq(b.discovered(), [a.name, b.name, c.name])


@check
def the_first_of_the_list_loses_its_disk():
    a.declare("on-a")
    with a.visit() as channel:
        channel.bind("on-a", "amq.fanout")
    b.declare("on-b")
    b.publish("on-b", b"kept")
    a.wipe()
    a.start()
    await_cluster([a, b, c])
    eq((a.queues(), a.take("on-b")), (["on-a", "on-b"], b"kept"))
    assert "amq.fanout" in c.ctl("list_bindings")
    a.publish("on-a", b"new")
    eq(a.take("on-a"), b"new")


@check
def a_second_node_with_the_same_name_replaces_nobody():
    b.ctl("stop_app")
    twin = listed("abc")[1]
    twin.start(wait=False)
    twin.await_log("may still have its data")
    twin.kill()
    twin.configure("")
    twin.start()
    twin.ctl("--data-dir", twin.data, "stop_app")
    assert "may still have its data" in twin.ctl("--data-dir", twin.data, "join_cluster", a.name, code=69)
    twin.kill()
    b.ctl("start_app")
    await_cluster([a, b, c])
    eq(b.queues(), ["on-a", "on-b"])


@check
def the_majority_loses_its_disks():
    b.publish("on-b", b"still kept")
    a.wipe()
    c.wipe()
    a.start(wait=False)
    c.start(wait=False)
    await_cluster([a, b, c])
    eq(c.take("on-b"), b"still kept")
    eq(a.halt() + c.halt() + b.halt(), [])


def await_pause(node):
    node.await_log("because it has just formed a second cluster")
    until(lambda: not answers(node.port), "the end of the listener")
    api = Api(node.http_port())
    message = {"routing_key": "", "payload": "", "payload_encoding": "string", "properties": {}}
    refusals = [api.send("GET", path) for path in ("/health/checks/is-in-service", "/healthchecks/node")]
    refusals.append(api.send("POST", "/exchanges/%2F/amq.fanout/publish", message))
    eq([(status, b"second cluster" in body) for status, _, body in refusals], [(503, True)] * 3)
    until(lambda: "This node is paused" in node.ctl("cluster_status"), "the warning")
    code, _, error = node.tool("check_running", tool="rabbitmq-diagnostics")
    eq((code, "second cluster" in error), (69, True))
    assert "second cluster" in node.tool("status")[2]


@check
def a_survivor_says_that_the_others_have_lost_their_data_and_its_advice_works():
    nodes = first, second, survivor = listed("hij", "cluster_formation.discovery_retry_limit = 10")
    form(nodes)
    survivor.declare("kept", {"x-queue-type": "quorum"})
    survivor.publish("kept", b"from before")
    backup = f"{survivor.directory}/backup"
    survivor.ctl("backup", backup)
    eq(survivor.halt(), [])
    first.wipe()
    second.wipe()
    form([first, second])
    client = second.connect()
    survivor.start(wait=False)
    client.closes(320, re.compile("second cluster"))
    for node in first, second:
        await_pause(node)
    assert "second cluster" in second.ctl("restore", backup, "--queue", "kept", code=69)
    first.ctl("stop_app")
    first.ctl("start_app")  # The operator gets at what the empty cluster has taken.
    first.declare("reachable")
    survivor.await_log(f"without_data='{first.name}, {second.name}'")
    said = survivor.ctl("status", "--timeout", "1", code=75)
    assert f"without their data: {first.name}, {second.name}; do not reset this node" in said, said
    survivor.ctl("force_boot")
    survivor.wait_ready()
    for node in first, second:
        for words in ["stop_app"], ["force_reset"], ["join_cluster", survivor.name], ["start_app"]:
            node.ctl(*words)
    await_cluster(nodes)
    until(lambda: first.tool("-s", "list_queues", "messages")[1].split() == ["1"], "a leader")
    eq(first.take("kept"), b"from before")
    eq(first.halt() + second.halt() + survivor.halt(), [])


@check
def a_single_node_with_queues_is_older_too_and_the_pause_ends_when_it_has_joined():
    first, old = listed("kl", "cluster_formation.discovery_retry_limit = 10")
    shutil.move(configuration := f"{old.directory}/rabbitmq.conf", f"{configuration}.later")
    old.start()
    old.declare("kept")
    eq(old.halt(), [])
    shutil.move(f"{configuration}.later", configuration)
    first.start()
    first.ctl("set_parameter", "shovel", "s", '{"src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://"}')
    until(lambda: "running" in first.ctl("shovel_status"), "the shovel")
    old.start(wait=False)
    await_pause(first)
    until(lambda: "running" not in first.ctl("shovel_status"), "the shovel's stop")
    old.wipe()
    old.start()
    for node in first, old:
        until(lambda: answers(node.port), "the listener")
        node.declare("served")
    until(lambda: "running" in first.ctl("shovel_status"), "the shovel's return")
    eq(old.halt() + first.halt(), [])


@check
def the_first_node_does_not_wait_for_ever():
    first, _ = listed("de", "cluster_formation.discovery_retry_limit = 1")
    first.start()
    eq(first.halt(), [])


@check
def with_a_size_hint_it_waits_until_it_is_forced():
    first, _ = listed("fg", "cluster_formation.discovery_retry_limit = 0\ncluster_formation.target_cluster_size_hint = 2")
    first.start(wait=False)
    first.await_log("no majority of target_cluster_size_hint")
    first.ctl("force_boot")
    first.wait_ready()
    eq(first.halt(), [])


@check
def stop_app_ends_a_start_that_waits_so_that_the_node_can_be_reset():
    waiting, last = Node("v"), Node("w")
    last.join(waiting)
    waiting.declare("given-up")
    eq(waiting.halt() + last.halt(), [])
    waiting.start(wait=False)
    waiting.await_log("this node waits for")
    waiting.ctl("stop_app")
    with ThreadPoolExecutor(1) as pool:
        start = pool.submit(waiting.tool, "start_app")
        until(lambda: waiting.log().count(b"this node waits for") > 1, "the second wait")
        waiting.ctl("stop_app")
        assert "stop_app has ended its wait" in start.result()[2]
    waiting.ctl("force_reset")
    waiting.ctl("start_app")
    eq((waiting.queues(), waiting.nodes(), waiting.halt()), ([], ("v", "v"), []))


@check
def mistakes_are_named():
    node = Node("x", starts=False)
    os.environ.update(AWS_EC2_TAGS="", AWS_AUTOSCALING="")
    for backend, text in ("dns", "dns.hostname"), ("etcd", "endpoints"), ("aws", "AWS"), ("zookeeper", "must be"):
        node.configure(f"cluster_formation.peer_discovery_backend = {backend}")
        assert text in node.refused(), backend
    node.configure("cluster_formation.etcd.endpoints.1 = http://user:secret@localhost:1")
    refusal = node.refused()
    assert "etcd.username" in refusal and "secret" not in refusal


main()
