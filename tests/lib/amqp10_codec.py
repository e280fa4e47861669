# SPDX-License-Identifier: Apache-2.0
"""The encoding of AMQP 1.0. An int is a uint; other types of numbers are written as Typed("long", -5)."""
import collections
import struct
import uuid

Typed = collections.namedtuple("Typed", "type value")
Described = collections.namedtuple("Described", "descriptor value")


class Symbol(str):
    pass


class Raw(bytes):
    """Encoded already."""


NUMBERS = dict(ubyte=(0x50, "B"), byte=(0x51, "b"), ushort=(0x60, "H"), short=(0x61, "h"), uint=(0x70, "I"))
NUMBERS |= dict(int=(0x71, "i"), float=(0x72, "f"), ulong=(0x80, "Q"), long=(0x81, "q"), double=(0x82, "d"))
NUMBERS |= dict(timestamp=(0x83, "q"))
FORMATS = dict(NUMBERS.values()) | {0x52: "B", 0x53: "B", 0x54: "b", 0x55: "b", 0x56: "?"}
CONSTANTS = {0x40: None, 0x41: True, 0x42: False, 0x43: 0, 0x44: 0, 0x45: []}
TYPES = {code: name for name, (code, _) in NUMBERS.items()} | {0xA3: "symbol", 0xB3: "symbol"}
TYPES |= {0x43: "uint", 0x44: "ulong", 0x52: "uint", 0x53: "ulong", 0x54: "int", 0x55: "long"}
TERMINUS = "address durable expiry_policy timeout dynamic node_properties"
LISTS = {
    "open": (0x10, "container_id hostname max_frame_size channel_max idle_time_out _ _ offered _ properties"),
    "begin": (0x11, "remote_channel next_outgoing_id incoming_window outgoing_window handle_max"),
    "attach": (0x12, "name handle role snd_mode rcv_mode source target unsettled _ count max_size offer _ properties"),
    "flow": (0x13, "next_in in_window next_out out_window handle count credit available drain echo properties"),
    "transfer": (0x14, "handle id tag format settled more rcv_mode state resume aborted"),
    "disposition": (0x15, "role first last settled state"),
    "detach": (0x16, "handle closed error"),
    "end": (0x17, "error"),
    "close": (0x18, "error"),
    "error": (0x1D, "condition description info"),
    "accepted": (0x24, ""),
    "rejected": (0x25, "error"),
    "released": (0x26, ""),
    "modified": (0x27, "failed undeliverable annotations"),
    "source": (0x28, TERMINUS + " distribution_mode filter default_outcome outcomes capabilities"),
    "target": (0x29, TERMINUS + " capabilities"),
    "coordinator": (0x30, ""),
    "mechanisms": (0x40, "names"),
    "init": (0x41, "mechanism response"),
    "challenge": (0x42, "challenge"),
    "response": (0x43, "response"),
    "outcome": (0x44, "code"),
    "header": (0x70, "durable priority ttl first_acquirer delivery_count"),
    "properties": (0x73, "id user to subject reply_to correlation_id content_type encoding expiry created group"),
}
KINDS = {code: kind for kind, (code, _) in LISTS.items()}
SECTIONS = dict(hop=0x71, annotations=0x72, application=0x74, data=0x75, sequence=0x76, value=0x77, footer=0x78)


class Fields:
    """A described list of LISTS; fields that are not set are None."""

    def __init__(self, kind, **fields):
        self.__dict__ = dict.fromkeys(LISTS[kind][1].split()) | fields | {"kind": kind}

    def __repr__(self):
        return repr({name: value for name, value in vars(self).items() if value is not None})


def symbols(mapping):
    return {Symbol(key): value for key, value in mapping.items()}


def sized(code, raw):
    return struct.pack(">BI", code, len(raw)) + raw


def symbol_array(*names):
    return Raw(sized(0xF0, struct.pack(">IB", len(names), 0xB3) + b"".join(encode(name)[1:] for name in names)))


def encode(v):
    if v is None or isinstance(v, bool):
        return {None: b"\x40", True: b"\x41", False: b"\x42"}[v]
    if isinstance(v, Fields):
        code, names = LISTS[v.kind]
        return encode(Described(code, [getattr(v, name) for name in names.split()]))
    if isinstance(v, Described):
        descriptor = bytes([0x53, v[0]]) if isinstance(v[0], int) else encode(Symbol(v[0]))
        return b"\0" + descriptor + encode(v.value)
    if isinstance(v, Typed):
        return struct.pack(">B" + NUMBERS[v.type][1], NUMBERS[v.type][0], v.value)
    if isinstance(v, (int, float)):
        return encode(Typed("uint" if isinstance(v, int) else "double", v))
    if isinstance(v, uuid.UUID):
        return b"\x98" + v.bytes
    if isinstance(v, bytes):
        return v if isinstance(v, Raw) else sized(0xB0, v)
    if isinstance(v, str):
        return sized(0xB3 if isinstance(v, Symbol) else 0xB1, v.encode())
    items = [item for pair in v.items() for item in pair] if isinstance(v, dict) else v
    return sized(0xD1 if isinstance(v, dict) else 0xD0, struct.pack(">I", len(items)) + b"".join(map(encode, items)))


def decode(file, code=None, typed=False):
    """With `typed`, numbers and symbols keep their types."""
    code = code or file.read(1)[0]
    if typed and code in TYPES:
        return Typed(TYPES[code], decode(file, code))
    if code == 0:
        descriptor, value = decode(file), decode(file, typed=typed)
        kind = KINDS.get(descriptor)
        return Fields(kind, **dict(zip(LISTS[kind][1].split(), value))) if kind else Described(descriptor, value)
    if code in CONSTANTS:
        return CONSTANTS[code]
    if code in FORMATS:
        return struct.unpack(">" + FORMATS[code], file.read(struct.calcsize(FORMATS[code])))[0]
    if code == 0x98:
        return uuid.UUID(bytes=file.read(16))
    width = 4 if code & 0x10 else 1
    size = int.from_bytes(file.read(width), "big")
    if code < 0xC0:
        return file.read(size).decode() if code & 1 else file.read(size)
    end, count = file.tell() + size, int.from_bytes(file.read(width), "big")
    item_code = file.read(1)[0] if code >= 0xE0 else None
    items = [decode(file, item_code, typed) for _ in range(count)]
    assert file.tell() == end, "the size of a list, map or array is wrong"
    return dict(zip(items[::2], items[1::2])) if code & 1 else items


def frame(kind, channel=0, payload=b"", **fields):
    body = encode(Fields(kind, **fields)) + payload
    return struct.pack(">IBBH", len(body) + 8, 2, LISTS[kind][0] >= 0x40, channel) + body


def message(data=None, **sections):
    """Encoded sections in their order; header and properties are dicts of fields."""
    parts = {} if data is None else {0x75: Described(0x75, data)}
    for name, value in sections.items():
        if name in LISTS:
            parts[LISTS[name][0]] = Fields(name, **value)
        else:
            has_symbols = name in ("hop", "annotations", "footer")
            parts[SECTIONS[name]] = Described(SECTIONS[name], symbols(value) if has_symbols else value)
    return Raw(b"".join(encode(parts[code]) for code in sorted(parts)))
