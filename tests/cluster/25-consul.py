# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Nodes find each other in Consul. Debian has no package of it: without a `consul` in PATH a small stand-in answers.
import atexit
import http.client
import http.server
import json
import os
import shutil
import subprocess
import threading
from unittest.mock import patch

from broker import answers, free_port
from cluster import Node, form
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

TOKEN, port = "the-acl-token", free_port()


class StandIn(http.server.BaseHTTPRequestHandler):
    services = {}

    def reply(self, body=None):
        self.send_response(200 if self.headers["X-Consul-Token"] == TOKEN else 403)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        self.reply([{"Service": each, "Checks": [each["Check"]]} for each in list(self.services.values())])

    def do_PUT(self):
        if self.path == "/v1/agent/service/register":
            service = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.services[service["ID"]] = service
        self.services.pop(self.path.removeprefix("/v1/agent/service/deregister/"), None)
        self.reply()

    def log_message(self, *_):
        pass


def start_consul():
    if not shutil.which("consul"):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", port), StandIn)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return
    gossip = free_port() + 20000  # free_port keeps the UDP port of its own number
    ports = f"ports {{ http={port} server={free_port()} serf_lan={gossip} serf_wan=-1 dns=-1 grpc=-1 }}"
    acl = f'acl {{ enabled=true default_policy="deny" tokens {{ master="{TOKEN}" agent="{TOKEN}" }} }}'
    options = ["-hcl", ports, "-hcl", acl, "-hcl", "disable_update_check=true"]
    atexit.register(subprocess.Popen(["consul", "agent", "-dev", *options], stdout=subprocess.DEVNULL).kill)


def ask(method, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request(method, f"/v1/{path}", body and json.dumps(body), {"X-Consul-Token": TOKEN})
    return connection.getresponse()


start_consul()
until(lambda: answers(port) and ask("GET", "health/service/mq").status == 200, "Consul's start")
a, b = Node("a", starts=False), Node("b", starts=False)
keys = {"host": "127.0.0.1", "port": port, "acl_token": TOKEN, "svc": "mq", "cluster_name": "shop", "deregister_after": 90}
keys |= {"svc_tags.1": "blue", "svc_meta.owner": "anna", "svc_addr_auto": "true", "svc_addr_use_nodename": "true"}
for node in a, b:
    lines = [f"cluster_formation.consul.{key} = {value}" for key, value in keys.items()]
    node.configure("\n".join(["cluster_formation.peer_discovery_backend = consul", *lines]))


class Proxy(StandIn):
    """A request to a proxy has the whole URL as its path."""

    services, paths = {}, []

    def do_PUT(self):
        self.paths.append(self.path)
        self.path = self.path.removeprefix("http://127.0.0.1:1")
        super().do_PUT()


@check
def dead_nodes_and_other_clusters_do_not_count():
    for name, cluster, status in ("0dead", "shop", "critical"), ("0other", "bank", "passing"):
        meta = {"erlang-node-name": f"{name}@localhost", "cluster": cluster}
        service = {"ID": name, "Name": "mq", "Meta": meta, "Check": {"TTL": "1h", "Status": status}}
        eq(ask("PUT", "agent/service/register", service).status, 200)
    form([b, a])
    eq(a.discovered(), [a.name, b.name])


@check
def the_service_is_as_configured():
    (own,) = [it["Service"] for it in json.load(ask("GET", "health/service/mq")) if it["Service"]["ID"] == f"mq:{a.name}"]
    eq((own["Address"], own["Port"], own["Tags"], own["Meta"]["owner"]), ("localhost", 5672, ["shop", "blue"], "anna"))
    assert TOKEN not in a.ctl("environment") + a.log().decode()


@check
def a_node_that_stops_deregisters():
    eq(b.halt(), [])
    until(lambda: a.discovered() == [a.name], "one name")
    eq(a.halt(), [])


@check
def a_proxy_and_the_address_of_an_interface():
    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    lines = ["peer_discovery_backend = consul", "consul.host = 127.0.0.1", "consul.port = 1", "consul.svc_addr_nic = lo"]
    lines += [f"consul.acl_token = {TOKEN}", f"proxy.http_proxy = 127.0.0.1:{proxy.server_port}"]
    node = Node("c", starts=False)
    node.configure("".join(f"cluster_formation.{line}\n" for line in [*lines, "proxy.proxy_exclusions.1 = 127.0.0.2"]))
    form([node])
    eq([service["Address"] for service in Proxy.services.values()], ["127.0.0.1"])
    assert "http://127.0.0.1:1/v1/agent/service/register" in Proxy.paths, Proxy.paths
    eq(node.halt(), [])


@check
def variables_override_the_configuration():
    lines = "peer_discovery_backend = consul", "consul.host = 127.0.0.1", f"consul.port = {port}", "consul.svc_tags.9 = old"
    variables = {"CONSUL_PORT": f"tcp://127.0.0.1:{port}", "CONSUL_ACL_TOKEN": TOKEN, "CONSUL_SVC": "mq"}
    variables["CONSUL_SVC_META"] = "rack=7, owner=a=b"
    with patch.dict(os.environ, variables, CLUSTER_NAME="farm", CONSUL_SVC_TAGS="red, green", CONSUL_SVC_ID="d"):
        node = Node("d", starts=False)
        node.configure("".join(f"cluster_formation.{line}\n" for line in [*lines, "consul.svc_id = old"]))
        form([node])
    services = [each["Service"] for each in json.load(ask("GET", "health/service/mq"))]
    eq([service["Tags"] for service in services if service["ID"] == "d"], [["farm", "red", "green"]])
    eq([(each["Meta"].get("rack"), each["Meta"].get("owner")) for each in services if each["ID"] == "d"],
       [("7", "a=b")])
    assert TOKEN not in node.ctl("environment") + node.log().decode()
    eq(node.halt(), [])


main()
