# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# The AMQP client of links: TLS, EXTERNAL, lists of URIs, heartbeats, and servers that misbehave.
import concurrent.futures
import contextlib
import os
import socket
import struct

import codec
from broker import free_port
from certificates import Authority
from harness import *
from links import *

authority, tls_port = Authority(), free_port()
server, client = authority.sign("localhost"), authority.sign("guest")
with open(authority.path("rabbitmq.conf"), "w") as file:
    file.write(
        f"""
listeners.ssl.default = {tls_port}
ssl_options.cacertfile = {authority.file}
ssl_options.certfile = {server[0]}
ssl_options.keyfile = {server[1]}
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_cert_login_from = common_name
auth_mechanisms.1 = AMQPLAIN
auth_mechanisms.2 = PLAIN
auth_mechanisms.3 = EXTERNAL
"""
    )
ours = start_ours(options=["--config", file.name])
here = Site(ours)


def pull(uri, state="running", **more):
    return here.shovel(state=state, src_uri=uri, src_queue="in", dest_uri=here.local, dest_queue="out", **more)


def works(uri):
    pull(uri)
    here.fill("in", ["x" * 100000])
    eq(here.bodies("out", 1), ["x" * 100000])
    here.delete_shovel()


def fails(uri, text):
    reason = pull(uri, "terminated")["reason"]
    here.delete_shovel()
    assert text in reason, reason


@check
def tls_checks_the_server():
    uri = f"amqps://localhost:{tls_port}/{here.vhost}"
    trusting = f"{uri}?cacertfile={authority.file}"
    works(trusting)
    works(trusting.replace("localhost", "127.0.0.1"))
    works(uri + "?verify=verify_none")
    works(trusting.replace("//", "//no:body@") + f"&certfile={client[0]}&keyfile={client[1]}&auth_mechanism=external")
    fails(uri, "the server's certificate")
    fails(trusting + "&server_name_indication=another", "hostname mismatch")
    fails(uri + "?cacertfile=/nowhere", "cannot use the CA certificates")
    os.mkfifo(authority.path("pipe"))
    fails(uri + "?certfile=" + authority.path("pipe"), "regular files")


@check
def amqp10_with_tls_and_external():
    def move(uri, state):
        ends = {"src_uri": uri, "src_address": "/queues/in", "dest_uri": uri, "dest_address": "/queues/out"}
        return here.shovel(state=state, src_protocol="amqp10", dest_protocol="amqp10", **ends)

    uri = f"amqps://guest:guest@localhost:{tls_port}/{here.vhost}"
    trusting = f"{uri}?cacertfile={authority.file}"
    external = trusting.replace("guest:guest", "no:body") + "&sasl=external"
    for good in trusting, uri + "?verify=verify_none", f"{external}&certfile={client[0]}&keyfile={client[1]}":
        move(good, "running")
        here.fill("in", ["x" * 300000])
        eq(here.bodies("out", 1), ["x" * 300000])
        here.delete_shovel()
    for bad, text in (
        (uri, "the server's certificate"),
        (trusting + "&server_name_indication=another", "hostname mismatch"),
        (external, "the login was refused"),
    ):
        reason = move(bad, "terminated")["reason"]
        here.delete_shovel()
        assert text in reason, reason


@check
def settings_for_all_links():
    with open(authority.path("links.conf"), "w") as file:
        file.write(
            f"""
amqp_client.ssl_options.cacertfile = {authority.file}
amqp_client.ssl_options.certfile = {client[0]}
amqp_client.ssl_options.keyfile = {client[1]}
shovel.topology.predeclared = true
federation.internal_exchange_check_interval = 100
"""
        )
    with start_ours(options=["--config", file.name]) as broker:
        near, far = Site(broker), Site(ours)
        uri = f"amqps://localhost:{tls_port}/{far.vhost}?auth_mechanism=external"
        near.shovel(state=None, src_uri=uri, src_queue="in", dest_uri=near.local, reconnect_delay=0)
        near.status(reason="no queue 'in'")
        near.ch.exchange("x")
        channels = lambda: [c["channels"] for c in far.api.get(f"/vhosts/{far.vhost}/connections") if c["ssl"]]
        for mode, count in ("multiple", 2), ("single", 1):
            near.set("federation-upstream", "up", uri=uri, channel_use_mode=mode)
            near.federate("^x$")
            until(lambda: channels() == [count], mode)
        far.ch.rpc("exchange.delete", exchange="x")
        until(lambda: "x" in far.names("exchanges"))
        # Declared again between two checks, it only lacks the link's binding.
        near.ch.bind(near.queue("out"), "x", "key")
        bindings = lambda: far.api.get(f"/exchanges/{far.vhost}/x/bindings/source")
        for _ in range(3):
            until(bindings, "the binding upstream")
            far.ch.send("exchange.delete", exchange="x", nowait=True)
            far.ch.exchange("x")
        until(bindings, "the binding upstream")
        near.ch.c.end(), far.ch.c.end()


@check
def parameters_and_lists():
    works(here.uri + "?auth_mechanism=amqplain&frame_max=8192&channel_max=1")
    works([here.uri_at(free_port()), here.uri, here.uri_at(free_port())])
    fails(here.uri + "?auth_mechanism=anonymous", "offers only")
    fails(here.uri + "x", "NOT_ALLOWED")
    fails(here.uri_at(free_port()), "cannot connect")


@check
def a_silent_server_is_noticed():
    cable = Cable(ours.port)
    pull(here.uri_at(cable.port) + "?heartbeat=1")
    cable.flows.clear()
    here.status(state="terminated")
    until(lambda: b"missed heartbeats from server" in ours.all_logs() or b"closed the socket" in ours.all_logs())
    here.delete_shovel()
    fails(here.uri_at(cable.port) + "?connection_timeout=200", "timeout in the handshake")
    cable.cut()


def frame(kind, payload):
    return struct.pack(">BHI", kind, 1, len(payload)) + payload + codec.END


@check
def a_no_ack_shovel_drops_only_the_message_whose_headers_it_cannot_read():
    method = codec.method_frame
    raw = method(0, "connection.start", mechanisms="PLAIN") + method(0, "connection.tune") + method(0, "connection.open-ok")
    raw += b"".join(method(1, f"{name}-ok") for name in ("channel.open", "queue.declare", "basic.qos", "basic.consume"))
    for tag, padding in (1, 600000), (2, 0):
        raw += method(1, "basic.deliver", delivery_tag=tag) + frame(2, struct.pack(">HHQH", 60, 0, 1, 0) + bytes(padding))
        raw += frame(3, b"%d" % tag)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        here.queue("rest")
        here.shovel(state=None, src_uri=here.uri_at(listener.getsockname()[1]), src_queue="in", dest_uri=here.local,
                    dest_queue="rest", ack_mode="no-ack")
        listener.settimeout(SLOW)
        with listener.accept()[0] as peer:
            peer.sendall(raw)
            eq(here.bodies("rest", 1), ["2"])
    here.delete_shovel()


@check
def a_bad_server_fails_only_its_shovel():
    method = codec.method_frame
    opened = (
        method(0, "connection.start", mechanisms="PLAIN")
        + method(0, "connection.tune")
        + method(0, "connection.open-ok")
    )
    running = opened + b"".join(
        method(1, f"{name}-ok") for name in ("channel.open", "queue.declare", "basic.qos", "basic.consume")
    )
    deliver = method(1, "basic.deliver", delivery_tag=1)
    header = lambda size, flags=0: frame(2, struct.pack(">HHQH", 60, 0, size, flags))
    for raw, text in (
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "does not speak AMQP"),
        (method(0, "connection.open-ok"), "in the handshake"),
        (method(0, "connection.start", mechanisms="PLAIN") * 2, "unexpected connection.start"),
        (opened, "a request got no answer"),
        (opened + frame(1, b"\0\x3c"), "malformed method"),
        (opened + method(1, "basic.ack", delivery_tag=9) + method(1, "tx.select-ok"), "unexpected tx.select-ok"),
        (running + method(1, "channel.close", reply_code=406, reply_text="cut 주문".encode()[:-1]), "cut 주"),
        (opened + deliver + header(0), "before the consumer"),
        (running + frame(3, b"body"), "malformed message"),
        (running + deliver + deliver, "unexpected basic.deliver"),
        (running + deliver + header(400 << 20), "larger than max_message_size"),
        (running + deliver + header(5) + frame(3, b"abc") * 2, "malformed message"),
        (running + deliver + header(0, 0x8000), "malformed content properties"),
        (running + deliver + frame(2, struct.pack(">HHQ", 60, 0, 0) + bytes(600000)), "the headers of a message"),
        (running + deliver + frame(3, bytes(600000)), "does not speak AMQP"),
    ):
        with socket.create_server(("127.0.0.1", 0)) as listener, concurrent.futures.ThreadPoolExecutor(1) as thread:
            uri = here.uri_at(listener.getsockname()[1]) + ("?connection_timeout=700" if raw == opened else "")
            # The shovel connects, and its timeout runs, while the answer to this request still waits for the disk.
            created = thread.submit(
                here.shovel, state=None, src_uri=uri, src_queue="in", dest_uri=here.local, reconnect_delay=0
            )
            listener.settimeout(SLOW)
            with listener.accept()[0] as peer:
                with contextlib.suppress(ConnectionError):  # The shovel may give up before it has read all.
                    peer.sendall(raw)
                created.result()
                here.status(state="terminated", reason=text)
        here.delete_shovel()


@check
def all_stop_cleanly():
    eq(ours.stop(), [])


main()
