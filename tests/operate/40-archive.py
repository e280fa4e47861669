# SPDX-License-Identifier: Apache-2.0
# The archive runs in a root that has nothing else in it: no C library, no shell, no /proc, no /dev.
# timeout: 240
import os
import pathlib
import shutil
import subprocess
import tempfile

import archive
from broker import TESTS
from harness import SANITIZED, check, eq, main, skip
from hosts import isolate, run

isolate()
BUILD = os.path.dirname(os.environ["TOKKI_BIN"])
if SANITIZED or not os.path.exists(f"{BUILD}/build.ninja"):
    skip("the archive is made of a build directory without a sanitizer")
os.umask(0o022)
run("ip", "link", "set", "lo", "up")
archive.start_name_server()
place = tempfile.TemporaryDirectory(prefix="tokkimq-test-")
FILE = run(f"{TESTS}/../packaging/make-archive", BUILD, place.name).strip()
machine = archive.Machine(f"{place.name}/root", FILE)
TREE = machine.outside(machine.bin).parent


@check
def the_first_steps():
    eq(os.listdir(machine.root), ["home"])
    archive.try_the_first_steps(machine)


@check
def it_is_small_and_names_the_licence_of_each_library():
    assert os.path.getsize(FILE) <= archive.SIZE_MAX, os.path.getsize(FILE)
    licences = TREE / "share/doc/tokkimq/licences"
    rows = [line.split() for line in (licences / "README").read_text().splitlines()]
    named = {row[0]: row[1] for row in rows if len(row) == 4}
    libraries = [path.name for path in (TREE / "lib").rglob("*.so*")]
    assert "libc.so.6" in libraries, libraries
    for library in libraries:
        assert "copyright" in (licences / named[library]).read_text().lower(), library


@check
def names_and_the_authorities_of_each_distribution():
    bundles = "ssl/certs/ca-certificates.crt", "pki/tls/certs/ca-bundle.crt", "ssl/ca-bundle.pem", "ssl/cert.pem"
    archive.try_other_servers(machine, [f"/etc/{bundle}" for bundle in bundles])


@check
def a_cluster_says_how_to_get_etcd():
    with archive.Unpacked(machine, RABBITMQ_NODENAME="rabbit@127.0.0.1"):
        other = machine.command("tokkimq", "--data-dir", "other", "--port", "5673", RABBITMQ_NODENAME="hare@localhost")
        with subprocess.Popen(other, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as hare:
            try:
                assert any("Server startup complete" in line for line in hare.stdout)
                machine.run("rabbitmqctl", "--data-dir", "other", "stop_app")
                said = machine.run("rabbitmqctl", "--data-dir", "other", "join_cluster", "rabbit@127.0.0.1", code=69)
                assert "neither beside tokkimq nor on the PATH: install the package" in said, said
            finally:
                hare.kill()


@check
def a_program_that_was_copied_out_says_so():
    pathlib.Path(machine.root, "bin").mkdir()
    shutil.copy(TREE / "bin/tokkimq", f"{machine.root}/bin")
    assert "link to the program instead of copying it" in machine.run("/bin/tokkimq", code=127)


main()
