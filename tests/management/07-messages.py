# SPDX-License-Identifier: Apache-2.0
# Messages are published and taken over HTTP, with AMQP's properties, permissions and errors.
import base64

from codec import Tagged
from harness import *
from management import Api

api = Api()
vhost = unique("v")
api.put(f"/vhosts/{vhost}")
api.put(f"/permissions/{vhost}/guest", {"configure": ".*", "write": ".*", "read": ".*"})
Q, X = f"/queues/{vhost}", f"/exchanges/{vhost}"
api.put(f"{Q}/q", {"durable": True})


def publish(payload, properties=None, key="q", exchange="amq.default", encoding="string", status=200, by=api):
    body = dict(properties=properties or {}, routing_key=key, payload=payload, payload_encoding=encoding)
    return by.post(f"{X}/{exchange}/publish", body, status)


def take(count=1, mode="ack_requeue_false", encoding="auto", queue="q", **more):
    return api.post(f"{Q}/{queue}/get", dict(count=count, ackmode=mode, encoding=encoding, **more), 200)


def reason(answer):
    return answer["reason"]


ALL = dict(
    content_type="text/plain", content_encoding="utf-8", correlation_id="c", reply_to="r", expiration="600000",
    message_id="m", timestamp=12345, type="t", user_id="guest", app_id="a", cluster_id="cl", priority=3, delivery_mode=2,
    headers={"n": 1, "s": "x", "list": [1, 2.5, True], "table": {"deep": -1}, "big": 5000000000})


@check
def there_and_back():
    eq(publish("grüß"), {"routed": True})
    eq(publish("", ALL), {"routed": True})
    eq(publish("x", key="nobody"), {"routed": False})
    eq(take(2), [
        dict(payload="grüß", payload_bytes=6, payload_encoding="string", properties=[], exchange="", routing_key="q", redelivered=False, message_count=1),
        dict(payload="", payload_bytes=0, payload_encoding="string", properties=ALL, exchange="", routing_key="q", redelivered=False, message_count=0)])
    eq(take(2), [])


@check
def binary_headers():
    client = connect(vhost=vhost)
    headers = {"s": Tagged("S", b"\xff"), "x": Tagged("x", b"abc"), "deep": {"list": [Tagged("x", b"\xff")]}}
    client.channel().publish("", "q", b"", {"headers": headers})
    (message,) = until(take, "the message")
    binary = "Not UTF-8, base64 is: /w=="
    eq(message["properties"]["headers"], {"s": binary, "x": "abc", "deep": {"list": [binary]}})
    client.end()


@check
def bytes_and_large_bodies():
    eq(publish("/wA=", encoding="base64"), {"routed": True})
    large = "0123456789" * 150000
    eq(publish(large), {"routed": True})
    eq(publish("a\u0000b"), {"routed": True})
    first, second, third = take(3, "ack_requeue_true")
    eq((first["payload"], first["payload_encoding"]), ("/wA=", "base64"))
    eq((second["payload"] == large, second["payload_bytes"]), (True, len(large)))
    eq(third["payload"], "a\u0000b")
    first, second, _ = take(3, encoding="base64", truncate=10)
    eq((first["payload"], second["payload"]), ("/wA=", base64.b64encode(b"0123456789").decode()))
    eq(second["payload_bytes"], len(large))


@check
def what_becomes_of_them():
    api.put(f"{Q}/dead")
    api.put(f"{Q}/dies", {"arguments": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
    publish("1", key="dies"), publish("2", key="dies")

    def flags(mode):
        return [(row["payload"], row["redelivered"], row["message_count"]) for row in take(10, mode, queue="dies")]

    eq(flags("ack_requeue_true"), [("1", False, 1), ("2", False, 0)])
    eq(flags("reject_requeue_true"), [("1", True, 1), ("2", True, 0)])
    eq(flags("reject_requeue_false"), [("1", True, 1), ("2", True, 0)])
    eq(flags("ack_requeue_false"), [])
    until(lambda: len(take(10, "ack_requeue_true", queue="dead")) == 2, "two dead letters")
    eq(take(1, "ack_requeue_true", queue="dead")[0]["properties"]["headers"]["x-death"][0]["reason"], "rejected")


@check
def errors():
    keys = ["{key_missing,%s}" % key for key in ("routing_key", "properties", "payload", "payload_encoding")]
    eq(reason(api.post(f"{X}/amq.default/publish", {}, 400)), "[" + ",\n ".join(keys) + "]")
    eq(reason(api.post(f"{X}/amq.default/publish", {"properties": {}, "routing_key": "q"}, 400)), "[" + ",".join(keys[2:]) + "]")
    eq(reason(api.post(f"{Q}/q/get", {}, 400)), "[{key_missing,ackmode},{key_missing,count},{key_missing,encoding}]")
    eq(reason(publish("!!!", encoding="base64", status=400)), ["not_base64", "!!!"])
    eq(reason(publish("x", encoding="hex", status=400)), ["unsupported_encoding", "hex"])
    eq(reason(publish("x", {"delivery_mode": "2"}, status=400)), ["not_int", "delivery_mode"])
    eq(reason(publish("x", {"expiration": 5}, status=400)), ["not_string", "expiration"])
    eq(reason(publish("x", {"expiration": "abc"}, status=400)), "406 PRECONDITION_FAILED - invalid expiration 'abc': no_integer")
    eq(reason(publish("x", {"user_id": "eve"}, status=400)), "406 PRECONDITION_FAILED - user_id property set to 'eve' but authenticated user was 'guest'")
    eq(reason(publish("x", exchange="none", status=400)), f"404 NOT_FOUND - no exchange 'none' in vhost '{vhost}'")
    eq(publish("x", {"nonsense": 1}), {"routed": True})
    eq(reason(api.post(f"{Q}/q/get", dict(count=1, ackmode="ack_requeue_true", encoding="hex"), 400)), "Unsupported encoding. Please use auto or base64.")
    eq(reason(api.post(f"{Q}/q/get", dict(count="x", ackmode="ack_requeue_true", encoding="auto"), 400)), ["not_integer", "x"])
    api.post(f"{Q}/none/get", dict(count=1, ackmode="ack_requeue_true", encoding="auto"), 404)
    eq(take(5)[0]["payload"], "x")


@check
def a_full_queue():
    api.put(f"{Q}/full", {"arguments": {"x-max-length": 0, "x-overflow": "reject-publish"}})
    eq(reason(publish("x", key="full", status=400)), "rejected Unable to publish message. Check queue limits.")


@check
def permissions():
    name = unique("u")
    api.put(f"/users/{name}", {"password": "p", "tags": "management"})
    api.put(f"/permissions/{vhost}/{name}", {"configure": "", "write": "^amq.topic$", "read": ""})
    api.put(f"/topic-permissions/{vhost}/{name}", {"exchange": "amq.topic", "write": "^mine", "read": ""})
    user = api.as_user(name, "p")
    assert "403 ACCESS_REFUSED" in reason(publish("x", status=400, by=user))
    assert "to topic 'q'" in reason(publish("x", exchange="amq.topic", status=400, by=user))
    eq(publish("x", key="mine.q", exchange="amq.topic", by=user), {"routed": False})
    user.post(f"{Q}/q/get", dict(count=1, ackmode="ack_requeue_true", encoding="auto"), 401)
    api.delete(f"/users/{name}")


@only("tokkimq")
def a_paused_queue_is_no_internal_error():
    api.put(f"{Q}/paused", {"durable": True})
    api.put(f"{Q}/paused/pause/publishing")
    assert "405 RESOURCE_LOCKED" in reason(publish("x", key="paused", status=400))


@check
def max_connections_applies_to_publishing_and_getting():
    user = unique("u")
    api.put(f"/users/{user}", {"password": "p", "tags": "management"})
    api.put(f"/permissions/{vhost}/{user}", {"configure": "", "write": ".*", "read": ".*"})
    api.put(f"{Q}/limited", {"durable": True})
    by, getting = api.as_user(user, "p"), {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
    for limit in f"/vhost-limits/{vhost}/max-connections", f"/user-limits/{user}/max-connections":
        api.put(limit, {"value": 0})
        assert publish("refused", key="limited", status=401, by=by)["reason"].startswith("Access refused.")
        by.post(f"{Q}/limited/get", getting, 401)
        api.put(limit, {"value": 100})
        publish("taken", key="limited", by=by)
        eq(by.post(f"{Q}/limited/get", getting)[0]["payload"], "taken")
        api.delete(limit)
    api.put(f"/user-limits/{user}/max-channels", {"value": 1})
    client = connect(user=user, password="p", vhost=vhost)
    client.channel()
    status = by_target(tokkimq=401, rabbitmq=500)
    publish("refused", key="limited", status=status, by=by)
    by.post(f"{Q}/limited/get", getting, status)
    api.put(f"/user-limits/{user}/max-channels", {"value": 100})
    eq(by.post(f"{Q}/limited/get", getting), [])
    client.end()
    api.delete(f"/users/{user}")


@check
def clean_up():
    api.delete(f"/vhosts/{vhost}")


main()
