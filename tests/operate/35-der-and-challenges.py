# SPDX-License-Identifier: Apache-2.0
# advanced.config may hold certificates and keys as DER, and RABBIT-CR-DEMO asks for the password with a challenge.
import base64
import ssl
from pathlib import Path
from struct import pack

import stream_client
from amqp10_client import Peer
from broker import free_port
from certificates import Authority, openssl
from configured import Configured, assert_refused
from harness import connect, eq, main, only, until
from management import Api
from stomp_client import dial
from wire import Connection

DEMO, CHALLENGE, ANSWER = "RABBIT-CR-DEMO", b"Please tell me your password", b"My password is guest"


def der(path):
    return base64.b64decode(Path(path).read_text().split("-----")[2])


def binary(path):
    return f"<<{','.join(map(str, der(path)))}>>"


@only("tokkimq")
def a_listener_and_a_shovel_use_der():
    authority, other, port = Authority(), Authority("other"), free_port()
    certificate, key = authority.sign("server")
    openssl("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048", "-out", authority.path("dh"))
    options = "{verify, verify_peer}, {cert, %s}, {key, {'PrivateKeyInfo', %s}}, {cacerts, [%s, %s]}, {dh, %s}" % (
        *map(binary, (certificate, key, other.file, authority.file, authority.path("dh"))),)
    terms = f"""[{{rabbit, [{{ssl_listeners, [{port}]}},
        {{ssl_options, [{{fail_if_no_peer_cert, true}}, {options}]}}]}},
        {{amqp_client, [{{ssl_options, [{options}]}}]}}]."""
    with Configured(terms=terms, plugins="[rabbitmq_management,rabbitmq_shovel].") as broker:
        connect(port=port, tls=authority.client(*other.sign("client"))).end()
        stranger = Authority("stranger")
        with authority.client(*stranger.sign("client")).wrap_socket(dial(port), server_hostname="localhost") as refused:
            try:
                eq(refused.recv(1), b"")
            except (ssl.SSLError, ConnectionError):
                pass
        api = Api(broker.http_port())
        shovel = {"src-uri": f"amqps://127.0.0.1:{port}", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}
        api.put("/parameters/shovel/%2F/s", {"value": shovel})
        until(lambda: [row["state"] for row in api.get("/shovels")] == ["running"], "the shovel")
        eq(api.send("GET", "/health/checks/certificate-expiration/1/days")[0], 200)
        assert der(key).hex()[:100] not in broker.ctl("environment") + broker.check()[1] + broker.log().decode()
    assert_refused("cannot use the key", terms=terms.replace(binary(key), "<<48,1,2>>"))


@only("tokkimq")
def each_protocol_with_sasl_sends_the_challenge():
    port = free_port()
    conf = f"auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = {DEMO}\nstream.listeners.tcp.1 = {port}"
    with Configured(conf, plugins="[rabbitmq_management,rabbitmq_stream].") as broker:
        for answer, outcome, code in (ANSWER, "tune", 1), (ANSWER + b"x", "close", 8), (b"guest", None, 9):
            client = Connection(port=broker.port)
            client.start()
            client.start_ok(mechanism=DEMO, response="guest")
            assert client.wait(0, "connection.secure").challenge in (CHALLENGE, CHALLENGE.decode())
            client.send("connection.secure-ok", response=answer)
            if outcome:
                client.wait(0, f"connection.{outcome}")
            else:
                client.cut()

            peer = Peer(broker.port).sasl(DEMO, b"guest")
            eq(peer.wait("challenge").challenge, CHALLENGE)
            peer.send("response", response=answer)
            eq(peer.wait("outcome").code == 0, answer == ANSWER)

            stream = stream_client.Client(dial(port)).greet()
            eq(stream.ask("sasl_authenticate", DEMO, pack(">I", 5), b"guest", code=10).string(), CHALLENGE.decode())
            stream.ask("sasl_authenticate", DEMO, pack(">I", len(answer)), answer, code=code)
        api = Api(broker.http_port())
        assert "stream" in [row["protocol"] for row in api.get(f"/auth/attempts/{api.get('/overview')['node']}")]


main()
