# SPDX-License-Identifier: Apache-2.0
# What the broker prints about its configuration has no raw control characters or bidirectional controls.
import json
import os

from configured import Configured, assert_refused, run_tool
from harness import TOKKI, check, eq, main, skip, until
from hostile_names import PLAIN, assert_plain

if not TOKKI:
    skip("starts TokkiMQ brokers")

NAME = "a\x9b\u202ez"
ESCAPED = r"a\302\233\342\200\256z"


def assert_escaped(text, *parts):
    assert_plain(text, "the broker")
    for part in parts:
        assert part in text, (part, text)


@check
def errors_about_definitions():
    with Configured(starts=False) as files:
        policy = {"vhost": "/", "name": NAME, "pattern": ".", "definition": {NAME: 1}}
        path = files.write("definitions.json", json.dumps({"vhosts": [{"name": "/"}], "policies": [policy]}))
        assert_escaped(assert_refused(ESCAPED, f"load_definitions = {path}\n"))


@check
def errors_about_settings():
    assert_escaped(assert_refused(ESCAPED, f"heartbeat = {NAME}\n"))


@check
def settings_and_warnings():
    conf = f"cluster_name = {PLAIN}\nauth_oauth2.oauth_providers.{NAME}.jwks_uri = http://127.0.0.1/\n"
    with Configured(conf, starts=False) as broker:
        code, said = broker.check()
        eq(code, 0)
        assert_escaped(said, r"cluster_name = a\033", f"Warning: 'auth_oauth2.oauth_providers.{ESCAPED}")


@check
def the_command_line():
    for word in NAME, "--" + NAME:
        assert_escaped(run_tool("tokkimq", word, code=2), ESCAPED)


@check
def the_banner():
    with Configured(starts=False) as broker:
        broker.data = os.path.join(broker.directory, NAME)
        broker.start()
        until(lambda: b"  open files  " in broker.log(), "the banner")
        assert_escaped(broker.log().decode(), f"data directory  {broker.directory}/{ESCAPED}\n")


main()
