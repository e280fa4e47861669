# SPDX-License-Identifier: Apache-2.0
"""Shapes of JSON: which members an answer has, and of which types.

A file of shapes has for each GET a line `GET /path`, with `[]` behind it when the answer is an array of what follows,
and below it lines `object type: member member ...`. The object is a dotted path, `.` the answer itself; `[]` in it is any
element of an array, `*` any member of an object whose members have names of users' things. Types are JSON's, and
- rated: a number with a `..._details` beside it, which has a `rate`;
- sampled: likewise, with `avg`, `avg_rate` and `samples`;
- none: null or "";
- array, object: an empty one, or one whose content belongs to users.
`GET /a as /b`: what /b has, and what follows.

Lines above the first GET are about members of this name wherever they are (and what is in them):
`~ member  reason`: TokkiMQ does not have it. `? member  reason`: it is there at times, and is not looked for."""
import textwrap

OPAQUE = {"arguments", "client_properties", "definition", "effective_policy_definition", "limits", "ssl_opts", "tags", "value"}
NAMED = {"cluster_state"}
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}


def type_of(value):
    return "none" if value is None or value == "" else TYPES[type(value)]


def shape_of(value, path="", shape=None):
    """{dotted path: types}; of several elements in an array, all together."""
    is_whole = shape is None
    shape = {} if is_whole else shape
    name = path.rpartition(".")[2]
    if name in OPAQUE:
        shape.setdefault(path, set()).add("array" if name == "tags" else "object")
    elif isinstance(value, dict) and value:
        for key, inner in value.items():
            shape_of(inner, f"{path}.{'*' if name in NAMED else key}", shape)
    elif isinstance(value, list) and value:
        for inner in value:
            shape_of(inner, path + "[]" * bool(path), shape)
    elif path:
        shape.setdefault(path, set()).add(type_of(value))
    return fold_details(shape) if is_whole else shape


def fold_details(shape):
    for path in [p for p in shape if p.endswith("_details.rate")]:
        details = path.removesuffix(".rate")
        if "number" in shape.get(details.removesuffix("_details"), ()):
            inner = [p for p in shape if p.startswith(details + ".")]
            shape[details.removesuffix("_details")] = {"sampled"} if len(inner) >= 5 else {"rated"}
            for member in inner:
                del shape[member]
    return shape


class Shapes:
    def __init__(self, path):
        """Reads the file."""
        self.head, self.marks, self.of, self.arrays = [], {"~": [], "?": []}, {}, set()
        shape = None
        with open(path) as lines:
            for line in map(str.rstrip, lines):
                words = line.split()
                if line.startswith("GET "):
                    name = words[1].removesuffix("[]")
                    if name != words[1]:
                        self.arrays.add(name)
                    shape = self.of[name] = dict(self.of[words[3]]) if words[2:] else {}
                elif shape is None:
                    self.head.append(line)
                    if words and words[0] in self.marks:
                        self.marks[words[0]].append(words[1])
                elif words:
                    if line[0] != " ":  # else it goes on
                        place, types = "" if words[0] == "." else "." + words[0], set(words[1][:-1].split("|"))
                        words = words[2:]
                    shape.update({f"{place}.{member}": types for member in words})

    def is_marked(self, mark, member):
        """Is it, or what it is in, one of the marked ones?"""
        plain = member.replace("[]", "") + "."
        return any(f".{name}." in plain for name in self.marks[mark])

    def write(self, path, answers):
        """Records anew; the lines above the first GET stay."""
        known = {}
        with open(path, "w") as out:
            print("\n".join(self.head).rstrip(), file=out)
            for name, answer in answers.items():
                shape = {
                    member: types
                    for member, types in shape_of(answer).items()
                    if not any(self.is_marked(mark, member) for mark in self.marks)
                }
                parts = [other for other in known if known[other].keys() <= shape.keys()]
                base = max(parts, key=lambda other: len(known[other]), default=None)
                known[name] = shape
                if base and len(known[base]) > 3:
                    shape = {member: types for member, types in shape.items() if known[base].get(member) != types}
                else:
                    base = None
                print("\nGET " + name + "[]" * isinstance(answer, list) + (f" as {base}" if base else ""), file=out)
                print("".join(lines_of(shape)), end="", file=out)

    def complaints(self, name, answer):
        """What a client would miss."""
        found = shape_of(answer)
        for member in list(found):  # an array with something in it is an array, too
            found.setdefault(member.partition("[]")[0], {"array"})
        kind = "array" if name in self.arrays else "object"
        return [f"GET {name} is no {kind}"] * (type_of(answer) != kind) + [
            f"GET {name}: {member[1:]} is {'|'.join(sorted(found.get(member, {'missing'})))}, not {'|'.join(sorted(types))}"
            for member, types in self.of[name].items()
            if not found.get(member, set()) & types
            and not (self.is_marked("~", member + "_details") and found.get(member) == {"number"})
        ]


def lines_of(shape):
    groups = {}
    for member, types in shape.items():
        place, _, name = member.rpartition(".")
        groups.setdefault(f"{place.lstrip('.') or '.'} {'|'.join(sorted(types))}:", []).append(name)
    for head, names in sorted(groups.items()):
        yield textwrap.fill(" ".join([head, *sorted(names)]), 120, subsequent_indent="    ", break_on_hyphens=False) + "\n"
