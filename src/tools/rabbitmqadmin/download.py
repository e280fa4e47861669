# SPDX-License-Identifier: Apache-2.0
"""TokkiMQ's rabbitmqadmin for a machine without the broker. It has the commands of version 1."""
import base64
import configparser
import http.client
import json
import optparse
import os
import re
import shutil
import ssl
import sys
import unicodedata
from pathlib import Path
from typing import Any, Dict, List, NoReturn, Optional
from urllib.parse import quote, unquote, urlencode, urlsplit

Values = Dict[str, Any]

# Each option has its key in the configuration file, its letter and its default.
OPTIONS: Values = {
    "config": ("c", ""), "node": ("N", ""), "hostname": ("H", "localhost"), "port": ("P", "15672"),
    "path_prefix": ("", ""), "vhost": ("V", ""), "username": ("u", "guest"), "password": ("p", "guest"),
    "base_uri": ("U", ""), "quiet": ("q", False), "ssl": ("s", False), "ssl_key_file": ("", None),
    "ssl_cert_file": ("", None), "ssl_ca_cert_file": ("", None), "ssl_disable_hostname_verification": ("", False),
    "ssl_insecure": ("k", False), "request_timeout": ("t", "120"), "format": ("f", "table"), "sort": ("S", ""),
    "sort_reverse": ("R", False), "depth": ("d", "1"), "bash_completion": ("", False),
}
# These are the default columns. A list without any shows all.
LISTS = {
    "list connections": "name user channels", "list channels": "name user", "list consumers": "",
    "list exchanges": "name type", "list queues": "name messages", "list bindings": "source destination routing_key",
    "list users": "", "list vhosts": "name messages", "list permissions": "", "list nodes": "name type mem_used",
    "list parameters": "", "list policies": "", "list operator_policies": "", "list vhost_limits": "",
    "show overview": "rabbitmq_version cluster_name queue_totals.messages object_totals.queues",
}
BINDING = "/bindings/{vhost}/e/{source}/{destination_type:.1}/{destination}"
POLICY = "name pattern definition", "priority=0 apply-to"
# Each object has its path, and the required and optional arguments of its declaration.
OBJECTS = {
    "exchange": ("/exchanges/{vhost}/{name}", "name type",
                 "auto_delete=false durable=true internal=false arguments={}"),
    "queue": ("/queues/{vhost}/{name}", "name", "auto_delete=false durable=true arguments={} node queue_type"),
    "vhost": ("/vhosts/{name}", "name", "tracing"),
    "user": ("/users/{name}", "name tags password|password_hash", "hashing_algorithm"),
    "permission": ("/permissions/{vhost}/{user}", "vhost user configure write read", ""),
    "parameter": ("/parameters/{component}/{vhost}/{name}", "component name value", ""),
    "policy": ("/policies/{vhost}/{name}", *POLICY),
    "operator_policy": ("/operator-policies/{vhost}/{name}", *POLICY),
    "vhost_limit": ("/vhost-limits/{vhost}/{name}", "vhost name value", ""),
}
ACTIONS: Values = {
    **{f"declare {name}": ("PUT", *row) for name, row in OBJECTS.items()},
    "declare binding": ("POST", BINDING, "source destination", "destination_type=queue routing_key= arguments={}"),
    **{f"delete {name}": ("DELETE", path, " ".join(key for key in required.split() if f"{{{key}}}" in path), "")
       for name, (path, required, _) in OBJECTS.items()},
    "delete binding": ("DELETE", BINDING + "/{properties_key}", "source destination_type destination",
                       "properties_key=~"),
    "close connection": ("DELETE", "/connections/{name}", "name", ""),
    "purge queue": ("DELETE", "/queues/{vhost}/{name}/contents", "name", ""),
    "publish": ("POST", "/exchanges/{vhost}/{exchange}/publish", "routing_key",
                "payload properties={} exchange=amq.default payload_encoding=string"),
    "get": ("POST", "/queues/{vhost}/{queue}/get", "queue",
            "count=1 ackmode=ack_requeue_true payload_file encoding=auto"),
}
FORMATS = "raw_json", "pretty_json", "tsv", "long", "table", "kvp", "bash"
FIRST_COLUMNS = ["vhost", "name", "type", "source", "destination", "destination_type", "routing_key"]


def escaped(text: str) -> str:
    """Names and payloads must not control the terminal."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f]", lambda found: repr(found.group())[1:-1], text)


def refuse(reason: str) -> NoReturn:
    sys.exit(f"\nERROR: {escaped(reason)}\n\nrabbitmqadmin --help for help\n")


def fail(reason: object) -> NoReturn:
    sys.exit("*** " + "\n".join(map(escaped, str(reason).split("\n"))) + "\n")


def make_parser() -> optparse.OptionParser:
    commands = [f"{name} [COLUMN...]" for name in LISTS] + ["export FILE", "import FILE"]
    for name, (_, _, required, optional) in ACTIONS.items():
        commands.append(" ".join([name, *(f"{key}=..." for key in required.split()), optional and f"[{optional}]"]))
    parser = optparse.OptionParser("\n  ".join(["rabbitmqadmin [OPTIONS] COMMAND\n\nCommands:", *commands]),
                                   version="rabbitmqadmin 3.13.7")
    for key, (letter, default) in OPTIONS.items():
        name = "--host" if key == "hostname" else "--" + key.replace("_", "-")
        parser.add_option(letter and f"-{letter}", name, dest=key, action="store_true" if default is False else "store",
                          help=f"default: {default}" if default else None)
    return parser


def read_file(named: Optional[str], node: Optional[str]) -> Values:
    path = named or os.path.expanduser("~/.rabbitmqadmin.conf")
    file = configparser.ConfigParser(interpolation=None)
    if not file.read(path) and named:
        refuse(f"Could not read config file '{path}'")
    if not file.has_section(node or "default"):
        if node:
            refuse(f"Could not read section '{node}' in config file '{path}'")
        return {}
    section = file[node or "default"]
    flags = [key for key, (_, default) in OPTIONS.items() if default is False]
    return {key: section.getboolean(key) if key in flags else section[key] for key in section}


def complete_options(given: Values) -> Values:
    options = {key: default for key, (_, default) in OPTIONS.items()}
    options.update(read_file(given["config"], given["node"]))
    options.update({key: value for key, value in given.items() if value is not None})
    if options["base_uri"]:
        uri = urlsplit(options["base_uri"])
        has_tls = options["ssl"] or uri.scheme == "https"
        options.update(hostname=uri.hostname or refuse("--base-uri has no host"), ssl=has_tls,
                       port=uri.port or (443 if has_tls else 80))
        if uri.username:
            options.update(username=unquote(uri.username), password=unquote(uri.password or ""))
    if options["format"] not in FORMATS:
        refuse(f"Format {options['format']} not recognised")
    return options


def connect(options: Values) -> http.client.HTTPConnection:
    host, port, timeout = options["hostname"], int(options["port"]), int(options["request_timeout"]) or None
    if not options["ssl"]:
        return http.client.HTTPConnection(host, port, timeout=timeout)
    context = ssl.create_default_context(cafile=options["ssl_ca_cert_file"])
    context.check_hostname = not (options["ssl_insecure"] or options["ssl_disable_hostname_verification"])
    if options["ssl_insecure"]:
        context.verify_mode = ssl.CERT_NONE
    if options["ssl_cert_file"]:
        context.load_cert_chain(options["ssl_cert_file"], options["ssl_key_file"])
    return http.client.HTTPSConnection(host, port, timeout=timeout, context=context)


def send(options: Values, method: str, path: str, body: Optional[bytes] = None) -> str:
    path = f"{options['path_prefix']}/api{path}"
    login = base64.b64encode(f"{options['username']}:{options['password']}".encode()).decode()
    try:
        connection = connect(options)
        connection.request(method, path, body, {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        fail(f"Could not connect: {error}")
    if response.status == 400 and text.startswith("{"):
        fail(json.loads(text).get("reason", text))
    if response.status >= 300:
        reasons = {401: f"Access refused: {path}", 404: f"Not found: {path}"}
        fail(reasons.get(response.status, f"Received response {response.status} for path {path}\n{text}"))
    return text


def cells_of(row: Values, depth: int, prefix: str = "") -> Dict[str, str]:
    cells = {}
    for key, value in row.items():
        name = escaped(prefix + key)
        if name in ("value", "definition"):
            cells[name] = json.dumps(value)
        elif isinstance(value, dict):
            cells.update(cells_of(value, depth - 1, name + ".") if depth > 1 else {})
        elif isinstance(value, list):
            are_words = all(isinstance(member, str) for member in value)
            cells[name] = escaped(" ".join(value)) if are_words else json.dumps(value)
        else:
            cells[name] = escaped(str(value))
    return cells


def width_of(cell: str) -> int:
    """Only a terminal gets the true width of wide and combining characters, so that scripts get RabbitMQ's bytes."""
    if not sys.stdout.isatty():
        return len(cell)
    return sum(2 if unicodedata.east_asian_width(character) in "WF" else 1
               for character in unicodedata.normalize("NFC", cell) if not unicodedata.combining(character))


def lay_out(options: Values, columns: List[str], rows: List[List[str]]) -> List[str]:
    if options["format"] == "tsv":
        return ["\t".join(row) for row in (rows if options["quiet"] else [columns, *rows])]
    if options["format"] == "kvp":
        return [" ".join(f'{name}="{cell}"' for name, cell in zip(columns, row)) for row in rows]
    if options["format"] == "bash":
        return [" ".join(row[columns.index("name")] for row in rows)] if "name" in columns else []
    if options["format"] == "long":
        rule, width = f"\n{'-' * 80}\n", max(map(len, columns))
        return [rule, *("".join(f"{name:>{width}}: {cell}\n" for name, cell in zip(columns, row)) + rule
                        for row in rows)]
    widths = [max(map(width_of, cells)) for cells in zip(columns, *rows)]
    border = "".join("+" + "-" * (width + 2) for width in widths) + "+"
    lines = ["".join(f"| {cell:{'^' if row is columns else '<'}{width + len(cell) - width_of(cell)}} "
                     for cell, width in zip(row, widths)) + "|"
             for row in (columns, *rows)]
    return [border, lines[0], border, *lines[1:], border]


def print_rows(options: Values, text: str, columns: List[str]) -> str:
    """Like the commands below, this returns the message that --quiet leaves out."""
    text = text if text.startswith("[") else f"[{text}]"
    if options["format"].endswith("_json"):
        if options["format"] == "pretty_json":
            text = json.dumps(json.loads(text), indent=2, sort_keys=True, ensure_ascii=False)
        print(re.sub(r"[\x7f-\x9f]", lambda found: f"\\u{ord(found.group()):04x}", text))
        return ""
    rows = [cells_of(row, sys.maxsize if columns else int(options["depth"])) for row in json.loads(text)]
    if not rows:
        return "No items"
    columns = columns or sorted({name for row in rows for name in row},
                                key=lambda name: ([*FIRST_COLUMNS, name].index(name), name))
    for line in lay_out(options, columns, [[row.get(name, "") for name in columns] for row in rows]):
        print(line)
    return ""


def in_vhost(options: Values, path: str) -> str:
    return f"{path}/{quote(options['vhost'], safe='')}" if options["vhost"] else path


def list_objects(options: Values, command: str, columns: List[str]) -> str:
    if command not in LISTS:
        refuse(f"Don't know how to {command}")
    path = "/" + command.split()[1].replace("_", "-")
    if path in ("/consumers", "/exchanges", "/queues", "/bindings"):
        path = in_vhost(options, path)
    if not columns and int(options["depth"]) == 1:
        columns = LISTS[command].split()
    wanted = {"columns": ",".join(columns), "sort": options["sort"], "sort_reverse": options["sort_reverse"] and "true"}
    query = urlencode({key: value for key, value in wanted.items() if value}, safe=",")
    return print_rows(options, send(options, "GET", f"{path}?{query}" if query else path), columns)


def read_arguments(command: str, words: List[str]) -> Values:
    required, optional = ACTIONS[command][2:]
    known = [word.split("=")[0] for word in re.split("[ |]", f"{required} {optional}")]
    values: Values = {}
    for word in [default for default in optional.split() if "=" in default] + words:
        key, equals, value = word.partition("=")
        if not equals:
            refuse(f'Argument "{word}" not in the name=value format')
        if key not in known:
            refuse(f'Argument "{key}" is not recognised')
        try:
            is_json = key in ("arguments", "definition", "value", "priority", "properties")
            values[key] = json.loads(value) if is_json else value
        except ValueError:
            sys.exit(f"ERROR: Could not parse JSON:\n  {escaped(value)}")
    for choices in required.split():
        if not any(key in values for key in choices.split("|")):
            refuse(f'mandatory argument "{choices}" is required')
    if "queue_type" in values:
        values["arguments"]["x-queue-type"] = values["queue_type"]
    return values


def send_action(options: Values, command: str, values: Values) -> str:
    method, path = ACTIONS[command][:2]
    values.setdefault("vhost", options["vhost"] or options.get("declare_vhost") or "/")
    parts = {key: quote(values[key], safe="") or refuse(f'Argument "{key}" must not be empty')
             for key in re.findall(r"{(\w+)", path)}
    return send(options, method, path.format(**parts), None if method == "DELETE" else json.dumps(values).encode())


def publish(options: Values, values: Values) -> str:
    if "payload" not in values:
        values.update(payload=base64.b64encode(sys.stdin.buffer.read()).decode(), payload_encoding="base64")
    is_routed = json.loads(send_action(options, "publish", values))["routed"]
    return "Message published" if is_routed else "Message published but NOT routed"


def get(options: Values, values: Values) -> str:
    if "payload_file" not in values:
        return print_rows(options, send_action(options, "get", values), [])
    if values["count"] != "1":
        refuse("Cannot get multiple messages using payload_file")
    text = send_action(options, "get", values)
    for message in json.loads(text):
        payload = message["payload"].encode()
        is_encoded = message["payload_encoding"] == "base64"
        Path(values["payload_file"]).write_bytes(base64.b64decode(payload) if is_encoded else payload)
    return print_rows(options, text, ["routing_key", "exchange", "message_count", "payload_bytes", "redelivered"])


def move_definitions(options: Values, verb: str, files: List[str]) -> str:
    if len(files) != 1:
        refuse("Exactly one argument required")
    path = in_vhost(options, "/definitions")
    if verb == "export":
        Path(files[0]).write_bytes(send(options, "GET", path).encode())
        return f'Exported definitions for {options["hostname"]} to "{files[0]}"'
    send(options, "POST", path, Path(files[0]).read_bytes())
    return f'Uploaded definitions from "{files[0]}" to {options["hostname"]}.'


def run(options: Values, words: List[str]) -> str:
    verb, command = words[0] if words else refuse("Action not specified"), " ".join(words[:2])
    if verb in ("list", "show"):
        return list_objects(options, command, words[2:])
    if verb in ("publish", "get"):
        return (publish if verb == "publish" else get)(options, read_arguments(verb, words[1:]))
    if verb in ("export", "import"):
        return move_definitions(options, verb, words[1:])
    if verb not in ("declare", "delete", "close", "purge"):
        refuse(f"Action {verb} not understood")
    if command not in ACTIONS:
        refuse(f"Type {words[1]} not recognised" if words[1:] else "Type not specified")
    send_action(options, command, read_arguments(command, words[2:]))
    return f"{words[1]} {verb}d"


def main() -> None:
    # A download often hides the installed program, which also has the commands of version 2.
    installed = shutil.which("tokkictl") or shutil.which("tokkictl", path="/usr/local/sbin:/usr/sbin")
    if installed:
        os.execv(installed, [installed, "rabbitmqadmin", *sys.argv[1:]])
    parser = make_parser()
    given, words = parser.parse_args()
    if given.bash_completion:
        names = {word for command in (*LISTS, *ACTIONS, "export import help") for word in command.split()}
        print(f"complete -o default -W '{' '.join(sorted(names))}' rabbitmqadmin")
    elif words[:1] == ["help"]:
        parser.print_help()
    else:
        options = complete_options(vars(given))
        message = run(options, words)
        if message and not options["quiet"]:
            print(message)


if __name__ == "__main__":
    try:
        main()
    except (OSError, ValueError, configparser.Error) as problem:
        fail(problem)
