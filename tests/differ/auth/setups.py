# SPDX-License-Identifier: Apache-2.0
"""The settings that RabbitMQ's guides show, each with the logins that tell its parts apart."""
import collections
import contextlib
import time

from actions import (
    AMQP091,
    DECLARE,
    EACH_PROTOCOL,
    EVERYTHING,
    GET,
    GET_SECRET,
    LIST_QUEUES,
    LOST_WILL,
    MQTT_PUBLISH,
    MQTT_SUBSCRIBE,
    PUBLISH,
    STOMP_SEND,
    WHOAMI,
    WILL,
    Outage,
    Will,
)
from backends import GREETINGS, PASSWORD
from directory import BASE, ROOT
from sides import INTERNAL_PASSWORD
from tokens import encoded

Setup = collections.namedtuple("Setup", "name conf logins terms", defaults=["[]."])
SHORT = [PUBLISH, WHOAMI]


class Login:
    """`password` may be a function that makes it. None stands for a client certificate."""

    def __init__(self, user, password, actions, vhost="/", name=None):
        self.user, self.password, self.actions, self.vhost = user, password, actions, vhost
        self.name = (name or user) + (f" in {vhost}" if vhost != "/" else "")

    def secret(self):
        return self.password() if callable(self.password) else self.password


def rules(*backends):
    """The internal backend comes first, or last if a rule has it check passwords. A pair is authn and authz."""
    checks_passwords = any(rule[0] == "internal" for rule in backends)
    lines = []
    for i, rule in enumerate([*backends, "internal"] if checks_passwords else ["internal", *backends], 1):
        parts = {"": rule} if isinstance(rule, str) else {".authn": rule[0], ".authz": rule[1]}
        lines += [f"auth_backends.{i}{part} = {name}\n" for part, name in parts.items()]
    return "".join(lines)


def keys(prefix, **values):
    """Two underscores in a name stand for a dot."""
    return "".join(f"{prefix}.{name.replace('__', '.')} = {value}\n" for name, value in values.items())


# ---- an HTTP service


def service(backends, url, method="get", redirect=""):
    paths = {f"{kind}_path": f"{url}/{redirect}{kind}" for kind in ("user", "vhost", "resource", "topic")}
    trust = dict(ssl_options__cacertfile=backends.authority.file, ssl_options__verify="verify_peer")
    return keys("auth_http", http_method=method, **paths, **trust)


def http_setups(backends):
    plain, secure = backends.plain_url, backends.secure_url
    wills = [WILL, Will("leaves a closed will", "closed/will"), LOST_WILL]
    anna = Login("anna", PASSWORD, SHORT)
    yield Setup(
        "http",
        rules("http") + service(backends, plain),
        [
            Login("anna", PASSWORD, EVERYTHING + wills),
            Login("bert", PASSWORD, EVERYTHING, "shop"),
            Login("boss", PASSWORD, [LIST_QUEUES], "shop"),
            Login("anna", "wrong", EACH_PROTOCOL, name="wrong password"),
            Login("anna", "", [PUBLISH], name="empty password"),
            Login("anna", PASSWORD, [PUBLISH, MQTT_PUBLISH, STOMP_SEND], "nowhere"),
            Login("anna", None, [PUBLISH], name="certificate"),
            *(Login(user, PASSWORD, SHORT) for user in GREETINGS if user != "anna"),
        ],
    )
    yield Setup("http outage", rules("http") + service(backends, plain), [Login("anna", PASSWORD, [Outage()])])
    yield Setup(
        "http by POST and TLS",
        rules("http") + service(backends, secure, "post"),
        [Login("anna", PASSWORD, EACH_PROTOCOL, "shop"), Login("a b&c/ü", PASSWORD, SHORT)],
    )
    for name, url, method, redirect in [
        ("redirect", plain, "get", "302-http-"),
        ("redirect of a POST", plain, "post", "307-https-"),
        ("redirect away from TLS", secure, "get", "302-http-"),
    ]:
        yield Setup(f"http {name}", rules("http") + service(backends, url, method, redirect), [anna])
    yield Setup(
        "http for passwords only",
        rules(("http", "internal")) + service(backends, plain),
        [Login("anna", PASSWORD, [*EACH_PROTOCOL, GET_SECRET]), Login("bert", PASSWORD, SHORT)],
    )
    yield Setup(
        "http for permissions only",
        rules(("internal", "http")) + service(backends, plain),
        [Login("anna", INTERNAL_PASSWORD, [*EACH_PROTOCOL, GET_SECRET])],
    )
    cache = keys("auth_cache", cached_backend="http", cache_ttl=600000)
    yield Setup(
        "http behind a cache",
        rules("cache") + cache + service(backends, plain),
        [
            Login("anna", PASSWORD, [PUBLISH, MQTT_PUBLISH, GET_SECRET]),
            Login("anna", PASSWORD, [PUBLISH, MQTT_PUBLISH, GET_SECRET], name="again"),
            Login("anna", "wrong", [PUBLISH], name="wrong password"),
        ],
    )


# ---- a directory

PEOPLE, GROUPS = f"ou=people,{BASE}", f"ou=groups,{BASE}"
BY_DN = dict(user_dn_pattern=f"cn=${{username}},{PEOPLE}")
ADMINS = f'{{in_group, "cn=admins,{GROUPS}"}}'
MEMBERS = f'{{vhost_access_query, {{in_group, "cn=${{vhost}}-users,{GROUPS}"}}}}'
TAGS = f"{{tag_queries, [{{administrator, {ADMINS}}}, {{management, {{constant, true}}}}]}}"
OF_THE_GUIDE = f"""{MEMBERS}, {TAGS},
    {{resource_access_query, {{for, [
        {{permission, configure, {ADMINS}}},
        {{permission, write, {{for, [{{resource, queue, {ADMINS}}}, {{resource, exchange, {{constant, true}}}}]}}}},
        {{permission, read, {{for, [{{resource, exchange, {ADMINS}}}, {{resource, queue, {{constant, true}}}}]}}}}]}}}},
    {{topic_access_query, {{for, [{{permission, write, {{match, {{string, "${{routing_key}}"}}, {{string, "^a"}}}}}},
                                {{permission, read, {{constant, true}}}}]}}}}"""
# Each of these decides a tag of its name, so one login shows them all.
TAG_QUERIES = {
    "exists": f'{{exists, "ou=shop,ou=vhosts,{BASE}"}}',
    "absent": f'{{exists, "ou=none,ou=vhosts,{BASE}"}}',
    "nested": f'{{in_group_nested, "cn=top,{GROUPS}"}}',
    "nested_once": f'{{in_group_nested, "cn=all,{GROUPS}", "member", single_level}}',
    "by_attribute": f'{{in_group, "cn=admins,{GROUPS}", "owner"}}',
    "described": '{equals, {attribute, "${user_dn}", "description"}, {string, "can-declare-queues"}}',
    "matched": '{match, {attribute, "${user_dn}", "description"}, "^RMQ-s"}',
    "matched_by": '{match, "open", {attribute, "${user_dn}", "title"}}',
    "lists": '{match, {attribute, "${user_dn}", "description"}, {attribute, "${user_dn}", "description"}}',
    "same_lists": '{equals, {attribute, "${user_dn}", "title"}, {attribute, "${user_dn}", "title"}}',
    "empty": '{match, "${username}", ""}',
    "no_vhost": '{match, "shop", "^${vhost}"}',
    "either": f'{{\'or\', [{{in_group, "cn=none,{GROUPS}"}}, {{equals, "${{username}}", "bert"}}]}}',
    "both": f"{{'and', [{ADMINS}, {{'not', {{equals, \"${{username}}\", \"bert\"}}}}]}}",
    "management": "{constant, true}",
}


def ldap_setups(backends):
    def setup(name, settings, queries, logins, rule="ldap", more=""):
        conf = rules(rule) + keys("auth_ldap", servers__1="127.0.0.1", port=backends.front.port, **settings) + more
        return Setup(f"ldap {name}", conf, logins, f"[{{rabbitmq_auth_backend_ldap, [{queries}]}}].")

    def person(user, actions=SHORT, vhost="/"):
        return Login(user, "ldap-secret", actions, vhost)

    wrong = Login("anna", "wrong", SHORT, name="wrong password")
    certified = Login("anna", None, [PUBLISH], name="certificate")
    as_root = dict(other_bind__user_dn=ROOT, other_bind__password="secret")
    by_mail = dict(dn_lookup_attribute="mail", dn_lookup_base=PEOPLE)
    yield setup(
        "as in the guide",
        BY_DN,
        OF_THE_GUIDE,
        [
            person("anna", EVERYTHING + [WILL], "/"),
            person("bert", [*AMQP091, MQTT_SUBSCRIBE, WHOAMI]),
            person("bert", EACH_PROTOCOL, "shop"),
            person("doe, jo", vhost="shop"),
            person("nobody"),
            wrong,
            certified,
            Login("anna", "", SHORT, name="empty password"),
        ],
    )
    yield setup(
        "with defaults",
        {},
        "",
        [person(f"cn=anna,{PEOPLE}"), person("anna"), person("anna@shop.example", [*SHORT, WILL, LOST_WILL])],
    )
    yield setup(
        "with a bind pattern alone",
        dict(user_bind_pattern="${username}@shop.example"),
        "",
        [person("anna", EACH_PROTOCOL), person("a+b"), wrong],
        ("ldap", "internal"),
    )
    yield setup(
        "with a bind pattern and no DN",
        dict(user_bind_pattern="${username}@shop.example"),
        "",
        [person("anna", [PUBLISH, WILL])],
    )
    yield setup(
        "with both patterns",
        dict(user_bind_pattern="${username}@shop.example", **BY_DN),
        f"{MEMBERS}, {TAGS}",
        [person("anna"), person("bert", vhost="shop")],
    )
    yield setup(
        "with a domain",
        dict(
            user_bind_pattern="${ad_user}@shop.example",
            user_dn_pattern="${ad_user}",
            dn_lookup_attribute="cn",
            dn_lookup_base=PEOPLE,
        ),
        f'{TAGS}, {{vhost_access_query, {{equals, "${{ad_domain}}", "SHOP"}}}}',
        [person("SHOP\\anna"), person("SHOP\\a+b"), person("OTHER\\bert")],
    )
    yield setup(
        "with a lookup after the bind",
        by_mail,
        f"{MEMBERS}, {TAGS}",
        [person("anna@shop.example"), person("a.b@shop.example")],
    )
    yield setup(
        "with a lookup before the bind",
        dict(dn_lookup_bind__user_dn=ROOT, dn_lookup_bind__password="secret", **by_mail, **as_root),
        f"{MEMBERS}, {TAGS}",
        [person("anna@shop.example"), person("nobody@shop.example"), person("*")],
    )
    yield setup(
        "with anonymous binds",
        dict(dn_lookup_bind="anon", other_bind="anon", **by_mail),
        f"{MEMBERS}, {TAGS}",
        [person("anna@shop.example"), person("bert@shop.example", vhost="shop")],
    )
    yield setup(
        "with certificates",
        dict(dn_lookup_attribute="cn", dn_lookup_base=PEOPLE, **as_root),
        f"{MEMBERS}, {{user_bind_pattern, none}}",
        [certified, Login("nobody", None, [PUBLISH], name="stranger")],
    )
    tags = ", ".join(f"{{{name}, {query}}}" for name, query in TAG_QUERIES.items())
    yield setup(
        "with each kind of query",
        dict(group_lookup_base=GROUPS, **BY_DN),
        f"{{tag_queries, [{tags}]}}",
        [person("anna", [WHOAMI]), person("bert", [WHOAMI])],
    )
    yield setup(
        "with variables",
        BY_DN,
        """
        {tag_queries, [{management, {equals, "${vhost}", "shop"}}]},
        {vhost_access_query, {'not', {equals, "${client_id}", ""}}},
        {resource_access_query, {'or', [{match, "${name}", "^(amq|mqtt-subscription-${client_id})"},
                                        {match, "${name}", "^${client_id}"}]}},
        {topic_access_query, {'or', [{match, "device-7", "^${variable_map.client_id}"},
                                     {match, "axb", "^${username}$"}]}}""",
        [
            person("anna", [GET, PUBLISH, MQTT_PUBLISH, MQTT_SUBSCRIBE, LIST_QUEUES]),
            person("a.b", [PUBLISH]),
            person("anna", [LIST_QUEUES], "shop"),
        ],
    )
    yield setup(
        "with negations",
        BY_DN,
        f"""
        {{resource_access_query, {{for, [
            {{permission, read, {{'not', {{in_group, "cn=none,{GROUPS}"}}}}}},
            {{permission, write, {{'not', {{for, [{{resource, queue, {{constant, true}}}}]}}}}}},
            {{permission, configure, {{'not', {{exists, "cn=none,{GROUPS}"}}}}}}]}}}}""",
        [person("anna", [GET, PUBLISH, DECLARE])],
    )
    yield setup(
        "for permissions only",
        BY_DN | as_root,
        f"{MEMBERS}, {TAGS}",
        [Login("anna", INTERNAL_PASSWORD, SHORT), certified],
        ("internal", "ldap"),
    )
    cache = keys("auth_cache", cached_backend="ldap", cache_ttl=600000)
    yield setup(
        "behind a cache",
        BY_DN,
        OF_THE_GUIDE,
        [
            person("anna", [PUBLISH]),
            Login("anna", "ldap-secret", [PUBLISH], name="again"),
            Login("anna", "wrong", [PUBLISH], name="wrong password"),
        ],
        "cache",
        cache,
    )


# ---- tokens

FULL = (
    "rabbitmq.configure:*/* rabbitmq.write:*/*/a.* rabbitmq.read:*/open* rabbitmq.read:*/amq.*/a.* "
    "rabbitmq.read:*/mqtt-* rabbitmq.tag:administrator"
)
OWN = "tag:management write:*/*/*"
PREFIXED = ["rabbitmq.tag:management", "rabbitmq.write:*/*/*"]
SHORT_LIFE_SECONDS = 3


def oauth_setups(backends):
    def setup(name, logins, terms="[].", **settings):
        trust = dict(https__cacertfile=backends.authority.file)
        conf = rules("oauth2") + keys("auth_oauth2", **{"resource_server_id": "rabbitmq", **trust, **settings})
        return Setup(f"oauth2 {name}", conf, logins, terms)

    def bearer(name, scope=PREFIXED, actions=SHORT, vhost="/", by=backends.rsa, life=600, **claims):
        def make():
            return by.token(scope, **{"exp": int(time.time()) + life, **claims})

        return Login("ignored", make, actions, vhost, name)

    def padded():
        text = backends.rsa.token(PREFIXED, exp=int(time.time()) + 600).rpartition(".")[0]
        text = ".".join(part + "=" * (-len(part) % 4) for part in text.split("."))
        return f"{text}.{encoded(backends.rsa.sign(text.encode()))}=="

    @contextlib.contextmanager
    def expiring(_):
        time.sleep(SHORT_LIFE_SECONDS + 0.5)
        yield

    url, filed = backends.secure_url, dict(signing_keys__rsa=backends.rsa.public)
    yield setup(
        "with an issuer",
        [
            bearer("full", FULL, EVERYTHING + [WILL]),
            bearer("other vhost", "rabbitmq.read:%2F/* rabbitmq.tag:management", EVERYTHING, "shop"),
            bearer("short life", life=SHORT_LIFE_SECONDS, actions=[Will("outlives its token", "a/will", expiring)]),
            bearer("curve", by=backends.curve),
            bearer("forged", by=backends.stranger),
            bearer("padded key", header={"kid": "padded"}),
            Login("ignored", padded, SHORT, name="padded token"),
            bearer("unknown key", header={"kid": "other"}),
            bearer("unsigned", header={"alg": "none"}, signature=b""),
            bearer("expired", life=-5),
            bearer("no exp", exp=None),
            bearer("exp as text", exp="1"),
            bearer("exp with a fraction", exp=time.time() + 9000.5),
            bearer("early", nbf=int(time.time()) + 9000),
            bearer("aud as text", aud="other rabbitmq"),
            bearer("other aud", aud=["other"]),
            bearer("no aud", aud=None),
            bearer("client", sub=None, client_id="robot"),
            bearer("nameless", sub=None),
            bearer("numbered", sub=7),
            bearer("huge number", serial=10**30),
            bearer("no scope", None),
            bearer("no topic", "rabbitmq.write:*/* rabbitmq.tag:management"),
            bearer("variables", "rabbitmq.write:{vhost}/amq.{kind}/{sub}.*", [PUBLISH], "shop", sub="a", kind="topic"),
            bearer("star in a variable", "rabbitmq.write:*/*/{sub}", [PUBLISH], sub="*"),
            bearer("escapes", "rabbitmq.write:%2f/amq%2Etopic/a%2E*", [PUBLISH]),
            bearer(
                "keycloak", None, authorization={"permissions": [{"scopes": PREFIXED[:1]}, {"scopes": PREFIXED[1]}, {}]}
            ),
        ],
        issuer=url,
    )
    yield setup(
        "with a discovery path",
        [bearer("usual")],
        issuer=f"{url}/realm",
        discovery_endpoint_path="v2/discovery",
        discovery_endpoint_params__appid="a1",
    )
    yield setup("with a moved issuer", [bearer("usual")], issuer=url, discovery_endpoint_path="301-https-discovery")
    yield setup("with moved keys", [bearer("usual")], jwks_uri=f"{url}/302-https-keys")
    yield setup("with keys moved away from TLS", [bearer("usual")], jwks_uri=f"{url}/302-http-keys")
    yield setup(
        "with filed keys",
        [
            bearer("usual"),
            bearer("no kid", header={"kid": None}),
            bearer("curve", by=backends.curve),
            bearer("no aud", aud=None),
            bearer("preferred", email="e@shop.example", user_name="Erin"),
            bearer("second", email="e@shop.example"),
        ],
        **filed,
        signing_keys__curve=backends.curve.public,
        default_key="rsa",
        algorithms__1="RS256",
        verify_aud="false",
        preferred_username_claims__1="user_name",
        preferred_username_claims__2="email",
    )
    yield setup(
        "with more scopes",
        [
            bearer("list", None, extra=PREFIXED),
            bearer("text", None, extra=" ".join(PREFIXED)),
            bearer("own list", None, extra={"rabbitmq": OWN.split()}),
            bearer("own text", None, extra={"rabbitmq": OWN}),
            bearer("foreign text", None, extra={"other": OWN}),
            bearer("path", None, realm={"roles": PREFIXED}),
            bearer("path through a list", None, realm=[{"roles": PREFIXED[:1]}, 7, {"roles": PREFIXED[1]}]),
            bearer("dotted name", None, **{"https://shop.example/roles": PREFIXED}),
            bearer("alias", "developer"),
            bearer("alias in a claim", None, extra=["api://admin"]),
        ],
        **filed,
        additional_scopes_key="extra realm.roles https://shop.example/roles",
        scope_aliases__developer=" ".join(PREFIXED),
        scope_aliases__1__alias="api://admin",
        scope_aliases__1__scope="rabbitmq.tag:administrator",
    )
    for name, prefix in ("a prefix", "api://"), ("no prefix", "''"):
        scopes = [prefix.strip("'") + scope for scope in OWN.split()]
        yield setup(f"with {name}", [bearer("fitting", scopes), bearer("usual")], **filed, scope_prefix=prefix)
    details = [
        {
            "type": "mq",
            "locations": ["cluster:rabbit*/vhost:shop/exchange:amq.*/routing-key:a.*"],
            "actions": ["write"],
        },
        {"type": "mq", "locations": "cluster:rabbitmq", "actions": "monitoring"},
        {"type": "other", "locations": "cluster:rabbitmq", "actions": ["administrator"]},
    ]
    yield setup(
        "with rich requests",
        [bearer("rich", None, vhost=vhost, authorization_details=details) for vhost in ("/", "shop")],
        **filed,
        resource_server_type="mq",
    )
    north = [f"north.{scope}" for scope in OWN.split()]
    yield setup(
        "with several servers",
        [
            bearer("top"),
            bearer("north", north, by=backends.curve, aud="north"),
            bearer("north by the top's key", north, aud="north"),
            bearer("south", [f"s:{scope}" for scope in OWN.split()], aud="south"),
            bearer("two", aud=["rabbitmq", "south"]),
        ],
        **filed,
        oauth_providers__own__signing_keys__curve=backends.curve.public,
        resource_servers__1__id="north",
        resource_servers__1__oauth_provider_id="own",
        resource_servers__2__id="south",
        resource_servers__2__scope_prefix="s:",
    )
    yield Setup(
        "oauth2 for names only",
        rules(("oauth2", "internal")) + keys("auth_oauth2", resource_server_id="rabbitmq", **filed),
        [bearer("known", actions=[*SHORT, GET, GET_SECRET], sub="anna"), bearer("unknown")],
    )


def all_setups(backends):
    return [*http_setups(backends), *ldap_setups(backends), *oauth_setups(backends)]
