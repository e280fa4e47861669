# SPDX-License-Identifier: Apache-2.0
# Streams refuse what they do not have.
from beyond import *
from cluster import Node


@check
def streams_refuse():
    with Node("a", options=OPTIONS) as node:
        site = Site("stream", node, node)
        site.ctl("trace_messages", "vhost", "/")
        site.ctl("set_policy", "all", ".", '{"history": "1h", "message-group": "k"}')
        stream = site.declare({"x-queue-type": "stream"})
        site.fill(stream, [b"a"])
        for method, what in (("PUT", "pause/delivery"), ("PUT", "lease"), ("PUT", "limits"), ("POST", "rewind"), ("POST", "fork")):
            assert "stream" in site.api.call(method, f"/queues/%2F/{stream}/{what}", {}, 400)["reason"]
        for name, value in (("x-history", "1h"), ("x-message-group", "k"), ("x-rate-limit", 1), ("x-fair-by", "k")):
            arguments = {"x-queue-type": "stream", name: value}
            site.channel().refused(406, re.compile(name), "queue.declare", queue="s", durable=True, arguments=arguments)
        site.ctl("delete_queue", stream)
        site.api.post(f"/deleted-queues/%2F/{stream}", {}, 404)


main()
