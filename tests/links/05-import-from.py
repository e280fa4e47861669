# SPDX-License-Identifier: Apache-2.0
# timeout: 120
# tokkictl import-from: definitions and messages move in, also when it is killed and run again.
import subprocess

from harness import *
from links import *

ours, other = start_ours(), start_other()
cable = Cable(other.port)
IMPORT = ["import-from", f"amqp://127.0.0.1:{cable.port}/", "--management", f"http://127.0.0.1:{other.http_port()}"]


def link_parameters(api):
    return [row for row in api.get("/parameters") if row["component"] != "operator_policy"]


@check
def everything_moves():
    old, long_name = Site(other), "é/ %" * 50
    old.api.put("/users/anna", {"password": "sesame", "tags": "management"})
    old.ch.bind(old.queue("orders", x_max_priority=3), old.ch.exchange("x", "topic", durable=True), "order.*")
    old.fill("order.new", numbers(3000), "x", user_id="guest", headers={"CC": [long_name]})
    old.fill(old.queue(long_name), ["long"])
    old.fill(old.queue("safe", x_queue_type="quorum"), numbers(20))
    old.fill(old.ch.queue("passing", exclusive=False, durable=True, auto_delete=True), ["stays"])
    old.set("federation-upstream", "up", uri="amqp://127.0.0.1:1")
    old.ch.bind(old.queue("of-a-link", x_internal_purpose="federation"), "x")
    said = ctl(ours, *IMPORT)
    assert f"Queue 'orders' in vhost '{old.vhost}': 3000 messages moved" in said and ", 0 left" in said, said
    assert "auto-delete" in said and "--with-links" in said, said
    assert "needs compatibility level" in said or "needs 'tokkimq.compatibility = 4.2'" in said, said
    new = Site(ours, old.vhost)
    assert "of-a-link" not in new.names("queues") and "passing" in new.names("queues")
    new.api.as_user("anna", "sesame").get("/whoami")
    eq(
        [(m.exchange, m.routing_key, m.body.decode()) for m in new.take("orders", 3000)],
        [("x", "order.new", n) for n in numbers(3000)],
    )
    eq((new.bodies(long_name, 1), new.bodies("safe", 20)), (["long"], numbers(20)))
    eq((link_parameters(new.api), old.ch.count("orders"), old.ch.count("passing")), ([], 0, 1))


@check
def killed_and_run_again():
    old = Site(other)
    new = Site(ours, old.vhost)
    old.fill(old.queue("q"), numbers(2000))
    cable.flows.clear()
    with subprocess.Popen(ctl_command(ours, *IMPORT, "-p", old.vhost), stdout=subprocess.DEVNULL) as tool:
        until(lambda: new.names("shovels"))
        tool.kill()
    cable.flows.set()
    ctl(ours, *IMPORT, "-p", old.vhost)
    eq(new.bodies("q", 2000), numbers(2000))


@check
def consumers_first():
    old = Site(other)
    new = Site(ours, old.vhost)
    old.fill(old.queue("q"), ["early"])
    ctl(ours, *IMPORT, "-p", old.vhost, "--no-messages")
    eq(new.ch.count("q"), 0)
    ctl(ours, *IMPORT, "-p", old.vhost, "--no-definitions", "--follow")
    old.fill("q", ["late"])
    eq(new.bodies("q", 2), ["early", "late"])
    new.api.put("/users/maker", {"password": "p", "tags": "policymaker"})
    new.api.put(f"/permissions/{new.vhost}/maker", dict.fromkeys(("configure", "write", "read"), ".*"))
    eq(link_parameters(new.api.as_user("maker", "p")), [], "the URI has an administrator's password")
    assert "1 shovels deleted" in ctl(ours, "import-from", "--stop")
    until(lambda: old.consumers("q") == 0)


@check
def mistakes():
    uri = "amqp://nobody:sesame@127.0.0.1"
    for words, code, text in (
        ([uri], 64, "--management"),
        ([uri, *IMPORT[2:]], 69, "401"),
        ([uri, "--management", "http://nobody:sesame/x@127.0.0.1"], 69, "cannot read"),
        ([uri, "more"], 64, "too many"),
    ):
        said = ctl(ours, "import-from", *words, code=code)
        assert text in said and "sesame" not in said, said


@check
def all_stop_cleanly():
    eq(ours.stop() + other.stop(), [])


main()
