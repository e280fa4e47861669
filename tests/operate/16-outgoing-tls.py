# SPDX-License-Identifier: Apache-2.0
# Outgoing connections follow the same TLS options: who is trusted, under which name, and with which versions.
# timeout: 240
import json
import os
import re
import shutil
import socket
import ssl
import subprocess

from broker import free_port
from certificates import Authority
from configured import Configured
from directory import BASE, SLAPD, Directory
from harness import PATIENCE, TOKKI, check, eq, leave_out, main, skip, until
from login_service import LoginService
from management import Api
from tokens import Issuer
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

public, private = Authority("public"), Authority("private")
CERTIFICATE, KEY = public.sign("server", extension="subjectAltName=IP:127.0.0.1,DNS:alias.test")
# The options, and whether a server is accepted that has TLS 1.2 only and a certificate of the machine's authority.
CASES = [
    ({}, True),
    ({"cacertfile": private.file}, False),
    ({"cacertfile": public.file, "sni": "alias.test"}, True),
    ({"sni": "other.test"}, False),
    ({"versions.1": "tlsv1.3"}, False),
    ({"cacertfile": private.file, "verify": "verify_none"}, True),
]


def make_machine_authorities():
    directory = public.path("machine")
    os.mkdir(directory)
    name = subprocess.check_output(["openssl", "x509", "-hash", "-noout", "-in", public.file], text=True).strip()
    for file in f"{name}.0", "ca-certificates.crt":
        shutil.copy(public.file, os.path.join(directory, file))
    return directory


MACHINE = make_machine_authorities()
# Only a mount also replaces the directory that is built into libcurl. Without the right to it, variables must do.
MOUNT = ["unshare", "--mount", "sh", "-c", f'mount --bind {MACHINE} /etc/ssl/certs && exec "$@"', "-"]
CAN_MOUNT = subprocess.run([*MOUNT, "true"], capture_output=True).returncode == 0
if not CAN_MOUNT:
    leave_out("replacing the CA directory that is built into libcurl needs the right to mount")


def broker_with(conf, begin, options, wait=True, **more):
    conf += "".join(f"{begin}.{name} = {value}\n" for name, value in options.items())
    environment = {"SSL_CERT_FILE": None, "SSL_CERT_DIR": None if CAN_MOUNT else MACHINE}
    broker = Configured(conf, environment=environment, starts=False, **more)
    broker.wrapper = MOUNT if CAN_MOUNT else []
    broker.start(wait)
    return broker


def assert_logins(conf, begin, user, password, cases=CASES):
    for options, is_accepted in cases:
        with broker_with(conf, begin, options) as broker:
            status = Api(broker.http_port(), user, password).send("GET", "/whoami")[0]
            eq(status, 200 if is_accepted else 401, f"{begin} {options}:")


def https_service(answer):
    service = LoginService(answer, CERTIFICATE, KEY)
    service.server.socket.context.maximum_version = ssl.TLSVersion.TLSv1_2
    return service


@check
def the_http_backend():
    service = https_service(lambda kind, fields: "allow management")
    assert_logins(f"auth_backends.1 = http\n{service.settings()}", "auth_http.ssl_options", "carol", "x")


@check
def the_keys_of_an_issuer():
    issuer = Issuer(kind="ES256")
    service = https_service(lambda kind, fields: json.dumps({"keys": [issuer.jwk()]}))
    conf = "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = rabbitmq\n"
    conf += f"auth_oauth2.jwks_uri = https://127.0.0.1:{service.port}/keys\n"
    assert_logins(conf, "auth_oauth2.https", "x", issuer.token("rabbitmq.tag:management"), CASES[:2])


@check
def an_ldap_server():
    if not SLAPD:
        skip("an_ldap_server needs slapd")
    files = f"TLSCertificateFile {CERTIFICATE}\nTLSCertificateKeyFile {KEY}"
    directory = Directory({"gina": "secret"}, {}, files, tls_port=free_port())
    conf = f"""
        auth_backends.1 = ldap
        auth_ldap.user_dn_pattern = cn=${{username}},ou=people,{BASE}
        auth_ldap.queries.tags = [{{management, {{constant, true}}}}]
    """
    cases = [case for case in CASES if "versions.1" not in case[0]]  # slapd has TLS 1.3
    try:
        starttls = f"auth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {directory.port}\n"
        starttls += "auth_ldap.use_starttls = true\n"
        assert_logins(conf + starttls, "auth_ldap.ssl_options", "gina", "secret", cases[:2])
        ldaps = f"auth_ldap.servers.2 = 127.0.0.1\nauth_ldap.port = {directory.tls_port}\nauth_ldap.use_ssl = true\n"
        # The certificate does not have the first server's name, so the second one is asked.
        conf += "auth_ldap.servers.1 = localhost\n"
        assert_logins(conf + ldaps, "auth_ldap.ssl_options", "gina", "secret", cases)
    finally:
        directory.stop()


@check
def a_shovel():
    port = free_port()
    conf = f"""
        listeners.ssl.default = {port}
        ssl_options.certfile = {CERTIFICATE}
        ssl_options.keyfile = {KEY}
        ssl_options.versions.1 = tlsv1.2
        ssl_options.ciphers.1 = ECDHE-ECDSA-AES128-GCM-SHA256
        ssl_options.ciphers.2 = ECDHE-RSA-AES128-GCM-SHA256
    """
    restrictions = [
        ({"crl_check": "true", "crl_file": public.revocation_list()}, True),
        ({"crl_check": "true", "crl_file": public.revocation_list(CERTIFICATE)}, False),
        ({"ciphers.1": "ECDHE-ECDSA-AES256-GCM-SHA384"}, False),
    ]
    shovel = {"src-uri": "amqp://", "src-queue": "in", "dest-uri": f"amqps://127.0.0.1:{port}", "dest-queue": "out"}
    plugins = "[rabbitmq_management, rabbitmq_shovel_management]."
    for options, is_accepted in CASES + restrictions:
        with broker_with(conf, "amqp_client.ssl_options", options, plugins=plugins) as broker:
            api = Api(broker.http_port())
            api.put("/parameters/shovel/%2F/s", {"value": shovel})

            def runs():
                return [row["state"] for row in api.get("/shovels")] == ["running"]

            until(lambda: runs() or b"TLS failed" in broker.log(), "the shovel's attempt")
            eq(runs(), is_accepted, f"{options}:")


@check
def a_collector_of_spans():
    for options, is_accepted in CASES[:2]:
        service = https_service(lambda kind, fields: "{}")
        conf = f"tokkimq.otlp_traces_url = https://127.0.0.1:{service.port}/v1/traces\n"
        with broker_with(conf, "tokkimq.otlp_ssl_options", options) as broker:
            broker.ctl("trace_messages", "vhost", "/")
            channel = connect(port=broker.port).channel()
            channel.publish("", channel.queue(), "a")
            until(lambda service=service: service.asked or b"cannot send spans" in broker.log(), "the first export")
            eq(bool(service.asked), is_accepted, f"{options}:")
            channel.c.end()


@check
def a_consul_server():
    for options, is_accepted in CASES[:2]:
        service = https_service(lambda kind, fields: "[]")
        conf = f"""
            cluster_formation.peer_discovery_backend = consul
            cluster_formation.consul.scheme = https
            cluster_formation.consul.host = 127.0.0.1
            cluster_formation.consul.port = {service.port}
        """
        broker = broker_with(conf, "cluster_formation.consul.ssl_options", options, wait=False)
        try:
            until(lambda service=service, log=broker.log: service.asked or b"certificate" in log(), "a request", 30)
            eq(bool(service.asked), is_accepted, f"{options}:")
        finally:
            broker.remove()


def receive_line(server, context):
    """None means that no client came, or that it gave up."""
    try:
        client = server.accept()[0]
        client.settimeout(PATIENCE)
        with context.wrap_socket(client, server_side=True) as tls:
            return "a line" if re.match(rb"\d+ <\d+>", tls.recv(4096)) else None
    except OSError as error:
        return "distrust" if "UNKNOWN_CA" in str(error) else None


@check
def a_syslog_server():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE, KEY)
    for options, is_accepted in CASES[:2]:
        with socket.create_server(("127.0.0.1", 0)) as server:
            conf = f"log.syslog = true\nlog.syslog.transport = tls\nlog.syslog.port = {server.getsockname()[1]}\n"
            server.settimeout(0.5)
            with broker_with(conf, "log.syslog.ssl_options", options) as broker:
                # The broker gives up a handshake that this test is too slow for, and tries again with a later line.
                def outcome():
                    connect(port=broker.port).close()
                    return receive_line(server, context)

                eq(until(outcome, "a handshake"), "a line" if is_accepted else "distrust")


main()
