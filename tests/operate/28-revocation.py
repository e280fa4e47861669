# SPDX-License-Identifier: Apache-2.0
# Each value of crl_check means what it means in Erlang's ssl, and no resumed session outlasts its certificate.
# timeout: 180
import datetime
import http.server
import itertools
import os
import socket
import ssl
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from broker import free_port
from configured import Configured
from harness import TOKKI, check, connect, eq, main, skip, unique, until
from login_service import LoginService
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")

directory = tempfile.TemporaryDirectory(prefix="tokkimq-tls-")
PEM = serialization.Encoding.PEM
REASONS = x509.ReasonFlags
BEGIN, TOMORROW = time.time() - 3600, time.time() + 86400


def date(seconds):
    return datetime.datetime.fromtimestamp(int(seconds), datetime.timezone.utc).replace(tzinfo=None)


def write(*parts, name=None):
    path = os.path.join(directory.name, name or unique("file"))
    with open(path + ".new", "wb") as file:
        file.write(b"".join(parts))
    os.rename(path + ".new", path)
    return path


class DistributionPoint(http.server.BaseHTTPRequestHandler):
    lists, asked, is_open = {}, [], threading.Event()

    def do_GET(self):
        self.asked.append(serial := int(self.path[1:]))
        self.is_open.wait()
        self.send_response_only(200 if serial in self.lists else 404)
        self.end_headers()
        if serial in self.lists:
            self.wfile.write(x509.load_pem_x509_crl(self.lists[serial]).public_bytes(serialization.Encoding.DER))


web = http.server.ThreadingHTTPServer(("127.0.0.1", 0), DistributionPoint)
threading.Thread(target=web.serve_forever, daemon=True).start()
DistributionPoint.is_open.set()


class Certificate:
    """`file` has its key and its chain, without the root."""

    def __init__(self, issuer=None, is_ca=False, end=TOMORROW, begin=BEGIN, name=None, serial=None, renews=None):
        self.key = renews.key if renews else ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name or unique("name"))])
        self.name = renews.name if renews else self.name
        self.serial, signer = serial or x509.random_serial_number(), issuer or self
        draft = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), self.serial, date(begin), date(end)
        )
        draft = draft.add_extension(x509.BasicConstraints(is_ca, None), True)
        draft = draft.add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), False)
        url = x509.UniformResourceIdentifier(f"http://127.0.0.1:{web.server_port}/{signer.serial}")
        points = x509.CRLDistributionPoints([x509.DistributionPoint([url], None, None, None)])
        draft = draft.add_extension(points, False)
        self.pem = draft.sign(signer.key, hashes.SHA256()).public_bytes(PEM)
        self.chain = self.pem + issuer.chain if issuer else b""
        key = self.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        self.file = write(self.chain, key)

    def revokes(self, *others, end=TOMORROW, begin=BEGIN, is_delta=False, reason=REASONS.key_compromise, only=None,
                is_odd=False):
        draft = x509.CertificateRevocationListBuilder(self.name, date(begin), date(end))
        draft = draft.add_extension(x509.CRLNumber(1 + is_delta), False)
        if is_delta:
            draft = draft.add_extension(x509.DeltaCRLIndicator(1), True)
        if is_odd:
            draft = draft.add_extension(x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3"), b"\5\0"), True)
        if only:
            scope = x509.IssuingDistributionPoint(None, None, False, False, frozenset(only), False, False)
            draft = draft.add_extension(scope, True)
        for other in others:
            entry = x509.RevokedCertificateBuilder(other.serial, date(BEGIN))
            draft = draft.add_revoked_certificate(entry.add_extension(x509.CRLReason(reason), False).build())
        return draft.sign(self.key, hashes.SHA256()).public_bytes(PEM)


root = Certificate(is_ca=True)
good, lost, silent, stale = (Certificate(root, True) for _ in range(4))
PEERS = {
    "valid": Certificate(good),
    "revoked": Certificate(good),
    "of a revoked CA": Certificate(lost),
    "without a list": Certificate(silent),
    "with an old list": Certificate(stale),
}
DistributionPoint.lists = {
    root.serial: root.revokes(lost),
    good.serial: good.revokes(PEERS["revoked"]),
    lost.serial: lost.revokes(),
    stale.serial: stale.revokes(end=BEGIN + 1),
}
LISTS = write(*DistributionPoint.lists.values())
DOWNLOADS = {"crl_sources.1": "http", "crl_sources.1.timeout": 60000}
ACCEPTED = {
    "true": ["valid"],
    "peer": ["valid", "of a revoked CA"],
    "best_effort": ["valid", "without a list", "with an old list"],
    "false": list(PEERS),
}


def listeners(crl_check, lists):
    """Returns the configuration and the ports of both kinds of listener: one on a worker thread, and one for HTTP."""
    ports = free_port(), free_port()
    options = {"certfile": PEERS["valid"].file, "keyfile": PEERS["valid"].file, "cacertfile": write(root.pem)}
    options |= {"verify": "verify_peer", "fail_if_no_peer_cert": "true", "crl_check": crl_check}
    options |= lists if isinstance(lists, dict) else {"crl_file": lists}
    conf = f"listeners.ssl.1 = {ports[0]}\nmanagement.ssl.port = {ports[1]}\n"
    for prefix in "ssl_options", "management.ssl":
        conf += "".join(f"{prefix}.{key} = {value}\n" for key, value in options.items())
    return conf, ports


class Visitor:
    """A client that resumes its last session."""

    def __init__(self, port, certificate, version=ssl.TLSVersion.TLSv1_3, options=0):
        self.port, self.session, self.context = port, None, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
        self.context.maximum_version = version
        self.context.options |= options
        self.context.load_cert_chain(certificate.file)

    def visit(self):
        try:
            plain = socket.create_connection(("127.0.0.1", self.port), 60)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.context.wrap_socket(plain, session=self.session) as link:
                link.sendall(b"GET /api/auth HTTP/1.0\r\n\r\n")  # AMQP's port answers with its protocol header.
                if not link.recv(1):
                    return "refused"
                self.session = link.session
                outcome = "resumed" if link.session_reused else "admitted"
                while link.recv(4096):  # OpenSSL forgets the session of a connection that was cut.
                    pass
                return outcome
        except OSError:
            return "refused"


@check
def each_value_for_listeners():
    for (value, accepted), lists in itertools.product(ACCEPTED.items(), [LISTS, DOWNLOADS]):
        conf, ports = listeners(value, lists)
        with Configured(conf):
            for port in ports:
                eq([name for name in PEERS if Visitor(port, PEERS[name]).visit() != "refused"], accepted, value)


@check
def best_effort_starts_without_any_list():
    with tempfile.TemporaryDirectory() as empty:
        conf, ports = listeners("best_effort", empty)
        with Configured(conf):
            eq(Visitor(ports[0], PEERS["valid"]).visit(), "admitted")


@check
def each_value_for_outgoing_connections():
    """One service shows the certificate that the test chooses, and closes each connection."""
    service = LoginService(lambda kind, fields: "allow management", PEERS["valid"].file)
    service.server.RequestHandlerClass.protocol_version = "HTTP/1.0"
    conf = "auth_backends.1 = http\n" + service.settings().replace("127.0.0.1", "localhost")
    sources = f'{{crl_file, "{LISTS}"}}', "{crl_cache, {ssl_crl_cache, {internal, [{http, 60000}]}}}"

    def is_trusted(broker, name):
        service.server.socket.context.load_cert_chain(PEERS[name].file)
        return Api(broker.http_port(), unique("user")).send("GET", "/whoami")[0] == 200

    for value, trusted in [(value, root.pem) for value in ACCEPTED] + [("true", root.pem + good.pem + lost.pem)]:
        for source in sources:
            options = f'{{crl_check, {value}}}, {{cacertfile, "{write(trusted)}"}}, {source}'
            with Configured(conf, f"[{{rabbitmq_auth_backend_http, [{{ssl_options, [{options}]}}]}}].") as broker:
                eq([name for name in PEERS if is_trusted(broker, name)], ACCEPTED[value], options)


@check
def a_download_holds_up_only_its_own_client():
    for name, outcome in ("revoked", "refused"), ("valid", "admitted"):
        conf, ports = listeners("peer", DOWNLOADS)
        conf += "handshake_timeout = 60000\n"
        with Configured(conf, options=["--shards=1"]) as broker, ThreadPoolExecutor() as pool:
            DistributionPoint.asked.clear()
            eq(Visitor(ports[0], Certificate(Certificate(is_ca=True))).visit(), "refused")
            DistributionPoint.is_open.clear()
            clients = visitors(ports[:1], [PEERS[name]])
            visits = [pool.submit(client.visit) for client in clients]
            try:
                until(lambda: DistributionPoint.asked, "the request for the list")
                connect(port=broker.port).close()
                assert not any(visit.done() for visit in visits)
            finally:
                DistributionPoint.is_open.set()
            eq({visit.result() for visit in visits} | outcomes(clients), {outcome})
            eq(set(DistributionPoint.asked), {good.serial})


@check
def a_shovel_downloads_lists():
    for name, word in ("valid", b""), ("revoked", b"certificate revoked"):
        conf = f"listeners.ssl.1 = {(port := free_port())}\nssl_options.certfile = {PEERS[name].file}\n"
        options = DOWNLOADS | {"crl_check": "true", "cacertfile": write(root.pem)}
        conf += "".join(f"amqp_client.ssl_options.{key} = {value}\n" for key, value in options.items())
        with Configured(conf, plugins="[rabbitmq_management, rabbitmq_shovel_management].") as broker:
            api = Api(broker.http_port())
            shovel = {"src-uri": "amqp://", "src-queue": "in", "dest-uri": f"amqps://localhost:{port}"}
            api.put("/parameters/shovel/%2F/s", {"value": shovel})
            until(lambda: word in broker.log() if word else "running" in [row["state"] for row in api.get("/shovels")])


@check
def lists_may_lie_in_several_places_and_tickets_can_be_off():
    options = {"crl_file": write(root.revokes()), "crl_sources.1": "dir", "crl_sources.1.path": directory.name}
    write(good.revokes(), name="0.r0")
    conf, ports = listeners("true", options | {"session_tickets": "disabled"})
    with Configured(conf):
        client = Visitor(ports[0], PEERS["valid"])
        eq([client.visit(), client.visit()], ["admitted"] * 2)


def visitors(ports, certificates):
    ways = (ssl.TLSVersion.TLSv1_3, 0), (ssl.TLSVersion.TLSv1_2, 0), (ssl.TLSVersion.TLSv1_2, ssl.OP_NO_TICKET)
    return [Visitor(port, certificate, *way) for port in ports for certificate in certificates for way in ways]


def outcomes(clients):
    return {client.visit() for client in clients}


@check
def a_revoked_certificate_resumes_no_session():
    conf, ports = listeners("true", write(root.revokes(), good.revokes(), name="changing"))
    with Configured(conf) as broker:
        clients = visitors(ports, [PEERS["valid"]])
        eq(outcomes(clients), {"admitted"})
        assert "resumed" in outcomes(clients)
        write(root.revokes(good), good.revokes(), name="changing")
        broker.ctl("reload")
        eq(outcomes(clients), {"refused"})


@check
def no_session_outlasts_its_certificate_its_ca_or_its_list():
    conf, ports = listeners("true", write(root.revokes(), name="ending"))
    with Configured(conf) as broker:
        for seconds in 3, 10, 30:  # A slow machine needs longer for the visits before the end.
            end = int(time.time()) + seconds
            ending = Certificate(root, True, end)
            write(root.revokes(), good.revokes(), ending.revokes(), silent.revokes(end=end), name="ending")
            broker.ctl("reload")
            lasting = visitors(ports, [PEERS["valid"]])
            clients = visitors(ports, [Certificate(good, end=end), Certificate(ending), Certificate(silent)])
            before = outcomes(lasting + clients) | outcomes(clients)
            if before == {"admitted", "resumed"}:
                break
        eq(before, {"admitted", "resumed"})
        while time.time() < end + 1:  # Each resumption of TLS 1.3 brings a new ticket.
            outcomes(clients[::3])
            time.sleep(0.3)
        eq(outcomes(clients), {"refused"})
        eq(outcomes(lasting) - {"admitted"}, {"resumed"})


def serving(certificate, authorities=b""):
    port = free_port()
    conf = f"listeners.ssl.1 = {port}\nssl_options.certfile = {certificate}\nssl_options.keyfile = {certificate}\n"
    if authorities:
        conf += f"ssl_options.cacertfile = {write(authorities)}\nssl_options.verify = verify_peer\n"
    return conf, port


def certificate_findings(broker):
    entries = Api(broker.http_port()).get("/findings")
    return {entry["cause"] for entry in entries if entry["kind"] == "certificate"} - {"expiring"}


@check
def two_cas_with_one_name_both_count_and_a_third_does_not():
    old, new, stranger = (Certificate(is_ca=True, name="CA") for _ in range(3))
    conf, port = serving(PEERS["valid"].file, old.pem + new.pem)
    service = LoginService(lambda kind, fields: "allow management", PEERS["valid"].file)
    service.server.RequestHandlerClass.protocol_version = "HTTP/1.0"
    conf += "auth_backends.1 = http\n" + service.settings().replace("127.0.0.1", "localhost")
    with Configured(conf + f"\nauth_http.ssl_options.cacertfile = {write(old.pem, new.pem)}") as broker:
        for authority, is_trusted in (old, True), (new, True), (stranger, False):
            eq(Visitor(port, Certificate(authority)).visit(), "admitted" if is_trusted else "refused")
            service.server.socket.context.load_cert_chain(Certificate(authority).file)
            eq(Api(broker.http_port(), unique("user")).send("GET", "/whoami")[0] == 200, is_trusted)


@check
def each_of_two_cas_with_one_name_has_its_own_list():
    authorities = [Certificate(is_ca=True, name="CA") for _ in range(2)]
    serials = (1, 2), (3, 1)
    clients = [[Certificate(authority, serial=one) for one in pair] for authority, pair in zip(authorities, serials)]
    lists = [authority.revokes(revoked) for authority, (_, revoked) in zip(authorities, clients)]
    for crl_check, count, wanted in (
        ("true", 2, [True, False, True, False]),
        ("best_effort", 2, [True, False, True, False]),
        ("true", 1, [True, False, False, False]),
        ("best_effort", 1, [True, False, True, True]),
    ):
        conf, port = serving(PEERS["valid"].file, b"".join(authority.pem for authority in authorities))
        conf += f"ssl_options.crl_check = {crl_check}\nssl_options.crl_file = {write(*lists[:count])}"
        with Configured(conf):
            for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
                seen = [Visitor(port, client, version).visit() == "admitted" for pair in clients for client in pair]
                eq(seen, wanted, f"{crl_check} with {count}")


@check
def the_new_key_of_a_ca_revokes_for_the_old_one():
    old, new, stranger = (Certificate(is_ca=True, name="CA") for _ in range(3))
    counted, drawn, valid = Certificate(old, serial=1), Certificate(old), Certificate(old)
    conf, port = serving(PEERS["valid"].file, old.pem + new.pem)
    conf += f"ssl_options.crl_check = best_effort\nssl_options.crl_file = {write(old.revokes(), name='rollover')}"
    with Configured(conf) as broker:
        for lists, wanted in (
            ([new.revokes(counted, drawn), stranger.revokes(valid)], ["refused", "refused", "admitted"]),
            ([new.revokes(counted, drawn), old.revokes()], ["admitted", "refused", "admitted"]),
        ):
            write(*lists, name="rollover")
            broker.ctl("reload")
            eq([Visitor(port, client).visit() for client in (counted, drawn, valid)], wanted)


@check
def a_ca_counts_by_its_second_certificate_if_the_first_is_revoked():
    second = Certificate(root, True, renews=lost)
    lists = write(root.revokes(lost), lost.revokes())
    for authorities, outcome in (lost.pem + second.pem, "admitted"), (lost.pem, "refused"):
        conf, port = serving(PEERS["valid"].file, root.pem + authorities)
        with Configured(conf + f"ssl_options.crl_check = true\nssl_options.crl_file = {lists}"):
            eq(Visitor(port, Certificate(second)).visit(), outcome)


@check
def a_download_and_a_file_both_count():
    conf, ports = listeners("true", DOWNLOADS | {"crl_file": write(good.revokes(client := Certificate(good)))})
    with Configured(conf):
        for port in ports:
            seen = [Visitor(port, one).visit() for one in (client, PEERS["revoked"], PEERS["valid"])]
            eq(seen, ["refused", "refused", "admitted"])


@check
def a_bad_list_holds_up_no_other_and_its_revocations_stay():
    def outcomes_after_reload():
        broker.ctl("reload")
        return [Visitor(ports[0], one).visit() for one in (first, second, PEERS["valid"])]

    first, second = Certificate(good), Certificate(silent)
    os.mkdir(hashed := os.path.join(directory.name, "hashed"))
    write(good.revokes(first), name="hashed/1.r0"), write(silent.revokes(), name="hashed/2.r0")
    conf, ports = listeners("best_effort", hashed)
    with Configured(conf) as broker:
        os.symlink("deleted", f"{hashed}/0.r0")
        write(b"<html>", name="hashed/1.r0"), write(silent.revokes(second), name="hashed/2.r0")
        eq(outcomes_after_reload(), ["refused", "refused", "admitted"])
        write(good.revokes(begin=BEGIN + 60), name="hashed/1.r0")
        eq(outcomes_after_reload(), ["admitted", "refused", "admitted"])
    with Configured(conf, starts=False) as broker:
        assert "hashed/0.r0" in broker.refused()
    conf, ports = listeners("peer", hashed)
    with Configured(conf) as broker:
        assert b"hashed/0.r0" in broker.log()
        eq(outcomes_after_reload(), ["admitted", "refused", "admitted"])


@check
def any_list_of_its_ca_can_revoke_a_certificate():
    client, later, hold = PEERS["revoked"], BEGIN + 60, REASONS.certificate_hold
    others = set(REASONS) - {hold, REASONS.unspecified, REASONS.remove_from_crl}
    conf, port = serving(PEERS["valid"].file, root.pem)
    conf += f"ssl_options.crl_check = peer\nssl_options.crl_file = {write(good.revokes(), name='several')}"
    with Configured(conf) as broker:
        for number, (lists, outcome) in enumerate((
            ([good.revokes(client), good.revokes(begin=later, is_delta=True)], "refused"),
            ([good.revokes(client, reason=hold), good.revokes(begin=later, is_delta=True)], "refused"),
            ([good.revokes(), good.revokes(client, begin=later, is_delta=True)], "refused"),
            ([good.revokes(), good.revokes(client)], "refused"),
            ([good.revokes(), good.revokes(client, begin=TOMORROW - 1)], "refused"),
            ([good.revokes(client, reason=hold), good.revokes(begin=later)], "admitted"),
            ([good.revokes(), good.revokes(client, reason=hold, is_delta=True)], "refused"),
            ([good.revokes(client, reason=hold), good.revokes(begin=TOMORROW - 1)], "refused"),
            ([good.revokes(client, reason=hold), good.revokes(begin=later, is_odd=True)], "refused"),
            ([good.revokes(client, reason=hold, only={hold}), good.revokes(begin=later, only=others)], "refused"),
            ([good.revokes(client, reason=hold), good.revokes(client, is_delta=True, reason=REASONS.remove_from_crl)],
             "admitted"),
        )):
            write(*lists, name="several")
            broker.ctl("reload")
            eq([Visitor(port, one).visit() for one in (client, PEERS["valid"])], [outcome, "admitted"], number)
        write(good.revokes(is_delta=True), name="several")
        broker.ctl("reload")
        eq(Visitor(port, PEERS["valid"]).visit(), "refused", "a delta without its base")


def is_trusted_at(port):
    context = ssl.create_default_context(cadata=root.pem.decode())
    context.verify_flags = ssl.VERIFY_DEFAULT
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost"):
            return True
    except ssl.SSLCertVerificationError:
        return False


@check
def intermediate_cas_come_from_cacertfile_and_stay_with_their_certificate():
    for verify in "verify_none", "verify_peer":
        port, own, renewed = free_port(), PEERS["valid"], PEERS["without a list"]
        options = {"certfile": write(own.pem, name="leaf"), "keyfile": own.file, "verify": verify}
        options["cacertfile"] = write(root.pem, good.pem, name="cas")
        conf = f"listeners.ssl.1 = {port}\n" + "".join(f"ssl_options.{key} = {options[key]}\n" for key in options)
        with Configured(conf) as broker:
            assert is_trusted_at(port)
            write(renewed.pem, name="leaf"), write(root.pem, silent.pem, name="cas")  # The new key is missing.
            broker.ctl("reload")
            assert is_trusted_at(port)


@check
def an_outgoing_connection_sends_its_intermediate_ca_too():
    own = PEERS["valid"]
    for verify in "verify_none", "verify_peer":
        conf, port = serving(own.file, root.pem)
        options = {"certfile": write(own.pem), "keyfile": own.file, "cacertfile": write(root.pem, good.pem)}
        query = "&".join(f"{key}={value}" for key, value in options.items())
        with Configured(conf, plugins="[rabbitmq_management, rabbitmq_shovel_management].") as broker:
            api, uri = Api(broker.http_port()), f"amqps://localhost:{port}?{query}&verify={verify}"
            api.put("/parameters/shovel/%2F/s", {"value": {"src-uri": "amqp://", "src-queue": "in", "dest-uri": uri}})
            until(lambda: "running" in [row["state"] for row in api.get("/shovels")], verify)


@check
def a_port_sends_the_renewal_of_its_ca_when_that_is_valid():
    own, change = PEERS["valid"], int(time.time()) + 3
    versions = [Certificate(root, True, renews=good, **dates) for dates in ({"begin": TOMORROW - 1}, {"end": change})]
    versions.append(Certificate(root, True, renews=good, begin=change))
    options = {"certfile": write(own.pem), "keyfile": own.file, "cacertfile": write(*[one.pem for one in versions])}
    conf = f"listeners.ssl.1 = {(port := free_port())}\n"
    with Configured(conf + "".join(f"ssl_options.{key} = {options[key]}\n" for key in options)) as broker:
        until(lambda: time.time() > change + 1, "the end of the old certificate")
        broker.ctl("reload")
        assert is_trusted_at(port)


@check
def a_new_list_does_not_wait_for_a_usable_certificate():
    with open(PEERS["valid"].file, "rb") as valid, open(Certificate(root, begin=TOMORROW - 1).file, "rb") as early:
        conf, port = serving(write(valid.read(), name="own"), root.pem)
        unusable = early.read(), b"damaged"
    conf += f"ssl_options.crl_check = peer\nssl_options.crl_file = {write(good.revokes(), name='list')}"
    with Configured(conf) as broker:
        for text in unusable:
            client = Certificate(good)
            eq(Visitor(port, client).visit(), "admitted")
            write(text, name="own"), write(good.revokes(client), name="list")
            broker.ctl("reload")
            eq([Visitor(port, one).visit() for one in (client, PEERS["valid"])], ["refused", "admitted"])
            eq(ssl.get_server_certificate(("127.0.0.1", port)).encode(), PEERS["valid"].pem)


@check
def a_renewal_replaces_a_valid_certificate_only_by_a_valid_one():
    def renew(certificate):
        with open(certificate.file, "rb") as file:
            return write(file.read(), name="renewed")

    def served():
        return ssl.get_server_certificate(("127.0.0.1", port)).encode()

    conf, port = serving(renew(PEERS["valid"]))
    with Configured(conf) as broker:
        for wrong, reason in ({"end": BEGIN + 1}, "it has expired"), ({"begin": TOMORROW - 1}, "not valid yet"):
            renew(Certificate(root, **wrong))
            broker.ctl("reload")
            until(lambda: reason.encode() in broker.log(), reason)
            eq(served(), PEERS["valid"].pem)
        renew(Certificate(Certificate(root, True, end=BEGIN + 1)))
        broker.ctl("reload")
        eq(served(), PEERS["valid"].pem, "with an expired CA")
        renew(early := Certificate(root, begin=time.time() + 2))
        until(lambda: broker.ctl("reload") is not None and served() == early.pem, "the new certificate")


@check
def dates_that_keep_clients_out_are_findings():
    current = root.revokes(), good.revokes()
    for crl_check, lists, wanted in (
        ("true", (*current, stale.revokes(end=BEGIN + 1)), {"crl_expired"}),
        ("true", (*current, stale.revokes(end=time.time() + 300), root.revokes(end=BEGIN + 1)), {"crl_expiring"}),
        ("best_effort", (*current, stale.revokes(end=BEGIN + 1)), set()),
    ):
        conf, _ = listeners(crl_check, write(*lists))
        early = Certificate(root, begin=TOMORROW - 1).file
        conf += f"prometheus.ssl.port = {free_port()}\n"
        conf += f"prometheus.ssl.certfile = {early}\nprometheus.ssl.keyfile = {early}"
        with Configured(conf, plugins="[rabbitmq_management,rabbitmq_prometheus].") as broker:
            eq(until(lambda: certificate_findings(broker)), {"not_yet_valid"} | wanted)


main()
