# SPDX-License-Identifier: Apache-2.0
# Keys of the HTTP and WebSocket listeners: timeouts, limits, the access log, and answers without statistics.
# timeout: 180
import http.client
import os
import re
import socket
import time
from pathlib import Path

from broker import free_port
from certificates import Authority
from configured import Configured, assert_refused
from harness import PATIENCE, TOKKI, check, eq, main, skip, until
from login_service import LoginService
from management import Api
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")
GUEST = {"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="}
# A connection that stays silent is closed after 60 s by default, so no wait here may be that long.
WAIT = min(3 * PATIENCE, 50)


def says_close(connection):
    connection.request("GET", "/api/whoami", headers=GUEST)
    answer = connection.getresponse()
    answer.read()
    eq(answer.status, 200)
    return answer.will_close


def assert_closed_after(port, sent):
    with socket.create_connection(("127.0.0.1", port), timeout=WAIT) as client:
        try:
            client.sendall(sent)
            while client.recv(4096):
                pass
        except ConnectionError:
            pass


@check
def each_listener_has_its_own_timeouts():
    tls_port, metrics_port = free_port(), free_port()
    conf = f"""
        management.listener.server.request_timeout = 1000
        management.ssl.port = {tls_port}
        management.ssl.certfile = {CERTIFICATE}
        management.ssl.keyfile = {KEY}
        management.ssl.request_timeout = 600000
        management.ssl.max_keepalive = 3
        prometheus.tcp.request_timeout = 600000
    """
    terms = "[{rabbitmq_prometheus, [{tcp_config, [{cowboy_opts, [{idle_timeout, 1000}]}]}]}]."
    plugins = "[rabbitmq_management, rabbitmq_prometheus]."
    with Configured(conf, terms, ["--metrics-port", str(metrics_port)], plugins=plugins) as broker:
        secure = http.client.HTTPSConnection("127.0.0.1", tls_port, context=authority.client(), timeout=WAIT)
        eq(says_close(secure), False)
        assert_closed_after(broker.http_port(), b"")
        assert_closed_after(broker.http_port(), b"GET /api/whoami HTTP/1.1\r\nHost: a\r\n\r\n")
        assert_closed_after(metrics_port, b"POST /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf")
        eq([says_close(secure), says_close(secure)], [False, True])


@check
def a_slow_login_does_not_count_as_the_silence_of_its_client():
    def answer_after_the_timeout(kind, fields):
        assert_closed_after(broker.http_port(), b"")
        return "allow administrator"

    conf = LoginService(answer_after_the_timeout).settings() + "auth_backends.1 = http\n"
    with Configured(conf + "management.tcp.request_timeout = 3000\n") as broker:
        eq(says_close(http.client.HTTPConnection("127.0.0.1", broker.http_port(), timeout=WAIT)), False)


@check
def a_client_that_stops_reading_is_closed():
    def is_established(client):
        """As the broker's end of the connection is: the client's hears nothing while its window is full."""
        rows = (line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines())
        ports = [f"{end[1]:04X}" for end in (client.getpeername(), client.getsockname())]
        return any([row[1][-4:], row[2][-4:]] == ports and row[3] == "01" for row in rows)

    conf = "management.tcp.idle_timeout = 3000\nmanagement.tcp.request_timeout = 600000\n"
    with Configured(conf) as broker, socket.socket() as client:
        for name in "abcdefgh":
            Api(broker.http_port()).put(f"/global-parameters/{name}", {"value": "x" * 50_000})
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(WAIT)
        client.connect(("127.0.0.1", broker.http_port()))
        head = f"GET /api/global-parameters HTTP/1.1\r\nHost: a\r\nAuthorization: {GUEST['Authorization']}\r\n\r\n"
        client.sendall(100 * head.encode())
        eq(client.recv(12), b"HTTP/1.1 200")
        until(lambda: not is_established(client), "the end of the connection", WAIT)


@check
def what_is_not_followed_is_named():
    terms = "[{rabbitmq_management, [{colour, blue}]}, {rabbitmq_auth_backend_oauth2, [{size, 1}]}]."
    conf = "management.tcp.port = 0\nmanagement.tcp.backlog = 5\n"
    with Configured(conf, terms, environment={"TOKKI_MANAGEMENT_PORT": None}, starts=False) as broker:
        code, said = broker.check()
        eq(code, 0, said)
        for name in "rabbitmq_management.colour", "rabbitmq_auth_backend_oauth2.size":
            assert f"there is no setting '{name}', so the term is ignored" in said, said
        assert "'management.tcp.backlog' has no effect" in said, said
        assert "'management.tcp.port' has no effect" not in said, said
    for options in "{listener, [{fd, 7}]}", "{ssl_config, [{verify_fun, mine}]}":
        assert_refused("--lenient does not pass over it", terms=f"[{{rabbitmq_management, [{options}]}}].")


@check
def requests_are_written_to_the_access_log():
    with Configured(starts=False) as broker:
        directory = Path(broker.directory, "new", "http")
        broker.write("rabbitmq.conf", f"management.http_log_dir = {directory}\nmanagement.path_prefix = /mq\n")
        broker.start()
        client = http.client.HTTPConnection("127.0.0.1", broker.http_port(), timeout=WAIT)
        client.request("GET", "/mq/api/whoami?hush=1", headers={**GUEST, "Referer": "here", "User-Agent": 'a "b"'})
        length = len(client.getresponse().read())
        eq(Api(broker.http_port(), "no\nbody", "hush", prefix="/mq/api").send("DELETE", "/vhosts/a")[0], 401)
        eq(Api(broker.http_port(), None).send("GET", "/none", headers={"Authorization": "Bearer hush"})[0], 404)
        Api(broker.http_port(), None).send("GET", "/auth/hash_password/hush", headers={"Referer": "a?hush"})
        until(lambda: sum(file.read_text().count("\n") for file in directory.iterdir()) >= 4, "the lines")
        files = sorted(directory.iterdir())
        assert all(re.fullmatch(r"access\.log\.\d{4}_\d\d_\d\d_\d\d", file.name) for file in files), files
        text = "".join(file.read_text() for file in files)
        lines = re.sub(r"\[\d\d/\w{3}/\d{4}(:\d\d){3} [+-]\d{4}\]", "TIME", text).splitlines()
        eq(lines[0], rf'127.0.0.1 - guest TIME "GET /mq/api/whoami HTTP/1.1" 200 {length} "here" "a \x22b\x22"')
        assert lines[1].startswith(r'127.0.0.1 - no\x0abody TIME "DELETE /mq/api/vhosts/a HTTP/1.1" 401 '), lines
        assert lines[2].startswith('127.0.0.1 - - TIME "GET /api/none HTTP/1.1" 404 '), lines
        assert len(lines) == 4 and "hush" not in text, text
    assert_refused("cannot open the HTTP access log", f"management.http_log_dir = {os.devnull}/log\n")


@check
def an_access_log_that_hangs_holds_up_no_request():
    with Configured(starts=False) as broker:
        directory = Path(broker.directory, "http")
        broker.write("rabbitmq.conf", f"management.http_log_dir = {directory}\n")
        broker.start()
        api, now = Api(broker.http_port()), time.time()
        # Opening a pipe that nobody reads hangs like a write to a frozen disk. The next hour may begin meanwhile.
        pipes = [directory / time.strftime("access.log.%Y_%m_%d_%H", time.gmtime(at)) for at in (now, now + 3600)]
        for pipe in pipes:
            pipe.unlink(missing_ok=True)
            os.mkfifo(pipe)
        for _ in range(3):
            eq(api.get("/whoami")["name"], "guest")
        readers = [open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) for pipe in pipes]
        written = bytearray()

        def has_all_lines():
            written.extend(b"".join(reader.read() or b"" for reader in readers))
            return written.count(b"GET /api/whoami") == 3

        until(has_all_lines, "the lines that have waited")


@check
def statistics_can_be_turned_off():
    for conf, has_totals in (
        ("management.disable_stats = true\n", False),
        ("management_agent.disable_metrics_collector = true\nmanagement.enable_queue_totals = true\n", True),
    ):
        with Configured(conf) as broker:
            api = Api(broker.http_port())
            connection = connect(port=broker.port)
            channel = connection.channel()
            channel.queue("q")
            channel.publish("", "q", b"x")
            until(lambda: channel.count("q") == 1, "the message is in the queue")
            overview = api.get("/overview")
            eq((overview["disable_stats"], overview["enable_queue_totals"]), (True, has_totals))
            eq((overview["object_totals"]["queues"], "queue_totals" in overview), (1, False))
            for queue in api.get("/queues")[0], api.get("/queues/%2F?page=1")["items"][0], api.get("/queues/%2F/q"):
                eq((queue["name"], queue.get("messages"), "memory" in queue), ("q", 1 if has_totals else None, False))
            eq(sorted(api.get("/connections")[0]), ["name", "node", "user", "vhost"])
            for node in api.get("/nodes")[0], api.get(f"/nodes/{overview['node']}"):
                eq((node["running"], "mem_used" in node), (True, False))
            for vhost in api.get("/vhosts")[0], api.get("/vhosts/%2F"):
                eq((vhost["name"], "messages" in vhost), ("/", False))
            eq(api.get("/exchanges/%2F/amq.topic")["type"], "topic")
            for path in "/channels", "/vhosts/%2F/channels", "/consumers", "/consumers/%2F":
                eq(api.get(path, 400)["reason"], "Stats in management UI are disabled on this node")
                eq(api.send("GET", path, headers={"X-With-Statistics": "true"})[0], 200)
            assert b'"memory"' in api.send("GET", "/queues", headers={"X-With-Statistics": "true"})[2]
            assert "q\t1" in broker.ctl("list_queues")
            connection.close()


@check
def a_request_can_do_without_statistics():
    with Configured("management.enable_queue_totals = true\n") as broker:
        api = Api(broker.http_port())
        api.put("/queues/%2F/q")
        eq(api.get("/overview")["disable_stats"], False)
        plain, full = api.get("/queues?disable_stats=true")[0], api.get("/queues")[0]
        eq((plain["messages"], "memory" in plain, "memory" in full), (0, False, True))


@check
def a_queue_without_statistics_shows_its_policies():
    with Configured("") as broker:
        api = Api(broker.http_port())
        api.put("/queues/%2F/q")
        api.put("/policies/%2F/ttl", {"pattern": "q", "definition": {"message-ttl": 5}})
        api.put("/operator-policies/%2F/cap", {"pattern": "q", "definition": {"max-length": 7}})
        [row] = api.get("/queues?disable_stats=true")
        shown = [row.get(name) for name in ("policy", "operator_policy", "effective_policy_definition")]
        eq(shown, ["ttl", "cap", {"message-ttl": 5, "max-length": 7}])


@check
def the_request_for_a_websocket_has_limits():
    def status(path="/ws", **more):
        headers = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Host": "a"}
        headers["Sec-WebSocket-Key"] = "A" * 22 + "=="
        lines = "".join(f"{name}: {value}\r\n" for name, value in {**headers, **more}.items())
        with socket.create_connection(("127.0.0.1", port), timeout=WAIT) as client:
            client.sendall(f"GET {path} HTTP/1.1\r\n{lines}\r\n".encode())
            return int(client.makefile("rb").readline().split()[1])

    port = free_port()
    limits = {"request_line_length": 30, "headers": 6, "header_name_length": 25, "header_value_length": 20000}
    conf = "".join(f"web_stomp.cowboy_opts.max_{name} = {value}\n" for name, value in limits.items())
    conf += f"web_stomp.tcp.port = {port}\nstomp.listeners.tcp = none\n"
    with Configured(conf, plugins="[rabbitmq_web_stomp]."):
        eq([status("/ws?" + "a" * length) for length in (13, 14)], [101, 414])
        eq([status(Cookie="a" * length) for length in (20000, 20001)], [101, 431])
        eq([status(**{"a" * length: "b"}) for length in (25, 26)], [101, 431])
        eq(status(a="1", b="2"), 431)


@check
def the_loopback_backend_admits_only_this_machine():
    """The address in a load balancer's header stands for another machine."""

    def logs_in(address):
        with socket.create_connection(("127.0.0.1", port), timeout=WAIT) as client:
            client.sendall(f"PROXY TCP4 {address} 127.0.0.1 1000 {port}\r\n".encode())
            client.sendall(b"CONNECT\nlogin:guest\npasscode:guest\n\n\0")
            return client.makefile("rb").readline() == b"CONNECTED\n"

    port = free_port()
    conf = f"loopback_users = none\nstomp.listeners.tcp.1 = {port}\nstomp.proxy_protocol = true\n"
    with Configured(conf + "auth_backends.1 = internal_loopback\n", plugins="[rabbitmq_stomp].") as broker:
        eq([logs_in("127.0.0.1"), logs_in("192.0.2.1")], [True, False])
        until(lambda: b"the backend is internal_loopback" in broker.log(), "the log names the reason")


main()
