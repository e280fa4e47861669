# SPDX-License-Identifier: Apache-2.0
"""Runs the scenarios of tests/beyond. Each is a function of a Site. At its `yield` the queue's node is killed."""
import glob
import inspect
import runpy
import tempfile

from harness import *
from management import Api
from replicated import PERSISTENT, QUORUM, bodies, empty, fill, numbers

OPTIONS = ["--management-port=0", "--metrics-port=0", "--queue-memory=1MiB"]
# More than the queue memory holds, and a body that takes several records.
BACKLOG = [b"%d " % i + b"x" * 1000 for i in range(1500)] + [b"y" * 700_000]

_scenarios = []
_last_steps = []
_config = tempfile.NamedTemporaryFile(suffix=".conf")
os.environ["RABBITMQ_CONFIG_FILE"] = _config.name


def scenario(function):
    _scenarios.append(function)


def before_the_kill(function):
    _last_steps.append(function)


def kill(node):
    """The last steps of the first site run last."""
    try:
        while _last_steps:
            _last_steps.pop()()
    finally:
        node.kill()


class Site:
    """Queues are declared on `home`. Clients, tools and the API use `node`."""

    def __init__(self, kind, home, node):
        self.kind, self.home, self.node, self.ctl = kind, home, node, node.ctl
        self.connections = []

    @property
    def api(self):
        return Api(self.node.http_port())

    def reload(self, settings):
        with open(_config.name, "w") as file:
            file.write(settings)
        self.ctl("reload")

    def declare(self, arguments=None, name=None):
        name = name or unique(self.kind)
        self.home.declare(name, {**(QUORUM if self.kind == "quorum" else {}), **(arguments or {})})
        return name

    def channel(self, **login):
        self.connections.append(self.node.connect(**login))
        return self.connections[-1].channel()

    def fill(self, queue, contents, **headers):
        fill(self.node, queue, contents, {**PERSISTENT, "headers": headers})

    def expect(self, queue, contents):
        """Takes all that the queue has."""
        got = bodies(empty(self.node, queue))
        assert got == contents, f"{len(got)} messages for {len(contents)}: {[body[:8] for body in got[:20]]}"


def _add_check(name, function):
    function.__name__ = name
    check(function)


def begin(site):
    """Adds checks that run all scenarios up to their `yield`. Returns a function that adds checks for the rest."""
    if not _scenarios:
        for path in sorted(glob.glob("scenarios/*.py")):
            runpy.run_path(path)
    halves = []

    def add(function):
        name = f"{site.kind}_{function.__name__}"
        if not inspect.isgeneratorfunction(function):
            return _add_check(name, lambda: function(site))
        steps = function(site)
        _add_check(name, lambda: next(steps))
        halves.append((name + "_after_kill", lambda: next(steps, None)))

    for function in _scenarios:
        add(function)
    return lambda: [_add_check(*half) for half in halves]
