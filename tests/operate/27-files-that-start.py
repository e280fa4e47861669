# SPDX-License-Identifier: Apache-2.0
# Files that RabbitMQ starts with start here, too, and whatever does not work as written is named in the log.
# timeout: 180
import http.client
import json
import os
import shutil
import ssl
import tempfile

from broker import answers, free_port
from certificates import Authority, openssl
from configured import Configured, assert_refused, run_tool
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from wire import Closed, connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")
NO_PORT_OPTION = {"TOKKI_MANAGEMENT_PORT": None}


def checked(conf="", terms="[]."):
    with Configured(conf, terms, starts=False) as broker:
        code, said = broker.check()
        eq(code, 0, said)
        return said


def status_at(port, has_tls):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    if has_tls:
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=authority.client())
    connection.request("GET", "/api/whoami", headers={"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})
    return connection.getresponse().status


def listener(begin, port, has_tls):
    options = f"{begin}.ssl_opts" if begin.endswith("listener") else begin
    lines = [f"{begin}.port = {port}", f"{options}.certfile = {CERTIFICATE}", f"{options}.keyfile = {KEY}"]
    lines += [f"{begin}.ssl = true"] if begin.endswith("listener") else []
    return "\n".join(lines if has_tls else lines[:1]) + "\n"


@check
def a_value_that_means_nothing_is_ignored_and_named():
    conf = "heartbeat = -1\nhandshake_timeout = 0\ncluster_name = $(EMPTY)\nlog.file.rotation.count = -1\n"
    terms = "[{rabbit, [{connection_max, -1}, {consumer_timeout, none}]}]."
    with Configured(conf, terms, environment={"EMPTY": ""}) as broker:
        connect(port=broker.port).close()
        settings = broker.ctl("environment")
        for line in "heartbeat = 60", "handshake_timeout = 10000", "connection_max = infinity", "consumer_timeout = 0":
            assert line in settings, line
        path = os.path.join(broker.directory, "rabbitmq.conf")
        for line in (
            f"configuration: {path}:1: 'heartbeat' is ignored, because it cannot be negative",
            "'handshake_timeout' is ignored, because it cannot be 0",
            "'cluster_name' is ignored, because it cannot be empty",
            "'rabbit.connection_max' is ignored",
        ):
            until(lambda: line.encode() in broker.log(), line)


@check
def an_empty_value_never_becomes_a_default_that_lets_clients_in():
    keys = "default_user", "default_pass", "auth_ldap.queries.vhost_access", "ssl_options.cacertfile", "mqtt.vhost"
    keys += ("cluster_formation.etcd.cluster_name",)
    numbers = "tokkimq.shards = 0\nauth_cache.cache_ttl = -1\n"
    said = assert_refused("must be a text", "".join(f"{key} = ''\n" for key in keys) + numbers)
    for key in *keys, "tokkimq.shards", "auth_cache.cache_ttl":
        assert f"'{key}' must be" in said, said


@check
def a_mistake_that_is_hard_to_see_is_named():
    said = assert_refused("no-break space", 'heartbeat =\u00a05\nproxy_protocol = "true"\nframe_max\u00a0= 8192\n')
    assert "double quotes" in said and "'frame_max\u00a0'; it has a no-break space" in said, said


@check
def a_key_warns_only_if_its_value_asks_for_something_else():
    rows = [
        ("vm_memory_calculation_strategy", "rss", "allocated"),
        ("ssl_options.client_renegotiation", "false", "true"),
        ("ssl_options.honor_ecc_order", "false", "true"),
        ("deprecated_features.permit.ram_node_type", "true", "false"),
        ("management.enable_uaa", "false", "true"),
    ]
    assert "no effect:" not in checked("".join(f"{key} = {usual}\n" for key, usual, _ in rows))
    said = checked("".join(f"{key} = {other}\n" for key, _, other in rows))
    for key, _, _ in rows:
        assert f"'{key}' has no effect: " in said, said


@check
def a_backend_without_a_server_accepts_nobody_and_the_next_is_asked():
    with Configured("auth_backends.1 = ldap\nauth_backends.2 = oauth2\nauth_backends.3 = internal\n") as broker:
        connect(port=broker.port).close()
        until(lambda: b"accepts nobody, because 'auth_ldap.servers.1' is not set" in broker.log())
    assert_refused("ldap needs 'auth_ldap.servers.1'", "auth_backends.1.authn = internal\nauth_backends.1.authz = ldap")
    assert_refused("a service for the backend http", "auth_backends.1 = rabbit_auth_backend_ip_range\n")


@check
def the_legacy_listener_opens_beside_one_other():
    for other, has_tls in ("management.tcp", False), ("management.ssl", True):
        ports = free_port(), free_port()
        conf = listener("management.listener", ports[0], has_tls) + listener(other, ports[1], has_tls)
        with Configured(conf, environment=NO_PORT_OPTION) as broker:
            eq([status_at(port, has_tls) for port in ports], [200, 200])
            rows = json.loads(broker.diagnostics("listeners", "--formatter", "json"))["listeners"]
            eq(sorted(row["port"] for row in rows if row["protocol"].startswith("http")), sorted(ports))
            run_tool("rabbitmq-plugins", "--data-dir", broker.data, "disable", "rabbitmq_management")
            eq([answers(port) for port in ports], [False, False])
    legacy, plain, tls = free_port(), free_port(), free_port()
    conf = listener("management.tcp", plain, False) + listener("management.ssl", tls, True)
    with Configured(listener("management.listener", legacy, False) + conf, environment=NO_PORT_OPTION) as broker:
        eq((status_at(plain, False), status_at(tls, True), answers(legacy)), (200, 200, False))
        until(lambda: b"'management.listener.*' has no effect" in broker.log())


@check
def the_plain_ports_of_0_8_stay_open_and_on_their_address():
    for family in "tcp", "listener":
        legacy, plain, tls = free_port(), free_port(), free_port()
        conf = listener("management.tcp", plain, False) + listener("management.ssl", tls, True)
        conf += listener("management.listener", legacy, False) + f"management.{family}.ip = 127.0.0.1\n"
        with Configured(conf, environment=NO_PORT_OPTION):
            eq([status_at(port, False) for port in (plain, legacy)], [200, 200])
            eq([answers(port, "127.0.0.2") for port in (plain, legacy)], [False, False])


@check
def the_certificate_of_the_legacy_listener_is_checked_too():
    brief, key = authority.sign("brief", days=2)
    legacy, tls, plain = free_port(), free_port(), free_port()
    conf = listener("management.listener", legacy, True).replace(CERTIFICATE, brief).replace(KEY, key)
    with Configured(conf + listener("management.ssl", tls, True), environment={"TOKKI_MANAGEMENT_PORT": str(plain)}):
        answer = Api(plain).get("/health/checks/certificate-expiration/1/weeks", 503)
        eq([row["port"] for row in answer["expired"]], [legacy])


@check
def revocation_lists_come_from_a_directory():
    good, bad, port = authority.sign("good"), authority.sign("bad"), free_port()

    def admits(files):
        try:
            connect(port=port, tls=authority.client(*files)).close()
            return True
        except (Closed, OSError):
            return False

    with tempfile.TemporaryDirectory() as lists:
        options = {"certfile": CERTIFICATE, "keyfile": KEY, "cacertfile": authority.file, "verify": "verify_peer"}
        options |= {"crl_check": "peer", "crl_sources.0": "dir", "crl_sources.0.path": lists}
        conf = f"listeners.ssl.1 = {port}\n" + "".join(f"ssl_options.{key} = {it}\n" for key, it in options.items())
        assert_refused("cannot use the revocation list", conf)
        shutil.copy(authority.revocation_list(bad[0]), f"{lists}/list.crl")
        openssl("rehash", lists)
        with Configured(conf) as broker:
            eq([admits(good), admits(bad)], [True, False])
            shutil.copy(authority.revocation_list(bad[0], good[0]), f"{lists}/list.crl")
            broker.ctl("reload")
            eq(admits(good), False)


@check
def terms_as_older_manuals_have_them():
    named, with_family = free_port(), free_port()
    raw = "{raw, 6, 18, <<5000:32/native-unsigned>>}"
    terms = f"""[{{rabbit, [{{max_message_size, 1073741824}}, {{heartbeat, 100000}}, {{cluster_name, <<16#6162:16>>}},
                           {{tcp_listen_options, [binary, {raw}]}}]}},
                 {{rabbitmq_mqtt, [{{tcp_listeners, [{{"localhost", {named}}},
                                                    {{"127.0.0.1", {with_family}, inet}}]}}]}},
                 {{kernel, [{{logger, [{{filters, log, [{{a, {{fun logger_filters:progress/2, stop}}}}]}}]}}]}}]."""
    with Configured(terms=terms, plugins="[rabbitmq_mqtt].") as broker:
        settings = broker.ctl("environment")
        for line in "max_message_size = 536870912", "heartbeat = 65535", "cluster_name = ab", f"127.0.0.1:{named},":
            assert line in settings, (line, settings)
        eq([answers(named), answers(with_family)], [True, True])
        until(lambda: b"raw options are not set" in broker.log())
    assert "rabbit.cluster_nodes.1.2 = b@b" in checked(terms="[{rabbit, [{cluster_nodes, [a@a, b@b]}]}].")
    assert_refused("ssl_options.verify_fun", terms="[{rabbit, [{ssl_options, [{verify_fun, {fun a:b/3, []}}]}]}].")


@check
def every_spelling_of_a_cipher_restricts_the_port():
    port = free_port()
    conf = f"listeners.ssl.1 = {port}\nssl_options.certfile = {CERTIFICATE}\nssl_options.keyfile = {KEY}\n"
    ciphers = """ "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", {ecdhe_ecdsa, aes_256_cbc, sha384, sha384},
                 #{key_exchange => ecdhe_ecdsa, cipher => chacha20_poly1305, mac => aead, prf => sha256}"""

    def admits(cipher):
        context = authority.client()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(f"ECDHE-ECDSA-{cipher}")
        try:
            connect(port=port, tls=context).close()
            return True
        except (Closed, OSError):
            return False

    with Configured(conf, f"[{{rabbit, [{{ssl_options, [{{ciphers, [{ciphers}]}}]}}]}}]."):
        tried = "AES128-GCM-SHA256", "AES256-SHA384", "CHACHA20-POLY1305", "AES256-GCM-SHA384"
        eq([admits(cipher) for cipher in tried], [True, True, True, False])


@check
def the_parameters_of_each_component_have_their_limit():
    with Configured("runtime_parameters.limits.federation-upstream = 1\n") as broker:
        api, upstream = Api(broker.http_port()), {"value": {"uri": "amqp://127.0.0.1:1"}}
        api.put("/parameters/federation-upstream-set/%2F/set", {"value": [{"upstream": "a"}]})
        for _ in range(2):
            api.put("/parameters/federation-upstream/%2F/a", upstream)
        reason = api.put("/parameters/federation-upstream/%2F/b", upstream, 400)["reason"]
        assert "component federation-upstream is limited to 1" in reason, reason


main()
