# SPDX-License-Identifier: Apache-2.0
# The exchange x-jms-topic routes by the selectors that RabbitMQ's JMS client puts into its bindings.
from codec import Tagged
from harness import check, eq, main, only, unique

MESSAGES = {
    "a": {"color": "red", "size": 3, "price": Tagged("d", 2.5), "new": True},
    "b": {"color": "dark_red", "size": Tagged("l", 10), "new": False},
    "c": {"color": "dark red", "size": Tagged("b", -1)},
    "d": None,
}
COLOR, SIZE, PRICE, NEW = (f"{{'ident',<<\"{name}\">>}}" for name in ("color", "size", "price", "new"))
SELECTORS = {
    "'true'": "abcd",
    NEW: "a",
    f"{{'not',{NEW}}}": "b",
    f"{{'=',{COLOR},<<\"red\">>}}": "a",
    f"{{'<>',{COLOR},<<\"red\">>}}": "bc",
    f"{{'or',{{'>',{SIZE},5}},{{'<=',{PRICE},2.5E0}}}}": "ab",
    f"{{'and',{{'>=',{SIZE},3}},{{'<',{SIZE},10}}}}": "a",
    f"{{'=',{{'*',{{'+',{SIZE},1}},{PRICE}}},10}}": "a",
    f"{{'=',{{'-',{{'/',{SIZE},4}},0.5}},2}}": "b",
    f"{{'=',{{'-',{SIZE}}},1}}": "c",
    f"{{'between',{SIZE},-1,3}}": "ac",
    f"{{'not_between',{SIZE},0,3}}": "bc",
    f"{{'in',{COLOR},[<<\"blue\">>,<<\"red\">>]}}": "a",
    f"{{'not_in',{COLOR},[<<\"red\">>]}}": "bc",
    f"{{'like',{COLOR},<<\"dark_%\">>,'no_escape'}}": "bc",
    f"{{'like',{COLOR},<<\"dark!_%\">>,<<\"!\">>}}": "b",
    f"{{'not_like',{COLOR},<<\"d%\">>,'no_escape'}}": "a",
    f"{{'is_null',{PRICE}}}": "bcd",
    f"{{'not_null',{NEW}}}": "ab",
}


def selecting(selector):
    return {"rjms_erlang_selector": selector + ".", "rjms_version": "3.4.0"}


def publish_all(ch, exchange):
    ch.rpc("confirm.select")
    for body, headers in MESSAGES.items():
        ch.publish(exchange, "any key", body, {"headers": headers} if headers else None)
    ch.confirms(len(MESSAGES))


@check
def each_selector_takes_its_messages(ch):
    """The client binds the exchange of selectors to a topic exchange."""
    topic, exchange = ch.exchange(unique("t"), "topic"), ch.exchange(unique("x"), "x-jms-topic")
    ch.rpc("exchange.bind", source=topic, destination=exchange, routing_key="#")
    queues = {selector: ch.queue() for selector in SELECTORS}
    for selector, queue in queues.items():
        ch.bind(queue, exchange, "key", **selecting(selector))
    publish_all(ch, topic)
    eq({selector: "".join(ch.drain(queue)) for selector, queue in queues.items()}, SELECTORS)
    for name in topic, exchange:
        ch.rpc("exchange.delete", exchange=name)


@check
def an_unbound_selector_takes_nothing(ch):
    exchange, queue = ch.exchange(unique("x"), "x-jms-topic"), ch.queue()
    ch.bind(queue, exchange, "one", **selecting("'true'"))
    ch.bind(queue, exchange, "two", **selecting(NEW))
    ch.rpc("queue.unbind", queue=queue, exchange=exchange, routing_key="one", arguments=selecting("'true'"))
    publish_all(ch, exchange)
    eq(ch.drain(queue), ["a"])
    ch.rpc("exchange.delete", exchange=exchange)


@only("tokkimq")
def a_wrong_selector_is_refused_with_the_reason(ch):
    exchange, queue = ch.exchange(unique("x"), "x-jms-topic"), ch.queue()
    for selector, reason in {
        "{'=',1": "a comma or a closing bracket is missing",
        "{}": "an operator is unknown, or has the wrong number of operands",
        "{'and','true'}": "an operator is unknown, or has the wrong number of operands",
        "{'in',1,2}": "'in' needs a list",
        "{'ident',1}": "the name of a property is not a binary",
        "{'like',1,2,'no_escape'}": "'like' needs a binary as its pattern",
        "[1]": "a value is neither a number, a binary nor a boolean",
        "{'between'," * 60 + "1" + ",1,2}" * 60: "it has more than 200 operators and operands",
        "{'not'," * 70 + "'true'" + "}" * 70: "terms are nested too deeply",
        " " * 20000: "it is longer than 16384 bytes",
    }.items():
        text = f"PRECONDITION_FAILED - cannot parse selector in 'rjms_erlang_selector': {reason}"
        ch.refused(406, text, "queue.bind", queue=queue, exchange=exchange, arguments=selecting(selector))
    ch.bind(queue, exchange)
    publish_all(ch, exchange)
    eq(ch.drain(queue), list(MESSAGES), "without a selector")
    ch.rpc("exchange.delete", exchange=exchange)


main()
