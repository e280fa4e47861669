# SPDX-License-Identifier: Apache-2.0
# The guides "The first hour" and "Before production" work as they are written.    timeout: 120
import json
import re
import shutil
import subprocess
from pathlib import Path

from certificates import Authority
from guide import ROOT, Machine, blocks, text_of
from harness import check, eq, main, until
from hosts import Network

network = Network()


def make_run(machine, block):
    """Runs the Makefile's recipe without its build, and returns when the broker has printed its ports."""
    shutil.copy(ROOT / "Makefile", machine.directory)
    Path(machine.directory, "build").mkdir()
    Path(machine.directory, "build/release").symlink_to("/run/programs")
    terminal = machine.path("/var/log/terminal.out")
    with open(terminal, "w") as output:
        subprocess.Popen(machine.in_shell(f"{block.strip()} --assume-old=build"), env=machine.variables,
                         stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    until(lambda: "15672" in terminal.read_text() and machine.serves(), "the start")


def queue_as_the_ui_sees_it(machine):
    return json.loads(machine.shell("curl -sSf -u shop:change-me http://localhost:15672/api/queues/%2F/orders"))


@check
def the_first_hour():
    machine = Machine("a", "laptop")
    (_, start), *rest = blocks("first-hour.md")
    make_run(machine, start)
    for language, text in rest:
        {"sh": machine.follow, "python": machine.python}[language](text)
    until(lambda: queue_as_the_ui_sees_it(machine)["messages"] == 91, "the backlog in the API")
    machine.shell("rabbitmqctl stop")
    machine.assert_no_sanitizer_report()


@check
def the_ui_has_the_words_that_the_first_hour_names():
    sources = "".join(path.read_text() for path in (ROOT / "ui").glob("*/*.js*") if path.name != "ko.js")
    named = re.findall(r"\*\*(.+?)\*\*", text_of("first-hour.md"))
    assert named
    eq([words for words in named if f'"{words}"' not in sources], [])


@check
def before_production():
    machine = Machine("b", "mq1")
    machine.shell("apt-get install -y ./tokkimq_*.deb")
    authority = Authority()
    for file, name in zip(authority.sign("server", days=90), ("server.pem", "server.key")):
        shutil.copyfile(file, machine.path(f"/etc/rabbitmq/{name}"))
    machine.shell("chown rabbitmq /etc/rabbitmq/server.*")
    for language, text in blocks("production.md"):
        {"sh": machine.follow, "ini": machine.path("/etc/rabbitmq/rabbitmq.conf").write_text}[language](text)
    assert "Warning" not in machine.shell("tokkimq --check-config")
    assert not machine.serves(), "the port without TLS is open"
    whoami = f"curl -sf --cacert {authority.file} https://localhost:15671/api/whoami -u"
    assert "administrator" in machine.shell(f"{whoami} admin:change-me")
    eq(machine.attempt(f"{whoami} guest:guest")[0], 22)
    machine.shell("rabbitmqctl stop")
    machine.assert_no_sanitizer_report()


main()
