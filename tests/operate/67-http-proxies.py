# SPDX-License-Identifier: Apache-2.0
# timeout: 240
# S3 and OAuth 2 issuers are reached through a forward proxy if a setting names one, and its password is never shown.
import json
import tempfile
import time

import s3
from backups import back_up, ctl
from broker import free_port
from certificates import Authority
from configured import Configured, assert_refused
from forward_proxy import PASSWORD, ForwardProxy, assert_hides_password
from harness import TOKKI, check, eq, main, skip, until
from login_service import LoginService
from management import Api
from replicated import fill
from standby import Site, Standby
from tokens import Issuer

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority, issuer = Authority(), Issuer("k", "ES256")
CLOSED = f"localhost:{free_port()}"
OAUTH = "auth_backends.1 = oauth2\nauth_backends.2 = internal\nauth_oauth2.resource_server_id = rabbitmq\n"


def publish(kind, _):
    return json.dumps({"keys": [issuer.jwk()]} if kind == "keys" else {"jwks_uri": f"https://{CLOSED}/keys"})


def token_status(broker):
    headers = {"Authorization": f"Bearer {issuer.token('rabbitmq.tag:management')}"}
    return Api(broker.http_port(), None).send("GET", "/whoami", headers=headers)[0]


def provider(prefix, proxy_url):
    lines = f"{prefix}.issuer = https://{CLOSED}\n{prefix}.https.cacertfile = {authority.file}\n"
    return OAUTH + lines + (f"{prefix}.proxy = {proxy_url}\n" if proxy_url else "")


@check
def an_issuer_is_reached_through_its_proxy():
    proxy = ForwardProxy(LoginService(publish, *authority.sign("localhost")).port)
    named = provider("auth_oauth2.oauth_providers.far", proxy.url()) + "auth_oauth2.default_oauth_provider = far\n"
    for conf in provider("auth_oauth2", proxy.url()), named:
        with Configured(conf) as broker:
            eq(token_status(broker), 200)
            broker.write("rabbitmq.conf", conf.replace("outbound", "other"))
            shown = broker.ctl("reload") + broker.ctl("environment") + broker.check()[1]
            shown += Api(broker.http_port()).send("GET", "/config/effective")[2].decode()
            assert_hides_password(shown + broker.log().decode())
    eq(set(proxy.methods), {"CONNECT"})
    with Configured(provider("auth_oauth2", None), environment={"https_proxy": proxy.url()}) as broker:
        eq(token_status(broker), 401)


@check
def a_failure_names_the_proxy_but_not_its_password():
    stranger = Authority("stranger")
    proxy = ForwardProxy(LoginService(publish, *stranger.sign("localhost")).port)
    for url, reason in (
        (proxy.url(PASSWORD + "x"), b"the proxy answers with status 407"),
        (proxy.url().replace(f":{proxy.server_address[1]}", f":{free_port()}"), b"cannot reach the proxy"),
        (proxy.url(), b"certificate is not trusted"),
    ):
        with Configured(provider("auth_oauth2", url)) as broker:
            eq(token_status(broker), 401)
            until(lambda reason=reason: reason in broker.log(), reason)
            assert_hides_password(broker.log().decode())
    wrong = f"me:{PASSWORD}@localhost:1", f"http://me:{PASSWORD}@localhost:1", "http://localhost", "socks5://[::1]:1"
    for key in "auth_oauth2.proxy", "tokkimq.backup.s3.proxy":
        for url in wrong:
            assert_hides_password(assert_refused("must be a URL such as http://proxy", f"{key} = {url}\n"))


@check
def backups_standbys_and_tools_reach_s3_through_a_proxy():
    store = s3.Store()
    for scheme, front in ("http", store.proxy), ("https", s3.Proxy(store, authority.sign("localhost"))):
        proxy, place, began = ForwardProxy(front.server_port), store.place(), time.time()
        keys = {"s3_endpoint": f"{scheme}://{CLOSED}", "s3_proxy": proxy.url()}
        keys["s3_ssl_options.cacertfile"] = authority.file
        with Site(**keys) as node:
            node.declare("q")
            fill(node, "q", [b"far away"])
            back_up(node, place)
            assert_hides_password(node.log().decode() + ctl(node.data, "environment"))
        with Standby(place, **keys) as standby:
            standby.await_newer(began)
        tool = {"wrapper": ["env", f"AWS_ENDPOINT_URL={keys['s3_endpoint']}", f"AWS_CA_BUNDLE={authority.file}"]}
        assert "intact" in ctl("nowhere", "verify-backup", place, "--proxy", proxy.url(), **tool)
        with tempfile.TemporaryDirectory() as directory:
            with open(f"{directory}/proxy", "w") as file:
                file.write(proxy.url() + "\n")
            ctl(f"{directory}/data", "restore", place, "--proxy", file.name, **tool)
        refusal = ctl("nowhere", "verify-backup", place, "--proxy", proxy.url(PASSWORD + "x"), code=69, **tool)
        assert "the proxy answers with status 407" in refusal, refusal
        refusal += ctl("nowhere", "verify-backup", place, "--proxy", f"me:{PASSWORD}@localhost:1", code=64, **tool)
        assert_hides_password(refusal)


main()
