# SPDX-License-Identifier: Apache-2.0
# timeout: 600
# No boundary value in an argument of any command, or in any key of the configuration, crashes a program or harms the
# node. The commands come from the tool's manual, and the keys from --list-keys.
import collections
import concurrent.futures
import itertools
import os
import re
import subprocess

from boundaries import IS_FULL, Target, confined, raw
from broker import SANITIZER
from configured import Configured, run_tool
from harness import PATIENCE, TOKKI, check, eq, main, skip

if not TOKKI:
    skip("runs TokkiMQ's programs")

# A command line cannot hold a NUL. A process is slow to start, so only the full sweep gives numbers to every argument.
TEXTS = ["", "x" * 255, "x" * 256, "x" * 65536, "\udcff" * 255]
NUMBERS = ["-1", str(2**64)]
NUMERIC = re.compile(r"<(n|id|port|size|age|time|value|period|priority|position|fraction)$|count|number|second|_limit")
# Valid arguments, so that a value gets past the checks of the others. The rest are "n".
VALID = {"<definition": '{"max-length": 9}', "<limits": '{"max-connections": 1000}', "<value": "1", "<seconds": "9"}
VALID |= {"<position": "1", "<time": "1", "<queue___user___vhost": "queue", "<component": "federation-upstream-set"}
# To stop the node, to wait without end, or to look up any host is the purpose of these.
NOT_RUN = "stop stop_app shutdown wait await_online_nodes consume_event_stream log_tail_stream resolve_hostname".split()
OF_KEYS = ['""', *TEXTS[1:], "a\0b", "-1", str(2**63 - 1)]
# Each listener has the same options of TLS and TCP, and each log the same format. One of each will do.
FAMILY = re.compile(r"^.*(ssl_options|ssl|https|tcp_listen_options|tcp|formatter)(?=\.)")
OPTIONAL = r"\[((?:[^][]|\[[^]]*\])*)\]"


def run(command, broker):
    """Any exit code will do, but no signal and no report of a sanitizer."""
    options = dict(stdin=subprocess.DEVNULL, capture_output=True, cwd=broker.directory, timeout=4 * PATIENCE)
    environment = {**os.environ, **broker.environment, "HOME": broker.directory}
    done = subprocess.run(list(map(raw, command)), env=environment, **options)
    said = done.stdout + done.stderr
    assert done.returncode >= 0 and not SANITIZER.search(said), ([word[:40] for word in command], said[-3000:])
    return done.returncode, said.decode(errors="replace")


def words_of(usage):
    """The words of a part of a usage line. Of alternatives it takes the first."""
    usage = re.sub(r"<([^>]+)>", lambda found: "<" + re.sub("[ |]", "_", found[1]), re.sub("[][]", "", usage))
    return [word.split("|")[0] for word in usage.split(" | ")[0].split() if word != "..."]


def command_lines(target, usages):
    """The command lines for each usage. A needed argument gets all values. An optional one does, too, but outside the
    full sweep the commands that spell it alike take turns."""

    def lines(words, place):
        for value in TEXTS + (NUMBERS if IS_FULL or NUMERIC.search(words[place]) else []):
            given = [value if i == place else VALID.get(word, "n") for i, word in enumerate(words)]
            yield [confined(target, word.lower(), v) if word[0] == "<" else word for word, v in zip(words, given)]

    found, options = {usage: [] for usage in usages}, collections.defaultdict(list)
    for usage in found:
        needed = words_of(re.sub(OPTIONAL, "", usage))
        for place in (i for i, word in enumerate(needed) if word[0] == "<"):
            found[usage] += lines(needed, place)
        for part in re.findall(OPTIONAL, usage):
            if (words := needed + words_of(part))[-1][0] == "<":
                options[part].append((usage, list(lines(words, len(words) - 1))))
    for owners in options.values():
        for turn, (usage, each) in enumerate(owners):
            found[usage] += each if IS_FULL else each[turn :: len(owners)]
    return found


@check
def commands():
    with Target() as target, concurrent.futures.ThreadPoolExecutor(3) as pool:

        def ctl(words):
            tool = os.path.join(os.path.dirname(target.binary), "tokkictl")
            return run([tool, "--data-dir", target.data, *words], target)

        manual = re.findall(r"^\.TP\n\.B ([a-z].*)", ctl(["manual", "tokkictl"])[1], re.M)
        usages = [usage for line in manual if (usage := re.sub(r"\\fR|\\", "", line)).split()[0] not in NOT_RUN]
        names = set(re.findall(r"^  ([a-z][\w-]+) ", ctl(["help"])[1], re.M))
        assert len(names) > 150, names
        eq(names - {usage.split()[0] for usage in usages}, set(NOT_RUN))
        for usage, lines in command_lines(target, usages).items():
            target.trying(usage)
            target.count += len(lines)
            target.accepted += sum(code == 0 for code, _ in pool.map(ctl, (["-p", "n", *words] for words in lines)))
            if lines:
                target.furnish()
        for option, value in itertools.product(["-p", "--timeout", "--formatter"], TEXTS + NUMBERS):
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
                said = run([*broker.command(), "--config", path, "--check-config"], broker)[1]
                refused = {int(line) - 1 for line in re.findall(r"\d\.conf:(\d+)", said)}
                if not refused:
                    return
                lines = [line for i, line in enumerate(lines) if i not in refused]

        rounds = [[(key, "n", value) for key in keys] for value in OF_KEYS]
        rounds += [[(key, name, "true") for key in keys if "$" in key] for name in ("x" * 255, "x" * 256)]
        files = []
        for settings in rounds:
            lines = [f"{key.replace('$', name)} = {confined(broker, key, value)}\n" for key, name, value in settings]
            size = min(220, 4_000_000 // max(map(len, lines)))  # a file has at most 4 MiB
            files += [lines[first : first + size] for first in range(0, len(lines), size)]
        list(pool.map(check_lines, itertools.count(), files))


@check
def too_many_default_tags():
    with Configured(f"default_user_tags.1 = {'x' * 3000}\n", starts=False) as broker:
        code, said = broker.check()
        assert code == 2 and "'default_user_tags' take more than" in said, said[:500]


main()
