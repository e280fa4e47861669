# SPDX-License-Identifier: Apache-2.0
"""What every wire test starts with: `from harness import *`, checks marked with @check, `main()` at the end."""
import inspect
import itertools
import json
import os
import re
import subprocess
import sys
import threading
import time
import traceback

import codec
import wire
from codec import Tagged
from wire import HOST, PATIENCE, PORT, THREE_NODES, Channel, Closed, Connection, Socket, connect

TARGET = os.environ.get("TOKKI_TARGET", "tokkimq")  # tokkimq, rabbitmq3, rabbitmq4
TOKKI = TARGET == "tokkimq"
# The target behaves like this release of RabbitMQ.
LEVEL = "4.2" if TARGET == "rabbitmq4" else os.environ.get("TOKKI_TEST_LEVEL", "3.13")
# The smallest frame_max that the target takes.
FRAME_MIN = 8192 if TARGET == "rabbitmq4" else 4096
SKIPPED = 77
# A time that must not pass is that of a quiet machine times this.
SLOWNESS = PATIENCE / 15
# The runner allows this slack only to a broker with a sanitizer, which is slower and keeps freed memory.
SANITIZED = "TOKKI_RSS_SLACK_MIB" in os.environ

if THREE_NODES:
    import three_nodes

    three_nodes.surround_brokers()
    three_nodes.spread_connections()

_left_out = json.loads(os.environ.get("TOKKI_TEST_LEFT_OUT", "{}"))  # the reasons of three-nodes.list, by check
_checks = []
_numbers = itertools.count(1)


def check(function):
    """Marks a function as a check. It gets what its parameters name: `c` a connection, `c2` another,
    `ch` channel 1 of c, `ch2` channel 2 of c, `other` channel 1 of c2."""
    _checks.append(function)
    return function


def only(*targets):
    """A check for some targets only."""
    return check if TARGET in targets else lambda function: function


def unique(stem="q"):
    """A name nobody has used before."""
    return f"{stem}-{os.getpid()}-{next(_numbers)}-{time.time_ns() % 10**9}"


def leave_out(reason):
    """Says that a part of this test does not run here. The runner counts each such line as skipped."""
    print("skipped:", reason, flush=True)


def skip(reason):
    """Ends the check that calls it as skipped. Outside of a check it skips the whole file."""
    leave_out(reason)
    sys.exit(SKIPPED)


def lacks(reason):
    """Skips because this machine or user lacks something. CI sets TOKKI_TEST_STRICT, since it must have everything."""
    assert not os.environ.get("TOKKI_TEST_STRICT"), reason
    skip(reason)


def need_npm_packages(folder="clients/node"):
    """Installs the npm packages of a folder in tests/, or skips if there is no npm or no registry."""
    tests = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    code = subprocess.call([os.path.join(tests, folder, "install")])
    if code == SKIPPED:  # It has printed the reason.
        sys.exit(SKIPPED)
    assert code == 0, f"the npm packages of tests/{folder} could not be installed"


def memory_below(used, bound, what):
    """Asserts a bound on the broker's memory. Under a sanitizer the figure means nothing, and the bound is skipped."""
    if SANITIZED:
        leave_out(f"a sanitizer hides {what}")
    else:
        assert used < bound, f"{what} is {used}, and the bound is {bound}"


def eq(got, want, what=""):
    assert got == want, f"{what} got {got!r}, expected {want!r}"


def until(condition, what="condition", patience=None):
    """Waits for the condition to hold (returns its value); polls, because the broker has nobody to tell us. `patience`:
    what takes longer than usual on a quiet machine, too."""
    deadline = time.monotonic() + max(patience or 0, PATIENCE)
    pause = 0.01
    while not (value := condition()):
        assert time.monotonic() < deadline, f"{what} did not come true in time"
        threading.Event().wait(pause)
        pause = min(pause * 1.1, 0.1)  # Many conditions start a program, which would take a core for all of a long wait.
    return value


def by_target(rabbitmq, tokkimq):
    """The expectation for this target where TokkiMQ differs on purpose: each use has a row in a differences.md."""
    return tokkimq if TOKKI else rabbitmq


def by_level(old, new):
    """The expectation at compatibility level 3.13 or 4.2: each use has a row in docs/compatibility.md."""
    return new if LEVEL == "4.2" else old


def _resources(function):
    made = {}

    def connection(name):
        if name not in made:
            made[name] = connect()
        return made[name]

    makers = {
        "c": lambda: connection("c"),
        "c2": lambda: connection("c2"),
        "ch": lambda: connection("c").channel(1),
        "ch2": lambda: connection("c").channel(2),
        "other": lambda: connection("c2").channel(1),
    }
    return [makers[name]() for name in inspect.signature(function).parameters], made


def _delete_stand_ins():
    """They end with the check, as exclusive queues would. Those of a private broker end with that broker."""
    if wire.stand_ins:
        channel = connect().channel()
        while wire.stand_ins:
            channel.rpc("queue.delete", queue=wire.stand_ins.pop())
        channel.c.end()


def main():
    """Runs the checks in order and exits; arguments select checks by name."""
    failed = skipped = 0
    for function in _checks:
        if sys.argv[1:] and not any(word in function.__name__ for word in sys.argv[1:]):
            continue
        made = {}
        try:
            if function.__name__ in _left_out:
                skip(_left_out[function.__name__])
            arguments, made = _resources(function)
            function(*arguments)
        except SystemExit as end:  # A skipped check must hide neither the next checks nor earlier failures.
            if end.code != SKIPPED:
                raise
            skipped += 1
        except ConnectionRefusedError:
            failed += 1
            print(f"FAIL {function.__name__}: nobody listens on {HOST}:{PORT} any more, giving up")
            break
        except Exception as error:  # a failed check must not hide the next ones
            failed += 1
            lines = [str(f.lineno) for f in traceback.extract_tb(error.__traceback__) if f.filename == sys.argv[0]]
            print(f"FAIL {function.__name__}, line {' > '.join(lines)}: {type(error).__name__}: {error}")
            if not lines or not isinstance(error, (AssertionError, TimeoutError, Closed)):
                traceback.print_exc(limit=-6, file=sys.stdout)
        finally:
            for connection in made.values():
                connection.close()
            _delete_stand_ins()
    print(f"{len(_checks)} checks, {failed} failed, {skipped} skipped")
    sys.exit(1 if failed else SKIPPED if 0 < skipped == len(_checks) else 0)
