#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
# timeout: 900
"""The guide to Kubernetes, its manifest and both kinds of peer discovery work with a real control plane.

The API server and the controller manager are conda-forge's. This test is the kubelet: for each pod that they create it
starts a broker on a machine of its own, with the pod's variables and files, and reports what the pod's probes say.
"""
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from base64 import b64decode

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(TESTS / "lib"))

from certificates import Authority  # noqa: E402
from guide import ROOT, USER_ID, Machine, blocks  # noqa: E402
from harness import check, eq, main, skip, until  # noqa: E402
from hosts import Network, address_of, run  # noqa: E402


def installed(package):
    done = subprocess.run([ROOT / "tools/install-conda", f"{package}=1.34.3"], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        skip(f"needs conda-forge's {package}")
    return pathlib.Path(done.stdout.strip())


# The downloads must come before the test leaves the network.
PROGRAMS, KUBECTL = installed("kubernetes-server"), installed("kubernetes-client") / "kubectl"
network = Network()
SERVER = "10.0.99.1"
TOKEN = "the-token-of-the-administrator"
START_SECONDS = 180
directory = tempfile.TemporaryDirectory()
work = pathlib.Path(directory.name)
authority = Authority()
daemons = {}  # by the paths of their logs
DEPLOY, VERIFY, ALLOW = (text for _, text in blocks("kubernetes.md"))


def start(name, *options):
    path = work / f"{pathlib.Path(name).name}.log"
    with open(path, "w") as log:
        daemons[path] = subprocess.Popen([name, *options], stdout=log, stderr=log)


def await_daemons(condition, what):
    def holds():
        for log, daemon in daemons.items():
            assert daemon.poll() is None, log.read_text()[-2000:]
        return condition()

    until(holds, what, START_SECONDS)


def kubectl(*words):
    done = subprocess.run([KUBECTL, *words], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def get(*words):
    return json.loads(kubectl("get", "-o", "json", *words))


def set_status(pod, status):
    kubectl("patch", "pod", pod, "--subresource=status", "--patch", json.dumps({"status": status}))


def start_control_plane():
    run("ip", "address", "add", f"{SERVER}/32", "dev", "lo")
    certificate, key = authority.sign("server", extension=f"subjectAltName=IP:{SERVER}")
    (work / "tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
    os.environ.update(KUBECONFIG=str(work / "config"), HOME=str(work))
    kubectl("config", "set-cluster", "c", f"--server=https://{SERVER}:6443",
            f"--certificate-authority={authority.file}")
    kubectl("config", "set-credentials", "admin", f"--token={TOKEN}")
    kubectl("config", "set-context", "c", "--cluster=c", "--user=admin")
    kubectl("config", "use-context", "c")
    start("etcd", f"--data-dir={work}/etcd")
    start(PROGRAMS / "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={SERVER}",
          f"--advertise-address={SERVER}", f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
          f"--token-auth-file={work}/tokens", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/24",
          f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}",
          f"--service-account-issuer=https://{SERVER}")
    probe = [KUBECTL, "get", "--raw=/readyz"]
    await_daemons(lambda: subprocess.run(probe, capture_output=True).returncode == 0, "the API server")
    start(PROGRAMS / "kube-controller-manager", f"--kubeconfig={work}/config", "--leader-elect=false",
          "--secure-port=0", "--controllers=statefulset,endpoint,serviceaccount,disruption")
    kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    await_daemons(lambda: get("serviceaccounts")["items"], "the controller manager")


class Pod(Machine):
    """What a kubelet and the image make of a pod."""

    def __init__(self, letter, pod):
        super().__init__(letter, pod["metadata"]["name"])
        (self.container,) = pod["spec"]["containers"]
        eq(pod["spec"]["securityContext"]["runAsUser"], USER_ID)
        self.shell("install -d -o rabbitmq -g rabbitmq /etc/rabbitmq /var/lib/rabbitmq /var/log/rabbitmq")
        self.path("/etc/rabbitmq/conf.d/10-defaults.conf").write_text((ROOT / "packaging/container.conf").read_text())
        self.variables["HOME"] = "/var/lib/rabbitmq"
        self.set_variables(pod)
        maps = {volume["name"]: volume["configMap"] for volume in pod["spec"]["volumes"] if "configMap" in volume}
        for mount in self.container["volumeMounts"]:
            if mount["name"] in maps:
                files = get("configmap", maps[mount["name"]]["name"])["data"]
                self.path(mount["mountPath"]).write_text(files[mount["subPath"]])

    def set_variables(self, pod):
        for source in self.container["envFrom"]:
            secret = get("secret", source["secretRef"]["name"])["data"]
            self.variables.update({name: b64decode(value).decode() for name, value in secret.items()})
        for variable in self.container["env"]:
            if "value" in variable:
                value = re.sub(r"\$\((\w+)\)", lambda match: self.variables[match[1]], variable["value"])
            else:
                value = pod["metadata"][variable["valueFrom"]["fieldRef"]["fieldPath"].removeprefix("metadata.")]
            self.variables[variable["name"]] = value

    def in_container(self, *words):
        return [*self.on_host, "setpriv", f"--reuid={USER_ID}", f"--regid={USER_ID}", "--clear-groups", *words]

    def start_container(self):
        with open(self.log_path, "ab") as log:
            self.log_begin = log.tell()
            self.process = subprocess.Popen(self.in_container("rabbitmq-server"), env=self.variables, stdout=log,
                                            stderr=log, start_new_session=True)

    def execute(self, *words):
        return subprocess.run(self.in_container(*words), env=self.variables, capture_output=True, text=True)

    def passes(self, name):
        probe = self.container[name]
        if "exec" in probe:
            return self.execute(*probe["exec"]["command"]).returncode == 0
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        eq(ports[probe["tcpSocket"]["port"]], self.port)
        return self.serves()

    def report(self, is_ready):
        set_status(self.hostname, {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]})

    def await_probes(self):
        for name in "startupProbe", "readinessProbe", "livenessProbe":
            until(lambda: self.passes(name) or not self.alive(), name, START_SECONDS)
            assert self.alive(), self.log().decode()
        self.report(True)


def schedule(name, letter):
    """A pod becomes an endpoint when it has a machine and an address."""
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": name}, "target": {"name": letter}}
    (work / "binding.json").write_text(json.dumps(binding))
    kubectl("create", "-f", work / "binding.json")
    set_status(name, {"podIP": address_of(letter), "podIPs": [{"ip": address_of(letter)}]})


def addresses(service):
    """The addresses of a service's endpoints: those that are ready, and those that are not."""
    found = get("endpoints", f"--field-selector=metadata.name={service}")["items"]
    subsets = [subset for endpoints in found for subset in endpoints.get("subsets", [])]
    return [[one for part in subsets for one in part.get(key, [])] for key in ("addresses", "notReadyAddresses")]


def terminal():
    """The operator's machine, which has a clone of the repository and kubectl."""
    machine = Machine("z", "laptop")
    pathlib.Path(machine.directory, "packaging").symlink_to(ROOT / "packaging")
    machine.variables.update(KUBECONFIG=os.environ["KUBECONFIG"], PATH=f"{machine.variables['PATH']}:{KUBECTL.parent}")
    return machine


def allow_exec(pods):
    """`kubectl exec` needs a kubelet, so the operator's shell gets a function in its place."""
    lines = []
    for pod in pods:
        words = ["env", "-i", *(f"{name}={value}" for name, value in pod.variables.items()), *pod.in_container()]
        lines.append(f'"exec {pod.hostname} -- "*) shift 3; {shlex.join(words)} "$@" ;;')
    function = "() { case $* in\n" + "\n".join(lines) + '\n*) command kubectl "$@" ;; esac; }'
    laptop.variables["BASH_FUNC_kubectl%%"] = function


start_control_plane()
laptop = terminal()
pods = []


@check
def the_manifest_makes_a_cluster():
    assert "Warning" not in laptop.shell(DEPLOY)
    until(lambda: len(get("pods")["items"]) == 3, "three pods")
    eq(len(get("persistentvolumeclaims")["items"]), 3)
    for letter, pod in zip("abc", get("pods")["items"]):
        schedule(pod["metadata"]["name"], letter)
    # This is the work of the cluster's DNS, which knows only the addresses that the service publishes.
    service = get("statefulset", "rabbitmq")["spec"]["serviceName"]
    until(lambda: len(addresses(service)[0]) == 3, "the names of pods that are not ready")
    for one in addresses(service)[0]:
        print(one["ip"], f"{one['hostname']}.{service}.default", file=network.names, flush=True)
    pods.extend(Pod(letter, pod) for letter, pod in zip("abc", get("pods")["items"]))
    for pod in pods:
        pod.start_container()
    for pod in pods:
        pod.await_probes()
    allow_exec(pods)
    laptop.follow(VERIFY)
    eq([pod.hostname for pod in pods if b"first of a new cluster" in pod.log()], ["rabbitmq-0"])
    until(lambda: len(addresses("rabbitmq")[0]) == 3, "the endpoints for clients")
    until(lambda: get("poddisruptionbudget", "rabbitmq")["status"]["disruptionsAllowed"] == 1, "the budget")
    network.assert_no_other_ports()


@check
def a_pod_with_a_new_volume_rejoins():
    pods[0].kill()
    pods[0].shell("find /var/lib/rabbitmq -mindepth 1 -delete")
    pods[0].start_container()
    pods[0].await_probes()
    laptop.follow(VERIFY)


def name_by_address(pod, token):
    for name, text in ("token", token), ("namespace", "default"), ("ca.crt", pathlib.Path(authority.file).read_text()):
        pod.shell(f"mkdir -p /var/run/secrets/kubernetes.io/serviceaccount; cd $_; echo '{text}' >{name}")
    pod.path("/etc/rabbitmq/rabbitmq.conf").write_text(
        f"cluster_formation.k8s.host = {SERVER}\ncluster_formation.k8s.port = 6443\n")
    pod.variables["RABBITMQ_NODENAME"] = f"rabbit@{pod.address}"


@check
def nodes_that_are_named_by_address_ask_the_api():
    token = kubectl("create", "token", "default").strip()
    for pod in pods:
        pod.kill()
        pod.report(False)
        name_by_address(pod, token)
    until(lambda: len(addresses("rabbitmq")[1]) == 3, "endpoints that are not ready")
    pods[0].start_container()
    pods[0].await_log("403")
    assert token.encode() not in pods[0].log()
    laptop.follow(ALLOW)
    for pod in pods[1:]:
        pod.start_container()
    for pod in pods:
        pod.await_probes()
    eq(pods[2].execute("rabbitmqctl", "await_online_nodes", "3").returncode, 0)
    found = pods[1].execute("rabbitmq-diagnostics", "-q", "discover_peers").stdout.split()
    eq(sorted(found), [f"rabbit@{pod.address}" for pod in pods])


main()
