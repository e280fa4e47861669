# SPDX-License-Identifier: Apache-2.0
# Limits of the whole node, from the configuration: refused with RabbitMQ's codes and texts.
import json
import subprocess

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")


class Limited(TokkiMQ):
    """A broker with a configuration file of this text."""

    def __init__(self, text, name="rabbitmq.conf"):
        super().__init__(starts=False)
        self.config = os.path.join(self.directory, name)
        self.write(text)
        self.options = ["--config", self.config]
        self.start()

    def write(self, text):
        with open(self.config, "w") as file:
            file.write(text)

    def ctl(self, *arguments, code=0, stdin=""):
        tool = [os.path.join(os.path.dirname(self.binary), "rabbitmqctl"), "--data-dir", self.data]
        done = subprocess.run([*tool, *arguments], input=stdin, capture_output=True, text=True, timeout=60)
        assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
        return done.stderr if code else done.stdout

    def connect(self, **options):
        return connect(port=self.port, **options)


def opening(broker):
    c = Connection(port=broker.port)
    c.start()
    c.start_ok()
    c.tune_ok(c.wait(0, "connection.tune"))
    c.send("connection.open", virtual_host="/")
    return c


@check
def connections_and_channels():
    with Limited("max_connections = 2\nchannel_max_per_node = 3\nconsumer_max_per_channel = 1\n") as broker:
        c, c2 = broker.connect(), broker.connect()
        text = "NOT_ALLOWED - connection refused: node connection limit (2) is reached"
        opening(broker).closes(530, text, "connection.open")
        ch = c.channel()
        ch.queue("q", exclusive=False)
        ch.consume("q", "one")
        ch.rpc("basic.cancel", consumer_tag="one")
        ch.consume("q", "two")
        for queue in "q", "amq.rabbitmq.reply-to":
            ch.send("basic.consume", queue=queue, consumer_tag="three", no_ack=True)
            c.closes(530, "NOT_ALLOWED - reached maximum (1) of consumers per channel", "basic.consume")
            until(lambda: len(broker.ctl("list_connections", "-s").splitlines()) == 1)
            c = broker.connect()
            ch = c.channel()
            ch.consume("q", "two")
        ch2 = c2.channel(1)
        c2.channel(2)
        c2.send("channel.open", 3)
        text = re.compile(r"^NOT_ALLOWED - number of channels opened on node '.+' has reached the maximum allowed limit of 3$")
        c2.closes(530, text, None)
        until(lambda: len(broker.ctl("list_connections", "-s").splitlines()) == 1)
        broker.connect().channel().close()


@check
def what_is_declared():
    text = "vhost_max = 2\ncluster_queue_limit = 2\ncluster_exchange_limit = 16\nruntime_parameters.limits.policy = 1\n"
    with Limited(text) as broker:
        broker.ctl("add_vhost", "a")
        refused = "Error:\ncannot create vhost 'b': vhost limit of 2 is reached\n"
        eq(broker.ctl("add_vhost", "b", code=69), refused)
        broker.ctl("set_permissions", "-p", "a", "guest", ".*", ".*", ".*")
        ch, other = broker.connect().channel(), broker.connect(vhost="a").channel()
        ch.queue("one", exclusive=False)
        other.queue("two")
        text = "PRECONDITION_FAILED - cannot declare queue 'three': queue limit in cluster (2) is reached"
        ch.refused(406, text, "queue.declare", queue="three")
        ch.queue("one", exclusive=False)
        present = sum(len(broker.ctl("list_exchanges", "-p", v, "-s").splitlines()) for v in "/a")
        for i in range(16 - present):
            ch.exchange(f"x{i}")
        text = "PRECONDITION_FAILED - cannot declare exchange 'more' in vhost 'a': exchange limit of 16 is reached"
        other.refused(406, text, "exchange.declare", exchange="more", type="fanout")
        ch.exchange("x0")
        broker.ctl("set_policy", "p", ".*", '{"max-length": 1}')
        broker.ctl("set_policy", "p", ".*", '{"max-length": 2}')
        said = broker.ctl("set_policy", "-p", "a", "p", ".*", '{"max-length": 1}', code=69)
        assert "component policy is limited to 1" in said, said
        definitions = {"vhosts": [{"name": "b"}], "queues": [{"name": n, "vhost": "/"} for n in "xy"]}
        said = broker.ctl("import_definitions", stdin=json.dumps(definitions), code=69)
        assert "vhost limit of 2 is reached" in said and "queue limit in cluster (2) is reached" in said, said
        broker.write("cluster_queue_limit = infinity\nvhost_max = infinity\n")
        broker.ctl("reload")
        broker.ctl("import_definitions", stdin=json.dumps(definitions))


@check
def types_of_queues():
    with Limited("queue_types.quorum.enabled = false\nqueue_types.stream.enabled = false\n") as broker:
        ch = broker.connect().channel()
        ch.queue("classic")
        text = "PRECONDITION_FAILED - cannot declare queue 'q' in vhost '/': queues of type 'quorum' are disabled"
        quorum = {"x-queue-type": "quorum"}
        ch.refused(406, text, "queue.declare", queue="q", durable=True, arguments=quorum)


@check
def exchanges_of_the_type_local_random():
    with Limited("") as broker:
        broker.connect().channel().exchange("old", "x-local-random")
        broker.write("exchange_types.local_random.enabled = false\n")
        broker.ctl("reload")
        ch = broker.connect().channel()
        ch.exchange("old", "x-local-random")
        text = "PRECONDITION_FAILED - x-local-random exchange is disabled by configuration"
        ch.refused(406, text, "exchange.declare", exchange="new", type="x-local-random")


@check
def default_prefetch_and_server_properties():
    properties = '{product, "Shop"}, {<<"answer">>, signedint, 42}'
    for prefetch, others in ("{false, 2}", 2), ("{true, 2}", 0):
        terms = f"[{{rabbit, [{{default_consumer_prefetch, {prefetch}}}, {{server_properties, [{properties}]}}]}}].\n"
        with Limited(terms, "rabbitmq.config") as broker:
            c = broker.connect()
            told = c.server.server_properties
            eq((told["product"], told["answer"], told["version"] > "3"), ("Shop", 42, True))
            ch = c.channel()
            for queue in "ab":
                ch.queue(queue)
                for _ in range(3):
                    ch.publish(key=queue)
            ch.consume("a")
            ch.deliveries(2)
            ch.consume("b")
            ch.deliveries(others)
            ch.quiet()


main()
