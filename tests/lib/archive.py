# SPDX-License-Identifier: Apache-2.0
"""The archive for any Linux, unpacked in a root directory of the test's own, and what has to work there.

The caller has a network of its own (hosts.isolate): the name server and the broker take their usual ports."""
import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import threading
import urllib.request

from broker import TokkiMQ, free_port
from certificates import Authority
from directory import BASE, Directory
from harness import PATIENCE, eq, until
from login_service import LoginService
from management import Api
from wire import connect

SIZE_MAX = 15_000_000
USER = 1234  # No /etc/passwd has it.
HOME = "/home/my broker: it's"  # Loaders split their paths at colons, and shells at spaces.
NAME = "server.test"
authority = Authority()
CERTIFICATE, KEY = authority.sign("server", extension=f"subjectAltName=DNS:{NAME},DNS:localhost,IP:127.0.0.1")


def start_name_server():
    """It has the address 127.0.0.1 for NAME, and no other."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    known = b"".join(bytes([len(label)]) + label.encode() for label in NAME.split(".")) + b"\0\0\1\0\1"
    record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1"

    def serve():
        while True:
            query, client = server.recvfrom(512)
            question = query[12 : query.index(b"\0", 12) + 5]
            is_known = question == known
            head = query[:2] + b"\x81\x80\0\1\0" + bytes([is_known]) + b"\0\0\0\0"
            server.sendto(head + question + record * is_known, client)

    threading.Thread(target=serve, daemon=True).start()


class Machine:
    """The archive in the home directory of an ordinary user, below `root`."""

    def __init__(self, root, archive):
        self.root = str(root)
        self.outside(HOME).mkdir(parents=True)
        subprocess.run(["tar", "-xzf", archive, "-C", self.outside(HOME)], check=True)
        self.bin = f"{HOME}/{os.path.basename(archive).removesuffix('.tar.gz')}/bin"
        os.chmod(root, 0o755)
        os.chown(self.outside(HOME), USER, USER)
        self.put(f"{HOME}/server.pem", pathlib.Path(CERTIFICATE).read_text() + pathlib.Path(KEY).read_text())

    def outside(self, path):
        return pathlib.Path(self.root + path)

    def put(self, path, text):
        self.outside(path).parent.mkdir(parents=True, exist_ok=True)
        self.outside(path).unlink(missing_ok=True)
        self.outside(path).write_text(text)
        return path

    def command(self, program, *arguments, **variables):
        """`program` is in the archive's bin/ unless its path is absolute."""
        variables = [f"{name}={value}" for name, value in {"HOME": HOME, **variables}.items()]
        enter = [shutil.which("unshare"), "--root", self.root, "--wd", HOME, f"--setuid={USER}", f"--setgid={USER}"]
        return ["env", "-i", *variables, *enter, os.path.join(self.bin, program), *arguments]

    def run(self, program, *arguments, code=0):
        command = self.command(program, *arguments)
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=8 * PATIENCE)
        eq(done.returncode, code, f"{program} {arguments} said {done.stdout}{done.stderr}:")
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def trusting(self, bundle):
        """Meanwhile the test's authority is in this file."""
        self.put(bundle, pathlib.Path(authority.file).read_text())
        try:
            yield
        finally:
            self.outside(bundle).unlink()


class Unpacked(TokkiMQ):
    """The archive's broker with a new ./data, the usual ports, TLS on 5671 and 15671, and the lines of `conf`."""

    def __init__(self, machine, conf="", **variables):
        super().__init__(binary="tokkimq", port=5672, starts=False)
        self.machine, self.variables = machine, variables
        conf += "listeners.ssl.default = 5671\nmanagement.tcp.port = 15672\nmanagement.ssl.port = 15671\n"
        for key in "ssl_options.certfile", "ssl_options.keyfile", "management.ssl.certfile", "management.ssl.keyfile":
            conf += f"{key} = server.pem\n"
        machine.put(f"{HOME}/rabbitmq.conf", conf)
        shutil.rmtree(machine.outside(f"{HOME}/data"), ignore_errors=True)
        self.start()
        machine.run("rabbitmqctl", "await_startup")

    def command(self):
        return self.machine.command("tokkimq", "--config", "rabbitmq.conf", **self.variables)


def try_the_first_steps(machine):
    """Hello world, with and without TLS; the page; the tools."""
    with Unpacked(machine) as broker:
        for options in {"port": 5672}, {"port": 5671, "tls": authority.client()}:
            client = connect(**options)
            channel = client.channel()
            channel.queue("hello", exclusive=False)
            channel.publish("", "hello", b"Hello World!")
            eq(until(lambda: channel.get("hello", no_ack=True)).body, b"Hello World!")
            client.end()
        for url in "http://127.0.0.1:15672/", "https://127.0.0.1:15671/":
            with urllib.request.urlopen(url, context=authority.client(), timeout=PATIENCE) as page:
                assert b"<html" in page.read()
        assert "hello" in machine.run("rabbitmqadmin", "-H", "127.0.0.1", "list", "queues")
        assert "hello" in machine.run("rabbitmqctl", "report"), "it starts itself for each part"
        assert "tokki-perf" in machine.run("tokki-perf", "--version")
        arguments = machine.run("rabbitmq-diagnostics", "-q", "command_line_arguments")
        assert "rabbitmq.conf" in arguments and "library-path" not in arguments, arguments
        eq(pathlib.Path(f"/proc/{broker.pid}/comm").read_text(), "tokkimq\n")
        link = machine.outside(f"{HOME}/rabbitmqctl")
        link.symlink_to(f"{machine.bin}/rabbitmqctl")
        assert "hello" in machine.run(f"{HOME}/rabbitmqctl", "list_queues")
        link.unlink()


def try_other_servers(machine, bundles):
    """LDAP, HTTPS and a shovel, all by a name from DNS, and trusted only while one of `bundles` has their authority."""
    machine.put("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    service = LoginService(lambda kind, fields: "allow management", CERTIFICATE, KEY)
    files = f"TLSCertificateFile {CERTIFICATE}\nTLSCertificateKeyFile {KEY}"
    directory = Directory({"gina": "secret"}, {}, files, tls_port=free_port())
    conf = f"""
        auth_backends.1 = internal
        auth_backends.2 = ldap
        auth_backends.3 = http
        auth_ldap.servers.1 = {NAME}
        auth_ldap.port = {directory.tls_port}
        auth_ldap.use_ssl = true
        auth_ldap.user_dn_pattern = cn=${{username}},ou=people,{BASE}
        auth_ldap.queries.tags = [{{administrator, {{constant, true}}}}]
        {service.settings().replace("127.0.0.1", NAME)}
    """
    shovel = {"src-uri": "amqp://", "src-queue": "in", "dest-uri": f"amqps://{NAME}", "dest-queue": "out"}
    over_tls = ["rabbitmqadmin", "--ssl", "-H", NAME, "-P", "15671", "list", "users"]
    try:
        with Unpacked(machine, conf):
            eq([Api(15672, user, "secret").send("GET", "/whoami")[0] for user in ("gina", "carol")], [401, 401])
            machine.run(*over_tls, code=1)
        for bundle in bundles:
            with machine.trusting(bundle), Unpacked(machine, conf):
                eq(Api(15672, "gina", "secret").get("/whoami")["tags"], ["administrator"], bundle)
                eq(Api(15672, "carol", "secret").get("/whoami")["tags"], ["management"], bundle)
                assert "guest" in machine.run(*over_tls)
                machine.run("rabbitmq-plugins", "enable", "rabbitmq_shovel_management")
                machine.run("rabbitmqctl", "set_parameter", "shovel", "s", json.dumps(shovel))
                until(lambda: [row["state"] for row in Api(15672).get("/shovels")] == ["running"], bundle)
    finally:
        directory.stop()
