# SPDX-License-Identifier: Apache-2.0
# Every health check, check command and alarm metric of a single node fails when there is a reason.
# timeout: 180
import json
import os
import re
import shutil
import socket
import ssl
import time

import metrics
from broker import free_port
from certificates import Authority
from configured import Configured, run_tool
from frozen import thread_id, thread_stopped
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from slow_disk import hung_disk
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

BOTH_PLUGINS = "[rabbitmq_management, rabbitmq_prometheus]."


def health(broker, path, status):
    return Api(broker.http_port()).get(f"/health/checks/{path}", status)


def scrape(broker):
    return metrics.read(port=broker.http_port("metrics"))


def metric(broker, name):
    return scrape(broker)[f"rabbitmq_alarms_{name}"]


def tls_options(begin, files):
    return f"{begin}.certfile = {files[0]}\n{begin}.keyfile = {files[1]}\n"


@check
def certificates_that_expire():
    authority = Authority()  # it has 30 days
    amqp, https = authority.sign("amqp", days=2), authority.sign("https", days=10)
    conf = f"listeners.ssl.default = {free_port()}\nssl_options.cacertfile = {authority.file}\n"
    conf += f"management.ssl.port = {free_port()}\n"
    with Configured(conf + tls_options("ssl_options", amqp) + tls_options("management.ssl", https)) as broker:

        def expiring(within):
            rows = health(broker, f"certificate-expiration/{within}", 503)["expired"]
            return {r["protocol"]: (len(r["certfile_expires_on"]), len(r["cacertfile_expires_on"])) for r in rows}

        health(broker, "certificate-expiration/1/days", 200)
        health(broker, "certificate-expiration/soon/days", 400)
        eq(expiring("1/weeks"), {"amqp/ssl": (1, 0)})
        eq(expiring("2/months"), {"amqp/ssl": (1, 1), "https": (1, 0)})
        ends = {row["protocol"]: row["certfile"] for row in Api(broker.http_port()).get("/certificates")}
        eq(ends["amqp/ssl"]["path"], amqp[0])
        eq(round((ends["https"]["expires_at"] - ends["amqp/ssl"]["expires_at"]) / 86400), 8)
        said = broker.diagnostics("check_certificate_expiration", "--within", "1", "--unit", "days")
        eq(said, "No certificates are expiring within 1 day.\n")
        assert amqp[0] in broker.diagnostics("check_certificate_expiration", code=69)
        broker.diagnostics("check_certificate_expiration", "--unit", "ages", code=64)
        shown = {row["protocol"]: row for row in json.loads(broker.diagnostics("certificates", "--formatter", "json"))}
        with open(https[0]) as file:
            eq((shown["https"]["certfile"], shown["https"]["cacertfile"]), (file.read(), None))

        # A renewal counts only when clients get the new certificate, which needs its key.
        renewed = authority.sign("renewed", days=20)
        shutil.copy(renewed[0], amqp[0])
        eq(expiring("1/weeks"), {"amqp/ssl": (1, 0)})
        shutil.copy(renewed[1], amqp[1])
        until(lambda: Api(broker.http_port()).send("GET", "/health/checks/certificate-expiration/1/weeks")[0] == 200)
        os.remove(authority.file)
        eq(expiring("1/days"), {"amqp/ssl": (0, 1)})


@check
def the_versions_and_suites_are_those_that_work():
    authority, port = Authority(), free_port()
    with Configured(f"listeners.ssl.default = {port}\n" + tls_options("ssl_options", authority.sign("a"))) as broker:
        until(lambda: re.search(rb"started TLS \(SSL\) listener on \S+:%d " % port, broker.log()))
        suites = broker.diagnostics("cipher_suites").split()
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            context = authority.client()
            context.maximum_version = version
            with context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost") as tls:
                assert tls.cipher()[0] in suites and tls.version().lower() in broker.diagnostics("tls_versions").split()
        assert set(suites) < set(broker.diagnostics("cipher_suites", "--all").split())
        assert "{ecdhe_rsa,aes_256_gcm,aead,sha384}" in broker.diagnostics("cipher_suites", "--format", "erlang")
        broker.diagnostics("cipher_suites", "--format", "xml", code=65)


@check
def alarms():
    with Configured(plugins=BOTH_PLUGINS) as broker:
        api = Api(broker.http_port())
        for name, command, too_much, enough in (
            ("free_disk_space_watermark", ["set_disk_free_limit"], "1000000GB", "1MB"),
            ("memory_used_watermark", ["set_vm_memory_high_watermark", "absolute"], "1kB", "64GB"),
        ):
            eq(metric(broker, name), 0)
            broker.ctl(*command, too_much)
            publisher = connect(port=broker.port)
            publisher.channel().publish(body=b"x" * 1000)
            until(lambda: metric(broker, name) == 1, name)
            for path in "/health/checks/alarms", "/health/checks/local-alarms", "/healthchecks/node":
                api.get(path, 503)
            for word in "check_alarms", "check_local_alarms", "node_health_check":
                broker.diagnostics(word, code=69)
            broker.ctl(*command, enough)
            until(lambda: metric(broker, name) == 0, f"the end of {name}")
            publisher.close()
        health(broker, "alarms", 200)


@check
def a_slow_sync_is_counted_above_the_limit_of_its_alert():
    def syncs(broker):
        """How many took more than 0.25 s, and the seconds of all."""
        page, name = scrape(broker), "tokkimq_log_sync_duration_seconds"
        return page[name + '_bucket{le="+Inf"}'] - page[name + '_bucket{le="0.25"}'], page[name + "_sum"]

    began = time.monotonic()
    with Configured(plugins=BOTH_PLUGINS) as broker:
        ch = connect(port=broker.port).channel()
        ch.queue("q", exclusive=False, durable=True)
        ch.rpc("confirm.select")
        slow_before, seconds_before = syncs(broker)
        with hung_disk(broker, delay="300ms"):
            ch.publish("", "q", b"x", {"delivery_mode": 2})
            ch.confirms(1)
        slow, seconds = syncs(broker)
        assert slow > slow_before, (slow_before, slow)
        assert seconds_before + 0.25 < seconds < time.monotonic() - began, (seconds_before, seconds)


@check
def the_busy_time_of_a_thread_is_what_the_kernel_counts():
    def kernel_seconds(broker, shard):
        with open(f"/proc/{broker.pid}/task/{thread_id(broker, f'shard-{shard}')}/stat") as file:
            user, system = file.read().split()[13:15]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    with Configured(plugins=BOTH_PLUGINS) as broker:
        ch = connect(port=broker.port).channel()
        idle = [kernel_seconds(broker, shard) for shard in (0, 1)]
        while all(kernel_seconds(broker, shard) < idle[shard] + 0.15 for shard in (0, 1)):
            for _ in range(50):
                ch.rpc("queue.delete", queue=ch.queue())
        before = [kernel_seconds(broker, shard) for shard in (0, 1)]
        page = scrape(broker)
        for shard, least in enumerate(before):
            busy = page[f'tokkimq_shard_busy_seconds_total{{shard="{shard}"}}']
            most = kernel_seconds(broker, shard) + 0.05  # The kernel rounds down to its ticks.
            assert least <= busy <= most, (shard, least, busy, most)


@check
def a_static_shovel_that_cannot_run():
    def shovel(name, uri):
        end = f'[{{uris, ["{uri}"]}}, {{declarations, [{{\'queue.declare\', [{{queue, <<"q">>}}]}}]}}'
        return f'{{{name}, [{{source, {end}, {{queue, <<"q">>}}]}}, {{destination, {end}]}}]}}'

    terms = f'[{{rabbitmq_shovel, [{{shovels, [{shovel("good", "amqp://")}, {shovel("bad", "amqp:///missing")}]}}]}}].'
    wanted = {f'rabbitmq_shovel_static{{status="{status}"}}': 1 for status in ("running", "terminated")}
    with Configured(terms=terms, plugins="[rabbitmq_prometheus, rabbitmq_shovel].") as broker:
        until(lambda: wanted.items() <= scrape(broker).items(), "one shovel that runs and one that has ended")


@check
def a_node_that_takes_no_more_clients():
    with Configured("connection_max = 1\n") as broker:
        health(broker, "ready-to-serve-clients", 200)
        client = connect(port=broker.port)
        for path in "ready-to-serve-clients", "below-node-connection-limit":
            eq(health(broker, path, 503)["reason"], "node connection limit is reached")
        client.close()
        until(lambda: Api(broker.http_port()).send("GET", "/health/checks/below-node-connection-limit")[0] == 200)
        broker.ctl("suspend_listeners")
        assert "suspended" in health(broker, "ready-to-serve-clients", 503)["reason"]
        run_tool("rabbitmq-upgrade", "--data-dir", broker.data, "drain")
        assert "maintenance" in health(broker, "ready-to-serve-clients", 503)["reason"]
        broker.ctl("stop_app")
        health(broker, "virtual-hosts", 503)


@check
def a_missing_listener_is_told_with_all_others():
    """One port's digits are part of another's, as with 5672 and 25672."""
    port = free_port()
    with Configured(environment={"RABBITMQ_DIST_PORT": port}, starts=False) as broker:
        broker.port = port // 10
        broker.start()
        listed = re.findall(r"\d+", broker.diagnostics("check_port_listener", "1", code=69).rpartition(":")[2])
        assert {str(port), str(broker.port)} <= set(listed), listed


@check
def listeners_that_are_suspended():
    """RabbitMQ 4.2 passes the two commands. It closes its HTTP port too, so a probe of the routes fails."""
    with Configured() as broker:

        def expect(is_open):
            broker.diagnostics("check_port_listener", str(broker.port))
            broker.diagnostics("check_protocol_listener", "amqp")
            broker.diagnostics("check_port_connectivity", code=0 if is_open else 69)
            for path in f"port-listener/{broker.port}", "protocol-listener/amqp", "protocol-listener/http,amqp":
                health(broker, path, 200 if is_open else 503)
            health(broker, "ready-to-serve-clients", 200 if is_open else 503)
            health(broker, f"port-listener/{broker.http_port()}", 200)

        for close, reopen, in_service in ("suspend_listeners", "resume_listeners", 200), ("drain", "revive", 503):
            run_tool("tokkictl", "--data-dir", broker.data, close)
            expect(is_open=False)
            health(broker, "is-in-service", in_service)
            run_tool("tokkictl", "--data-dir", broker.data, reopen)
            expect(is_open=True)


@check
def a_cluster_that_is_too_small_and_metadata_without_data():
    with Configured("cluster_formation.target_cluster_size_hint = 2\n") as broker:
        assert "target_cluster_size_hint" in health(broker, "reached-target-cluster-size", 503)["reason"]
        health(broker, "metadata-store/initialized/with-data", 200)
        broker.ctl("delete_vhost", "/")
        health(broker, "metadata-store/initialized/with-data", 503)
        health(broker, "metadata-store/initialized", 200)
        broker.ctl("stop_app")
        health(broker, "metadata-store/initialized", 503)


@check
def a_thread_that_hangs():
    with Configured() as broker:
        health(broker, "virtual-hosts", 200)
        with thread_stopped(broker, "shard-1") as is_stopped:
            if not is_stopped:
                skip("a_thread_that_hangs needs the right to stop a thread with ptrace")
            health(broker, "virtual-hosts?timeout=200", 503)
            Api(broker.http_port()).get("/aliveness-test/%2F?timeout=200", 504)
            assert "does not answer" in broker.diagnostics("check_virtual_hosts", code=69)
        broker.diagnostics("check_virtual_hosts")


main()
