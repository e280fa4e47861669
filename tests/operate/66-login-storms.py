# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# Hundreds of clients log in at once, and their backend is slow. It answers only when it has all their requests, so a
# broker that sends a few at a time never gets an answer.
import contextlib
import glob
import resource
import threading

from certificates import Authority
from configured import Configured
from directory import BASE, SLAPD, Directory
from directory_front import DirectoryFront
from harness import TOKKI, check, eq, main, skip, until
from login_service import LoginService
from wire import Closed, Connection, connect

if not TOKKI:
    skip("starts TokkiMQ brokers")
_, LIMIT = resource.getrlimit(resource.RLIMIT_NOFILE)
if LIMIT < 8192:
    skip("a full burst needs a limit of 8,192 file descriptors")
resource.setrlimit(resource.RLIMIT_NOFILE, (LIMIT, LIMIT))

PATIENT = "handshake_timeout = 600000\nauth_http.request_timeout = 600000\nauth_ldap.timeout = 600000\n"
STEADY_THREADS = 48


def count_workers(broker):
    count = 0
    for path in glob.glob(f"/proc/{broker.process.pid}/task/*/comm"):
        with contextlib.suppress(OSError), open(path) as file:
            count += file.read() == "auth-worker\n"
    return count


@contextlib.contextmanager
def logins(broker, users, answers):
    """The logins wait during the block. Then the event `answers` is set, and all of them must succeed."""
    connections = [Connection(port=broker.port) for _ in users]
    try:
        for connection, user in zip(connections, users):
            connection.start()
            connection.start_ok(user=user, password="secret")
        yield
    finally:
        answers.set()
    for connection in connections:
        connection.wait(0, "connection.tune")
        connection.close()
    answers.clear()


def slow_service(answers):
    service = LoginService(lambda kind, fields: (fields["username"] == "other" or answers.wait()) and "allow")
    service.server.socket.listen(1000)
    return service


@check
def a_storm_reaches_an_http_service_at_once_and_its_threads_end():
    answers = threading.Event()
    service = slow_service(answers)
    cache = "auth_backends.1 = cache\nauth_cache.cached_backend = http\n"
    for backend, users in (cache, [f"user{n}" for n in range(400)]), ("auth_backends.1 = http\n", ["app"] * 250):
        with Configured(backend + PATIENT + service.settings()) as broker:
            service.asked.clear()
            with logins(broker, users, answers):
                until(lambda: service.count("user") == len(users), "the requests of all logins")
                connect(port=broker.port, user="other").end()
            until(lambda: count_workers(broker) <= STEADY_THREADS + 1, "the end of the burst's threads", patience=60)
            connect(port=broker.port, user="other").end()


@check
def a_burst_pauses_while_descriptors_are_short():
    answers = threading.Event()
    service = slow_service(answers)
    with Configured("auth_backends.1 = http\n" + PATIENT + service.settings()) as broker:
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (512, LIMIT))
        early = [Connection(port=broker.port) for _ in range(250)]
        for connection in early:
            connection.start()
        try:
            for n, connection in enumerate(early):
                connection.start_ok(user=f"user{n}")
            until(lambda: service.count("user") > 40, "the burst")
            resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (LIMIT, LIMIT))
            until(lambda: service.count("user") == len(early), "the rest of the burst")
        finally:
            answers.set()
        for connection in early:
            connection.wait(0, "connection.tune")
            connection.close()


@check
def connections_share_the_ca_file_only_until_it_changes():
    authority, stranger = Authority("ca"), Authority("stranger")
    service = LoginService(lambda kind, fields: "allow", *authority.sign("localhost"))
    service.server.RequestHandlerClass.protocol_version = "HTTP/1.0"  # Each request has a connection of its own.
    with Configured(starts=False) as broker:
        ca_file = f"auth_http.ssl_options.cacertfile = {broker.directory}/ca.pem\n"
        broker.write("rabbitmq.conf", f"auth_backends.1 = http\n{ca_file}{service.settings()}")
        for trusted in authority, stranger, authority:
            with open(trusted.file) as file:
                broker.write("ca.pem", file.read())
            if not broker.process:
                broker.start()
            try:
                connect(port=broker.port, user="app").end()
                assert trusted is authority, "the replaced CA is still trusted"
            except Closed:
                assert trusted is stranger, broker.log()


@check
def a_storm_reaches_an_ldap_server_within_its_pool_size():
    if not SLAPD:
        skip("there is no slapd")
    answers, binds = threading.Event(), []
    directory = Directory(people={"app": "secret"}, groups={})
    front = DirectoryFront(directory, {})
    front.socket.listen(1000)
    front.dn_of = lambda name: binds.append(name) or answers.wait() and name
    conf = f"auth_backends.1 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {front.port}\n{PATIENT}"
    conf += f"auth_ldap.user_dn_pattern = cn=${{username}},ou=people,{BASE}\n"
    try:
        # One user gets 16 of the steady threads, and half of those that the pool has beyond them.
        for pool, expected in ("", 200), (f"auth_ldap.connection_pool_size = {STEADY_THREADS + 20}\n", 16 + 10):
            binds.clear()
            with Configured(conf + pool) as broker, logins(broker, ["app"] * 200, answers):
                until(lambda: len(binds) >= expected, "the binds")
                broker.ctl("status")
                eq(len(binds), expected)
    finally:
        directory.stop()


main()
