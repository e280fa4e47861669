# SPDX-License-Identifier: Apache-2.0
# Hostile names stay text in every route, and in every command of both versions of rabbitmqadmin. timeout: 240
import itertools
import json
import re

from harness import TOKKI, check, eq, main, skip
from hostile_names import MARK, NAME, PLAIN, URI, HostileNames, Q, V
from management import Api

if not TOKKI:
    skip("RabbitMQ prints names as they are")

names = HostileNames()
api = names.api


def admin(*words):
    return names.run("rabbitmqadmin", *words)


# ---- rabbitmqadmin ----

ENDING = re.compile("delete|clear|close|purge|unbind")
OBJECT = json.dumps({"dead-letter-exchange": NAME})
# Only the group config_file reads this file, so no request goes to a host that it names.
OWN_FILE = ["--config", NAME + ".toml"]
# With a hostile value in these options a command would be refused before it gets to the names.
VALID = {
    "apply-to": "queues",
    "destination-type": "queue",
    "component": "federation-upstream",
    "name-pattern": "forged|z$",
    "uri": URI,
    "source-uri": URI,
    "destination-uri": URI,
    "expiration": "1D",
    "definition": OBJECT,
    **dict.fromkeys(["configure", "write", "read"], f"{NAME}|.*"),
    **dict.fromkeys(["queue", "source", "destination"], PLAIN),
}


def valid_value(command, option):
    if option == "type":
        return "queues" if "policies" in command else "fanout"
    if option == "name" and re.search("queue|stream|exchange", command) and "federation" not in command:
        return PLAIN
    return VALID.get(option.replace("_", "-"), NAME)


def in_order(lines):
    """What ends an object runs last, and each such command finds the objects again."""
    names.use()
    for line in sorted(lines, key=lambda line: bool(ENDING.search(" ".join(line.split()[:2])))):
        if ENDING.search(" ".join(line.split()[:2])):
            names.restore()
        yield line
    names.restore()


def version_2(words, values, general=()):
    """The help has no types, so an option whose value is refused gets one of the next type."""
    values, others = dict(values), {option: [OBJECT, "1", "true"] for option in values}
    while True:
        options = [word for option, value in values.items() for word in (f"--{option}", value)]
        text = admin("-V", NAME, "--verbose", *general, *words, *options)
        if not (refused := re.match("error: invalid value for '--(.*)'", text)):
            assert not re.match("error: (unexpected|unrecognized|a required)", text), (words, values, text)
            return text
        values[refused[1]] = others[refused[1]].pop(0)


@check
def rabbitmqadmin_2():
    lines = admin("help", "v2").split("\n\n")[0].splitlines()
    assert len(lines) > 150, lines
    styles = admin("--table-style", NAME, "queues", "list").split("one of:")[1].split()
    looks = itertools.cycle([["--non-interactive"], *(["--table-style", style] for style in styles)])
    shown = set()
    for line in in_order(lines):
        group, name, *rest = re.sub(r"\[.*?\]", "", line).split()
        command = f"{group} {name}"
        words = [group, name, *(NAME for word in rest if word.isalpha())]
        needed = {word[2:]: valid_value(command, word[2:]) for word in rest if word.startswith("--")}
        general = OWN_FILE if group == "config_file" else next(looks)
        words += ["--create-file-if-missing"] * ("--create-file-if-missing" in line)
        if "--dry-run" in line:
            for flag, form in itertools.product(["--dry-run", "--approve"], ["table", "json"]):
                text = version_2([*words, flag], {**needed, "output": form})
                assert MARK in text or (flag, form) == ("--approve", "table"), text
                names.restore()
        if MARK in version_2(words, needed, general):
            shown.add(command)
        hostile = dict.fromkeys(re.findall(r"--([\w-]+) [^[-]", line), NAME)
        if hostile.keys() != needed.keys():
            version_2(words, {**hostile, **needed}, general)
        if hostile != needed:
            version_2(words, hostile, general)
    kinds = "queues exchanges bindings connections channels vhosts users permissions user_limits vhost_limits policies"
    wanted = {f"{kind} list" for kind in f"{kinds} operator_policies parameters global_parameters shovels".split()}
    wanted |= {"list consumers", "get messages", "queues show", "federation list_all_upstreams"}
    eq(wanted - shown, set(), "these have shown no name:")
    version_2(["config_file", "add_node"], {"node": PLAIN.replace("]", ""), "username": NAME}, OWN_FILE)
    assert MARK in version_2(["config_file", "show"], {}, OWN_FILE)


@check
def rabbitmqadmin_1():
    lines = admin("help", "subcommands").split("\n\n")[0].splitlines()
    assert len(lines) > 35, lines
    for line in in_order(lines):
        words = list(itertools.takewhile(lambda word: re.fullmatch("[a-z_]+", word), line.split()))
        if "COLUMN" in line:
            for form in "table", "tsv", "long", "kvp", "bash", "raw_json", "pretty_json":
                admin("-d", "3", "-f", form, *words)
            admin("--sort", NAME, *words, NAME)
        elif "FILE" in line:
            for path in NAME, f"missing/{NAME}":
                assert MARK in admin(*words, path)
        else:
            needed = re.findall(r" ([\w-]+)=", line)
            admin("-V", NAME, *words, *(f"{key}={valid_value(' '.join(words), key)}" for key in needed))
            admin("-V", NAME, *words, *(f"{key}={NAME}" for key in re.findall(r"([\w-]+)=", line)))


@check
def words_that_rabbitmqadmin_does_not_know():
    for words in [NAME], ["list", NAME], ["declare", NAME], ["get", NAME], ["get", NAME + "=1"], ["queues", NAME]:
        assert MARK in admin(*words)
    for option in "--format", "--depth", "--config":
        assert MARK in admin(option, NAME, "list", "queues")
    for words in ["list", "queues"], ["queues", "list"]:
        assert MARK in admin(*words, "--" + NAME)
    assert MARK in admin("definitions", "export", "--file", f"missing/{NAME}")


# ---- routes ----


def hostile_forms(value):
    """The value with the name for one of its texts or keys, in each possible way."""
    if isinstance(value, dict):
        yield {**value, NAME: NAME}
        for key, member in value.items():
            yield from ({**value, key: form} for form in hostile_forms(member))
    elif isinstance(value, list):
        yield [NAME]
    else:
        yield NAME


def bodies(method, description):
    """They are made of the route's example, without the paths of this machine that it may name."""
    if method == "GET":
        return [None]
    example = re.sub(r'"/[^"]*"|\{\.\.\.\}|\.\.\.', lambda _: json.dumps(NAME), description[description.find("{") :])
    forms = list(hostile_forms(json.JSONDecoder().raw_decode(example)[0] if example.startswith("{") else {}))
    return [None, *forms] if method == "DELETE" else [*forms, NAME.encode()]


def send(method, path, body):
    """Bodies are JSON, which is data. Headers must be ASCII, and the log stays plain."""
    reason = {"X-Reason": PLAIN.encode()}
    status, headers, answer = Api(api.port, prefix="").send(method, f"{path}?download={V}", body, reason)
    assert status != 500 and re.fullmatch("[ -~]*", "".join(map("".join, headers.items()))), (path, headers, answer)
    if headers["Content-Type"] == "application/json" and answer:
        json.loads(answer)
    return status


@check
def routes():
    names.use()
    eq(api.send("POST", f"/bindings/{V}/e/{Q}/q/{Q}", {"routing_key": "k"})[1]["Location"], f"{Q}/k")
    page = api.send("GET", "/index.html")[2].decode()
    found = re.findall(r"<code>(\w+) (\S+)</code></td><td>[^<]*</td><td>([^<]*)", page)
    eq(len(found), page.count("<code>"))
    accepted = {method: set() for method, _, _ in found}
    for method, pattern, description in sorted(found, key=lambda route: (route[0] != "GET", route[0] == "DELETE")):
        if method == "DELETE":
            names.restore()
        if (method, pattern) == ("DELETE", "/api/vhosts/{name}"):
            api.delete(f"/vhosts/{V}/deletion/protection")
        for path in sorted({pattern.format(vhost=V, name=name) for name in (V, Q)}):
            if min([send(method, path, body) for body in bodies(method, description)]) < 300:
                accepted[method].add(pattern)
    for method, least in ("GET", 100), ("PUT", 10), ("POST", 10), ("DELETE", 20):
        assert len(accepted[method]) >= least, (method, accepted[method])
    assert "/api/users/bulk-delete" in accepted["POST"] and "/api/vhosts/{name}" in accepted["DELETE"], accepted


@check
def the_log():
    names.stop()


main()
