# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Peer discovery on AWS, against a server on loopback that stands for EC2, Auto Scaling and the metadata service.
import hashlib
import hmac
import json
import os
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import patch
from urllib.parse import parse_qsl

from cluster import Node
from configured import assert_refused
from harness import check, eq, main

SECRETS = {"OFROLE": "role/secret+", "OFCONF": "conf-secret", "OFFILE": "file-secret"}
METADATA = {
    "instance-id": "i-1",
    "placement/region": "eu-north-1",
    "iam/security-credentials/": "broker",
    "iam/security-credentials/broker": json.dumps(
        {"AccessKeyId": "OFROLE", "SecretAccessKey": SECRETS["OFROLE"], "Token": "session"}
    ),
}
GROUP = """<DescribeAutoScalingInstancesResult><AutoScalingInstances><member>
  <AutoScalingGroupName>my group</AutoScalingGroupName>
</member></AutoScalingInstances></DescribeAutoScalingInstancesResult>"""
INSTANCE = """<reservationSet><item><groupSet/><instancesSet><item>
  <networkInterfaceSet><item/><item><privateDnsName>localhost</privateDnsName></item></networkInterfaceSet>
  <privateDnsName>{}</privateDnsName><privateIpAddress>{}</privateIpAddress>
</item></instancesSet></item></reservationSet>"""
PAGES = {
    None: INSTANCE.format("localhost.internal", "127.0.0.1") + "<nextToken>a+b=</nextToken>",
    "a+b=": INSTANCE.format("", "127.0.0.2"),
}
asked = {}


class Aws(BaseHTTPRequestHandler):
    def answer(self, status, text):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass

    def do_PUT(self):
        self.answer(200, "imds")

    def do_GET(self):
        has_token = self.headers["X-aws-ec2-metadata-token"] == "imds"
        self.answer(200 if has_token else 401, METADATA[self.path.removeprefix("/latest/meta-data/")])

    def signer(self, body):
        """Returns the key's id, the region and the service if the signature is right."""
        pattern = r"Credential=(\w+)/(\S+), SignedHeaders=(\S+), Signature=(\w+)"
        key_id, scope, names, signature = re.search(pattern, self.headers["Authorization"]).groups()
        headers = "".join(f"{name}:{self.headers[name]}\n" for name in names.split(";"))
        request = "\n".join(["POST", "/", "", headers, names, hashlib.sha256(body).hexdigest()])
        text = ["AWS4-HMAC-SHA256", self.headers["X-Amz-Date"], scope, hashlib.sha256(request.encode()).hexdigest()]
        key = b"AWS4" + SECRETS[key_id].encode()
        for part in *scope.split("/"), "\n".join(text):
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature and [key_id, *scope.split("/")[1:3]]

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        form, signer = dict(parse_qsl(body.decode())), self.signer(body)
        filters = {value: form[key.replace("Name", "Value.1")] for key, value in form.items() if key.endswith(".Name")}
        asked.update(signer=signer, filters=filters, token=self.headers["X-Amz-Security-Token"])
        if not signer:
            content = "<Errors><Error><Code>AuthFailure</Code></Error></Errors>"
        else:
            content = GROUP if form.get("InstanceIds.member.1") == "i-1" else PAGES[form.get("NextToken")]
        self.answer(200 if signer else 401, f'<?xml version="1.0"?>\n<Response xmlns="a/b/">{content}</Response>')


server = ThreadingHTTPServer(("127.0.0.1", 0), Aws)
threading.Thread(target=server.serve_forever, daemon=True).start()
node = Node("a")  # It has data from now on, so it does not call the nodes that it discovers.
for name in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[name]
for name in "AWS_ENDPOINT_URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT":
    os.environ[name] = f"http://127.0.0.1:{server.server_port}/"
for name in "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE":
    os.environ[name] = f"{node.directory}/{name}"


def hosts_with(*lines):
    eq(node.halt(), [])
    node.configure("\ncluster_formation.aws.".join(["cluster_formation.peer_discovery_backend = aws", *lines]))
    node.start()
    return [name.removeprefix(node.name.split("@")[0] + "@") for name in node.discovered()]


@check
def by_the_group_with_the_role_of_the_instance():
    eq(hosts_with("use_autoscaling_group = true"), ["localhost"])
    eq((asked["signer"], asked["token"]), (["OFROLE", "eu-north-1", "ec2"], "session"))
    eq(asked["filters"], {"tag:aws:autoscaling:groupName": "my group", "instance-state-name": "running"})


@check
def variables_override_the_configuration():
    with patch.dict(os.environ, AWS_EC2_TAGS='{"app": "mq"}', AWS_AUTOSCALING="false", AWS_USE_PRIVATE_IP="true"):
        eq(hosts_with("instance_tags.a = b", "use_autoscaling_group = true"), ["127.0.0.1", "127.0.0.2"])
    eq(asked["filters"], {"tag:app": "mq", "instance-state-name": "running"})
    with patch.dict(os.environ, AWS_EC2_TAGS="app=mq"):
        assert_refused("$AWS_EC2_TAGS must be a JSON object", conf="cluster_formation.peer_discovery_backend = aws")


@check
def a_variable_replaces_the_states():
    with patch.dict(os.environ, AWS_EC2_INSTANCE_STATES="stopped, pending", CONSUL_PORT="of another backend"):
        hosts_with("instance_tags.a = b", "ec2_instance_states.first = running")
    eq(asked["filters"]["instance-state-name"], "stopped")


@check
def by_tags_with_a_configured_key():
    account = "region = us-east-2", "access_key_id = OFCONF", "secret_key = conf-secret"
    eq(hosts_with(*account, "instance_tags.app = a&b", "use_private_ip = true"), ["127.0.0.1", "127.0.0.2"])
    eq((asked["signer"], asked["filters"]["tag:app"]), (["OFCONF", "us-east-2", "ec2"], "a&b"))
    SECRETS["OFCONF"] = "rotated"
    said = str(node.tool("discover_peers", tool="rabbitmq-diagnostics"))
    assert "AuthFailure" in said, said
    assert "conf-secret" not in said + str(node.ctl("environment")) + node.log().decode()


@check
def by_another_interface_with_a_key_from_a_file():
    with open(os.environ["AWS_SHARED_CREDENTIALS_FILE"], "w") as file:
        file.write("[other]\naws_access_key_id = NO\n[default]\naws_access_key_id = OFFILE\n")
        file.write("aws_secret_access_key=file-secret\n")
    path = "hostname_path = networkInterfaceSet,2,privateDnsName"
    eq(hosts_with("instance_tags.a = b", path, "use_private_ip = true"), ["localhost"])
    eq((asked["signer"][0], node.stop()), ("OFFILE", []))


main()
