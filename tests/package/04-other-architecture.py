# SPDX-License-Identifier: Apache-2.0
# Package and archive for arm64, built here: their brokers keep messages, on an emulated processor. timeout: 900
import subprocess
import tempfile

from archive import SIZE_MAX
from broker import TokkiMQ
from debian import PACKAGES, ROOT, newest, package, run
from durable import *
from harness import *

BUILD = os.path.dirname(PACKAGES)
LIBRARIES = os.path.join(BUILD, "arm64-libraries")
FOREIGN = tempfile.TemporaryDirectory(prefix="tokkimq-arm64-")
# The archive's launcher starts another program, so the kernel has to know the emulator: in a user namespace of this test.
REGISTER = r"""mount -t binfmt_misc none /proc/sys/fs/binfmt_misc &&
printf %s ':arm64:M:18:\xb7\x00::/usr/bin/qemu-aarch64:P' >/proc/sys/fs/binfmt_misc/register && exec "$@" """
EMULATE = ["unshare", "--map-root-user", "--mount", "sh", "-c", REGISTER, "-"]


def build():
    if not os.path.exists(LIBRARIES):
        try:
            run(["apt-get", "download", "libisal-dev"], cwd=FOREIGN.name)
        except AssertionError as error:
            skip(f"no Debian packages from here: {str(error).splitlines()[-1]}")
    run(["make", "deb", "dist", "ARCHITECTURE=arm64", f"BUILD={BUILD}"], cwd=ROOT)
    run(["dpkg-deb", "-x", package("arm64"), FOREIGN.name])
    # What starts brokers gets one program, which runs as any other.
    os.environ["TOKKI_BIN"] = os.path.join(FOREIGN.name, "tokkimq")
    with open(os.environ["TOKKI_BIN"], "w") as file:
        file.write(f'#!/bin/sh\nexec qemu-aarch64 -L {LIBRARIES} {FOREIGN.name}/usr/bin/tokkimq "$@"\n')
    os.chmod(file.name, 0o755)


@check
def same_files_and_libraries():
    def content(path):
        names = [line.split()[5:] for line in run(["dpkg-deb", "-c", path]).splitlines()]
        depends = run(["dpkg-deb", "-f", path, "Depends"]).split(", ")
        return names, [name.split()[0] for name in depends]

    eq(content(package("arm64")), content(package()))
    eq(run(["dpkg-deb", "-f", package("arm64"), "Architecture"]), "arm64\n")


@after("restart", "kill")
def confirmed_messages(node):
    bodies = [b"%d" % i * (i + 1) for i in range(300)]
    publisher = Publisher(node)
    queue = publisher.ch.queue(unique(), exclusive=False, durable=True)
    publisher.put(queue, *bodies)
    eq([message.body for message in take(node.again(), queue)], bodies)


@check
def the_archive():
    file = newest("tokkimq-*-linux-arm64.tar.gz")
    assert os.path.getsize(file) <= SIZE_MAX, os.path.getsize(file)
    if subprocess.call([*EMULATE, "true"]) != 0:
        lacks("needs binfmt_misc in a user namespace, which Linux has from 6.7 on")
    run(["tar", "-xzf", file, "--strip-components=1"], cwd=FOREIGN.name)
    with TokkiMQ(f"{FOREIGN.name}/bin/tokkimq", wrapper=EMULATE) as broker:
        channel = connect(port=broker.port).channel()
        channel.publish("", channel.queue("hello"), b"Hello World!")
        eq(until(lambda: channel.get("hello")).body, b"Hello World!")
        assert "hello" in run([*EMULATE, f"{FOREIGN.name}/bin/rabbitmqctl", "--data-dir", broker.data, "list_queues"])


build()
main()
