# SPDX-License-Identifier: Apache-2.0
"""Programs that once made a difference, by name. Both brokers must do the same in each; where they differ on purpose, the case is a
wire test with both expectations (docs/differences.md)."""
import codec
from codec import Tagged
from steps import Call, OneWrite, Raw, Seen

CASES = {
    "default_exchange_as_alternate": [
        Call("exchange.declare", exchange="e0~", type="direct", arguments={"alternate-exchange": ""}),
        Call("queue.declare", queue="q0~"),
        Call("basic.publish", exchange="e0~", routing_key="q0~", mandatory=True),
    ],
    "commit_to_a_full_queue": [
        Call("queue.declare", queue="q0~", arguments={"x-max-length": 0, "x-overflow": "reject-publish"}),
        Call("tx.select"),
        Call("basic.publish", routing_key="q0~", body="x"),
        Call("tx.commit"),
    ],
    "ack_behind_a_close": [
        Call("queue.declare", queue="q0~"),
        Call("basic.publish", routing_key="q0~", body="x"),
        Call("basic.get", queue="q0~"),
        OneWrite(Call("channel.close", reply_code=200), Call("basic.ack", delivery_tag=1)),
        Call("basic.get", queue="q0~", channel=2),
    ],
    "bind_another_connections_queue_to_a_missing_exchange": [
        Call("queue.declare", queue="q0~", exclusive=True),
        Call("queue.bind", connection=1, queue="q0~", exchange="missing"),
    ],
    "consume_another_connections_queue_with_bad_arguments": [
        Call("queue.declare", queue="q0~", exclusive=True),
        Call("basic.consume", connection=1, queue="q0~", arguments={"x-priority": "high"}),
        Call("basic.consume", connection=1, queue="missing", arguments={"x-priority": "high"}),
    ],
    "several_arguments_differ": [
        Call("queue.declare", queue="q0~"),
        Call("queue.declare", queue="q0~", arguments={"x-queue-mode": "lazy", "x-max-length": 1}),
        Call("queue.declare", queue="q0~", arguments={"x-overflow": "drop-head", "x-max-priority": 1}),
        Call("queue.declare", queue="q0~", arguments={"x-single-active-consumer": 1, "x-max-length": -1}),
    ],
    "a_void_argument_against_another": [
        Call("queue.declare", queue="q0~", arguments={"x-max-length": 5}),
        Call("queue.declare", queue="q0~", arguments={"x-max-length": Tagged("V")}),
    ],
    "back_too_late_and_too_many": [
        Call(
            "queue.declare",
            queue="q0~",
            arguments={
                "x-message-ttl": 0,
                "x-max-length": 1,
                "x-dead-letter-exchange": "",
                "x-dead-letter-routing-key": "q1~",
            },
        ),
        Call("queue.declare", queue="q1~"),
        Call("basic.consume", queue="q0~", consumer_tag="c0"),
        Call("basic.publish", routing_key="q0~", body="one"),
        Call("basic.publish", routing_key="q0~", body="two"),
        Call("basic.nack", delivery_tag=Seen("delivery", 1), multiple=True, requeue=True),
        Call("basic.get", queue="q1~", no_ack=True),
        Call("basic.get", queue="q1~", no_ack=True),
    ],
    "content_frames_without_a_publish": [
        Raw(codec.header_frame(1, 0)),
        Raw(codec.frame(codec.BODY, 1, b"x")),
        Raw(codec.method_frame(1, "basic.publish") + codec.header_frame(1, 0) + codec.frame(codec.BODY, 1, b"x")),
    ],
}
