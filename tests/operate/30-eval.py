# SPDX-License-Identifier: Apache-2.0
# rabbitmqctl eval answers the fixed expressions of RabbitMQ's tooling from the node's state, and refuses all others.
# timeout: 120
import os
import re
import signal
import subprocess

from broker import free_port
from configured import Configured, run_tool
from frozen import freeze_process
from harness import TOKKI, check, eq, main, skip, until
from stomp_client import dial
from stream_client import Server, pack
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

NAME = "rabbit@eval-test"
LOGIN = 'rabbit_access_control:check_user_pass_login(list_to_binary("{}"), list_to_binary("{}")).'
HEALTH = """
{ true, rabbit_app_booted_and_running } = { rabbit:is_booted(node()), rabbit_app_booted_and_running },
{ [], no_alarms } = { rabbit:alarms(), no_alarms },
[] /= rabbit_networking:active_listeners(),
rabbitmq_node_is_healthy.
"""


def named(conf=""):
    return Configured(conf, environment={"RABBITMQ_NODENAME": NAME})


def value(broker, expression, code=0):
    return broker.ctl("eval", expression, code=code).strip()


@check
def the_commands_of_the_cluster_operator():
    """It runs them in a pod: as the startup probe, after a change, and before the stop."""
    lines = """rabbitmq-plugins set rabbitmq_peer_discovery_k8s rabbitmq_prometheus rabbitmq_management rabbitmq_shovel
        rabbitmqctl enable_feature_flag all
        rabbitmq-queues rebalance all
        rabbitmq-upgrade await_online_quorum_plus_one -t 604800
        rabbitmq-upgrade await_online_synchronized_mirror -t 604800
        rabbitmq-upgrade drain -t 604800"""
    with named() as broker:
        eq(broker.ctl("eval", "rabbit_nodes:reached_target_cluster_size()."), "true\n")
        for tool, *words in map(str.split, lines.splitlines()):
            run_tool(tool, "--data-dir", broker.data, *words)
        assert "rabbitmq_shovel" in value(broker, "rabbit_plugins:active().")
        assert '"is_under_maintenance":true' in broker.ctl("--formatter", "json", "status")


@check
def running_and_stopped():
    own = f"['{NAME}']"
    answers = {
        "ok.": ("ok", "ok"),
        "node().": (f"'{NAME}'",) * 2,
        "nodes().": ("[]", "[]"),
        "rabbit_nodes:is_running(node(), rabbit).": ("true", "false"),
        "rabbit_nodes:reached_target_cluster_size().": ("true", "false"),
        "rabbit_mnesia:is_clustered().": ("false", "false"),
        "mnesia:system_info(db_nodes).": (own, own),
        "length(mnesia:system_info(running_db_nodes)).": ("1", "0"),
        f"lists:member('{NAME}', rabbit_mnesia:cluster_nodes(running)).": ("true", "false"),
        "lists:member(other@host, rabbit_mnesia:cluster_nodes(running)).": ("false", "false"),
        "rabbit_mnesia:cluster_status_from_mnesia().": (f"{{ok,{{{own},{own},{own}}}}}", "{error,mnesia_not_running}"),
    }
    with named() as broker:
        assert "rabbitmq_management" in value(broker, "rabbit_plugins:active().")
        eq(value(broker, "application:get_env(rabbit, plugins_dir)."), "undefined")
        eq(value(broker, "rabbit_misc:version()."), f'"{broker.ctl("version").strip()}"')
        for is_stopped in (False, True):
            eq({each: value(broker, each) for each in answers}, {e: a[is_stopped] for e, a in answers.items()})
            applications = value(broker, "application:which_applications().")
            eq(("{kernel," in applications, "{rabbit," in applications), (True, not is_stopped))
            broker.ctl("stop_app")
        broker.halt()
        value(broker, "ok.", code=69)
        broker.start()


@check
def settings_count():
    conf = "cluster_formation.target_cluster_size_hint = 3\ndeprecated_features.permit.amqp_address_v1 = false\n"
    with named(conf) as broker:
        eq(value(broker, "rabbit_nodes:reached_target_cluster_size()."), "false")
        broker.ctl("has_reached_target_cluster_size", code=69)
        eq(value(broker, "rabbit_deprecated_features:is_permitted(amqp_address_v1)."), "false")


@check
def passwords():
    with named() as broker:
        broker.ctl("add_user", "a/b", 'quo"te\\ %')
        broker.ctl("set_user_tags", "a/b", "monitoring")
        said = value(broker, LOGIN.format("a/b", 'quo\\"te\\\\ %'))
        assert said.startswith('{ok,{user,<<"a/b">>,[monitoring],'), said
        for user, password in (("a/b", "hunter2"), ("a/b", ""), ("nobody", "hunter2")):
            said = value(broker, LOGIN.format(user, password))
            assert said.startswith(f'{{refused,<<"{user}">>,') and "hunter2" not in said, said
        expression = LOGIN.format("guest", "hunter2")
        for words, code in (([expression + " halt()."], 69), ([expression, "more"], 64), (["--odd", expression], 64)):
            assert "hunter2" not in broker.ctl("eval", *words, code=code)
        assert b"hunter2" not in broker.log()


@check
def a_password_leaves_the_command_line():
    with named() as broker:
        tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
        command = [tool, "--data-dir", broker.data, "eval", LOGIN.format("guest", "hunter2")]
        freeze_process(broker.pid)  # so the tool has to wait
        try:
            waiting = subprocess.Popen(command, stdout=subprocess.PIPE)

            def is_hidden():
                with open(f"/proc/{waiting.pid}/cmdline", "rb") as file:
                    line = file.read()
                return b"\0eval\0" in line and b"hunter2" not in line

            until(is_hidden, "an overwritten expression")
        finally:
            os.kill(broker.pid, signal.SIGCONT)
        assert b"refused" in waiting.communicate()[0]


@check
def others_are_refused():
    with named() as broker:
        for expression in ("1 + 1.", "ok", "ok. halt().", 'os:cmd("id").'):
            assert "it needs Erlang" in value(broker, expression, code=69)
        value(broker, "", code=64)
        value(broker, "rabbit_alarm:set_alarm({{resource_limit, cpu, node()}, []}).", code=69)
        value(broker, "application:set_env(rabbit, channel_max, many).", code=69)
        eq(run_tool("rabbitmqctl", "--data-dir", broker.data, "eval", input_text="% a comment\nok.\n"), "ok\n")
        eq(broker.ctl("eval_file", broker.write("probe.erl", "nodes().\n")), "[]\n")
        broker.ctl("eval_file", broker.directory + "/missing", code=64)
        broker.ctl("eval", code=65)


@check
def alarms_last_until_they_are_cleared():
    with named() as broker:
        for resource in ("memory", "disk"):
            eq(value(broker, HEALTH), "rabbitmq_node_is_healthy")
            eq(value(broker, f"rabbit_alarm:set_alarm({{{{resource_limit, {resource}, node()}}, []}})."), "ok")
            connect(port=broker.port).end()  # Each turn of a shard measures the memory anew.
            eq(value(broker, "rabbit_alarm:get_alarms()."), f"[{{{{resource_limit,{resource},'{NAME}'}},[]}}]")
            value(broker, HEALTH, code=70)
            eq(value(broker, f"rabbit_alarm:clear_alarm({{resource_limit, {resource}, node()}})."), "ok")
            eq(value(broker, "rabbit_alarm:get_alarms()."), "[]")


@check
def what_test_suites_change():
    with Server(shards=1) as server:

        def evaluate(expression):
            eq(server.ctl("eval", expression).strip(), "ok")

        def client_named(name):
            client = server.raw()
            client.ask("peer_properties", pack("I", 1), "connection_name", name)
            client.ask("sasl_handshake")
            return client.authenticate().open()

        clients = [client_named("one"), client_named("two")]
        until(lambda: len(server.api().get("/stream/connections")) == 2, "two connections")
        evaluate('rabbit_stream:kill_connection("one").')
        clients[0].closed()
        clients[1].create()
        evaluate("application:set_env(rabbit, channel_max, 7).")
        assert "channel_max = 7" in server.ctl("environment")
        evaluate("rabbit_maintenance:drain().")
        assert "marked for maintenance" in server.ctl("cluster_status")
        evaluate("rabbit_maintenance:revive().")
        server.client().create()


@check
def loopback_users_change_until_the_next_start():
    """The address in a load balancer's header stands for another machine."""

    def logs_in(user):
        with dial(port, before=f"PROXY TCP4 192.0.2.1 127.0.0.1 1000 {port}\r\n".encode()) as client:
            client.sendall(f"CONNECT\nlogin:{user}\npasscode:guest\n\n\0".encode())
            return client.makefile("rb").readline() == b"CONNECTED\n"

    def state():
        listed = value(broker, "{ok, V} = application:get_env(rabbit, loopback_users), V.")
        return listed, logs_in("guest"), logs_in("test")

    def replace(names, code=0):
        return value(broker, f"application:set_env(rabbit, loopback_users, {names}\n).", code)

    port = free_port()
    conf = f"stomp.listeners.tcp.1 = {port}\nstomp.proxy_protocol = true\n"
    with Configured(conf, plugins="[rabbitmq_stomp].") as broker:
        broker.ctl("add_user", "test", "guest")
        broker.ctl("set_permissions", "test", ".*", ".*", ".*")
        configured = ('[<<"guest">>]', False, True)
        eq(state(), configured)
        for wanted in (("[]", True, True), configured, ('[<<"a, b">>,<<"test">>]', True, False)):
            eq(replace(wanted[0]), "ok")
            eq(state(), wanted)
        replace("[" + ",".join(['<<"u">>'] * 17) + "]", code=69)
        eq(state(), wanted)
        broker.halt()
        broker.start()
        eq(state(), configured)


@check
def settings_are_read_as_terms():
    hidden = run_tool("rabbitmqctl", "-q", "encrypt_conf_value", "hunter2", "phrase").strip()
    conf = f"""
        cluster_name = {hidden}
        default_pass = hunter2
        auth_backends.1 = internal
        tcp_listen_options.backlog = 64
        tcp_listen_options.nodelay = true
        ssl_options.versions.1 = tlsv1.3
        ssl_options.password = hunter2
        cluster_partition_handling = autoheal
        mqtt.prefetch = 7
    """
    wanted = {
        "rabbit, consumer_timeout": "{ok,1800000}",
        "rabbit, connection_max": "{ok,infinity}",
        "rabbit, default_user": '{ok,<<"guest">>}',
        "rabbit, loopback_users": '{ok,[<<"guest">>]}',
        "rabbit, vm_memory_high_watermark": "{ok,0.4}",
        "rabbit, auth_backends": "{ok,[rabbit_auth_backend_internal]}",
        "rabbit, tcp_listen_options": "{ok,[{backlog,64},{nodelay,true}]}",
        "rabbit, ssl_options": """{ok,[{versions,['tlsv1.3']},{password,"(hidden)"}]}""",
        "rabbit, ssl_listeners": "{ok,[]}",
        "rabbit, cluster_partition_handling": "{ok,autoheal}",
        "rabbitmq_mqtt, prefetch": "{ok,7}",
        "rabbit, nothing": "undefined",
        "rabbit, nothing, {a,<<1,2>>}": "{a,<<1,2>>}",
    }
    with Configured(conf, '[{rabbit, [{config_entry_decoder, [{passphrase, <<"phrase">>}]}]}].') as broker:
        eq({each: value(broker, f"application:get_env({each}).") for each in wanted}, wanted)
        everything = value(broker, "application:get_all_env(rabbit).")
        assert "\n {heartbeat,60},\n" in everything and "hunter2" not in everything, everything
        assert not re.search(r"\bphrase", everything), everything


@check
def settings_change_until_a_reload():
    def change(key, term, code=0):
        return value(broker, f"application:set_env(rabbit, {key}, {term}).", code)

    def read(key):
        return value(broker, f"application:get_env(rabbit, {key}, none).")

    with named("max_message_size = 1000\n") as broker:
        broker.ctl("set_disk_free_limit", "12345")
        eq(change("max_message_size", "2 * 5"), "ok")
        client = connect(port=broker.port)
        ch = client.channel()
        ch.publish(body=bytes(11))
        eq(ch.wait("channel.close").reply_code, 406)
        eq(read("disk_free_limit"), "12345")
        eq((change("consumer_timeout", "undefined"), read("consumer_timeout")), ("ok", "undefined"))
        assert "must be a number" in change("heartbeat", "often", 69)
        assert "there is no setting 'rabbit.a'" in change("a", 1, 69)
        assert "no effect" in change("background_gc_enabled", "true")
        assert "after stop_app and start_app" in change("default_queue_type", "quorum")
        client.close()
        broker.ctl("stop_app")
        broker.ctl("start_app")
        assert "default_queue_type = quorum" in broker.ctl("environment")
        eq(read("max_message_size"), "10")
        broker.ctl("reload")
        eq(read("max_message_size"), "1000")


@check
def what_monitoring_scripts_read():
    with named("vm_memory_high_watermark.absolute = 2000000000\n") as broker:
        eq(value(broker, "os:getpid()."), f'"{broker.pid}"')
        eq(value(broker, "rabbit:data_dir()."), f'"{os.path.realpath(broker.data)}"')
        eq(value(broker, "vm_memory_monitor:get_memory_limit()."), "2000000000")
        eq(value(broker, "vm_memory_monitor:get_vm_memory_high_watermark()."), "{absolute,2000000000}")
        eq(value(broker, "rabbit_vhost:list_names()."), '[<<"/">>]')
        shovel = '{"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}'
        broker.ctl("set_parameter", "shovel", "s", shovel)
        running = '[{{<<"/">>,<<"s">>},\n  dynamic,\n  {running,['
        until(lambda: value(broker, "rabbit_shovel_status:status().").startswith(running))
        broker.ctl("set_parameter", "federation-upstream", "u", '{"uri": "amqp://", "exchange": "amq.fanout"}')
        broker.ctl("set_policy", "p", "^amq.direct", '{"federation-upstream": "u"}')
        until(lambda: "{status,running}" in value(broker, "rabbit_federation_status:status()."))


@check
def the_commands_of_the_bitnami_image_and_chart():
    """They come at the first start, as probes, and before the stop. None of them is an expression."""
    with named() as broker:
        lines = f"""rabbitmqctl wait --pid {broker.pid} --timeout 5
            rabbitmqctl await_startup -n {NAME}
            rabbitmqctl change_password -- guest -secret
            rabbitmqctl add_vhost --default-queue-type quorum -- shop
            rabbitmqctl set_permissions --vhost shop guest .* .* .*
            rabbitmq-plugins --node {NAME} is_enabled rabbitmq_management
            rabbitmq-diagnostics -q ping
            rabbitmq-diagnostics -q check_running
            rabbitmq-diagnostics -q check_local_alarms
            rabbitmqctl cluster_status
            rabbitmq-diagnostics -q check_if_node_is_mirror_sync_critical
            rabbitmq-diagnostics -q check_if_node_is_quorum_critical"""
        for tool, *words in map(str.split, lines.splitlines()):
            run_tool(tool, "--data-dir", broker.data, *words)
        broker.ctl("authenticate_user", "--", "guest", "-secret")
        assert "shop\tquorum" in broker.ctl("list_vhosts", "name", "default_queue_type")


main()
