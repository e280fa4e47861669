# SPDX-License-Identifier: Apache-2.0
"""A process stands still, or one thread of a broker while the others go on."""
import contextlib
import ctypes
import glob
import os
import signal

from harness import until

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_FOR_THREADS = 17, 0x4206, 0x4207, 0x40000000


def freeze_process(pid):
    """Sends SIGSTOP and waits for its effect, because on a busy machine some threads go on for a while.

    A node of a cluster is frozen with Node.freeze, which includes its etcd."""
    os.kill(pid, signal.SIGSTOP)
    until(lambda: all(map(stands_still, glob.glob(f"/proc/{pid}/task/*/stat"))), "the stop of all threads")


def stands_still(stat_path):
    """Whether the thread is stopped or has ended."""
    with contextlib.suppress(OSError), open(stat_path) as file:
        return file.read().rpartition(")")[2].split()[0] in "TtZ"
    return True


@contextlib.contextmanager
def thread_stopped(broker, name):
    """Stops one thread as a debugger does. Yields False where that is not allowed."""
    libc = ctypes.CDLL(None)
    libc.ptrace.argtypes = [ctypes.c_long] * 4
    thread = thread_id(broker, name)
    if libc.ptrace(PTRACE_SEIZE, thread, 0, 0) != 0:
        yield False
        return
    libc.ptrace(PTRACE_INTERRUPT, thread, 0, 0)
    os.waitpid(thread, WAIT_FOR_THREADS)
    try:
        yield True
    finally:
        libc.ptrace(PTRACE_DETACH, thread, 0, 0)


def thread_id(broker, name):
    paths = glob.glob(f"/proc/{broker.pid}/task/*/comm")
    return next(int(path.split("/")[4]) for path in paths if read_name(path) == name)


def read_name(path):
    """A thread that has ended has none."""
    with contextlib.suppress(OSError), open(path) as file:
        return file.read().strip()
