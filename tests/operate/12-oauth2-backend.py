# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# auth_backends = oauth2: signed tokens say who it is, what he may do and until when; all others are refused.
import hashlib
import hmac
import json
import tempfile
import time
import urllib.error
import urllib.request
from base64 import b64encode

import codec
from broker import TokkiMQ, rss_kib
from configured import Configured, run_tool
from fake_clock import FakeClock
from harness import *
from login_service import LoginService
from tokens import Issuer, encoded

if not TOKKI:
    skip("starts TokkiMQ brokers")

filed, published, other = Issuer("filed"), Issuer("published", "ES256"), Issuer("filed")
service = LoginService(lambda kind, fields: json.dumps({"keys": [published.jwk(), {"kty": "oct", "k": "AAAA", "kid": "shared"}]}))
conf = tempfile.NamedTemporaryFile("w", suffix=".conf")
conf.write(f"""
auth_backends.1 = internal
auth_backends.2 = oauth2
auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.signing_keys.filed = {filed.public}
auth_oauth2.jwks_uri = http://127.0.0.1:{service.port}/keys
auth_oauth2.additional_scopes_key = roles realm.access
auth_oauth2.scope_aliases.reader = rabbitmq.read:*/*
auth_oauth2.preferred_username_claims.1 = user_name
initial_frame_max = 8192
""")
conf.flush()
broker = TokkiMQ(options=["--config", conf.name, "--shards", "2", "--management-port", "0"])


def enter(token, **more):
    return connect(port=broker.port, user="", password=token, **more)


def refused(token, why):
    try:
        enter(token).close()
    except (Closed, OSError, TimeoutError):
        until(lambda: why.encode() in broker.log(), f"the log says {why!r}")
        return
    assert False, f"it came in, though {why}"


@check
def tokens_of_both_kinds():
    for issuer in filed, published:
        c = enter(issuer.token())
        ch = c.channel()
        queue = ch.queue()
        ch.publish("", queue, b"x" * 10)
        until(lambda: ch.count(queue) == 1, "the message arrives")
        c.close()
    long = filed.token(more="x" * 4500)
    assert len(long) > 6000
    enter(long).close()


@check
def what_is_wrong_with_a_token():
    good = filed.token()
    head, claims, signature = good.split(".")
    secret = open(filed.public, "rb").read()
    forged = encoded({"alg": "HS256", "kid": "filed"}) + "." + claims
    refused(filed.token(header={"alg": "none"}, signature=b""), "algorithm 'none' is not accepted")
    refused(forged + "." + encoded(hmac.new(secret, forged.encode(), hashlib.sha256).digest()), "algorithm 'HS256' is not accepted")
    refused(other.token(), "signature is invalid")
    refused(published.token(header={"kid": "filed"}), "signature is invalid")
    refused(f"{head}.{encoded({'sub': 'erin', 'aud': 'rabbitmq', 'exp': 1e12, 'scope': 'rabbitmq.tag:administrator'})}.{signature}", "signature is invalid")
    refused(filed.token(header={"kid": "nobody's"}), "there is no key 'nobody's'")
    refused(filed.token(header={"kid": "shared"}), "there is no key 'shared'")
    refused(filed.token(exp=time.time() - 5), "has expired")
    refused(filed.token(exp=None), "has no expiry time")
    refused(filed.token(nbf=time.time() + 500), "is not valid yet")
    refused(filed.token(aud="somebody"), "is not for 'rabbitmq'")
    refused(filed.token(aud=None), "is not for 'rabbitmq'")
    for nonsense in ("a.b.c", "..", good + ".x", "x" * 3000, head + ".bm90anNvbg." + signature):
        refused(nonsense, "the password is not a JWT token")


@check
def scopes_are_permissions():
    scope = "rabbitmq.configure:*/mine-* rabbitmq.read:%2F/mine-*  rabbitmq.write:*/amq.topic/free.* other.write:*/*"
    c = enter(filed.token(scope, user_name="frida"))
    ch = c.channel()
    ch.queue("mine-1")
    ch.refused(403, "ACCESS_REFUSED - configure access to queue 'yours' in vhost '/' refused for user 'frida'", "queue.declare", queue="yours")
    ch.publish("amq.topic", "free.1", b"")
    ch.publish("amq.topic", "bound", b"")
    ch.closed(403, "ACCESS_REFUSED - write access to topic 'bound' in exchange 'amq.topic' in vhost '/' refused for user 'frida'", "basic.publish")
    ch.publish("amq.direct", "k", b"")
    ch.closed(403, "ACCESS_REFUSED - write access to exchange 'amq.direct' in vhost '/' refused for user 'frida'", "basic.publish")
    c.close()
    try:
        enter(filed.token("rabbitmq.read:other/*"))
    except Closed as error:
        assert "access to vhost '/' refused for user 'erin'" in str(error), error
    else:
        assert False, "no scope is for this vhost"


@check
def scopes_from_elsewhere():
    for claims in {"scope": "reader"}, {"scope": None, "roles": ["rabbitmq.read:*/*"]}, {"realm": {"access": {"rabbitmq": ["read:*/*"]}}, "scope": []}:
        c = enter(filed.token(**claims))
        c.channel().refused(403, "ACCESS_REFUSED - configure access to queue 'q' in vhost '/' refused for user 'erin'", "queue.declare", queue="q")
        c.close()


@check
def a_name_is_no_pattern():
    c = enter(filed.token("rabbitmq.configure:{vhost}/{sub}-*", sub="*"))
    ch = c.channel()
    ch.queue("*-1")
    ch.refused(403, "ACCESS_REFUSED - configure access to queue 'x-1' in vhost '/' refused for user '*'", "queue.declare", queue="x-1")
    c.close()


@check
def an_expired_token_ends_the_connection():
    c = enter(filed.token(exp=time.time() + 4))
    c.closes(320, "CONNECTION_FORCED - credential expired", patience=5 + PATIENCE)


@check
def a_new_token_prolongs_it():
    second, ends = filed.token("rabbitmq.configure:*/after"), time.time() + 5
    c = enter(filed.token(exp=ends))
    ch = c.channel()
    ch.queue("before")
    c.rpc("connection.update-secret", new_secret=second, reason="expires")
    time.sleep(max(0, ends + 1 - time.time()))  # the first token would have ended it
    ch.queue("after")
    ch.refused(403, "ACCESS_REFUSED - configure access to queue 'before' in vhost '/' refused for user 'erin'", "queue.declare", queue="before")
    c.send("connection.update-secret", new_secret=filed.token(sub="somebody"), reason="")
    c.closes(530, "NOT_ALLOWED - New secret was refused by one of the backends", "connection.update-secret")


@check
def a_new_token_decides_the_next_publish():
    ch = enter(filed.token()).channel()
    queue = ch.queue()
    for count in 1, 2, 3:
        ch.publish("", queue)
        eq(ch.count(queue), count)
    ch.c.rpc("connection.update-secret", new_secret=filed.token("rabbitmq.read:*/*"), reason="")
    ch.publish("", queue)
    ch.closed(403, re.compile("write access to exchange 'amq.default'"), "basic.publish")


@check
def a_new_token_ends_the_consumers_that_it_forbids():
    c = enter(filed.token())
    lost, kept = c.channel(1), c.channel(2)
    lost.consume(lost.queue("lost"))
    kept.consume(kept.queue("kept"))
    kept.consume("amq.rabbitmq.reply-to", no_ack=True)
    c.rpc("connection.update-secret", new_secret=filed.token("rabbitmq.read:*/kept rabbitmq.write:*/*"), reason="")
    lost.closed(403, re.compile("read access to queue 'lost'"), None)
    kept.publish("", "kept", b"still")
    eq(kept.delivery().body, b"still")


def api(path, authorization):
    request = urllib.request.Request(f"http://127.0.0.1:{broker.http_port()}/api/{path}", headers={"Authorization": authorization})
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        return error.code, None


@check
def the_api_takes_tokens():
    token = filed.token("rabbitmq.tag:monitoring rabbitmq.read:*/*")
    for authorization in f"Bearer {token}", "Basic " + b64encode(f":{token}".encode()).decode():
        eq(api("whoami", authorization), (200, {"name": "erin", "tags": ["monitoring"], "is_internal_user": False}))
        eq(api("overview", authorization)[0], 200)
    eq(api("whoami", f"Bearer {other.token('rabbitmq.tag:administrator')}")[0], 401)
    eq(api("whoami", f"Bearer {filed.token()}")[0], 401)


@check
def many_new_tokens_at_once():
    """Each was a login of its own, and forgotten ones stayed with their tokens: a client could fill the memory."""
    guest = f"Basic {b64encode(b'guest:guest').decode()}"
    node = api("overview", guest)[1]["node"]

    def failed():
        return sum(row["auth_attempts_failed"] for row in api(f"auth/attempts/{node}", guest)[1])

    before = failed()
    c = enter(filed.token())
    c.write(
        b"".join(
            codec.method_frame(0, "connection.update-secret", new_secret=b"%d" % n * 1000, reason="")
            for n in range(100)
        )
    )
    c.closes(530, "NOT_ALLOWED - New secret was refused by one of the backends", "connection.update-secret")
    eq(failed() - before, 1)


@check
def an_issuer_that_hangs():
    """Tokens with invented keys had all threads wait for him, and tokens with known keys, too."""
    hangs, goes_on = threading.Event(), threading.Event()

    def keys(kind, fields):
        if hangs.is_set():
            goes_on.wait(60)
        return json.dumps({"keys": [published.jwk()]})

    slow = LoginService(keys)
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(
            f"""
auth_backends.1 = oauth2
auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.jwks_uri = http://127.0.0.1:{slow.port}/keys
"""
        )
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as own:

            def come(token):
                try:
                    connect(port=own.port, user="", password=token).close()
                except (Closed, OSError, TimeoutError):
                    return False
                return True

            assert come(published.token())
            hangs.set()

            def comes_before_the_request_times_out():
                goes_on.clear()
                time.sleep(5.1)  # nobody asks him more often
                tokens, asked = [published.token(header={"kid": f"k{n}"}) for n in range(40)], len(slow.asked)
                known, invented = published.token(), [threading.Thread(target=come, args=(t,)) for t in tokens]
                for thread in invented:
                    thread.start()
                until(lambda: len(slow.asked) > asked, "he is asked")
                assert come(known)
                still_waits = len(slow.asked) == asked + 1 and any(thread.is_alive() for thread in invented)
                goes_on.set()
                for thread in invented:
                    thread.join()
                return still_waits

            until(comes_before_the_request_times_out, "a login while the issuer hangs")


def comes_in(own, token):
    try:
        connect(port=own.port, user="", password=token).close()
    except Closed:
        return False
    return True


@check
def published_keys_are_refreshed():
    """The providers pass through their cases side by side, because the broker looks at their keys every 5 s."""
    first, second = Issuer("same", "ES256"), Issuer("same", "ES256")
    sets = dict.fromkeys(("withdrawn", "replaced", "broken", "rotated"), json.dumps({"keys": [first.jwk()]}))
    issuer = LoginService(lambda kind, fields: sets[kind])
    text = "auth_backends.1 = oauth2\nhandshake_timeout = 60000\n"
    for name in sets:
        text += f"auth_oauth2.oauth_providers.{name}.jwks_uri = http://127.0.0.1:{issuer.port}/{name}\n"
        text += f"auth_oauth2.resource_servers.{name}.oauth_provider_id = {name}\n"

    def token(key, name):
        return key.token(f"{name}.read:*/*", aud=name, exp=time.time() + 3600)

    with Configured(text, starts=False) as own:
        clock = FakeClock(own)
        own.wrapper += ["env", *clock.variables]
        own.start()
        assert all(comes_in(own, token(first, name)) for name in sets)
        sets["rotated"] = json.dumps({"keys": [published.jwk()]})
        assert comes_in(own, token(published, "rotated")), "the login did not wait for the next download"
        sets["replaced"] = json.dumps({"keys": [second.jwk()]})
        until(lambda: comes_in(own, token(second, "replaced")), "the new key of the same name", patience=30)
        assert not comes_in(own, token(first, "replaced"))
        sets.update(withdrawn=json.dumps({"keys": [published.jwk()]}), broken="<html>")
        clock.set(301)
        until(lambda: issuer.count("withdrawn") > 1, "a download that no login asked for", patience=30)
        until(lambda: not comes_in(own, token(first, "withdrawn")), "the refusal of the withdrawn key")
        until(lambda: b"the old keys stay" in own.log(), "the failed refresh in the log", patience=30)
        assert comes_in(own, token(first, "broken"))


@check
def keys_are_added_while_the_node_runs():
    def ctl(*words, code=0):
        return run_tool("rabbitmqctl", "--data-dir", broker.data, *words, code=code)

    first, second = Issuer("added", "ES256"), Issuer("added", "ES256")
    refused(first.token(), "there is no key 'added'")
    ctl("add_signing_key", "added", "--pem-file", first.public)
    assert "not a valid PEM key" in ctl("add_signing_key", "added", "--pem", "nonsense", code=69)
    assert "Could not read" in ctl("add_signing_key", "added", "--pem-file", "/missing.pem", code=65)
    assert "hush" not in ctl("add_signing_key", "added", '--json={"k": "hush"}', "--pem", "too", code=65)
    enter(first.token()).close()
    ctl("add_uaa_key", "added", "--json", json.dumps(second.jwk()))
    enter(second.token()).close()
    refused(first.token(), "signature is invalid")
    with open(first.public) as file:
        ctl("add_signing_key", "filed", f"--pem={file.read()}")
    enter(first.token(header={"kid": "filed"})).close()
    refused(filed.token(), "signature is invalid")


@check
def users_who_have_left_take_no_memory():
    secret = b"s" * 32
    key = json.dumps({"kty": "oct", "alg": "HS256", "k": encoded(secret)})
    run_tool("rabbitmqctl", "--data-dir", broker.data, "add_signing_key", "quick", "--json", key)

    def memory_kib_after(subjects):
        for subject in subjects:
            text = filed.token(header={"alg": "HS256", "kid": "quick"}, signature=b"", sub=f"user {subject}")
            enter(text + encoded(hmac.digest(secret, text[:-1].encode(), "sha256"))).end()
        return rss_kib(broker.pid, "RssAnon")

    before = memory_kib_after(range(4000))  # These logins fill the tables and buffers that have a limit.
    growth = memory_kib_after(range(4000, 8000)) - before
    assert SANITIZED or growth < 1500, f"{growth} KiB"


@check
def it_ends_in_good_order():
    eq(broker.halt(), [])


try:
    main()
finally:
    broker.remove()
