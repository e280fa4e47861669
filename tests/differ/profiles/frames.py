# SPDX-License-Identifier: Apache-2.0
"""Wrong, odd and broken frames."""
import codec
from codec import BODY, HEARTBEAT, METHOD
from profiles.common import Profile
from steps import Call, Raw

CALLS = [
    ("access.request", {"realm": "/data", "active": True}),
    ("basic.ack", {"delivery_tag": 0}),
    ("basic.ack", {"delivery_tag": 0, "multiple": True}),
    ("basic.cancel", {"consumer_tag": ""}),
    ("basic.consume", {}),
    ("basic.get", {}),
    ("basic.nack", {"delivery_tag": 0, "multiple": True}),
    ("basic.qos", {"prefetch_count": 65535}),
    ("basic.qos", {"prefetch_size": 1}),
    ("basic.recover", {"requeue": False}),
    ("basic.recover", {"requeue": True}),
    ("basic.reject", {"delivery_tag": 0}),
    ("channel.flow", {"active": False}),
    ("channel.flow", {"active": True}),
    ("channel.open", {}),
    ("confirm.select", {"nowait": True}),
    ("connection.update-secret", {"new_secret": "x", "reason": "y"}),
    ("exchange.bind", {"source": "", "destination": "amq.direct"}),
    ("exchange.declare", {"exchange": "", "type": "direct"}),
    ("exchange.declare", {"exchange": "", "type": "direct", "passive": True}),
    ("exchange.declare-ok", {}),
    ("exchange.delete", {"exchange": ""}),
    ("queue.bind", {"exchange": "amq.direct"}),
    ("queue.declare", {"queue": "", "passive": True}),
    ("queue.declare", {"queue": "q0~", "passive": True, "nowait": True}),
    ("queue.declare-ok", {}),
    ("queue.delete", {}),
    ("queue.purge", {}),
    ("queue.unbind", {"exchange": "amq.direct"}),
    ("tx.commit", {}),
    ("tx.rollback", {}),
    ("tx.select", {}),
]


def raw_frames(channel):
    """Frame sequences that no client library sends."""

    def method(name, number=channel, **args):
        return codec.method_frame(number, name, **args)

    def header(size, class_id=60, props=None):
        return codec.header_frame(channel, size, props, class_id)

    def body(content):
        return codec.frame(BODY, channel, content)

    publish = method("basic.publish", routing_key="nowhere", mandatory=True)
    to_nowhere = method("basic.publish", exchange="nope") + header(3) + body(b"abc")
    return [
        # contents without or with the wrong method
        *[header(0), body(b"abc"), body(b""), publish + publish, publish + body(b"abc"), publish + header(0, 50)],
        # bodies in pieces, short, interrupted, empty
        *[publish + header(3) + body(b"abc"), publish + header(3) + body(b"a") + body(b"") + body(b"bc")],
        *[publish + header(3) + body(b"a"), publish + header(3) + publish, publish + header(0) + body(b"")],
        publish + header(2) + header(2),
        method("basic.publish", routing_key="q0~", immediate=True) + header(0),
        # frames behind an error of the channel
        *[to_nowhere, to_nowhere + method("basic.get", queue="nope2")],
        # frames of the wrong type, size or channel
        *[codec.frame(HEARTBEAT, channel, b""), codec.frame(HEARTBEAT, 0, b""), codec.frame(4, channel, b"abc")],
        *[codec.frame(METHOD, channel, b""), codec.frame(METHOD, channel, b"\0\x3c")],
        *[method("basic.get", 9, queue="x"), method("channel.close", 9), method("channel.close-ok", 9)],
        # what cannot be decoded
        codec.frame(METHOD, channel, b"\0\x32\0\x0a\0\0\x05ab"),
        method("queue.declare", queue=b"\xff\xfe"),
        # An unused flag. TokkiMQ clears the other one (../differences.md).
        publish + header(0, props=b"\0\x01"),
    ]


class Frames(Profile):
    weights = {"odd_call": 55, "raw": 45}

    def setup(self):
        return [Call("queue.declare", queue="q0~")]

    def odd_call(self):
        method, args = self.one_of(CALLS)
        call = self.call(method, **args)
        if method.startswith("connection."):
            call.channel = 0
        return call

    def raw(self):
        channel = self.one_of([1, 2])
        return Raw(self.one_of(raw_frames(channel)), self.random.randrange(2), channel)
