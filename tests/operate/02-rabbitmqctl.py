# SPDX-License-Identifier: Apache-2.0
# rabbitmqctl: users, permissions, virtual hosts, limits and listings, with RabbitMQ's words, columns and exit codes.
import json
import subprocess
from unittest import mock

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

broker = None


def ctl(*arguments, code=0, stdin=""):
    """Runs a command; returns its output, or with another `code` than 0 its errors."""
    tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
    command = [tool, "--data-dir", broker.data, *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, errors="replace", timeout=60)
    assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def may_enter(**login):
    """Can one log in and open the virtual host?"""
    try:
        connect(port=broker.port, **login).close()
        return True
    except (Closed, ConnectionError, TimeoutError):
        return False


@check
def a_first_user():
    eq(
        ctl("add_user", "anna", "secret"),
        'Adding user "anna" ...\nDone. Don\'t forget to grant the user permissions to some virtual hosts! '
        "See 'rabbitmqctl help set_permissions' to learn more.\n",
    )
    assert not may_enter(user="anna", password="secret"), "without permissions"
    eq(ctl("set_permissions", "anna", ".*", ".*", ".*"), 'Setting permissions for user "anna" in vhost "/" ...\n')
    assert may_enter(user="anna", password="secret")
    eq(ctl("set_user_tags", "anna", "administrator", "x"), 'Setting tags for user "anna" to [administrator, x] ...\n')
    eq(ctl("change_password", "-q", "anna", stdin="better\n"), "")
    assert not may_enter(user="anna", password="secret")
    assert may_enter(user="anna", password="better")
    eq(ctl("list_users"), "Listing users ...\nuser\ttags\nanna\t[administrator, x]\nguest\t[administrator]\n")
    eq(ctl("list_users", "-s"), "anna\t[administrator, x]\nguest\t[administrator]\n")
    eq(json.loads(ctl("list_users", "--formatter", "json"))[0], {"user": "anna", "tags": ["administrator", "x"]})
    eq(ctl("list_users", "--formatter", "csv").splitlines()[:2], ['"user","tags"', '"anna","[administrator, x]"'])
    ctl("clear_permissions", "anna")
    assert not may_enter(user="anna", password="better")
    ctl("delete_user", "anna")
    assert b"secret" not in broker.log() and b"better" not in broker.log()


@check
def virtual_hosts():
    eq(ctl("add_vhost", "a/b"), 'Adding vhost "a/b" ...\n')
    eq(ctl("list_vhosts", "-q"), "name\n/\na/b\n")
    ctl("set_permissions", "-p", "a/b", "guest", "^c", "^w", "^r")
    eq(ctl("list_permissions", "-p", "a/b", "-s"), "guest\t^c\t^w\t^r\n")
    eq(ctl("list_user_permissions", "guest", "-s"), "/\t.*\t.*\t.*\na/b\t^c\t^w\t^r\n")
    ctl("set_topic_permissions", "-p", "a/b", "guest", "amq.topic", "^a", "^b")
    eq(ctl("list_topic_permissions", "-p", "a/b", "-q"), "user\texchange\twrite\tread\nguest\tamq.topic\t^a\t^b\n")
    ctl("set_topic_permissions", "-p", "a/b", "guest", "", "^c", "^d")
    ctl("clear_topic_permissions", "-p", "a/b", "guest", "")
    eq(ctl("list_topic_permissions", "-p", "a/b", "-s"), "guest\tamq.topic\t^a\t^b\n")
    ctl("clear_topic_permissions", "-p", "a/b", "guest")
    eq(ctl("list_user_topic_permissions", "guest", "-q"), "")
    eq(ctl("delete_vhost", "a/b"), 'Deleting vhost "a/b" ...\n')
    eq(ctl("list_vhosts", "-s"), "/\n")


@check
def mistakes_show():
    """What an operator found, who came from RabbitMQ."""
    assert ctl("delete_queue", "nothere", code=64) == "Error:\nQueue not found\n"
    assert "invalid credentials" in ctl("authenticate_user", "guest", "wrong", code=65)
    eq(ctl("authenticate_user", "guest", "guest"), 'Authenticating user "guest" ...\nSuccess\n')
    ctl("add_vhost", "small")
    ctl("set_vhost_limits", "-p", "small", '{"max-queues": 1}')
    eq(ctl("list_vhost_limits", "--global"), 'Listing limits for all vhosts ...\nvhost\tlimits\nsmall\t{"max-queues":1}\n')
    ctl("delete_vhost", "small")


@check
def what_is_said_of_a_virtual_host():
    ctl("add_vhost", "typed", "--default-queue-type", "quorum", "--description", "text", "--tags", "a,b")
    listed = ctl("list_vhosts", "-q", "name", "description", "tags", "default_queue_type")
    assert "typed\ttext\t[a, b]\tquorum\n" in listed, listed
    ctl("set_permissions", "-p", "typed", "guest", ".*", ".*", ".*")
    ch = connect(vhost="typed", port=broker.port).channel()
    ch.queue("durable", exclusive=False, durable=True)
    ch.queue("durable", exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})
    ch.queue("named", exclusive=False, durable=True, arguments={"x-queue-type": "classic"})
    ch.queue("exclusive")
    types = dict(row.split() for row in ctl("list_queues", "-q", "-p", "typed", "name", "type").splitlines()[1:])
    eq(types, {"durable": "quorum", "named": "classic", "exclusive": "classic"})
    eq(ctl("set_vhost_tags", "typed", "c"), 'Setting tags for virtual host "typed" to [c] ...\n')
    ctl("update_vhost_metadata", "typed", "--protected-from-deletion", "true")
    assert "typed\ttext\t[c]\ttrue\n" in ctl("list_vhosts", "name", "description", "tags", "protected_from_deletion")
    ctl("delete_vhost", "typed", code=65)
    ctl("update_vhost_metadata", "typed", "--protected-from-deletion", "false")
    ctl("delete_vhost", "typed")


@check
def limits():
    ctl("set_vhost_limits", '{"max-queues": 1}')
    eq(ctl("list_vhost_limits"), 'Listing limits for vhost "/" ...\n{"max-queues":1}\n')
    ctl("set_vhost_limits", '{"max-connections": 0}')
    assert not may_enter()
    assert "limit" in ctl("set_vhost_limits", '{"max-foo": 1}', code=69)
    ctl("clear_vhost_limits")
    assert may_enter()
    ctl("set_user_limits", "guest", '{"max-connections": 0}')
    ctl("set_user_limits", "guest", '{"max-channels": 5}')
    eq(json.loads(ctl("list_user_limits", "-s")), {"max-connections": 0, "max-channels": 5})
    assert not may_enter()
    ctl("clear_user_limits", "guest", "max-connections")
    assert may_enter()
    ctl("clear_user_limits", "guest", "all")
    eq(ctl("list_user_limits", "-s"), "{}\n")
    eq(ctl("list_vhost_limits", "-s"), "\n")


@check
def what_is_declared():
    c = connect(port=broker.port)
    ch = c.channel()
    ctl("add_vhost", "empty")
    ch.queue("listed", arguments={"x-message-ttl": 60000})
    ch.queue("forger", arguments={"a\nforged\t99": True})
    ch.exchange("e", "topic")
    ch.bind("listed", "e", "a.*")
    ch.publish("", "listed", body=b"x")
    until(lambda: "listed\t1\n" in ctl("list_queues", "-s"), "the message")
    rows = json.loads(ctl("list_queues", "name", "arguments", "durable", "--formatter", "json"))
    assert {"name": "listed", "arguments": {"x-message-ttl": 60000}, "durable": False} in rows, rows
    assert 'listed\t[{"x-message-ttl",60000}]\n' in ctl("list_queues", "name", "arguments", "-s")
    assert "\nforged" not in ctl("list_queues", "name", "arguments")
    assert "e\ttopic\n" in ctl("list_exchanges")
    assert "e\texchange\tlisted\tqueue\ta.*\t[]\n" in ctl("list_bindings")
    eq(ctl("list_queues", "-p", "empty"), "Timeout: 60.0 seconds ...\nListing queues for vhost empty ...\n")
    c.close()


@check
def emptied_and_deleted():
    c = connect(port=broker.port)
    ch = c.channel()
    ch.queue("own")
    ch.queue("full", exclusive=False)
    ch.publish("", "full", body=b"x")
    until(lambda: "full\t1\n" in ctl("list_queues", "-s"), "the message")
    assert "not empty" in ctl("delete_queue", "--if-empty", "full", code=64)
    ctl("delete_queue", "own")
    assert "no queue 'none'" in ctl("purge_queue", "none", code=69)
    eq(ctl("purge_queue", "full"), "Purging queue 'full' in vhost '/' ...\n")
    ch.publish("", "full", body=b"x")
    until(lambda: "full\t1\n" in ctl("list_queues", "-s"), "the message")
    eq(
        ctl("delete_queue", "--if-unused", "full"),
        "Deleting queue 'full' on vhost '/' if queue is unused ...\n"
        "Queue was successfully deleted with 1 ready messages\n",
    )
    assert "full" not in ctl("list_queues", "-s")
    c.close()


@check
def mistakes():
    ctl("delete_user", "nobody")
    eq(ctl("change_password", "nobody", "p", code=67), 'Error:\nUser "nobody" does not exist\n')
    eq(ctl("add_user", "guest", "x", code=70), 'Error:\nUser "guest" already exists\n')
    eq(ctl("list_permissions", "-p", "no", code=65), "Virtual host 'no' does not exist\n")
    ctl("set_permissions", "-p", "no", "guest", "", "", "", code=69)
    ctl("set_permissions", "guest", "(", "", "", code=69)
    assert "Did you mean 'add_user'?" in ctl("add_usr", code=64)
    assert "the command 'force_gc' is not supported" in ctl("force_gc", code=69)
    ctl("delete_vhost", "no", code=65)
    assert "not enough arguments." in ctl("add_user", code=64)
    assert "Info key(s) foo are not supported" in ctl("list_queues", "foo", code=64)
    assert "secret" not in ctl("add_user", "a", "secret", "c", code=64)
    ctl("set_user_tags", "guest", b"\xff", code=69)
    eq(ctl("list_users", "-s"), "guest\t[administrator]\n")
    assert "the node here is" in ctl("-n", "other@host", "add_vhost", "v", code=69)
    eq(ctl("ping", "-s"), "")
    eq(ctl("version"), "3.13.7\n")
    assert "no broker runs with" in ctl("ping", "--data-dir", "/nonexistent", code=69)
    command = [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "-n", "nobody", "ping"]
    os.mkdir(elsewhere := os.path.join(broker.directory, "elsewhere"))
    errors = subprocess.run(command, capture_output=True, text=True, cwd=elsewhere, env={"HOME": elsewhere}).stderr
    assert "'nobody@" in errors and "--longnames" in errors, errors


@check
def general_options_of_rabbitmq():
    users = ctl("list_users")
    for words in "-l", "--longnames", "--print-stacktrace", "--table-headers", "--plugins-dir /p", "-q --no-quiet":
        eq((ctl(*words.split(), "list_users"), ctl("list_users", *words.split())), (users, users))
    eq(ctl("list_users", "--quiet=true", "--table-headers=false"), ctl("list_users", "-s"))
    eq(ctl("list_users", "-?"), ctl("help", "list_users"))
    eq(ctl("--d", broker.data, "list_queues", "--lo", "--form", "json"), ctl("list_queues", "--formatter", "json"))
    for word in "--quiet=maybe", "--no-quiet=true", "--no-node", "--dry", "-qx":
        assert "Invalid options" in ctl("list_users", word, code=64), word


@check
def options_that_rabbitmq_ignores():
    unwritten = os.path.join(broker.directory, "unwritten")
    eq(ctl("list_users", "--printer", "file", "--file", unwritten), ctl("list_users"))
    assert not os.path.exists(unwritten)
    for verb in "deactivate", "activate":
        ctl(f"{verb}_free_disk_space_monitoring", "--unit", "gb")
    ctl("--script-name", "rabbitmq-streams", "list_stream_tracking", "s", "--stream", "other", "--dry-run")


@check
def cells_are_padded_to_their_headers():
    ctl("add_vhost", "é", "--description", "longer than its title")
    table = ctl("list_vhosts", "name", "description", "tracing", "--pad-to-header")
    assert "\né   \tlonger than its title\tfalse  \n" in table, table
    ctl("delete_vhost", "é")


@check
def aliases_stand_for_commands():
    path = os.path.join(broker.directory, "aliases")
    with open(path, "w") as file:
        print("lv = status", "no alias", "lv = list_vhosts  -s name", "list_users = status", sep="\n", file=file)
        print(r"""av=add_vhost --description 'a "b"'\ "c=\"" """, "au = add_user", sep="\n", file=file)
    ctl("--aliases-file", path, "av", "aliased")
    assert 'aliased\ta "b" c="\n' in ctl("lv", "description", f"--aliases-file={path}")
    ctl("delete_vhost", "aliased")
    eq(ctl("list_users", "--aliases-file", path), ctl("list_users"))
    assert "hush" not in ctl("--aliases-file", path, "au", "ann", "hush", "too many", code=64)
    ctl("--aliases-file", path, "no alias", code=64)
    assert "cannot read the aliases" in ctl("lv", "--aliases-file", path + "-missing", code=64)


@check
def the_environment_names_an_aliases_file_of_any_editor():
    path = os.path.join(broker.directory, "odd-aliases")
    line, wanted = b"lv = list_vhosts -s name", ctl("list_vhosts", "-s", "name")

    def run(content, *words, code=0):
        with open(path, "wb") as file:
            file.write(content)
        with mock.patch.dict(os.environ, RABBITMQ_CLI_ALIASES_FILE=path):
            return ctl("lv", *words, code=code)

    for content in (
        line,
        b"# comment\r\n" + line + b"\r\n",
        b"\xef\xbb\xbf" + line + b"\n",
        (line.decode() + "\r\n").encode("utf-16"),
        bytes(range(1, 256)) + b"\n" + line,
        b"long = " + b"x" * 500_000 + b"\n" + line,
        b"lv = list_vhosts -s" + b" " * 500_000 + b"'name",
    ):
        eq(run(content), wanted, content[:40])
    for content in b"ab\0\0cd\n" + line, line + b"\n" * 2**20:
        assert "cannot read the aliases" in run(content, code=64), content[:40]
    for content in b"", b"lv =", b"lv = lv", b"lv = \xff\xfe\\", b"lv = " + b"x" * 500_000:
        run(content, code=64)
    run(b"lv = list_vhosts" + b" name" * 100_000, code=64)
    # The option wins over the variable.
    assert "cannot read the aliases" in run(line, "--aliases-file", path + "-missing", code=64)


@check
def a_dry_run_changes_nothing():
    eq(ctl("--dry-run", "add_vhost", "dry"), 'Adding vhost "dry" ...\n')
    ctl("stop", "--dry-run")
    assert "dry" not in ctl("list_vhosts")
    ctl("add_vhost", "--dry-run", code=64)


@check
def options_of_one_command():
    ctl("--tags=a", "add_vhost", "own", "-d", "short")
    assert "own\tshort\t[a]\n" in ctl("list_vhosts", "name", "description", "tags")
    flag = "--protected-from-deletion"
    for words, value in (flag, True), ("--no" + flag[1:], False), (f"{flag} True", True), (f"{flag}=false", False):
        ctl("update_vhost_metadata", *words.split(), "own")
        assert f"own\t{json.dumps(value)}\n" in ctl("list_vhosts", "name", "protected_from_deletion"), words
    ctl("delete_vhost", "own")
    assert "Options:" not in ctl("help", "--list-commands")
    path = os.path.join(os.path.dirname(broker.data), "other-plugins")
    plugins = "--script-name", "rabbitmq-plugins", "--enabled-plugins-file", path, "--offline"
    ctl(*plugins, "set", "rabbitmq_stomp")
    eq((open(path).read().strip(), ctl(*plugins, "-qmE", "list")), ("[rabbitmq_stomp].", "rabbitmq_stomp\n"))


with TokkiMQ() as broker:
    main()
