# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# What an operator does: listings, alarms, limits, TLS, WebSocket, other backends, kill -9.
from urllib.parse import quote

from amqp10_client import *
from broker import free_port
from certificates import Authority
from harness import *
from login_service import LoginService
from management import Api
from stomp_client import Server
from tokens import Issuer
from websocket_client import WebSocket

if not TOKKI:
    skip("starts TokkiMQ brokers")


def may_not_declare(s, queue):
    Session(s.peer, 1).ask("PUT", f"/queues/{queue}", {})
    s.fails("end", "unauthorized-access", queue)


@check
def connections_sessions_and_links_are_listed():
    with Server(plugins="rabbitmq_management,rabbitmq_amqp1_0") as server:
        api, s = Api(server.broker.http_port()), session_at(server.broker, properties=symbols({"product": "mine"}))
        s.sender("q", name="in").put(b"1")
        s.receiver("/queues/q", 5, name="out").get()
        (row,) = api.get("/connections")
        eq((row["protocol"], row["container_id"], row["client_properties"]), ("AMQP 1-0", "test", {"product": "mine"}))
        (session,) = api.get(path := f"/connections/{quote(row['name'])}/sessions")
        (into,), (out,) = session["incoming_links"], session["outgoing_links"]
        eq((into["link_name"], into["target_address"], into["delivery_count"]), ("in", "q", 1))
        eq((out["queue_name"], out["credit"], session["outgoing_unsettled_deliveries"]), ("q", 4, 1))
        api.put("/users/other", {"password": "p", "tags": "management"})
        eq(api.as_user("other", "p").get(path), [])
        ch = server.amqp()
        eq(server.ctl("list_amqp10_connections", "container_id", "user", "sessions"), "test\tguest\t1\n")
        eq(server.ctl("list_consumers", "queue_name", "consumer_tag"), "q\tout\n")
        s.sender("slow").put(b"1", b"2")
        s.receiver("slow", 1).get()
        until(lambda: api.get("/queues/%2F/slow")["consumer_details"][0].get("held_back_by") == "no credit")
        ch.c.close()
        server.ctl("close_all_connections", "go away")
        s.fails("close", "connection:forced", "Connection forced: go away")
        s.peer.ends()


@check
def the_log_names_the_container_and_its_errors():
    with Server() as server:
        Receiver(s := session_at(server.broker), "/exchanges/amq.topic/a")
        s.fails("detach", "invalid-field", "receive from /queues/QUEUE")
        s.peer.send("close", error=Fields("error", condition="amqp:internal-error", description="no\ndatabase"))
        until(lambda: b"the client reports amqp:internal-error: no?database" in server.broker.log())
        assert b"container 'test' using SASL mechanism PLAIN" in server.broker.log()


@check
def a_refused_dynamic_sender_creates_no_queue():
    with Server(plugins="rabbitmq_management,rabbitmq_event_exchange") as server:
        ch = server.amqp()
        ch.bind(events := ch.queue("events"), "amq.rabbitmq.event", "queue.created")
        ch.consume(events, no_ack=True)
        server.ctl("set_permissions", "guest", ".*", "^$", ".*")
        Sender(s := session_at(server.broker), None, target=Fields("target", dynamic=True))
        s.fails("detach", "unauthorized-access", "write access")
        ch.queue("next")
        while (name := ch.delivery().props["headers"]["name"]) != "next":
            eq(name, events)


@check
def a_queue_beyond_the_limit_is_forbidden():
    with Server() as server:
        server.ctl("set_vhost_limits", '{"max-queues": 1}')
        s = session_at(server.broker)
        eq([s.request("PUT", f"/queues/{name}", {})[0] for name in "aba"], [201, 403, 200])


@check
def an_alarm_takes_credit_back_and_consumers_go_on():
    with Server() as server:
        s = session_at(server.broker)
        link = s.sender("q").put(b"the last")
        server.ctl("set_disk_free_limit", "900000GB")
        link.wait("flow", credit=0)
        eq(server.ctl("list_connections", "state"), "blocked\n")
        s.settle(s.receiver("q").get())
        until(lambda: server.ctl("list_queues", "messages") == "0\n")
        server.ctl("set_disk_free_limit", "1MB")
        assert link.wait("flow").credit > 0
        link.put(b"again")
        s.peer.close()


@check
def limits_and_timeouts():
    own = "session_max_per_connection = 1", "link_max_per_session = 2", "max_message_size = 1000"
    with Server(*own, "amqp1_0.default_user = none", "consumer_timeout = 300") as server:
        s = session_at(server.broker)
        eq((s.peer.mechanisms, s.peer.opened.channel_max), (["PLAIN", "AMQPLAIN"], 0))
        eq(Peer(server.broker.port).sasl("ANONYMOUS", b"").wait("outcome").code, 1)
        s.sender("q").put(bytes(900)).transfer(bytes(1001), part=100)
        s.fails("detach", "link:message-size-exceeded")
        s.receiver("q", 1).get()
        s.fails("end", "precondition-failed", "consumer_timeout")
        s.peer.close()
        s = session_at(server.broker)
        eq(s.begun.handle_max, 1)
        s.sender("q"), s.sender("q"), Sender(s, "q")
        s.fails("close", "connection:framing-error", "link_max_per_session")
        s.peer.ends()
    with Server("heartbeat = 1") as server:
        Peer(server.broker.port).sasl().open().fails("close", "resource-limit-exceeded")


@check
def tls_and_websocket():
    authority, port, web_port = Authority(), free_port(), free_port()
    certificate, key = authority.sign("broker")
    options = f"cacertfile = {authority.file}", f"certfile = {certificate}", f"keyfile = {key}", "verify = verify_peer"
    settings = [f"ssl_options.{line}" for line in options] + ["ssl_cert_login_from = common_name"]
    settings += [f"listeners.ssl.1 = {port}", f"web_amqp.tcp.port = {web_port}"]
    settings += ["auth_mechanisms.1 = PLAIN", "auth_mechanisms.2 = EXTERNAL"]
    with Server(*settings, plugins="rabbitmq_web_amqp") as server:
        secure = Peer(sock=dial(port, authority.client(*authority.sign("guest")))).sasl("EXTERNAL", b"").open()
        web = Peer(sock=WebSocket(dial(web_port), "amqp")).sasl().open()
        eq((web.mechanisms, web.sock.headers["sec-websocket-protocol"]), (["PLAIN"], "amqp"))
        Session(secure).sender("q").put(body := os.urandom(700_000))
        assert Session(web).receiver("q").get().data == body
        rows = sorted(server.ctl("list_amqp10_connections", "auth_mechanism", "ssl").splitlines())
        eq(rows, ["EXTERNAL\ttrue", "PLAIN\tfalse"])
        secure.close()
        web.close()


@check
def every_step_waits_for_an_authorization_backend():
    service = LoginService(lambda _, fields: "deny" if "secret" in fields.values() else "allow")
    with Server("auth_backends.1 = http", service.settings()) as server:
        s = session_at(server.broker, "u")
        link, relay = s.receiver("/topic/a"), s.sender(None)
        relay.put(message(b"in parts", properties={"to": "/exchanges/amq.topic/a"}), part=9)
        eq(link.get().data, b"in parts")
        eq(s.request("PUT", "/queues/open", {})[0], 201)
        may_not_declare(s, "secret")
        eq(s.request("PUT", "/auth/tokens", b"any")[0], 204)
        for kind, address in itertools.product((Sender, Receiver), ("/topic/secret", "secret")):
            kind(s, address)
            s.fails("detach", "unauthorized-access")
        relay.transfer(message(b"1", properties={"to": "/exchanges/amq.topic/secret"}))
        s.fails("detach", "unauthorized-access")
        s.peer.close()


@check
def a_token_is_renewed():
    issuer = Issuer()
    settings = "auth_oauth2.resource_server_id = rabbitmq", f"auth_oauth2.signing_keys.k1 = {issuer.public}"
    with Server("auth_backends.1 = oauth2", *settings) as server:
        s = session_at(server.broker, "", issuer.token("rabbitmq.configure:*/before rabbitmq.read:*/before"))
        (reader := Session(s.peer, 2)).receiver("before")
        eq(s.request("GET", "/queues/before")[1]["consumer_count"], 1)
        s.ask("PUT", "/auth/tokens", issuer.token("rabbitmq.configure:*/after").encode())
        reader.fails("detach", "unauthorized-access", "before")
        eq((s.pair[1].get().properties.subject, s.request("PUT", "/queues/after", {})[0]), ("204", 201))
        may_not_declare(s, "before")
        s.ask("PUT", "/auth/tokens", b"wrong")
        s.fails("close", "unauthorized-access")
        s.peer.ends()


@check
def what_was_accepted_survives_kill_9_and_drain_waits_for_the_disk():
    with Server() as server:
        s = session_at(server.broker)
        sent = [message(value=bytes(size), properties={"subject": "s"}) for size in [400_000] + [9] * 150]
        for address in (addresses := [s.queue(), s.queue("quorum")]):
            s.sender(address).put(*(Raw(message(header={"durable": True}) + bare) for bare in sent))
        server.broker.kill()
        server.start()
        s = session_at(server.broker)
        for address in addresses:
            got = s.receiver(address, 0).drain()
            assert len(got) == len(sent) and all(one.payload.endswith(bare) for one, bare in zip(got, sent))
        s.peer.close()


@check
def addresses_of_version_1_can_be_forbidden():
    with Server("deprecated_features.permit.amqp_address_v1 = false") as server:
        Sender(s := session_at(server.broker), "q")
        s.fails("detach", "invalid-field", "amqp_address_v1_not_permitted")
        s.sender(s.queue()).put(b"1")


main()
