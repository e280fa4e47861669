# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# Nodes find each other in an etcd that somebody else runs, with TLS and a password, and decide there.
import atexit
import base64
import json
import os
import shutil
import subprocess
import urllib.request

import metrics
from broker import answers, free_port
from certificates import Authority
from cluster import Node, await_cluster, form
from harness import *
from links import Cable
from management import Api
from replicated import in_sync, tool
from streams import STREAM, subscribe

if not TOKKI:
    skip("starts TokkiMQ brokers")

PASSWORD = "open-sesame"
authority = Authority()


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Etcd:
    def __init__(self):
        self.port, self.data = free_port(), authority.path("etcd")
        self.url, peers = f"https://127.0.0.1:{self.port}", f"http://127.0.0.1:{free_port()}"
        certificate, key = authority.sign("server")
        self.command = ["etcd", f"--data-dir={self.data}", f"--cert-file={certificate}", f"--key-file={key}"]
        self.command += [f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}"]
        self.command += [f"--listen-peer-urls={peers}", "--bcrypt-cost=4"]
        atexit.register(self.kill)

    def ask(self, path, token=None, **body):
        request = urllib.request.Request(f"{self.url}/v3/{path}", json.dumps(body).encode())
        if token:
            request.add_header("Authorization", token)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=authority.client())
        )
        return json.load(opener.open(request, timeout=PATIENCE))

    def as_root(self, path, **body):
        return self.ask(path, self.ask("auth/authenticate", name="root", password=PASSWORD)["token"], **body)

    def start(self):
        with open(authority.path("etcd.log"), "w") as log:
            environment = {**os.environ, "ETCD_UNSUPPORTED_ARCH": "arm64"}
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=environment)
        until(lambda: "serving client" in open(log.name).read(), "etcd's start")

    def begin(self):
        """Empty, with a user who may only touch keys below /shop/."""
        shutil.rmtree(self.data, ignore_errors=True)
        self.start()
        for name in "root", "mq":
            self.ask("auth/user/add", name=name, password=PASSWORD)
            self.ask("auth/role/add", name=name)
            self.ask("auth/user/grant", user=name, role=name)
        keys = {"permType": "READWRITE", "key": encoded("/shop/"), "range_end": encoded("/shop0")}
        self.ask("auth/role/grant", name="mq", perm=keys)
        self.ask("auth/enable")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def snapshot(self):
        self.kill()
        subprocess.run(["cp", "-aT", "--sparse=always", self.data, copy := self.data + unique()], check=True)
        return copy

    def restore(self, snapshot):
        self.kill()
        shutil.rmtree(self.data)
        os.rename(snapshot, self.data)
        self.start()


etcd = Etcd()
etcd.begin()
SETTINGS = f"""cluster_formation.peer_discovery_backend = etcd
cluster_formation.etcd.endpoints.1 = 127.0.0.1:{free_port()}
cluster_formation.etcd.endpoints.2 = 127.0.0.1:{etcd.port}
cluster_formation.etcd.ssl_options.cacertfile = {authority.file}
cluster_formation.etcd.key_prefix = shop
cluster_formation.etcd.username = mq
cluster_formation.etcd.password = {PASSWORD}"""
a, b = Node("a", starts=False), Node("b", starts=False)


def can_change(node):
    return node.tool("add_vhost", unique())[0] == 0


@check
def a_wrong_password_is_named():
    a.configure(SETTINGS + "-not")
    a.start(wait=False)
    a.await_log("authentication failed")
    a.kill()


@check
def nodes_run_no_members():
    for node in a, b:
        node.configure(SETTINGS)
    form([b, a])
    a.declare("first")
    eq((b.queues(), b.status().get("warnings")), (["first"], None))
    assert not any(os.path.exists(f"{node.data}/etcd") for node in (a, b))
    assert PASSWORD not in a.ctl("environment") + a.log().decode()


@check
def etcd_is_compacted_and_restarts():
    for _ in range(3):
        revision = etcd.as_root("kv/put", key=encoded("/other"))["header"]["revision"]
    etcd.as_root("kv/compaction", revision=revision, physical=True)
    with b.visit() as channel:
        etcd.kill()
        b.publish("first", b"without etcd")
        etcd.start()
        for node in a, b:
            until(lambda: can_change(node), "a change")
        eq(channel.count("first"), 1)  # the node did not have to restart


def voters_of(node):
    """The status of the health check, the missing voters in the node's row, and the two gauges."""
    api = Api(node.http_port())
    status = api.send("GET", "/health/checks/etcd-voters")[0]
    figures = metrics.read(port=node.http_port("metrics"))
    gauges = [figures[f"tokkimq_etcd_voters_{name}"] for name in ("online", "missing")]
    return status, api.get(f"/nodes/{node.name}").get("missing_etcd_voters"), gauges


@check
def health_checks_and_metrics_notice_a_dead_etcd():
    healthy = 200, [], [1, 0]
    until(lambda: voters_of(a) == healthy, "a voter that is online")
    etcd.kill()
    try:
        until(lambda: voters_of(a) == (503, ["external etcd"], [0, 1]), "a missing voter", 3 * PATIENCE)
        Api(a.http_port()).get("/healthchecks/node")  # Load balancers keep the node, whose queues still work.
        assert "external etcd takes no" in a.ctl("cluster_status")
    finally:
        etcd.start()
    for node in a, b:
        until(lambda: voters_of(node) == healthy and can_change(node), "the voter's return", 3 * PATIENCE)
        assert "external etcd takes no" not in node.ctl("cluster_status")


@check
def a_full_etcd_is_named():
    alarm = {"alarm": "NOSPACE", "memberID": etcd.as_root("kv/put", key=encoded("/other"))["header"]["member_id"]}
    etcd.as_root("maintenance/alarm", action="ACTIVATE", **alarm)
    until(lambda: "database space exceeded" in a.tool("add_vhost", unique())[2], "etcd's words", 3 * PATIENCE)
    a.connect().channel().kills(541, re.compile("space exceeded"), "exchange.declare", exchange="x", type="direct")
    a.await_log("database space exceeded")
    etcd.as_root("maintenance/alarm", action="DEACTIVATE", **alarm)
    for node in a, b:
        until(lambda: can_change(node), "a change")


def has_saved_metadata(node):
    node.ctl("reload")
    return os.path.exists(f"{node.data}/cluster.state")


@check
def an_etcd_that_starts_without_its_data_is_only_down():
    with a.visit() as channel:
        snapshot = etcd.snapshot()
        etcd.begin()
        for node in a, b:
            node.await_log("etcd has no data of this cluster")
            node.await_log("start them all, and only then use force_boot")
            until(lambda: has_saved_metadata(node), "the saved metadata")
        status, _, answer = Api(a.http_port()).send("PUT", "/exchanges/%2F/later", {"type": "direct"})
        assert status == 503 and b"no data of this cluster" in answer, answer
        etcd.restore(snapshot)
        for node in a, b:
            until(lambda: can_change(node), "a change")
            until(lambda: not has_saved_metadata(node), "the removal of the saved metadata")
        eq(channel.count("first"), 1)


@check
def a_reset_that_fails_without_etcd_removes_nothing_later():
    b.ctl("stop_app")
    etcd.kill()
    until(lambda: not can_change(a), "the outage", 3 * PATIENCE)
    assert "no node was removed" in b.ctl("reset", code=69)
    etcd.start()
    until(lambda: can_change(a), "a change")
    b.ctl("start_app")
    await_cluster([a, b])


@check
def a_reset_leaves_no_copy_of_the_metadata():
    assert journal_has(b, "guest")
    b.ctl("stop_app")
    b.ctl("reset")
    assert not os.path.exists(f"{b.data}/cluster.journal")
    b.ctl("start_app")
    await_cluster([a, b])


@check
def one_of_two_crashes_and_loses_its_disk():
    b.wipe()
    a.declare("second")
    b.start()
    await_cluster([a, b])
    eq(b.halt(), [])
    eq(a.discovered(), [a.name])


@check
def a_cluster_keeps_its_kind_of_etcd():
    b.configure("")
    assert "was formed with cluster_formation.etcd" in b.refused()
    b.configure(SETTINGS)


def readers_at_the_leader(stream):
    """Is 0 if a new reader on b uses the replica there, and else 1."""
    with b.visit() as reader, a.visit() as channel:
        subscribe(reader, stream)
        return channel.rpc("queue.declare", queue=stream, passive=True).consumer_count


def readers_after(change, prepare=lambda stream: None):
    """Changes new streams until that takes less than the 2 s after which a node is given up, and reads that stream."""

    def attempt():
        prepare(stream := unique("stream"))
        b.declare("linked", STREAM)  # b catches up, so that it is waited for again
        began = time.monotonic()
        change(stream)
        found = [readers_at_the_leader(stream)] if time.monotonic() - began < 2 else None
        a.ctl("delete_queue", stream)
        return found

    return until(attempt, "a change in less than 2 s", 120)[0]


@check
def a_node_far_from_etcd_knows_its_replicas_when_a_change_is_answered():
    def declare(stream):
        a.declare(stream, STREAM)

    def declare_on_both(stream):
        creator = threading.Thread(target=declare, args=(stream,))
        creator.start()
        until(lambda: Api(b.http_port()).send("GET", f"/queues/%2F/{stream}")[0] == 200, "the stream on b")
        b.declare(stream, STREAM)
        creators.append(creator)

    def remove_replica(stream):
        tool(a, "streams", "delete_replica", stream, b.name)

    cable, creators = Cable(etcd.port), []
    b.configure(SETTINGS.replace(f":{etcd.port}\n", f":{cable.port}\n"))
    b.start()
    await_cluster([a, b])
    a.declare("linked", STREAM)
    until(lambda: in_sync(a, "linked") == "ab", "replication between the nodes")
    cable.latency = 0.1
    found = [readers_after(declare), readers_after(declare_on_both), readers_after(remove_replica, prepare=declare)]
    for creator in creators:
        creator.join()
    a.ctl("delete_queue", "linked")
    eq(b.halt(), [])
    b.configure(SETTINGS)
    eq(found, [0, 0, 1], "readers at the leader")


@check
def a_new_node_founds_no_second_cluster_in_an_emptied_etcd():
    newcomer = Node("n", starts=False)
    newcomer.configure(SETTINGS)
    etcd.as_root("kv/deleterange", key=encoded("/shop/"), range_end=encoded("/shop0"))
    newcomer.start(wait=False)
    try:
        newcomer.await_log("this node joins a cluster")
        assert b"first of a new cluster" not in newcomer.log()
    finally:
        newcomer.kill()


@check
def a_new_node_that_was_faster_than_the_running_ones_pauses_and_both_sides_warn():
    newcomer = Node("m", starts=False)
    newcomer.configure(SETTINGS)
    a.freeze()
    try:
        etcd.as_root("kv/deleterange", key=encoded("/shop/"), range_end=encoded("/shop0"))
        newcomer.start()
    finally:
        a.thaw()
    for node, other in (a, newcomer), (newcomer, a):
        node.await_log("SPLIT CLUSTER")
        (warning,) = node.status()["warnings"]
        assert warning.startswith("SPLIT CLUSTER") and other.name in warning, warning
    eq((newcomer.nodes(), answers(newcomer.port), answers(a.port)), (("m", "m"), False, True))
    eq(newcomer.halt(), [])
    until(lambda: "SPLIT" not in a.ctl("cluster_status"), "the end of the warning", 3 * PATIENCE)


def start_to_wait(node):
    node.start(wait=False)
    node.await_log("this node waits for its cluster's metadata")


@check
def etcd_loses_its_data():
    etcd.kill()
    etcd.begin()
    until(lambda: has_saved_metadata(a), "the saved metadata")
    a.kill()
    start_to_wait(a)
    a.ctl("force_boot")
    a.wait_ready()
    b.start()
    eq((b.queues(), b.take("first")), (["first", "second"], b"without etcd"))


def last_stamped():
    with open(f"{a.data}/cluster.stamp") as file:
        return json.load(file)["last"]


def journal_has(node, text):
    with open(f"{node.data}/cluster.journal", "rb") as file:
        return text.encode() in file.read()


@check
def all_nodes_crash_and_etcd_loses_its_data():
    local = {"x-queue-leader-locator": "client-local"}
    b.declare("of-b", local)
    a.declare("replicated", {"x-queue-type": "quorum", **local})
    a.ctl("set_policy", "tight", "^of-b$", '{"max-length": 1}')
    a.ctl("set_policy", "tight", "^of-b$", '{"max-length": 5}')
    b.declare("newest", local)
    queues = "of-b", "replicated", "newest"
    for queue in queues * 2:
        b.publish(queue, queue.encode())
    until(lambda: journal_has(a, "newest"), "the journal's last write")
    for each in a, b, etcd:
        each.kill()
    with open(f"{a.data}/cluster.journal", "ab") as file:
        file.write(bytes(100))  # A power cut may leave that behind.
    etcd.begin()
    a.ctl("--data-dir", a.data, "force_boot")
    a.start()
    b.start()
    for queue in queues:
        eq([b.take(queue), a.take(queue)], [queue.encode()] * 2)
    until(lambda: in_sync(a, "replicated") == "ab", "both replicas")
    eq(Api(a.http_port()).get("/queues/%2F/of-b")["node"], b.name)
    for queue in queues:
        a.ctl("delete_queue", queue)


@check
def a_crashed_node_is_forced_with_its_own_metadata_beside_an_older_node():
    b.ctl("stop_app")
    a.declare("later")
    a.publish("later", b"confirmed")
    a.ctl("set_policy", "last-change", "^none$", '{"max-length": 1}')
    until(lambda: journal_has(a, "last-change"), "the journal's last write")
    a.kill()
    etcd.kill()
    etcd.begin()
    a.ctl("--data-dir", a.data, "force_boot")
    a.start()
    b.ctl("start_app")
    eq(b.take("later"), b"confirmed")
    assert "last-change" in b.ctl("list_policies")
    a.ctl("delete_queue", "later")


@check
def a_forced_node_takes_the_metadata_of_one_that_crashed_later():
    a.kill()
    b.declare("latest", {"x-queue-leader-locator": "client-local"})
    b.publish("latest", b"confirmed")
    until(lambda: journal_has(b, "latest"), "the journal's last write")
    b.kill()
    etcd.kill()
    etcd.begin()
    for node in a, b:
        start_to_wait(node)
    a.ctl("force_boot")
    for node in a, b:
        node.wait_ready()
    eq(a.take("latest"), b"confirmed")
    a.ctl("delete_queue", "latest")


@check
def a_crashed_node_with_an_outdated_journal_is_not_forced_to_older_metadata():
    b.ctl("stop_app")
    shutil.copy(f"{a.data}/cluster.journal", outdated := authority.path("journal"))
    for queue in "recent", "next":  # The first stamp may have begun before b stopped.
        before = last_stamped()
        a.declare(queue)
        until(lambda: last_stamped() > before, "the next stamp")
    a.publish("recent", b"confirmed")
    a.kill()
    shutil.copy(outdated, f"{a.data}/cluster.journal")  # A run of an older release leaves it so.
    snapshot = etcd.snapshot()
    etcd.begin()
    a.ctl("--data-dir", a.data, "force_boot")
    assert f"that of node {b.name} is older" in a.refused()
    eq(b.halt(), [])
    start_to_wait(a)  # The order has not outlived its failure.
    a.kill()
    a.ctl("--data-dir", a.data, "force_boot")
    assert "force_boot is cancelled" in a.refused()
    start_to_wait(a)
    etcd.restore(snapshot)
    a.wait_ready()
    b.start()
    eq(b.take("recent"), b"confirmed")
    for queue in "recent", "next":
        a.ctl("delete_queue", queue)


@check
def a_restored_etcd_that_lacks_a_policy_is_noticed_and_can_be_replaced():
    a.declare("expiring", {"x-message-ttl": 3_600_000, "x-queue-leader-locator": "client-local"})
    a.publish("expiring", b"kept")
    a.declare("log", {**STREAM, "x-initial-cluster-size": 1, "x-queue-leader-locator": "client-local"})
    a.ctl("set_policy", "short", "^log$", '{"max-age": "1h"}')
    for _ in range(2):  # The first stamp may have begun before the queue was declared.
        before = last_stamped()
        a.declare(spare := unique())
        until(lambda: last_stamped() > before, "the next stamp")
        a.ctl("delete_queue", spare)
    snapshot = etcd.snapshot()
    etcd.start()
    until(lambda: a.tool("set_policy", "dead", "^expiring$", '{"dead-letter-exchange": "amq.direct"}')[0] == 0)
    a.ctl("clear_policy", "short")
    until(lambda: "short" not in b.ctl("list_policies"), "the change on b")
    b.kill()
    etcd.restore(snapshot)
    a.await_log("lower limits could drop messages of queue")
    a.await_log("delete the keys below /shop/")
    b.start()  # It has no replica of the stream, and so loses nothing.
    eq((a.halt(), b.halt()), ([], []))
    etcd.as_root("kv/deleterange", key=encoded("/shop/"), range_end=encoded("/shop0"))
    a.ctl("--data-dir", a.data, "force_boot")
    a.start()
    b.start()
    assert "dead" in b.ctl("list_policies")
    eq(b.take("expiring"), b"kept")
    for queue in "expiring", "log":
        a.ctl("delete_queue", queue)


def stamp_of(node):
    with open(f"{node.data}/cluster.stamp") as file:
        return json.load(file)["revision"]


def lose_a_user_with_etcd(name, stop):
    snapshot = etcd.snapshot()
    etcd.start()
    until(lambda: a.tool("add_user", name, "secret")[0] == 0, "a change")
    revision = int(etcd.as_root("kv/put", key=encoded("/other"))["header"]["revision"])
    a.ctl("set_permissions", name, "", "", ".*")
    until(lambda: stamp_of(a) > revision, "the stamp of that change")
    for node in a, b:
        stop(node)
    etcd.restore(snapshot)
    for node in a, b:
        node.start()
    assert name not in b.ctl("list_users")
    file = re.findall(r"file='(\S+/definitions-given-up-\S+)' users=1", a.log()[a.log_begin :].decode())[0]
    b.ctl("import_definitions", file)
    a.ctl("authenticate_user", name, "secret")


@check
def what_a_restored_etcd_lacks_is_saved_although_nothing_was_declared():
    lose_a_user_with_etcd("lost", Node.kill)


@check
def it_is_also_saved_if_the_operator_accepts_the_older_metadata():
    def stop_and_accept(node):
        eq(node.halt(), [])
        os.remove(f"{node.data}/cluster.stamp")

    lose_a_user_with_etcd("accepted", stop_and_accept)


@check
def a_node_without_its_disk_waits_for_the_one_that_has_the_data():
    a.publish("first", b"survives")
    home = Api(a.http_port()).get("/queues/%2F/first")["node"]
    survivor, blank = (a, b) if home == a.name else (b, a)
    eq(survivor.halt(), [])
    blank.wipe()
    blank.start(wait=False)
    blank.await_log(f"for='{survivor.name}' reason='etcd has the metadata of a cluster with that node")
    survivor.start()
    await_cluster([a, b])
    eq(blank.take("first"), b"survives")


@check
def a_copy_that_forgets_the_running_nodes_needs_keys_of_its_own():
    a.publish("first", b"copied")
    home, other = (a, b) if Api(a.http_port()).get("/queues/%2F/first")["node"] == a.name else (b, a)
    copy = Node("r", starts=False)
    eq(home.halt(), [])
    subprocess.run(["cp", "-aT", "--sparse=always", home.data, copy.data], check=True)
    home.start()
    copy.ctl("--data-dir", copy.data, "forget_cluster_node", "--offline", other.name)
    copy.ctl("--data-dir", copy.data, "rename_cluster_node", home.name, copy.name)
    copy.configure(SETTINGS)
    assert "give it another cluster_formation.etcd.cluster_name" in copy.refused()
    copy.configure(SETTINGS + "\ncluster_formation.etcd.cluster_name = rescue")
    copy.start()
    eq((copy.take("first"), copy.halt()), (b"copied", []))
    eq((a.nodes(), other.take("first")), (("ab", "ab"), b"copied"))


@check
def nodes_that_have_all_lost_their_disks_begin_anew():
    for node in a, b:
        node.wipe()
        node.configure(SETTINGS + "\ncluster_formation.target_cluster_size_hint = 2")
    for node in a, b:
        node.start(wait=False)
    await_cluster([a, b])
    eq(a.queues(), [])


@check
def without_etcd_no_node_goes_on_alone():
    eq(b.halt(), [])
    etcd.kill()
    assert a.tool("forget_cluster_node", b.name)[0] != 0
    eq(a.halt(), [])


main()
