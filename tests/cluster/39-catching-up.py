# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# A node that was away applies many dependent changes at once, while it has clients of the things that they replace.
# TOKKI_SEED is the first seed and TOKKI_ROUNDS their number. A seed fixes the requests, but not which ones are refused.
import json
import os
import random
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, suppress
from typing import Any, Callable

import amqp10_client
import stomp_client
import stream_client
from broker import SANITIZER, free_port
from harness import Closed, check, eq, main, unique, until
from mqtt_brokers import MqttNode
from replicated import PERSISTENT, tool
from streams import subscribe

FIRST_SEED, ROUNDS = int(os.environ.get("TOKKI_SEED", "2")), int(os.environ.get("TOKKI_ROUNDS", "1"))
VHOSTS, USERS, EXCHANGES, SESSIONS = ("v0", "v1", "v2"), ("guest", "u"), ("e0", "e1", "e2"), ("m0", "m1", "m2")
QUEUES = {"q0": "classic", "q1": "classic", "q2": "quorum", "q3": "stream"}  # A vhost begins with these types.
PLUGINS = """management mqtt stomp stream amqp1_0 shovel federation sharding tracing delayed_message_exchange
lvc_exchange message_deduplication recent_history_exchange consistent_hash_exchange""".split()
EXCHANGE_TYPES = """direct fanout topic headers x-delayed-message x-lvc x-message-deduplication x-recent-history
x-modulus-hash x-consistent-hash""".split()
EXCHANGE_ARGUMENTS = {"x-delayed-message": {"x-delayed-type": "fanout"}, "x-message-deduplication": {"x-cache-size": 9}}
POLICIES: list[tuple[str, Any]] = [
    ("^q", {"ha-mode": "all", "ha-sync-mode": "automatic"}), ("^(q|mqtt)", {"ha-mode": "exactly", "ha-params": 2}),
    ("^q", {"max-length": 50, "dead-letter-exchange": "e0", "dead-letter-on-delete": True, "history": "1h"}),
    ("^q", {"federation-upstream-set": "all"}), ("^e", {"federation-upstream-set": "all"}),
    ("^e", {"shards-per-node": 1}), ("^e", {"alternate-exchange": "e1"}),
]  # fmt: skip
EVERYTHING = dict.fromkeys(("configure", "write", "read"), ".*")
# Random requests often name what is gone, forbidden or away. Only the state at the end of a round is judged.
REFUSALS = AssertionError, Closed, EOFError, OSError


def start(letter: str) -> Any:
    stomp, stream = free_port(), free_port()
    settings = f"stomp.listeners.tcp.1 = {stomp}\nstream.listeners.tcp.1 = {stream}"
    node: Any = MqttNode(settings, letter, options=["--shards=2"], starts=False)
    node.stomp_port, node.stream_port = stomp, stream
    with open(node.plugins, "w") as file:
        file.write(f"[{','.join('rabbitmq_' + name for name in PLUGINS)}].")
    node.start()
    return node


a, b, c = nodes = [start(letter) for letter in "abc"]
for other in b, c:
    other.join(a)


class Step:
    """A change or a client. It has dice of its own, so that a refusal does not shift the draws of later steps."""

    def __init__(self, seed: float, node: Any, clients: ExitStack, vhost: str) -> None:
        self.dice, self.node, self.clients, self.vhost = random.Random(seed), node, clients, vhost
        self.pick, self.ask = self.dice.choice, node.api.send
        self.user, self.queue, self.exchange, self.session = map(self.pick, (USERS, [*QUEUES], EXCHANGES, SESSIONS))
        self.other_vhost, self.other_queue = self.pick(VHOSTS), self.pick([*QUEUES])
        self.path = f"/queues/{vhost}/{self.queue}"

    def replace(self, path: str, body: Any) -> None:
        for method in self.pick([["DELETE"], ["PUT"], ["DELETE", "PUT"], ["DELETE", "PUT"]]):
            self.ask(method, path, body if method == "PUT" else None)

    def new_vhost(self) -> None:
        self.ask("DELETE", f"/vhosts/{self.vhost}")
        self.ask("PUT", f"/vhosts/{self.vhost}", {})
        for user in USERS:
            self.ask("PUT", f"/permissions/{self.vhost}/{user}", EVERYTHING)
        with suppress(*REFUSALS):  # The closer a use follows the vhost, the likelier c applies both in one turn.
            self.mqtt()
        for queue, kind in QUEUES.items():
            self.ask("PUT", f"/queues/{self.vhost}/{queue}", {"durable": True, "arguments": {"x-queue-type": kind}})

    def new_user(self) -> None:
        self.ask("DELETE", "/users/u")
        self.ask("PUT", "/users/u", {"password": "guest", "tags": "management"})
        for vhost in VHOSTS:
            self.ask("PUT", f"/permissions/{vhost}/u", EVERYTHING)

    def new_rules(self) -> None:
        pattern, definition = self.pick(POLICIES)
        others = [
            (f"/operator-policies/{self.vhost}/cap", {"pattern": "^q", "definition": {"max-length": 99}}),
            (f"/permissions/{self.vhost}/u", {**EVERYTHING, self.pick([*EVERYTHING]): "^(?!q0)"}),
            (f"/vhost-limits/{self.vhost}/{self.pick(['max-queues', 'max-connections'])}", {"value": 200}),
            ("/user-limits/u/max-channels", {"value": 200}),
            (f"{self.path}/limits", {"max-publish-rate": 1000}),
            (f"/message-traces/{self.vhost}/queue/{self.queue}", {}),
            (f"/traces/{self.vhost}/t", {"format": "json", "pattern": "#"}),
        ]
        name = "exchanges" if pattern == "^e" else "queues"
        self.replace(f"/policies/{self.vhost}/{name}", {"pattern": pattern, "definition": definition})
        self.replace(*self.pick(others))

    def new_queue(self) -> None:
        self.replace(self.path, {"durable": True, "arguments": {"x-queue-type": self.pick([*QUEUES.values()])}})

    def operate_queue(self) -> None:
        if (action := self.pick(["alter", "pause", "purge", "delete"])) == "alter":
            arguments = {"x-queue-type": self.pick(["classic", "quorum"]), "x-max-length": self.dice.randint(50, 60)}
            self.ask("POST", f"{self.path}/alter", {"arguments": arguments, "force": True})
        elif action == "pause":
            self.replace(f"{self.path}/pause/{self.pick(['delivery', 'publishing'])}", {})
        else:
            self.ask("DELETE", f"{self.path}/contents" if action == "purge" else self.path)
            self.ask("POST", f"/deleted-queues/{self.vhost}/{self.queue}", {})

    def new_exchange(self) -> None:
        kind, source = self.pick(EXCHANGE_TYPES), f"/bindings/{self.vhost}/e/{self.exchange}"
        body = {"type": kind, "durable": True, "arguments": EXCHANGE_ARGUMENTS.get(kind, {})}
        self.replace(f"/exchanges/{self.vhost}/{self.exchange}", body)
        self.ask("DELETE", f"{source}/q/{self.other_queue}/1")
        for destination in f"q/{self.queue}", f"e/{self.pick(EXCHANGES)}":
            self.ask("POST", f"{source}/{destination}", {"routing_key": "1"})

    def new_link(self) -> None:
        uri, other_uri = f"amqp:///{self.vhost}", f"amqp:///{self.other_vhost}"
        # Shovels lead only to a queue that none of them reads, because a circle would never come to rest.
        source = self.pick([{"src-queue": self.queue}, {"src-exchange": self.exchange, "src-exchange-key": "1"}])
        shovel = {"src-uri": uri, "dest-uri": other_uri, "dest-queue": "shovelled", **source}
        kind, value = self.pick([("shovel", shovel), ("federation-upstream", {"uri": other_uri})])
        self.replace(f"/parameters/{kind}/{self.vhost}/link", {"value": value})

    # Each client takes hold of something, and returns a function with which it goes on later.
    def amqp(self) -> Callable[[], Any]:
        channel = self.clients.enter_context(closing(self.node.connect(vhost=self.vhost, user=self.user))).channel()
        channel.bind(channel.queue(), "amq.topic", "#")
        subscribe(channel, self.queue, prefetch=2)
        channel.rpc("confirm.select")
        headers = {"x-delay": self.pick([1, 3_600_000]), "x-deduplication-header": self.session}
        routes = ("", self.queue), (self.exchange, "1")
        (publish := lambda: [channel.publish(*to, b"amqp", {**PERSISTENT, "headers": headers}) for to in routes])()
        return lambda: (channel.ack(0, multiple=True), publish())

    def amqp10(self) -> Callable[[], Any]:
        session = amqp10_client.session_at(self.node, self.user, hostname=f"vhost:{self.vhost}")
        self.clients.enter_context(session.peer.sock)
        receiver, sender = session.receiver(f"/queues/{self.queue}", 2), session.sender(f"/queues/{self.queue}")
        sender.transfer(b"amqp10")
        return lambda: (receiver.flow(5), sender.transfer(b"amqp10"))

    def mqtt(self) -> Callable[[], Any]:
        will = "t", "will", 1, self.dice.random() < 0.5, {"delay": self.pick([0, 1, 600])}
        options = {"clean": self.dice.random() < 0.3, "session_expiry": self.pick([0, 600, 600]), "will": will}
        client = self.node.client(self.session, login=(f"{self.vhost}:{self.user}", "guest"), **options)
        self.clients.callback(client.drop)
        client.subscribe(self.pick(["t", "#", "$share/g/t"]), self.dice.randrange(2))
        client.write(publish := client.publish_packet("t", self.pick(["", "kept", "kept"]), 1, retain=True))
        return lambda: client.write(publish + client.subscribe_packet({"$share/g/t": 1}))

    def stomp(self) -> Callable[[], Any]:
        client = stomp_client.Client(self.clients.enter_context(stomp_client.dial(self.node.stomp_port)))
        client.login(login=self.user, host=self.vhost)
        client.subscribe(f"/amq/queue/{self.queue}", ack="client", prefetch_count=2)
        client.subscribe("/topic/t", self.session, durable="true", auto_delete="false")
        client.send("BEGIN", transaction="t")
        client.send("SEND", b"stomp", destination=f"/amq/queue/{self.other_queue}", transaction="t")
        return lambda: client.send("COMMIT", transaction="t")

    def stream(self) -> Callable[[], Any]:
        self.clients.callback((client := stream_client.Client(stomp_client.dial(self.node.stream_port))).drop)
        client.greet().authenticate(self.user).open(self.vhost).declare("q3", name=self.session)
        client.send_entries(entries := [stream_client.entry(b"stream")])
        client.store("q3", self.session, self.dice.randrange(3))
        self.pick([client.subscribe, client.join])("q3")
        return lambda: (client.send_entries(entries), client.store("q3", self.session, 1))


CLIENTS = [Step.amqp, Step.amqp10, Step.mqtt, Step.mqtt, Step.stomp, Step.stream]
SETTINGS = [Step.new_rules, Step.new_exchange, Step.new_exchange, Step.new_link]
ACTIONS = [*CLIENTS, *SETTINGS, Step.new_user, *2 * [Step.new_queue, Step.operate_queue]]


def take(action: Callable[[Step], Any], seed: float, node: Any, vhost: str, keep: ExitStack | None = None) -> Any:
    """The clients that the action makes end with it, unless they are kept."""
    with suppress(*REFUSALS), ExitStack() as clients:
        return action(Step(seed, node, keep or clients, vhost))


def go_on(clients: list[Any]) -> None:
    for client in filter(None, clients):
        with suppress(*REFUSALS):
            client()


def await_none(faults: Callable[[], Any], what: str, present: list[Any] = nodes) -> None:
    def are_gone() -> bool:
        for node in present:
            assert node.alive() and not SANITIZER.search(node.log()), f"{node.name} has failed"
        seen.append(faults())
        return not seen[-1]

    seen: list[Any] = []
    try:
        until(are_gone, f"the end of {what}", 60)
    except AssertionError as error:
        raise AssertionError(f"{error}: {seen[-1:]}") from None


def await_change(node: Any) -> None:
    """A node that has made a change of its own has a majority, and has applied all earlier changes."""
    await_none(lambda: node.tool("set_global_parameter", "mark", f'"{unique()}"')[0], "refusals", [node])


def definitions(node: Any) -> set[str]:
    lists = {key: rows for key, rows in node.api.get("/definitions").items() if isinstance(rows, list)}
    return {json.dumps([key, row], sort_keys=True) for key, rows in lists.items() for row in rows}


def passes_a_message(vhost: str, queue: str) -> bool:
    for side in ("delivery", "publishing") if queue in QUEUES else ():
        a.api.send("DELETE", f"/queues/{vhost}/{queue}/pause/{side}")
    with suppress(*REFUSALS), closing(c.connect(vhost=vhost)) as through_c, closing(b.connect(vhost=vhost)) as other:
        subscribe(reader := other.channel(), queue)
        (writer := through_c.channel()).rpc("confirm.select")
        writer.publish("", queue, body := unique().encode(), PERSISTENT)
        eq(writer.wait("basic.ack", "basic.nack").name, "basic.ack")
        while (got := reader.delivery()).body != body:
            reader.ack(got.delivery_tag)
        return True
    return False


def broken_queues() -> list[tuple[str, str]]:
    """Links and traces end first, because they take messages. Their queues may go at any moment after that."""
    for row in a.api.get("/parameters"):
        a.api.send("DELETE", f"/parameters/{row['component']}/{row['vhost']}/{row['name']}")
    for vhost in VHOSTS:
        a.api.send("DELETE", f"/traces/{vhost}/t")
    queues = [(row["vhost"], row["name"]) for row in a.api.get("/definitions")["queues"]]
    return [queue for queue in queues if not passes_a_message(*queue)]


def play(dice: random.Random) -> None:
    existing, steps = [*VHOSTS[:2]], []
    a.api.send("DELETE", f"/vhosts/{VHOSTS[2]}")
    take(Step.new_user, 0, a, "")
    for vhost in existing:
        for action in Step.new_vhost, *2 * SETTINGS:
            take(action, dice.random(), dice.choice([a, c, c]), vhost)
    with ExitStack() as old_clients, ThreadPoolExecutor(64) as pool:
        held = [take(client, dice.random(), c, vhost, old_clients) for vhost in existing for client in CLIENTS]
        tool(c, "upgrade", "await_online_quorum_plus_one")
        leave, come_back = dice.choice([(c.freeze, c.thaw)] * 3 + [(c.power_off, c.start)])
        leave()
        try:
            for node in a, b:
                await_change(node)
            for _ in range(10):
                vhost = dice.choice(VHOSTS)
                is_new = dice.random() < 0.25 or vhost not in existing
                existing.append(vhost)
                for change in [Step.new_vhost] * is_new + dice.choices(ACTIONS, k=8):
                    steps.append(pool.submit(take, change, dice.random(), dice.choice([a, b]), vhost))
                    wait(steps[-1:], 0.5)  # A request that waits for c stays open while the next ones are made.
            go_on(dice.sample(held, len(held) // 2))  # A frozen node finds these requests together with the changes.
        finally:
            come_back()
        await_change(c)
        go_on(held)
        for step in steps:
            step.result()
        await_none(lambda: definitions(a) ^ definitions(c), "differences between the definitions")
    await_none(broken_queues, "broken queues")


@check
def a_node_catches_up_with_random_changes() -> None:
    for seed in range(FIRST_SEED, FIRST_SEED + ROUNDS):
        print(f"seed {seed}", flush=True)
        play(random.Random(seed))


@check
def the_nodes_stop() -> None:
    complaints = [complaint for node in nodes for complaint in node.stop()]
    assert not complaints, "\n".join(complaints)


main()
