# SPDX-License-Identifier: Apache-2.0
"""A wall clock that a test can set, for one broker's process only (libfaketime)."""
import glob
import os
import re
import subprocess
import time

from harness import lacks, until

HOUR = 3600
STEPPED = b"the system clock stepped"


class FakeClock:
    """`variables` go before the broker's command, behind `env`. Its etcd, a Go program, keeps the true time."""

    def __init__(self, broker, seconds=0):
        libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1") or lacks("needs libfaketime")
        # TSan must come first. Else libfaketime takes the waits on condition variables from it, and it reports races.
        linked = subprocess.run(["ldd", broker.binary], capture_output=True, text=True).stdout
        preloaded = [*re.findall(r"/\S+/libtsan\S+", linked), libraries[0], *os.environ.get("LD_PRELOAD", "").split()]
        self.broker, self.path = broker, f"{broker.directory}/clock"
        self.set(seconds)
        self.variables = [
            f"LD_PRELOAD={':'.join(preloaded)}",
            f"FAKETIME_TIMESTAMP_FILE={self.path}",
            "FAKETIME_NO_CACHE=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1",
            "FAKETIME_FORCE_MONOTONIC_FIX=0",
            # Else a sanitizer's allocator reads the clock while libfaketime allocates, and the start hangs.
            *(f"{name}={os.environ.get(name, '')}:allocator_release_to_os_interval_ms=-1"
              for name in ("ASAN_OPTIONS", "TSAN_OPTIONS")),
        ]

    def set(self, seconds):
        """Sets the clock so far from the true time."""
        with open(self.path + ".new", "w") as file:
            file.write(f"{seconds:+d}\n")
        os.rename(file.name, self.path)
        self.seconds = seconds

    def steps_logged(self):
        return self.broker.log().count(STEPPED)

    def step(self, seconds):
        """Sets the clock of a running broker, and waits until its log says so."""
        before = self.steps_logged()
        self.set(seconds)
        until(lambda: self.steps_logged() > before, "the log line about the step")

    def now(self):
        return time.time() + self.seconds


def start_with_clock(node, seconds):
    """Starts a cluster.Node whose `clock` is so far from the true time."""
    node.clock = FakeClock(node, seconds)
    node.wrapper += node.clock.variables
    node.start()
    return node
