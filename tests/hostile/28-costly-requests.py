# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# A tenant's small request cannot cost the node much memory, which would block all publishers, or hold a shard for long.
import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

from amqp10_client import Peer, Session
from amqp10_codec import message as amqp10_message, symbols
from broker import cpu_ns
from configured import Configured
from harness import PATIENCE, TOKKI, check, connect, eq, main, memory_below, skip, until
from management import Api

if not TOKKI:
    skip("RabbitMQ has no such bounds")

WATERMARK_MIB = 200
PLUGINS = "[rabbitmq_management,rabbitmq_jms_topic_exchange,rabbitmq_sharding]."
TOO_COSTLY = "routing the message takes too many steps; use fewer CC keys, headers or bindings"


@contextlib.contextmanager
def tenant():
    """Yields the broker, and the API as a policymaker of its vhost."""
    with Configured(plugins=PLUGINS) as broker:
        broker.leave_room(WATERMARK_MIB << 20)
        broker.api = api = Api(broker.http_port())
        api.put("/users/tenant", {"password": "p", "tags": "policymaker"})
        api.put("/permissions/%2F/tenant", dict.fromkeys(["configure", "write", "read"], ".*"))
        yield broker, api.as_user("tenant", "p")


def declare(broker, queues=(), exchanges=(), bindings=()):
    """An exchange is a name and a type; a binding is a source, a destination, a key and arguments."""
    rows = [
        dict(zip(["source", "destination", "routing_key", "arguments"], row))
        | {"destination_type": "queue" if row[1][0] == "q" else "exchange"}
        for row in bindings
    ]
    exchanges = [{"name": name, "type": kind} for name, kind in exchanges]
    broker.api.post(
        "/definitions/%2F", {"queues": [{"name": n} for n in queues], "exchanges": exchanges, "bindings": rows}
    )


def assert_below_the_watermark(broker):
    with open(f"/proc/{broker.pid}/status") as status:
        memory_below(int(status.read().split("VmHWM:")[1].split()[0]) >> 10, WATERMARK_MIB, "the peak in MiB")


def assert_too_large(api, method, path):
    eq(api.call(method, path, {} if method == "POST" else None, 400)["error"], "answer_too_large")


@check
def the_route_through_a_long_chain():
    with tenant() as (broker, api):
        links = [(f"x{i}", to, "") for i in range(1000) for to in ("q", f"x{i + 1}")]
        declare(broker, ["q"], [(f"x{i}", "fanout") for i in range(1001)], links)
        assert_too_large(api, "POST", "/exchanges/%2F/x0/route")
        assert "needs too much memory" in broker.ctl("explain_route", "x0", "", code=69)
        eq([len(way["path"]) for way in api.post("/exchanges/%2F/x980/route")], list(range(1, 21)))
        assert_below_the_watermark(broker)


@check
def lists_that_repeat_a_policy_or_a_column():
    with tenant() as (broker, api):
        declare(broker, [f"q{i}" for i in range(800)])
        nodes = {"ha-mode": "nodes", "ha-params": ["x" * 250] * 400}
        api.put("/policies/%2F/p", {"pattern": "", "definition": nodes})
        for _ in range(2):  # the second one must not get a shared copy of a cut list
            assert_too_large(api, "GET", "/queues")
        assert_too_large(api, "GET", "/policies?values=true&columns=" + "definition," * 2000)
        eq(len(api.get("/queues?columns=name")), 800)
        eq(api.get("/queues?page=2&page_size=9")["items"][8]["effective_policy_definition"], nodes)
        assert_below_the_watermark(broker)


@check
def tables_that_grow_as_json():
    with tenant() as (broker, api):
        ch, table = connect(port=broker.port).channel(), {"k": [{}] * 20000}
        ch.queue("q", False)
        for i in range(60):
            ch.bind("q", "amq.direct", str(i), **table)
            ch.publish("", "q", b"", {"headers": table})
        eq(ch.count("q"), 60)
        assert_too_large(api, "GET", "/bindings")
        assert_too_large(api, "GET", "/queues/%2F/q/browse?count=60")
        taken = api.post("/queues/%2F/q/get", {"count": 60, "ackmode": "ack_requeue_false", "encoding": "auto"})
        assert taken and all(message["properties"]["headers"] == table for message in taken)
        eq(ch.count("q"), 60 - len(taken))
        assert_below_the_watermark(broker)


@check
def answers_that_nobody_reads():
    with tenant() as (broker, api), contextlib.ExitStack() as readers:
        api.put("/policies/%2F/p", {"pattern": "", "definition": {"ha-mode": "nodes", "ha-params": ["x" * 250] * 400}})
        path = "/policies?values=true&columns=" + "definition," * 400
        for _ in range(8):
            reader = readers.enter_context(socket.create_connection(("127.0.0.1", api.port), PATIENCE))
            reader.sendall(f"GET /api{path} HTTP/1.0\r\nAuthorization: Basic dGVuYW50OnA=\r\n\r\n".encode())
            status = reader.recv(12, socket.MSG_WAITALL)[-3:]
        eq(status, b"503")
        eq(api.get("/whoami")["name"], "tenant")
        eq(broker.api.send("GET", path)[0], 200)  # tenants leave room for the operator
        assert_below_the_watermark(broker)
        readers.close()
        until(lambda: api.send("GET", path)[0] == 200, "room for the answer")


@check
def messages_that_are_costly_to_route():
    selector = {"rjms_erlang_selector": """{'=',{'ident',<<"a">>},1}."""}
    conditions = {"x-match": "all", **{f"h{i}": None for i in range(5000)}}
    costly = {
        "direct": (
            [("q", "", {"n": i}) for i in range(9)] + [(f"q{i}", "") for i in range(1000)],
            {"CC": [""] * 20000},
        ),
        "topic": ([("q", f"#.{i}.#.z") for i in range(1000)], {"CC": [".".join(map(str, range(1000))) + "." * 60000]}),
        "headers": ([("q", str(i), {**conditions, "x-match": "any"}) for i in range(3)], conditions),
        "x-jms-topic": ([("q", str(i), selector) for i in range(3000)], conditions),
    }
    with tenant() as (broker, api):
        declare(broker, ["q", *(f"q{i}" for i in range(1000))])
        ch = connect(port=broker.port).channel()
        for kind, (bindings, headers) in costly.items():
            declare(broker, (), [(kind, kind)], [(kind, *row) for row in bindings])
            ch.publish(kind, "1", b"", {"headers": headers})
            ch.closed(406, "PRECONDITION_FAILED - " + TOO_COSTLY, "basic.publish")
            eq(ch.count("q"), 0)
        eq(api.post("/exchanges/%2F/direct/route", {"headers": {"CC": [""] * 12000}}, 400)["reason"], TOO_COSTLY)
        ch.publish("direct", "none", b"", {"headers": {"CC": [""] * 100}})
        ch.publish("", "none", b"", {"headers": {"CC": [f"q{i}" for i in range(1000)] * 10}})
        eq([ch.count("q"), ch.count("q999")], [1, 2])


@check
def patterns_of_policies_that_backtrack():
    """Each of them stays below the limit of the regular expression library at every place in the name."""
    with tenant() as (broker, api):
        ch = connect(port=broker.port).channel()

        def cost_of(name):
            before = cpu_ns(broker.pid)
            ch.queue(name, False)
            return cpu_ns(broker.pid) - before

        def add_policies(numbers):
            for i in numbers:
                api.put(f"/policies/%2F/{i}", {"pattern": r"(.?){13}\d", "priority": 1, "definition": {"expires": 1}})

        api.put("/policies/%2F/plain", {"pattern": "[a-z]$", "definition": {"max-length": 5}})
        add_policies(range(2))
        few = max(cost_of(letter * 255) for letter in "abc")
        add_policies(range(2, 100))
        many = min(cost_of(letter * 255) for letter in "def")
        assert many < 10 * few, f"with 100 patterns a declaration takes {many} ns of CPU time, and with 2 {few} ns"
        api.put("/queues/%2F/" + "g" * 100)
        eq(api.get("/queues/%2F/" + "g" * 100)["policy"], "plain")
        until(lambda: b"the patterns of policies take too many steps" in broker.log(), "the warning")


@check
def properties_that_no_record_of_the_log_holds():
    with tenant() as (broker, api):
        ch = connect(port=broker.port).channel()
        ch.queue("q", False, durable=True)
        for size, status in (900_000, 200), (1_100_000, 400), (9_000_000, 400):
            properties = {"delivery_mode": 2, "headers": {"k": "x" * size}}
            message = {"routing_key": "q", "properties": properties, "payload": "", "payload_encoding": "string"}
            said = api.post("/exchanges/%2F/amq.default/publish", message, status)
            assert status == 200 or "properties of the message are too large" in said["reason"], said
        link = Session(Peer(broker.port).sasl().open()).sender("/queues/q")
        link.transfer(amqp10_message(bytes(250_000), header={"durable": True}, application={"k": "x" * 450_000}))
        assert "too large" in str(link.session.peer.wait("disposition", "detach", "end", "close"))
        broker.kill()
        broker.start()
        eq(connect(port=broker.port).channel().count("q"), 1)


@check
def dead_letters_that_grow_with_each_queue():
    """CC, which each death repeats, is left out first. After a hundred queues, the oldest deaths are, too."""

    def name(i):
        return f"{i:q>255}"

    with tenant() as (broker, api):
        ch = connect(port=broker.port).channel()
        for i in range(201):
            ch.exchange(name(i), "fanout")
            dies = {"x-message-ttl": 0, "x-dead-letter-exchange": name(i + 1)} if i not in (20, 200) else {}
            ch.queue(name(i), False, durable=i in (19, 20, 199, 200), arguments=dies)
            ch.bind(name(i), name(i))
        ch.publish(name(0), "k", b"body", {"delivery_mode": 2, "headers": {"CC": ["y" * 250] * 480}})
        until(lambda: ch.count(name(20)), "the end of the short chain")
        properties = {"delivery_mode": 2, "headers": {"k": "x" * 910_000}}
        message = {"routing_key": "k", "properties": properties, "payload": "", "payload_encoding": "string"}
        api.post(f"/exchanges/%2F/{name(21)}/publish", message)
        until(lambda: ch.count(name(200)), "the end of the long chain")
        ch.queue("back", False, durable=True)
        broker.ctl("move_messages", name(200), "back")
        broker.kill()
        broker.start()
        eq(connect(port=broker.port).channel().get(name(20)).body, b"body")
        ask = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
        headers = Api(broker.http_port()).post("/queues/%2F/back/get", ask)[0]["properties"]["headers"]
        queues = [death["queue"] for death in headers["x-death"]]
        assert 50 < len(queues) < 179, len(queues)
        eq(queues, [name(199 - i) for i in range(len(queues))])
        eq([headers["x-first-death-queue"], len(headers["k"])], [name(21), 910_000])


@check
def dead_letters_that_consumers_annotate():
    with tenant() as (broker, api):
        ch, session = connect(port=broker.port).channel(), Session(Peer(broker.port).sasl().open())
        for i in range(25):
            dies = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": f"q{i + 1}"}
            ch.queue(f"q{i}", False, durable=True, arguments={"x-queue-type": "quorum", **dies})
        properties = {"delivery_mode": 2, "headers": {"k": "x" * 915_000}}
        message = {"routing_key": "q0", "properties": properties, "payload": "", "payload_encoding": "string"}
        api.post("/exchanges/%2F/amq.default/publish", message)
        for i in range(24):
            got = session.receiver(f"/queues/q{i}").get()
            session.settle(got, "modified", undeliverable=True, annotations=symbols({f"x-{i}": "x" * 4000}))
        until(lambda: ch.count("q24"), "the end of the chain")
        until(lambda: b"without the last annotations" in broker.log(), "the warning")


COSTLY = {"delivery_mode": 2, "headers": {"CC": [""] * 20000}}


def make_costly(broker, exchange):
    """Each of the keys in COSTLY finds a thousand bindings."""
    declare(broker, [f"q{i}" for i in range(1000)], (), [(exchange, f"q{i}", "") for i in range(1000)])


@check
def a_dead_letter_and_a_due_message_that_are_costly_to_route_are_kept():
    with tenant() as (broker, api):
        ch = connect(port=broker.port).channel()
        ch.rpc("confirm.select")
        ch.exchange("costly", "direct", durable=True)
        ch.exchange("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
        ch.rpc("exchange.bind", source="later", destination="costly")
        ch.queue("dying", False, durable=True, arguments={"x-message-ttl": 0, "x-dead-letter-exchange": "costly"})
        ch.queue("end", False, durable=True)
        ch.bind("end", "costly", "")
        make_costly(broker, "costly")
        ch.publish("", "dying", b"dead", COSTLY)
        ch.publish("later", "", b"due", {**COSTLY, "headers": {**COSTLY["headers"], "x-delay": 1}})
        ch.publish("", "dying", b"cheap", {"headers": {"CC": [""]}})
        ch.confirms(3)
        until(lambda: ch.count("end"), "the letter behind the costly one")
        until(lambda: TOO_COSTLY.encode() in broker.log(), "the warning")
        eq([ch.get("end").body, ch.count("end")], [b"cheap", 0])
        broker.kill()
        broker.start()
        ch = connect(port=broker.port).channel()
        for i in range(1000):
            ch.send("queue.delete", queue=f"q{i}", nowait=True)
        until(lambda: ch.count("end") == 2, "both messages")
        eq({ch.get("end").body for _ in range(2)}, {b"dead", b"due"})


@check
def a_costly_way_behind_an_exchange_that_remembers():
    with tenant() as (broker, api):
        ch = connect(port=broker.port).channel()
        ch.rpc("confirm.select")
        ch.exchange("costly", "direct")
        ch.exchange("recent", "x-recent-history")
        ch.publish("recent", "", b"", COSTLY)
        ch.confirms(1)
        make_costly(broker, "costly")
        ch.rpc("exchange.bind", source="recent", destination="costly")
        until(lambda: b"reason=too_costly" in broker.log(), "the replay to be given up")
        ch.publish("recent", "", b"", COSTLY)
        ch.closed(406, "PRECONDITION_FAILED - " + TOO_COSTLY, "basic.publish")
        eq(ch.count("q0"), 0)


@check
def sharding_beyond_a_limit():
    """The queues that a sharding policy asks for are refused at once here, and the broker must stop asking."""
    with tenant() as (broker, api):
        broker.api.put("/vhost-limits/%2F/max-queues", {"value": 3})
        api.put("/exchanges/%2F/x", {"type": "x-modulus-hash"})
        said = api.put("/policies/%2F/p", {"pattern": "^x$", "definition": {"shards-per-node": 10001}}, 400)
        assert "at most 10000" in said["reason"], said
        api.put("/policies/%2F/p", {"pattern": "^x$", "definition": {"shards-per-node": 10000}})
        eq(broker.halt(), [])
        assert 0 < broker.log().count(b"cannot declare or bind a queue of a sharded exchange") <= 64


@check
def simultaneous_gets_return_fewer_messages_and_lose_none():
    count = 3000
    request = {"count": count, "ackmode": "ack_requeue_false", "encoding": "auto"}
    with tenant() as (broker, _), ThreadPoolExecutor(4) as pool:
        declare(broker, ["q"])
        ch = connect(port=broker.port).channel()
        for number in range(count):
            ch.publish("", "q", b"%05d" % number + bytes(15_000))
        until(lambda: ch.count("q") == count)
        answers = pool.map(lambda _: Api(broker.http_port()).post("/queues/%2F/q/get", request), range(4))
        taken = sorted(int(one["payload"][:5]) for answer in answers for one in answer)
        assert len(taken) > 100, len(taken)
        eq(taken, list(range(count - ch.count("q"))))
        assert_below_the_watermark(broker)


main()
