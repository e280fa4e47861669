# SPDX-License-Identifier: Apache-2.0
"""The applications of a small shop. Each is a thread that sends or receives numbered messages at one broker."""
import collections
import contextlib
import math
import threading
import time

import paho.mqtt.client as mqtt
import pika
import proton
from proton.reactor import AtLeastOnce
from proton.utils import BlockingConnection

PACE_S = 0.1
REPLY_S = 20
PUBACK_S = 5
RETRIES = 2
Endpoint = collections.namedtuple("Endpoint", "amqp_port mqtt_port queue_prefix is_rabbitmq", defaults=[False])


def connect(endpoint):
    return pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", endpoint.amqp_port))


def declare(endpoint):
    with connect(endpoint) as connection:
        channel = connection.channel()
        channel.exchange_declare("orders", "topic", durable=True)
        for queue, kind in ("packing", "classic"), ("billing", "quorum"):
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": kind})
            channel.queue_bind(queue, "orders", "order.*")
        for queue, target, more in ("mail", "mail-retry", {}), ("mail-retry", "mail", {"x-message-ttl": 100}):
            arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target, **more}
            channel.queue_declare(queue, durable=True, arguments=arguments)
        for queue, kind in ("prices", "quorum"), ("invoices", "quorum"), ("clicks", "stream"):
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": kind})


class Application:
    """`session` connects, and yields a function that does a little work. After an error it connects again."""

    sender = None  # the application whose numbers this one must receive
    is_subscriber = False  # It gets only what is published while it is connected.

    def __init__(self, name, **settings):
        self.name, self.sent, self.got, self.errors = name, 0, collections.Counter(), []
        self.thread, self.stops = None, threading.Event()
        vars(self).update(settings)

    def start(self, endpoint):
        self.stops.clear()
        if self.is_subscriber:
            self.got.clear()
        self.thread = threading.Thread(target=self.run, args=(endpoint,), daemon=True)
        self.thread.start()

    def stop(self):
        self.stops.set()
        self.thread.join()

    def run(self, endpoint):
        while not self.stops.is_set():
            try:
                with contextlib.contextmanager(self.session)(endpoint) as work:
                    while not self.stops.is_set():
                        work()
            except Exception as error:  # The test accepts errors only while a node is down.
                self.errors.append(repr(error))
                self.stops.wait(PACE_S)

    def count_sent(self):
        self.sent += 1
        self.stops.wait(PACE_S)


class Publisher(Application):
    exchange = ""

    def session(self, endpoint):
        def publish():
            persistent = pika.BasicProperties(delivery_mode=2)
            try:
                channel.basic_publish(self.exchange, self.key, str(self.sent), persistent, mandatory=True)
            except pika.exceptions.NackError:
                # RabbitMQ nacks while a subscriber's queue is being deleted. The other queues must have the message.
                if not endpoint.is_rabbitmq:
                    raise
            self.count_sent()

        with connect(endpoint) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            yield publish


class Worker(Application):
    arguments = None

    def prepare(self, channel):
        return self.queue

    def handle(self, channel, method, properties, body):
        self.got[int(body)] += 1
        channel.basic_ack(method.delivery_tag)

    def session(self, endpoint):
        def work():
            connection.process_data_events(PACE_S)
            assert channel.consumer_tags, "the broker has cancelled the consumer"

        with connect(endpoint) as connection:
            channel = connection.channel()
            channel.basic_qos(prefetch_count=50)
            queue = self.prepare(channel)
            channel.basic_consume(queue, self.handle, arguments=self.arguments)
            yield work


class RetryingWorker(Worker):
    def handle(self, channel, method, properties, body):
        deaths = (properties.headers or {}).get("x-death", [])
        if sum(death["count"] for death in deaths if death["queue"] == self.queue) < RETRIES:
            channel.basic_reject(method.delivery_tag, requeue=False)
        else:
            super().handle(channel, method, properties, body)


class Subscriber(Worker):
    is_subscriber = True

    def prepare(self, channel):
        queue = channel.queue_declare("", exclusive=True).method.queue
        channel.queue_bind(queue, "orders", "#")
        return queue

    def handle(self, channel, method, properties, body):
        assert method.routing_key == "order.new", method
        if method.exchange != "orders":  # This is accepted only around a crash, like any error.
            self.errors.append(repr(method))
        super().handle(channel, method, properties, body)


class StreamReader(Worker):
    """It reads the whole stream again at each broker."""

    arguments = {"x-stream-offset": "first"}

    def prepare(self, channel):
        self.got.clear()
        return self.queue


class Server(Worker):
    def handle(self, channel, method, properties, body):
        channel.basic_publish("", properties.reply_to, body, mandatory=True)
        channel.basic_ack(method.delivery_tag)


class Caller(Application):
    reply_to = None

    @property
    def sender(self):
        return self

    def session(self, endpoint):
        def call():
            channel.basic_publish("", "prices", str(self.sent), pika.BasicProperties(reply_to=address))
            deadline = time.monotonic() + REPLY_S
            while self.sent not in self.got:
                assert time.monotonic() < deadline, f"call {self.sent} got no reply"
                connection.process_data_events(PACE_S)
            self.count_sent()

        with connect(endpoint) as connection:
            channel = connection.channel()
            address = self.reply_to or channel.queue_declare("", exclusive=True).method.queue
            channel.basic_consume(address, lambda *delivery: self.got.update([int(delivery[-1])]), auto_ack=True)
            yield call


class Device(Application):
    """An MQTT client. It subscribes if it has a sender, and publishes otherwise."""

    def session(self, endpoint):
        def listen():
            assert client.loop(PACE_S) == mqtt.MQTT_ERR_SUCCESS, "the connection is lost"

        def publish():
            receipt = client.publish("shelf/weight", str(self.sent), qos=1)
            # MQTT 3 has no nack, so RabbitMQ stays silent in its place. The other queues must have the message.
            deadline = time.monotonic() + (PUBACK_S if endpoint.is_rabbitmq else math.inf)
            while not receipt.is_published() and time.monotonic() < deadline:
                listen()
            self.count_sent()

        client = mqtt.Client(self.name, clean_session=self.is_subscriber or not self.sender)
        client.username_pw_set("guest", "guest")
        client.message_callback_add("shelf/weight", lambda *delivery: self.got.update([int(delivery[-1].payload)]))
        client.connect("127.0.0.1", endpoint.mqtt_port)
        if self.sender:
            client.subscribe("shelf/#", qos=1)
        yield listen if self.sender else publish
        client.disconnect()


class Amqp10Service(Application):
    """It receives invoices if it has a sender, and sends them otherwise."""

    def session(self, endpoint):
        def send():
            fields = {"group_id": "g", "group_sequence": self.sent, "subject": "invoice"}
            link.send(proton.Message(b"%d" % self.sent, inferred=True, durable=True, **fields))
            self.count_sent()

        def receive():
            with contextlib.suppress(proton.Timeout):
                message = link.receive(PACE_S)
                self.got[int(message.body)] += 1
                link.accept()
                if (message.group_sequence, message.subject) != (int(message.body), "invoice"):
                    self.errors.append(f"fields are lost: {message}")

        url, address = f"amqp://guest:guest@127.0.0.1:{endpoint.amqp_port}", endpoint.queue_prefix + "invoices"
        with contextlib.closing(BlockingConnection(url, allowed_mechs="PLAIN", allow_insecure_mechs=True)) as peer:
            if self.sender:
                link = peer.create_receiver(address, credit=10)
            else:
                link = peer.create_sender(address, options=AtLeastOnce())
            yield receive if self.sender else send


def applications():
    """They move in this order, so that messages cross between the brokers in both directions."""
    checkout = Publisher("checkout", exchange="orders", key="order.new")
    newsletter, tracker = Publisher("newsletter", key="mail"), Publisher("tracker", key="clicks")
    scale, invoicing = Device("scale"), Amqp10Service("invoicing")
    return [
        Subscriber("dashboard", sender=checkout),
        Worker("billing", queue="billing", sender=checkout),
        Device("display", sender=scale, is_subscriber=True),
        Caller("early caller"),
        Caller("early direct caller", reply_to="amq.rabbitmq.reply-to"),
        StreamReader("analytics", queue="clicks", sender=tracker),
        Amqp10Service("accounting", sender=invoicing),
        checkout,
        scale,
        newsletter,
        Server("pricing", queue="prices"),
        Subscriber("audit", sender=checkout),
        Worker("packing", queue="packing", sender=checkout),
        Device("alarm", sender=scale, is_subscriber=True),
        Device("logger", sender=scale),
        Caller("late caller"),
        Caller("late direct caller", reply_to="amq.rabbitmq.reply-to"),
        RetryingWorker("mailer", queue="mail", sender=newsletter),
        invoicing,
        tracker,
    ]
