# SPDX-License-Identifier: Apache-2.0
"""Compares what two tools have answered: exit codes, lines of text, and the members and types of JSON."""
import json
import re

from transcript import canonical

# These differ from run to run.
CHANCE = [
    (r"\x1b\[\d*m", ""),
    (r"(?m)^\d\d:\d\d:\d\d\.\d+ \[.*", ""),  # RabbitMQ's log gets into its tools' output.
    (r"<NODE\.\d+\.\d+\.\d+>", "PID"),
    (r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\S*", "TIME"),
    (r"(?<![\w>])/(tmp|root|home|usr|var|work|run|opt)/[^\s\"',]*", "PATH"),
    (r"[A-Za-z0-9+/]{20,}={0,2}", lambda match: match[0] if match[0].isalpha() else "BASE64"),
    (r"rabbitmq-cluster-id-[\w-]+", "CLUSTER_ID"),
]
# RabbitMQ prints the rows of these commands as its tables or processes give them. All other lines must be in its order.
UNORDERED = set("list_bindings list_parameters list_queues list_stream_tracking list_vhosts".split())


def lines_of(text):
    """The keys of JSON in a cell have no order. A box is reduced to its cells."""
    if "\x1b(0" in text or "│" in text:
        text = re.sub(r" *(\x1b\(0x\x1b\(B|│) *", "\t", text)
        text = re.sub(r"(?m)\x1b\(0\w+\x1b\(B|[─┌┬┐├┼┤└┴┘]+|^\t", "", text)
    for pattern, word in CHANCE:
        text = re.sub(pattern, word, text)
    rows = (line.rstrip().split("\t") for line in text.split("\n") if line.strip())
    return ["\t".join(canonical(cell).replace("\n", "") for cell in row) for row in rows]


def compare_text(theirs, ours, has_order=False):
    lines = [lines_of(text) for text in (theirs, ours)]
    for verb, (one, other) in (("lacks", lines), ("adds", lines[::-1])):
        yield from (f"{verb} {line}" for line in dict.fromkeys(one) if one.count(line) > other.count(line))
    shared = [[line for line in one if one.count(line) == other.count(line)] for one, other in (lines, lines[::-1])]
    if has_order and shared[0] != shared[1]:
        yield "other order"
    if lines[0] == lines[1] and bool(theirs) != bool(ours):
        yield "empty line"


def read_json(text):
    return json.loads(re.sub(r"(?<=:)([A-Z_]+_PORT|OS_PID)\b", "0", text))


def last_object(text):
    """Returns the JSON object in the last line of an error, or None."""
    try:
        return read_json(text.strip().rpartition("\n")[2])
    except ValueError:
        return None


def shape_of(value, place=""):
    """Yields the place and type of each value. Numbers of all kinds are one type."""
    yield place, {float: "int"}.get(type(value), type(value).__name__)
    if isinstance(value, dict):
        for name, member in value.items():
            yield from shape_of(member, f"{place}.{name}")
    elif isinstance(value, list):
        for row in value:
            yield from shape_of(row, place + "[]")


def compare_json(theirs, ours):
    """TokkiMQ may have more members. What is inside of a missing member is not named as well."""
    missing = set(shape_of(theirs)) - set(shape_of(ours))
    places = {place for place, _ in missing}
    for place, kind in sorted(missing):
        if not any(place.startswith((f"{outer}.", f"{outer}[")) for outer in places):
            yield f"lacks {kind} {place}"


def cause_of(theirs, ours):
    """Names what a command with two exit codes has failed on, so that a known difference covers no other failure."""
    said = " ".join((ours.errors if ours.code else theirs.errors).split()).removeprefix("Error: ")
    return re.sub(r"'[^']*'|\"[^\"]*\"", "NAME", said)[:100]


def compare(words, theirs, ours):
    """Yields each difference. The words of an error are not compared, because RabbitMQ's are often Erlang terms."""
    if theirs.code != ours.code:
        yield f"exit {theirs.code} against {ours.code}"
    elif theirs.code != 0 and "json" in words and (expected := last_object(theirs.errors)):
        yield from compare_json(expected, last_object(ours.errors))
    elif theirs.code != 0:
        yield from ["fails without a word"] * (not (ours.output + ours.errors).strip())
    elif "json" in words:
        try:
            yield from compare_json(read_json(theirs.output), read_json(ours.output))
        except ValueError:
            yield from compare_text(theirs.output, ours.output)
    else:
        yield from compare_text(theirs.output, ours.output, UNORDERED.isdisjoint(words))
