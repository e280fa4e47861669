# SPDX-License-Identifier: Apache-2.0
"""An ext4 file system of its own for the data of a host (hosts.py), which can hang, fill up, lose power or go back."""
import contextlib
import fcntl
import os
import shutil
import struct

from harness import lacks, until
from hosts import run

# FS_IOC_SHUTDOWN with FS_SHUTDOWN_FLAGS_NOLOGFLUSH: whatever was not synced is gone.
SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


class HostDisk:
    """Give it a host that has not started yet. Only the host has the mount; the test reaches it through /proc."""

    def __init__(self, host, size="2G"):
        if not os.path.exists("/dev/loop-control"):
            lacks("needs loop devices")
        self.host, self.image, self.path = host, f"{host.directory}/disk.img", f"{host.directory}/disk"
        self.outside = f"/proc/{host.init.pid}/root{self.path}"
        host.data = f"{self.path}/data"
        os.mkdir(self.path)
        run("truncate", "-s", size, self.image)
        run("mkfs.ext4", "-q", "-m", "0", "-N", "20000", self.image)
        self.mount()

    def mount(self):
        run(*self.host.on_host, "mount", "-o", "loop", self.image, self.path)

    def hang(self):
        run("fsfreeze", "--freeze", self.outside)

    def resume(self):
        run("fsfreeze", "--unfreeze", self.outside)

    def fill(self):
        with open(f"{self.outside}/ballast", "wb") as file:
            size = 0
            for step in (1 << 26, 1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), size, step)
                        size += step

    def free(self):
        os.unlink(f"{self.outside}/ballast")

    def erase(self):
        """Its node does not run."""
        until(lambda: shutil.rmtree(f"{self.outside}/data", ignore_errors=True) or not self.has_data(), "no files")

    def has_data(self):
        return os.path.exists(f"{self.outside}/data")

    def take_snapshot(self):
        self.host.freeze()
        try:
            run("cp", "-a", "--sparse=always", f"{self.outside}/data", f"{self.outside}/snapshot")
        finally:
            self.host.thaw()
        # The snapshot must outlast a power cut, and the node's own files must stay unsynced.
        run("find", f"{self.outside}/snapshot", "-type", "f,d", "-exec", "sync", "{}", "+")

    def restore_snapshot(self):
        self.erase()
        os.rename(f"{self.outside}/snapshot", f"{self.outside}/data")

    def cut_power(self):
        """Kills its node, and the disk comes back with what was synced."""
        self.host.freeze()
        folder = os.open(self.outside, os.O_RDONLY)
        fcntl.ioctl(folder, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(folder)
        self.host.kill()
        run(*self.host.on_host, "sh", "-c", 'until umount "$0" 2>/dev/null; do sleep 0.1; done', self.path)
        self.mount()
