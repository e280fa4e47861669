# SPDX-License-Identifier: Apache-2.0
# A first mistake gets an answer that helps: a mistyped key or option, a node that does not run, a wrong file for TLS.
import os
import re
import shutil

from broker import free_port
from certificates import Authority, openssl
from configured import Configured, run_tool
from harness import TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("runs TokkiMQ's programs")

RABBITMQ_TOOLS = ["rabbitmqctl", "rabbitmqadmin"]
RABBITMQ_TOOLS += [f"rabbitmq-{name}" for name in ("diagnostics", "plugins", "queues", "streams", "upgrade")]


def checked(conf="", terms="[]."):
    broker = Configured(conf, terms, starts=False)
    try:
        return broker.check()
    finally:
        broker.remove()


def typing_errors():
    """Yields a mistyped name and the real one: for each row with a *, and for a sample of the others.

    tests/keys/run tries every key."""
    for number, row in enumerate(run_tool("tokkimq", "--list-keys").splitlines()):
        key = row.split("\t")[0].replace("$", "1")
        if re.search(r" |\.map\.", key):  # a value, or a name that the user chooses
            continue
        if "*" in key:
            yield key.replace("*", "xyzzy"), None
        elif number % 16 == 0:
            yield re.sub(r"([a-z])([^a-z]*)$", r"\1\1\2", key), key


@check
def no_mistyped_key_is_silent():
    """The value "false" asks for no feature, so it passes even for keys that are otherwise refused."""
    mistyped = dict(typing_errors())
    assert len(mistyped) > 200
    left = list(mistyped)
    for _ in range(4):  # Warnings come only when no error is left.
        said = checked("".join(f"{key} = false\n" for key in left))[1]
        complaints = "".join(line for line in said.splitlines() if "rabbitmq.conf:" in line and " # " not in line)
        left = [key for key in left if f"'{key}'" not in complaints]
        guesses = re.findall(r"no setting '(\S+)'.*did you mean '(\S+)'", said)
        eq([(wrong, guess) for wrong, guess in guesses if mistyped[wrong] not in (guess, None)], [])
    eq(left, [], "nothing is said of")


@check
def a_mistyped_key_that_may_restrict_access_stops_the_start():
    for line, meant in (
        ("management.tcp.pi = 127.0.0.1", "management.tcp.ip"),
        ("management.tcp.address = 127.0.0.1", None),
        ("prometheus.tcp.prot = 1", "prometheus.tcp.port"),
        ("mqtt.tcp_listen_options.ipp = 127.0.0.1", "mqtt.tcp_listen_options.ip"),
        ("amqp_client.ssl_option.verify = verify_peer", "amqp_client.ssl_options.verify"),
        ("auth_http.ssl_options.verfy = verify_peer", "auth_http.ssl_options.verify"),
        ("management.oauth_disable_basic_aut = true", "management.oauth_disable_basic_auth"),
        ("web_mqtt.allow_originss.1 = https://shop.example", "web_mqtt.allow_origins.1"),
        ("listeners.tpc.local = 127.0.0.1:1", "listeners.tcp.local"),
        ("channel_min = 1", None),
    ):
        code, said = checked(line + "\n")
        eq((code, re.findall(r"did you mean '(.*)'", said)), (2, [meant] if meant else []), said)
        assert f":1: there is no setting '{line.split()[0]}'" in said, said
    code, said = checked(terms='[{rabbitmq_management, [{tcp_config, [{pi, "127.0.0.1"}]}]}].')
    assert code == 2 and "did you mean 'management.tcp.ip'" in said, said
    for term in ('rabbit, [{tcp_listener, [{"127.0.0.1", 5672}]}]', 'rabbit, [{loopback_user, [<<"anna">>]}]',
                 "rabbit, [{auth_backend, [rabbit_auth_backend_http]}]", "rabbitmq_mqtt, [{allow_anonymus, false}]"):
        code, said = checked(terms=f"[{{{term}}}].")
        assert code == 2 and "did you mean" in said, said
    for rule in "auth_backends.1", "http_dispatch.auth_backends.1", "auth_cache.cached_backend":
        code, said = checked(f"{rule}.authn = internal\n{rule}.auhtz = internal\n")
        assert code == 2 and f":2: there is no setting '{rule}.auhtz'" in said, said


@check
def other_mistyped_keys_are_warnings_and_real_ones_are_not():
    real = "raft.wal_max_entries = 1\ntcp_listen_options.linger.timeout = 0\nnum_acceptors.tcp = 10\n"
    terms = """[{kernel, [{net_ticktim, 60}, {logger_level, info}]},
                {rabbit, [{tcp_listen_options, [binary, {reuseaddr, true}]}]}]."""
    code, said = checked(real + "raft.wal_max_entires = 1\nquorum_queue.initial_clustr_size = 3\n", terms)
    eq((code, said.count("Warning:")), (0, 3), said)
    eq(re.findall(r"did you mean '(.*)'", said),
       ["raft.wal_max_entries", "quorum_queue.initial_cluster_size", "kernel.net_ticktime"])


@check
def a_mistyped_option_gets_the_one_that_was_meant():
    for tool, words, code, meant in (
        ("tokkimq", "--datadir=secret", 2, "--data-dir"),
        ("tokkimq", "--host", 2, None),
        ("rabbitmqctl", "list_queues --vhots a", 64, "--vhost"),
        ("rabbitmqctl", "browse_queue q --fliter a", 64, "--filter"),
        ("rabbitmqctl", "get_policy", 64, None),
        ("rabbitmqadmin", "--hots a list queues", 2, "--host"),
        ("rabbitmqadmin", "queues declare --nmae a", 2, "--name"),
        ("tokki-perf", "--prodcers 1", 2, "--producers"),
    ):
        said = run_tool(tool, *words.split(), code=code)
        eq(re.findall(r"id you mean '(.*)'", said), [meant] if meant else [], said)


@check
def an_option_is_not_the_value_of_another():
    assert "'--data-dir' needs a value" in run_tool("tokkimq", "--data-dir", "--check-config", "--version", code=2)
    run_tool("tokkimq", "--data-dir=--odd", "--version")


@check
def a_directory_is_not_an_empty_file():
    with Configured() as broker:
        assert "Is a directory" in broker.ctl("import_definitions", broker.directory, code=65)


@check
def a_default_user_that_comes_too_late_is_logged():
    with Configured() as broker:
        broker.halt()
        broker.environment["RABBITMQ_DEFAULT_USER"] = "late"
        broker.start()
        until(lambda: b"the default user is added only to a new data directory" in broker.log())


@check
def every_tool_takes_version():
    own = run_tool("tokkimq", "--version").split()[1]
    for tool in "tokkictl", "tokki-perf", "rabbitmq-server":
        eq(run_tool(tool, "--version").split()[1], own)
    for tool in RABBITMQ_TOOLS:
        assert re.fullmatch(r"(rabbitmqadmin )?[34]\.\d+\.\d+\n", run_tool(tool, "--version")), tool


@check
def a_tool_without_a_node_says_how_to_start_one():
    broker = Configured()
    broker.kill()
    assert os.path.exists(f"{broker.data}/admin.sock")
    for data in broker.data, broker.directory:
        said = run_tool("rabbitmqctl", "--data-dir", data, "status", code=69)
        assert "no broker runs" in said and "\nTo start a node, run 'tokkimq'" in said, said
    broker.remove()
    port = free_port()
    assert "Start a broker with 'tokkimq'" in run_tool("rabbitmqadmin", "-P", str(port), "list", "queues", code=1)
    assert "start a broker with 'tokkimq'" in run_tool("tokki-perf", "--uri", f"amqp://localhost:{port}", code=1)


@check
def errors_of_libraries_are_plain():
    authority = Authority()
    certificate, key = authority.sign("server")
    locked, text = authority.path("locked.key"), shutil.copy(__file__, authority.directory)
    openssl("pkey", "-in", key, "-aes256", "-passout", "pass:right", "-out", locked)
    for files, more, reason in (
        ((authority.path("absent"), key), "", "No such file or directory"),
        ((text, key), "", "holds none in PEM format"),
        ((certificate, certificate), "", "holds none in PEM format"),
        ((certificate, authority.key), "", "belongs to another certificate"),
        ((certificate, locked), "", "the password is missing or wrong"),
        ((certificate, locked), "ssl_options.password = wrong\n", "the password is missing or wrong"),
    ):
        conf = "listeners.ssl.1 = 1\nssl_options.certfile = {}\nssl_options.keyfile = {}\n".format(*files)
        code, said = checked(conf + more)
        assert code != 0 and reason in said, said
    port = free_port()
    https = f"management.ssl.port = {port}\nmanagement.ssl.certfile = {certificate}\nmanagement.ssl.keyfile = {key}\n"
    with Configured(https):
        said = run_tool("rabbitmqadmin", "--ssl", "-P", str(port), "list", "queues", code=1)
        assert "the server's certificate is not trusted" in said, said


main()
