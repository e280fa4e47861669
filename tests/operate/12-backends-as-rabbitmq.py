# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# Backends get the requests that RabbitMQ sends, and their answers mean the same.
# tests/differ/auth compares many more with a running RabbitMQ.
import json
import threading

import stomp_client
from broker import free_port
from certificates import Authority
from configured import Configured
from directory import BASE, ROOT, SLAPD, Directory
from directory_front import DirectoryFront
from harness import TOKKI, Closed, check, connect, eq, main, skip, until
from login_service import LoginService
from management import Api
from mqtt_brokers import Listener
from tokens import Issuer, encoded

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE = authority.sign("localhost")
WILL = "w", "gone", 1, False, {}


class Broker(Configured, Listener):
    """`rules` are lines of auth_backends. The internal user guest gets in by the last rule, or by one of these."""

    def __init__(self, rules, conf, terms="[]."):
        self.mqtt_port, self.stomp_port = free_port(), free_port()
        conf += "".join(f"auth_backends.{rule}\n" for rule in [*rules, "9 = internal"])
        conf += f"mqtt.listeners.tcp.1 = {self.mqtt_port}\nstomp.listeners.tcp.1 = {self.stomp_port}\n"
        super().__init__(conf, terms, plugins="[rabbitmq_management, rabbitmq_mqtt, rabbitmq_stomp].")
        self.api = Api(self.http_port())

    def tags_of(self, user, password):
        """None: the login fails, or gives no tag for the API."""
        status, _, text = self.api.as_user(user, password).send("GET", "/whoami")
        return sorted(json.loads(text)["tags"]) if status == 200 else None

    def permits(self, user, password, method, **arguments):
        connection = connect(port=self.port, user=user, password=password)
        try:
            return bool(connection.channel().rpc(method, **arguments))
        except Closed as closed:
            eq(closed.how.reply_code, 403)
            return False
        finally:
            connection.close()

    def watch_wills(self):
        channel = connect(port=self.port).channel()
        channel.bind(channel.queue("wills"), "amq.topic", "#")
        return channel


# ---- an HTTP service


def allow_anna(kind, fields):
    return "deny" if fields["username"] != "anna" else "allow Administrator" if kind == "user" else "allow"


@check
def a_service_is_told_the_client_id_and_the_vhost():
    service = LoginService(allow_anna)
    with Broker(["1 = http"], service.settings()) as broker:
        broker.client("device-7", login=("anna", "pw")).publish("a/b")
        login = {"username": "anna", "password": "pw", "vhost": "/"}
        user = {"username": "anna", "vhost": "/", "tags": "administrator"}
        write = {**user, "name": "amq.topic", "permission": "write"}
        variables = {"variable_map.username": "anna", "variable_map.vhost": "/", "variable_map.client_id": "device-7"}
        eq(
            service.asked,
            [
                ("user", {**login, "client_id": "device-7"}),
                ("vhost", {**user, "ip": "127.0.0.1", "client_id": "device-7"}),
                ("resource", {**write, "resource": "exchange", "client_id": "device-7"}),
                ("topic", {**write, "resource": "topic", "routing_key": "a.b", **variables}),
            ],
        )
        api = broker.api.as_user("anna", "pw")
        for log_in, fields in [
            (
                lambda: stomp_client.Client(stomp_client.dial(broker.stomp_port)).login(login="anna", passcode="pw"),
                login,
            ),
            (lambda: api.get("/queues/%2F"), login),
            (lambda: api.get("/permissions/%2F/guest"), login),
            (lambda: api.get("/users/guest"), {"username": "anna", "password": "pw"}),
            (lambda: connect(port=broker.port, user="anna", password="pw"), {"username": "anna", "password": "pw"}),
        ]:
            service.asked.clear()
            log_in()
            eq(service.asked[0], ("user", fields))


@check
def tags_come_from_the_backend_that_checks_the_password():
    service = LoginService(allow_anna)
    rules = ["1.authn = internal", "1.authz = http", "2.authn = http", "2.authz = internal"]
    with Broker(rules, service.settings()) as broker:
        broker.api.put("/users/anna", {"password": "internal", "tags": "management,auditor"})
        eq(broker.tags_of("anna", "internal"), ["auditor", "management"])
        broker.api.as_user("anna", "internal").get("/users", 401)
        connect(port=broker.port, user="anna", password="internal").close()
        eq(service.count("vhost", username="anna", tags="management auditor"), 1)
        eq(broker.tags_of("anna", "the service's"), ["administrator", "auditor", "management"])


@check
def no_redirect_leads_from_https_to_http():
    def answer(kind, fields):
        """A user's name says which way the redirects take. The last part of the path counts the steps."""
        steps, done = fields["username"].split(), 0 if kind == "user" else int(kind)
        if done == len(steps):
            return "allow management" if fields["password"] == "pw" else "deny"
        return 307, f"{steps[done]}://127.0.0.1:{(secure if steps[done] == 'https' else plain).port}/{done + 1}"

    plain, secure = LoginService(answer), LoginService(answer, *CERTIFICATE)
    conf = f"{plain.settings()}auth_http.http_method = post\nauth_http.ssl_options.cacertfile = {authority.file}\n"
    with Broker(["1 = http"], conf) as broker:
        eq(broker.tags_of("http https https", "pw"), ["management"])
        eq(broker.tags_of("https http", "pw"), None)
        eq(plain.count("2", username="https http"), 0)
        eq(broker.tags_of("http " * 6, "pw"), None)
        for reason in b"a redirect to an address without HTTPS", b"too many redirects":
            until(lambda reason=reason: reason in broker.log(), "the reason in the log")


@check
def the_service_is_asked_again_for_a_will():
    denied, hangs, goes_on = set(), threading.Event(), threading.Event()

    def answer(kind, fields):
        if hangs.is_set():
            goes_on.wait()
        return "deny" if kind in denied else allow_anna(kind, fields)

    service = LoginService(answer)
    with Broker(["1 = http"], f"{service.settings()}auth_http.request_timeout = infinity\n") as broker:
        watcher = broker.watch_wills()
        for kinds, wills in ([], ["gone"]), (["resource"], []), (["topic"], []):
            client = broker.client("c", login=("anna", "pw"), will=WILL)
            denied.update(kinds)
            client.drop()
            broker.client(
                "c", login=("guest", "guest")
            ).disconnect()  # It gets the session when the will is dealt with.
            eq(watcher.drain("wills"), wills)
            denied.clear()
        client = broker.client("c", login=("anna", "pw"), will=WILL)
        hangs.set()
        eq(broker.halt(), [])
        goes_on.set()
        assert b"the authorization backend has not answered" in broker.log()


# ---- tokens


@check
def tokens_that_rabbitmq_takes():
    issuer = Issuer(kind="ES256")

    def answer(kind, fields):
        if kind == "keys":
            return json.dumps({"keys": [issuer.jwk() | {"x": issuer.jwk()["x"] + "="}]})
        return json.dumps({"jwks_uri": f"{url}/keys"}) if kind == "moved" else (301, "/moved")

    url = f"https://127.0.0.1:{LoginService(answer, *CERTIFICATE).port}"
    conf = f"""auth_oauth2.resource_server_id = rabbitmq
        auth_oauth2.issuer = {url}
        auth_oauth2.https.cacertfile = {authority.file}
        auth_oauth2.additional_scopes_key = extra https://shop.example/roles\n"""
    scope = "rabbitmq.tag:management"
    parts = issuer.token(scope).split(".")[:2]
    padded = ".".join(part + "=" * (-len(part) % 4) for part in parts)
    with Broker(["1 = oauth2"], conf) as broker:
        for token in [
            issuer.token(scope, serial=10**30),
            issuer.token(None, extra={"rabbitmq": "read:*/* tag:management", "other": "tag:administrator"}),
            issuer.token(None, **{"https://shop.example/roles": [scope]}),
            f"{padded}.{encoded(issuer.sign(padded.encode()))}==",
        ]:
            eq(broker.tags_of("", token), ["management"], token)


# ---- a directory

PEOPLE, GROUPS = f"ou=people,{BASE}", f"ou=groups,{BASE}"
BY_DN = f"auth_ldap.user_dn_pattern = cn=${{username}},{PEOPLE}\n"
directory = SLAPD and Directory(dict.fromkeys(["anna", "a+b", "a.b"], "pw"), {"admins": ["anna"]})


def with_directory(rules, conf, queries=""):
    if not directory:
        skip("there is no slapd")
    front = DirectoryFront(directory, {"anna@shop.example": "anna", "a+b@shop.example": "a+b"})
    conf += f"auth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {front.port}\n"
    broker = Broker(["1 = internal", *rules], conf, f"[{{rabbitmq_auth_backend_ldap, [{queries}]}}].")
    broker.front, broker.asked = front, front.asked
    return broker


@check
def a_bind_pattern_is_enough():
    conf = "auth_ldap.user_bind_pattern = ${username}@shop.example\n"
    with with_directory(["2.authn = ldap", "2.authz = internal"], conf) as broker:
        for user in "anna", "a+b":
            broker.api.put(f"/users/{user.replace('+', '%2B')}", {"password": "other", "tags": "management"})
            broker.asked.clear()
            eq(broker.tags_of(user, "pw"), ["management"])
            eq(broker.asked, [("bind", f"{user}@shop.example", "pw")])
        eq(broker.tags_of("anna", "wrong"), None)


@check
def a_will_ends_with_its_account_in_the_directory():
    with with_directory(["2 = ldap"], "auth_ldap.user_bind_pattern = ${username}@shop.example\n") as broker:
        watcher = broker.watch_wills()
        for is_disabled, wills in (False, ["gone"]), (True, []):
            client = broker.client("c", login=("anna", "pw"), will=WILL)
            broker.front.refuses_all = is_disabled
            client.drop()
            broker.client("c", login=("guest", "guest")).disconnect()
            eq(watcher.drain("wills"), wills)


@check
def a_certificate_is_looked_up_by_the_other_bind():
    port = free_port()
    conf = f"""auth_ldap.dn_lookup_attribute = uid
        auth_ldap.dn_lookup_base = {PEOPLE}
        auth_ldap.other_bind.user_dn = {ROOT}
        auth_ldap.other_bind.password = secret
        auth_mechanisms.1 = EXTERNAL
        ssl_cert_login_from = common_name
        listeners.ssl.1 = {port}
        ssl_options.cacertfile = {authority.file}
        ssl_options.certfile = {CERTIFICATE[0]}
        ssl_options.keyfile = {CERTIFICATE[1]}
        ssl_options.verify = verify_peer\n"""
    with with_directory(["2 = ldap"], conf, f'{{vhost_access_query, {{in_group, "cn=admins,{GROUPS}"}}}}'):
        tls = authority.client(*authority.sign("anna-id"))
        connect(port=port, tls=tls, mechanism="EXTERNAL", response="").close()


@check
def queries_have_the_variables_and_results_of_rabbitmq():
    queries = f"""
        {{tag_queries, [{{management, {{constant, true}}}}, {{administrator, {{equals, "${{vhost}}", "/"}}}}]}},
        {{resource_access_query, {{for, [
            {{name, <<"unbanned">>, {{'not', {{in_group, "cn=misspelt,{GROUPS}"}}}}}},
            {{name, <<"no case">>, {{'not', {{for, [{{resource, exchange, {{constant, true}}}}]}}}}}},
            {{resource, exchange, {{match, "${{client_id}}", "^device"}}}},
            {{resource, queue, {{match, "${{name}}", "^(${{username}}-|${{variable_map.client_id}})"}}}}]}}}}"""
    with with_directory(["2 = ldap"], BY_DN, queries) as broker:
        eq(broker.tags_of("anna", "pw"), ["management"])
        broker.api.as_user("anna", "pw").get("/permissions/%2F/guest")
        names = "a.b-1", "axb-1", "unbanned", "no case"
        eq(
            [name for name in names if broker.permits("a.b", "pw", "queue.declare", queue=name, exclusive=True)],
            ["a.b-1"],
        )
        assert broker.client("device-7", login=("anna", "pw")).publish("t") < 0x80
        assert not broker.permits("anna", "pw", "exchange.declare", exchange="x", type="direct")


try:
    main()
finally:
    if directory:
        directory.stop()
