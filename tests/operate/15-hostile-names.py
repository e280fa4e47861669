# SPDX-License-Identifier: Apache-2.0
# Names with escape codes, newlines and bidirectional controls stay text in every command of tokkictl. timeout: 240
import glob
import itertools
import json
import os
import re
import select
from urllib.parse import quote

from broker import TESTS
from harness import TOKKI, check, eq, main, skip, until
from hostile_names import MARK, NAME, PLAIN, HostileNames, V, assert_plain

if not TOKKI:
    skip("RabbitMQ prints names as they are")

# These would look up the name as a host.
REACHES_OUT = re.compile("cluster_member|<seed_node>|<oldnode1>|<hostname>|<amqp URI>|<address>")
# These take no name, and stop the node or its listeners, or wait.
NOT_RUN = "stop stop_app shutdown reset force_reset force_boot drain suspend_listeners wait".split()
# Without these words they would never end, or disable all plugins.
NEEDS_AN_OPTION = {"consume_event_stream": ["-d", "0"], "log_tail_stream": ["-d", "0"], "set": [NAME]}
# What ends an object runs last, so that the other commands still find it.
ENDING = re.compile("^(delete|clear|close|purge|forget|untrace|trace_off|move|set_permissions|change_password)")

names = HostileNames()
api = names.api


def ctl(*words, **more):
    return names.run("tokkictl", *words, **more)


@check
def trace_files():
    for kind in "text", "json":
        api.put(f"/traces/{V}/{kind}", {"format": kind, "pattern": "#"})
    names.use()
    for kind in "text", "json":
        text = until(lambda: b"received" in (got := api.send("GET", f"/trace-files/{kind}.log")[2]) and got, "a trace")
        assert_plain(text.decode(errors="ignore"), kind)
        api.delete(f"/traces/{V}/{kind}")


@check
def formulas_are_escaped_on_request():
    for name in "=1+1", "+1", "-1", "@a", "b=":
        api.put(f"/policies/%2F/{quote(name)}", {"pattern": "x", "priority": -1, "definition": {"max-length": 1}})

    def fields(*options):
        rows = [line.split(",") for line in ctl("list_policies", "-s", "--formatter=csv", *options).splitlines()]
        return [row[1] for row in rows], {row[-1] for row in rows}

    eq(fields(), (['"+1"', '"-1"', '"=1+1"', '"@a"', '"b="'], {'"-1"'}))
    eq(fields("--escape-formulas"), (['"\'+1"', '"\'-1"', '"\'=1+1"', '"\'@a"', '"b="'], {'"-1"'}))


@check
def the_event_stream():
    lengths = itertools.count()  # Only a change is an event, and the tool misses those before its first request.
    with names.start("tokkictl", "consume_event_stream", "--pattern", "^policy.set$") as process:

        def has_printed():
            api.put(f"/policies/{V}/{V}2", {"pattern": NAME, "definition": {"max-length": next(lengths)}})
            return select.select([process.stdout], [], [], 0.1)[0]

        try:
            until(has_printed, "an event")
            line = process.stdout.readline().decode()
        finally:
            process.kill()
    assert_plain(line, "consume_event_stream")
    eq(json.loads(line)["name"], NAME + "2")


@check
def imports_that_are_refused_or_remarked_on():
    """Each text in the first object of each kind becomes the name, one at a time."""
    said = []
    for kind, rows in names.definitions.items():
        for row in [row for row in rows if MARK in json.dumps(row)][:1] if isinstance(rows, list) else ():
            wrong = [{**row, key: NAME + "?"} for key, value in row.items() if isinstance(value, str)]
            for some in wrong, [{**row, NAME: NAME}]:
                said.append(ctl("import_definitions", input_text=json.dumps({kind: some})))
    assert sum(MARK in text for text in said) >= 5, said
    for text in json.dumps({NAME: [NAME]}), json.dumps({"queues": NAME}), NAME, f'{{"{PLAIN[-4:]}\\x':
        ctl("import_definitions", input_text=text)
        ctl("import_definitions", "-p", NAME, input_text=text)
    assert "Successfully" in ctl("import_definitions", input_text=json.dumps(names.definitions))


def expressions():
    """The patterns in the tables of eval, which has no help that lists them."""
    for path in sorted(glob.glob(os.path.join(os.path.dirname(TESTS), "src/tools/ctl/eval/*_expressions.c"))):
        with open(path) as file:
            for literals in re.findall(r'^    \{((?:"(?:[^"\\]|\\.)*"\s*)+),\s*\w+\},$', file.read(), re.M):
                yield "".join(json.loads(line) for line in literals.splitlines())


@check
def every_expression_of_eval():
    values = {"$texts": f'[<<"{NAME}"/utf8>>]', "$text": f'"{NAME}"', "$atom": f"'{NAME}'", "$number": "100"}
    values["$block"] = f'begin "{NAME}" end'
    values["$term"] = values["$texts"]
    # Those that take a name run first, so that the others can show it.
    patterns = sorted(expressions(), key=lambda pattern: "$" not in pattern)
    assert len(patterns) > 40, patterns
    said = {}
    for pattern in patterns:
        said[pattern] = ctl("eval", re.sub(r"\$\w+", lambda found: values[found[0]], pattern))
        assert "is not supported" not in said[pattern], pattern
    assert "{ok,{user," in ctl("eval", f'rabbit_access_control:check_user_pass_login("{NAME}", "p").')
    assert ctl("eval", "{ok, V} = application:get_env(rabbit, loopback_users), V.").startswith("[<<")
    assert "is not supported" in ctl("eval", NAME)
    names.use()  # One of them has drained the node.


def words_of(usage):
    """The words of this part of a usage line, with a name for each value. Of alternatives it takes the first."""
    usage = re.sub(r"<([^>]+)>", lambda found: "\0" + found[1].replace(" ", "").replace("|", ""), usage)
    words = [word.split("|")[0] for word in usage.split(" | ")[0].split() if word != "..."]
    return [PLAIN if word in ("\0queue", "\0exchange") else NAME if word[0] == "\0" else word for word in words]


def command_lines(usage):
    """What the command needs; then also each optional value, one at a time."""
    optional = r"\[((?:[^][]|\[[^]]*\])*)\]"
    needed = words_of(re.sub(optional, "", usage))
    needed += NEEDS_AN_OPTION.get(needed[0], [])
    yield needed
    for part in re.findall(optional, usage):
        if not part.startswith("-p ") and not REACHES_OUT.search(part):
            words = words_of(re.sub("[][]", "", part))
            if len(words) > 1 or not words[0].startswith("-"):
                yield needed + words[:-1] + [PLAIN if words[-1] == PLAIN else NAME]


@check
def commands():
    found = dict.fromkeys(re.findall(r"^  ([a-z][\w-]+) ", ctl("help"), re.M))
    assert len(found) > 150, found
    for name in sorted(found, key=lambda name: (name == "delete_vhost", bool(ENDING.match(name)))):
        usage = re.search(r"\[--quiet\] (.*)", ctl("help", name))[1]
        if name in NOT_RUN or REACHES_OUT.search(re.sub(r"\[[^]]*\]", "", usage)):
            continue
        needed, *others = command_lines(usage)
        is_listing = re.match("list_|browse|explain|.*status$", name)
        for form in ("table", "json", "erlang") if is_listing else ("table",):
            ctl("-p", NAME, "--formatter", form, *needed)
        for words in others:
            ctl("-p", NAME, *words)
        if name == "list_queues":
            for form in "table", "pretty_table", "csv", "json", "erlang":
                text = ctl(name, "-p", NAME, "--formatter", form, "name", "arguments", "policy")
                assert MARK in text or form == "erlang", text


@check
def words_that_are_no_command_or_option():
    for words in [NAME], ["status", "--" + NAME], ["status", "--formatter", NAME], ["status", "--timeout", NAME]:
        ctl(*words)
    for command in "completion", "manual", "rebalance":
        ctl(command, NAME)


@check
def the_log():
    names.stop()


main()
