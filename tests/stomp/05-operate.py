# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# What an operator does: plugins on a running node, listings, drain, settings, TLS, load balancers, other backends.
import base64
import socket

from broker import answers, free_port
from certificates import Authority
from harness import *
from login_service import LoginService
from management import Api
from stomp_client import Client, Server, dial
from websocket_client import BINARY, PING, PONG, WebSocket, ws_frame

if not TOKKI:
    skip("starts TokkiMQ brokers")


@check
def listeners_follow_plugins_and_maintenance():
    with Server(plugins="rabbitmq_management") as server:
        api = Api(server.broker.http_port())

        def plugins(*words, **options):
            return server.ctl(*words, tool="rabbitmq-plugins", **options)

        def listed():
            rows = api.get("/overview")["listeners"]
            return {row["protocol"]: row["port"] for row in rows if "stomp" in row["protocol"]}

        assert not answers(server.port) and not listed()
        with socket.create_server(("", server.web_port)):
            assert f"port {server.web_port} is taken" in plugins("enable", "rabbitmq_web_stomp", fails=True)
        plugins("enable", "rabbitmq_web_stomp")
        eq(listed(), {"stomp": server.port, "http/web-stomp": server.web_port})
        api.get("/health/checks/protocol-listener/stomp1.2")
        server.ctl("check_protocol_listener", "web-stomp", tool="rabbitmq-diagnostics")
        client, ch = server.client(), server.amqp()
        plugins("disable", "rabbitmq_stomp")
        client.error("connection_forced", "its plugin was disabled")
        ch.quiet()
        ch.c.close()
        assert not answers(server.port) and not answers(server.web_port) and not listed()
        server.ctl("drain", tool="rabbitmq-upgrade")
        plugins("enable", "rabbitmq_stomp")
        assert not answers(server.port)
        server.ctl("revive", tool="rabbitmq-upgrade")
        assert not answers(server.web_port)
        client = server.client()
        server.ctl("stop_app")
        client.error("connection_forced", "shutdown")
        server.ctl("start_app")
        server.client().disconnect()


@check
def connections_are_listed_blocked_and_closed():
    with Server() as server:
        api, ch = Api(server.broker.http_port()), server.amqp()
        plain, web = server.client(accept_version="1.1"), Client(server.websocket()).login().subscribe("/queue/q")
        assert f"{plain.connected['session']}\t127.0.0.1:" in server.ctl("list_stomp_connections")
        rows = sorted(server.ctl("list_stomp_connections", "version", "protocol", "ssl").splitlines())
        eq(rows, ["1.1\tSTOMP 1.1\tfalse", "1.2\tWeb STOMP 1.2\tfalse"])
        eq([consumer["consumer_tag"] for consumer in api.get("/consumers")], ["T_1"])

        def states():
            return {row["protocol"]: row["state"] for row in api.get("/connections")}

        plain.publish("/queue/q", b"the last")
        server.ctl("set_disk_free_limit", "900000GB")
        until(lambda: states()["STOMP 1.1"] == "blocking")
        plain.send("SEND", b"waits", destination="/queue/q")
        until(lambda: states()["STOMP 1.1"] == "blocked")
        eq(web.message().body, b"the last")
        web.subscribe("/topic/consumers.go.on", id=2)
        eq(web.frames, [])
        server.ctl("set_disk_free_limit", "1MB")
        eq(web.message().body, b"waits")
        server.ctl("close_all_connections", "go away")
        web.error("connection_forced", "CONNECTION_FORCED - go away")
        ch.c.close()


@check
def the_event_of_a_connection_has_its_channel_and_a_product():
    with Server() as server:
        server.ctl("enable", "rabbitmq_event_exchange", tool="rabbitmq-plugins")
        ch = server.amqp()
        ch.bind(queue := ch.queue(), "amq.rabbitmq.event", "connection.created")
        client = server.client()
        headers = until(lambda: ch.get(queue), "the event").props["headers"]
        eq(headers["peer_port"], client.sock.getsockname()[1])
        eq((headers.get("channels"), headers["client_properties"]), (1, ['{<<"product">>,longstr,<<"STOMP client">>}']))


@check
def settings_of_stomp():
    own = "implicit_connect = true", "hide_server_info = true", "default_nack_requeue = false", "default_vhost = v"
    own += "default_user = u", "default_pass = secret", "default_topic_exchange = amq.direct", "trailing_lf = false"
    node = "default_vhost = v", "default_user = u", "default_pass = secret"
    with Server(*node, *(f"stomp.{line}" for line in own), "stomp.max_connections = 2") as server:
        client = server.raw().subscribe("/exchange/amq.direct/k", ack="client", prefetch_count=1)
        other = server.client(login=None)
        assert "server" not in other.connected and other.input == b""
        server.raw().ends()
        other.publish("/topic/k", b"dropped", b"next")
        client.call("NACK", message_id=client.message()["message-id"])
        eq((client.message().body, client.frames), (b"next", []))
        assert "secret" not in server.ctl("environment").replace("/run/secrets/", "").replace("_secret =", " =").replace(".secret_key =", " =")


@check
def settings_of_websocket():
    own = "ws_path = /stomp", "ws_frame = binary", "use_http_auth = true", "ws_opts.max_frame_size = 999"
    own += "allow_origins.1 = https://a.example", "allow_origins.2 = https://b.example", "ws_opts.idle_timeout = 4000"
    with Server("stomp.default_user = none", *(f"web_stomp.{line}" for line in own)) as server:
        good = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode(), "Origin": "https://a.example"}
        eq(server.websocket(path="/stomp", headers={"Origin": "https://a.example.org"}).status, 403)
        nobody = Client(server.websocket(path="/stomp"))
        nobody.send("CONNECT")
        nobody.error("Bad CONNECT", "Missing login or passcode header(s)")
        large, silent = (Client(server.websocket(path="/stomp", headers=good)).login(login=None) for _ in range(2))
        eq(large.sock.opcode, BINARY)
        large.sock.sendall(b"\n" * 1000)
        large.ends()
        eq(large.sock.close_code, 1009)
        eq(silent.sock.frame()[0], PING)
        silent.sock.sock.sendall(ws_frame(PONG))
        eq(silent.sock.frame()[0], PING)
        silent.ends()


@check
def tls_and_websocket_behind_a_load_balancer():
    authority, port, web_port = Authority(), free_port(), free_port()
    certificate, key = authority.sign("broker")
    options = f"cacertfile = {authority.file}", f"certfile = {certificate}", f"keyfile = {key}", "verify = verify_peer"
    settings = [f"{begin}.{line}" for begin in ("ssl_options", "web_stomp.ssl") for line in options]
    settings += [f"stomp.listeners.ssl.1 = {port}", f"web_stomp.ssl.port = {web_port}", "stomp.ssl_cert_login = true"]
    settings += ["stomp.proxy_protocol = true", "web_stomp.proxy_protocol = true", "ssl_cert_login_from = common_name"]
    with Server(*settings, "default_user = device") as server:
        tls, header = authority.client(*authority.sign("device")), b"PROXY TCP4 192.0.2.7 192.0.2.1 5 6\r\n"
        plain = Client(dial(port, tls, header)).login(login=None)
        web = Client(WebSocket(dial(web_port, tls, header))).login(login=None)
        for client in plain, web:
            client.publish("/queue/q", *[b"x" * 1500000] * 5)
            assert client.subscribe("/queue/q").bodies(5) == [b"x" * 1500000] * 5
            client.call("UNSUBSCRIBE", id=1)
        rows = server.ctl("list_stomp_connections", "user", "peer_host", "ssl_protocol")
        eq(rows, "device\t192.0.2.7\ttlsv1.3\n" * 2)
        web.disconnect()
        guest = Client(dial(server.port, before=header))
        guest.send("CONNECT")
        guest.error("Bad CONNECT", "non-loopback access denied")


@check
def a_connection_is_one_of_the_channels_of_its_user():
    with Server("stomp.implicit_connect = true") as server:
        api = Api(server.broker.http_port())
        api.put("/user-limits/guest/max-channels", {"value": 1})
        first = server.client()
        for command in "CONNECT", "SEND":
            refused = server.raw()
            refused.send(command, login="guest", passcode="guest", destination="/queue/q")
            refused.error("Processing error", "maximum allowed user limit of (1)")
            refused.ends()
        first.disconnect()
        until(lambda: not api.get("/connections"), "the end of the connections")
        server.client().publish("/queue/q", b"1")


@check
def every_step_waits_for_an_authorization_backend():
    service = LoginService(lambda _, fields: "deny" if "secret" in fields.values() else "allow")
    with Server("auth_backends.1 = http", service.settings()) as server:
        client = server.client(login="u").subscribe("/topic/a").subscribe("/queue/q", id=2)
        client.publish("/queue/q", b"1", reply_to="/temp-queue/r")
        eq(client.message().body, b"1")
        client.call("BEGIN", transaction="t")
        client.send("SEND", b"2", destination="/topic/a", transaction="t")
        client.call("COMMIT", transaction="t")
        eq(client.message().body, b"2")
        for command, destination in itertools.product(("SEND", "SUBSCRIBE"), ("/topic/secret", "/queue/secret")):
            client = server.client(login="u")
            client.send(command, destination=destination)
            client.error("access_refused", "ACCESS_REFUSED - ")


main()
