# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Policies, operator policies and parameters: what queues and exchanges do, and the commands' words. Also runs with RabbitMQ.
import json
import subprocess
import tempfile

from broker import Oracle, TokkiMQ
from harness import *

broker = TokkiMQ() if TOKKI else Oracle(TARGET)


COLUMNS = "name", "policy", "operator_policy", "effective_policy_definition"


def ctl(*arguments, code=0):
    """Runs a command; returns what it prints, or with another `code` than 0 its errors."""
    tool = (
        [os.path.join(os.path.dirname(broker.binary), "rabbitmqctl"), "--data-dir", broker.data]
        if TOKKI
        else [*broker.script, "ctl"]
    )
    done = subprocess.run([*tool, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def set_policy(name, pattern, definition, *options, kind="policy"):
    return ctl(f"set_{kind}", *options, name, pattern, json.dumps(definition))


def channel():
    return connect(port=broker.port).channel()


def exists(name):
    """Asked on a connection of its own: the question ends its channel, and renews no x-expires."""
    c = connect(port=broker.port)
    try:
        c.channel().rpc("basic.get", queue=name)
        return True
    except Closed:
        return False
    finally:
        c.close()


def put(ch, queue, body):
    """On a channel of its own, in confirm mode: now it is in the queue, or has left it."""
    side = ch.c.channel(2)
    side.rpc("confirm.select")
    side.publish("", queue, body)
    side.confirms(1)
    side.close()


def goes(ch, queue, patience=1):
    """Does a message leave the queue by itself, and soon?"""
    put(ch, queue, "x")
    deadline = time.monotonic() + patience
    while ch.count(queue) > 0:
        if time.monotonic() > deadline:
            ch.rpc("queue.purge", queue=queue)
            return False
        time.sleep(0.01)
    return True


@check
def delayed_retry():
    """A policy for classic queues alone changes them, too; RabbitMQ has it for quorum queues only."""
    ch = channel()
    if not TOKKI:
        skip("RabbitMQ has the policy for quorum queues only")
    classic, quorum = unique("retry"), unique("retry")
    ch.queue(classic)
    ch.queue(quorum, exclusive=False, durable=True, arguments={"x-queue-type": "quorum"})

    def comes_back(queue):
        put(ch, queue, "x")
        ch.send("basic.reject", delivery_tag=ch.get(queue, no_ack=False).delivery_tag, requeue=True)
        ready = ch.count(queue)
        eq(ch.rpc("queue.purge", queue=queue).message_count, 1)
        return ready == 1

    definition = {"delayed-retry-type": "all", "delayed-retry-min": 3600000}
    set_policy("retry", "^retry", definition)
    eq((comes_back(classic), comes_back(quorum)), (True, False))
    set_policy("retry", "^retry", definition, "--apply-to", "classic_queues")
    eq((comes_back(classic), comes_back(quorum)), (False, True))
    ctl("clear_policy", "retry")
    eq((comes_back(classic), comes_back(quorum)), (True, True))
    ch.rpc("queue.delete", queue=quorum)
    for wrong, text in (
        ({"delayed-retry-type": "all"}, "delayed-retry-min is required when delayed-retry-type is all"),
        ({"delayed-retry-min": 9, "delayed-retry-max": 5}, "delayed-retry-max (5) must not be smaller than delayed-retry-min (9)"),
        ({"delayed-retry-min": 0}, "0 is not a valid delayed retry minimum delay. Must be a positive integer"),
    ):
        errors = ctl("set_policy", "retry", "^retry", json.dumps(wrong), code=69)
        assert text in errors, errors


@check
def classic_queues_have_a_delivery_limit_when_the_policy_is_for_them():
    ch = channel()
    queue = ch.queue(unique("limit"))

    def returns():
        """How often the message comes back, of five times."""
        ch.publish("", queue, "x")
        for count in range(5):
            got = ch.get(queue, no_ack=False)
            if not got:
                return count
            ch.send("basic.reject", delivery_tag=got.delivery_tag, requeue=True)
        ch.rpc("queue.purge", queue=queue)
        return 5

    set_policy("limit", "^limit", {"delivery-limit": 2})
    eq(returns(), 5)
    set_policy("limit", "^limit", {"delivery-limit": 2}, "--apply-to", "classic_queues")
    eq(returns(), 3)
    ctl("clear_policy", "limit")
    eq(returns(), 5)


@check
def message_ttl():
    ch = channel()
    old, new = unique("ttl"), unique("ttl")
    ch.queue(old)
    set_policy("ttl", "^ttl", {"message-ttl": 100})
    ch.queue(new)
    until(lambda: goes(ch, old), "the policy reaches an old queue")
    assert goes(ch, new, PATIENCE)
    set_policy("ttl", "^ttl", {"message-ttl": 60000})
    until(lambda: not goes(ch, old), "the change reaches it")
    assert not goes(ch, new)
    set_policy("ttl", "^nothing", {"message-ttl": 100})
    assert not goes(ch, old) and not goes(ch, new)
    set_policy("ttl", "^ttl", {"message-ttl": 100})
    until(lambda: goes(ch, old))
    ctl("clear_policy", "ttl")
    until(lambda: not goes(ch, old), "the end reaches it")
    assert not goes(ch, new)


@check
def a_message_from_before_stays():
    ch = channel()
    queue, other = ch.queue(unique("before")), ch.queue(unique("before"))
    put(ch, queue, "before")
    set_policy("before", "^before", {"message-ttl": 100})
    until(lambda: goes(ch, other))
    put(ch, queue, "after")
    if TOKKI:
        until(lambda: ch.count(queue) == 1, "the end of the new one")
    else:
        time.sleep(0.3)  # RabbitMQ drops it only when it is at the head
    eq(ch.drain(queue), ["before"])
    ctl("clear_policy", "before")


@check
def expires():
    ch = channel()
    old, new = unique("exp"), unique("exp")
    ch.queue(old, exclusive=False)
    set_policy("exp", "^exp", {"expires": 300})
    ch.queue(new, exclusive=False)
    for queue in old, new:
        deadline = time.monotonic() + PATIENCE
        while exists(queue):  # each look renews it, so look seldom
            assert time.monotonic() < deadline, queue
            time.sleep(0.6)
    ctl("clear_policy", "exp")


@check
def the_lowest_number_counts():
    ch = channel()
    queue = ch.queue(unique("low"), arguments={"x-message-ttl": 60000})
    short = ch.queue(unique("low"), arguments={"x-message-ttl": 100})
    set_policy("low", "^low", {"message-ttl": 50000})
    assert not goes(ch, queue) and goes(ch, short, PATIENCE)
    set_policy("low", "^low", {"message-ttl": 100}, kind="operator_policy")
    until(lambda: goes(ch, queue), "the operator's policy")
    assert goes(ch, short, PATIENCE)
    ctl("clear_operator_policy", "low")
    until(lambda: not goes(ch, queue))
    ctl("clear_policy", "low")


@check
def one_policy_at_most():
    ch = channel()
    queue = ch.queue(unique("one"))
    set_policy("one", "^one", {"message-ttl": 100}, "--apply-to", "exchanges", "--priority", "9")
    set_policy("two", "^one", {"message-ttl": 100}, "--apply-to", "queues", "--priority", "1")
    until(lambda: goes(ch, queue))
    set_policy("three", "one", {"expires": 60000}, "--priority", "2")
    until(lambda: not goes(ch, queue), "the one of higher priority, alone")
    set_policy("four", "one", {"message-ttl": 100, "delivery-limit": 5}, "--priority", "3")
    assert not goes(ch, queue), "classic queues know no delivery-limit"
    ctl("clear_policy", "three")
    until(lambda: goes(ch, queue))
    for name in "one", "two", "four":
        ctl("clear_policy", name)


@only("tokkimq")  # RabbitMQ looks once a minute
def consumer_timeout():
    """The lower one of argument and policy counts."""
    set_policy("timeout", "^timeout", {"consumer-timeout": 300})
    for own in 200, 100_000:
        ch = channel()
        queue = ch.queue(unique("timeout"), arguments={"x-consumer-timeout": own})
        ch.publish("", queue, "x")
        ch.consume(queue)
        ch.closed(406, re.compile(f"Timeout value used: {min(own, 300)} ms"), None)
    ctl("clear_policy", "timeout")


@check
def alternate_exchange():
    ch = channel()
    exchange = ch.exchange(unique("alternate"), "direct", auto_delete=False)
    given = ch.exchange(unique("alternate"), "direct", arguments={"alternate-exchange": "amq.match"})
    queue = ch.queue()
    ch.bind(queue, "amq.fanout")
    ch.rpc("confirm.select")

    def arrives(exchange):
        ch.publish(exchange, "k", "x")
        ch.wait("basic.ack")
        return ch.get(queue) is not None

    assert not arrives(exchange) and not arrives(exchange)
    set_policy("alternate", "^alternate", {"alternate-exchange": "amq.fanout"})
    assert arrives(exchange) and arrives(exchange) and not arrives(given)
    set_policy("alternate", "^alternate", {"alternate-exchange": "alternate-later"})
    assert not arrives(exchange)
    ch.exchange("alternate-later", "fanout")
    assert not arrives(exchange)
    ch.bind(queue, "alternate-later")
    assert arrives(exchange)
    ch.rpc("exchange.delete", exchange="alternate-later")
    ctl("clear_policy", "alternate")
    assert not arrives(exchange)
    for name in exchange, given:
        ch.rpc("exchange.delete", exchange=name)


@check
def lengths_and_dead_letters():
    ch = channel()
    queue, dead = ch.queue(unique("len")), ch.queue()
    for i in range(5):
        put(ch, queue, str(i))
    set_policy("len", "^len", {"max-length": 2, "dead-letter-exchange": "", "dead-letter-routing-key": dead})
    until(lambda: ch.count(queue) == 2, "the queue is cut")
    until(lambda: ch.count(dead) == 3, "what was cut is a dead letter")
    put(ch, queue, "5")
    until(lambda: ch.count(dead) == 4)
    set_policy("len", "^len", {"max-length": 1}, kind="operator_policy")
    until(lambda: ch.count(queue) == 1)
    until(lambda: ch.count(dead) == 5)
    ctl("clear_policy", "len")
    ctl("clear_operator_policy", "len")
    put(ch, queue, "6")
    put(ch, queue, "7")
    eq(ch.count(queue), 3)


@only("tokkimq")
def a_dead_letter_waits_and_its_exchange_goes():
    """The letter is gone then: it does not come back by the default exchange, whose name is empty, too."""
    ch, names, nobody = channel(), [unique("late") for _ in range(5)], unique("nobody")
    letters = {"dead-letter-exchange": "", "dead-letter-routing-key": nobody, "dead-letter-strategy": "at-least-once"}
    for name in names:
        ch.queue(
            name, exclusive=False, durable=True, arguments={"x-queue-type": "quorum", "x-overflow": "reject-publish"}
        )
        # The first letter gets a last try at its former address, which must still lead nowhere then.
        set_policy(name, f"^{name}$", letters | ({"dead-letter-routing-key": "never"} if name == names[0] else {}))
        put(ch, name, "x")
        ch.send("basic.reject", delivery_tag=ch.get(name, no_ack=False).delivery_tag, requeue=False)
        eq(ch.count(name), 0)
    ctl("clear_policy", names[0])
    ch.queue(nobody)
    until(lambda: ch.count(nobody) == 4, "the others, when all have been tried again")
    eq(ch.count(names[0]), 0)
    for name in names[1:]:
        ctl("clear_policy", name)


@check
def survives():
    if not TOKKI:
        skip("restarts a TokkiMQ broker")
    ch = channel()
    ch.queue("kept", exclusive=False, durable=True)
    set_policy("kept", "^kept", {"message-ttl": 100})
    set_policy("kept", "^kept", {"message-ttl": 200}, kind="operator_policy")
    ctl("set_global_parameter", "kept", '{"a": [1, null]}')
    broker.kill()
    broker.start()
    ch = channel()
    assert goes(ch, "kept", PATIENCE)
    ctl("clear_policy", "kept")
    ctl("clear_operator_policy", "kept")
    assert not goes(ch, "kept")
    assert 'kept\t{"a":[1,null]}\n' in ctl("list_global_parameters")
    ctl("clear_global_parameter", "kept")


@check
def new_vhosts_begin_with_policies():
    if not TOKKI:
        skip("starts a TokkiMQ broker")
    begin = "default_policies.operator."
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(
            f"{begin}all.expires = 1h\n{begin}some.vhost_pattern = ^a\n{begin}some.classic_queues.message_ttl = 5\n"
        )
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as other:
            tool = [os.path.join(os.path.dirname(other.binary), "rabbitmqctl"), "--data-dir", other.data, "-s"]
            subprocess.run([*tool, "add_vhost", "a"], check=True)
            rows = [subprocess.check_output([*tool, "list_operator_policies", "-p", v], text=True) for v in "/a"]
    row = '\tall\t.*\tall\t{"expires":3600000}\t0\n'
    eq(rows, ["/" + row, "a" + row + 'a\tsome\t.*\tall\t{"message-ttl":5}\t0\n'])


@check
def words_of_policies():
    eq(
        set_policy("p", "^q", {"message-ttl": 5, "expires": 6}, "--priority", "3"),
        'Setting policy "p" for pattern "^q" to "{"message-ttl": 5, "expires": 6}" with priority "3" for vhost "/" ...\n',
    )
    row = '/\tp\t^q\tall\t{"expires":6,"message-ttl":5}\t3\n'
    columns = "vhost\tname\tpattern\tapply-to\tdefinition\tpriority\n"
    eq(ctl("list_policies"), f'Listing policies for vhost "/" ...\n{columns}{row}')
    shown = json.loads(ctl("list_policies", "--formatter", "json"))
    eq(shown[0]["definition"], '{"expires":6,"message-ttl":5}')
    eq(ctl("clear_policy", "p"), 'Clearing policy "p" on vhost "/" ...\n')
    eq(ctl("clear_policy", "p", code=69), "Error:\nParameter does not exist\n")
    eq(
        set_policy("o", "^q", {"expires": 6}, kind="operator_policy"),
        'Setting operator policy override "o" for pattern "^q" to "{"expires": 6}" with priority "0" for vhost "/" ...\n',
    )
    assert ctl("list_operator_policies").startswith('Listing operator policy overrides for vhost "/" ...\n' + columns)
    assert "operator_policy\to\t{" in ctl("list_parameters")
    eq(ctl("clear_operator_policy", "o"), 'Clearing operator policy "o" on vhost "/" ...\n')
    begin = "Error:\nValidation failed\n\n"
    for definition, text in {
        '{"message-ttl":-1,"foo":1}': "-1 is not a valid message TTL",
        '{"expires":"1"}': '<<"1">> is not a valid queue expiry',
        '{"foo":1,"bar":"x"}': '[{<<"bar">>,<<"x">>},{<<"foo">>,1}] are not recognised policy settings',
        "{}": "no policy provided",
        '{"ha-params":2}': "ha-mode must be specified to specify ha-params, ha-sync-mode or ha-promote-on-shutdown",
    }.items():
        eq(ctl("set_policy", "bad", "^q", definition, code=69), f"{begin}{text}\n\n")
    assert ctl("set_policy", "bad", "^q", "{", code=69).startswith("Error:\nJSON decoding error. Reason: ")
    assert "should be regular expression but is invalid" in ctl("set_policy", "bad", "(", '{"expires":1}', code=69)
    assert "apply-to 'x' unrecognised" in ctl("set_policy", "--apply-to", "x", "b", "a", '{"expires":1}', code=69)
    assert "--priority : x" in ctl("set_policy", "--priority", "x", "b", "a", '{"expires":1}', code=64)
    assert "Virtual host 'no' does not exist" in ctl("set_policy", "-p", "no", "b", "a", '{"expires":1}', code=65)


@check
def in_listings():
    if not TOKKI:
        skip("RabbitMQ 3.10 has fewer columns")
    ch = channel()
    ch.queue("listed-a")
    ch.queue("listed-b")
    set_policy("user", "listed-a|fanout", {"message-ttl": 5000, "max-length": 7})
    set_policy("op", "listed", {"message-ttl": 6000, "max-length": 3, "expires": 900000}, kind="operator_policy")
    rows = {row["name"]: row for row in json.loads(ctl("list_queues", "--formatter", "json", *COLUMNS))}
    definition = {"message-ttl": 5000, "max-length": 3, "expires": 900000}
    eq(rows["listed-a"], dict(zip(COLUMNS, ("listed-a", "user", "op", definition))))
    definition = {"message-ttl": 6000, "max-length": 3, "expires": 900000}
    eq(rows["listed-b"], dict(zip(COLUMNS, ("listed-b", "", "op", definition))))
    assert "amq.fanout\tuser\n" in ctl("list_exchanges", "name", "policy")
    assert "amq.topic\t\n" in ctl("list_exchanges", "name", "policy")
    ctl("clear_policy", "user")
    ctl("clear_operator_policy", "op")
    assert "listed-b\t\t\t[]\n" in ctl("list_queues", *COLUMNS)


@check
def words_of_parameters():
    eq(
        ctl("set_parameter", "what", "s", '{"a":1}', code=69),
        "Error:\nValidation failed\n\ncomponent what not found\n\n",
    )
    eq(ctl("set_parameter", "policy", "s", '{"a":1}', code=69), "Error:\npolicies may not be set using this method\n")
    eq(
        ctl("set_parameter", "vhost-limits", "limits", '{"max-queues":1000}'),
        'Setting runtime parameter "limits" for component "vhost-limits" to "{"max-queues":1000}" in vhost "/" ...\n',
    )
    eq(
        ctl("list_parameters"),
        'Listing runtime parameters for vhost "/" ...\ncomponent\tname\tvalue\n'
        'vhost-limits\tlimits\t{"max-queues":1000}\n',
    )
    ctl("clear_parameter", "vhost-limits", "limits")
    eq(ctl("clear_parameter", "what", "s", code=69), "Error:\nParameter does not exist\n")
    eq(ctl("set_global_parameter", "g", '"text"'), 'Setting global runtime parameter "g" to ""text"" ...\n')
    assert 'g\t"text"\n' in ctl("list_global_parameters")
    eq(ctl("clear_global_parameter", "g"), 'Clearing global runtime parameter "g" ...\n')
    eq(ctl("clear_global_parameter", "g", code=69), "Error:\nParameter does not exist\n")


if TOKKI:
    with broker:
        main()
else:
    main()
