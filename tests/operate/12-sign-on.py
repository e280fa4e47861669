# SPDX-License-Identifier: Apache-2.0
# The keys management.oauth_* give the page the rules that RabbitMQ gives its own, and /login takes a portal's token.
# page/40-login.mjs logs in with them.
import json
import urllib.parse

from configured import Configured, assert_refused
from harness import TOKKI, check, eq, lacks, main, skip
from management import Api
from tokens import Issuer

if not TOKKI:
    skip("starts TokkiMQ brokers")

with Configured("management.oauth_enabled = true\n", starts=False) as unstarted:
    if "needs a program with single sign-on" in unstarted.check()[1]:
        lacks("needs a build that could reach the npm registry")

CONF = """
    auth_oauth2.resource_server_id = rabbitmq
    auth_oauth2.issuer = https://localhost:1/staff
    auth_oauth2.end_session_endpoint = https://localhost:1/bye
    auth_oauth2.oauth_providers.partners.issuer = https://localhost:2
    auth_oauth2.resource_servers.1.id = depot
    auth_oauth2.resource_servers.1.oauth_provider_id = partners
    auth_oauth2.resource_servers.2.id = portal
    auth_oauth2.resource_servers.3.id = hidden
"""
KEYS = """
    management.oauth_enabled = true
    management.oauth_client_id = page
    management.oauth_client_secret = of-the-page
    management.oauth_scopes = openid rabbitmq.tag:management
    management.oauth_authorization_endpoint_params.audience = broker
    management.oauth_resource_servers.1.id = depot
    management.oauth_resource_servers.1.label = Partners
    management.oauth_resource_servers.1.oauth_client_id = depot-page
    management.oauth_resource_servers.1.oauth_client_secret = of-the-depot
    management.oauth_resource_servers.1.oauth_token_endpoint_params.tenant = north
    management.oauth_resource_servers.portal.oauth_initiated_logon_type = idp_initiated
    management.oauth_resource_servers.portal.oauth_provider_url = https://localhost:3
    management.oauth_resource_servers.hidden.disabled = true
    management.oauth_resource_servers.unknown.label = Nothing
"""
TERMS = """[{rabbitmq_management, [
    {oauth_enabled, true}, {oauth_client_id, "page"}, {oauth_client_secret, "of-the-page"},
    {oauth_scopes, "openid rabbitmq.tag:management"},
    {oauth_authorization_endpoint_params, [{<<"audience">>, <<"broker">>}]},
    {oauth_resource_servers, #{
        <<"portal">> => [{index, 2}, {oauth_initiated_logon_type, idp_initiated},
                         {oauth_provider_url, <<"https://localhost:3">>}],
        <<"depot">> => [{index, 1}, {id, <<"depot">>}, {label, <<"Partners">>}, {oauth_client_id, <<"depot-page">>},
                        {oauth_client_secret, <<"of-the-depot">>},
                        {oauth_token_endpoint_params, [{<<"tenant">>, <<"north">>}]}],
        <<"hidden">> => [{disabled, true}]}}]}]."""

# RabbitMQ 4.2.5 answers this to CONF and KEYS.
AUDIENCE = {"oauth_authorization_endpoint_params": {"audience": "broker"}}
STAFF = {
    "end_session_endpoint": "https://localhost:1/bye",
    "oauth_provider_url": "https://localhost:1/staff",
    "oauth_metadata_url": "https://localhost:1/staff/.well-known/openid-configuration",
    **AUDIENCE,
}
RULES = {
    "oauth_enabled": True,
    "oauth_disable_basic_auth": True,
    "oauth_client_id": "page",
    "oauth_client_secret": "of-the-page",
    "oauth_scopes": "openid rabbitmq.tag:management",
    **AUDIENCE,
    "oauth_resource_servers": {
        "rabbitmq": {"id": "rabbitmq", **STAFF},
        "portal": {
            **STAFF,
            "id": "portal",
            "index": "2",
            "oauth_initiated_logon_type": "idp_initiated",
            "oauth_provider_url": "https://localhost:3",
        },
        "depot": {
            "id": "depot",
            "index": "1",
            "label": "Partners",
            "oauth_client_id": "depot-page",
            "oauth_client_secret": "of-the-depot",
            "oauth_token_endpoint_params": {"tenant": "north"},
            "oauth_provider_url": "https://localhost:2",
            "oauth_metadata_url": "https://localhost:2/.well-known/openid-configuration",
            **AUDIENCE,
        },
    },
}


def nobody(broker):
    return Api(broker.http_port(), None, prefix="")


@check
def both_spellings_give_the_rules_of_rabbitmq():
    for conf, terms in (CONF + KEYS, "[]."), (CONF, TERMS):
        with Configured(conf, terms) as broker:
            eq(nobody(broker).get("/api/auth"), RULES)
            assert "connect-src 'self' https:;" in nobody(broker).send("GET", "/")[1]["Content-Security-Policy"]
            assert "of-the-" not in broker.check()[1] + broker.ctl("environment") + broker.log().decode()


@check
def what_cannot_work_is_named():
    with Configured(CONF + "management.oauth_enabled = true\n") as broker:
        said = broker.check()[1]
        assert "resource server 'depot'; set management.oauth_client_id" in said and "asks for a password" in said, said
        eq(nobody(broker).get("/api/auth")["oauth_enabled"], False)
        assert "connect-src 'self';" in nobody(broker).send("GET", "/")[1]["Content-Security-Policy"]
        eq(nobody(broker).send("POST", "/login", b"access_token=a")[1]["Location"], "./?error=not_enabled")
    with Configured(CONF + KEYS + "management.oauth_response_type = token\n", starts=False) as broker:
        assert "always uses the authorization code flow" in broker.check()[1]
    assert_refused("sp_initiated or idp_initiated", "management.oauth_initiated_logon_type = both\n")


@check
def a_token_of_a_portal_or_a_proxy_reaches_only_our_page():
    issuer = Issuer(kind="ES256")
    conf = f"""
        auth_backends.1 = oauth2
        auth_oauth2.resource_server_id = rabbitmq
        auth_oauth2.signing_keys.k1 = {issuer.public}
        management.oauth_enabled = true
        management.oauth_initiated_logon_type = idp_initiated
        management.oauth_provider_url = https://localhost:3
        management.cors.allow_origins.1 = *
    """
    token = issuer.token("rabbitmq.tag:management")
    with Configured(conf) as broker:
        api = nobody(broker)

        def post(text):
            status, headers, _ = api.send("POST", "/login", urllib.parse.urlencode({"access_token": text}).encode())
            return status, headers["Location"], headers["Set-Cookie"]

        def handed_over(**headers):
            return json.loads(api.send("GET", "/login-handover", headers=headers)[2])

        eq(post(token), (302, "./", f"tokkimq_token={token}; Max-Age=30; HttpOnly; SameSite=Strict"))
        for refused in "", "a\r\nb", issuer.token("rabbitmq.read:*/*"):
            eq(post(refused), (302, "./?error=not_authorised", None))
        eq(post(issuer.token("rabbitmq.tag:management " + "x" * 4000)), (302, "./?error=token_too_long", None))
        eq(api.send("GET", f"/login?access_token={token}")[0], 405)
        for source in {"Cookie": f"tokkimq_token={token}"}, {"Authorization": f"Bearer {token}"}:
            eq(handed_over(**source), {"access_token": token})
            eq(handed_over(**source, Origin="https://localhost:4"), {})
        for damaged in "%", "x" * 5000:
            eq(handed_over(Cookie=f"tokkimq_token={damaged}"), {})
        eq(handed_over(Cookie="access_token=of-another-application"), {})
        eq(handed_over(**{"x-preferred_auth_mechanism": "basic"}), {"preferred_auth_mechanism": "basic"})


main()
