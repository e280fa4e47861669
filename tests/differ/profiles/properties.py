# SPDX-License-Identifier: Apache-2.0
"""Properties of messages: every one, good and bad, as it comes back by get and return."""
import codec
from profiles.common import VALUES, Profile
from steps import Call

TEXTS = ["", "x", "text/plain", "ü€", "y" * 255, "0"]
KEYS = ["a", "b", "x-foo", "x-death", "k" * 40, "", "ü", "CC ", "timestamp_in_ms"]
EXPIRATIONS = ["100000", "3600000", "4294967295", "4294967296", "86400000"]
ODD_EXPIRATIONS = ["", "x", "-1", " 5", "1.5", "99999999999999", "0100000", "+100000"]


class Properties(Profile):
    weights = {"publish": 65, "get": 35}
    connections = channels = 1

    def setup(self):
        return [
            Call("queue.declare", queue="q0~"),
            Call("queue.declare", queue="q1~", durable=True),
            Call("confirm.select"),
        ]

    def table(self, depth=2):
        table = {}
        for _ in range(self.one_of([0, 1, 1, 2, 3, 6])):
            nested = {"value": 70, "table": 15, "array": 15} if depth else {"value": 1}
            table[self.one_of(KEYS)] = {
                "value": lambda: self.one_of(VALUES),
                "table": lambda: self.table(depth - 1),
                "array": lambda: [self.one_of(VALUES) for _ in range(self.random.randrange(4))],
            }[self.one_of(nested)]()
        if getattr(table.get("x-death"), "tag", "") == "A" or isinstance(table.get("x-death"), list):
            table["x-death"] = []  # RabbitMQ 3.13 drops the entries that are no deaths (../differences.md).
        return table

    def value(self, name, kind):
        if name == "user_id":
            return "guest" if self.maybe(0.85) else self.one_of(TEXTS)
        if name == "expiration":
            return self.one_of(EXPIRATIONS if self.maybe(0.8) else ODD_EXPIRATIONS)
        if name == "delivery_mode":
            return self.one_of([1, 2, 1, 2, 0, 3, 255])
        if kind == "T":
            return self.table()
        return self.one_of({"s": TEXTS, "o": [0, 1, 2, 3, 9, 255], "L": [0, 1, 2**63, 2**64 - 1, 1700000000]}[kind])

    def publish(self):
        share = self.one_of([0.1, 0.5, 1])
        props = {name: self.value(name, kind) for name, kind in codec.PROPERTIES if self.maybe(share)}
        if props.get("user_id", "guest") != "guest":  # Of two mistakes, each broker may name another.
            props.pop("expiration", None)
        return self.publish_call(
            routing_key=self.one_of(["q0~", "q1~", "none"]),
            mandatory=self.maybe(0.6),
            immediate=self.maybe(0.01),
            props=props,
            **({"body": ""} if self.maybe(0.1) else {}),
        )

    def get(self):
        return self.call("basic.get", queue=self.one_of(["q0~", "q1~"]), no_ack=self.maybe(0.8))
