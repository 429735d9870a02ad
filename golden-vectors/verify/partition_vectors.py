#!/usr/bin/env python3
"""Second implementation of ownership by partition, and keeper of its golden vectors.

Python 3.8 or newer, standard library only. It is written from ../partitions.md and shares no code with the TypeScript
library. It prints the text of ../partitions-v0/vectors.json. Each expected outcome is written down, and must equal the
computed one.
"""

import json
import struct
import sys

from fleet_vectors import decode_entity, decode_key, decode_member, encode_entity, encode_key, encode_member, member_bytes
from mandate_vectors import Refused, partition

SET = "@state"
FLEET = "accounts"
WAYS = ("entity", "partition")
PLACEMENT = '{"version":0,"placement":"partition"}'


# The format


def encode_layout(way, partitions):
    return f'{{"version":{WAYS.index(way)},"partitions":{partitions}}}'


def decode_layout(text):
    """(way, count), or None for a value that cannot be read."""
    try:
        fields = json.loads(text)
        version, count = fields["version"], fields["partitions"]
    except (ValueError, TypeError, KeyError):
        return None
    is_valid = type(version) is int and version in (0, 1) and type(count) is int and 1 <= count < 2**31
    return (WAYS[version], count) if is_valid else None


def accepted_way(records):
    """The way of the members that accept a partition 0 with these keys and values, or None."""
    is_marked, first, newest = False, None, None
    for key, value in records:
        if key == "/placement":
            is_marked = value is not None
        elif key == "/partitions":
            newest = decode_layout(value)
            if first is None and newest is not None and (newest[0] == "partition") == is_marked:
                first = newest
    if first is None or (first[0] == "partition" and not (is_marked and newest == first)):
        return None
    return first[0]


def shard_of(entity, partitions):
    return f"/{SET}/{partition(entity, partitions)}"


def owner_of(records, entity):
    """The name of the row that decides, the owner and the term. A record's offset is its index."""
    rows = {"member": {}, "entity": {}}
    for offset, (key, value) in enumerate(records):
        kind, _, named = decode_key(key)
        rows[kind][named] = value and (offset, (decode_member if kind == "member" else decode_entity)(value))
    members = {named: found for named, found in rows["member"].items() if found and found[1]["state"] == "member"}
    counts = [row["shard_sets"][SET] for _, row in members.values() if SET in row["shard_sets"]]
    row_name = shard_of(entity, counts[0]) if counts else entity
    offset, row = rows["entity"].get(row_name) or (None, {"owner": ""})
    if row["owner"] in members:
        since, owner = members[row["owner"]]
        if row["session"] == (since if owner["session"] == -1 else owner["session"]):
            return row_name, row["owner"], row.get("term", offset)
    return row_name, None, None


# The vectors


def expect(name, found, wanted):
    if found != wanted:
        sys.exit(f"{name}: {found!r}, wanted {wanted!r}")


def layouts():
    for name, way, count in (
        ("by entity", "entity", 16),
        ("by partition", "partition", 16),
        ("one partition", "partition", 1),
        ("most partitions", "partition", 2**31 - 1),
    ):
        text = encode_layout(way, count)
        expect(name, decode_layout(text), (way, count))
        yield {"name": name, "ownedBy": way, "partitions": count, "text": text}


def invalid():
    for name, text in (
        ("version 2", '{"version":2,"partitions":16}'),
        ("version as a text", '{"version":"1","partitions":16}'),
        ("no version", '{"partitions":16}'),
        ("no count", '{"version":1}'),
        ("no partition", '{"version":1,"partitions":0}'),
        ("too many partitions", '{"version":1,"partitions":2147483648}'),
    ):
        expect(name, decode_layout(text), None)
        yield {"name": name, "text": text}


def logs():
    mark, unmark = ("/placement", PLACEMENT), ("/placement", None)
    old, new = (("/partitions", encode_layout(way, 4)) for way in WAYS)
    later = ("/partitions", '{"version":2,"partitions":4}')
    state = ("acme", "{}")
    for name, records, way in (
        ("by entity", [old, state], "entity"),
        ("by partition", [mark, new, state], "partition"),
        ("made twice", [mark, new, mark, new], "partition"),
        ("made twice and compacted", [state, mark, new], "partition"),
        ("any value marks", [("/placement", "?"), new], "partition"),
        ("a later field", [mark, ("/partitions", '{"version":1,"partitions":4,"later":1}')], "partition"),
        ("a race that entity won", [old, mark, new, unmark, old], "entity"),
        ("a race that partition won", [mark, new, old, mark, new], "partition"),
        ("overwritten", [mark, new, state, old], None),
        ("overwritten and compacted", [mark, state, old], None),
        ("overwritten and repaired", [mark, state, old, mark, new], "partition"),
        ("overwritten by another count", [mark, new, ("/partitions", encode_layout("partition", 2))], None),
        ("count deleted", [mark, new, ("/partitions", None)], None),
        ("mark deleted", [mark, new, unmark], None),
        ("no mark", [new, state], None),
        ("no count", [mark, state], None),
        ("mark behind the count", [new, mark], None),
        ("a later version", [mark, later], None),
    ):
        expect(name, accepted_way(records), way)
        yield {"name": name, "partitions": 4, "records": records, "acceptedBy": way}


def shards():
    for name, entity, count in (
        ("plain", "acme", 16),
        ("not ASCII", "größe", 16),
        ("with a slash", "eu/4711", 7),
        ("one partition", "acme", 1),
        ("many partitions", "account-1000000", 10000),
    ):
        shard = shard_of(entity, count)
        key = encode_key("entity", FLEET, shard).hex()
        yield {"name": name, "fleet": FLEET, "entity": entity, "partitions": count, "shard": shard, "key": key}


def member_value(sets, session=-1, joined=True, **more):
    flags = {"joined": joined, "draining": False, "saturated": False}
    fixed = {"session": session, "state": "member", "weight": 1000, "protocol_level": 0, "shard_sets": sets}
    return encode_member({**fixed, **flags, **more})


def members():
    for name, sets, ready in (
        ("takes partitions", {SET: 16}, []),
        ("beside a set of its own", {SET: 16, "orders": 12}, []),
        ("ready for one", {SET: 16}, [0]),
        ("ready for several", {SET: 32768}, [1, 2, 255, 256, 32767]),
    ):
        data = member_value(sets, session=7, ready_partitions=ready)
        expect(name, decode_member(data).get("ready_partitions", []), ready)
        yield {"name": name, "session": "7", "shardSets": list(sets.items()), "readyPartitions": ready, "hex": data.hex()}


def ready_bytes(*partitions):
    return struct.pack(f">{len(partitions)}h", *partitions)


def rewritten():
    for name, data, wanted in (
        ("ready for none", member_bytes((11, b"")), member_bytes()),
        ("between unknown tags", member_bytes((10, b"new"), (11, b"\0\3"), (32767, b"")), member_bytes((11, b"\0\3"))),
        ("reading ahead", member_bytes((12, b"\0\0\1\2"), (32767, b"")), member_bytes((12, b"\0\0\1\2"))),
    ):
        expect(name, encode_member(decode_member(data)), wanted)
        yield {"name": name, "hex": data.hex(), "rewritten": wanted.hex()}


def malformed():
    parts = {11: "member.ready_partitions", 13: "member.shape"}
    for name, tag, content, offset in (
        ("negative", 11, ready_bytes(-1), 18),
        ("twice", 11, ready_bytes(3, 3), 20),
        ("falling", 11, ready_bytes(0, 3, 2), 22),
        ("half a number", 11, ready_bytes(3) + b"\0", 20),
        ("a negative shape", 13, b"\xff\xff\xff\xff", 18),
        ("a short shape", 13, b"\0\1", 18),
        ("a long shape", 13, b"\0\0\0\1\0", 22),
    ):
        data, part = member_bytes((tag, content)), parts[tag]
        try:
            found = decode_member(data)
        except Refused as refusal:
            found = refusal.part, refusal.offset
        expect(name, found, (part, offset))
        yield {"name": name, "hex": data.hex(), "part": part, "offset": offset}


def shapes():
    for name, content, shape in (
        ("none", None, 0),
        ("written as 0", b"\0\0\0\0", 0),
        ("one migration", b"\0\0\0\1", 1),
        ("byte order", b"\0\0\1\2", 258),
        ("the greatest", b"\x7f\xff\xff\xff", 2**31 - 1),
    ):
        data = member_bytes() if content is None else member_bytes((13, content))
        wanted = data if shape else member_bytes()
        expect(name, (decode_member(data).get("shape", 0), encode_member(decode_member(data))), (shape, wanted))
        yield {"name": name, "hex": data.hex(), "shape": shape, "rewritten": wanted.hex()}


def owners():
    def member(named, value):
        return encode_key("member", FLEET, named), value

    def row(named, owner, session, **more):
        value = encode_entity({"owner": owner, "session": session, "since": 0, "clean": False, **more})
        return encode_key("entity", FLEET, named), value

    shard = f"/{SET}/4"
    a, b = (member(named, member_value({SET: 16})) for named in "ab")
    ready = member("b", member_value({SET: 16}, session=1, ready_partitions=[4]))
    claiming = member("c", member_value({}))
    for name, records, wanted in (
        ("the owner of its partition", [a, b, row(f"/{SET}/5", "a", 0), row(shard, "b", 1)], (shard, "b", 3)),
        ("a vacant partition", [a, row(f"/{SET}/5", "a", 0)], (shard, None, None)),
        ("a target that is only ready", [a, b, row(shard, "a", 0), ready], (shard, "a", 2)),
        ("handed over", [a, b, row(shard, "a", 0), ready, row(shard, "b", 1)], (shard, "b", 4)),
        ("a row that was written again", [a, row(shard, "a", 0), row(shard, "a", 0, term=1)], (shard, "a", 1)),
        ("an evicted owner", [a, b, row(shard, "a", 0), member("a", None)], (shard, None, None)),
        ("an owner that has joined again", [a, row(shard, "a", 0), a], (shard, None, None)),
        ("a claim counts for nothing", [a, row(shard, "a", 0), claiming, row("acme", "c", 2)], (shard, "a", 1)),
        ("no member has the set", [a, claiming, row("acme", "c", 1), member("a", None)], ("acme", "c", 2)),
    ):
        expect(name, owner_of(records, "acme"), wanted)
        row_name, owner, term = wanted
        given = {"fleet": FLEET, "entity": "acme", "records": [[key.hex(), value and value.hex()] for key, value in records]}
        yield {"name": name, **given, "row": row_name, "owner": owner, "term": None if term is None else str(term)}


def marks():
    yield {"name": "by partition", "key": "/placement", "text": PLACEMENT}


def render(vectors):
    return ",\n".join(f"    {json.dumps(vector)}" for vector in vectors)


if __name__ == "__main__":
    lists = (marks, layouts, invalid, logs, shards, members, rewritten, malformed, shapes, owners)
    print("{\n" + ",\n".join(f'  "{each.__name__}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
