# SPDX-License-Identifier: Apache-2.0
# Biographies reach an OpenTelemetry collector as spans of the publisher's trace, also one that fails at first. The log is bounded.
import http.server
import json
import threading

from beyond import *
from cluster import Node

TRACE, PARENT = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
spans, statuses = [], [503]


class Collector(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if not statuses and (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/json"):
            spans.extend(body["resourceSpans"][0]["scopeSpans"][0]["spans"])
        self.send_response(statuses.pop() if statuses else 200)
        self.end_headers()


@check
def spans_join_the_trace():
    collector = http.server.HTTPServer(("127.0.0.1", 0), Collector)
    threading.Thread(target=collector.serve_forever, daemon=True).start()
    node = Node("a", options=OPTIONS, starts=False)
    node.configure(f"tokkimq.otlp_traces_url = http://127.0.0.1:{collector.server_port}/v1/traces")
    node.start()
    with node:
        site = Site("classic", node, node)
        queue, ch = site.declare(), site.channel()
        site.ctl("trace_messages", "vhost", "/", "--sample", str(2**62))
        ch.rpc("tx.select")
        for header in (f"00-{TRACE}-{PARENT}-00", "00-nonsense", f"00-{TRACE}-{PARENT}-01"):
            ch.publish("", queue, "a", {"message_id": "m", "headers": {"traceparent": header}})
        ch.rpc("tx.commit")
        until(lambda: len(spans) >= 2)
        spans.sort(key=lambda span: span["name"] != "published")  # In a cluster, each node sends its own.
        eq([(s["name"], s["traceId"], s["parentSpanId"]) for s in spans], [("published", TRACE, PARENT), ("enqueued", TRACE, spans[0]["spanId"])])
        assert {"key": "messaging.message.id", "value": {"stringValue": "m"}} in spans[1]["attributes"]


@check
def old_events_go():
    with Node("a", options=OPTIONS) as node:
        site = Site("classic", node, node)
        queue = site.declare()
        site.ctl("trace_messages", "vhost", "/")
        site.fill(queue, BACKLOG[-1:], age="old")
        site.expect(queue, BACKLOG[-1:])
        assert site.api.get("/biography/%2F/age=old")
        site.fill(queue, numbers(0, 8000), age="new", ballast="x" * 1000)
        eq([len(site.api.get(f"/biography/%2F/age={age}")) for age in ("old", "new")], [0, 1000])


@check
def queues_share_one_bound():
    with Node("a", options=["--shards=1", "--management-port=0"]) as node:
        site = Site("classic", node, node)
        site.ctl("trace_messages", "vhost", "/")
        for queue in (site.declare(), site.declare()):
            site.fill(queue, numbers(0, 2500), ballast="x" * 1000)
        site.fill(queue, [b"last"], age="last", ballast="x" * 1000)
        site.ctl("purge_queue", queue)
        eq([row["event"] for row in site.api.get("/biography/%2F/age=last")], ["published", "enqueued"])


main()
