# SPDX-License-Identifier: Apache-2.0
# A classic queue with a million transient messages becomes a quorum queue in bounded memory, and then survives kill -9.
# timeout: 300
import subprocess
from pathlib import Path

from broker import rss_kib
from cluster import Node
from harness import check, eq, main, memory_below, until

COUNT, SIZE = 1_000_000, 300
node = Node("a", options=["--shards=2", "--queue-memory=8MB"])


def length():
    with node.visit() as channel:
        return channel.count("long")


@check
def a_million_messages():
    node.declare("long")
    load = f"--uri amqp://127.0.0.1:{node.port} -p -u long -x 1 -y 0 -c 1000 -C {COUNT} -s {SIZE}"
    subprocess.run([Path(node.binary).with_name("tokki-perf"), *load.split(), "-e", ""], check=True)
    until(lambda: length() == COUNT, "all messages")
    sizes = [rss_kib(node.pid)]
    command = [Path(node.binary).with_name("rabbitmqctl"), "-n", node.name, "alter_queue", "long", "--type", "quorum"]
    with subprocess.Popen([*command, "--force"]) as conversion:
        until(lambda: sizes.append(rss_kib(node.pid)) or conversion.poll() is not None, "the conversion", 250)
    eq(conversion.returncode, 0)
    print(f"resident: {sizes[0]} KiB before, at most {max(sizes)} KiB")
    memory_below(max(sizes) - sizes[0], COUNT * SIZE // 1024 // 4, "the growth in KiB")
    node.kill()
    node.start()
    eq((length(), len(node.take("long"))), (COUNT, SIZE))


main()
