# SPDX-License-Identifier: Apache-2.0
# The log as operators of RabbitMQ know it: its words, categories, levels, files, formats, syslog; and what a bad place for it does.
import glob
import gzip
import json
import re
import select
import signal
import socket
import subprocess

from broker import TokkiMQ
from guard import works
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")


class Logging(TokkiMQ):
    """A broker with these lines in rabbitmq.conf; {logs} there is the directory `logs`."""

    def __init__(self, *lines, environment=None, options=(), wrapper=()):
        super().__init__(options=options, wrapper=wrapper, starts=False)
        self.logs = os.path.join(self.directory, "logs")
        self.environment = environment or {}
        self.configure(*lines)
        self.start()

    def configure(self, *lines):
        self.config = os.path.join(self.directory, "rabbitmq.conf")
        with open(self.config, "w") as file:
            file.write("\n".join(lines).replace("{logs}", self.logs) + "\n")

    def command(self):
        variables = [f"{name}={value.replace('{logs}', self.logs)}" for name, value in self.environment.items()]
        return ["env", *variables, *super().command(), "--config", self.config]

    def reload(self):
        def count():
            return (self.console() + self.read("*")).count("configuration reloaded")

        before = count()
        self.process.send_signal(signal.SIGHUP)
        until(lambda: count() > before, "the reload")

    def console(self):
        return self.log().decode(errors="replace")

    def read(self, name):
        """The text of a file in {logs}; of all that fit a pattern."""
        text = ""
        for path in sorted(glob.glob(os.path.join(self.logs, name))):
            with open(path, encoding="utf8") as file:
                text += file.read()
        return text[: text.rfind("\n") + 1]  # a line may be half written

    def visit(self, **login):
        """A client comes and goes."""
        connect(port=self.port, **login).close()


ADDRESSES = r"\(127\.0\.0\.1:\d+ -> 127\.0\.0\.1:\d+"


def has(text, pattern):
    """Is there one line like this? ID stands for a connection, with its process id and addresses."""
    return re.search("^.*" + pattern.replace("ID", r"<rabbit@\S+\.\d+\.\d+\.0> " + ADDRESSES) + "$", text, re.MULTILINE)


@check
def words_of_rabbitmq():
    """Searches and alerts that were made for RabbitMQ 3.10 find these."""
    with Logging("log.file = {logs}/x.log", f"handshake_timeout = {int(1000 * SLOWNESS)}") as broker:
        client = connect(port=broker.port, connection_name="my app")
        client.channel().refused(
            404, "NOT_FOUND - no queue 'none' in vhost '/'", "queue.declare", queue="none", passive=True
        )
        client.rpc("connection.close", reply_code=200, reply_text="", class_id=0, method_id=0)
        broker.visit()
        for password, user in ("a secret", "guest"), ("a secret", "nobody"):
            try:
                connect(port=broker.port, user=user, password=password)
                raise AssertionError("logged in")
            except Closed:
                pass
        silent = Connection(port=broker.port)
        silent.start()
        silent.read_to_end()
        broken = connect(port=broker.port)
        broken.write(b"\x09\0\0\0\0\0\x0ehidden payload\xce")
        broken.read_to_end()
        expected = [
            r"\[info\] <0\.\d+\.0> accepting AMQP connection ID\)",
            r"\[info\] \S+ connection ID\) has a client-provided name: my app",
            r"\[info\] \S+ connection ID - my app\): user 'guest' authenticated and granted access to vhost '/'",
            r"\[error\] \S+ Channel error on connection ID - my app, vhost: '/', user: 'guest'\), channel 1: "
            r"operation queue\.declare caused a channel exception not_found: no queue 'none' in vhost '/'",
            r"\[info\] \S+ closing AMQP connection ID - my app, vhost: '/', user: 'guest'\)",
            r"\[warning\] \S+ closing AMQP connection ID, vhost: '/', user: 'guest'\): "
            r"client unexpectedly closed TCP connection",
            r"\[error\] \S+ Error on AMQP connection ID, state: starting\): "
            r"PLAIN login refused: user 'guest' - invalid credentials.*",
            r"\[error\] \S+ Error on AMQP connection ID, state: starting\): "
            r"PLAIN login refused: user 'nobody' - invalid credentials.*",
            r"\[error\] \S+ closing AMQP connection ID\): handshake_timeout",
            r"\[error\] \S+ Error on AMQP connection ID, vhost: '/', user: 'guest', state: running\), channel 0: "
            r"operation none caused a connection exception frame_error: .*",
            r"\[info\] \S+ Server startup complete.*",
        ]
        for pattern in expected:
            until(lambda: has(broker.read("x.log"), pattern), pattern)
        text = broker.read("x.log")
        assert "secret" not in text and "hidden" not in text, text
        opened = text.count(" accepting AMQP connection ")
        until(lambda: broker.read("x.log").count(" closing AMQP connection ") == opened, "one end for each begin")


@check
def alarms():
    with Logging("disk_free_limit.absolute = 900000GB") as broker:
        until(lambda: "Free disk space is insufficient. Free bytes: " in broker.console(), "the alarm")
        alarm = r"\[warning\] \S+ disk resource limit alarm set on node rabbit@\S+\. \*\*\*"
        until(lambda: re.search(alarm, broker.console()), "its warning")
        broker.configure("disk_free_limit.absolute = 1MB")
        broker.reload()
        until(lambda: "disk resource limit alarm cleared on node rabbit@" in broker.console(), "its end")


@check
def categories_and_levels():
    with Logging(
        "log.dir = {logs}",
        "log.console = true",
        "log.console.level = warning",
        "log.file = main.log",
        "log.connection.file = connections.log",
        "log.channel.level = none",
    ) as broker:
        broker.visit()
        ch = connect(port=broker.port).channel()
        ch.refused(404, "NOT_FOUND - no queue 'none' in vhost '/'", "queue.declare", queue="none", passive=True)
        until(lambda: "unexpectedly closed" in broker.read("connections.log"), "the end of the connection")
        until(lambda: "node started" in broker.read("main.log"), "the start")
        for text in broker.read("main.log"), broker.console():
            assert "AMQP connection" not in text and "Channel error" not in text, text
        assert "node started" not in broker.console()

        broker.configure("log.dir = {logs}", "log.file = second.log", "log.connection.level = error")
        broker.reload()
        broker.visit()
        assert "configuration reloaded" in broker.read("second.log")
        eq(broker.read("second.log").count("AMQP connection"), 0)


@check
def variables():
    with Logging(environment={"RABBITMQ_LOG_BASE": "{logs}", "RABBITMQ_LOG": "connection=debug,error,+json"}) as broker:
        broker.visit()
        (path,) = until(lambda: glob.glob(broker.logs + "/rabbit@*.log"), "the file")
        until(lambda: '"domain":"rabbitmq.connection"' in broker.read("*"), "a line about the connection")
        assert "node started" not in broker.read("*")
    with Logging("log.file = {logs}/x", environment={"RABBITMQ_LOGS": "-"}) as broker:
        until(lambda: "node started" in broker.console(), "the start")
        assert not os.path.exists(broker.logs)


@check
def json_lines():
    with Logging(
        "log.file = {logs}/x.json",
        "log.file.formatter = json",
        "log.file.formatter.time_format = epoch_usecs",
        "log.file.formatter.json.field_map = time:ts level msg *:-",
    ) as broker:
        broker.visit(connection_name='a "quoted" \\ name\n\x01 \u00e4')
        until(lambda: "unexpectedly closed" in broker.read("x.json"), "the end of the connection")
        lines = [json.loads(line) for line in broker.read("x.json").splitlines()]
        assert all(list(line) == ["ts", "level", "msg"] and isinstance(line["ts"], int) for line in lines), lines
        assert any(line["msg"].endswith('client-provided name: a "quoted" \\ name?? \u00e4') for line in lines), lines


@check
def rotation():
    with Logging(
        "log.file = {logs}/x.log",
        "log.file.rotation.size = 4000",
        "log.file.rotation.count = 3",
        "log.file.rotation.compress = true",
    ) as broker:
        for _ in range(100):
            broker.visit()
        names = ["x.log", "x.log.0.gz", "x.log.1.gz", "x.log.2.gz"]
        until(lambda: sorted(os.listdir(broker.logs)) == names, "three old files")  # x.log.0 while it is compressed
        broker.halt()  # and no more come
        for number in range(3):
            with gzip.open(f"{broker.logs}/x.log.{number}.gz", "rt") as old:
                text = old.read()
            assert 3000 < len(text) <= 4000 and text.endswith("\n"), text
        assert os.path.getsize(broker.logs + "/x.log") <= 4000


@check
def rotation_by_hand():
    with Logging("log.file = {logs}/x.log") as broker:
        tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
        for _ in range(2):
            broker.visit()
            until(lambda: has(broker.read("x.log"), ".*closing.*"), "the client's end")
            done = subprocess.run([tool, "--data-dir", broker.data, "rotate_logs"], capture_output=True, text=True)
            eq((done.returncode, done.stdout, done.stderr), (0, "Rotating logs ...\n", ""))
            assert "AMQP connection" not in broker.read("x.log")  # it answers when it is done
            eq(broker.read("x.log.0").count("closing AMQP connection"), 1)
        eq(broker.read("x.log.1").count("closing AMQP connection"), 1)  # nothing is lost


@check
def moved_by_somebody():
    """What logrotate does; the signal is not even needed."""
    with Logging("log.file = {logs}/x.log") as broker:
        until(lambda: "node started" in broker.read("x.log"), "the start")
        os.rename(broker.logs + "/x.log", broker.logs + "/x.log-20261217")
        broker.reload()
        until(lambda: "configuration reloaded" in broker.read("x.log"), "a new file")
        assert "node started" not in broker.read("x.log")


def receive(sock):
    assert select.select([sock], [], [], PATIENCE)[0], "syslog got nothing"
    return sock.recv(65536).decode()


@check
def syslog_over_udp():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        with Logging(
            "log.syslog = true",
            "log.syslog.ip = 127.0.0.1",
            f"log.syslog.port = {server.getsockname()[1]}",
            "log.syslog.facility = local3",
            "log.syslog.protocol = rfc5424",
            "log.syslog.identity = the-broker",
        ) as broker:
            while "node started" not in (line := receive(server)):
                pass
            date = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z"
            assert re.match(rf"<158>1 {date} \S+ the-broker {broker.pid} default - Server startup complete", line), line


@check
def no_room_for_the_log():
    """The disk is full, then it is not: clients notice nothing, and the log says what is missing."""
    with Logging("log.dir = {logs}", "log.file = x.log") as broker:
        until(lambda: "node started" in broker.read("x.log"), "the start")
        os.unlink(broker.logs + "/x.log")
        os.symlink("/dev/full", broker.logs + "/x.log")
        for _ in range(20):
            works(broker.port)
        until(lambda: "cannot write the log" in broker.console(), "the complaint on the console")
        os.unlink(broker.logs + "/x.log")
        broker.visit()
        until(
            lambda: has(broker.read("x.log"), r"\[warning\].* \d+ log lines were lost here: No space.*"),
            "the count",
        )


@check
def a_console_that_nobody_reads():
    """Somebody has stopped the terminal: the shards go on, and so does the end of the broker."""
    with Logging("log.console = true", "log.console.level = debug", options=["--shards", "1"]) as broker:
        broker.process.send_signal(signal.SIGTERM)
        broker.process.wait(PATIENCE)
        reader, writer = os.pipe()
        command = broker.command()
        broker.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=writer, stderr=writer)
        os.close(writer)
        broker.wait_ready()
        for _ in range(600):  # more than a pipe holds
            broker.visit()
        works(broker.port)
        broker.process.send_signal(signal.SIGTERM)
        eq(broker.process.wait(PATIENCE), 0)
        os.close(reader)


@check
def mistakes():
    for line, reason in (
        ("log.syslog.transport = quic", "must be udp, tcp or tls"),
        ("log.journald.fields = _PID=pid", "must be fields such as"),
        ("log.file.level = loud", "must be debug, info"),
        ("log.file = /proc/no/x.log", "cannot open the log '/proc/no/x.log'"),
    ):
        broker = Logging.__new__(Logging)
        TokkiMQ.__init__(broker, starts=False)
        broker.logs, broker.environment = "", {}
        broker.configure(line)
        assert reason in broker.refused(), line
        broker.remove()


main()
