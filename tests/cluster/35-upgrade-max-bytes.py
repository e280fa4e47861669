# SPDX-License-Identifier: Apache-2.0
# max-bytes, alter_queue and the new keys of policies are refused until the cluster has no node older than 0.12.0.
import os
import re
import subprocess

from cluster import Node
from harness import check, eq, main, skip, until
from management import Api

OLD = os.environ.get("TOKKI_OLD_BIN") or skip("needs an earlier build: make test-upgrade")
if not re.search(r"\b0\.1[01]\.", subprocess.run([OLD, "--version"], capture_output=True, text=True).stdout):
    skip("needs a build of 0.10 or 0.11")
new, old = (Node(name, binary=OLD) for name in "ab")
PARAMETER = {"component": "vhost-limits", "vhost": "/", "name": "limits", "value": {"max-bytes": 1000}}
WAYS = [
    ("PUT", "/vhost-limits/%2F/max-bytes", {"value": 1000}),
    ("PUT", "/parameters/vhost-limits/%2F/limits", PARAMETER),
    ("POST", "/definitions", {"parameters": [PARAMETER]}),
    ("PUT", "/queues/%2F/once", {"durable": True, "arguments": {"x-deduplication-window": 1}}),
    ("PUT", "/policies/%2F/last", {"pattern": "^last", "definition": {"last-value-key": "k"}}),
    ("PUT", "/exchanges/%2F/last", {"type": "x-lvc"}),
]
BOUNDS = {"undo-window": 1, "max-delayed-bytes": 1, "recent-history-length": 1, "cache-size": 1, "history": "1h"}
for key, bound in BOUNDS.items():
    policy = {"pattern": "", "definition": {key: bound}}
    parameter = {"component": "operator_policy", "vhost": "/", "name": "p", "value": policy}
    WAYS += [
        ("PUT", "/operator-policies/%2F/p", policy),
        ("PUT", "/parameters/operator_policy/%2F/p", parameter),
        ("POST", "/definitions", {"parameters": [parameter]}),
    ]
    if key != "history":
        WAYS += [
            ("PUT", "/policies/%2F/p", policy),
            ("POST", "/definitions/%2F", {"policies": [policy | {"name": "p"}]}),
        ]
WAYS.append(("PUT", "/queues/%2F/saved", {"durable": True, "arguments": {"x-dead-letter-on-delete": True}}))


def upgrade(node):
    eq(node.halt(), [])
    node.binary = os.environ["TOKKI_BIN"]
    node.start()


@check
def refused_beside_an_old_node():
    old.join(new)
    upgrade(new)
    for way in WAYS:
        status, _, text = Api(new.http_port()).send(*way)
        assert status == 400 and b"needs version 0.12.0 on all nodes" in text, (way, status, text)
    new.declare("altered")
    assert "0.12.0" in new.ctl("alter_queue", "altered", "--type", "quorum", code=69)
    Api(new.http_port()).put("/policies/%2F/old", {"pattern": "", "definition": {"history": "1h"}})
    Api(new.http_port()).put("/operator-policies/%2F/old", {"pattern": "", "definition": {"max-length": 1}})


@check
def deliveries_between_the_versions_do_not_wait_for_a_byte_window():
    for home, other in (new, old), (old, new):
        home.declare(home.name)
        with other.visit() as channel:
            channel.consume(home.name, no_ack=True)
            for _ in range(10):
                home.publish(home.name, bytes(2_000_000))
                eq(len(channel.delivery().body), 2_000_000)


@check
def accepted_after_the_upgrade():
    upgrade(old)
    for way in WAYS:
        until(lambda: Api(new.http_port()).send(*way)[0] < 300, f"{way} to be accepted")
    new.ctl("alter_queue", "altered", "--type", "quorum")


main()
