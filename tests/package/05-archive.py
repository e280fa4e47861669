# SPDX-License-Identifier: Apache-2.0
# The archive in bare Debians with an older glibc than its own, the same one, and a newer one.
# timeout: 1200
import functools
import os
import pathlib
import shutil
import subprocess
import tempfile

import archive
from debian import add_packages, make_once, newest, own_architecture, run, small
from harness import check, eq, main
from hosts import isolate

SUITES = "bullseye", "bookworm", "trixie"


def with_name_module(suite):
    def make(root):
        run(["cp", "-a", small(suite), root])
        add_packages(root, "install", "libnss-myhostname")

    return make_once(f"{small(suite)}-nss", make)


WITH_MODULE = {suite: with_name_module(suite) for suite in SUITES}  # These need the machine's network.
isolate()
os.umask(0o022)
run(["ip", "link", "set", "lo", "up"])
archive.start_name_server()
FILE = newest(f"tokkimq-*-linux-{own_architecture()}.tar.gz")
place = tempfile.TemporaryDirectory(prefix="tokkimq-archive-")


def machine_of(original):
    root = tempfile.mkdtemp(dir=place.name)
    run(["cp", "-aT", "--reflink=auto", original, root])
    return archive.Machine(root, FILE)


def in_each_debian(function):
    for suite in SUITES:
        one = functools.partial(function, suite)
        one.__name__ = f"{function.__name__}_{suite}"
        check(one)


@in_each_debian
def the_first_steps_and_other_servers(suite):
    machine = machine_of(small(suite))
    run(["mount", "-t", "proc", "none", f"{machine.root}/proc"])
    try:
        archive.try_the_first_steps(machine)
        archive.try_other_servers(machine, ["/etc/ssl/certs/ca-certificates.crt"])
        with archive.Unpacked(machine) as broker:
            has_own_glibc = "tokkimq/glibc/libc.so.6" in pathlib.Path(f"/proc/{broker.pid}/maps").read_text()
        eq(has_own_glibc, SUITES.index(suite) < SUITES.index(os.path.basename(small()).removeprefix("debian-")))
    finally:
        run(["umount", f"{machine.root}/proc"])


@in_each_debian
def the_machine_s_name_modules_work(suite):
    machine = machine_of(WITH_MODULE[suite])
    machine.put("/etc/nsswitch.conf", "hosts: missing myhostname\n")
    assert "127.0.0.1" in machine.run("rabbitmq-diagnostics", "resolve_hostname", "only.localhost", "--offline")


@check
def a_cluster_finds_etcd_beside_the_program_and_on_the_path():
    machine = machine_of(small())
    machine.outside("/opt/etcd").mkdir()
    for directory, path in (machine.bin, ""), ("/opt/etcd", "/nothing:/opt/etcd"):
        etcd = shutil.copy(shutil.which("etcd"), machine.outside(directory))
        shutil.rmtree(machine.outside(f"{archive.HOME}/other"), ignore_errors=True)
        with archive.Unpacked(machine, RABBITMQ_NODENAME="rabbit@127.0.0.1", PATH=path):
            variables = {"RABBITMQ_NODENAME": "hare@127.0.0.1", "PATH": path}
            command = machine.command("tokkimq", "--data-dir", "other", "--port", "5673", "-detached", **variables)
            subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
            for words in ["stop_app"], ["join_cluster", "rabbit@127.0.0.1"], ["start_app"], ["await_online_nodes", "2"]:
                machine.run("rabbitmqctl", "--data-dir", "other", *words)
            machine.run("rabbitmqctl", "--data-dir", "other", "stop")
        os.remove(etcd)


main()
