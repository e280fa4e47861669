# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# auth_backends = ldap: a directory knows people and groups; what they may do is asked by RabbitMQ's queries.
import socket
import tempfile
import threading

from broker import TokkiMQ, free_port
from certificates import Authority
from directory import BASE, ROOT, SLAPD, Directory
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")
if not SLAPD:
    skip("there is no slapd")

directory = Directory(
    people={"gina": "gina's", "hugo": "hugo's", "ida, the + 1st": "ida's", "*": "star's"},
    groups={"staff": ["gina"], "guests": ["hugo", "*"], "all": ["cn=staff"], "circle": ["cn=round"], "round": ["cn=circle", "gina"]},
)
GROUPS = f"ou=groups,{BASE}"
SERVER = f"auth_backends.1 = ldap\nauth_backends.2 = internal\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {directory.port}\n"
PEOPLE = f"auth_ldap.user_dn_pattern = cn=${{username}},ou=people,{BASE}\n"


class Configured(TokkiMQ):
    """With these lines, and perhaps an advanced.config."""

    def __init__(self, text, terms=None):
        self.place = tempfile.TemporaryDirectory(prefix="tokkimq-test-")
        path = os.path.join(self.place.name, "rabbitmq.conf")
        with open(path, "w") as file:
            file.write(text)
        more = os.path.join(self.place.name, "advanced.config")
        with open(more, "w") as file:
            file.write(terms or "[].")
        os.environ["RABBITMQ_ADVANCED_CONFIG_FILE"] = more
        super().__init__(options=["--config", path, "--shards", "2"])

    def enter(self, user, password, **more):
        return connect(port=self.port, user=user, password=password, **more)

    def refuses(self, user, password, why=None, **more):
        try:
            self.enter(user, password, **more).close()
        except (Closed, OSError, TimeoutError):
            if why:
                until(lambda: why.encode() in self.log(), f"the log says {why!r}")
            return
        assert False, f"{user} came in"


@check
def people_log_in():
    with Configured(SERVER + PEOPLE) as broker:
        for user, password in (("gina", "gina's"), ("ida, the + 1st", "ida's"), ("guest", "guest")):
            c = broker.enter(user, password)
            c.channel().queue()
            c.close()
        broker.refuses("gina", "hugo's")
        broker.refuses("gina", "")
        broker.refuses("nobody", "x")
        broker.refuses("gina,ou=people", "gina's")  # no part of a name
        broker.refuses("*", "gina's")


@check
def requests_are_logged_and_idle_connections_replaced():
    def own_ports():
        with open("/proc/net/tcp") as table:
            return {row[1] for row in map(str.split, table) if row[2:4] == [f"0100007F:{directory.port:04X}", "01"]}

    with Configured(SERVER + PEOPLE + "auth_ldap.log = network_unsafe\nauth_ldap.idle_timeout = 1\n") as broker:
        broker.enter("gina", "gina's").close()
        first = own_ports()
        until(lambda: broker.refuses("gina", "wrong") or first - own_ports(), "the end of the first connection")
        until(lambda: b"LDAP bind" in broker.log(), "the bind in the log")
        assert b"gina's" not in broker.log()


@check
def queries_decide():
    terms = """[{rabbitmq_auth_backend_ldap, [
        {group_lookup_base, "GROUPS"},
        {vhost_access_query, {'or', [{in_group, "cn=staff,GROUPS"}, {in_group, "cn=guests,GROUPS", "member"}]}},
        {resource_access_query,
            {for, [{permission, configure, {in_group_nested, "cn=all,GROUPS"}},
                   {permission, write, {'and', [{'not', {equals, "${name}", "closed"}}, {match, "${name}", "^(amq|mine)"}]}},
                   {permission, read, {match, {attribute, "${user_dn}", "cn"}, "^gina$"}}]}},
        {topic_access_query, {equals, "${routing_key}", "of-${username}"}},
        {tag_queries, [{administrator, {in_group, "cn=staff,GROUPS"}}, {monitoring, {constant, false}}]}
    ]}].""".replace("GROUPS", GROUPS)
    with Configured(SERVER + PEOPLE, terms) as broker:
        c = broker.enter("gina", "gina's")
        ch = c.channel()
        ch.queue("mine")
        eq(ch.get("mine"), None)
        ch.publish("closed", "k", b"")
        ch.closed(403, "ACCESS_REFUSED - write access to exchange 'closed' in vhost '/' refused for user 'gina'", "basic.publish")
        ch.publish("amq.topic", "of-gina", b"")
        ch.publish("amq.topic", "of-hugo", b"")
        ch.closed(403, "ACCESS_REFUSED - write access to topic 'of-hugo' in exchange 'amq.topic' in vhost '/' refused for user 'gina'", "basic.publish")
        c.close()
        c = broker.enter("hugo", "hugo's")
        ch = c.channel()
        ch.refused(403, "ACCESS_REFUSED - configure access to queue 'mine' in vhost '/' refused for user 'hugo'", "queue.declare", queue="mine")
        c.close()
        broker.refuses("ida, the + 1st", "ida's")  # is in no group


@check
def groups_in_a_circle_end():
    query = f'auth_ldap.queries.vhost_access = {{in_group_nested, "cn=staff,{GROUPS}"}}\nauth_ldap.group_lookup_base = {GROUPS}\n'
    with Configured(SERVER + PEOPLE + query) as broker:
        broker.enter("gina", "gina's").close()
        broker.refuses("hugo", "hugo's", "access to vhost '/' refused for user 'hugo'")


@check
def entries_are_looked_up():
    text = f"""{SERVER}
auth_ldap.dn_lookup_attribute = uid
auth_ldap.dn_lookup_base = ou=people,{BASE}
auth_ldap.dn_lookup_bind.user_dn = {ROOT}
auth_ldap.dn_lookup_bind.password = secret
auth_ldap.other_bind.user_dn = {ROOT}
auth_ldap.other_bind.password = secret
auth_ldap.queries.tags = [{{administrator, {{in_group, "cn=staff,{GROUPS}"}}}}]
"""
    with Configured(text) as broker:
        broker.enter("gina-id", "gina's").close()
        broker.refuses("gina-id", "hugo's")
        broker.refuses("*", "gina's")
        broker.refuses("gina*", "gina's")
        broker.refuses("x)(uid=gina-id", "gina's")
    terms = f'[{{rabbitmq_auth_backend_ldap, [{{dn_lookup_bind, {{"{ROOT}", "PASSWORD"}}}}]}}].'
    with Configured(text, terms.replace("PASSWORD", "wrong")) as broker:
        broker.refuses("gina-id", "gina's")
        until(lambda: b"refused the broker's own bind" in broker.log(), "the pair of the term is used")


@check
def groups_that_contain_each_other():
    colours = ["red", "green", "blue", "grey"]
    groups = {name: ["gina", *(f"cn={other}" for other in colours if other != name)] for name in colours}
    groups.update({f"level{i}": [f"cn=level{i - 1}" if i else "cn=red"] for i in range(25)})
    circles = Directory({"gina": "gina's"}, groups)
    text = f"{PEOPLE}auth_backends.1 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {circles.port}\nauth_ldap.group_lookup_base = {GROUPS}\n"
    query = f"""{{'and', [{{'not', {{in_group_nested, "cn=none,{GROUPS}"}}}}, {{in_group_nested, "cn=level24,{GROUPS}"}}]}}"""
    try:
        with Configured(f"{text}auth_ldap.queries.vhost_access = {query}\n") as broker:
            broker.enter("gina", "gina's").close()
    finally:
        circles.stop()


@check
def over_tls():
    authority, stranger = Authority("ca"), Authority("stranger")
    certificate, key = authority.sign("localhost")
    secured = Directory({"gina": "gina's"}, {}, f"TLSCACertificateFile {authority.file}\nTLSCertificateFile {certificate}\nTLSCertificateKeyFile {key}")
    text = f"{PEOPLE}auth_backends.1 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {secured.port}\nauth_ldap.use_starttls = true\n"
    try:
        with Configured(f"{text}auth_ldap.ssl_options.cacertfile = {authority.file}\n") as broker:
            broker.enter("gina", "gina's").close()
        with Configured(f"{text}auth_ldap.ssl_options.cacertfile = {stranger.file}\n") as broker:
            broker.refuses("gina", "gina's", "Connect error")
        with Configured(f"{text}auth_ldap.ssl_options.verify = verify_none\n") as broker:
            broker.enter("gina", "gina's").close()
    finally:
        secured.stop()


@check
def a_server_that_is_silent():
    """It takes connections and never answers; internal users, asked first, do not notice."""
    with socket.create_server(("127.0.0.1", free_port())) as silent:
        port = silent.getsockname()[1]
        text = "auth_backends.1 = internal\nauth_backends.2 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.timeout = 3000\n"
        with Configured(f"{text}auth_ldap.port = {port}\n{PEOPLE}") as broker:
            waiting = threading.Thread(target=broker.refuses, args=("gina", "gina's", "does not answer"))
            waiting.start()
            broker.enter("guest", "guest").close()
            waiting.join()


@check
def a_handshake_that_hangs():
    """The library would try to read without a rest and without an end, also while the broker stops."""
    with socket.create_server(("127.0.0.1", free_port())) as silent:
        port = silent.getsockname()[1]
        text = "auth_backends.1 = internal\nauth_backends.2 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.use_ssl = true\n"
        with Configured(f"{text}auth_ldap.port = {port}\nauth_ldap.timeout = 2000\n{PEOPLE}") as broker:
            broker.refuses("gina", "gina's", "does not answer")


@check
def a_server_that_comes_back():
    query = f'auth_ldap.queries.resource_access = {{in_group, "cn=staff,{GROUPS}"}}\n'
    with Configured(SERVER + PEOPLE + query) as broker:
        ch = broker.enter("gina", "gina's").channel()
        queue = ch.queue()
        ch.get(queue)
        directory.stop()
        broker.refuses("gina", "gina's", "does not answer")
        until(lambda: ch.get(queue) or b"keeps a permission" in broker.log(), "the use of the old answer", patience=40)
        ch.refused(403, re.compile("configure access to queue 'new'"), "queue.declare", queue="new")
        directory.start()
        broker.enter("gina", "gina's").close()


try:
    main()
finally:
    directory.stop()
