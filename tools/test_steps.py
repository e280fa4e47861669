# SPDX-License-Identifier: Apache-2.0
"""The steps of `make test`, `make test-full` and `make torture`. tools/test-all runs them."""

import os
from dataclasses import dataclass

# The commits of the last release and of the oldest one that can be upgraded node by node. Tests of upgrades run nodes
# of them beside the new ones.
LAST_RELEASE = "5cb9180e"
OLDEST_RELEASE = "6fe990ff"
CORES = len(os.sched_getaffinity(0))
JOBS = os.environ.get("JOBS") or str(CORES)

# The longest suites come first. The number is how many of a suite's files run at once under a sanitizer.
# Hostile clients take turns, because they look at what the broker needs for them.
SUITES = {"hostile": 1, "durable": 2, "streams": 3, "operate": 3, "amqp091": 3, "amqp10": 3, "mqtt": 3, "links": 3,
          "beyond": 3, "crash": 2, "management": 3, "page": 3, "clients": 3, "stomp": 3, "cluster": 3}
# These suites mostly wait, so two of them run together even under a sanitizer.
LIGHT_SUITES = ("hostile", "crash", "amqp091", "mqtt", "management", "clients", "stomp")
# These suites take too long under a sanitizer, so CI runs them on the release build. The first three mostly start
# tools, browsers and clients. Their files in medium.list still run under ASan in CI.
ASAN_ONLY_IN_TORTURE = ("operate", "page", "clients", "durable", "links")
TSAN_SUITES = ("amqp091", "amqp10", "mqtt", "stomp", "streams", "links", "cluster")
PROGRAMS = ("tokkimq tokkictl tokki-perf rabbitmqctl rabbitmqadmin "
            "rabbitmq-{server,diagnostics,plugins,queues,streams,upgrade}")
# These unit tests cross threads. The other tests of storage have one thread, and take a minute under TSan.
TSAN_UNITS = "(base|io|core)-[^:.]*|storage-(fetch|fetch-threads|log)|broker-agreed|peer-nodes|cluster-door"


@dataclass(frozen=True)
class Step:
    """One shell command, in which $BUILD is the build directory. Unless it is a build, it prints totals last."""

    name: str
    group: str  # The target of make that runs the step; a step without a group runs when another needs it.
    command: str
    needs: tuple[str, ...] = ()  # These steps run first and must succeed.
    after: tuple[str, ...] = ()  # These steps run first if they run at all.
    # A background step gets only the CPU time that the others leave, so it must not depend on a clock.
    is_background: bool = False
    is_alone: bool = True  # Two steps of the foreground that are not alone may run together.
    seconds: int = 1500

    @property
    def is_build(self) -> bool:
        return self.name.startswith("build-")


def background(name: str, group: str, command: str, *needs: str, after: tuple[str, ...] = ()) -> Step:
    return Step(name, group, command, needs, after, is_background=True, is_alone=False, seconds=5000)


def ninja(kind: str, targets: str) -> str:
    """A warning does not stop a build, which would keep its tests from running. The step "warnings" fails for it."""
    return f"ninja -C $BUILD/{kind} -j {JOBS} -k 0 {targets} | tee -a $BUILD/{kind}/compiler.log"


def programs(kind: str, targets: str = "all") -> str:
    """The target "all" includes every unit test."""
    return f"tools/configure --kind {kind} $BUILD/{kind} -Dtests=enabled && {ninja(kind, targets)}"


def unit_tests(kind: str, arguments: str = "") -> str:
    return (f"rm -f $BUILD/{kind}/meson-logs/testlog.json; meson test -C $BUILD/{kind} --no-rebuild {arguments}; "
            f"tools/unit-totals $BUILD/{kind}")


def simulate(kind: str, first_seed: int, histories: int) -> str:
    return f"$BUILD/{kind}/cluster-simulator {first_seed} {histories}"


def wire(kind: str, suite: str, group: str, jobs: int, slow: int = 4, is_alone: bool = True) -> Step:
    """The factor `slow` makes the tests patient on a busy machine. It does not loosen a bound on memory.

    The files of tests/long.list have suites of their own, which take too long for CI under a sanitizer.
    """
    command = f"tests/run --bin $BUILD/{kind}/tokkimq --suite {suite} --slow {slow} --jobs {jobs}"
    needs = [f"build-{kind}"]
    if group != "torture":
        command += " --short"
    if suite == "cluster-long" or (suite, group) == ("cluster", "torture"):  # The tests of upgrades are long ones.
        needs.append("build-old")
    # Each file has a time limit of its own, so this one only ends a runner that hangs.
    seconds = 7200 if group == "torture" else 3000
    return Step(f"{kind}-{suite}", group, command, tuple(needs), is_alone=is_alone, seconds=seconds)


def release_suite(suite: str, jobs: int) -> Step:
    """Two suites run together, each with one file for each core. Elections need a quiet machine."""
    if suite == "cluster":
        return wire("release", suite, "test", jobs)
    return wire("release", suite, "test", min(jobs, CORES), is_alone=False)


def asan_suite(suite: str) -> Step:
    group = "torture" if suite in ASAN_ONLY_IN_TORTURE else "test-full"
    return wire("asan", suite, group, SUITES[suite], is_alone=suite not in LIGHT_SUITES)


def upgrade_from_oldest() -> Step:
    """A copy of the sources without that commit has no such build, and the tests skip without the variable."""
    command = ("TOKKI_OLD_BIN=$(ls $BUILD/oldest/tokkimq 2>/dev/null) tests/run --bin $BUILD/release/tokkimq "
               "--suite cluster --slow 4 --jobs 2 35-upgrade.py 35-upgrade-versions")
    return Step("oldest-upgrade", "torture", command, ("build-release", "build-oldest"))


def tsan_units(prefix: str) -> str:
    """A shell expression for the names of the unit tests that run under TSan."""
    return f"$(ninja -C $BUILD/tsan -t targets all | sed -nE 's/^test-({TSAN_UNITS}): .*/{prefix}\\1/p')"


BUILDS = ("build-release", "build-release-tests", "build-simulator", "build-asan", "build-asan-tests", "build-tsan",
          "build-tsan-tests")

# Of the steps that are ready, the first ones start.
STEPS = [
    Step("build-release", "", programs("release")),
    background("build-old", "", f"tools/build-commit {LAST_RELEASE} $BUILD/old"),
    background("build-release-tests", "", ninja("release", "meson-test-prereq"), "build-release"),
    background("build-asan", "", programs("asan")),
    background("build-asan-tests", "",
               ninja("asan", "meson-test-prereq torture promise replication cluster-simulator fuzzers benches"),
               "build-asan"),
    background("lint", "test-full", "tools/lint --quick"),
    background("build-oldest", "", f"tools/build-commit {OLDEST_RELEASE} $BUILD/oldest"),
    background("build-tsan", "", programs("tsan", PROGRAMS)),
    background("build-tsan-tests", "", ninja("tsan", tsan_units("test-")), "build-tsan"),
    background("build-simulator", "", ninja("release", "cluster-simulator benches"), "build-release",
               after=("build-release-tests",)),
    background("warnings", "test-full", "tools/check-warnings $BUILD/release $BUILD/asan $BUILD/tsan", *BUILDS),
    background("symbols", "test-full", "tools/check-symbols $BUILD/release", "build-release"),
    background("fuzz-replay", "test-full", "tools/replay-fuzzers $BUILD/asan", "build-asan-tests"),
    background("torture", "test-full", "$BUILD/asan/torture --seed 1 --histories 40", "build-asan-tests"),
    # In this history a batch loses its header, and ends with a reference to a message.
    background("torture-reference", "test-full", "$BUILD/asan/torture --seed 1798730188066003238 --histories 1",
               "build-asan-tests"),
    # In this history only a message's checksum shows the damage, and transient messages leave gaps in the positions.
    background("torture-gaps", "test-full", "$BUILD/asan/torture --seed 1798770881468001505 --histories 1",
               "build-asan-tests"),
    # In this history zeros begin within the record of a key, which ends its part.
    background("torture-key", "test-full", "$BUILD/asan/torture --seed 1798950767988005469 --histories 1",
               "build-asan-tests"),
    # In this history a power cut leaves old bytes in the last sector of a batch, and its sample still agrees.
    background("torture-padding", "test-full", "$BUILD/asan/torture --seed 1798950767988007142 --histories 1",
               "build-asan-tests"),
    # In this history zeros begin behind the header of a part's last record, so that all its records look whole.
    background("torture-end", "test-full", "$BUILD/asan/torture --seed 1798950767988010030 --histories 1",
               "build-asan-tests"),
    # In this history a destroyed sector has the checksum of one flipped bit.
    background("torture-sector", "test-full", "$BUILD/asan/torture --seed 1799084649082002164 --histories 1",
               "build-asan-tests"),
    background("promise", "test-full", "$BUILD/asan/promise --seed 1 --histories 20", "build-asan-tests"),
    # In this history a worker publishes its result first, and acknowledges the job in a transaction.
    background("promise-commit", "test-full", "$BUILD/asan/promise --seed 1798575650700004689 --histories 1",
               "build-asan-tests"),
    background("replication-rules", "test-full", "$BUILD/asan/replication --scenarios", "build-asan-tests"),
    background("replication", "test-full", "$BUILD/asan/replication --seed 1 --histories 80", "build-asan-tests"),
    # In these histories two restarted copies yield to each other, and a founder inherits a replaced value.
    *(background(f"replication-{name}", "test-full", f"$BUILD/asan/replication --seed {seed} --histories 1",
                 "build-asan-tests")
      for name, seed in (("yield", 1798582470167008144), ("founder", 1798582470167008448))),
    # In this history a message that a claim has lost comes back with an old disk, and is the original of a duplicate.
    background("replication-returned", "test-full", "$BUILD/asan/replication --seed 1798969979521001025 --histories 1",
               "build-asan-tests"),
    # In this history a new queue's leader crashes twice before it has stored a round, and must keep its ids.
    background("replication-new", "test-full", "$BUILD/asan/replication --seed 1799074473064001137 --histories 1",
               "build-asan-tests"),
    # In this history a message is dropped while its body is being read, and the one before it must still be delivered.
    background("replication-read", "test-full", "$BUILD/asan/replication --seed 1799075732909004627 --histories 1",
               "build-asan-tests"),
    background("simulator", "test-full", simulate("asan", 1, 40), "build-asan-tests"),
    background("simulator-many", "test-full", simulate("release", 41, 160), "build-simulator"),
    wire("release", "long", "test-full", 2, is_alone=False),
    *(release_suite(suite, jobs) for suite, jobs in SUITES.items()),
    Step("last-release", "test-full", "tools/test-last-release $BUILD/release/tokkimq", ("build-release",),
         is_alone=False),
    wire("release", "medium", "torture", 3),
    wire("release", "cluster-long", "test-full", SUITES["cluster"]),
    upgrade_from_oldest(),
    # The longest unit tests mostly wait for etcd.
    Step("release-unit", "test", unit_tests("release", f"--num-processes {CORES + 1}"), ("build-release-tests",)),
    Step("asan-unit", "test-full", unit_tests("asan"), ("build-asan-tests",)),
    *(asan_suite(suite) for suite in LIGHT_SUITES),
    *(asan_suite(suite) for suite in SUITES if suite not in LIGHT_SUITES),
    wire("asan", "medium", "test-full", 3),
    Step("tsan-unit", "test-full", unit_tests("tsan", tsan_units("")), ("build-tsan-tests",)),
    wire("tsan", "stress", "test-full", 1, slow=5),
    *(wire("asan", suite, "torture", 2) for suite in ("long", "cluster-long")),
    *(wire("tsan", suite, "torture", 2, slow=6) for suite in TSAN_SUITES),
]
