# SPDX-License-Identifier: Apache-2.0
# What version 0.7 started with still starts, unless it names a security setting that cannot be followed.
# timeout: 180
import socket
import ssl

from broker import answers, free_port
from certificates import Authority
from configured import Configured, assert_refused
from harness import TOKKI, check, eq, main, skip, until
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")


def checked(conf="", terms="[].", **variables):
    """Returns what --check-config says of a configuration that must be good."""
    environment = {f"RABBITMQ_{name}": value for name, value in variables.items()}
    with Configured(conf, terms, environment=environment, starts=False) as broker:
        code, said = broker.check()
        eq(code, 0, said)
        return said


def tls_listener(port):
    return f"listeners.ssl.default = {port}\nssl_options.certfile = {CERTIFICATE}\nssl_options.keyfile = {KEY}\n"


@check
def variables_of_the_old_docker_image_are_followed():
    with Configured("total_memory_available_override_value = 100GB\n", starts=False) as broker:
        broker.environment |= {
            "RABBITMQ_VM_MEMORY_HIGH_WATERMARK": "0.6",
            "RABBITMQ_SSL_VERIFY": "verify_none",
            "RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT": "False",
            "RABBITMQ_DEFAULT_USER_FILE": broker.write("user", "carol\n"),
            "RABBITMQ_DEFAULT_PASS_FILE": broker.write("password", "open sesame\n"),
        }
        broker.start()
        eq(Api(broker.http_port(), "carol", "open sesame").get("/nodes")[0]["mem_limit"], 60 * 10**9)
        assert "sesame" not in broker.check()[1]
    for value, limit in ("60%", 60 * 10**9), ("1024MiB", 1 << 30):
        said = checked("total_memory_available_override_value = 100GB\n", VM_MEMORY_HIGH_WATERMARK=value)
        assert f"vm_memory_high_watermark.absolute = {limit} " in said, said
    assert_refused("asks for TLS", environment={"RABBITMQ_SSL_CERTFILE": CERTIFICATE})


@check
def the_demand_for_certificates_wins():
    said = checked("ssl_options.verify = verify_peer\n", SSL_VERIFY="verify_none")
    assert "$RABBITMQ_SSL_VERIFY has no effect" in said and "= verify_none" not in said, said
    assert "ssl_options.verify = verify_peer" in checked("ssl_options.verify = verify_none\n", SSL_VERIFY="verify_peer")


@check
def values_that_restrict_nothing_are_accepted():
    terms = """[
        {kernel, [{inet_dist_listen_min, 0}, {inet_dist_listen_max, 0}, {inet_dist_use_interface, any},
                  {inet_default_listen_options, [{ip, any}]}]},
        {ssl, [{versions, ['tlsv1.2', sslv3]}]},
        {amqp_client, [{ssl_options, [{versions, [sslv3, 'tlsv1.2']}]}]},
        {rabbit, [{tcp_listen_options, [{ip, {0,0,0,0}}]}]},
        {rabbitmq_mqtt, [{tcp_listen_options, [{ip, {0,0,0,0,0,0,0,0}}]}]},
        {rabbitmq_management, [{login_session_timeout, 0}, {tcp_config, [{nodelay, true}]}]}
    ]."""
    checked(terms=terms)
    with Configured(terms=terms) as broker:
        Api(broker.http_port()).get("/whoami")
    assert_refused("has only 'sslv3'", terms="[{ssl, [{versions, [sslv3]}]}].")
    assert_refused("has only 'sslv3'", "ssl_options.versions.1 = sslv3\n")
    assert_refused("has only 'sslv3'", "auth_ldap.ssl_options.versions.1 = sslv3\n")


@check
def the_distribution_port_stays_on_loopback():
    port = free_port()
    with Configured(terms=f"[{{kernel, [{{inet_dist_use_interface, loopback}}, {{inet_dist_listen_min, {port}}}]}}]."):
        eq([answers(port, host) for host in ("127.0.0.1", "127.0.0.2")], [True, False])


@check
def only_mistakes_about_security_in_server_erl_args_stop_the_start():
    said = checked(SERVER_ERL_ARGS="+P 100 -rabbit something 1 frame_max 1 heartbeat 7 odd {")
    for text in "'rabbit.something' has no effect", "'rabbit.frame_max' has no effect", "heartbeat = 7", "'odd'":
        assert text in said, said
    for arguments, reason in (
        ("-rabbit ssl_options [{verify_fun,mine}]", "verify_fun"),
        ("-rabbit odd { loopback_users [carol]", "'odd'"),
        ("-kernel inet_default_listen_options [{ip,{127,0,0,1}}]", "--lenient does not"),
    ):
        assert_refused(reason, environment={"RABBITMQ_SERVER_ERL_ARGS": arguments})


@check
def tls_versions_in_erlang_arguments_are_enforced():
    port = free_port()

    def accepts(version):
        context = authority.client()
        context.maximum_version = version
        try:
            with socket.create_connection(("127.0.0.1", port)) as plain:
                context.wrap_socket(plain, server_hostname="localhost").close()
            return True
        except OSError:
            return False

    environment = {"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-ssl session_lifetime 5 protocol_version ['tlsv1.3',sslv3]"}
    with Configured(tls_listener(port), environment=environment):
        eq([accepts(ssl.TLSVersion.TLSv1_3), accepts(ssl.TLSVersion.TLSv1_2)], [True, False])


@check
def the_ports_of_the_cluster_are_not_free_for_others():
    mapper = str(free_port())
    for port, owner in (mapper, "the port mapper"), ("25673", "distribution.listener"):
        options = ["--port", "5673", "--management-port", port]
        environment = {"ERL_EPMD_PORT": mapper, "TOKKI_PORT_MAPPER": "true", "RABBITMQ_DIST_PORT": None}
        with Configured(options=options, environment=environment, starts=False) as broker:
            code, said = broker.check()
            assert code == 2 and f"port {port} is set both for {owner}" in said, said


@check
def settings_that_do_not_work_cost_a_warning():
    flawed = {
        "default_queue_type": "foo",
        "default_permissions.read": "(",
        "credential_validator.regexp": "[",
        "deprecated_features.permit.ram_node_type": "false",
    }
    with Configured("".join(f"{key} = {value}\n" for key, value in flawed.items())) as broker:
        warnings = [line for line in broker.check()[1].splitlines() if line.startswith("Warning")]
        for key in flawed:
            assert any(f"'{key}'" in line for line in warnings), (key, warnings)
            until(lambda: f"'{key}'".encode() in broker.log(), f"the warning about {key}")
    good = "default_queue_type = quorum\nprevent_startup_if_node_was_reset = false\n"
    good += "deprecated_features.permit.global_qos = true\ndeprecated_features.permit.amqp_address_v1 = false\n"
    assert "Warning" not in checked(good)


main()
