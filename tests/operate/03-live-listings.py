# SPDX-License-Identifier: Apache-2.0
# rabbitmqctl shows what is live, and ends it: connections, channels, consumers, and what queues hold.
import functools
import json
import subprocess

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

broker = None


def ctl(*arguments, code=0):
    """Runs a command; returns its output, or with another `code` than 0 its errors."""
    tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
    done = subprocess.run([tool, "--data-dir", broker.data, *arguments], capture_output=True, text=True, timeout=60)
    assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def rows(command, *columns):
    """What a listing says of these columns: a list of dicts."""
    return json.loads(ctl(command, "--formatter", "json", *columns))


def row(command, *columns, **values):
    """The one row that has these values."""
    found = [row for row in rows(command, *columns) if all(row[name] == value for name, value in values.items())]
    assert len(found) == 1, f"{values}: {found}"
    return found[0]


def enter(**login):
    return connect(port=broker.port, **login)


def alone(function):
    """A check that begins when the clients of those before it are gone: it looks at lists of all."""

    @functools.wraps(function)
    def run():
        until(lambda: rows("list_connections", "state") == [], "the end of other clients")
        function()

    return check(run)


def peer_port(c):
    return c.sock.getsockname()[1]


def forced(c, reason):
    """The connection is closed as an administrator's."""
    c.closes(320, f"CONNECTION_FORCED - {reason}")


@alone
def the_columns_of_a_connection():
    before = int(time.time() * 1000) - 1000
    c = enter(heartbeat=30, frame_max=8192, channel_max=7)
    c.channel(1)
    c.channel(5)
    port = peer_port(c)
    eq(
        ctl("list_connections"),
        f"Listing connections ...\nuser\tpeer_host\tpeer_port\tstate\nguest\t127.0.0.1\t{port}\trunning\n",
    )
    columns = "name port host peer_port peer_host ssl ssl_protocol ssl_cipher peer_cert_subject state channels protocol"
    columns += " auth_mechanism user vhost timeout frame_max channel_max send_pend"
    values = [f"127.0.0.1:{port} -> 127.0.0.1:{broker.port}", broker.port, "127.0.0.1", port, "127.0.0.1", "false"]
    values += ["", "", "", "running", 2, "{0,9,1}", "PLAIN", "guest", "/", 30, 8192, 7, 0]
    eq(ctl("list_connections", "-s", *columns.split()), "\t".join(map(str, values)) + "\n")
    assert '{"capabilities",[{"publisher_confirms",true}' in ctl("list_connections", "client_properties")
    traffic = "connected_at recv_oct recv_cnt send_oct send_cnt".split()
    one = row("list_connections", *traffic)
    assert before < one["connected_at"] < time.time() * 1000 + 1000, one
    c.channel(2)
    two = row("list_connections", *traffic)
    eq(two["recv_oct"] - one["recv_oct"], 5 + 8, "bytes of a channel.open")
    eq((two["recv_cnt"] - one["recv_cnt"], two["send_cnt"] - one["send_cnt"]), (1, 1), "reads and writes")
    assert two["send_oct"] > one["send_oct"]
    c.close()


@alone
def connections_that_are_not_open():
    c = Connection(port=broker.port)
    until(lambda: rows("list_connections", "state"), "the connection")
    eq(ctl("list_connections", "-s", "state", "user", "vhost", "auth_mechanism"), "starting\t\t\t\n")
    c.start()
    c.start_ok()
    c.wait(0, "connection.tune")
    eq(ctl("list_connections", "-s", "state", "user", "vhost"), "tuning\tguest\t\n")
    c.close()
    until(lambda: rows("list_connections", "state") == [], "its end")


@alone
def one_is_closed():
    c, other = enter(), enter()
    pid = row("list_connections", "pid", "peer_port", peer_port=peer_port(c))["pid"]
    shown = by_target("go\naway", "go\\012away")
    eq(ctl("close_connection", pid, "go\naway"), f"Closing connection {pid}, reason: {shown}...\n")
    forced(c, "go away")
    ctl("close_connection", pid, "again")
    eq(len(pid.split(".")), 4, "node, start, connection, channel")
    ctl("close_connection", pid.replace(".0>", ".1>"), "a channel's pid")
    ctl("close_connection", "<other@host.1.2.0>", "another node's")
    ctl("close_connection", f"<other@host.1.{2**64 - 1}.0>", "the ids of a cluster take all 64 bits")
    for wrong in "x", "<x>", "<1.2.3>", pid[:-1], "":
        assert "is not a valid pid" in ctl("close_connection", wrong, "why", code=69)
    other.channel(1)
    until(lambda: len(rows("list_connections", "name")) == 1, "the end of the first")
    name = row("list_connections", "name")["name"]
    ctl("close_connection", name, "by name")
    forced(other, "by name")


@alone
def all_are_closed():
    ctl("add_vhost", "v")
    ctl("set_permissions", "-p", "v", "guest", ".*", ".*", ".*")
    ctl("add_user", "anna", "x")
    ctl("set_permissions", "anna", ".*", ".*", ".*")
    a, b, anna, v = enter(), enter(), enter(user="anna", password="x"), enter(vhost="v")
    eq(ctl("close_all_user_connections", "anna", "user"), "Closing connections of user anna, reason: user...\n")
    forced(anna, "user")
    ctl("close_all_user_connections", "", "nobody")
    until(lambda: len(rows("list_connections", "state")) == 3, "the end of hers")
    eq(
        ctl("close_all_connections", "--limit", "1", "one"),
        "Closing 1 connections in vhost /, reason: one...\nClosed 1 connections\n",
    )
    eq(sorted(row["state"] for row in rows("list_connections", "state")), ["closed", "running", "running"])
    begin = time.monotonic()
    eq(ctl("close_all_connections", "--per-connection-delay", "700", "rest").splitlines()[-1], "Closed 1 connections")
    assert time.monotonic() - begin >= 0.7
    reasons = sorted(c.wait(0, "connection.close").reply_text for c in (a, b))
    eq(reasons, ["CONNECTION_FORCED - one", "CONNECTION_FORCED - rest"])
    v.channel(1)
    eq(ctl("close_all_connections", "--global", "all").splitlines()[-1], "Closed 1 connections")
    forced(v, "all")
    ctl("close_all_connections", "-p", "none", "why")
    ctl("close_all_connections", "--limit", "x", "why", code=64)


@alone
def the_columns_of_a_channel():
    c = enter()
    plain, confirming, transactional = c.channel(1), c.channel(2), c.channel(3)
    q = plain.queue(unique(), exclusive=False, auto_delete=True)
    plain.rpc("basic.qos", prefetch_count=2)
    plain.rpc("basic.qos", prefetch_count=7, global_=True)
    plain.consume(q, "a")
    plain.consume("", "b")
    for channel in (plain, confirming):
        channel.rpc("confirm.select")
        channel.publish("", q, body=b"x")
        channel.confirms(1)
    plain.deliveries(2)
    transactional.rpc("tx.select")
    transactional.publish("", q, body=b"x")
    transactional.publish("", q, body=b"x")
    transactional.queue("own")
    plain.publish("", "own", body=b"y")
    plain.publish("", "own", body=b"y")
    tag = until(lambda: transactional.get("own", no_ack=False), "the message").delivery_tag
    transactional.get("own", no_ack=False)
    transactional.ack(tag)
    transactional.count("own")
    port = peer_port(c)
    pid = row("list_connections", "pid")["pid"]
    eq(
        ctl("list_channels"),
        "Listing channels ...\npid\tuser\tconsumer_count\tmessages_unacknowledged\n"
        + "".join(f"{pid[:-2]}{n}>\tguest\t{rest}\n" for n, rest in ((1, "2\t2"), (2, "0\t0"), (3, "0\t1"))),
    )
    columns = "connection name number vhost transactional confirm messages_uncommitted acks_uncommitted"
    columns = [*columns.split(), "messages_unconfirmed", "prefetch_count", "global_prefetch_count"]
    name = f"127.0.0.1:{port} -> 127.0.0.1:{broker.port}"
    rest = ["1\t/\tfalse\ttrue\t0\t0\t0\t2\t7", "2\t/\tfalse\ttrue\t0\t0\t0\t0\t0"]
    rest += ["3\t/\ttrue\tfalse\t2\t1\t0\t0\t0"]
    eq(sorted(ctl("list_channels", "-s", *columns).splitlines()), [f"{pid}\t{name} ({row[0]})\t{row}" for row in rest])
    confirming.close()
    eq([row["number"] for row in rows("list_channels", "number")], [1, 3])
    c.end()


@alone
def sessions_of_the_broker_are_no_channels():
    """Dead letters that must arrive are published by a session without a connection."""
    c = enter()
    ch = c.channel(1)
    ch.queue("letters", exclusive=False)
    letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "letters"}
    letters |= {"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish", "x-message-ttl": 1}
    ch.queue("dying", exclusive=False, durable=True, arguments={"x-queue-type": "quorum", **letters})
    ch.publish("", "dying", body=b"x")
    until(lambda: ch.count("letters") == 1, "the dead letter")
    eq([row["number"] for row in rows("list_channels", "number")], [1])
    eq(rows("list_consumers", "queue_name"), [])
    c.end()


@alone
def the_columns_of_a_consumer():
    clients = [enter() for _ in range(4)]  # so that some queues are on another shard than their consumers
    wanted = []
    pids = {row["peer_port"]: row["pid"] for row in rows("list_connections", "pid", "peer_port")}
    for c in clients:
        ch = c.channel(9)
        ch.queue("own" + str(peer_port(c)))
        pid = pids[peer_port(c)][:-2] + "9>"
        for n in range(4):
            q = ch.queue(f"q{n}", exclusive=False)
            ch.rpc("basic.qos", prefetch_count=n)
            ch.consume(q, f"t{n}", no_ack=n == 3, arguments={"x-priority": n, "a": "b"} if n else {})
            arguments = f'[{{"x-priority",{n}}},{{"a","b"}}]' if n else "[]"
            wanted.append(f"q{n}\t{pid}\tt{n}\t{'false' if n == 3 else 'true'}\t{n}\ttrue\t{arguments}")
    ch.consume("amq.rabbitmq.reply-to", "no queue has it", no_ack=True)
    lines = ctl("list_consumers").splitlines()
    eq(lines[0], "Listing consumers in vhost / ...")
    eq(lines[1].split(), "queue_name channel_pid consumer_tag ack_required prefetch_count active arguments".split())
    eq(sorted(lines[2:]), sorted(wanted))
    ch.rpc("basic.cancel", consumer_tag="t0")
    eq(len(rows("list_consumers", "activity_status")), len(wanted) - 1)
    one = ch.queue("one at a time", arguments={"x-single-active-consumer": True})
    for tag in "first", "second":
        ch.consume(one, tag)
    status = {row["consumer_tag"]: row for row in rows("list_consumers", "consumer_tag", "active", "activity_status")}
    eq([status["first"]["active"], status["first"]["activity_status"]], [True, "single_active"])
    eq([status["second"]["active"], status["second"]["activity_status"]], [False, "waiting"])
    eq(status["t1"]["activity_status"], "up")
    ctl("add_vhost", "empty")
    eq(ctl("list_consumers", "-p", "empty"), "Listing consumers in vhost empty ...\n")
    for c in clients:
        c.end()


@alone
def the_columns_of_a_queue():
    c = enter()
    ch = c.channel(1)
    ch.rpc("basic.qos", prefetch_count=2)
    ch.queue("kept", exclusive=False, durable=True)
    ch.queue("mine")
    ch.queue("quorum", exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    for size, props in ((5, {"delivery_mode": 2, "timestamp": 1700000000}), (4, {"delivery_mode": 1}), (3, None)):
        ch.publish("", "kept", body=b"x" * size, props=props)
    ch.rpc("confirm.select")
    ch.publish("", "mine", props={"delivery_mode": 2})
    ch.confirms(1)
    ch.consume("kept", "tag", exclusive=True)
    ch.deliveries(2)
    columns = {
        "messages_ready": (1, 1),
        "messages_unacknowledged": (2, 0),
        "messages_ram": (3, 1),
        "messages_ready_ram": (1, 1),
        "messages_unacknowledged_ram": (2, 0),
        "messages_persistent": (1, 0),
        "message_bytes": (12, 0),
        "message_bytes_ready": (3, 0),
        "message_bytes_unacknowledged": (9, 0),
        "message_bytes_ram": (12, 0),
        "message_bytes_persistent": (5, 0),
        "head_message_timestamp": (1700000000, ""),
        "consumers": (1, 0),
        "exclusive_consumer_tag": ("tag", ""),
        "exclusive_consumer_pid": (row("list_channels", "pid")["pid"], ""),
        "owner_pid": ("", row("list_connections", "pid")["pid"]),
        "leader": ("", ""),
        "disk_reads": (0, 0),
        "disk_writes": (1, 0),
    }
    for i, name in enumerate(("kept", "mine")):
        wanted = {column: values[i] for column, values in columns.items()}
        eq(row("list_queues", "name", *columns, name=name), {"name": name, **wanted})
    share = {name: row("list_queues", "name", "consumer_capacity", name=name)["consumer_capacity"] for name in ("kept", "mine")}
    assert 0 <= share["kept"] < 1 and share["mine"] == 0, share  # a message waits for the one's consumer, the other has none
    one = row("list_queues", "name", "type", "leader", "members", "online", "pid", "memory", name="quorum")
    assert one["members"] == one["online"] == [one["leader"]] and one["pid"].startswith(f"<{one['leader']}."), one
    assert 100 < one["memory"] < row("list_queues", "name", "memory", name="kept")["memory"]
    ctl("close_connection", one["pid"], "a queue is no connection")
    eq(rows("list_queues", "--online", "name"), rows("list_queues", "name"))
    eq(rows("list_queues", "--offline", "name"), [])
    eq(ctl("list_unresponsive_queues"), "Listing unresponsive queues for vhost / ...\n")
    c.end()


@alone
def mistakes():
    assert "Info key(s) bar,foo are not supported" in ctl("list_connections", "foo", "pid", "bar", code=64)
    assert "not enough arguments." in ctl("close_connection", "x", code=64)


with TokkiMQ(options=["--shards=2"]) as broker:
    main()
