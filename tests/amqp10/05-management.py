# SPDX-License-Identifier: Apache-2.0
# The node /management: queues, exchanges and bindings over the wire.
from amqp10_client import *
from harness import *


@check
def queues():
    s, name = Session(), unique()
    path, wish = f"/queues/{name}", {"arguments": {"x-queue-type": "quorum", "x-max-length": Typed("long", 5)}}
    eq(s.request("GET", path), (404, f"queue '{name}' in vhost '/' not found"))
    node = s.peer.opened.properties["node"]
    facts = dict(name=name, vhost="/", durable=True, exclusive=False, auto_delete=False, type="quorum", leader=node)
    facts |= dict(replicas=[node], arguments={"x-queue-type": "quorum", "x-max-length": 5}, consumer_count=0)
    eq(s.request("PUT", path, wish), (201, facts | {"message_count": 0}))
    s.sender(path).put(b"1", b"2").detach()
    eq(s.request("PUT", path, wish), (200, facts | {"message_count": 2}))
    status, text = s.request("PUT", path, {})
    assert status == 409 and "inequivalent arg" in text, text
    eq(s.request("DELETE", path + "/messages"), (200, {"message_count": 2}))
    eq([s.request("DELETE", path) for _ in range(2)], [(200, {"message_count": 0})] * 2)


@check
def exclusive_queues_belong_to_their_connection():
    s, other, path = Session(), Session(), "/queues/" + unique()
    eq(s.request("PUT", path, {"exclusive": True})[0], 201)
    eq(other.request("GET", path)[0], 200)  # so responders ask whether a requester still waits
    eq(other.request("DELETE", path)[0], 400)
    s.peer.close()
    until(lambda: other.request("GET", path)[0] == 404)


@check
def exchanges_and_bindings():
    s, name = Session(), unique()
    queue = name_of(s.queue())
    eq(s.request("PUT", f"/exchanges/{name}", {"type": "topic"}), (204, None))
    eq(s.request("PUT", f"/exchanges/{name}", {"type": "fanout"})[0], 409)
    for field, short, end in ("destination_queue", "dstq", queue), ("destination_exchange", "dste", "amq.direct"):
        for arguments in {}, {"n": "v"}:
            wish = {"source": name, field: end, "binding_key": "a b;#", "arguments": arguments}
            eq(s.request("POST", "/bindings", wish), (204, None))
        eq(s.request("DELETE", f"/bindings/src={name};{short}={end};key=a%20b%3B%23;args="), (204, None))
        query = f"/bindings?src={name}&{short}={end}&key=a+b%3B%23"
        (left,) = s.request("GET", query)[1]
        eq(s.request("DELETE", left.pop("location")), (204, None))
        eq((left, s.request("GET", query)), (wish, (200, [])))
    eq(s.request("DELETE", f"/exchanges/{name}"), (204, None))


@check
def requests_that_are_refused():
    s, binding = Session(), {"source": "no", "destination_queue": "no", "binding_key": "", "arguments": {}}
    for status, *request in (
        (403, "PUT", "/queues/amq.q", {}),
        (400, "PUT", "/queues/a%0Ab", {}),
        (409, "PUT", "/queues/" + unique(), {"arguments": {"x-max-length": "long"}}),
        (404 if is_at_least(4, 2) else 400, "DELETE", "/queues/nowhere/messages"),
        (400, "PUT", "/exchanges/x", {"type": "unknown"}),
        (403, "PUT", "/exchanges/amq.x", {"type": "direct"}),
        (403, "DELETE", "/exchanges/amq.direct"),
        (400, "POST", "/bindings", binding),
    ):
        eq(s.request(*request)[0], status, request)
    if TOKKI:
        for request in ("GET", "/"), ("PUT", "/queues/%zz", {}), ("PUT", "/queues/q", 5), ("POST", "/bindings", {}):
            eq(s.request(*request)[0], 400, request)


@check
def what_the_clients_of_rabbitmq_rely_on():
    """The one for Python sends the body first. The one for JavaScript knows only one encoding of true."""
    s = Session()
    request = message(properties=dict(id="1", subject="GET", to=s.queue(), reply_to="$me"))
    s.pair[0].transfer(Raw(message(value=None) + request), settled=True)
    assert b"durable\x56\x01" in s.pair[1].get().payload


main()
