# SPDX-License-Identifier: Apache-2.0
# Each route of the broker's tables that changes something, or reads messages or secrets, has one audit record.
import glob
import os
import re

from audited import Audited
from harness import TOKKI, check, eq, main, skip, unique, until

if not TOKKI:
    skip("RabbitMQ has no audit log")

ADMIN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../src/admin")
# All routes that are no GET and still have no record. A new one needs a reason to stand here.
CHANGE_NOTHING = r"(/api)?/login|.*/preview|/api/exchanges/\*/\*/(route|publish)"
BETWEEN_NODES = r"/api/backup/part.*|/api/cluster/(admit|dismiss|force|history)|/api/node/(checkpoint|replica-orders)"
BETWEEN_NODES += "|/api/node/store-transient"
READS = r".*/browse|/api/definitions.*|/api/all-configuration|/api/biography/.*|/api/trace-files/(node/\*/)?\*"
READS += r"|.*/delayed|.*/dead-letter-reasons"
LAST = ["/api/node/stop", "/api/node/reset", "/api/node/start", "/api/node/end"]
SECRET = "s3cret-of-the-body"


def source(pattern):
    for path in sorted(glob.glob(f"{ADMIN}/{pattern}")):
        with open(path) as file:
            yield file.read()


def read_routes():
    for text in source("api/*/*.c"):
        macros = dict(re.findall(r'#define (\w+) ("/.*")', text))
        for method, path in re.findall(r'\bROUTE\(\s*"(\w+)",\s*([^,]+),', text):
            yield method, "".join(macros.get(part, part).strip('"') for part in path.split())


ROUTES = list(read_routes())
node = Audited()


def is_recorded(method, path):
    if method == "GET":
        return bool(re.fullmatch(READS, path))
    return not re.fullmatch(f"{CHANGE_NOTHING}|{BETWEEN_NODES}", path)


@check
def the_tables_have_all_routes_of_the_reference():
    listed = re.findall(r"<code>(\w+) (\S+)</code>", node.api.send("GET", "/index.html")[2].decode())
    assert len(listed) > 150, listed
    eq({(method, re.sub(r"\{\w+\}", "*", path)) for method, path in listed} - set(ROUTES), set())


@check
def each_name_of_an_action_belongs_to_a_route():
    rows = re.findall(r'\{(?:"(\w+)"|NULL),\s*"(/[^"]*)"', *source("server/audit_actions.c"))
    assert len(rows) > 100, rows
    for method, path in rows:
        pattern = re.sub(r"\{\w*\}", "*", path)
        assert any(pattern == known and method in ("", verb) for verb, known in ROUTES), f"{method} {path}"


@check
def a_route_that_shows_a_stored_secret_has_a_record():
    node.api.put("/users/n", {"password": SECRET, "tags": ""})
    node.api.put("/vhosts/n")
    node.api.put("/parameters/federation-upstream/n/n", {"value": {"uri": f"amqp://u:{SECRET}@127.0.0.1:1"}})
    secrets, showing = (SECRET, node.api.get("/users/n")["password_hash"]), 0
    for path in (path for method, path in ROUTES if method == "GET" and path.startswith("/api/")):
        named = path.removeprefix("/api").replace("/parameters/*", "/parameters/federation-upstream").replace("*", "n")
        shown = node.api.send("GET", named)[2]
        if any(secret.encode() in shown for secret in secrets):
            node.news()
            node.api.send("GET", named)
            eq([record["outcome"] for record in node.news()], ["done"], path)
            showing += 1
    assert showing >= 10, showing


@check
def each_route_has_one_record_or_a_reason():
    body = dict.fromkeys(("password", "password_hash", "payload", "pem", "definition"), SECRET)
    recorded = 0
    node.news()
    for method, path in sorted(ROUTES, key=lambda route: LAST.index(route[1]) if route[1] in LAST else -1):
        if path == "/api/node/end":
            break
        if method == "GET" and not is_recorded(method, path) and "*" not in path:
            continue  # some of these take long; the others stand for them
        status = node.as_tool(method, re.sub(r"\*", lambda _: unique("n"), path), None if method == "GET" else body)
        if not is_recorded(method, path):
            continue  # a record would show with the next route
        # Two routes may have the same action, and then the second failure is counted.
        records = []
        until(lambda: records.extend(node.news()) or records, f"a record of {method} {path}")
        eq([(record["via"], record["details"]["status"]) for record in records], [("tool", str(status))], path)
        eq(records[0]["outcome"] == "done", status < 400, path)
        recorded += 1
    assert recorded > 130, recorded
    node.as_tool("POST", "/api/node/end", {})
    until(lambda: not node.alive(), "the end of the broker")
    eq([record["action"] for record in node.records()[node.seen :]], ["node.shutdown"])
    assert SECRET not in str(node.records())


main()
