# SPDX-License-Identifier: Apache-2.0
"""Values and messages of AMQP 1.0 in a form that can be compared."""
import io

from amqp10_codec import SECTIONS, Described, Fields, Typed, decode

NAMES = {code: name for name, code in SECTIONS.items()}
DEFAULTS = {"durable": False, "first_acquirer": False, "delivery_count": "uint 0"}


def plain(value):
    """Nested dicts and lists, without null fields and the times of deaths."""
    if isinstance(value, Fields):
        return {name: plain(field) for name, field in vars(value).items() if field is not None}
    if isinstance(value, Typed):
        return f"{value.type} {value.value}"
    if isinstance(value, Described):
        return {str(value.descriptor): plain(value.value)}
    if isinstance(value, dict):
        named = {getattr(key, "value", key): item for key, item in value.items()}
        return {key: "a time" if key in ("first-time", "last-time") else plain(item) for key, item in named.items()}
    return list(map(plain, value)) if isinstance(value, list) else value


def sections_of(encoded):
    """A missing section equals an empty one."""
    found = {"header": dict(DEFAULTS), "annotations": {}, "properties": {}, "application": {}, "footer": {}}
    file = io.BytesIO(encoded)
    while file.tell() < len(encoded):
        section = decode(file, typed=True)
        if isinstance(section, Fields):
            found[section.kind] |= {name: field for name, field in plain(section).items() if name != "kind"}
        elif (name := NAMES[section.descriptor]) in ("data", "sequence", "value"):
            found.setdefault(name, []).append(plain(section.value))
        else:
            found[name] = plain(section.value)
    return found
