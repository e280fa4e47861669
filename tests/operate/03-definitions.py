# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Definitions: exported and imported by rabbitmqctl and at the start, wholly or not at all, also when kill -9 comes between.
import json
import subprocess
import tempfile

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

QUEUES = 20000
WORK = tempfile.TemporaryDirectory(prefix="tokkimq-definitions-")

USER = {"name": "anna", "password": "secret", "tags": "administrator"}
ESTATE = {
    "rabbit_version": "3.10.8",
    "users": [USER],
    "vhosts": [{"name": "shop"}],
    "permissions": [{"user": "anna", "vhost": "shop", "configure": ".*", "write": ".*", "read": ".*"}],
    "policies": [{"name": "one", "vhost": "shop", "pattern": "^q$", "definition": {"max-length": 1}, "priority": 3}],
    "exchanges": [{"name": "orders", "vhost": "shop", "type": "topic", "durable": True, "auto_delete": False}],
    "queues": [
        {"name": "q", "vhost": "shop", "durable": True, "auto_delete": False, "arguments": {"x-expires": 60000}}
    ],
    "bindings": [
        {"source": "orders", "vhost": "shop", "destination": "q", "destination_type": "queue", "routing_key": "eu.#"}
    ],
}


def file_of(definitions, name="definitions.json"):
    path = os.path.join(WORK.name, name)
    with open(path, "w") as file:
        file.write(definitions if isinstance(definitions, str) else json.dumps(definitions))
    return path


def start_ctl(broker, *arguments, **options):
    tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
    return subprocess.Popen(
        [tool, "--data-dir", broker.data, *arguments],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        **options,
    )


def ctl(broker, *arguments, code=0, stdin=""):
    """Output and errors of a command."""
    process = start_ctl(broker, *arguments)
    output, errors = process.communicate(stdin, timeout=60)
    assert process.returncode == code, f"{arguments}: {process.returncode}, {output!r}, {errors!r}"
    return output, errors


def export(broker, *arguments):
    return json.loads(ctl(broker, *arguments, "export_definitions", "-")[0])


def count_queues(broker, vhost="/"):
    return len(ctl(broker, "list_queues", "-p", vhost, "-s")[0].splitlines())


def settings(broker, text):
    """The broker gets a configuration when it starts next."""
    path = os.path.join(broker.directory, "rabbitmq.conf")
    with open(path, "w") as file:
        file.write(text)
    broker.options = ["--config", path]


@check
def a_file_goes_from_node_to_node():
    path = os.path.join(WORK.name, "exported.json")
    with TokkiMQ() as first, TokkiMQ() as second:
        eq(
            ctl(first, "import_definitions", file_of(ESTATE)),
            (
                f'Importing definitions in JSON from a file at "{file_of(ESTATE)}" ...\n'
                "Successfully started definition import, and finished it.\n",
                "",
            ),
        )
        ch = connect(port=first.port, user="anna", password="secret", vhost="shop").channel()
        ch.rpc("confirm.select")
        for _ in range(2):
            ch.publish("orders", "eu.x", body=b"x")
        ch.confirms(2, 1)
        eq(ctl(first, "list_queues", "-p", "shop", "-s")[0], "q\t1\n")  # the queue follows the policy
        eq(ctl(first, "export_definitions", path)[0], f'Exporting definitions in JSON to a file at "{path}" ...\n')
        with open(path) as file:
            exported = file.read()
            assert "secret" not in exported
        ctl(second, "import_definitions", "-q", stdin=exported)
        eq(export(second), export(first))
        ctl(second, "add_vhost", "copy")
        ctl(second, "-p", "copy", "import_definitions", "-", stdin=json.dumps(export(first, "-p", "shop")))
        eq(ctl(second, "list_queues", "-p", "copy", "-s")[0], "q\t0\n")


@check
def a_mistake_stops_all():
    wrong = {
        **ESTATE,
        "queues": [{"name": "good", "vhost": "shop"}, {"name": "bad", "vhost": "shop", "arguments": {"x-expires": 0}}],
        "exchanges": [{"name": "e", "vhost": "shop", "type": "x-unknown"}],
    }
    with TokkiMQ() as broker:
        before = export(broker)
        errors = ctl(broker, "import_definitions", file_of(wrong), code=69)[1]
        assert "there is no exchange type 'x-unknown'" in errors and "invalid arg 'x-expires'" in errors, errors
        missing = {"queues": [{"name": "a", "vhost": "none"}]}
        assert "'none' does not exist" in ctl(broker, "import_definitions", file_of(missing), code=69)[1]
        assert "Failed to deserialise" in ctl(broker, "import_definitions", file_of("{"), code=65)[1]
        assert "is not supported" in ctl(broker, "export_definitions", "-", "--format", "erlang", code=64)[1]
        ctl(broker, "export_definitions", "/nonexistent/x", code=65)
        eq(export(broker), before)


@check
def parameters_of_links_are_kept():
    """An estate with shovels and federation moves over whole."""
    shovel = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": ["amqp://u:p@127.0.0.1:1", "amqp://127.0.0.1:2"]}
    values = {
        "shovel": ("move", shovel),
        "federation-upstream": ("up", {"uri": "amqp://elsewhere", "expires": 3600000}),
        "federation-upstream-set": ("ups", [{"upstream": "up"}]),
    }
    parameters = [{"component": c, "name": n, "value": v, "vhost": "/"} for c, (n, v) in values.items()]
    definition = {"federation-upstream-set": "all", "shards-per-node": 2, "routing-key": "1"}
    policy = {"name": "fed", "vhost": "/", "pattern": "^fed", "definition": definition}
    with TokkiMQ() as broker:
        ctl(broker, "import_definitions", file_of({"parameters": parameters, "policies": [policy]}))
        exported = export(broker)
        eq(sorted(exported["parameters"], key=str), sorted(parameters, key=str))
        eq(exported["policies"][0]["definition"], policy["definition"])
        broker.halt()
        broker.start()
        eq(export(broker)["parameters"], exported["parameters"])
        ctl(broker, "clear_parameter", "shovel", "move")
        eq(len(export(broker)["parameters"]), 2)
        wrong = {"parameters": [{"component": "shovel", "name": "s", "value": {"src-uri": "amqp://"}, "vhost": "/"}]}
        _, errors = ctl(broker, "import_definitions", file_of(wrong), code=69)
        assert 'Key "dest-uri" not found in s' in errors, errors


@check
def what_is_there_stays():
    with TokkiMQ() as broker:
        ctl(broker, "import_definitions", file_of(ESTATE))
        before = export(broker)
        eq(ctl(broker, "import_definitions", "-q", file_of(ESTATE)), ("", ""))
        other = {"queues": [{"name": "q", "vhost": "shop", "durable": False}, {"name": "new", "vhost": "shop"}]}
        said = ctl(broker, "import_definitions", "-q", file_of(other))[1]
        assert "inequivalent arg 'durable' for queue 'q' in vhost 'shop'" in said, said
        after = export(broker)
        eq([queue["name"] for queue in after["queues"]], ["new", "q"])
        eq([queue for queue in after["queues"] if queue["name"] == "q"], before["queues"])


@check
def at_the_start():
    with TokkiMQ(starts=False) as broker:
        settings(broker, f"load_definitions = {file_of(ESTATE)}\ndefinitions.skip_if_unchanged = true\n")
        broker.start()
        connect(port=broker.port, user="anna", password="secret", vhost="shop").close()
        eq(ctl(broker, "list_users", "-s")[0], "anna\t[administrator]\n")  # no guest
        eq(ctl(broker, "list_vhosts", "-s")[0], "shop\n")
        ctl(broker, "delete_queue", "-p", "shop", "q")
        eq(broker.halt(), [])
        broker.start()
        eq(count_queues(broker, "shop"), 0)  # unchanged, so nothing was imported
        eq(broker.halt(), [])
        settings(broker, f"definitions.import_backend = local_filesystem\ndefinitions.local.path = {file_of(ESTATE)}\n")
        broker.start()
        eq(count_queues(broker, "shop"), 1)
        eq(broker.halt(), [])
        settings(broker, f"load_definitions = {file_of({'queues': [{'name': 'a', 'vhost': 'none'}]})}\n")
        assert "Virtual host 'none' does not exist" in broker.refused()
        settings(broker, "definitions.import_backend = https\n")
        assert "'definitions.https.url' need each other" in broker.refused()
        settings(broker, "")
        broker.start()
        eq(count_queues(broker, "shop"), 1)


@check
def a_start_keeps_the_limits_and_the_protection_that_its_file_does_not_name():
    user = {"name": "anna", "password": "secret", "tags": "", "limits": {"max-connections": 1}}
    document = {"users": [user], "vhosts": [{"name": "shop", "description": "ours"}]}
    protected = {"name": "shop", "metadata": {"protected_from_deletion": True}}
    with TokkiMQ(starts=False) as broker:
        settings(broker, f"load_definitions = {file_of(document)}\n")
        broker.start()
        ctl(broker, "import_definitions", file_of({"users": [{**user, "limits": {"max-channels": 2}}]}, "more.json"))
        ctl(broker, "import_definitions", file_of({"vhosts": [protected]}, "protection.json"))
        eq(broker.halt(), [])
        broker.start()
        after = export(broker)
        eq(after["users"][0]["limits"], {"max-connections": 1, "max-channels": 2})
        eq(after["vhosts"][0]["metadata"].get("protected_from_deletion"), True)


@check
def a_directory_of_files():
    directory = os.path.join(WORK.name, "some")
    os.mkdir(directory)
    file_of({"vhosts": [{"name": "later"}]}, "some/2.json")
    file_of({"queues": [{"name": "a", "vhost": "later"}]}, "some/1.json")
    file_of("no JSON", "some/notes.txt")
    with TokkiMQ(starts=False) as broker:
        settings(broker, f"management.load_definitions = {directory}\n")
        broker.start()
        eq(count_queues(broker, "later"), 1)
        connect(port=broker.port).close()  # guest is there: the files have no users
        eq(broker.halt(), [])
        file_of("{", "some/3.json")
        file_of("{", "some/4.json")
        said = broker.refused()
        assert "3.json:1:" in said and "4.json:1:" in said, said


@check
def nothing_is_dropped_at_a_start_before_its_definitions_apply():
    """The file raises a stream's retention, and brings back a dead-letter exchange that is not durable."""
    def queue(name, **arguments):
        return {"name": name, "vhost": "/", "durable": True, "arguments": arguments}

    def policy(name, definition):
        return {"name": name, "vhost": "/", "pattern": f"^{name}$", "definition": definition}

    def write(age, earlier_policies=0):
        """The earlier policies delay that of the stream, so that retention would come first."""
        earlier = [policy(f"other{number}", {"max-length": 1}) for number in range(earlier_policies)]
        return file_of({
            "policies": [*earlier, policy("log", {"max-age": age})],
            "exchanges": [{"name": "x", "vhost": "/", "type": "fanout", "durable": False}],
            "queues": [
                queue("log", **{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 1000}),
                queue("work", **{"x-dead-letter-exchange": "x"}),
                *map(queue, ["dead", *map(str, range(2000))]),
            ],
            "bindings": [{"source": "x", "vhost": "/", "destination": "dead", "destination_type": "queue"}],
        }, "start.json")

    with TokkiMQ(starts=False) as broker:
        settings(broker, f"load_definitions = {write('3s')}\n")
        broker.start()
        ch = connect(port=broker.port).channel()
        ch.rpc("confirm.select")
        for number in range(5):
            ch.publish("", "log", bytes(2000))
            ch.publish("", "work", "m", {"delivery_mode": 2, "expiration": "3000"})
            ch.confirms(2, 2 * number + 1)
        began = time.monotonic()
        ch.c.end()
        eq(broker.halt(), [])
        if time.monotonic() - began > 1:
            skip("the stop took so long that the old policy may have applied")
        write("7D", 3000)
        time.sleep(4)
        broker.start()
        ch = connect(port=broker.port).channel()
        until(lambda: ch.count("dead") == 5, "the dead letters")
        ch.rpc("basic.qos", prefetch_count=10)
        ch.consume("log", arguments={"x-stream-offset": "first"})
        eq(ch.delivery().props["headers"]["x-stream-offset"], 0)


def is_there(ch, queue):
    ch.send("queue.declare", queue=queue, passive=True)
    if ch.wait("queue.declare-ok", "channel.close").name == "queue.declare-ok":
        return True
    ch.send("channel.close-ok")
    ch.open()
    return False


def killed(path, is_time):
    """Kills a broker that imports, when `is_time` says so; returns how many queues the next start has, and its log."""
    with TokkiMQ() as broker:
        ch = connect(port=broker.port).channel()
        process = start_ctl(broker, "import_definitions", path)
        while not is_time(ch):
            pass
        broker.kill()
        process.communicate(timeout=60)
        broker.start()
        return count_queues(broker), broker.log()


@check
def killed_in_between():
    """Whenever it was, all queues are there or none; also when some had been made."""
    path = file_of({"queues": [{"name": f"queue-{i}", "vhost": "/"} for i in range(QUEUES)]})
    for seconds in 0.05, 0.1, 0.2:
        count, _ = killed(path, lambda ch: time.sleep(seconds) or True)
        assert count in (0, QUEUES), count
    for _ in range(10):  # the import may end before the signal comes
        count, log = killed(path, lambda ch: is_there(ch, "queue-0"))
        eq(count, QUEUES)
        if b"interrupted definitions import now='it is being completed'" in log:
            break
    else:
        raise AssertionError("every import had ended when the broker was killed")


main()
