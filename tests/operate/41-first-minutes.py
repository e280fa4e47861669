# SPDX-License-Identifier: Apache-2.0
# For a newcomer: the banner says how to get the tools, root's tools find his broker, and others are sent to sudo.
# timeout: 180
import contextlib
import json
import os
import pathlib
import pwd
import re
import shutil
import subprocess

from broker import TokkiMQ
from harness import PATIENCE, check, eq, main, until
from hosts import isolate, run

isolate()  # From here on the ports and the mounts are this test's own.
os.umask(0o022)
run("ip", "link", "set", "lo", "up")
build = os.open(os.path.dirname(os.environ["TOKKI_BIN"]), os.O_PATH)  # It may be below /tmp.
for folder, mode in ("/run", 755), ("/var/lib", 755), ("/usr/local/bin", 755), ("/tmp", 1777):
    run("mount", "-t", "tmpfs", "-o", f"mode={mode}", "none", folder)
if os.path.isdir("/etc/rabbitmq"):
    run("mount", "-t", "tmpfs", "-o", "mode=755", "none", "/etc/rabbitmq")
os.environ["TMPDIR"] = "/tmp"
os.environ.pop("SUDO_UID", None)
PROGRAMS = pathlib.Path("/tmp/Anna's programs")
PROGRAMS.mkdir()
for entry in pathlib.Path(f"/proc/self/fd/{build}").iterdir():
    if entry.name in ("tokkimq", "tokkictl") or entry.is_symlink() and entry.name.startswith("rabbitmq"):
        shutil.copy(entry, PROGRAMS, follow_symlinks=False)
ANNA, BEN, RABBITMQ = 1001, 1002, 999
SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"


def as_user(user):
    return ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]


def home(user):
    path = pathlib.Path(f"/tmp/home-{user}")
    path.mkdir(exist_ok=True)
    os.chown(path, user, user)
    return path


class Started(TokkiMQ):
    """As "make run" starts it, or with no options as the package does."""

    def __init__(self, user, options=("--data-dir", "data"), path=SYSTEM_PATH):
        self.user, self.path = user, path
        super().__init__(binary=PROGRAMS / "tokkimq", options=options)
        until(lambda: b"open files" in self.log(), "the banner")

    def command(self):
        variables = [f"PATH={self.path}", f"RABBITMQ_ENABLED_PLUGINS_FILE={home(self.user)}/plugins"]
        start = [*as_user(self.user), "env", f"--chdir={home(self.user)}", *variables, self.binary]
        return [*start, "--port", str(self.port), *self.options]


def tool(*words, user=0, cwd="/", code=0, **variables):
    command = [*as_user(user), PROGRAMS / words[0], *words[1:]]
    environment = {**os.environ, **variables}
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, timeout=4 * PATIENCE)
    eq(done.returncode, code, f"{words} said {done.stdout}{done.stderr}:")
    return done.stdout + done.stderr


def found(**options):
    """The process ID of the broker that the tools find."""
    return int(re.search(r"OS PID: (\d+)", tool("rabbitmqctl", "status", **options))[1])


@check
def the_lines_of_the_banner_make_the_tools_work():
    with Started(ANNA) as broker:
        export, link = re.findall(r"^ +((?:export|for) .*)", broker.log().decode(), re.M)
        shell = ["env", f"PATH={SYSTEM_PATH}", "sh", "-ec"]
        where = run(*as_user(ANNA), *shell, f"{export}; rabbitmqctl -q ping >/dev/null; command -v rabbitmqctl")
        eq(where, f"{PROGRAMS}/rabbitmqctl\n")
        run(*shell, 'sudo() { "$@"; }; ' + link + "; rabbitmqctl list_queues; rabbitmq-diagnostics ping")
    with Started(ANNA) as broker:
        eq(broker.halt(), [])
        assert b"export PATH" not in broker.log(), "the tools are on the PATH now"


@check
def root_finds_the_one_broker():
    with Started(ANNA) as broker:
        for cwd in "/", home(ANNA):
            eq(found(cwd=cwd), broker.pid)
            eq(found(cwd=cwd, SUDO_UID=str(ANNA)), broker.pid)
        tool("rabbitmqctl", "status", user=BEN, code=69)
    assert "no broker runs" in tool("rabbitmqctl", "status", cwd=home(ANNA), code=69)


@check
def root_writes_the_plugins_as_the_user_of_the_broker():
    with Started(ANNA):
        tool("rabbitmq-plugins", "enable", "rabbitmq_shovel")
        eq((home(ANNA) / "plugins").stat().st_uid, ANNA)


@check
def root_follows_no_link_of_that_user_with_its_own_rights():
    roots = pathlib.Path("/tmp/roots")
    roots.write_text("mine")
    with Started(ANNA):
        tool("rabbitmqctl", "stop_app")
        link = home(ANNA) / "data/force_load"
        link.symlink_to(roots)
        assert "Permission denied" in tool("rabbitmqctl", "force_boot", code=69)
        eq(roots.read_text(), "mine")
        link.unlink()


@check
def of_two_brokers_root_takes_only_that_of_the_caller_of_sudo():
    with Started(ANNA), Started(BEN) as bens:
        assert "must be named with --data-dir" in tool("rabbitmqctl", "status", code=69)
        eq(found(SUDO_UID=str(BEN)), bens.pid)
        assert "another user" in tool("rabbitmqctl", "status", cwd=home(ANNA), SUDO_UID=str(BEN), code=69)


@check
def the_installed_broker_needs_sudo_and_nobody_takes_its_place():
    for folder in "/var/lib/rabbitmq", "/run/tokkimq":
        os.makedirs(folder, exist_ok=True)
        os.chown(folder, RABBITMQ, RABBITMQ)
    with Started(RABBITMQ, options=()) as installed:
        eq(found(), installed.pid)
        for words in ["rabbitmqctl", "list_queues"], ["rabbitmq-plugins", "enable", "rabbitmq_mqtt"]:
            assert "run this command with sudo" in tool(*words, user=BEN, code=69)
    with Started(ANNA):
        for caller in {}, {"SUDO_UID": str(ANNA)}:
            assert "no broker runs" in tool("rabbitmqctl", "status", code=69, **caller)


@contextlib.contextmanager
def installed_data():
    """Yields the data directory of an installed broker that has stopped, and its user, who has an account."""
    user = pwd.getpwnam("nobody").pw_uid
    os.makedirs("/var/lib/rabbitmq", exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", f"mode=755,uid={user}", "none", "/var/lib/rabbitmq")
    try:
        with Started(user, options=()) as broker:
            eq(broker.halt(), [])
            assert b"another host name" not in broker.log()
        yield next(pathlib.Path("/var/lib/rabbitmq").glob("mnesia/*/tokkimq.format")).parent, user
    finally:
        run("umount", "--lazy", "/var/lib/rabbitmq")


@check
def root_checks_the_configuration_with_the_rights_of_the_service():
    definitions = pathlib.Path("/tmp/definitions.json")
    definitions.write_text("{}")
    environment = {
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f'-rabbit load_definitions "{definitions}"',
        "RABBITMQ_LOGS": "-",
    }
    with installed_data():
        for mode, options, code in (0o644, [], 0), (0o600, [], 2), (0o600, ["--data-dir", "/tmp/own"], 0):
            definitions.chmod(mode)
            command = [PROGRAMS / "tokkimq", "--check-config", *options]
            done = subprocess.run(command, cwd="/tmp", env=environment, capture_output=True, text=True)
            eq((done.returncode, "Permission denied" in done.stderr), (code, code != 0), done.stderr)


@check
def root_recovers_as_the_user_of_the_service_and_may_still_start_as_root():
    with installed_data() as (data, user):
        with Started(0, options=("--recover", "--data-dir", data)) as broker:
            eq(broker.halt(), [])
        eq({path.stat().st_uid for path in data.parent.rglob("*")}, {user})
        with Started(0, options=("--data-dir", data)) as broker:
            assert b"chown -R nobody:" in broker.log()


@check
def root_and_the_user_are_told_how_to_give_the_data_back():
    options = "--data-dir", home(ANNA) / "borrowed"
    with Started(ANNA, options) as broker:
        eq(broker.halt(), [])
    with Started(0, options) as broker:
        eq(broker.halt(), [])
        warning = broker.log().decode()
    error = tool("tokkimq", "--port", "0", *options, user=ANNA, code=1)
    assert "belongs to the user root" in error, error
    (command,) = re.findall("chown -R .*", error)
    assert command in warning, warning
    run("sh", "-c", command)
    with Started(ANNA, options) as broker:
        assert b"chown" not in broker.log()


@check
def the_tools_name_the_local_data_of_a_stopped_broker():
    with installed_data(), Started(0) as broker:
        eq(broker.halt(), [])
        assert "'./data'" in tool("rabbitmqctl", "status", cwd=home(0), code=69)
        assert "./data" not in tool("rabbitmqctl", "status", code=69)


@check
def the_data_of_an_earlier_host_name_is_named():
    with installed_data() as (data, user):
        earlier = data.rename(data.with_name("rabbit@earlier"))
        with Started(user, options=()) as broker:
            eq(broker.halt(), [])
            eq(re.findall("another host name.* path='(.*)'", broker.log().decode()), [str(earlier)])


@check
def a_deleted_lock_file_lets_no_second_broker_in():
    data = home(BEN) / "data"
    with Started(BEN):
        (data / "tokkimq.lock").unlink()
        said = tool("tokkimq", "--detached", "--data-dir", data, "--port", "0", user=BEN, code=1)
        assert "another broker uses" in said, said
        assert "is no backup" in tool("tokkictl", "verify-backup", data, code=65)


@check
def a_detached_start_names_the_signal_that_ends_it():
    start = PROGRAMS / "tokkimq", "--detached", "--data-dir", "limited", "--port", "0"
    limits = "env", "TMPDIR=/nonexistent", "prlimit", "--fsize=0", "--core=0"  # TSan would write a temporary file.
    done = subprocess.run([*limits, *start], cwd=home(0), capture_output=True, text=True, timeout=4 * PATIENCE)
    assert done.returncode == 1 and "File size limit exceeded" in done.stderr, done


@check
def an_export_that_does_not_fit_keeps_the_previous_one():
    page = os.sysconf("SC_PAGE_SIZE")
    export = pathlib.Path("/tmp/small/export.json")
    export.parent.mkdir()
    run("mount", "-t", "tmpfs", "-o", f"size={page}", "none", export.parent)
    export.write_text("x" * page)
    with Started(0, options=("--data-dir", "exported", "--management-port", "15672")):
        ctl = "rabbitmqctl", "--data-dir", home(0) / "exported"
        tool(*ctl, "export_definitions", export)
        previous = json.loads(export.read_text())
        tool(*ctl, "set_global_parameter", "long", json.dumps("x" * page))
        for words, code in ((*ctl, "export_definitions"), 65), (("rabbitmqadmin", "export"), 1):
            assert "No space left" in tool(*words, export, code=code)
            eq(json.loads(export.read_text()), previous)


main()
