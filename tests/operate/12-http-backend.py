# SPDX-License-Identifier: Apache-2.0
# timeout: 300
# auth_backends: an HTTP service says who users are and what they may do; it may be slow, wrong or gone.
import itertools
import json
import tempfile
import threading
import urllib.error
import urllib.request
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor

from broker import TokkiMQ
from certificates import Authority
from configured import Configured, run_tool
from harness import *
from login_service import LoginService

if not TOKKI:
    skip("starts TokkiMQ brokers")

hangs = threading.Event()
goes_on = threading.Event()
denied = set()
answers = {}
pause = threading.Event().wait


def rules(kind, f):
    user = f["username"]
    if user in ("torn", "throng") and user in answers:
        return answers[user](f)
    if user in answers:
        return answers[user]() if callable(answers[user]) else answers[user]
    if kind == "user":
        if user == "hangs":
            hangs.wait()
            return "deny"
        return {"nonsense": "<html>", "error": (500, "allow"), "almost": "allowed", "tab": "allow\tmanagement"}.get(
            user, "allow administrator" if user == "stuck" or f.get("password") == "right&=+ ü" else "deny wrong password"
        )
    if kind == "vhost":
        if user == "late":
            hangs.wait()
        return "allow" if f["vhost"] == "/" else "deny"
    if user == "stuck" and kind == "resource":
        hangs.wait()
    if user == "many" and kind == "resource":
        goes_on.wait(60)
        return "allow"
    if user == "slow" and kind in ("resource", "topic"):
        pause(0.05)
        return "allow"
    if kind == "topic":
        return "allow" if f["routing_key"].startswith("free.") else "deny"
    return "deny" if f["name"].startswith("secret") or (f["permission"], f["name"]) in denied else "allow"


service = LoginService(rules)
conf = tempfile.NamedTemporaryFile("w", suffix=".conf")
# The time-out is longer than any check waits, so what happens while the service hangs has not waited for it.
conf.write(f"""
auth_backends.1 = internal
auth_backends.2 = http
auth_http.http_method = post
auth_http.request_timeout = 600000
{service.settings()}
""")
conf.flush()
broker = TokkiMQ(options=["--config", conf.name, "--shards", "2", "--management-port", "0"])


def enter(user="carol", password="right&=+ ü", **more):
    return connect(**{"port": broker.port, **more}, user=user, password=password)


def refused(**more):
    try:
        enter(**more).close()
    except (Closed, OSError, TimeoutError):
        return
    assert False, f"{more} came in"


@check
def the_service_knows_users():
    c = enter()
    ch = c.channel()
    queue = ch.queue(unique(), exclusive=False)
    ch.publish("", queue, b"hello")
    until(lambda: ch.count(queue) == 1, "the message arrives")
    eq(ch.get(queue).body, b"hello")
    c.close()
    assert service.count("user", username="carol", password="right&=+ ü") >= 1
    asked = next(f for kind, f in service.asked if kind == "resource")
    eq(asked, {"username": "carol", "vhost": "/", "resource": "queue", "name": queue, "permission": "configure", "tags": "administrator"})
    eq(next(f for kind, f in service.asked if kind == "vhost"), {"username": "carol", "vhost": "/", "ip": "127.0.0.1", "tags": "administrator"})


@check
def the_service_is_asked_before_a_consumer_moves_to_another_shard():
    ch = enter().channel()
    name = ch.exchange(unique("images"), "fanout")
    for count in 1, 2:
        policy = json.dumps({"shards-per-node": count})
        run_tool("rabbitmqctl", "--data-dir", broker.data, "set_policy", "--apply-to", "exchanges", name, f"^{name}$", policy)
        for _ in range(2 if count == 1 else 0):
            ch.consume(name, no_ack=True)
    ch.publish(name, "", b"for both queues")
    ch.deliveries(2)
    ch.close()


@check
def internal_users_ask_nobody():
    before = len(service.asked)
    c = connect(port=broker.port)
    c.channel().queue()
    c.close()
    eq(len(service.asked), before)


@check
def wrong_and_strange_answers_refuse():
    refused(password="wrong")
    enter("tab").close()
    for user in ("nonsense", "error", "almost"):
        refused(user=user)
    refused(vhost="nowhere")
    for name in ("", "x" * 256, "x" * 3000):
        refused(user=name)
    until(lambda: b"answered neither allow nor deny" in broker.log(), "the log says why")


@check
def what_is_not_permitted():
    c = enter()
    ch = c.channel()
    ch.refused(403, "ACCESS_REFUSED - configure access to queue 'secret' in vhost '/' refused for user 'carol'", "queue.declare", queue="secret")
    ch = c.channel(2)
    ch.publish("secret-exchange", "k", b"x")
    ch.closed(403, "ACCESS_REFUSED - write access to exchange 'secret-exchange' in vhost '/' refused for user 'carol'", "basic.publish")
    ch = c.channel(3)
    ch.publish("amq.topic", "free.one", b"x")
    ch.publish("amq.topic", "bound", b"x")
    ch.closed(403, "ACCESS_REFUSED - write access to topic 'bound' in exchange 'amq.topic' in vhost '/' refused for user 'carol'", "basic.publish")
    c.close()


@check
def order_stays_while_the_service_is_asked():
    c = enter()
    ch = c.channel()
    ch.rpc("confirm.select")
    queue = ch.queue(exclusive=True)
    for exchange in ("amq.topic", "amq.direct", "amq.fanout"):
        ch.bind(queue, exchange, "free.x")
    for n in range(300):
        ch.publish(("amq.topic", "amq.direct", "amq.fanout")[n % 3], "free.x", b"%d" % n)
    ch.confirms(300)
    eq([int(body) for body in ch.drain(queue)], list(range(300)))
    big = b"x" * 500000
    ch.publish("amq.headers", "", big)
    ch.publish("amq.direct", "free.x", big)
    ch.confirms(2, first=301)
    eq(ch.get(queue).body, big)
    c.close()


@check
def a_transaction_commits_what_was_permitted():
    c = enter()
    ch = c.channel()
    queue = ch.queue(exclusive=True)
    ch.bind(queue, "amq.direct", "k")
    ch.rpc("tx.select")
    ch.publish("amq.direct", "k", b"1")
    ch.publish("", queue, b"2")
    ch.rpc("tx.commit")
    eq(ch.drain(queue), ["1", "2"])
    c.close()


@check
def a_server_names_the_queue_once():
    c = enter()
    before = len(service.asked)
    name = c.channel().queue()
    asked = [f["name"] for kind, f in service.asked[before:] if kind == "resource"]
    eq(asked, [name])
    c.close()


class Publisher:
    """A connection whose user is answered `answers[user]`, once that is set."""

    def __init__(self, user, **more):
        self.user, self.connection = user, enter(user, **more)
        self.open(1)
        assert not self.is_refused()

    def open(self, number):
        self.ch, self.numbers = self.connection.channel(number), itertools.count(1)
        self.ch.rpc("confirm.select")

    def is_refused(self, key="free.key"):
        self.ch.publish("amq.topic", key, b"x")
        try:
            self.ch.confirms(1, first=next(self.numbers))
        except Closed as error:
            assert "ACCESS_REFUSED" in str(error), error
            return True
        return False

    def publish_until(self, condition):
        def holds():
            assert not self.is_refused(), f"{self.user} is refused"
            return condition()

        until(holds, f"the next request about {self.user}", patience=40)


@check
def a_permission_in_use_ends_with_a_denial_but_not_with_an_outage():
    """The cases run side by side, because each waits until the first answer is too old."""
    down, waits, released = (503, ""), threading.Event(), threading.Event()

    def hang_and_deny():
        waits.set()
        released.wait()
        return "deny"

    def ends_with(user, answer):
        publisher = Publisher(user)
        answers[user] = answer
        until(publisher.is_refused, f"the refusal of {user}", patience=40)
        answers[user] = down
        pause(1.1)  # a refusal counts for one second
        publisher.open(2)
        assert publisher.is_refused(), f"the outage gave {user} the permission back"

    def outlasts_an_outage(user, answer=down, **more):
        publisher = Publisher(user, **more)
        answers[user] = answer
        publisher.publish_until(lambda: all(service.count(kind, username=user) > 1 for kind in ("resource", "topic")))
        refused(user=user, **more)
        return publisher

    def gets_nothing_new():
        assert outlasts_an_outage("modest").is_refused("free.new")
        until(lambda: re.search(b"access denied.*user='modest'.*status 503", broker.log()), "the cause in the log")
        until(lambda: b"keeps a permission" in broker.log(), "the old answer in the log")

    def does_not_wait_for_retries():
        publisher = outlasts_an_outage("hasty")
        answers["hasty"] = hang_and_deny
        publisher.publish_until(waits.is_set)
        assert not publisher.is_refused()
        released.set()
        until(publisher.is_refused, "the refusal after the outage", patience=40)

    def does_not_wait_for_a_renewal():
        """The timeout is ten minutes. The crowd is larger than its user's share of the workers."""
        asked, answered = [], threading.Event()

        def hang_but_for_logins(fields):
            if fields.get("name") == "amq.topic":
                asked.append(fields)
                answered.wait()
                return "deny"
            return "allow"

        with Configured(f"auth_backends.1 = http\nauth_http.request_timeout = 600000\n{service.settings()}") as own:
            crowd = [Publisher("throng", port=own.port) for _ in range(280)]

            def are_refused(publishers):
                for publisher in publishers:
                    publisher.ch.publish("amq.topic", "free.key", b"x")
                return any([each.ch.wait("basic.ack", "channel.close").name != "basic.ack" for each in publishers])

            def all_have_renewed():
                assert not are_refused(crowd)
                return time.monotonic() > too_old

            answers["throng"], too_old = hang_but_for_logins, time.monotonic() + 16
            try:
                until(all_have_renewed, "the renewals", patience=60)
                assert len(asked) > 16
                enter("throng", port=own.port).channel().queue()
            finally:
                answered.set()
            until(lambda: are_refused(crowd[:1]), "the denial", patience=40)

    def behind_a_cache():
        cache = "auth_backends.1 = cache\nauth_cache.cached_backend = http\nauth_cache.cache_ttl = 1\n"
        with Configured(cache + service.settings()) as own:
            outlasts_an_outage("cached", port=own.port)

    with ThreadPoolExecutor(8) as pool:
        cases = [pool.submit(ends_with, *case) for case in (("denied", "deny"), ("forbidden", (403, "")))]
        cases += map(pool.submit, (gets_nothing_new, does_not_wait_for_retries, does_not_wait_for_a_renewal, behind_a_cache))
        cases.append(pool.submit(outlasts_an_outage, "limited", (429, "")))
        try:
            for case in cases:
                case.result()
        finally:
            released.set()


@check
def a_commit_permits_no_later_publish():
    """What a transaction holds is routed without a question. That route was used by the next publish, so who always had something to
    commit kept a permission for ever."""
    c = enter()
    ch = c.channel()
    ch.rpc("tx.select")
    ch.publish("amq.fanout", "", b"x")
    ch.rpc("tx.commit")
    denied.add(("write", "amq.fanout"))
    try:
        for _ in range(5):
            ch.publish("amq.fanout", "", b"x")
            pause(5.3)  # routes are forgotten every 5 s, answers count for 10
            ch.rpc("tx.commit")
        assert False, "he still publishes"
    except Closed as error:
        assert "refused" in str(error), error
    finally:
        denied.clear()
    c.close()


@check
def a_message_with_many_keys():
    """For each key the service is asked. One after the other this took longer than an answer counts: it began again, without an end."""
    c = enter("slow")
    ch = c.channel()
    ch.rpc("confirm.select")
    ch.publish("amq.topic", "k", b"", {"headers": {"CC": [f"key-{n}" for n in range(240)]}})
    ch.c.wait(1, "basic.ack", patience=4 * PATIENCE)
    eq(service.count("topic", username="slow"), 241)
    c.close()


@check
def many_channels_are_one_user():
    """Each of them waited on a thread of its own until there was none for others."""
    c = enter("many")
    for n in range(1, 201):
        c.send("channel.open", channel=n)
        c.send(
            "queue.declare",
            channel=n,
            queue=f"many-{n}",
            passive=False,
            durable=False,
            exclusive=True,
            auto_delete=False,
            nowait=False,
        )
    until(lambda: service.count("resource", username="many") > 0, "its questions are asked")
    enter().close()
    goes_on.set()
    for n in range(1, 201):
        c.wait(n, "queue.declare-ok", patience=4 * PATIENCE)
    c.close()


@check
def a_service_that_hangs_is_waited_for_once():
    """Each channel waited for a time-out of its own, one after the other."""
    hangs.clear()
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(f"auth_backends.1 = http\nauth_http.request_timeout = 2000\n{service.settings()}")
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as own:
            c = connect(port=own.port, user="stuck")
            before = service.count("resource", username="stuck")
            for n in range(1, 41):
                c.send("channel.open", channel=n)
                c.send("exchange.delete", channel=n, exchange=f"x-{n}", if_unused=False, nowait=False)
            for n in range(1, 41):
                eq(c.wait(n, "channel.close").reply_code, 403)
            assert service.count("resource", username="stuck") - before < 20, "each waited for its own"
            c.send("channel.open", channel=41)
            pause(1.5)  # for one second nobody is asked again
            before = len(service.asked)
            c.send("exchange.delete", channel=41, exchange="x", if_unused=False, nowait=False)
            until(lambda: len(service.asked) > before, "it is asked while the broker stops")
    hangs.set()


@check
def a_queue_goes_while_it_is_declared():
    """Then it is a new one, and its dead letters need a permission that nobody has asked for. The client got no answer, and its next
    method was done twice."""
    own = connect(port=broker.port)
    other = own.channel()
    c = enter()
    ch = c.channel()
    for _ in range(30):
        name = unique()
        queue = dict(queue=name, passive=False, durable=True, exclusive=False, auto_delete=False, nowait=False)
        queue["arguments"] = {"x-dead-letter-exchange": name}
        other.rpc("queue.declare", **queue)
        for _ in range(40):
            other.publish("", name, b"x" * 100, {"delivery_mode": 2})
        ch.rpc("queue.declare", **queue)
        other.send("queue.delete", queue=name, if_unused=False, if_empty=False, nowait=False)
        ch.rpc("queue.declare", **queue)
        other.wait("queue.delete-ok")
        other.rpc("queue.delete", queue=name, if_unused=False, if_empty=False, nowait=False)
    c.close()
    own.close()


@check
def a_declare_is_answered_while_the_disk_is_busy():
    """What is there already is told when it is durable. So was the refusal that has the service asked first: too late for whoever
    looks for it, and the client waited for ever."""
    own, c = connect(port=broker.port), enter()
    other, ch = own.channel(), c.channel()
    for name in [other.exchange(unique(), durable=True) for _ in range(30)]:
        for n in range(5):
            other.send("queue.declare", queue=f"{name}-{n}", durable=True)
        ch.exchange(name, durable=True)
    c.close()
    own.close()


@check
def who_hangs_holds_up_nobody_else():
    hangs.clear()
    waiting = [threading.Thread(target=refused, kwargs={"user": "hangs"}) for _ in range(40)]
    for thread in waiting:
        thread.start()
    until(lambda: service.count("user", username="hangs") >= 16, "logins hang")
    try:
        connect(port=broker.port).close()
    finally:
        hangs.set()
    for thread in waiting:
        thread.join()


@check
def retries_that_hang_leave_most_workers_free():
    """Each login's first request times out. From then on, only eight of their retries are at the service at a time,
    and each gets its turn, so that none can keep a revoked permission."""
    hanging, released = [], threading.Event()

    def count_requests():
        """Either permission of a publisher may expire first."""
        return [sum(service.count(kind, username=publisher.user) for kind in ("resource", "topic"))
                for publisher in publishers]

    def hang():
        hanging.append(time.monotonic())
        released.wait()
        return "allow"

    def publish_until(condition, what):
        def holds():
            assert not any(pool.map(Publisher.is_refused, publishers))
            return condition()

        until(holds, what, patience=60)

    conf = f"auth_backends.1 = http\nauth_http.request_timeout = 2000\n{service.settings()}"
    with Configured(conf) as own, ThreadPoolExecutor(24) as pool:
        publishers = [Publisher(unique("crowd"), port=own.port) for _ in range(24)]
        answers.update({publisher.user: hang for publisher in publishers})
        try:
            asked = count_requests()
            publish_until(lambda: all(now > then for now, then in zip(count_requests(), asked)), "each first request")
            first = len(hanging) + 24
            publish_until(lambda: len(hanging) >= first + 24, "three rounds of retries")
            asked = count_requests()
            publish_until(lambda: all(now > then for now, then in zip(count_requests(), asked)), "a retry of each")
        finally:
            released.set()
    assert hanging[first + 23] - hanging[first] > 3, "24 retries began within two timeouts"


@check
def a_question_that_hangs_hides_no_denial():
    released = threading.Event()

    def answer(fields):
        if fields.get("routing_key") == "free.hangs":
            released.wait()
        return "deny" if fields.get("routing_key") == "free.denied" and is_withdrawn else "allow"

    def is_refused():
        return publisher.is_refused("free.hangs") or publisher.is_refused("free.denied")

    with Configured(f"auth_backends.1 = http\nauth_http.request_timeout = 2000\n{service.settings()}") as own:
        publisher, is_withdrawn = Publisher("torn", port=own.port), False
        assert not is_refused()
        answers["torn"] = answer
        try:
            until(lambda: is_refused() or b"keeps a permission" in own.log(), "the timeout", patience=60)
            is_withdrawn = True
            until(is_refused, "the denial", patience=60)
        finally:
            released.set()
        until(lambda: b"free.denied" in own.log() or b"topic 'free.hangs'" in own.log(), "the refusal in the log")
        assert b"topic 'free.hangs'" not in own.log(), own.log()


@check
def a_login_that_times_out_names_its_backend():
    with Configured(f"auth_backends.1 = http\nhandshake_timeout = 1500\n{service.settings()}") as own:

        def is_named(user):
            hangs.clear()
            refused(user=user, port=own.port)
            hangs.set()
            return re.search(f"slow authentication backend.*backend=http user='{user}'".encode(), own.log())

        until(lambda: is_named("hangs"), "the backend of a login in the log")
        until(lambda: is_named("late"), "the backend of a vhost's permission in the log")


def api(path, user="carol", password="right&=+ ü", method="GET", body=None):
    login = b64encode(f"{user}:{password}".encode()).decode()
    request = urllib.request.Request(
        f"http://127.0.0.1:{broker.http_port()}/api/{path}", method=method, headers={"Authorization": f"Basic {login}"}, data=body
    )
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.status, json.loads(answer.read() or "null")
    except urllib.error.HTTPError as error:
        return error.code, json.loads(error.read())


@check
def the_api_asks_the_same_service():
    eq(api("whoami"), (200, {"name": "carol", "tags": ["administrator"], "is_internal_user": False}))
    eq(api("whoami", password="wrong")[0], 401)
    name = unique()
    eq(api(f"queues/%2F/{name}", method="PUT", body=b"{}")[0], 201)
    eq(api("queues/%2F/secret", method="PUT", body=b"{}")[0], 401)
    eq([row["name"] for row in api("queues/%2F")[1] if row["name"] == name], [name])
    message = json.dumps({"properties": {}, "routing_key": name, "payload": "x", "payload_encoding": "string"}).encode()
    eq(api("exchanges/%2F/amq.default/publish", method="POST", body=message), (200, {"routed": True}))
    eq(api(f"queues/%2F/{name}", method="DELETE")[0], 204)


@check
def an_administrator_of_the_service_creates_vhosts():
    created, imported = unique("v"), unique("v")
    eq(api(f"vhosts/{created}", method="PUT", body=b"{}")[0], 201)
    eq(api("definitions", method="POST", body=json.dumps({"vhosts": [{"name": imported}]}).encode())[0], 204)
    for name in created, imported:
        eq(api(f"vhosts/{name}/permissions"), (200, []), "only internal users get permissions")
        eq(api(f"vhosts/{name}", method="DELETE")[0], 204)


@check
def a_cache_asks_once():
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(f"""
auth_backends.1 = cache
auth_cache.cached_backend = http
auth_cache.cache_ttl = 600000
{service.settings()}
""")
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as own:
            before = len(service.asked)
            for _ in range(3):
                c = connect(port=own.port, user="dora", password="right&=+ ü")
                c.channel().rpc("exchange.declare", exchange="amq.direct", type="direct", passive=False, durable=True)
                c.close()
            eq([kind for kind, f in service.asked[before:]], ["user", "vhost", "resource"])
            run_tool("rabbitmqctl", "--data-dir", own.data, "clear_auth_backend_cache")
            connect(port=own.port, user="dora", password="right&=+ ü").close()
            eq([kind for kind, f in service.asked[before + 3 :]], ["user", "vhost"])


@check
def who_is_split_from_what():
    """The service knows the password, the broker the permissions; who is not in both stays outside."""
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(f"auth_backends.1.authn = http\nauth_backends.1.authz = internal\n{service.settings()}")
        file.flush()
        with TokkiMQ(options=["--config", file.name]) as own:
            before = len(service.asked)
            c = connect(port=own.port, user="guest", password="right&=+ ü")
            c.channel().queue()
            c.close()
            eq([kind for kind, f in service.asked[before:]], ["user"])
            for user, password in (("guest", "guest"), ("carol", "right&=+ ü")):
                try:
                    connect(port=own.port, user=user, password=password)
                except (Closed, OSError):
                    continue
                assert False, f"{user} came in"


@check
def over_https():
    authority, stranger = Authority("ca"), Authority("stranger")
    secured = LoginService(rules, *authority.sign("localhost"))
    for trusted, comes_in in ((authority, True), (stranger, False)):
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
            file.write(f"auth_backends.1 = http\n{secured.settings()}auth_http.ssl_options.cacertfile = {trusted.file}\n")
            file.flush()
            with TokkiMQ(options=["--config", file.name]) as own:
                try:
                    connect(port=own.port, user="carol", password="right&=+ ü").close()
                    assert comes_in, "the service's certificate is a stranger's"
                except Closed:
                    assert not comes_in, own.log()[-1000:]


@check
def it_stops_while_a_login_waits():
    hangs.clear()
    thread = threading.Thread(target=refused, kwargs={"user": "hangs"})
    before = service.count("user", username="hangs")
    thread.start()
    until(lambda: service.count("user", username="hangs") > before, "the login hangs")
    eq(broker.halt(60), [])
    hangs.set()
    thread.join()


try:
    main()
finally:
    broker.remove()
