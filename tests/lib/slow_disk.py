# SPDX-License-Identifier: Apache-2.0
"""Makes the syncs of a running broker slow, by tracing the thread that writes its log."""
import contextlib
import glob
import subprocess

from harness import skip


def is_log_writer(path):
    with contextlib.suppress(OSError), open(path) as file:
        return "log-writer" in file.read()
    return False


@contextlib.contextmanager
def hung_disk(broker, delay="600s"):
    """Each sync of its log waits until the block ends, or for `delay` at most."""
    thread = next(filter(is_log_writer, glob.glob(f"/proc/{broker.pid}/task/*/comm"))).split("/")[4]
    command = ["strace", "-o/dev/null", "-etrace=fdatasync", f"-einject=fdatasync:delay_enter={delay}", "-p", thread]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as tracer:
        try:
            if b"attached" not in tracer.stderr.readline():
                skip("cannot trace a process")
            yield
        finally:
            tracer.kill()
