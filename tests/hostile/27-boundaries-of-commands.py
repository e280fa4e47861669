# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# No boundary value in an argument of any command, or in any key of the configuration, crashes a program or harms the
# node. The commands come from the tool's help, and the keys from --list-keys.
import concurrent.futures
import itertools
import os
import re
import subprocess

from boundaries import Target, confined, raw
from broker import SANITIZER
from configured import Configured, run_tool
from harness import PATIENCE, TOKKI, check, eq, main, skip

if not TOKKI:
    skip("runs TokkiMQ's programs")

# A command line cannot hold a NUL. A process is slow to start, and the routes behind the commands get all values.
OF_COMMANDS = ["", "x" * 255, "x" * 256, "x" * 65536, "\udcff" * 255, "-1", str(2**64)]
# To stop the node, to wait without end, or to look up any host is the purpose of these.
NOT_RUN = "stop stop_app shutdown wait await_online_nodes consume_event_stream log_tail_stream resolve_hostname".split()
# A key is slow to check. Each gets the longest value, and one of these.
OF_KEYS = ['""', "x" * 256, "\udcff" * 255, "-1", str(2**63 - 1)]
# Each listener has the same options of TLS and TCP, and each log the same format. One of each will do.
FAMILY = re.compile(r"^.*(ssl_options|ssl|https|tcp_listen_options|tcp|formatter)(?=\.)")
OPTIONAL = r"\[((?:[^][]|\[[^]]*\])*)\]"


def run(command, directory):
    """Any exit code will do, but no signal and no report of a sanitizer."""
    options = dict(stdin=subprocess.DEVNULL, capture_output=True, cwd=directory, timeout=4 * PATIENCE)
    done = subprocess.run(list(map(raw, command)), env={**os.environ, "HOME": directory}, **options)
    said = done.stdout + done.stderr
    assert done.returncode >= 0 and not SANITIZER.search(said), ([word[:40] for word in command], said[-3000:])
    return done.returncode, said.decode(errors="replace")


def words_of(usage):
    """The words of a part of a usage line. Of alternatives it takes the first."""
    usage = re.sub(r"<([^>]+)>", lambda found: "<" + re.sub("[ |]", "_", found[1]), re.sub("[][]", "", usage))
    return [word.split("|")[0] for word in usage.split(" | ")[0].split() if word != "..."]


def command_lines(target, usage, in_turn):
    """Each argument gets all values, and each optional one the next two of `in_turn`. The other arguments are "n"."""

    def line(words, place, value):
        given = [value if i == place else "n" for i in range(len(words))]
        return [confined(target, word.lower(), v) if word[0] == "<" else word for word, v in zip(words, given)]

    needed = words_of(re.sub(OPTIONAL, "", usage))
    for place in (i for i, word in enumerate(needed) if word[0] == "<"):
        yield from (line(needed, place, value) for value in OF_COMMANDS)
    for words in (needed + words_of(part) for part in re.findall(OPTIONAL, usage)):
        if words[-1][0] == "<":
            yield from (line(words, len(words) - 1, next(in_turn)) for _ in range(2))


@check
def commands():
    with Target() as target, concurrent.futures.ThreadPoolExecutor(3) as pool:

        def ctl(words):
            tool = os.path.join(os.path.dirname(target.binary), "tokkictl")
            return run([tool, "--data-dir", target.data, *words], target.directory)

        names = dict.fromkeys(re.findall(r"^  ([a-z][\w-]+) ", ctl(["help"])[1], re.M))
        assert len(names) > 150, names
        usages = pool.map(ctl, (["help", name] for name in names if name not in NOT_RUN))
        in_turn = itertools.cycle(OF_COMMANDS)
        for usage in [re.search(r"\[--quiet\] (.*)", text)[1] for _, text in usages]:
            lines = [["-p", "n", *words] for words in command_lines(target, usage, in_turn)]
            target.trying(usage)
            target.count += len(lines)
            target.accepted += sum(code == 0 for code, _ in pool.map(ctl, lines))
            if lines:
                target.furnish()
        for option, value in itertools.product(["-p", "--timeout", "--formatter"], OF_COMMANDS):
            ctl([option, value, "list_queues"])
        target.local.send("POST", "/api/node/revive")
        eq(target.halt(), [])
        target.start()
        target.assert_unharmed()


@check
def configuration():
    """The check reports every wrong key, so one file has many. It opens no connection, and no other file."""
    rows = [line.split("\t") for line in run_tool("tokkimq", "--list-keys").splitlines()]
    keys = list({FAMILY.sub("", row[0]): row[0] for row in rows if " = " not in row[0] and row[1] == "works"}.values())
    assert len(keys) > 250, keys
    with Configured(starts=False) as broker, concurrent.futures.ThreadPoolExecutor(2) as pool:
        broker.binary = os.path.abspath(broker.binary)

        def check_lines(number, lines):
            """Keys that are refused are left out of a second try, so that the later checks see the others."""
            path = os.path.join(broker.directory, f"{number}.conf")
            for _ in range(2):
                with open(path, "wb") as file:
                    file.write(raw("".join(lines)))
                said = run([*broker.command(), "--config", path, "--check-config"], broker.directory)[1]
                refused = {int(line) - 1 for line in re.findall(r"\d\.conf:(\d+)", said)}
                lines = [line for i, line in enumerate(lines) if i not in refused]

        settings = [(key, "n", "x" * 65536) for key in keys]
        settings += zip(keys, itertools.repeat("n"), itertools.cycle(OF_KEYS))
        settings += [(key, "x" * 256, "true") for key in keys if "$" in key]
        lines = [f"{key.replace('$', name)} = {confined(broker, key, value)}\n" for key, name, value in settings]
        files = [lines[first : first + 60] for first in range(0, len(lines), 60)]  # a file has at most 4 MiB
        list(pool.map(check_lines, itertools.count(), files))


@check
def too_many_default_tags():
    with Configured(f"default_user_tags.1 = {'x' * 3000}\n", starts=False) as broker:
        code, said = broker.check()
        assert code == 2 and "'default_user_tags' take more than" in said, said[:500]


main()
