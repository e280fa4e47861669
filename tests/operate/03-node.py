# SPDX-License-Identifier: Apache-2.0
# The node as a whole: its tools under all of RabbitMQ's names, status and checks, stop_app and start_app, limits, -detached.
import json
import socket
import subprocess

from broker import TokkiMQ, answers, free_port
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

broker = None


def tool(name, *arguments, code=0, of=None):
    """Runs a tool; returns its output, or with another `code` than 0 its errors."""
    of = of or broker
    command = [os.path.join(os.path.dirname(of.binary), name), "--data-dir", of.data, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode == code, f"{name} {arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def ctl(*arguments, **more):
    return tool("rabbitmqctl", *arguments, **more)


def check_of(*arguments, **more):
    return tool("rabbitmq-diagnostics", *arguments, **more)


def node():
    return json.loads(ctl("status", "--formatter", "json"))["node"]


@check
def each_name_knows_its_commands():
    assert "add_user" in ctl("help") and "add_user" in tool("tokkictl", "help")
    assert "add_user" not in check_of("help") and "check_running" in check_of("help")
    assert "not found" in check_of("add_user", "a", "b", code=64)
    assert "not found" in ctl("check_running", code=64)
    assert "guest" in check_of("list_users"), "what only looks is in both"
    for name in "rabbitmq-plugins", "rabbitmq-queues", "rabbitmq-streams", "rabbitmq-upgrade":
        assert "Available commands" in tool(name, "help")
    eq(ctl("autocomplete", "list_q"), "list_queues\n")
    assert "it needs Erlang" in ctl("force_gc", code=69)


@check
def status():
    c = connect(port=broker.port)
    c.channel().queue("q")
    told = json.loads(ctl("status", "--formatter", "json"))
    eq((told["pid"], told["rabbitmq_version"], told["alarms"]), (broker.pid, "3.13.7", []))
    eq(told["totals"], {"connection_count": 1, "queue_count": 1, "virtual_host_count": 1})
    eq({it["protocol"]: it["port"] for it in told["listeners"]}, {"clustering": far_port, "amqp": broker.port, "http": broker.http_port(), "http/prometheus": broker.http_port("metrics")})
    eq(os.path.realpath(told["data_directory"]), os.path.realpath(broker.data))
    text = ctl("status", "--unit", "mb")
    assert f"OS PID: {broker.pid}\n" in text and f"port: {broker.port}, protocol: amqp" in text
    assert f"Disk Nodes\n\n{node()}\n" in ctl("cluster_status")
    assert f"listeners.tcp = {broker.port}    # --port\n" in ctl("environment")
    assert "is not supported" in ctl("status", "--unit", "pounds", code=64)
    c.close()


@check
def health():
    name, port = node(), str(broker.port)
    eq(check_of("check_running", "-s"), "")
    assert f"RabbitMQ on node {name} is fully booted and running\n" in check_of("check_running")
    check_of("check_port_connectivity")
    check_of("check_port_listener", port)
    assert f"No listener for port 1 is active on node {name}" in check_of("check_port_listener", "1", code=69)
    check_of("check_port_listener", "x", code=65)
    check_of("check_protocol_listener", "amqp")
    check_of("check_protocol_listener", "mqtt", code=69)
    check_of("check_virtual_hosts")
    eq(check_of("server_version", "-q"), "3.13.7\n")
    eq(check_of("resolve_hostname", "127.0.0.1"), "127.0.0.1\n")
    check_of("check_local_alarms")
    ctl("set_disk_free_limit", "1000000GB")
    until(lambda: "Free disk space alarm on node" in check_of("alarms"), "the alarm")
    assert f"Free disk space alarm on node {name}\n" in check_of("check_local_alarms", code=69)
    eq(check_of("check_alarms", "-s", code=69), "")
    for words, member in ((["check_alarms"], "global"), (["check_local_alarms"], "local"),
                          (["check_port_listener", "1"], "ports"), (["check_protocol_listener", "mqtt"], "protocols")):
        failure = json.loads(check_of(*words, "--formatter", "json", code=69))
        assert failure["result"] == "error" and isinstance(failure[member], list), failure
    eq(json.loads(check_of("check_port_connectivity", "--formatter", "json"))["result"], "ok")
    assert "1000000000000000    # rabbitmqctl" in ctl("environment")
    ctl("set_disk_free_limit", "50MB")
    until(lambda: "no alarms" in check_of("alarms"), "its end")


@check
def limits_and_log_level():
    ctl("set_vm_memory_high_watermark", "absolute", "1GB")
    eq(json.loads(ctl("status", "--formatter", "json"))["vm_memory_high_watermark_limit"], 10**9)
    ctl("set_vm_memory_high_watermark", "0.4")
    status = json.loads(ctl("status", "--formatter", "json"))
    eq(status["vm_memory_high_watermark_setting"], {"relative": 0.4, "absolute": status["vm_memory_high_watermark_limit"]})
    assert "between 0.0 and 1.0" in ctl("set_vm_memory_high_watermark", "2", code=65)
    ctl("set_vm_memory_high_watermark", "absolute", "x", code=65)
    ctl("set_disk_free_limit", "x", code=65)
    ctl("set_log_level", "error")

    def is_silent():
        """What came before may still be written."""
        before = broker.log()
        ctl("set_log_level", "error")
        return broker.log() == before

    until(is_silent, "a log without commands")
    ctl("set_log_level", "info")
    assert "not supported" in ctl("set_log_level", "loud", code=69)


@check
def suspended_listeners():
    c = connect(port=broker.port)
    ch = c.channel()
    ctl("suspend_listeners")
    assert not answers(broker.port)
    check_of("check_port_connectivity", code=69)
    ch.queue("still-served")
    ctl("resume_listeners")
    connect(port=broker.port).close()
    c.close()


@check
def a_node_that_stops_and_starts():
    c = connect(port=broker.port)
    ch = c.channel()
    ch.queue("kept", durable=True, exclusive=False)
    ch.queue("lost", exclusive=False)
    ctl("add_user", "kept", "x")
    assert "to be stopped" in ctl("reset", code=64)
    stopping = threading.Thread(target=ctl, args=("stop_app",))
    stopping.start()
    c.closes(320, "CONNECTION_FORCED - broker forced connection closure with reason 'shutdown'")
    stopping.join()
    assert not answers(broker.port)
    ctl("ping")
    ctl("stop_app")
    assert "Start it with 'rabbitmqctl start_app'" in ctl("list_users", code=64)
    check_of("check_running", code=69)
    ctl("await_startup", "-t", "1", code=75)
    ctl("start_app")
    check_of("check_running")
    eq(ctl("list_queues", "name", "-s"), "kept\n")
    assert "kept" in ctl("list_users")
    ctl("stop_app")
    ctl("reset")
    ctl("start_app")
    eq(ctl("list_queues", "name", "-s"), "")
    eq(ctl("list_users", "-s"), "guest\t[administrator]\n")


@check
def nobody_takes_the_data_of_a_stopped_node():
    ctl("stop_app")
    other = TokkiMQ(starts=False)
    other.data = broker.data
    assert "in use" in other.refused() or "another broker" in other.refused()
    ctl("start_app")


@check
def a_taken_port_is_told():
    ctl("stop_app")
    with socket.create_server(("", broker.port), reuse_port=False):
        assert f"port {broker.port} is taken" in ctl("start_app", code=69)
        line = f"the node does not start reason=\"port {broker.port} is taken".encode()
        until(lambda: line in broker.log())
        check_of("is_running")
    ctl("start_app")
    connect(port=broker.port).close()


@check
def a_taken_port_for_http_is_told():
    with socket.create_server(("", 0), reuse_port=False) as other:
        port = other.getsockname()[1]
        own = TokkiMQ(starts=False, options=["--management-port", str(port)])
        said = own.refused()
        assert f"tokkimq: port {port} for management is taken" in said, said
        own.remove()


@check
def in_the_background():
    own = TokkiMQ(starts=False)
    pid_file = os.path.join(own.directory, "pid")
    server = os.path.join(os.path.dirname(own.binary), "rabbitmq-server")
    command = [server, "-detached", "--data-dir", own.data, "--port", str(own.port)]
    environment = {**os.environ, "RABBITMQ_PID_FILE": pid_file}
    eq(subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=60).returncode, 0)
    assert answers(own.port), "it serves when the command ends"
    ctl("wait", pid_file, of=own)
    ctl("await_startup", of=own)
    until(lambda: "node started" in check_of("log_tail", "-N", "20", of=own), "the start in the log")
    eq(check_of("log_location", "-q", of=own).strip(), os.path.realpath(own.data) + ".log")
    done = subprocess.run(command, env=environment, capture_output=True, timeout=60)
    assert done.returncode == 1 and b"another broker" in done.stderr, done
    until(lambda: "the node does not start" in check_of("log_tail", "-N", "20", of=own), "the refusal in the log")
    with open(pid_file) as file:
        pid = int(file.read())
    assert f"PID {pid} successfully shut down" in ctl("shutdown", of=own)
    assert not os.path.exists(pid_file)
    until(lambda: not os.path.exists(f"/proc/{pid}"), "init has collected the process")
    ctl("ping", code=69, of=own)
    ctl("wait", "-P", str(pid), code=69, of=own)
    ctl("stop", "--idempotent", of=own)


far_port = free_port()
os.environ["RABBITMQ_DIST_PORT"] = str(far_port)
with TokkiMQ() as broker:
    main()
