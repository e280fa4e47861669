# SPDX-License-Identifier: Apache-2.0
# A setting that restricts access or turns on encryption is followed, or the node does not start.
# timeout: 180
import http.client
import json
import os
import shutil
import socket
import subprocess
import tempfile

from broker import answers, free_port
from certificates import Authority
from configured import Configured, assert_refused
from harness import TOKKI, check, eq, main, skip, until
from login_service import LoginService
from management import Api
from tokens import Issuer
from wire import Closed, connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")
GUEST = {"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="}
NO_PLAIN_PORTS = {"TOKKI_MANAGEMENT_PORT": None, "TOKKI_METRICS_PORT": None}
BOTH_PLUGINS = "[rabbitmq_management, rabbitmq_prometheus]."


def status_of(connection, path="/api/whoami"):
    """None means that no HTTP answer came."""
    try:
        connection.request("GET", path, headers=GUEST)
        answer = connection.getresponse()
        answer.read()
        return answer.status
    except (OSError, http.client.HTTPException):
        return None


def listeners(broker):
    rows = json.loads(broker.diagnostics("listeners", "--formatter", "json"))["listeners"]
    return {row["protocol"]: (row["interface"], row["port"]) for row in rows}


def logs_in(broker, **login):
    try:
        connect(port=broker.port, **login).close()
        return True
    except (Closed, OSError):
        return False


@check
def every_way_to_ask_for_https_closes_plain_http():
    port = free_port()
    files = f'{{certfile, "{CERTIFICATE}"}}, {{keyfile, "{KEY}"}}'
    legacy = "".join(
        f"management.listener.{line}\n"
        for line in (f"port = {port}", "ssl = true", f"ssl_opts.certfile = {CERTIFICATE}", f"ssl_opts.keyfile = {KEY}")
    )
    for conf, terms in (
        (legacy, ""),
        ("", f"{{listener, [{{port, {port}}}, {{ssl, true}}, {{ssl_opts, [{files}]}}]}}"),
        ("", f"{{ssl_config, [{{port, {port}}}, {{ip, {{127,0,0,1}}}}, {files}]}}"),
    ):
        with Configured(conf, f"[{{rabbitmq_management, [{terms}]}}].", environment=NO_PLAIN_PORTS) as broker:
            eq(status_of(http.client.HTTPSConnection("127.0.0.1", port, context=authority.client())), 200)
            eq(status_of(http.client.HTTPConnection("127.0.0.1", port)), None)
            eq(sorted(listeners(broker)), ["amqp", "clustering", "https"])
    assert_refused("no certificate", "management.listener.ssl = true\n", options=["--lenient"])


class WithoutPortOption(Configured):
    def command(self):
        words = super().command()
        at = words.index("--port")
        return words[:at] + words[at + 2 :]

    def wait_ready(self):
        until(lambda: os.path.exists(self.log_path) and b"startup complete" in self.log(), "the start")


@check
def the_port_variable_undoes_no_restriction_of_a_file():
    port, local = free_port(), free_port()
    for conf, terms, amqp in (
        ("listeners.tcp = none", "[].", None),
        ("", "[{rabbit, [{tcp_listeners, []}]}].", None),
        (f"listeners.tcp.local = 127.0.0.1:{local}", "[].", ("127.0.0.1", local)),
        (f"listeners.tcp.default = 127.0.0.1:{local}", "[].", ("127.0.0.1", local)),
        ("", f"[{{rabbit, [{{tcp_listeners, [{{{{127,0,0,1}}, {local}}}]}}]}}].", ("127.0.0.1", local)),
    ):
        environment = {"RABBITMQ_NODE_PORT": port, "RABBITMQ_DIST_PORT": None}
        with WithoutPortOption(conf + "\n", terms, environment=environment) as broker:
            eq((listeners(broker).get("amqp"), answers(port)), (amqp, False))
            assert b"$RABBITMQ_NODE_PORT opens no AMQP listener" in broker.log()
            assert f"port={port + 20000}".encode() in broker.log(), "the variable still gives the distribution port"


@check
def a_later_line_undoes_no_restriction_where_rabbitmq_keeps_it():
    port, local = free_port(), free_port()
    restricted = f'[{{rabbit, [{{tcp_listeners, [{{"127.0.0.1", {local}}}]}}]}}].'
    for conf, terms, amqp in (
        (f"listeners.tcp = none\nlisteners.tcp.a = {port}\nlisteners.tcp.b = {local}\n", "[].", None),
        (f"listeners.tcp.default = {port}\n", restricted, ("127.0.0.1", local)),
    ):
        with WithoutPortOption(conf, terms) as broker:
            eq((listeners(broker).get("amqp"), answers(port)), (amqp, False))
    with WithoutPortOption(terms=f"[{{rabbit, [{{tcp_listeners, [{port}]}}]}}].", starts=False) as broker:
        broker.environment["RABBITMQ_CONFIG_FILE"] = broker.write("rabbitmq.config", restricted)
        broker.start()
        eq((listeners(broker)["amqp"], answers(port)), (("127.0.0.1", local), False))


@check
def the_first_users_variable_leaves_loopback_users_alone():
    for user, conf in ("guest", ""), ("admin", "loopback_users.admin = true\n"):
        environment = {"RABBITMQ_DEFAULT_USER": user, "RABBITMQ_DEFAULT_PASS": "secret"}
        with Configured(conf + "proxy_protocol = true\n", environment=environment) as broker:
            headers = [f"PROXY TCP4 {source} 127.0.0.1 1000 5672\r\n".encode() for source in ("127.0.0.1", "192.0.2.1")]
            eq([logs_in(broker, user=user, password="secret", before=header) for header in headers], [True, False])


@check
def erlangs_own_variables_can_restrict_the_distribution_port():
    for name in "ERL_FLAGS", "ERL_AFLAGS", "ERL_ZFLAGS":
        flags = "+S 2 -kernel shell_history enabled -kernel inet_dist_use_interface '{127,0,0,1}' -args_file vm.args"
        flags += r""" -ssl protocol_version '["tlsv1.2"]' -rabbit default_pass <<\"secret\">>"""
        with Configured(environment={name: flags}) as broker:
            assert logs_in(broker, password="secret") and b"-args_file in $ERL" in broker.log()
            eq(listeners(broker)["clustering"][0], "127.0.0.1")


@check
def lenient_passes_over_no_guard():
    for line in (
        "trust_store.providers.1 = my_provider",
        "auth_ldap.ssl_options.cert = bytes",
        "auth_oauth2.oauth_providers.a.https.cert = bytes",
        "management.option_of_a_later_release = true",
    ):
        assert_refused("--lenient does not pass over it", line + "\n", options=["--lenient"])
    tls = f"ssl_options.certfile = {CERTIFICATE}\nssl_options.keyfile = {KEY}\n"
    assert_refused("crl_file", "auth_ldap.ssl_options.crl_check = true\n", options=["--lenient"])
    assert_refused("rabbitmq_trust_store restricts", tls, plugins="[rabbitmq_trust_store].")
    assert_refused("log.syslog.transport = tls", "log.syslog.ssl_options.verify = verify_peer\n")
    assert_refused("--lenient does not", terms="[{kernel, [{inet_default_listen_options, [{ip, {127,0,0,1}}]}]}].")
    secret_user = {"RABBITMQ_DEFAULT_USER_FILE": "/run/secrets/user"}
    assert_refused("set 'default_user'", "default_user_tags.administrator = true\n", environment=secret_user)
    assert_refused("set 'default_pass'", environment={"RABBITMQ_DEFAULT_PASS_FILE": "/run/secrets/password"})


@check
def the_trust_store_admits_its_certificates_and_no_others():
    stranger, port = Authority("stranger"), free_port()
    listed, unlisted, expired = stranger.sign("listed"), stranger.sign("unlisted"), stranger.sign("old", days=-1)
    with tempfile.TemporaryDirectory() as store:
        for path in listed[0], expired[0], stranger.file:
            shutil.copy(path, store)
        conf = f"""
            listeners.ssl.default = {port}
            ssl_options.certfile = {CERTIFICATE}
            ssl_options.keyfile = {KEY}
            ssl_options.cacertfile = {authority.file}
            trust_store.directory = {store}
        """
        with Configured(conf, plugins="[rabbitmq_trust_store].") as broker:

            def admits(*files):
                try:
                    connect(port=port, tls=authority.client(*files)).close()
                    return True
                except (Closed, OSError):
                    return False

            clients = listed, authority.sign("signed"), unlisted, expired, ()
            eq([admits(*files) for files in clients], [True, True, False, False, False])
            os.remove(os.path.join(store, "listed.pem"))
            shutil.copy(unlisted[0], store)
            broker.ctl("refresh_trust_store")
            eq([admits(*listed), admits(*unlisted)], [False, True])
            serial = subprocess.check_output(["openssl", "x509", "-noout", "-serial", "-in", unlisted[0]], text=True)
            serial = serial.strip().removeprefix("serial=").lstrip("0")
            assert f"unlisted.pem\t0x{serial}\t" in broker.ctl("list_trust_store_certificates")
            client = connect(port=port, tls=authority.client(*unlisted))
            assert serial in broker.ctl("list_connections", "peer_cert_serial_number").split()
            client.end()
    assert_refused("cannot read the trust store", conf)


@check
def the_ports_stay_on_the_named_address():
    port = free_port()
    terms = f"[{{kernel, [{{inet_dist_use_interface, {{127,0,0,2}}}}, {{inet_dist_listen_min, {port}}}]}}]."
    arguments = f"-kernel inet_dist_use_interface {{127,0,0,2}} -kernel inet_dist_listen_min {port}"
    arguments += " -kernel inet_dist_listen_options [{raw,6,18,<<5000:64/native>>}]"
    conf = "prometheus.tcp.listener = none\nmanagement.tcp.ip = 127.0.0.3\n"
    for source in {"terms": terms}, {"environment": {"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": arguments}}:
        with Configured(conf, plugins=BOTH_PLUGINS, **source) as broker:
            eq([answers(port, host) for host in ("127.0.0.2", "127.0.0.1")], [True, False])
            found = listeners(broker)
            eq((found["clustering"], found["http"][0]), (("127.0.0.2", port), "127.0.0.3"))
            assert "http/prometheus" not in found, found
            broker.diagnostics("check_port_connectivity")


@check
def limits_of_connections_hold():
    stomp_port = free_port()
    conf = f"ranch_connection_max = 1\nmanagement.tcp.max_connections = 1\nstomp.listeners.tcp.1 = {stomp_port}\n"
    with Configured(conf, plugins="[rabbitmq_management, rabbitmq_stomp].") as broker:
        first = connect(port=broker.port)
        assert not logs_in(broker)
        with socket.create_connection(("127.0.0.1", stomp_port), timeout=60) as stomp:  # the limit is AMQP's alone
            stomp.sendall(b"CONNECT\nlogin:guest\npasscode:guest\n\n\0")
            eq(stomp.makefile("rb").readline(), b"CONNECTED\n")
        first.close()
        until(lambda: logs_in(broker))
        kept, second = (http.client.HTTPConnection("127.0.0.1", broker.http_port(), timeout=t) for t in (60, 1))
        eq(status_of(kept), 200)
        assert status_of(second) != 200
        second.close()
        kept.close()
        until(lambda: status_of(http.client.HTTPConnection("127.0.0.1", broker.http_port())) == 200)


@check
def restrictions_of_the_management_api():
    conf = """
        management.restrictions.operator_policy_changes.disabled = true
        management.restrictions.quorum_queue_replica_operations.disabled = true
        management.require_auth_for_api_reference = true
        management.http.hide_allow_header = true
        management.login_session_timeout = 5
    """
    policy = {"pattern": "^a", "definition": {"max-length": 1}}
    with Configured(conf) as broker:
        api = Api(broker.http_port())
        api.put("/operator-policies/%2F/p", policy, 405)
        api.put("/parameters/operator_policy/%2F/p", {"value": policy}, 405)
        broker.ctl("set_operator_policy", "p", "^a", '{"max-length": 1}')
        api.delete("/operator-policies/%2F/p", 405)
        api.put("/policies/%2F/p", policy)
        api.post("/queues/quorum/replicas/on/rabbit@a/grow", {"strategy": "all"}, 405)
        api.delete("/queues/quorum/%2F/q/replicas/delete", 405)
        eq([user.send("GET", "/index.html")[0] for user in (api, api.as_user(None, None))], [200, 401])
        status, headers, _ = api.send("DELETE", "/overview")
        eq((status, headers["Allow"]), (405, None))
        eq(api.get("/whoami")["login_session_timeout"], 5)


@check
def only_tokens_log_in_without_basic_auth():
    issuer = Issuer(kind="ES256")
    conf = f"""
        management.disable_basic_auth = true
        auth_backends.1 = internal
        auth_backends.2 = oauth2
        auth_oauth2.resource_server_id = rabbitmq
        auth_oauth2.signing_keys.k1 = {issuer.public}
    """
    with Configured(conf) as broker:
        Api(broker.http_port()).get("/whoami", 401)
        nobody = Api(broker.http_port(), None)
        eq(nobody.send("POST", "/login", b"username=guest&password=guest")[0], 401)
        for token, status in (issuer.token("rabbitmq.tag:management"), 200), ("guest", 401):
            eq(nobody.send("GET", "/whoami", headers={"Authorization": f"Bearer {token}"})[0], status)
        assert logs_in(broker)


@check
def the_http_api_has_backends_of_its_own():
    allow = {"user": "allow administrator", "vhost": "allow"}
    service = LoginService(lambda kind, fields: allow[kind] if fields["username"] == "carol" else "deny")
    conf = f"auth_backends.1 = http\nhttp_dispatch.auth_backends.1 = internal\n{service.settings()}"
    with Configured(conf) as broker:
        eq([logs_in(broker, user=user, password="guest") for user in ("carol", "guest")], [True, False])
        eq([Api(broker.http_port(), user).send("GET", "/whoami")[0] for user in ("carol", "guest")], [401, 200])


@check
def a_default_user_beside_definitions_costs_a_warning():
    for users, is_added in ([], True), ([{"name": "anna", "password": "p", "tags": []}], False):
        with Configured(starts=False) as broker:
            path = broker.write("definitions.json", json.dumps({"vhosts": [{"name": "/"}], "users": users}))
            broker.write("rabbitmq.conf", f"load_definitions = {path}\n")
            broker.start()
            eq((logs_in(broker), b"RabbitMQ would add none" in broker.log()), (is_added, is_added))


@check
def keys_by_plain_http_cost_a_warning():
    conf = "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = shop\n"
    warning = "'auth_oauth2.jwks_uri' is not an https:// address"
    with Configured(f"{conf}auth_oauth2.jwks_uri = http://127.0.0.1:{free_port()}/keys\n") as broker:
        until(lambda: warning.encode() in broker.log())
        code, said = broker.check()
        assert code == 0 and f"Warning: {warning}" in said, said
        broker.write("rabbitmq.conf", f"{conf}auth_oauth2.jwks_uri = https://127.0.0.1:{free_port()}/keys\n")
        assert "Warning" not in broker.check()[1]


main()
