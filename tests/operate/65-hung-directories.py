# SPDX-License-Identifier: Apache-2.0
# timeout: 400
# A file system outside the data directory hangs, as a dead NFS server does.
# Status and monitoring answer, and the node stops.
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import threading

from broker import free_port
from certificates import Authority
from cluster import Node
from configured import Configured
from harness import PATIENCE, TOKKI, check, eq, lacks, main, skip, until
from login_service import LoginService
from management import Api
from wire import Connection, connect

if not TOKKI:
    skip("starts TokkiMQ brokers")
if os.geteuid() != 0:
    lacks("needs root for a mount")
if not os.path.exists("/dev/fuse"):
    skip("needs FUSE")

STOP_PATIENCE = 30 + PATIENCE


@contextlib.contextmanager
def hanging(broker, directory):
    """Covers the directory, for the broker alone, with a FUSE file system that nobody serves."""
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        mount = ["mount", "-inc", "-t", "fuse", "-o", options, "none", directory]
        inside = ["nsenter", "--target", str(broker.process.pid), "--mount"]
        subprocess.run([*inside, *mount], pass_fds=[device.fileno()], check=True, timeout=PATIENCE)
        try:
            yield
        finally:
            device.close()
            if broker.alive():
                subprocess.run([*inside, "umount", "-icl", directory], check=True, timeout=PATIENCE)


def files_of(broker):
    api = Api(broker.http_port())
    (row,) = api.get("/nodes")
    assert api.get("/feature-flags") and api.get("/overview")
    status = json.loads(broker.ctl("--timeout", str(int(PATIENCE)), "status", "--formatter", "json"))
    eq((status["config_files"], status["log_files"]), (row["config_files"], row["log_files"]))
    eq(status["active_plugins"], row["enabled_plugins"])
    return row["config_files"], row["log_files"], row["enabled_plugins"]


@check
def status_and_the_node_list_need_neither_directory():
    with Configured(starts=False) as broker:
        directory = os.path.realpath(f"{broker.directory}/shared")
        os.mkdir(directory)
        conf = broker.write("shared/rabbitmq.conf", f"log.console = true\nlog.file = {directory}/first.log\n")
        broker.environment["RABBITMQ_CONFIG_FILE"] = conf
        broker.environment["RABBITMQ_ENABLED_PLUGINS_FILE"] = broker.write("shared/plugins", "[rabbitmq_management].")
        broker.wrapper = ["unshare", "--mount", *broker.wrapper]
        broker.start()
        before = config_files, log_files, plugins = files_of(broker)
        assert f"{directory}/rabbitmq.conf" in config_files and f"{directory}/first.log" in log_files, before
        assert "rabbitmq_management" in plugins, plugins
        with hanging(broker, directory):
            eq(files_of(broker), before)
        broker.write("shared/rabbitmq.conf", f"log.console = true\nlog.file = {directory}/second.log\n")
        broker.ctl("reload")
        assert f"{directory}/second.log" in files_of(broker)[1]


def count_hung_threads(broker):
    """The threads of the message store and of the text log wait for a healthy disk in the same state."""
    count = 0
    for path in glob.glob(f"/proc/{broker.process.pid}/task/*/stat"):
        with contextlib.suppress(OSError), open(path) as file:
            count += bool(re.search(r"\((?!log).*\) D ", file.read()))
    return count


@contextlib.contextmanager
def stops_without(work, conf, files=()):
    """Yields a broker with a message, and the directory that stands for SHARED in `conf`.
    The block must stop the broker."""
    with Configured(starts=False) as broker:
        directory = os.path.realpath(f"{broker.directory}/shared")
        os.mkdir(directory)
        for name, path in files:
            shutil.copy(path, f"{directory}/{name}")
        broker.write("rabbitmq.conf", conf.replace("SHARED", directory))
        broker.wrapper = ["unshare", "--mount", *broker.wrapper]
        broker.start()
        api = Api(broker.http_port())
        api.put("/queues/%2F/q", {"durable": True}, 201)
        with contextlib.closing(connect(port=broker.port)) as connection:
            ch = connection.channel()
            ch.publish("", "q", b"never confirmed", {"delivery_mode": 2})
            eq(ch.count("q"), 1)
        yield broker, directory
        log = broker.log().decode()
        assert any("stops without" in line and work in line for line in log.splitlines()), log
        assert "node stopped" in log, log
        broker.start()
        eq(connect(port=broker.port).channel().get("q").body, b"never confirmed")


def ask_aside(function, *arguments):
    """The call never gets a proper answer."""

    def ask():
        with contextlib.suppress(Exception):
            function(*arguments)

    threading.Thread(target=ask, daemon=True).start()


def stop_with_tool(broker):
    broker.ctl("stop")
    eq(broker.await_end(STOP_PATIENCE), [])
    assert b'node stopping reason="an administrator' in broker.log()


@check
def a_node_stops_while_its_certificates_hang():
    conf = f"listeners.ssl.1 = {free_port()}\nmanagement.ssl.port = {free_port()}\n"
    conf += f"management.tcp.port = {free_port()}\n"
    for options in "ssl_options", "management.ssl":
        conf += f"{options}.certfile = SHARED/cert.pem\n{options}.keyfile = SHARED/key.pem\n"
    authority = Authority("ca")
    files = zip(("cert.pem", "key.pem"), authority.sign("localhost"))
    with stops_without("TLS certificates", conf, files) as (broker, directory), hanging(broker, directory):
        until(lambda: b"TLS certificates do not answer" in broker.log(), "the warning", patience=40)
        stop_with_tool(broker)


@check
def a_node_stops_while_a_trace_and_its_request_hang():
    with stops_without("trace files", "tracing.dir = SHARED\n") as (broker, directory):
        api, order = Api(broker.http_port()), {"format": "json", "pattern": "#"}
        api.put("/traces/%2F/first", order, 201)
        with hanging(broker, directory):
            connect(port=broker.port).channel().publish("amq.fanout", "", b"traced")
            ask_aside(api.put, "/traces/%2F/second", order, 201)  # No other change can begin now.
            until(lambda: count_hung_threads(broker) > 1, "the trace and the request hang")
            stop_with_tool(broker)


@check
def a_signal_ends_a_stop_app_that_waits_for_a_backup():
    with stops_without("a backup", "") as (broker, directory), hanging(broker, directory):
        Api(broker.http_port()).send("POST", "/backup", {"path": f"{directory}/backup"})
        until(lambda: count_hung_threads(broker) > 0, "the backup hangs")
        ask_aside(broker.ctl, "stop_app")
        until(lambda: b"cannot stop yet" in broker.log(), "the warning", patience=40)
        eq(broker.halt(STOP_PATIENCE), [])


@check
def a_node_stops_while_the_ca_file_of_a_backend_hangs():
    authority = Authority("ca")
    service = LoginService(lambda kind, fields: "allow", *authority.sign("localhost"))
    conf = f"auth_backends.1 = internal\nauth_backends.2 = http\n{service.settings()}"
    conf += "auth_http.ssl_options.cacertfile = SHARED/ca.pem\n"
    files = [("ca.pem", authority.file)]
    with stops_without("backend", conf, files) as (broker, directory), hanging(broker, directory):
        client = Connection(port=broker.port)
        client.start()
        client.start_ok(user="app")
        until(lambda: count_hung_threads(broker) > 0, "the login hangs")
        eq(broker.halt(STOP_PATIENCE), [])


@check
def a_node_stops_while_a_request_waits_for_its_backend():
    """A login gives up at once. The check of a permission cannot, and is abandoned."""
    for hung_kind in "user", "vhost":
        wake = threading.Event()

        def answer(kind, _, hung_kind=hung_kind, wake=wake):
            if kind == hung_kind:
                wake.wait()
            return "allow management" if kind == "user" else "allow"

        service = LoginService(answer)
        with Configured(starts=False) as broker:
            conf = f"auth_backends.1 = internal\nauth_backends.2 = http\n{service.settings()}"
            broker.write("rabbitmq.conf", f"{conf}auth_http.request_timeout = 600000\n")
            broker.start()
            ask_aside(Api(broker.http_port(), user="app").get, "/queues/%2F")
            until(lambda service=service, hung_kind=hung_kind: hung_kind in dict(service.asked), "the question")
            eq(broker.halt(STOP_PATIENCE), [])
            assert hung_kind != "user" or b"stops without" not in broker.log()
        wake.set()


@check
def a_backup_that_wakes_during_the_stop_does_no_harm():
    conf = "tracing.dir = SHARED\ntokkimq.backup.place = SHARED/place\ntokkimq.backup.interval = 1\n"
    with stops_without("a backup", conf) as (broker, directory):
        api = Api(broker.http_port())
        with hanging(broker, directory):
            until(lambda: count_hung_threads(broker) > 0, "the backups hang")
            ask_aside(api.get, "/trace-files")  # The stop waits for this request after it has abandoned the backups.
            until(lambda: count_hung_threads(broker) > 1, "the request hangs")
            broker.process.terminate()
            until(lambda: b"stops without" in broker.log(), "the warning", patience=STOP_PATIENCE)
        eq(broker.await_end(STOP_PATIENCE), [])


@check
def a_member_of_a_cluster_closes_its_etcd_and_comes_back():
    with Node("a") as first, Node("b") as second, Node("c", starts=False) as node:
        directory = os.path.realpath(f"{node.directory}/shared")
        os.mkdir(directory)
        node.configure(f"tracing.dir = {directory}\n")
        node.wrapper = ["unshare", "--mount", *node.wrapper]
        node.start()
        second.join(first)
        node.join(first)
        node.declare("q")
        node.publish("q", b"kept")
        etcd_pids = node.etcd_pids()
        with hanging(node, directory):
            ask_aside(Api(node.http_port()).get, "/trace-files")
            until(lambda: count_hung_threads(node) > 0, "the request hangs")
            eq(node.halt(STOP_PATIENCE), [])
        assert b"stops without" in node.log() and os.path.exists(f"{node.data}/cluster.stop"), node.log()
        assert etcd_pids and not any(os.path.exists(f"/proc/{pid}") for pid in etcd_pids)
        node.start()
        eq(node.connect().channel().get("q").body, b"kept")


main()
