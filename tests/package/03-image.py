# SPDX-License-Identifier: Apache-2.0
# The container image does what rabbitmq:3-management does for compose files, derived images and Testcontainers.    timeout: 900
import contextlib
import json
import re
import tempfile
from concurrent.futures import ThreadPoolExecutor

import yaml
from debian import PACKAGES, ROOT, Container, run, small
from harness import *

STORE = os.path.join(PACKAGES, "images")
# What a guide for RabbitMQ has its readers write, with another name behind FROM.
DERIVED = """FROM tokkimq
EXPOSE 5672 15672
COPY --chown=rabbitmq:rabbitmq NOTICE /plugins/rabbitmq_delayed_message_exchange-3.13.0.ez
RUN cp /opt/rabbitmq/plugins/rabbitmq_delayed_message_exchange-3.13.0.ez $RABBITMQ_HOME/plugins/other.ez
RUN /opt/rabbitmq/sbin/rabbitmq-plugins enable --offline rabbitmq_delayed_message_exchange
RUN rabbitmq-plugins enable --offline rabbitmq_event_exchange rabbitmq_management
"""
CLUSTER = os.path.join(ROOT, "packaging/examples/cluster")


def buildah(*arguments):
    return run(["buildah", "--root", STORE, "--storage-driver", "vfs", *arguments], cwd=ROOT).strip()


def build(text, name, *options):
    """As "docker build" does, from an own copy of Debian's image."""
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(text)
        file.flush()
        buildah("build", "--isolation", "chroot", "--pull-never", "--format", "docker", "-f", file.name, "-t", name, *options, ".")


def last_stage():
    """The one that makes the image; the package is there already."""
    with open(os.path.join(ROOT, "Dockerfile")) as file:
        return "FROM" + file.read().split("\nFROM")[-1]


def own_bytes(name):
    """Compressed, without Debian's layer: that has 28 MB in the image which people download, and more in our copy."""
    with tempfile.TemporaryDirectory() as place:
        buildah("push", "-q", name, f"oci:{place}/image")
        blobs = f"{place}/image/blobs/sha256/"
        with open(f"{place}/image/index.json") as index:
            digest = json.load(index)["manifests"][0]["digest"]
        with open(blobs + digest.split(":")[1]) as manifest:
            return sum(layer["size"] for layer in json.load(manifest)["layers"][1:])


def compose_variables():
    with open(os.path.join(ROOT, "docker-compose.yml")) as file:
        return re.findall(r"(RABBITMQ_\w+): \"?(\w+)", file.read())


def start(root, *options, user=(), **more):
    """With the image's variables, entry point and command. `user` is a command that changes the user first."""
    image = json.loads(buildah("inspect", "--type", "image", "my-rabbitmq"))["Docker"]["config"]
    variables = [f"--setenv={variable}" for variable in image["Env"]]
    command = [*variables, *options, *user, "env", "--unset=NOTIFY_SOCKET", *image["Entrypoint"], *image["Cmd"]]
    return Container(root, command, "Server startup complete", **more)


def new_root():
    return buildah("mount", buildah("from", "--pull-never", "my-rabbitmq"))


def login(container, user, password, code=0):
    """From an address that is not this machine's 127.0.0.1, as all clients of containers."""
    container.run_beside(["ip", "address", "replace", "10.9.8.7/32", "dev", "lo"])
    return container.run_beside(["amqp-declare-queue", "-u", f"amqp://{user}:{password}@10.9.8.7", "-d", "-q", "kept"], code)


@check
def the_build():
    empty = buildah("from", "scratch")
    buildah("add", "-q", empty, small(), "/")
    buildah("commit", "-q", "--rm", empty, "docker.io/library/debian:bookworm-slim")
    build(last_stage(), "tokkimq", "--build-context", f"package={PACKAGES}")
    size = own_bytes("tokkimq")
    assert 100_000 < size < 32_000_000, f"the image adds {size} bytes to Debian's"
    build(DERIVED, "my-rabbitmq")


@check
def as_root_and_as_rabbitmq():
    root = new_root()
    with start(root, *[f"--setenv={key}={value}" for key, value in compose_variables()]) as container:
        login(container, "admin", "1111")
        login(container, "guest", "guest", code=1)
        container.run("rabbitmq-diagnostics -q ping")
        assert "rabbitmq_event_exchange" in container.run("rabbitmq-plugins list -e -m")
        eq(container.run("stat -c %U /proc/1"), "rabbitmq\n")
        container.run("openssl verify /usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt")
        eq(container.stop(), 0)
    with start(root, "--user=rabbitmq") as container:  # as in Kubernetes; the volume is the same
        assert "kept" in container.run("rabbitmqctl list_queues")
        container.run("rm -r /var/lib/rabbitmq/mnesia")
        container.stop()
    with start(root) as container:
        login(container, "guest", "guest")


@check
def as_any_user():
    root = new_root()
    for group in 0, 1234:  # OpenShift's, and any other
        user = ["setpriv", "--reuid=1234", f"--regid={group}", "--clear-groups"]
        with start(root, user=user) as container:
            login(container, "guest", "guest")
            for command in "rabbitmq-plugins enable rabbitmq_mqtt", "rabbitmq-diagnostics check_port_connectivity":
                container.run(" ".join([*user, command]))
            eq(container.stop(), 0)
            eq(re.findall(r".*\[(?:warning|error)\] (?!.*limit is low).*", container.said()), [])
    with start(root) as container:  # Root takes the volume over.
        assert "kept" in container.run("rabbitmqctl list_queues")


@check
def the_compose_file_of_three_nodes():
    with open(f"{CLUSTER}/compose.yaml") as file:
        compose = yaml.safe_load(file)
    names = [service["hostname"] for service in compose["services"].values()]
    hosts = "127.0.0.1 localhost\n" + "".join(f"10.9.7.{i} {name}\n" for i, name in enumerate(names, 1))
    hub = f"tokkimq-{os.getpid()}"
    roots = [new_root() for _ in names]

    def start_service(i, root, service):
        network = f"{hub}-{i}"
        run(["ip", "netns", "add", network])
        stack.callback(run, ["ip", "netns", "delete", network])
        run(f"ip -n {hub} link add to{i} up master hub type veth peer name eth0 netns {network}".split())
        for command in "link set lo up", "link set eth0 up", f"address add 10.9.7.{i}/24 dev eth0":
            run(["ip", "-n", network, *command.split()])
        with open(f"{root}/etc/hosts", "w") as file:
            file.write(hosts)
        options = [f"--hostname={service['hostname']}", *(f"--setenv={k}={v}" for k, v in service["environment"].items())]
        for config in service["configs"]:
            options.append(f"--bind-ro={CLUSTER}/{compose['configs'][config['source']]['file']}:{config['target']}")
        return stack.enter_context(start(root, *options, network=f"--network-namespace-path=/run/netns/{network}"))

    with contextlib.ExitStack() as stack:
        run(["ip", "netns", "add", hub])
        stack.callback(run, ["ip", "netns", "delete", hub])
        run(f"ip -n {hub} link add hub up type bridge".split())
        with ThreadPoolExecutor() as pool:  # The first node waits for the others.
            nodes = list(pool.map(start_service, (1, 2, 3), roots, compose["services"].values()))
        for node, service in zip(nodes, compose["services"].values()):
            node.run("rabbitmqctl await_online_nodes 3")
            node.run(service["healthcheck"]["test"])
        nodes[0].run_beside(["amqp-declare-queue", "-u", "amqp://admin:1111@10.9.7.2", "-d", "-q", "shared"])
        assert "shared" in nodes[2].run("rabbitmqctl list_queues")


try:
    main()
finally:
    buildah("rm", "-a")
    buildah("rmi", "-a", "-f")
