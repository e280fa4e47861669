# SPDX-License-Identifier: Apache-2.0
"""STOMP 1.0, 1.1 and 1.2: destinations, headers, acknowledgements, transactions, and the spelling of frames."""
import contextlib
import itertools
import re

from observer import PROPERTIES, ObservedPlayer, read_available, some, weighted_program
from program import RESTART, Known, Step
from stomp_client import Client, dial, frame

DESTINATIONS = ["/queue/a", "/queue/a", "/queue/b%2Fc", "/topic/a.b", "/topic/a.*", "/exchange/amq.topic/a.b"]
ODD_DESTINATIONS = [
    "/amq/queue/a", "/exchange/amq.fanout", "/exchange/amq.direct/", "/exchange/absent/a", "/exchange//a", "/topic/",
    "/queue/", "/queue/a/b", "/topic/a/b", "a", "/other/a", "/temp-queue/t", "/reply-queue/a", "/queue/a b", "/topic/ü",
    "/queue/100%25", None,
]  # fmt: skip
SEND_HEADERS = {
    "persistent": ["true", "true", "false", "True"],
    "content_type": ["text/plain"],
    "correlation_id": ["c:1"],
    "reply_to": ["/temp-queue/t", "/queue/a", "answers"],
    "expiration": ["3600000"],
    "priority": ["3", "+3"],
    "timestamp": ["1700000000"],
    "amqp_message_id": ["m"],
    "state": ["asked", "", " a\\b\n"],
    "x_own": ["1"],
}
QUEUE_HEADERS = {
    "x_max_length": ["3", "+3", " 3"],
    "x_message_ttl": ["3600000"],
    "x_max_priority": ["5"],
    "x_queue_type": ["classic"],
    "durable": ["true", "false"],
    "auto_delete": ["true", "false"],
    "exclusive": ["false"],
}
SUBSCRIBE_HEADERS = {
    "ack": ["auto", "client", "client-individual", "client-individual", "Client"],
    "prefetch_count": ["1", "2", "0"],
}
SPELLINGS = {
    "crlf": lambda head: head.replace(b"\n", b"\r\n"),
    "padded": lambda head: b"\r\n\n" + head,
    "after a NUL": lambda head: b"\0" + head,
    "repeated header": lambda head: head[:-1] + b"twice:1\ntwice:2\n\n",
    "plain colon": lambda head: head[:-1] + b"time:12:30\n\n",
    "spaces": lambda head: head[:-1] + b"name : value \n\n",
    "empty value": lambda head: head[:-1] + b"empty:\n\n",
}

JOBS = 10  # These programs mostly wait.
KNOWN = [
    Known(r"^service_\w+/answer: 'basic.nack'", "RabbitMQ refuses a message while a queue deletes itself."),
    Known(r"list_events/answer/channel\.", "RabbitMQ opens another channel to clean up after a refusal."),
    Known(r"^send/c\d end: \['silent'\] \| absent", "RabbitMQ crashes if a queue ends under a SEND.", ends=True),
    Known(r"^(connect|subscribe)/c\d end: \['silent'\] \| absent", "RabbitMQ crashes at max-channels.", ends=True),
    Known(r"^connect/c\d ERROR: .*'Processing error'.* \| absent", "RabbitMQ frees a channel late.", ends=True),
    Known(r"^command/answer: 'RECEIPT' \| None", "RabbitMQ confirms a COMMIT, and then refuses it."),
    Known(r"^\w+/c\d RECEIPT: .* \| absent", "RabbitMQ also sends the receipt of a refused frame."),
    Known(r"(?i)ERROR/\d/\w+: .resource_locked.* \| .precondition_failed", "Both refuse durable:false."),
    Known(r"ERROR/\d/receipt-id: absent", "An ERROR names the frame that caused it."),
    Known(r"ERROR/\d/(message|body): 'Processing error'", "TokkiMQ names the header that is wrong."),
    Known(r"^(settle|subscribe)/.*/redelivered: 'false' \| 'true'", "RabbitMQ can omit the flag after a restart."),
    # On a busy machine, RabbitMQ's notice comes a step or two after the UNSUBSCRIBE.
    Known(r"^(unsubscribe|connect|send)/c\d ERROR: .*Server cancelled.* \| absent",
          "RabbitMQ deletes another's queue.", ends=True),
    Known(r"/persistent: '1' \| absent", "RabbitMQ writes the delivery mode of a transient message."),
    Known(r"/(flag|bytes): absent \| '(true|ab)'", "Booleans and byte arrays reach subscribers."),
    Known(r"/destination: '/topic/%C3%BC' \| '/topic/ü'", "The destination can be used again as it is."),
    Known(r"list_events/answer/consumer\.deleted: .* \| \d", "RabbitMQ lacks the event for some ends of consumers."),
]


def program(random, level, length):
    numbers, online = itertools.count(), set()

    def by_client(step, *arguments, **options):
        name = random.choice(["c1", "c2"])
        # The step `connect` does nothing while the client is connected, and errors close many connections.
        needs_connect = name not in online or random.random() < 0.3
        (online.discard if step == "disconnect" else online.add)(name)
        version = random.choice([None, "1.1", "1.2", "1.0,1.1,1.2"])
        return [*[Step("connect", name, version)] * needs_connect, Step(step, name, *arguments, **options)]

    def destination():
        return random.choice(ODD_DESTINATIONS if random.random() < 0.12 else DESTINATIONS)

    def send():
        headers = some(random, SEND_HEADERS, 0.2) | some(random, QUEUE_HEADERS, 0.01)
        headers |= some(random, {"spelling": list(SPELLINGS), "transaction": ["t"]}, 0.3)
        target = destination()
        if headers.get("persistent") == "false" and "topic" not in str(target):
            del headers["persistent"]  # RabbitMQ would declare an exclusive queue.
        return by_client("send", f"m{next(numbers)}", destination=target, **headers)

    def subscribe():
        headers = some(random, SUBSCRIBE_HEADERS, 0.6) | some(random, QUEUE_HEADERS, 0.03)
        if random.random() < 0.2:
            headers |= {"durable": "true", "auto_delete": "false"}
        if "durable" in headers:
            headers["exclusive"] = "false"  # Otherwise RabbitMQ drops a durable subscription to an exchange.
        return by_client("subscribe", destination(), random.choice("123456"), **headers)

    def service_publishes():
        target = random.choice([("amq.topic", "a.b"), ("amq.topic", "a.b/c d"), ("", "a"), ("amq.fanout", "")])
        return [Step("service_publishes", *target, f"m{next(numbers)}", some(random, PROPERTIES, 0.3))]

    def settle():
        headers = some(random, {"requeue": ["false"], "transaction": ["t"]}, 0.2)
        return by_client("settle", random.choice(["ACK", "ACK", "NACK"]), **headers)

    makers = [
        (12, send),
        (8, subscribe),
        (6, settle),
        (3, service_publishes),
        (1, lambda: [Step("service_answers", "a.b")]),
        (3, lambda: by_client("unsubscribe", **some(random, {"durable": ["true"]}, 0.3))),
        (4, lambda: by_client("command", random.choice(["BEGIN", "BEGIN", "COMMIT", "ABORT"]), transaction="t")),
        (2, lambda: by_client("disconnect")),
    ]
    for step in weighted_program(random, length, makers):
        if step is RESTART:
            online.clear()
        yield step


class Peer(Client):
    """A client that notes the end of its connection instead of raising an error."""

    def __init__(self, port, stable):
        super().__init__(dial(port))
        self.stable, self.is_closed, self.subscriptions, self.unsettled = stable, False, {}, []
        self.has_transaction, self.is_refused, self.orphans = False, False, set()

    def within_transaction(self, headers):
        """Drops the header `transaction` if none is open. RabbitMQ would refuse the frame, but declare its queue."""
        if not self.has_transaction:
            headers.pop("transaction", None)
        return "transaction" in headers

    def ask(self, data, *answers):
        """Sends the bytes, and reads up to one of the answers, which stays in `frames`.
        A refusal is read to the end."""
        try:
            self.sock.sendall(data)
            while True:
                self.frames.append(self.read())
                is_refusal = self.frames[-1].command == "ERROR" and self.frames[-1]["message"].islower()
                if self.frames[-1].command in answers and not is_refusal:
                    return self.frames[-1].command
        except (ConnectionError, EOFError):
            self.is_closed = True
            return None

    def describe(self, got):
        seen = {name: re.sub(r"session-[\w-]+(@@\d+)?", "*", self.stable(value)) for name, value in got.items()}
        if got.command != "MESSAGE":
            seen.pop("content-length", None)
            return got.command, seen | {"body": self.stable(got.body.decode(errors="replace"))}
        if self.subscriptions.get(got.get("subscription"), "").startswith("client"):
            self.unsettled.append(got)
        return f"subscription {got.get('subscription')}", seen | {"body": got.body}

    def poll(self):
        data, has_ended = read_available(self.sock)
        self.input += data
        self.is_closed |= has_ended
        while b"\0" in self.input:
            self.frames.append(self.read())
        arrived, self.frames = self.frames, []
        self.is_refused |= any(got.command == "ERROR" and got["message"].islower() for got in arrived)
        if self.is_closed and not self.is_refused and all(got.command != "ERROR" for got in arrived):
            return [("end", "silent")]
        # RabbitMQ also sends the receipt of a frame that it refuses.
        return [self.describe(got) for got in arrived if got.command != "RECEIPT" or not self.is_closed]

    def leave(self):
        with contextlib.closing(self.sock):
            self.ask(frame("DISCONNECT", receipt="last"))


class Player(ObservedPlayer):
    def compares_event(self, key, headers):
        """RabbitMQ starts a consumer before it binds, so a subscription to a missing exchange has events."""
        if not key.startswith("consumer.") or not headers["queue"].startswith("stomp-subscription-"):
            return True
        return any(other.get("destination_name") == headers["queue"] for _, other in self.side.events[self.vhost])

    def connect(self, name, version):
        if name not in self.clients:
            client = self.clients[name] = Peer(self.side.ports["STOMP"], self.stable)
            login = {"login": self.user, "passcode": self.password, "host": self.vhost}
            client.ask(frame("CONNECT", accept_version=version, **login), "CONNECTED", "ERROR")

    def list_queues(self):
        """TokkiMQ's queue for a transient topic subscription is exclusive."""
        found = super().list_queues()
        own = found.get("stomp-subscription-*", [])
        own[:] = sorted(({**row, "exclusive": row["exclusive"] or row["auto_delete"]} for row in own), key=repr)
        return found

    def disconnect(self, name):
        if client := self.clients.pop(name, None):
            client.leave()

    def command(self, name, command, **headers):
        client = self.clients.get(name)
        if client and "transaction" in headers:
            client.has_transaction = command == "BEGIN"
        return client and client.ask(frame(command, receipt="r", **headers), "RECEIPT", "ERROR")

    def send(self, name, body, spelling=None, **headers):
        """In a transaction the receipt would come only at COMMIT."""
        if client := self.clients.get(name):
            head = frame("SEND", receipt=None if client.within_transaction(headers) else "r", **headers)[:-1]
            data = SPELLINGS.get(spelling, bytes)(head) + body.encode() + b"\0"
            if "transaction" in headers:
                if client.ask(data + frame("BEGIN", transaction="probe", receipt="r"), "RECEIPT"):
                    client.frames.pop()
            else:
                client.ask(data, "RECEIPT", "ERROR")

    def subscribe(self, name, destination, number, **headers):
        client = self.clients.get(name)
        if client and number not in client.subscriptions:
            if self.command(name, "SUBSCRIBE", destination=destination, id=number, **headers) == "RECEIPT":
                client.subscriptions[number] = headers.get("ack", "auto")
                if headers.get("auto_delete") == "false" and headers.get("durable") != "true":
                    client.orphans.add(number)

    def unsubscribe(self, name, **headers):
        if client := self.clients.get(name):
            number = min(client.subscriptions, default="absent")
            if number in client.orphans:  # RabbitMQ cannot delete a queue with a random name, and abandons it.
                headers.pop("durable", None)
            client.subscriptions.pop(number, None)
            client.unsettled = [got for got in client.unsettled if got["subscription"] != number]
            self.command(name, "UNSUBSCRIBE", id=number, **headers)

    def settle(self, name, command, **headers):
        client = self.clients.get(name)
        if client and client.unsettled:
            client.unsettled.sort(key=lambda got: got["subscription"])
            first, last = (client.unsettled[i]["subscription"] for i in (0, -1))
            if first != last and client.subscriptions[first] == "client":
                return  # RabbitMQ would also settle the messages of other subscriptions.
            got = client.unsettled.pop(0)
            client.within_transaction(headers)
            data = frame(command, id=got.get("ack"), message_id=got["message-id"], receipt="r", **headers)
            client.ask(data, "RECEIPT", "ERROR")
