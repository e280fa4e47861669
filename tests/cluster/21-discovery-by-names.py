# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Nodes on hosts of their own find each other by a DNS name, and by the names of a StatefulSet's pods.
from cluster import await_cluster, form
from harness import *
from hosts import Host, Network

network = Network()


def add_name(host, names):
    print(host.address, names, file=network.names, flush=True)


@check
def dns_with_a_witness_as_the_first_name():
    settings = "cluster_formation.peer_discovery_backend = dns\ncluster_formation.dns.hostname = brokers.test"
    a, b = Host("a", settings, starts=False, options=["--witness"]), Host("b", settings, starts=False)
    for host in a, b:
        add_name(host, "brokers.test")
        host.wrapper.append("RESOLV_MULTI=on")  # all addresses of a name in /etc/hosts
    form([a, b])
    eq((b.discovered(), b.status()["witness_nodes"]), (["rabbit@a", "rabbit@b"], ["rabbit@a"]))
    eq(a.halt() + b.halt(), [])


@check
def kubernetes():
    settings = """cluster_formation.peer_discovery_backend = rabbit_peer_discovery_k8s
cluster_formation.k8s.host = kubernetes.default
cluster_formation.k8s.address_type = hostname
cluster_formation.target_cluster_size_hint = 2"""
    pods = [Host(letter, settings, starts=False) for letter in "cd"]
    for ordinal, pod in enumerate(pods):
        add_name(pod, f"my-mq-{ordinal}.nodes.shop")
        pod.name = f"rabbit@my-mq-{ordinal}.nodes.shop"
        pod.wrapper.append(f"RABBITMQ_ENABLED_PLUGINS_FILE={pod.directory}/enabled_plugins")  # not the one in /etc
        pod.wrapper.append("RABBITMQ_ENABLED_PLUGINS=rabbitmq_peer_discovery_k8s")
    form(pods)
    pods[1].declare("kept")
    pods[0].wipe()
    pods[0].start()
    await_cluster(pods)
    eq(pods[0].queues(), ["kept"])
    eq(pods[0].halt() + pods[1].halt(), [])
    network.assert_no_other_ports()


main()
