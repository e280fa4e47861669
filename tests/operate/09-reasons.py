# SPDX-License-Identifier: Apache-2.0
# rabbitmqctl tells reasons: why a queue grows, what a policy would do, where a message would go, when an alarm comes.
import json
import subprocess

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("RabbitMQ does not tell")

broker = TokkiMQ(options=["--memory-limit=400MB", "--queue-memory=300MB"])


def ctl(*arguments):
    tool = [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "--data-dir", broker.data]
    done = subprocess.run([*tool, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stdout


def lines(*arguments):
    return [line.split("\t") for line in ctl("-q", *arguments).splitlines()]


def overview():
    socket = os.path.join(broker.data, "admin.sock")
    command = ["curl", "-sS", "--unix-socket", socket, "http://localhost/api/overview"]
    return subprocess.run(command, capture_output=True, check=True, timeout=60).stdout


@check
def explain_route():
    ch = connect(port=broker.port).channel()
    ch.queue("q", exclusive=False)
    ch.rpc("queue.bind", queue="q", exchange="amq.topic", routing_key="a.#")
    eq(lines("explain_route", "amq.topic", "a.b"), [["queue", "reason"], ["q", "amq.topic -> q (binding 'a.#')"]])
    eq(lines("explain_route", "amq.topic", "b", '{"a": 1}'), [])
    eq(lines("explain_route", "", "q")[1], ["q", "(default exchange) -> q (queue name)"])
    ch.c.end()


@check
def preview_policy():
    ch = connect(port=broker.port).channel()
    ch.rpc("confirm.select")
    for _ in range(5):
        ch.publish("", "q", body=b"x")
    ch.confirms(5)
    words = ["--apply-to", "queues", "short", "^q", json.dumps({"max-length": 2})]
    told = ctl("preview_policy", *words)
    assert "q\tqueue\t\tshort\t5\t3\n1 queues and 0 exchanges match.\n3 messages would be dropped.\n" in told, told
    rows = json.loads(ctl("preview_policy", "--formatter", "json", *words))
    eq(rows[0]["messages_dropped"], 3)
    eq(ctl("-q", "list_policies"), "", "nothing is set")
    assert "would do" in ctl("preview_operator_policy", *words)
    ch.c.end()


@check
def memory_and_a_queue_that_grows():
    """Both grow while messages come that nobody takes."""
    ch = connect(port=broker.port).channel()

    def publish():
        for _ in range(10):
            ch.publish("", "q", body=b"x" * 10000)
        return json.loads(overview())["seconds_to_memory_alarm"]

    seconds = until(publish, "the alarm comes nearer", 30)
    assert 0 < seconds < 1e6, seconds
    until(lambda: publish() and "Alarm in (seconds, at the present rate): " in ctl("status"), "the status tells it")

    def grows():
        publish()
        row = lines("list_queues", "name", "growth_cause", "growth_reason")[-1]
        return row if row[1] else None

    row = until(grows, "it grows", 20)
    eq(row[:2], ["q", "no_consumers"])
    assert row[2].endswith("messages/s arrive, and it has no consumer."), row
    ch.c.end()


@check
def a_consumer_whose_connection_an_alarm_stops():
    """It publishes, too: so nothing is read from it, nor are its acks."""
    c = connect(port=broker.port)
    ch = c.channel()
    ch.queue("both", exclusive=False)
    ch.rpc("basic.qos", prefetch_count=1)
    ch.consume("both", "tag")
    for _ in range(3):
        ch.publish("", "both", body=b"x")
    ch.deliveries(1)

    def held():
        return dict(lines("list_consumers", "consumer_tag", "held_back_by"))["tag"]

    until(lambda: held() == "prefetch used up", "it has one")
    ctl("set_vm_memory_high_watermark", "0")  # the usual way to stop all publishers

    def publish():
        ch.publish("", "both", body=b"x")
        return held()

    until(lambda: publish() == "connection blocked", "the alarm stops it")
    eq(json.loads(overview())["seconds_to_memory_alarm"], 0, "it is here")
    ctl("set_vm_memory_high_watermark", "absolute", "400000000")
    until(lambda: held() == "prefetch used up", "it goes on")
    c.end()


@check
def end():
    complaints = broker.stop()
    assert not complaints, complaints


main()
