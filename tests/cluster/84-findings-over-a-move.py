# SPDX-License-Identifier: Apache-2.0
# A finding about a queue has no gap when the queue's leader moves. timeout: 180
import json
import os

from harness import check, main, skip, until
from management import Api
from replicated import QUORUM, fill, numbers, three_nodes

if not os.environ.get("TOKKI_LONG_WAITS"):
    skip("waits for more than a minute: make torture-cluster")

a, b, c = three_nodes("--management-port=0")
api = Api(c.http_port())


def is_told_by(node):
    findings = json.dumps(api.get("/findings"))
    assert "queue_without_consumers" in findings, "the finding has ended"
    return node.name in findings


@check
def the_old_leader_keeps_it_until_the_new_one_has_it():
    a.declare("deserted", QUORUM)
    fill(a, "deserted", numbers(0, 50))
    until(lambda: "queue_without_consumers" in json.dumps(api.get("/findings")), "the finding", 90)
    assert is_told_by(a) and not is_told_by(b)
    api.put("/queues/%2F/deserted/leader", {"node": b.name})
    until(lambda: is_told_by(b), "the finding of the new leader", 90)


main()
