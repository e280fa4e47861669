# SPDX-License-Identifier: Apache-2.0
# lintian finds nothing in the Debian package. The RPM has the archive's files, and installs, runs and goes in a Debian.
# timeout: 600
import platform
import tarfile

from debian import Debian, newest, own_architecture, package, run
from harness import check, eq, main

RPM = newest(f"tokkimq-*.{platform.machine()}.rpm")


@check
def lintian_has_no_error_and_no_warning():
    said = run(["lintian", "--allow-root", "--no-override", package()])
    eq([line for line in said.splitlines() if line.startswith(("E:", "W:"))], [])


@check
def the_rpm_has_the_files_of_the_archive():
    with tarfile.open(newest(f"tokkimq-*-linux-{own_architecture()}.tar.gz")) as archive:
        files = {"/usr/" + member.name.split("/", 1)[1] for member in archive if not member.isdir()}
    eq(files - set(run(["rpm", "-qpl", RPM]).splitlines()), set())
    assert ".so" not in run(["rpm", "-qp", "--requires", "--provides", RPM]), "its libraries are its own"


@check
def the_rpm_under_systemd():
    with Debian(boots=True) as debian:
        run(["cp", RPM, f"{debian.root}/tokkimq.rpm"])
        install = "rpm --upgrade --replacepkgs --nodeps --force-debian /tokkimq.rpm"
        debian.run(f"{install} && rpm --verify --nodeps tokkimq")
        debian.run("systemctl enable --now rabbitmq-server")
        debian.run("rabbitmqadmin declare queue name=kept durable=true")
        before = debian.run("pidof tokkimq")
        eq(debian.run(f"stat -c %U /proc/{before}"), "rabbitmq\n")
        debian.run(install)
        assert debian.run("pidof tokkimq") != before, "an upgrade restarts the broker"
        assert "kept" in debian.run("/usr/sbin/rabbitmqctl list_queues")
        debian.run("systemctl reload rabbitmq-server")
        debian.run("rpm --erase --force-debian tokkimq")
        debian.run("pidof tokkimq || ls /usr/sbin/rabbitmq*", code=2)
        debian.run("test -e /var/lib/rabbitmq/mnesia/rabbit@$(hostname)/tokkimq.format")


main()
