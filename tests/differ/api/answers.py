# SPDX-License-Identifier: Apache-2.0
"""Compares two answers: status, order, members, types, and the values that do not depend on the broker."""
import collections
import re

Answer = collections.namedtuple("Answer", "status value")

# These members tell the rows of a list apart.
IDENTITY = ("vhost", "component", "name", "user", "source", "destination", "destination_type", "routing_key",
            "exchange", "node")
# The values of these members must be equal. Of all others only the type is compared.
STABLE = {*IDENTITY, "error", "status", "type", "durable", "auto_delete", "internal", "exclusive", "arguments", "value",
          "pattern", "definition", "priority", "apply-to", "configure", "write", "read", "tags", "description",
          "tracing", "routed", "payload", "payload_bytes", "payload_encoding", "properties", "properties_key",
          "redelivered", "limits", "protected_from_deletion", "protocol", "protocols_found",
          "consumer_tag", "ack_required", "prefetch_count", "number", "confirm", "channels", "consumer_count",
          "connection_name", "reference", "published", "confirmed", "consumed", "format", "auth_mechanism"}
# The keys of these objects are data, so a missing one is not a missing member.
MAPS = {"arguments", "value", "definition", "properties", "limits"}


def kind(value):
    if isinstance(value, bool) or value is None:
        return "null" if value is None else "boolean"
    return {int: "number", float: "number", str: "text", list: "list", dict: "object"}[type(value)]


def identity(row, members):
    return tuple(str(row.get(name)) for name in members) if isinstance(row, dict) else (str(row),)


def label(key):
    return f"[{', '.join(part for part in key if part != 'None')}]"


def compare_lists(place, theirs, ours):
    """A member that only TokkiMQ's rows have does not tell them apart."""
    known = {name for row in theirs if isinstance(row, dict) for name in row}
    members = [name if name in known or not theirs else None for name in IDENTITY]
    keys = [[identity(row, members) for row in rows] for rows in (theirs, ours)]
    if sorted(keys[0]) != sorted(keys[1]):
        for who, (one, other) in ("RabbitMQ", keys), ("TokkiMQ", keys[::-1]):
            for key in sorted(collections.Counter(one) - collections.Counter(other)):
                yield f"{place}: other rows", f"only {who} has {label(key)}"
    elif [key[:5] for key in keys[0]] != [key[:5] for key in keys[1]]:
        yield f"{place}: other order", f"{keys[0][:4]} against {keys[1][:4]}"
    by_key = dict(zip(keys[1], ours))
    for key, row in zip(keys[0], theirs):
        if keys[0].count(key) == 1 and key in by_key:
            for difference, example in compare_values(place + "[]", row, by_key[key]):
                yield difference, f"in {label(key)} {example}"


def compare_values(place, theirs, ours):
    """Yields the kind of each difference, and an example. TokkiMQ may have more members than RabbitMQ."""
    name = re.split(r"[.]", place)[-1]
    if kind(theirs) != kind(ours):
        yield f"{place}: {kind(theirs)} against {kind(ours)}", f"{theirs!r} against {ours!r}"
    elif isinstance(theirs, dict) and name not in MAPS:
        for member, value in theirs.items():
            if member in ours:
                yield from compare_values(f"{place}.{member}", value, ours[member])
            else:
                yield f"{place}.{member}: missing", repr(value)
    elif isinstance(theirs, dict):
        for key in sorted({*theirs, *ours}):
            if (key in theirs, theirs.get(key)) != (key in ours, ours.get(key)):
                yield f"{place}: other value", f"{key}: {theirs.get(key)!r} against {ours.get(key)!r}"
    elif name in STABLE:
        if theirs != ours:
            yield f"{place}: other value", f"{theirs!r} against {ours!r}"
    elif isinstance(theirs, list):
        yield from compare_lists(place, theirs, ours)


def compare(theirs, ours):
    if theirs.status != ours.status:
        yield f"status {theirs.status} against {ours.status}", f"{theirs.value!r} against {ours.value!r}"
    elif theirs.status < 300 or theirs.status == 503:
        yield from compare_values("", theirs.value, ours.value)
