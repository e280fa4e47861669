# SPDX-License-Identifier: Apache-2.0
"""Runs a guide of the manual as it is written, on machines of its own with the usual names, ports and paths.

Only what installs software, starts services or reaches another machine has a stand-in: guide_stand_ins.sh."""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from broker import SANITIZER
from harness import PATIENCE, until
from hosts import Host, run

ROOT = Path(__file__).resolve().parents[2]
USER_ID = 999
# The machine gets copies of /etc and of the directories that the package owns, so that nothing outside changes.
SET_UP = f"""set -e; umask 022; hostname "$1"
mkdir /run/programs /run/etc; cd "$2"
cp -P tokkimq tokkictl rabbitmqctl rabbitmqadmin rabbitmq-diagnostics rabbitmq-plugins rabbitmq-queues \\
    rabbitmq-server /run/programs
chmod 755 /run/programs/tokki*
cp "$3/tests/lib/guide_stand_ins.sh" "$3/packaging/rabbitmq-server.service.in" /run
cp -a /etc/. /run/etc; mount --bind /run/etc /etc; chmod 644 /etc/hosts
sed -i '/^rabbitmq:/d; /^[^:]*:x:{USER_ID}:/d' /etc/passwd /etc/group
echo rabbitmq:x:{USER_ID}:{USER_ID}::/var/lib/rabbitmq:/usr/sbin/nologin >>/etc/passwd
echo rabbitmq:x:{USER_ID}: >>/etc/group
rm -rf /etc/rabbitmq /etc/nsswitch.conf; echo 'hosts: files' >/etc/nsswitch.conf
for place in /var/lib /var/log /var/backups; do [ ! -d $place ] || mount -t tmpfs -o mode=755,size=16g none $place; done
mkdir -p /etc/rabbitmq/conf.d
printf 'tokkimq.shards = 2\\ntokkimq.log_segment_size = 1MiB\\n' >/etc/rabbitmq/conf.d/00-small.conf"""


def text_of(page):
    return (ROOT / "docs" / page).read_text(encoding="utf-8")


def blocks(page):
    """Returns the language and the text of each block of code."""
    return re.findall(r"^```(\w*)\n(.*?)^```", text_of(page), re.M | re.S)


def steps(block):
    """Yields each run of commands, with the lines that the page promises as its output."""
    for commands, promised in re.findall(r"((?:^(?!#>).*\n)+)((?:^#>.*\n)*)", block, re.M):
        yield commands, [line.split()[1:] for line in promised.splitlines()]


class Machine(Host):
    """A host that is called `hostname`, on which the broker's programs are in /run/programs. No broker runs yet."""

    def __init__(self, letter, hostname):
        super().__init__(letter, starts=False)
        self.hostname = hostname
        programs = os.path.dirname(os.path.abspath(self.binary))
        run(*self.on_host, "sh", "-c", SET_UP, "sh", hostname, programs, ROOT)
        self.variables = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.variables.update(PATH="/run/programs:/usr/sbin:/usr/bin:/sbin:/bin", HOME=self.directory, LANG="C.UTF-8")

    def path(self, name):
        """Where the test finds a file of this machine."""
        return Path(f"/proc/{self.init.pid}/root{name}")

    def in_shell(self, script):
        """The words that run a script there. What it exports stays for the next one, as in a terminal."""
        saved = f"{self.directory}/exported"
        begin = f"umask 022; . /run/guide_stand_ins.sh; cd {self.directory}; [ ! -e {saved} ] || . {saved}\n"
        return [*self.on_host, "bash", "-eo", "pipefail", "-c", f"{begin}{script}\nexport -p >{saved}"]

    def attempt(self, script):
        """Returns the exit code and the output, which goes to a file because a broker may keep it open."""
        with tempfile.TemporaryFile("w+") as output:
            code = subprocess.call(self.in_shell(script), env=self.variables, stdin=subprocess.DEVNULL,
                                   stdout=output, stderr=output, timeout=8 * PATIENCE)
            output.seek(0)
            return code, output.read()

    def shell(self, script):
        code, output = self.attempt(script)
        assert code == 0, f"on {self.hostname}, the exit code is {code}:\n{script}\n{output}"
        return output

    def python(self, program):
        Path(self.directory, "example.py").write_text(program)
        return self.shell(f"{sys.executable} example.py")

    def follow(self, block):
        """A person is slower than a script, so a command with promised output is repeated until it prints that."""
        for commands, promised in steps(block):
            if not promised:
                self.shell(commands)
                continue
            before, _, last = commands.rstrip().rpartition("\n")
            self.shell(before)
            said = []

            def is_printed():
                code, output = self.attempt(last)
                said[:] = [line.split() for line in output.splitlines()]
                return code == 0 and all(line in said for line in promised)

            try:
                until(is_printed, patience=2 * PATIENCE)
            except AssertionError:
                raise AssertionError(f"on {self.hostname}, {last!r} printed {said}, not {promised}") from None

    def assert_no_sanitizer_report(self):
        for log in self.path("/var/log").glob("*.out"):
            assert not SANITIZER.search(log.read_bytes()), log.read_text()
