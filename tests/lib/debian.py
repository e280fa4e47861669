# SPDX-License-Identifier: Apache-2.0
"""A Debian of its own, in a directory and with a network where all ports are free: packages are tried there."""
import contextlib
import glob
import os
import platform
import resource
import shutil
import signal
import subprocess
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PACKAGES = os.environ.get("TOKKI_PACKAGES", os.path.join(ROOT, "build/package"))
FILES = min(500000, resource.getrlimit(resource.RLIMIT_NOFILE)[1])  # that the service may open


def package(architecture=None):
    """The path of the package that "make deb" made last, for this machine unless told."""
    return newest(f"tokkimq_*_{architecture or own_architecture()}.deb")


def own_architecture():
    return run(["dpkg", "--print-architecture"]).strip()


def newest(pattern):
    found = sorted(glob.glob(os.path.join(PACKAGES, pattern)), key=os.path.getmtime)
    assert found, f"no {pattern} in {PACKAGES}: make deb dist rpm"
    return found[-1]


def run(command, code=0, **options):
    """A command of this machine; returns what it said."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    assert code is None or done.returncode == code, f"{command} ended with {done.returncode}: {done.stdout[-3000:]}"
    return done.stdout


def make_once(path, make):
    """`make` fills a directory that takes this place when it is whole."""
    if not os.path.exists(path):
        made = f"{path}.{os.getpid()}"
        make(made)
        os.rename(made, path)
    return path


def add_packages(root, action, *names):
    run(["chroot", root, "apt-get", action, "-y", "--no-install-recommends", *names], env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})


def small(suite=None):
    """What images of Debian have; as in those, no service starts while packages are installed."""
    suite = suite or platform.freedesktop_os_release()["VERSION_CODENAME"]

    def make(root):
        run(["debootstrap", "--variant=minbase", suite, root])
        with open(os.path.join(root, "usr/sbin/policy-rc.d"), "w") as file:
            file.write("#!/bin/sh\nexit 101\n")
        os.chmod(file.name, 0o755)

    return make_once(os.path.join(PACKAGES, f"debian-{suite}"), make)


def whole():
    """A Debian that can boot, with all that the package needs."""

    def make(root):
        run(["cp", "-a", small(), root])
        add_packages(root, "install", "systemd-sysv", "dbus", "sudo", "ca-certificates", "logrotate", "rpm")
        add_packages(root, "satisfy", run(["dpkg-deb", "-f", package(), "Depends"]).strip())
        os.remove(os.path.join(root, "usr/sbin/policy-rc.d"))

    return make_once(os.path.join(PACKAGES, "debian-whole"), make)


class Container:
    """A directory as a machine of its own, until the end of a `with`. It is there when its log has the `word`."""

    def __init__(self, root, command, word, network="--private-network"):
        self.log = tempfile.NamedTemporaryFile("w+", prefix="tokkimq-container-")
        # Without --as-pid2 the command itself is the first process, which has to wait for those that lost their parents.
        options = ["-qD", root, network, "--register=no", "--keep-unit", "--machine=debian"]
        self.process = subprocess.Popen(["systemd-nspawn", *options, *command], stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)
        try:
            self.wait_for(word)
            with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as children:
                self.leader = children.read().split()[-1]
        except BaseException:
            self.process.terminate()
            raise

    def said(self):
        with open(self.log.name) as log:
            return log.read()

    def wait_for(self, word):
        deadline = time.monotonic() + 60
        while word not in self.said():
            assert self.process.poll() is None and time.monotonic() < deadline, f"no {word!r} in {self.said()}"
            time.sleep(0.05)

    def run(self, command, code=0, timeout=120):
        """As root, by a shell; returns what it said."""
        enter = ["nsenter", "-t", self.leader, "-m", "-u", "-i", "-n", "-p"]
        variables = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"]
        return run([*enter, *variables, "sh", "-c", f"cd /root && {command}"], code, timeout=timeout)

    def run_beside(self, command, code=0):
        """A command of this machine, in the container's network."""
        return run(["nsenter", "-t", self.leader, "-n", *command], code)

    def stop(self):
        """As "docker stop" does; returns the exit code."""
        os.kill(int(self.leader), signal.SIGTERM)
        return self.process.wait(timeout=60)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(self.leader), signal.SIGKILL)  # and with it all others
        self.process.wait(timeout=60)
        self.log.close()


class Debian(Container):
    """One of its own, with the package in /. `boots`: with systemd; else as if it had SysV's init."""

    def __init__(self, boots):
        self.directory = tempfile.mkdtemp(prefix="tokkimq-debian-")
        self.root = os.path.join(self.directory, "root")
        run(["cp", "-a", "--reflink=auto", whole(), self.root])
        shutil.copy(package(), self.root)
        if boots:
            super().__init__(self.root, ["--boot"], "Welcome")
            self.run("until systemctl is-system-running | grep -qE 'running|degraded'; do sleep 0.2; done")
        else:
            super().__init__(self.root, ["--as-pid2", "sh", "-c", "echo begun; exec sleep infinity"], "begun")
            # Packages start their services only in a runlevel.
            self.run("rm /sbin/runlevel && printf '#!/bin/sh\\necho N 2\\n' >/sbin/runlevel && chmod 755 /sbin/runlevel")

    def __exit__(self, *error):
        super().__exit__(*error)
        shutil.rmtree(self.directory)
