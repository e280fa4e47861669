# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A server or an address that is silent does not keep the broker from a later one that works.
import contextlib
import os
import socket
import threading

from broker import free_port
from configured import Configured, run_tool
from directory import BASE, SLAPD, Directory
from harness import check, eq, main, skip, until
from hosts import Network, run
from links import Site
from login_service import LoginService
from wire import connect

network = Network()
run("nft", "-f", "-", script="""
table inet silence {
    set silent { type inet_service; }
    chain input {
        type filter hook input priority 0;
        ip daddr 127.0.0.2 tcp dport @silent counter drop
        ip6 daddr ::1 tcp dport @silent drop
    }
}""")
FIRST, SECOND = "127.0.0.2", "127.0.0.3"
network.names.write(f"{FIRST} two.test\n{SECOND} two.test\n::1 six.test\n{SECOND} six.test\n")
network.names.flush()
os.environ["RESOLV_MULTI"] = "on"  # A name in /etc/hosts gives all its addresses.
PLUGINS = "[rabbitmq_management, rabbitmq_shovel_management]."
# The broker gives an address longer than the test waits, so it fails if it sits out a silent one.
AN_HOUR_MS = 3600000


def silence(port):
    """The first addresses drop all packets for this port from now on."""
    run("nft", f"add element inet silence silent {{ {port} }}")


def dropped_packets():
    return int(run("nft", "list chain inet silence input").split("packets ")[1].split()[0])


class Relay:
    """Leads from an address to a server on 127.0.0.1. While `flows` is clear, it accepts callers and passes nothing."""

    def __init__(self, address, port, server_port):
        self.listener, self.server_port = socket.create_server((address, port)), server_port
        self.callers, self.has_closed, self.flows = 0, False, threading.Event()
        self.flows.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            front, flows = self.listener.accept()[0], self.flows
            self.callers += 1
            back = socket.create_connection(("127.0.0.1", self.server_port))
            for ends in (front, back), (back, front):
                threading.Thread(target=self.copy, args=(*ends, flows), daemon=True).start()

    def copy(self, source, sink, flows):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                flows.wait()
                sink.sendall(data)
            self.has_closed = True
            sink.shutdown(socket.SHUT_WR)


def two_relays(server_port):
    port = free_port()
    return port, Relay(FIRST, port, server_port), Relay(SECOND, port, server_port)


def log_in(broker):
    connect(port=broker.port, user="gina", password="secret").close()


@contextlib.contextmanager
def ldap_broker(*servers, more=""):
    if not SLAPD:
        skip("there is no slapd")
    directory = Directory({"gina": "secret"}, {})
    port, first, second = two_relays(directory.port)
    conf = f"auth_backends.1 = ldap\nauth_ldap.port = {port}\nauth_ldap.timeout = {AN_HOUR_MS}\n{more}"
    conf += f"auth_ldap.user_dn_pattern = cn=${{username}},ou=people,{BASE}\n"
    conf += "".join(f"auth_ldap.servers.{i} = {server}\n" for i, server in enumerate(servers, 1))
    try:
        with Configured(conf) as broker:
            yield broker, port, first, second
    finally:
        directory.stop()


def http_broker(url):
    conf = f"auth_backends.1 = http\nauth_http.request_timeout = {AN_HOUR_MS}\n"
    conf += f"auth_http.connection_timeout = {AN_HOUR_MS}\n"
    conf += "".join(f"auth_http.{kind}_path = {url}/{kind}\n" for kind in ("user", "vhost", "resource", "topic"))
    return Configured(conf)


@check
def ldap_begins_with_the_server_that_answered_last():
    with ldap_broker(FIRST, SECOND, more="auth_ldap.idle_timeout = 1\n") as (broker, port, first, second):
        silence(port)
        log_in(broker)
        run("nft", "flush set inet silence silent")
        callers = second.callers
        until(lambda: log_in(broker) or second.callers > callers, "the broker opens another connection")
        eq(first.callers, 0)


@check
def ldap_address_falls_silent():
    with ldap_broker("two.test") as (broker, port, first, second):
        log_in(broker)
        eq(second.callers, 0)
        silence(port)
        log_in(broker)


@check
def ldap_server_hangs():
    with ldap_broker(FIRST, SECOND) as (broker, port, first, second):
        first.flows.clear()
        log_in(broker)
        first.flows.set()
        second.flows.clear()  # The broker has an open connection to this server.
        log_in(broker)


@check
def ldap_server_is_only_slow():
    """The bind is held until the server has answered the broker's probe, and the other server gets only a probe."""
    with ldap_broker(FIRST, SECOND) as (broker, port, first, second):
        held, free = threading.Event(), first.flows
        first.flows = held

        def answer_late():
            until(lambda: first.callers == 1, "the broker connects")
            first.flows = free
            until(lambda: first.has_closed, "the probe ends")
            held.set()

        threading.Thread(target=answer_late).start()
        log_in(broker)
        eq(second.callers, 1)


@check
def a_slow_ldap_server_is_not_left_for_one_that_is_down():
    with ldap_broker(FIRST, "127.0.0.9") as (broker, port, first, second):
        first.flows.clear()
        threading.Timer(5, first.flows.set).start()  # This is longer than the broker waits for a server that hangs.
        log_in(broker)


@check
def http_backend_address_falls_silent():
    port, first, second = two_relays(LoginService(lambda kind, fields: "allow").port)
    with http_broker(f"http://two.test:{port}") as broker:
        log_in(broker)
        eq(second.callers, 0)
        silence(port)
        log_in(broker)


@check
def a_slow_first_address_still_works():
    """Nothing listens at the second address, and the first one loses the first packet."""
    port = free_port()
    Relay(FIRST, port, LoginService(lambda kind, fields: "allow").port)

    def recover(dropped):
        until(lambda: dropped_packets() > dropped, "a packet is lost")
        run("nft", "flush set inet silence silent")

    with http_broker(f"http://two.test:{port}") as broker:
        silence(port)
        threading.Thread(target=recover, args=(dropped_packets(),)).start()
        log_in(broker)


@check
def shovels():
    with Configured(plugins=PLUGINS) as broker:
        port, _, _ = two_relays(broker.port)
        silence(port)
        for host in "two.test", "six.test":
            here = Site(broker)
            uri = f"amqp://guest:guest@{host}:{port}/{here.vhost}?connection_timeout={AN_HOUR_MS}"
            here.shovel(src_uri=here.local, src_queue="in", dest_uri=uri, dest_queue="out")


@check
def a_webhook():
    service = LoginService(lambda kind, fields: "")
    port, _, _ = two_relays(service.port)
    silence(port)
    with Configured(plugins=PLUGINS) as broker:
        here = Site(broker)
        here.shovel(src_uri=here.local, src_queue="in", dest_protocol="http", dest_uri=f"http://two.test:{port}/hook")
        here.fill("in", ["x"])
        until(lambda: service.count("hook") == 1, "the message is posted")


@check
def rabbitmqadmin():
    with Configured() as broker:
        port, _, _ = two_relays(broker.http_port())
        silence(port)
        run_tool("rabbitmqadmin", "--host", "two.test", "--port", str(port), "--timeout", "3600", "list", "vhosts")


main()
