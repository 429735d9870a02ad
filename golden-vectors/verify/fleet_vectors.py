#!/usr/bin/env python3
"""Second implementation of the fleet's format, version 0, and keeper of its golden vectors.

Python 3.8 or newer, standard library only. It is written from ../fleet.md and shares no code with the TypeScript library.
What both formats have in common is in mandate_vectors.py.

    fleet_vectors.py generate        prints the vectors: the text of ../fleet-v0/vectors.tsv
    fleet_vectors.py verify [FILE]   reads the lines of that file (or stdin), prints them recomputed, names each that differs
                                     on stderr; succeeds only if none does
"""

import struct
import sys
from functools import partial

from mandate_vectors import (
    INT16_MAX,
    INT64_MAX,
    MAX_NAME_BYTES,
    NAMES,
    TIMES,
    Cursor,
    Refused,
    decode_bytes,
    decode_number,
    decode_text,
    encode_text,
    first_line,
    line_of,
    list_column,
    name,
    or_dash,
    parse_list,
    run_verify,
    string,
    unless_dash,
    verify,
    wrong,
)

TITLE = "fleet-vectors"

INT32_MAX = 2**31 - 1
MAX_TEXT_BYTES = 512

KINDS = ("member", "entity", "load", "weight", "drain", "decommission", "move")
AXES = ("event_loop", "cpu", "sends", "custom")
STATES = ("member", "gone")
REASONS = ("placement", "load", "drain", "operator", "share", None, "blocked")  # 5 stays unknown.


# The format


class Fields(Cursor):
    """A cursor that knows the parts which the fleet's format adds."""

    def int32(self, field):
        return struct.unpack(">i", self.take(field, 4))[0]

    def at_least(self, least, read, field):
        start = self.at
        number = read(field)
        if number < least:
            self.refuse(field, start, "too-small")
        return number

    def text(self, field, most, overlong="overlong-text"):
        start = self.at
        size = self.int16(field)
        if size < 0:
            self.refuse(field, start, "negative-length")
        if size > most:
            self.refuse(field, start, overlong)
        try:
            return self.take(field, size).decode("utf-8")
        except UnicodeDecodeError:
            self.refuse(field, start + 2, "invalid-utf8")

    def name_in(self, field, most):
        start = self.at
        return self.text(field, most, "overlong-name") or self.refuse(field, start, "empty-name")

    def tagged(self, readers):
        """The tagged fields as a dict. `readers` has (name, reader) for each known tag, at the place of its number."""
        start = self.at
        count = self.int16("tags")
        if count < 0:
            self.refuse("tags", start, "negative-count")
        found, last = {}, -1
        for _ in range(count):
            start = self.at
            tag = self.int16("tags")
            if tag <= last:
                self.refuse("tags", start, "tag-order")
            last = tag
            field, read = readers[tag] if tag < len(readers) else ("tags", None)
            start = self.at
            size = self.int16(field)
            if size < 0:
                self.refuse(field, start, "negative-length")
            self.take(field, size)
            if read is None:
                continue
            inner = Fields(self.thing, self.data[: self.at])
            inner.at = start
            found[field] = read(inner, field)
            if inner.at < self.at:
                inner.refuse(field, inner.at, "trailing-bytes")
        return found


def text_field(cursor, field):
    return cursor.text(field, MAX_TEXT_BYTES)


def name_field(cursor, field):
    return cursor.name_in(field, MAX_NAME_BYTES)


def flag_field(cursor, field):
    cursor.int16(field)
    return True


def number_field(least, read):
    """Reads the size of the field, and then a number of at least `least` with the method `read`."""

    def read_number(cursor, field):
        cursor.int16(field)
        return cursor.at_least(least, getattr(cursor, read), field)

    return read_number


def shard_sets_field(cursor, field):
    cursor.int16(field)
    sets = {}
    while cursor.at < len(cursor.data):
        start = cursor.at
        shard_set = cursor.name_in(field, MAX_NAME_BYTES)
        if shard_set in sets:
            cursor.refuse(field, start, "set-twice")
        sets[shard_set] = cursor.at_least(1, cursor.int32, field)
    return sets


def ready_partitions_field(cursor, field):
    cursor.int16(field)
    partitions = []
    while cursor.at < len(cursor.data):
        partitions.append(cursor.at_least(partitions[-1] + 1 if partitions else 0, cursor.int16, field))
    return partitions


MEMBER_TAGS = [
    ("address", text_field),
    ("location", text_field),
    ("weight", number_field(1, "int32")),
    ("program_version", text_field),
    ("protocol_level", number_field(0, "int16")),
    ("joined", flag_field),
    ("draining", flag_field),
    ("saturated", flag_field),
    ("shard_sets", shard_sets_field),
    ("blocked", text_field),
    ("tags", None),
    ("ready_partitions", ready_partitions_field),
    ("read_progress", number_field(0, "int32")),
    ("shape", number_field(0, "int32")),
]
ENTITY_TAGS = [
    ("last_member", name_field),
    ("clean", flag_field),
    ("note", text_field),
    ("reason", number_field(-(2**15), "int16")),
    ("term", number_field(0, "int64")),
]


def decode_key(data):
    """(kind, fleet, name), or the number of an unknown kind alone."""
    cursor = Fields("key", data)
    cursor.version()
    kind = cursor.int16("kind")
    if kind not in range(len(KINDS)):
        return (kind,)
    start = cursor.at
    fleet = cursor.name_in("fleet", MAX_NAME_BYTES - 2)
    if "/" in fleet:
        cursor.refuse("fleet", start + 2, "slash")
    named = cursor.name_in("name", MAX_NAME_BYTES - 1 - len(fleet.encode("utf-8")))
    cursor.end()
    return KINDS[kind], fleet, named


def encode_key(kind, fleet, named):
    if "/" in fleet or len(f"{fleet}/{named}".encode("utf-8")) > MAX_NAME_BYTES:
        raise ValueError("no name of a fleet and a part of it")
    return struct.pack(">hh", 0, KINDS.index(kind)) + name(fleet) + name(named)


def decode_member(data):
    cursor = Fields("member", data)
    cursor.version()
    session = cursor.at_least(-1, cursor.int64, "session")
    state = cursor.int16("state")
    if state not in (0, 1):
        cursor.refuse("state", cursor.at - 2, "unknown-state")
    found = cursor.tagged(MEMBER_TAGS)
    cursor.end()
    defaults = {"weight": 1000, "protocol_level": 0, "joined": False, "draining": False, "saturated": False}
    return {"session": session, "state": STATES[state], "shard_sets": {}, **defaults, **found}


def encode_member(fields):
    sets = b"".join(name(each) + struct.pack(">i", shards) for each, shards in fields["shard_sets"].items())
    return struct.pack(">hqh", 0, fields["session"], STATES.index(fields["state"])) + tagged(
        text_bytes(fields.get("address")),
        text_bytes(fields.get("location")),
        None if fields["weight"] == 1000 else struct.pack(">i", fields["weight"]),
        text_bytes(fields.get("program_version")),
        None if fields["protocol_level"] == 0 else struct.pack(">h", fields["protocol_level"]),
        *(b"" if fields[flag] else None for flag in ("joined", "draining", "saturated")),
        sets or None,
        text_bytes(fields.get("blocked")),
        None,
        b"".join(struct.pack(">h", each) for each in fields.get("ready_partitions", ())) or None,
        None if fields.get("read_progress") is None else struct.pack(">i", fields["read_progress"]),
        struct.pack(">i", fields["shape"]) if fields.get("shape") else None,
    )


def decode_entity(data):
    cursor = Fields("entity", data)
    cursor.version()
    owner = cursor.text("owner", MAX_NAME_BYTES, "overlong-name")
    session = cursor.int64("session")
    if (session != -1) if owner == "" else (session < 0):
        cursor.refuse("session", cursor.at - 8, "owner-and-session")
    since = cursor.int64("since")
    found = cursor.tagged(ENTITY_TAGS)
    cursor.end()
    reason = found.pop("reason", -1)
    known = {"reason": REASONS[reason]} if 0 <= reason < len(REASONS) and REASONS[reason] else {}
    return {"owner": owner, "session": session, "since": since, "clean": False, **found, **known}


def encode_entity(fields):
    reason = fields.get("reason")
    return b"".join(
        [
            struct.pack(">h", 0),
            string(fields["owner"]),
            struct.pack(">qq", fields["session"], fields["since"]),
            tagged(
                text_bytes(fields.get("last_member")),
                b"" if fields["clean"] else None,
                text_bytes(fields.get("note")),
                None if reason is None else struct.pack(">h", REASONS.index(reason)),
                None if fields.get("term") is None else struct.pack(">q", fields["term"]),
            ),
        ]
    )


def hottest_field(cursor, field):
    cursor.int16(field)
    hottest = []
    while cursor.at < len(cursor.data):
        entity, load = name_field(cursor, field), min(cursor.at_least(0, cursor.int32, field), 10**6)
        hottest.append((entity, load, cursor.at_least(0, cursor.int64, field)))
    return hottest


def decode_load(data):
    cursor = Fields("load", data)
    cursor.version()
    fields = {field: cursor.at_least(0, cursor.int64, field) for field in ("session", "bytes", "records")}
    fields.update({axis: min(cursor.at_least(0, cursor.int16, axis), 1000) for axis in AXES})
    fields.update(cursor.tagged([("stranded", text_field), ("hottest", hottest_field)]))
    cursor.end()
    return fields


def encode_load(fields):
    numbers = (fields[field] for field in ("session", "bytes", "records", *AXES))
    hottest = b"".join(name(entity) + struct.pack(">iq", *parts) for entity, *parts in fields.get("hottest", ()))
    return struct.pack(">h3q4h", 0, *numbers) + tagged(text_bytes(fields.get("stranded")), hottest or None)


def decode_request(data):
    cursor = Fields("request", data)
    cursor.version()
    subject = cursor.at_least(-1, cursor.int64, "subject")
    found = cursor.tagged([("weight", number_field(1, "int32")), ("to", name_field), ("forced", flag_field)])
    cursor.end()
    return {"subject": subject, "forced": False, **found}


def encode_request(fields):
    weight = fields.get("weight")
    return struct.pack(">hq", 0, fields["subject"]) + tagged(
        None if weight is None else struct.pack(">i", weight),
        text_bytes(fields.get("to")),
        b"" if fields.get("forced") else None,
    )


def decode_store_key(data):
    """("lease", group, partition), ("node", service, node), or the number of another kind alone."""
    cursor = Fields("store-key", data)
    cursor.version()
    kind = cursor.int16("kind")
    if kind == 7:
        key = "lease", name_field(cursor, "group"), cursor.at_least(0, cursor.int32, "partition")
    elif kind == 8:
        key = "node", name_field(cursor, "service"), name_field(cursor, "node")
    else:
        return (kind,)
    cursor.end()
    return key


def store_key_fields(kind, fields, data):
    found, *values = decode_store_key(data)
    return dict(zip(fields, values)) if found == kind else wrong("another kind")


def encode_lease_key(fields):
    return struct.pack(">hh", 0, 7) + name(fields["group"]) + struct.pack(">i", fields["partition"])


def encode_node_key(fields):
    return struct.pack(">hh", 0, 8) + name(fields["service"]) + name(fields["node"])


def groups_field(cursor, field):
    cursor.int16(field)
    groups = []
    while cursor.at < len(cursor.data):
        groups.append(name_field(cursor, field))
    return groups


def decode_store_row(thing, field, read, tags, data):
    cursor = Fields(thing, data)
    cursor.version()
    fields = {"ttl": cursor.at_least(1, cursor.int32, "ttl"), "written_at": cursor.int64("written_at")}
    fields[field] = read(cursor, field)
    fields.update(cursor.tagged(tags))
    cursor.end()
    return fields


def lifetime_bytes(fields):
    return struct.pack(">hiq", 0, fields["ttl"], fields["written_at"])


def encode_store_lease(fields):
    epoch = fields.get("epoch")
    return lifetime_bytes(fields) + name(fields["owner"]) + tagged(None if epoch is None else struct.pack(">q", epoch))


def encode_store_node(fields):
    groups = b"".join(map(name, fields.get("groups", ())))
    return lifetime_bytes(fields) + string(fields["address"]) + tagged(groups or None)


def text_bytes(text):
    return None if text is None else text.encode("utf-8")


def tagged(*fields):
    """The list of the fields that are not None. The place of a field is its tag."""
    present = [(tag, data) for tag, data in enumerate(fields) if data is not None]
    return tagged_list(*present)


def tagged_list(*fields):
    return struct.pack(">h", len(fields)) + b"".join(struct.pack(">hh", tag, len(data)) + data for tag, data in fields)


DECODERS = {
    "key": decode_key,
    "member": decode_member,
    "entity": decode_entity,
    "load": decode_load,
    "request": decode_request,
    "store-key": decode_store_key,
    "lease-key": partial(store_key_fields, "lease", ("group", "partition")),
    "node-key": partial(store_key_fields, "node", ("service", "node")),
    "store-lease": partial(decode_store_row, "store-lease", "owner", name_field, [("epoch", number_field(0, "int64"))]),
    "store-node": partial(decode_store_row, "store-node", "address", text_field, [("groups", groups_field)]),
}
ENCODERS = {
    "member": encode_member,
    "entity": encode_entity,
    "load": encode_load,
    "request": encode_request,
    "lease-key": encode_lease_key,
    "node-key": encode_node_key,
    "store-lease": encode_store_lease,
    "store-node": encode_store_node,
}


# Lines of text, and how they are recomputed


def optional(column):
    """A column that is `-` where the row does not have the field."""
    show, read = column
    return partial(or_dash, encode=show), partial(unless_dash, decode=read)


# How each column of a row is printed, and how it is read.
WORD = (str, str)
TEXT = (encode_text, decode_text)
FLAG = (lambda flag: str(flag).lower(), lambda column: column == "true")
INT16, INT32, INT64 = ((str, partial(decode_number, bits=bits)) for bits in (16, 32, 64))
SETS = (
    lambda sets: list_column((encode_text(each), str(shards)) for each, shards in sets.items()),
    lambda column: {decode_text(each): decode_number(shards, 32) for each, shards in parse_list(column)},
)
HOTTEST = (
    lambda hottest: list_column((encode_text(each), str(load), str(rate)) for each, load, rate in hottest or ()),
    lambda column: [
        (decode_text(each), decode_number(load, 32), decode_number(rate, 64)) for each, load, rate in parse_list(column)
    ],
)
GROUPS = (
    lambda groups: list_column((encode_text(each),) for each in groups or ()),
    lambda column: [decode_text(each) for (each,) in parse_list(column)],
)

COLUMNS = {
    "member": {
        "session": INT64,
        "state": WORD,
        "address": optional(TEXT),
        "location": optional(TEXT),
        "weight": INT32,
        "program_version": optional(TEXT),
        "protocol_level": INT16,
        "joined": FLAG,
        "draining": FLAG,
        "saturated": FLAG,
        "shard_sets": SETS,
        "blocked": optional(TEXT),
    },
    "entity": {
        "owner": TEXT,
        "session": INT64,
        "since": INT64,
        "last_member": optional(TEXT),
        "clean": FLAG,
        "note": optional(TEXT),
        "reason": optional(WORD),
        "term": optional(INT64),
    },
    "load": {
        **dict.fromkeys(("session", "bytes", "records"), INT64),
        **dict.fromkeys(AXES, INT16),
        "stranded": optional(TEXT),
        "hottest": HOTTEST,
    },
    "request": {"subject": INT64, "weight": optional(INT32), "to": optional(TEXT), "forced": FLAG},
    "lease-key": {"group": TEXT, "partition": INT32},
    "node-key": {"service": TEXT, "node": TEXT},
    "store-lease": {"ttl": INT32, "written_at": INT64, "owner": TEXT, "epoch": optional(INT64)},
    "store-node": {"ttl": INT32, "written_at": INT64, "address": TEXT, "groups": GROUPS},
}


def row_columns(thing, data):
    """The columns of a row's fields, decoded from its bytes."""
    fields = DECODERS[thing](data)
    return [show(fields.get(field)) for field, (show, _) in COLUMNS[thing].items()]


def encode_columns(thing, columns):
    """The bytes of the row with these columns."""
    readers = COLUMNS[thing].items()
    if len(columns) != len(readers):
        raise ValueError("another number of columns")
    return ENCODERS[thing]({field: read(column) for (field, (_, read)), column in zip(readers, columns)})


def recompute(file, columns):
    """The columns that this implementation has for a vector of which another printed `columns`.

    Fields are decoded from the bytes, and the bytes are encoded from the fields. Raises where a column cannot be read.
    """
    if file == "fleet-keys":
        kind, fleet, named, data = columns
        decoded = decode_key(decode_bytes(data))
        if len(decoded) == 1:
            raise ValueError("unknown kind")
        encoded = encode_key(kind, decode_text(fleet), decode_text(named)).hex()
        return [decoded[0], *map(encode_text, decoded[1:]), encoded]
    if file == "fleet-kinds":
        _, data = columns
        (kind,) = decode_key(decode_bytes(data))
        return [str(kind), decode_bytes(data).hex()]
    if file in ROWS:
        thing, _ = ROWS[file]
        *fields, data = columns
        return [*row_columns(thing, decode_bytes(data)), encode_columns(thing, fields).hex()]
    if file == "fleet-rewritten":
        thing, data, _ = columns
        read, write = DECODERS.get(thing), ENCODERS.get(thing) or wrong("unknown decoder")
        return [thing, decode_bytes(data).hex(), write(read(decode_bytes(data))).hex()]
    if file == "fleet-malformed":
        thing, data, _, _, _ = columns
        decode = DECODERS.get(thing) or wrong("unknown decoder")
        try:
            decode(decode_bytes(data))
        except Refused as refused:
            return [thing, decode_bytes(data).hex(), refused.part, str(refused.offset), refused.reason]
        return [thing, decode_bytes(data).hex(), "accepted", "-", "-"]
    raise ValueError("unknown kind of vector")


# The vectors

T0 = 1700000000000
SEVEN_NAMES = ["a b", "a/b", "a%2Fb", "a?b#c", "A", "a", "\u00e4"]


def keys():
    yield "member", "member", "orders", "node-1"
    yield "entity", "entity", "orders", "tenant-7"
    yield "load", "load", "orders", "node-1"
    for kind in ("weight", "drain", "decommission"):
        yield kind, kind, "orders", "node-1"
    yield "move", "move", "orders", "tenant-7"
    yield "shard", "entity", "orders", "/mail/12"
    yield "longest-fleet", "entity", "f" * 247, "a"
    yield "longest-fleet-of-two-bytes", "member", "\u00e9" * 123 + "f", "a"
    yield "longest-entity", "entity", "f", "e" * 247
    yield "longest-member", "member", "f", "m" * 247
    yield "member-with-a-slash", "member", "f", "a/b"
    for at, named in enumerate(SEVEN_NAMES, 1):
        yield f"name-{at}-of-seven", "entity", "f", named
    for ident, named in NAMES:
        if len(named.encode("utf-8")) < 100:
            yield f"entity-{ident}", "entity", "f", named
            if "/" not in named:
                yield f"fleet-{ident}", "member", named, "m"


def kinds():
    behind = string("orders") + string("node-1")
    for kind in (*range(len(KINDS), 10), 2**15 - 1, -1):
        yield f"kind-{kind}", struct.pack(">hh", 0, kind) + behind
    yield "padding", struct.pack(">hh", 0, -1)
    yield "anything-behind", struct.pack(">hh", 0, 9) + b"\xff\xff\xff"


def members():
    row = {
        "session": 4711,
        "state": "member",
        "weight": 1000,
        "protocol_level": 0,
        "joined": False,
        "draining": False,
        "saturated": False,
        "shard_sets": {},
    }
    whole = {
        "address": "http://10.0.0.7:8080",
        "location": "zone-a",
        "weight": 2500,
        "program_version": "1.4.2",
        "protocol_level": 1,
        "joined": True,
        "draining": True,
        "saturated": True,
        "shard_sets": {"mail": 12, "search": 64},
        "blocked": "all other members are saturated",
    }
    yield "nothing-but-a-session", row
    yield "first-row", {**row, "session": -1, "address": "http://10.0.0.7:8080", "joined": True}
    yield "whole", {**row, **whole}
    yield "gone", {**row, "session": -1, "state": "gone"}
    for field, value in whole.items():
        yield f"{field}-alone", {**row, field: value}
    for session in (0, 2**53 + 1, INT64_MAX):
        yield f"session-{session}", {**row, "session": session}
    for weight in (1, 999, 1001, INT32_MAX):
        yield f"weight-{weight}", {**row, "weight": weight}
    for field in ("address", "location", "program_version"):
        yield f"{field}-empty", {**row, field: ""}
        yield f"{field}-longest", {**row, field: "\u00e9" * 256}
    yield "greatest-protocol-level", {**row, "protocol_level": INT16_MAX}
    yield "greatest-shard-set", {**row, "shard_sets": {"s" * 249: INT32_MAX}}
    yield "sets-in-the-order-of-the-row", {**row, "shard_sets": {"b": 1, "a/1": 2, "a": 3}}


def entities():
    vacant = {"owner": "", "session": -1, "since": T0, "clean": False}
    owned = {**vacant, "owner": "node-1", "session": 4711}
    left = {"last_member": "node-2", "clean": True, "note": "page 7"}
    yield "vacant", vacant
    yield "owned", owned
    yield "claimed", {**owned, "reason": "placement"}
    yield "released", {**vacant, **left}
    yield "handed-off", {**owned, **left, "reason": "drain"}
    yield "whole", {**owned, **left, "reason": "load", "term": 4712}
    for field, value in {**left, "term": 0}.items():
        yield f"{field}-alone", {**vacant, field: value}
    for reason in filter(None, REASONS):
        yield f"reason-{reason}", {**owned, "reason": reason}
    for session in (0, INT64_MAX):
        yield f"session-{session}", {**owned, "session": session}
    yield "greatest-term", {**owned, "term": INT64_MAX}
    yield "longest-owner", {**owned, "owner": "\u6f22" * 83}
    yield "longest-last-member", {**vacant, "last_member": "m" * 249}
    yield "empty-note", {**vacant, "note": ""}
    yield "longest-note", {**vacant, "note": "\U0001f600" * 128}
    for ident, since in TIMES:
        yield f"since-{ident}", {**vacant, "since": since}


def loads():
    idle = dict.fromkeys(("session", "bytes", "records", *AXES), 0)
    busy = {"session": 4711, "bytes": 3 << 20, "records": 9000, "event_loop": 912, "cpu": 460, "sends": 1, "custom": 75}
    yield "idle", idle
    yield "busy", busy
    yield "hottest", {**busy, "hottest": [("tenant-7", 400000, 1 << 20), ("\u00e4", 1, 0)]}
    yield "stranded", {**busy, "stranded": "tenant-\u00e4"}
    yield "greatest", {"session": INT64_MAX, "bytes": 2**53 - 1, "records": 2**53 - 1, **dict.fromkeys(AXES, 1000)}


def requests():
    yield "drain", {"subject": 4711}
    yield "decommission", {"subject": -1}
    for weight in (1, 1000, INT32_MAX):
        yield f"weight-{weight}", {"subject": 4711, "weight": weight}
    yield "move-to", {"subject": 0, "to": "node-2"}
    yield "move-forced", {"subject": 4712, "forced": True}
    yield "greatest", {"subject": INT64_MAX, "to": "\u6f22" * 83, "forced": True}


def lease_keys():
    for partition in (0, 12, 256, INT32_MAX):
        yield f"partition-{partition}", {"group": "billing", "partition": partition}
    yield "longest-group", {"group": "\u6f22" * 83, "partition": 1}
    for at, named in enumerate(SEVEN_NAMES, 1):
        yield f"group-{at}-of-seven", {"group": named, "partition": 1}


def node_keys():
    yield "node", {"service": "shop", "node": "node-1"}
    yield "longest", {"service": "s" * 249, "node": "\u6f22" * 83}
    yield "slash-in-the-service", {"service": "a/b", "node": "c"}
    yield "slash-in-the-node", {"service": "a", "node": "b/c"}


def store_leases():
    row = {"ttl": 30000, "written_at": T0, "owner": "node-1"}
    yield "acquired", row
    for epoch in (0, 4711, 2**53 + 1, INT64_MAX):
        yield f"epoch-{epoch}", {**row, "epoch": epoch}
    for ttl in (1, INT32_MAX):
        yield f"ttl-{ttl}", {**row, "ttl": ttl}
    yield "longest-owner", {**row, "owner": "\u6f22" * 83}
    for ident, written_at in TIMES:
        yield f"written-at-{ident}", {**row, "written_at": written_at}


def store_nodes():
    row = {"ttl": 30000, "written_at": T0, "address": "http://10.0.0.7:8080"}
    yield "no-groups", row
    yield "one-group", {**row, "groups": ["billing"]}
    yield "groups-as-given", {**row, "groups": ["b", "a/1", "\u00e4", "b"]}
    yield "longest-group", {**row, "groups": ["g" * 249]}
    yield "empty-address", {**row, "address": ""}
    yield "longest-address", {**row, "address": "\u00e9" * 256}


# The kinds of lines whose columns are fields and their bytes: the decoder, and the vectors.
ROWS = {
    "members": ("member", members),
    "entities": ("entity", entities),
    "loads": ("load", loads),
    "requests": ("request", requests),
    "lease-keys": ("lease-key", lease_keys),
    "node-keys": ("node-key", node_keys),
    "store-leases": ("store-lease", store_leases),
    "store-nodes": ("store-node", store_nodes),
}


def store_bytes(*fields, ttl=30000, text="a"):
    """A lease or a node. With a text of one byte its list begins at byte 17, and the first field's content at byte 23."""
    return struct.pack(">hiq", 0, ttl, T0) + string(text) + tagged_list(*fields)


def member_bytes(*fields, session=7, state=0):
    """A member's row. Its list of tagged fields begins at byte 12, and the first field's content at byte 18."""
    return struct.pack(">hqh", 0, session, state) + tagged_list(*fields)


def entity_bytes(*fields, owner="a", session=7):
    """An entity's row. With an owner of one byte its list begins at byte 21, and the first field's content at byte 27."""
    return struct.pack(">h", 0) + string(owner) + struct.pack(">qq", session, T0) + tagged_list(*fields)


def load_bytes(*fields, counts=(7, 0, 0), axes=(0, 0, 0, 0)):
    """A load row. Its axes begin at byte 26, and its list at byte 34."""
    return struct.pack(">h3q4h", 0, *counts, *axes) + tagged_list(*fields)


def request_bytes(*fields, subject=7):
    """A request. Its list begins at byte 10, and the first field's content at byte 16."""
    return struct.pack(">hq", 0, subject) + tagged_list(*fields)


def rewritten():
    yield "unknown-tag-of-a-request", "request", request_bytes((2, b""), (3, b"new"))
    yield "unknown-tag-of-a-load", "load", load_bytes((2, b"new"))
    yield "axis-above-1000", "load", load_bytes(axes=(0, 1001, 0, INT16_MAX))
    yield "unknown-tag", "member", member_bytes((5, b""), (10, b"new"))
    yield "unknown-tags-alone", "member", member_bytes((100, b""), (INT16_MAX, b"\0" * 300))
    yield "default-weight", "member", member_bytes((2, struct.pack(">i", 1000)))
    yield "default-protocol-level", "member", member_bytes((4, struct.pack(">h", 0)))
    yield "no-shard-sets", "member", member_bytes((8, b""))
    yield "unknown-tag-of-an-entity", "entity", entity_bytes((2, b"note"), (5, b"new"))
    yield "unknown-reason", "entity", entity_bytes((3, struct.pack(">h", 5)))
    yield "negative-reason", "entity", entity_bytes((3, struct.pack(">h", -1)))
    yield "unknown-tag-of-a-lease", "store-lease", store_bytes((0, bytes(8)), (1, b"new"))
    yield "unknown-tag-of-a-node", "store-node", store_bytes((1, b"new"))
    yield "no-groups", "store-node", store_bytes((0, b""))


def malformed():
    """(id, decoder, bytes, part, offset, reason), each with exactly one fault. What is expected is written down, not computed."""
    key = struct.pack(">hh", 0, 0)
    for thing, data in (("key", key), ("member", member_bytes()), ("entity", entity_bytes())):
        yield f"{thing}-nothing", thing, b"", "version", 0, "truncated"
        yield f"{thing}-half-a-version", thing, b"\0", "version", 0, "truncated"
        yield f"{thing}-version-1", thing, b"\0\1" + data[2:], "version", 0, "unknown-version"
        yield f"{thing}-version-minus-1", thing, b"\xff\xff" + data[2:], "version", 0, "unknown-version"

    yield "key-without-a-kind", "key", key[:3], "kind", 2, "truncated"
    yield "key-without-a-fleet", "key", key, "fleet", 4, "truncated"
    yield "key-empty-fleet", "key", key + string("") + string("a"), "fleet", 4, "empty-name"
    yield "key-negative-fleet", "key", key + b"\xff\xff" + string("a"), "fleet", 4, "negative-length"
    yield "key-overlong-fleet", "key", key + string("f" * 248) + string("a"), "fleet", 4, "overlong-name"
    yield "key-fleet-cut-off", "key", key + string("orders")[:-1], "fleet", 6, "truncated"
    yield "key-fleet-no-utf8", "key", key + b"\0\1\xff" + string("a"), "fleet", 6, "invalid-utf8"
    yield "key-fleet-with-a-slash", "key", key + string("a/b") + string("a"), "fleet", 6, "slash"
    yield "key-without-a-name", "key", key + string("f"), "name", 7, "truncated"
    yield "key-empty-name", "key", key + string("f") + string(""), "name", 7, "empty-name"
    yield "key-negative-name", "key", key + string("f") + b"\x80\0", "name", 7, "negative-length"
    yield "key-overlong-name", "key", key + string("f") + string("n" * 248), "name", 7, "overlong-name"
    yield "key-overlong-together", "key", key + string("f" * 247) + string("ab"), "name", 253, "overlong-name"
    yield "key-name-cut-off", "key", key + string("f") + b"\0\2a", "name", 9, "truncated"
    yield "key-name-no-utf8", "key", key + string("f") + b"\0\3\xed\xa0\xbd", "name", 9, "invalid-utf8"
    yield "key-trailing", "key", key + string("f") + string("a") + b"\0", "end", 10, "trailing-bytes"

    yield "member-session-cut-off", "member", member_bytes()[:9], "session", 2, "truncated"
    yield "member-session-minus-2", "member", member_bytes(session=-2), "session", 2, "too-small"
    yield "member-without-a-state", "member", member_bytes()[:10], "state", 10, "truncated"
    yield "member-state-2", "member", member_bytes(state=2), "state", 10, "unknown-state"
    yield "member-state-minus-1", "member", member_bytes(state=-1), "state", 10, "unknown-state"
    yield "member-without-tags", "member", member_bytes()[:12], "tags", 12, "truncated"
    yield "member-trailing", "member", member_bytes() + b"\0", "end", 14, "trailing-bytes"
    yield "entity-without-an-owner", "entity", entity_bytes()[:2], "owner", 2, "truncated"
    yield "entity-negative-owner", "entity", b"\0\0\xff\xff" + entity_bytes()[4:], "owner", 2, "negative-length"
    yield "entity-overlong-owner", "entity", entity_bytes(owner="m" * 250), "owner", 2, "overlong-name"
    yield "entity-owner-no-utf8", "entity", b"\0\0\0\1\x80" + entity_bytes()[5:], "owner", 4, "invalid-utf8"
    yield "entity-session-cut-off", "entity", entity_bytes()[:12], "session", 5, "truncated"
    yield "entity-owner-without-a-session", "entity", entity_bytes(session=-1), "session", 5, "owner-and-session"
    yield "entity-session-without-an-owner", "entity", entity_bytes(owner=""), "session", 4, "owner-and-session"
    yield "entity-session-minus-2", "entity", entity_bytes(owner="", session=-2), "session", 4, "owner-and-session"
    yield "entity-since-cut-off", "entity", entity_bytes()[:20], "since", 13, "truncated"
    yield "entity-without-tags", "entity", entity_bytes()[:21], "tags", 21, "truncated"
    yield "entity-trailing", "entity", entity_bytes() + b"\0", "end", 23, "trailing-bytes"

    for thing, row, at in (("member", member_bytes, 12), ("entity", entity_bytes, 21)):
        empty = row()[:-2]
        yield f"{thing}-negative-count", thing, empty + b"\xff\xff", "tags", at, "negative-count"
        yield f"{thing}-tag-missing", thing, empty + b"\0\1", "tags", at + 2, "truncated"
        yield f"{thing}-tag-negative", thing, row((-1, b"")), "tags", at + 2, "tag-order"
        yield f"{thing}-tag-twice", thing, row((99, b""), (99, b"")), "tags", at + 6, "tag-order"
        yield f"{thing}-tags-falling", thing, row((99, b"ab"), (98, b"")), "tags", at + 8, "tag-order"
        yield f"{thing}-size-missing", thing, empty + b"\0\1\0\x63", "tags", at + 4, "truncated"
        yield f"{thing}-size-negative", thing, empty + b"\0\1\0\x63\xff\xff", "tags", at + 4, "negative-length"
        yield f"{thing}-content-cut-off", thing, row((99, b"abc"))[:-1], "tags", at + 6, "truncated"

    for tag, field in ((0, "address"), (1, "location"), (3, "program_version"), (9, "blocked")):
        yield f"member-{field}-overlong", "member", member_bytes((tag, b"a" * 513)), field, 16, "overlong-text"
        yield f"member-{field}-no-utf8", "member", member_bytes((tag, b"\xc0\x80")), field, 18, "invalid-utf8"
    negative = member_bytes()[:-2] + b"\0\1\0\0\xff\xff"
    yield "member-address-negative", "member", negative, "address", 16, "negative-length"
    yield "member-address-cut-off", "member", member_bytes((0, b"abc"))[:-1], "address", 18, "truncated"
    yield "member-weight-of-3-bytes", "member", member_bytes((2, b"\0\0\1")), "weight", 18, "truncated"
    yield "member-weight-of-5-bytes", "member", member_bytes((2, b"\0\0\1\0\0")), "weight", 22, "trailing-bytes"
    yield "member-weight-0", "member", member_bytes((2, b"\0\0\0\0")), "weight", 18, "too-small"
    yield "member-protocol-level-of-1-byte", "member", member_bytes((4, b"\1")), "protocol_level", 18, "truncated"
    yield "member-protocol-level-minus-1", "member", member_bytes((4, b"\xff\xff")), "protocol_level", 18, "too-small"
    for tag, field in ((5, "joined"), (6, "draining"), (7, "saturated")):
        yield f"member-{field}-with-content", "member", member_bytes((tag, b"\1")), field, 18, "trailing-bytes"
    one = string("a") + struct.pack(">i", 4)
    yield "member-set-without-shards", "member", member_bytes((8, string("a"))), "shard_sets", 21, "truncated"
    yield "member-set-without-a-name", "member", member_bytes((8, string("") + one[3:])), "shard_sets", 18, "empty-name"
    overlong = string("s" * 250) + one[3:]
    yield "member-set-overlong", "member", member_bytes((8, overlong)), "shard_sets", 18, "overlong-name"
    yield "member-set-of-0-shards", "member", member_bytes((8, string("a") + bytes(4))), "shard_sets", 21, "too-small"
    yield "member-set-twice", "member", member_bytes((8, one + one)), "shard_sets", 25, "set-twice"
    yield "member-set-beyond-its-field", "member", member_bytes((8, b"\0\3a"), (99, b"")), "shard_sets", 20, "truncated"
    yield "entity-last-member-empty", "entity", entity_bytes((0, b"")), "last_member", 25, "empty-name"
    yield "entity-last-member-overlong", "entity", entity_bytes((0, b"m" * 250)), "last_member", 25, "overlong-name"
    yield "entity-clean-with-content", "entity", entity_bytes((1, b"\0")), "clean", 27, "trailing-bytes"
    yield "entity-note-overlong", "entity", entity_bytes((2, b"n" * 513)), "note", 25, "overlong-text"
    yield "entity-note-no-utf8", "entity", entity_bytes((2, b"ab\xff")), "note", 27, "invalid-utf8"
    yield "entity-reason-of-3-bytes", "entity", entity_bytes((3, b"\0\1\0")), "reason", 29, "trailing-bytes"
    yield "entity-term-of-7-bytes", "entity", entity_bytes((4, bytes(7))), "term", 27, "truncated"
    yield "entity-term-minus-1", "entity", entity_bytes((4, b"\xff" * 8)), "term", 27, "too-small"

    yield "load-version-1", "load", b"\0\1" + load_bytes()[2:], "version", 0, "unknown-version"
    yield "load-session-minus-1", "load", load_bytes(counts=(-1, 0, 0)), "session", 2, "too-small"
    yield "load-bytes-minus-1", "load", load_bytes(counts=(7, -1, 0)), "bytes", 10, "too-small"
    yield "load-records-cut-off", "load", load_bytes()[:25], "records", 18, "truncated"
    yield "load-cpu-minus-1", "load", load_bytes(axes=(0, -1, 0, 0)), "cpu", 28, "too-small"
    yield "load-without-tags", "load", load_bytes()[:34], "tags", 34, "truncated"
    yield "load-stranded-no-utf8", "load", load_bytes((0, b"\xff")), "stranded", 40, "invalid-utf8"
    yield "load-hottest-cut-off", "load", load_bytes((1, string("a") + bytes(11))), "hottest", 47, "truncated"
    yield "load-trailing", "load", load_bytes() + b"\0", "end", 36, "trailing-bytes"

    yield "request-version-1", "request", b"\0\1" + request_bytes()[2:], "version", 0, "unknown-version"
    yield "request-subject-minus-2", "request", request_bytes(subject=-2), "subject", 2, "too-small"
    yield "request-without-tags", "request", request_bytes()[:10], "tags", 10, "truncated"
    yield "request-weight-0", "request", request_bytes((0, bytes(4))), "weight", 16, "too-small"
    yield "request-to-empty", "request", request_bytes((1, b"")), "to", 14, "empty-name"
    yield "request-forced-with-content", "request", request_bytes((2, b"\1")), "forced", 16, "trailing-bytes"
    yield "request-trailing", "request", request_bytes() + b"\0", "end", 12, "trailing-bytes"


def malformed_in_the_store():
    """As `malformed`. Each id is still to be prefixed with its decoder."""
    lease, node = struct.pack(">hh", 0, 7), struct.pack(">hh", 0, 8)
    yield "version-1", "store-key", b"\0\1\0\7", "version", 0, "unknown-version"
    yield "without-a-kind", "store-key", lease[:3], "kind", 2, "truncated"
    yield "empty-group", "store-key", lease + string("") + bytes(4), "group", 4, "empty-name"
    yield "overlong-group", "store-key", lease + string("g" * 250) + bytes(4), "group", 4, "overlong-name"
    yield "partition-cut-off", "store-key", lease + string("g") + bytes(3), "partition", 7, "truncated"
    yield "partition-minus-1", "store-key", lease + string("g") + b"\xff" * 4, "partition", 7, "too-small"
    yield "trailing", "store-key", lease + string("g") + bytes(5), "end", 11, "trailing-bytes"
    yield "service-no-utf8", "store-key", node + b"\0\1\xff" + string("n"), "service", 6, "invalid-utf8"
    yield "empty-node", "store-key", node + string("s") + string(""), "node", 7, "empty-name"
    for thing in ("store-lease", "store-node"):
        yield "version-1", thing, b"\0\1" + store_bytes()[2:], "version", 0, "unknown-version"
        yield "ttl-0", thing, store_bytes(ttl=0), "ttl", 2, "too-small"
        yield "written-at-cut-off", thing, store_bytes()[:13], "written_at", 6, "truncated"
        yield "without-tags", thing, store_bytes()[:17], "tags", 17, "truncated"
        yield "trailing", thing, store_bytes() + b"\0", "end", 19, "trailing-bytes"
    yield "empty-owner", "store-lease", store_bytes(text=""), "owner", 14, "empty-name"
    yield "overlong-owner", "store-lease", store_bytes(text="o" * 250), "owner", 14, "overlong-name"
    yield "epoch-minus-1", "store-lease", store_bytes((0, b"\xff" * 8)), "epoch", 23, "too-small"
    yield "epoch-of-9-bytes", "store-lease", store_bytes((0, bytes(9))), "epoch", 31, "trailing-bytes"
    yield "overlong-address", "store-node", store_bytes(text="a" * 513), "address", 14, "overlong-text"
    yield "empty-group", "store-node", store_bytes((0, string(""))), "groups", 23, "empty-name"
    yield "group-beyond-its-field", "store-node", store_bytes((0, b"\0\3a"), (9, b"")), "groups", 25, "truncated"


def vectors():
    """The columns of each vector, its name first."""
    for ident, kind, fleet, named in keys():
        data = encode_key(kind, fleet, named)
        yield [f"fleet-keys/{ident}", kind, encode_text(fleet), encode_text(named), data.hex()]
    for ident, data in kinds():
        yield [f"fleet-kinds/{ident}", str(decode_key(data)[0]), data.hex()]
    for file, (thing, rows) in ROWS.items():
        for ident, fields in rows():
            data = ENCODERS[thing](fields)
            yield [f"{file}/{ident}", *row_columns(thing, data), data.hex()]
    for ident, thing, data in rewritten():
        yield [f"fleet-rewritten/{ident}", thing, data.hex(), ENCODERS[thing](DECODERS[thing](data)).hex()]
    in_the_store = ((f"{thing}-{ident}", thing, *rest) for ident, thing, *rest in malformed_in_the_store())
    for ident, thing, data, field, offset, reason in (*malformed(), *in_the_store):
        yield [f"fleet-malformed/{ident}", thing, data.hex(), f"{thing}.{field}", str(offset), reason]


def generate():
    lines = [line_of(columns) for columns in vectors()]
    text = "".join(f"{line}\n" for line in [first_line(len(lines), TITLE), *lines])
    faults = verify_fleet(text)[1]
    names = [line.split("\t")[0] for line in lines]
    faults += [f"{each}: a second time" for each in {each for each in names if names.count(each) > 1}]
    if faults:
        sys.exit("\n".join(faults))
    sys.stdout.write(text)


def verify_fleet(text):
    return verify(text, recompute, TITLE)


if __name__ == "__main__":
    if sys.argv[1:] == ["generate"]:
        generate()
    elif sys.argv[1:2] == ["verify"] and len(sys.argv) <= 3:
        sys.exit(run_verify(*sys.argv[2:], verify=verify_fleet))
    else:
        sys.exit(__doc__)
