# SPDX-License-Identifier: Apache-2.0
# The options of a listener reach its sockets or stop the start, and ssl_handshake_timeout ends a handshake of TLS.
# timeout: 120
import contextlib
import shutil
import socket
import subprocess

from broker import free_port
from certificates import Authority
from configured import Configured, assert_refused
from harness import PATIENCE, TOKKI, check, eq, lacks, main, skip, until
from websocket_client import WebSocket
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")


def sockets(state, port):
    command = ["ss", "-Htnmo", "state", state, "sport", "=", f":{port}"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@check
def each_protocol_has_its_own_options():
    if not shutil.which("ss"):
        skip("needs ss")
    mqtt = free_port()
    conf = f"""tcp_listen_options.backlog = 77
        tcp_listen_options.keepalive = true
        tcp_listen_options.sndbuf = 30000
        tcp_listen_options.recbuf = 20000
        mqtt.listeners.tcp.1 = {mqtt}
        mqtt.tcp_listen_options.backlog = 55"""
    with Configured(conf, plugins="[rabbitmq_mqtt].") as broker:
        for _ in "before", "after the listener was opened again":
            eq([sockets("listening", port).split()[1] for port in (broker.port, mqtt)], ["77", "55"])
            client = connect(port=broker.port)
            # The kernel doubles both sizes. Another timer is shown while data waits for its acknowledgement.
            until(lambda: all(part in sockets("established", broker.port)
                              for part in ("keepalive", "tb60000", "rb40000")), "the options of a connection")
            client.end()
            broker.ctl("suspend_listeners")
            broker.ctl("resume_listeners")


@check
def a_client_that_takes_no_output_is_closed():
    with Configured("tcp_listen_options.send_timeout = 1000\ntcp_listen_options.sndbuf = 30000\n") as broker:
        publisher, consumer = connect(port=broker.port).channel(), connect(port=broker.port).channel()
        publisher.queue("q", exclusive=False)
        consumer.consume("q")
        for _ in range(160):
            publisher.publish("", "q", bytes(100_000))
        until(lambda: publisher.rpc("queue.declare", queue="q", passive=True).consumer_count == 0,
              "the end of the consumer", 4 * PATIENCE)
        until(lambda: publisher.count("q") == 160, "its messages")


@check
def the_handshake_of_tls_has_its_own_time():
    authority, amqp, mqtt = Authority(), free_port(), free_port()
    certificate, key = authority.sign("server")
    conf = f"""listeners.ssl.default = {amqp}
        mqtt.listeners.tcp = none
        mqtt.listeners.ssl.default = {mqtt}
        ssl_options.certfile = {certificate}
        ssl_options.keyfile = {key}
        handshake_timeout = 3000000
        mqtt.login_timeout = 3000000
        ssl_handshake_timeout = {int(200 * PATIENCE)}"""
    with Configured(conf, plugins="[rabbitmq_mqtt].") as broker:
        context = authority.client()
        shaken = [context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost")
                  for port in (amqp, mqtt)]
        for silent in [socket.create_connection(("127.0.0.1", port), timeout=2 * PATIENCE) for port in (amqp, mqtt)]:
            eq(silent.recv(1), b"")
        until(lambda: broker.log().count(b"ssl_handshake_timeout") == 2, "the reason in the log")
        hellos = (b"AMQP\0\0\x09\x01", b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01a")
        for client, hello, answer in zip(shaken, hellos, (1, 32)):
            client.settimeout(PATIENCE)
            client.sendall(hello)
            eq(client.recv(1)[0], answer)


@check
def options_that_cannot_be_applied_stop_the_start():
    for option in '{bind_to_device, <<"absent">>}', '{netns, "/absent"}', '{netns, "/dev/null"}':
        assert_refused("cannot listen", terms="[{rabbit, [{tcp_listen_options, [%s]}]}]." % option)
    places = {"ifaddr": "{127,0,0,1}", "bind_to_device": '<<"lo">>', "netns": '"/run/netns/a"'}
    lists = {"rabbitmq_management.tcp_config": {"ssl": "true"}, "kernel.inet_dist_listen_options": places,
             "kernel.inet_default_listen_options": places}
    terms = ", ".join("{%s, [{%s, [{%s, %s}]}]}" % (*name.split("."), *option)
                      for name, options in lists.items() for option in options.items())
    with Configured(terms=f"[{terms}].", options=["--lenient"], starts=False) as broker:
        told = broker.refused()
        eq([f"{name}.{key}" for name, options in lists.items() for key in options if f"'{name}.{key}'" not in told], [])
        harmless = "{tcp_config, [{ifaddr, {0,0,0,0}}, {nodelay, true}]}"
        broker.write("advanced.config", f"[{{rabbitmq_web_stomp, [{harmless}]}}].")
        eq(broker.check()[0], 0)
        broker.write("advanced.config", "[{rabbit, [{tcp_listen_options, [{max_connections, 1}]}]}].")
        code, said = broker.check()
        assert code == 0 and "not a socket option" in said, said
        broker.environment["RABBITMQ_SERVER_ERL_ARGS"] = '-kernel inet_dist_listen_options [{bind_to_device,<<"lo">>}]'
        eq(broker.check()[0], 2)


@check
def each_websocket_listener_has_its_own_limit():
    authority, plain, tls = Authority(), free_port(), free_port()
    files = '{certfile, "%s"}, {keyfile, "%s"}' % authority.sign("server")
    terms = f"""[{{rabbitmq_web_mqtt, [{{tcp_config, [{{port, {plain}}}, {{max_connections, 1}}]}},
        {{ssl_config, [{{port, {tls}}}, {{max_connections, 2}}, {files}]}}]}}]."""
    conf = "mqtt.listeners.tcp = none\nmqtt.login_timeout = 3000000\n"
    kept = []

    def is_admitted(port):
        with contextlib.suppress(OSError, IndexError):  # The second means that no line of HTTP came.
            sock = socket.create_connection(("127.0.0.1", port), timeout=2 * PATIENCE)
            if port == tls:
                sock = authority.client().wrap_socket(sock, server_hostname="localhost")
            kept.append(WebSocket(sock, "mqtt"))
            return kept[-1].status == 101
        return False

    with Configured(conf, terms, plugins="[rabbitmq_web_mqtt]."):
        eq([is_admitted(port) for port in (plain, plain, tls, tls, tls)], [True, False, True, True, False])


def places_of(ports):
    if not shutil.which("ss"):
        skip("needs ss")
    return [sockets("listening", port).split()[2].rpartition(":")[0] for port in ports]


@check
def no_list_of_options_passes_over_a_restriction():
    authority, place = Authority(), '{ifaddr, {127,0,0,2}}, {bind_to_device, <<"lo">>}'
    tls, ports = place + ', {certfile, "%s"}, {keyfile, "%s"}' % authority.sign("server"), []

    def port():
        ports.append(free_port())
        return ports[-1]

    terms = {"rabbit": "{ssl_listeners, [%d]}, {ssl_options, [%s]}" % (port(), tls)}
    for name, address in ("mqtt", "ip, {127,0,0,2}"), ("stomp", "ifaddr, {127,0,0,2}"), (
            "stream", "ifaddr, #{family => inet, addr => {127,0,0,2}, port => 0}"):
        terms[f"rabbitmq_{name}"] = (
            '{tcp_listeners, [%d]}, {tcp_listen_options, [{%s}, {bind_to_device, <<"lo">>}]}' % (port(), address))
    for name in "web_mqtt", "web_stomp", "web_amqp", "management", "prometheus":
        plain = "{port, %d}, %s" % (port(), place) if "web" in name else place
        terms[f"rabbitmq_{name}"] = "{tcp_config, [%s]}, {ssl_config, [{port, %d}, %s]}" % (plain, port(), tls)
    with Configured(terms="[%s]." % ", ".join("{%s, [%s]}" % each for each in terms.items()),
                    plugins=f"[{','.join(list(terms)[1:])}].") as broker:
        ports += broker.http_port(), broker.http_port("metrics")
        broker.ctl("suspend_listeners")
        broker.ctl("resume_listeners")
        eq(places_of(ports), ["127.0.0.2%lo"] * len(ports))
    for legacy in place, "{ssl, true}, {port, %d}, {ssl_opts, [%s]}" % (port(), tls):
        with Configured(terms="[{rabbitmq_management, [{listener, [%s]}]}]." % legacy) as broker:
            eq(places_of([broker.http_port() if legacy == place else ports[-1]]), ["127.0.0.2%lo"])


@check
def a_listener_opens_in_another_namespace():
    command, port = ["unshare", "--net", "sh", "-c", "ip link set lo up && echo && cat"], free_port()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        if not other.stdout.readline():
            lacks("needs network namespaces")
        terms = '[{rabbitmq_mqtt, [{tcp_listeners, [%d]}, {tcp_listen_options, [{netns, "/proc/%d/ns/net"}]}]}].'
        with Configured(terms=terms % (port, other.pid), plugins="[rabbitmq_mqtt]."):
            eq(sockets("listening", port), "")
            assert f":{port} " in subprocess.getoutput(f"nsenter -n -t {other.pid} ss -Htln")


main()
