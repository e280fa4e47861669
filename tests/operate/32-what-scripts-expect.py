# SPDX-License-Identifier: Apache-2.0
# The API and the tools answer scripts as RabbitMQ does: clean-up, feature flags, prefixes, gzip, and the keys of 4.3.
import gzip
import json

import metrics
from configured import Configured
from harness import TOKKI, check, eq, main, skip, until
from login_service import LoginService
from management import Api
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

CONF = """
tokkimq.compatibility = 4.2
management.path_prefix = mq/
management.credential_encryption_secret = hunter2
management.definitions.require_json_extension = true
deprecated_features.permit.amqp_address_v1 = false
"""
GZIP = {"Accept-Encoding": "br, gzip;q=0.5"}


def names(path):
    return [row["name"] for row in api.get(path)]


@check
def nothing_is_served_outside_the_prefix():
    root = Api(api.port, prefix="")
    for path in "/", "/mq":
        status, headers, _ = root.send("GET", path)
        eq((status, headers["Location"]), (301, "/mq/"))
    eq([root.send("GET", path)[0] for path in ("/mq/", "/api/overview", "/mqapi/overview")], [200, 404, 404])


@check
def answers_are_compressed_on_request():
    _, headers, body = api.send("GET", "/feature-flags", headers=GZIP)
    eq((headers["Content-Encoding"], json.loads(gzip.decompress(body))), ("gzip", api.get("/feature-flags")))
    for path, wish in ("/whoami", GZIP), ("/definitions", GZIP), ("/overview", {"Accept-Encoding": "gzip;q=0"}):
        eq(api.send("GET", path, headers=wish)[1]["Content-Encoding"], None, path)
    scraper = Api(broker.http_port("metrics"), None, prefix="/metrics")
    page = gzip.decompress(scraper.send("GET", "", headers=GZIP)[2])
    eq(page.count(b"\n"), scraper.send("GET", "")[2].count(b"\n"))
    with Configured("management.tcp.compress = false\n") as other:
        eq(Api(other.http_port()).send("GET", "/overview", headers=GZIP)[1]["Content-Encoding"], None)


@check
def removed_limits_are_not_listed():
    for kind, owner in ("vhost", "%2F"), ("user", "guest"):
        api.put(f"/{kind}-limits/{owner}/max-connections", {"value": 9})
        api.delete(f"/{kind}-limits/{owner}/max-connections")
        eq((api.get(f"/{kind}-limits"), api.get(f"/{kind}-limits/{owner}")), ([], []))


@check
def what_is_gone_can_be_cleaned_up():
    for line in "clear_permissions x", "trace_off -p x", "close_all_connections -p x why", "list_queues -p x":
        assert "Warning: " in broker.ctl(*line.split()), line
    api.delete("/shovels/vhost/%2F/gone", 204)
    api.delete("/shovels/vhost/gone/gone", 404)


@check
def feature_flags_follow_the_level():
    eq([name for name in names("/feature-flags") if "_4." in name], [f"rabbitmq_4.{minor}.0" for minor in range(3)])
    for name in "rabbitmq_4.0.0", "mqtt_v5", "khepri_db":
        broker.ctl("enable_feature_flag", "--opt-in", name)


@check
def deprecated_features_and_their_use():
    eq([row["name"] for row in api.get("/deprecated-features") if row["state"] == "denied"], ["amqp_address_v1"])
    eq(names("/deprecated-features/used"), [])
    api.put("/queues/%2F/transient", {"durable": False})
    eq(broker.ctl("-s", "list_deprecated_features", "--used", "name"), "transient_nonexcl_queues\n")
    broker.diagnostics("check_if_any_deprecated_features_are_used", code=69)
    api.put("/users/tenant", {"password": "secret", "tags": "management"})
    eq(api.as_user("tenant", "secret").get("/deprecated-features/used"), [])


@check
def a_trace_uses_no_deprecated_feature():
    with Configured("tokkimq.compatibility = 4.2", plugins="[rabbitmq_management,rabbitmq_tracing].") as tracing:
        own = Api(tracing.http_port())
        own.put("/traces/%2F/all", {"format": "json", "pattern": "#"})
        eq(own.get("/deprecated-features/used"), [])


@check
def a_login_gives_an_encrypted_token():
    def status(token):
        return nobody.send("GET", "/whoami", headers={"Authorization": f"Bearer {token}"})[0]

    nobody = api.as_user(None, None)
    api.put("/users/anna", {"password": "secret", "tags": "management"})
    answer = nobody.post("/login", b"username=anna&password=secret")
    token = answer["token"]["value"]
    eq((answer["token"]["type"], answer["user"]["tags"], token[:5]), ("bearer", ["management"], "rmqe."))
    altered = token[:-1] + ("1" if token[-1] == "0" else "0")
    eq([status(each) for each in (token, altered, "rmqe.", "rmqe." + "0" * 9000)], [200, 401, 401, 401])
    broker.ctl("change_password", "anna", "another")
    eq(status(token), 401)
    assert "hunter2" not in broker.ctl("environment")


@check
def the_queues_of_a_user():
    api.put("/users/bob", {"password": "secret", "tags": "management"})
    api.put("/permissions/%2F/bob", {"configure": ".*", "write": "", "read": ""})
    bob = api.as_user("bob", "secret")
    for owner, name in (bob, "b"), (api, "c"), (bob, "a"):
        owner.put(f"/queues/%2F/{name}", {"durable": True})
    eq((names("/users/bob/queues"), names("/users/nobody/queues")), (["a", "b"], []))
    eq(api.get("/users/bob/queues?page=2&page_size=1&columns=name")["items"], [{"name": "b"}])
    api.delete("/permissions/%2F/bob")
    eq(bob.get("/users/guest/queues"), [])


@check
def level_4_3_stores_who_declared_a_queue():
    with Configured("tokkimq.compatibility = 4.3\n") as other:
        Api(other.http_port()).put("/queues/%2F/q", {"durable": True})
        other.halt()
        other.start()
        guest = Api(other.http_port())
        eq(guest.get("/users/guest/queues?columns=name"), [{"name": "q"}])
        token = guest.post("/login", b"username=guest&password=guest")["token"]
        eq(token, {"type": "basic", "value": "Z3Vlc3Q6Z3Vlc3Q="})


@check
def deprecated_features_can_be_forbidden():
    declarations = {
        "transient_nonexcl_queues": {},
        "queue_master_locator": {"durable": True, "arguments": {"x-queue-master-locator": "random"}},
    }
    conf = "".join(f"deprecated_features.permit.{name} = false\n" for name in (*declarations, "global_qos"))
    with Configured(conf) as other:
        for feature, properties in declarations.items():
            client = connect(port=other.port)
            client.channel().send("queue.declare", queue="q", **properties)
            close = client.wait(0, "connection.close")
            eq((close.reply_code, f"`{feature}`" in close.reply_text), (541, True))
            client.close()
        client = connect(port=other.port)
        ch = client.channel()
        ch.queue(exclusive=True)
        ch.rpc("basic.qos", prefetch_count=7, global_=True)
        eq(other.ctl("-s", "list_channels", "prefetch_count", "global_prefetch_count"), "7\t0\n")
        client.end()


@check
def uploaded_definitions_need_their_extension():
    for name, status in (b"a.JSON", 204), (b"a.json.txt", 400):
        form = b'--edge\r\nContent-Disposition: form-data; name="file"; filename="%s"\r\n\r\n{}\r\n--edge--\r\n' % name
        eq(api.send("POST", "/definitions", form, {"Content-Type": "multipart/form-data; boundary=edge"})[0], status)


@check
def the_http_backend_may_tell_its_reason():
    service = LoginService(lambda kind, _: "deny Ask Anna" if kind == "resource" else "allow")
    refusal = "ACCESS_REFUSED - configure access to queue 'q' in vhost '/' refused for user 'bob'"
    for flag, more in ("true", " by backend rabbit_auth_backend_http: Ask Anna"), ("false", ""):
        conf = f"auth_backends.1 = http\nauth_http.authorization_failure_disclosure = {flag}\n{service.settings()}"
        with Configured(conf) as other:
            client = connect(port=other.port, user="bob", password="any")
            ch = client.channel()
            ch.send("queue.declare", queue="q")
            eq(ch.wait("channel.close").reply_text, refusal + more)
            client.close()


@check
def disk_reads_writes_and_deliveries_are_counted():
    def disk_counts():
        return broker.ctl("-s", "list_queues", "name", "disk_reads", "disk_writes")

    api.put("/queues/%2F/kept", {"durable": True, "arguments": {"x-queue-type": "quorum"}})
    message = {"routing_key": "kept", "payload": "a", "payload_encoding": "string", "properties": {"delivery_mode": 2}}
    for _ in range(2):
        api.post("/exchanges/%2F/amq.default/publish", message)
    until(lambda: "kept\t0\t2\n" in disk_counts(), "two writes")
    broker.halt()
    broker.start()
    client = connect(port=broker.port)
    ch = client.channel()
    ch.get("kept")
    ch.consume("kept")
    ch.ack(ch.delivery().delivery_tag)
    assert "kept\t2\t0\n" in disk_counts(), disk_counts()
    ch.rpc("queue.delete", queue="kept")  # What has ended is in the sums at once.
    client.end()
    wanted = {"rabbitmq_queue_disk_reads_total": 2}
    for name in "delivered_get_auto_ack", "delivered_consume_manual_ack", "acknowledged":
        for kind, count in ("quorum", 1), ("classic", 0):
            labels = f'protocol="amqp091",queue_type="rabbit_{kind}_queue"'
            wanted[f"rabbitmq_global_messages_{name}_total{{{labels}}}"] = count
    until(lambda: wanted.items() <= metrics.read(port=broker.http_port("metrics")).items(), "the counts")
    eq(Api(broker.http_port(), prefix=api.prefix).get("/overview")["message_stats"]["disk_reads"], 2)


with Configured(CONF, plugins="[rabbitmq_management,rabbitmq_prometheus].") as broker:
    api = Api(broker.http_port(), prefix="/mq/api")
    main()
