# SPDX-License-Identifier: Apache-2.0
# CONNECT, versions, heartbeats, the forms that a frame may have, and the texts of errors.
from harness import *
from stomp_client import Server, frame


@check
def the_highest_common_version_is_chosen():
    for offered, chosen in (None, "1.0"), ("1.0,1.1", "1.1"), ("1.2,1.0,9.9", "1.2"):
        connected = server.client(accept_version=offered).connected
        eq((connected["version"], connected["heart-beat"]), (chosen, "0,0"))
        assert connected["session"].startswith("session-") and connected["server"].startswith("RabbitMQ/")


@check
def without_a_login_the_default_user_connects():
    client = server.raw()
    client.send("STOMP", accept_version="1.2", host="/")
    client.wait("CONNECTED")
    client.disconnect()


@check
def refused_connects():
    for wrong, message, detail in [
        (frame("CONNECT", accept_version="3"), "Version mismatch", "Supported versions are 1.0,1.1,1.2"),
        (frame("CONNECT", login="nobody", passcode="x"), "Bad CONNECT", "Access refused for user 'nobody'"),
        (frame("CONNECT", host="nowhere"), "Bad CONNECT", "Virtual host 'nowhere' access denied"),
        (frame("SEND", destination="/queue/a"), "Illegal command", "You must log in using CONNECT first"),
    ]:
        client = server.raw()
        client.sock.sendall(wrong)
        client.error(message, detail)
        if TOKKI:
            client.ends()


@check
def heartbeats_are_sent_and_silence_ends_the_connection():
    alive, silent = server.client(heart_beat="1000,10"), server.client(heart_beat="10,0")
    eq((alive.connected["heart-beat"], silent.connected["heart-beat"]), ("1000,1000", "0,1000"))
    for _ in range(7):
        assert set(alive.sock.recv(100)) == {10}
        alive.sock.sendall(b"\n")
    silent.ends()
    alive.disconnect()


@check
def escapes_repeated_headers_crlf_and_one_byte_at_a_time():
    topic = f"/topic/{unique()}"
    client = server.client().subscribe(topic)
    for byte in f"\r\n\nSEND\r\ndestination:{topic}\r\na\\cb:\\n\\r\\\\: \r\nz:1\r\nz:2\r\n\r\n\n\nbody\0".encode():
        client.sock.sendall(bytes([byte]))
    got = client.message()
    eq((got["a:b"], got["z"], got.body), ("\n\r\\: ", "1", b"\n\nbody"))


@check
def bodies_of_all_sizes_in_one_write():
    topic = f"/topic/{unique()}"
    client = server.client().subscribe(topic)
    counted = [os.urandom(n) for n in (0, 1, 32768, 262144, 262145, 7, 1500000)]
    plain = [b"x" * n for n in (900000, 0, 40000, 3)]
    frames = [frame("SEND", body, destination=topic, content_length=len(body)) for body in counted]
    client.sock.sendall(b"".join(frames + [frame("SEND", body, destination=topic) for body in plain]))
    assert client.bodies(11) == counted + plain


@check
def a_script_sends_everything_at_once_and_leaves():
    for _ in range(5):
        queue, script = f"/queue/{unique()}", server.raw()
        sends = b"".join(frame("SEND", b"%d" % i, destination=queue) for i in range(20))
        script.sock.sendall(frame("CONNECT") + sends + frame("DISCONNECT"))
        script.sock.close()
        eq(server.client().subscribe(queue).bodies(20), [b"%d" % i for i in range(20)])


@check
def after_a_wrong_frame_the_connection_goes_on():
    client, bad_value = server.client(), by_target("Processing error", "Invalid header")
    for wrong, message, detail in [
        (frame("FOO"), "Bad command", "Could not interpret command"),
        (frame("SEND"), "Missing destination", "must include a 'destination' header"),
        (frame("SEND", destination="/foo"), "Unknown destination", "'/foo' is not a valid destination."),
        (frame("SEND", destination="/queue/a/b"), "Invalid destination", "'/a/b' is not a valid queue destination"),
        (frame("SEND", destination="/topic/"), "Invalid destination", "'/' is not a valid topic destination"),
        (frame("SEND", destination="/exchange//k"), "Invalid destination", "'//k' is not a valid exchange"),
        (frame("SUBSCRIBE", destination="/temp-queue/a"), "Invalid destination", "for 'SUBSCRIBE'"),
        (frame("SEND", destination="/topic/a", message_id=1), "Invalid header", "'message-id' is not allowed"),
        (frame("SEND", destination="/topic/a", priority="x"), bad_value, ""),
        (frame("SUBSCRIBE", destination="/topic/a", ack="x"), bad_value, ""),
        (frame("SUBSCRIBE", destination="/topic/a", durable="true"), "Missing Header", "Header 'id' is required"),
        (frame("UNSUBSCRIBE"), "Missing destination or id", "must include a 'destination' or 'id' header"),
        (frame("UNSUBSCRIBE", id=2), "No subscription found", "Subscription to \"id='2'\" not found."),
        (frame("UNSUBSCRIBE", id="/temp-queue/a"), "Invalid id", "may not start with /temp-queue/"),
        (frame("ACK"), "Missing header", '"ACK" must include the "id" header'),
        (frame("NACK", id="x"), "Invalid header", '"NACK" must include a valid "id" header'),
        (frame("ACK", id="T_1@@s@@1"), "Subscription not found", 'id "T_1@@s@@1" has no subscription'),
        (frame("BEGIN"), "Missing transaction", "must include a 'transaction' header"),
        (frame("COMMIT", transaction="t"), "Bad transaction", 'Invalid transaction identifier: "t"'),
        (frame("SEND", destination="/topic/a", transaction="t"), "Bad transaction", ""),
    ]:
        client.sock.sendall(wrong)
        client.error(message, detail)
    client.disconnect()


@check
def a_refusal_of_the_broker_ends_it():
    for wrong, message, detail in [
        (frame("SEND", destination="/exchange/no"), "not_found", "no exchange 'no' in vhost '/'"),
        (frame("SUBSCRIBE", destination="/exchange/no"), "not_found", "no exchange 'no' in vhost '/'"),
        (frame("SUBSCRIBE", destination="/amq/queue/no"), "not_found", "no queue 'no' in vhost '/'"),
        (frame("SEND", destination="/queue/amq.mine"), "access_refused", "reserved prefix"),
        (frame("SEND", destination="/topic/a", user_id="other"), "precondition_failed", "user_id"),
        (frame("SUBSCRIBE", destination="/topic/a", id=1) * 2, "Duplicated subscription identifier", "'T_1'"),
    ]:
        client = server.client()
        client.sock.sendall(wrong)
        client.error(message, detail)
        client.ends()


@check
def only_version_1_0_drops_the_space_behind_the_colon():
    old, topic = server.client(accept_version=None, login=" guest", passcode=" guest"), f"/topic/{unique()}"
    old.subscribe(f" {topic}", ack=" auto").publish(f" {topic}", b"", note=" a ")
    eq(old.message()["note"], "a ")
    server.client().publish(topic, b"", note=" a ", priority=" +3 ")
    got = old.message()
    eq((got["note"], got["priority"]), (" a ", "3"))


@check
def an_ack_may_repeat_the_headers_of_its_message():
    queue = f"/queue/{unique()}"
    client = server.client(accept_version="1.1").subscribe(queue, ack="client", auto_delete="true")
    client.publish(queue, b"body")
    client.call("ACK", **{name: value for name, value in client.message().items() if name != "receipt"})


@check
def a_queue_that_is_not_durable_goes_with_its_client():
    queue = f"/queue/{unique()}"
    server.client().subscribe(queue, durable="false").disconnect()
    server.client().subscribe(queue, auto_delete="true").disconnect()


@check
def a_later_subscription_inherits_the_prefetch_count():
    client, name, ch = server.client(), unique(), server.amqp()
    client.subscribe(f"/topic/{name}", prefetch_count=1).subscribe(f"/queue/{name}", id="2", ack="client")
    client.publish(f"/queue/{name}", b"1", b"2")
    eq((client.message().body, ch.drain(name)), (b"1", ["2"]))


with Server() as server:
    main()
