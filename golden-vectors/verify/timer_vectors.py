#!/usr/bin/env python3
"""Second implementation of named timers and of shapes, and keeper of their golden vectors.

Python 3.8 or newer, standard library only. It follows ../timers.md and ../state.md, and shares no code with the TypeScript
library. It prints the text of ../timers-v0/vectors.json. Each expected outcome is written down, and must equal the computed one.
"""

import json

from mandate_vectors import partition
from message_vectors import ID_CHARACTERS, MAX_ENTITY_BYTES, NEW_YEAR, decode_key, decode_value, refuse_constant
from partition_vectors import expect, render

MAX_TIMERS = 100
LATEST = 8640000000000000


# The format


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def entity_of(data):
    """None for a key that is ignored."""
    try:
        text = data.decode()
    except ValueError:
        return None
    entity = text[3:]
    is_entity = 1 <= len(entity.encode()) <= MAX_ENTITY_BYTES and not entity.startswith("/")
    return entity if text.startswith("/t/") and is_entity else None


def encode_timers(timers):
    return compact({"version": 0, "timers": timers})


def document(text, newest):
    """(None, fields), or (the refused part, None)."""
    try:
        fields = json.loads(text, parse_constant=refuse_constant)
    except ValueError:
        return "json", None
    is_known = type(fields) is dict and type(fields.get("version")) is int and 0 <= fields["version"] <= newest
    return (None, fields) if is_known else ("version", None)


def is_timer(entry):
    if type(entry) is not list or len(entry) < 4:
        return False
    due, name, ident = entry[:3]
    is_name = type(name) is str and 1 <= len(name.encode("utf-16-le", "surrogatepass")) // 2 <= 255
    is_id = type(ident) is str and 1 <= len(ident) <= 64 and set(ident) <= ID_CHARACTERS
    return type(due) is int and 0 <= due <= LATEST and is_name and is_id


def decode_timers(text):
    refused, fields = document(text, 0)
    if refused:
        return refused, None
    listed = fields.get("timers")
    if type(listed) is not list or len(listed) > MAX_TIMERS or not all(map(is_timer, listed)):
        return "timers", None
    times, names, ids = ([entry[at] for entry in listed] for at in range(3))
    if times != sorted(times) or len(set(names)) < len(names) or len(set(ids)) < len(ids):
        return "timers", None
    return None, [entry[:4] for entry in listed]


def encode_header(shape, first=0, after=0, ids=()):
    version = {"version": 1, "shape": shape} if shape else {"version": 0}
    return compact({**version, "first": first, "next": after, "ids": ids})


def decode_shape(text):
    refused, fields = document(text, 1)
    if refused:
        return refused, None
    if fields["version"] == 0:
        return None, 0
    shape = fields.get("shape")
    return (None, shape) if type(shape) is int and 1 <= shape < 2**31 else ("shape", None)


def outcome_of(records, append_time, now):
    """The bodies that `acme` receives, and the value of its record of timers afterwards."""
    newest = {key: value for key, value in dict(records).items() if value is not None}
    timers = decode_timers(newest["/t/acme"])[1]
    if "acme" not in newest:
        return [], None if timers and timers[0][0] <= now else newest["/t/acme"]
    kept = [timer for timer in timers if f"/d/t/{timer[2]}/acme" not in newest]
    due = [(timer[0], 1, timer[3]) for timer in kept if timer[0] <= now]
    for key, value in newest.items():
        if key.startswith("/m/"):
            due.append((append_time + decode_key(key.encode())[1], 0, decode_value(value.encode())[1]))
    received = [body for _, _, body in sorted(due, key=lambda one: one[:2])]
    return received, encode_timers([timer for timer in kept if timer[0] > now])


# The vectors


def listed(timers):
    return [{"dueAt": due, "name": name, "id": ident, "body": compact(body)} for due, name, ident, body in timers]


def keys():
    for name, entity, count in (
        ("plain", "acme", 32),
        ("not ASCII", "größe", 7),
        ("slashes", "eu/t/4711/", 10000),
        ("longest", "é" * (MAX_ENTITY_BYTES // 2), 32),
    ):
        key = f"/t/{entity}"
        expect(name, entity_of(key.encode()), entity)
        place = {"partitions": count, "partition": partition(entity, count)}
        yield {"name": name, "entity": entity, "key": key, **place, "discard": f"/d/t/a1/{entity}", "attempts": f"/a/t/a1/{entity}"}


def ignored():
    for name, data in (
        ("a state", b"t/acme"),
        ("a longer kind", b"/ts/acme"),
        ("no entity", b"/t/"),
        ("a shard", b"/t//orders/0"),
        ("too long an entity", b"/t/" + b"x" * (MAX_ENTITY_BYTES + 1)),
        ("not UTF-8", b"/t/\xff"),
    ):
        expect(name, entity_of(data), None)
        yield {"name": name, "hex": data.hex()}


BILL = [NEW_YEAR, "bill", "4fQz0Lk9", {"kind": "bill"}]


def values():
    for name, timers, text in (
        ("none", [], "[]"),
        ("one", [BILL], '[[1767225600000,"bill","4fQz0Lk9",{"kind":"bill"}]]'),
        ("one time twice", [[5, "b", "x", None], [5, "a", "y", 0]], '[[5,"b","x",null],[5,"a","y",0]]'),
        ("first and last time", [[0, 'größe "A"', "_", ""], [LATEST, "/", "-", []]], '[[0,"größe \\"A\\"","_",""],[8640000000000000,"/","-",[]]]'),
    ):
        text = f'{{"version":0,"timers":{text}}}'
        expect(name, (encode_timers(timers), decode_timers(text)), (text, (None, timers)))
        yield {"name": name, "timers": listed(timers), "text": text}


def accepted():
    for name, text in (
        ("a later field", compact({"later": 1, "timers": [BILL], "version": 0})),
        ("a later entry", encode_timers([[*BILL, 1]])),
        ("blanks", json.dumps({"version": 0, "timers": [BILL]}, indent=1)),
    ):
        expect(name, decode_timers(text), (None, [BILL]))
        yield {"name": name, "text": text, "timers": listed([BILL])}


def invalid():
    many = [[0, str(number), str(number), 0] for number in range(MAX_TIMERS + 1)]
    for name, text, part in (
        ("cut off", encode_timers([BILL])[:-1], "json"),
        ("version 1", '{"version":1,"timers":[]}', "version"),
        ("no list", '{"version":0}', "timers"),
        ("no body", encode_timers([BILL[:3]]), "timers"),
        ("a time as a text", encode_timers([["5", "a", "x", 0]]), "timers"),
        ("a negative time", encode_timers([[-1, "a", "x", 0]]), "timers"),
        ("too late a time", encode_timers([[LATEST + 1, "a", "x", 0]]), "timers"),
        ("no name", encode_timers([[5, "", "x", 0]]), "timers"),
        ("too long a name", encode_timers([[5, "\U0001f600" * 128, "x", 0]]), "timers"),
        ("a slash in the id", encode_timers([[5, "a", "x/y", 0]]), "timers"),
        ("out of order", encode_timers([[6, "a", "x", 0], [5, "b", "y", 0]]), "timers"),
        ("one name twice", encode_timers([[5, "a", "x", 0], [6, "a", "y", 0]]), "timers"),
        ("one id twice", encode_timers([[5, "a", "x", 0], [6, "b", "x", 0]]), "timers"),
        ("too many", encode_timers(many), "timers"),
    ):
        expect(name, decode_timers(text), (part, None))
        yield {"name": name, "text": text, "part": f"timers.{part}"}


def logs():
    now = NEW_YEAR + 100_000
    state = ("acme", '{"balance":0}')

    def timers(**seconds):
        return "/t/acme", encode_timers([[NEW_YEAR + 1000 * second, name, name, name] for name, second in seconds.items()])

    def unnamed(name, second):
        return f"/m/{1000 * second}/{name}/acme", f'{{"version":0,"body":"{name}"}}'

    none, late = timers()[1], timers(late=900)[1]
    for name, records, bodies, left in (
        ("in the order of the list", [state, timers(b=1, a=1, c=2)], "b a c", none),
        ("one is not due", [state, timers(a=1, late=900)], "a", late),
        ("due before its append", [state, timers(a=-1000)], "a", none),
        ("replaced", [state, timers(a=1), timers(late=900)], "", late),
        ("cancelled", [state, timers(a=1), timers()], "", none),
        ("between other timers", [state, unnamed("d", 40), timers(a=10, c=30, e=50), unnamed("b", 20)], "a b c d e", none),
        ("at the time of another timer", [state, timers(b=10), unnamed("a", 10)], "a b", none),
        ("without a state", [state, timers(a=1, late=900), ("acme", None)], "", None),
        ("without a state, and not due", [timers(late=900)], "", late),
        ("discarded", [state, timers(a=1, b=2), ("/d/t/a/acme", '{"version":0}')], "b", none),
        ("discarded before it is due", [state, timers(late=900), ("/d/t/late/acme", '{"version":0}')], "", none),
    ):
        expect(name, outcome_of(records, NEW_YEAR, now), (bodies.split(), left))
        yield {"name": name, "records": records, "appendTime": NEW_YEAR, "now": now, "received": bodies.split(), "left": left}


def shapes():
    for name, shape, start in (("1", 1, '{"version":1,"shape":1,'), ("the greatest", 2**31 - 1, '{"version":1,"shape":2147483647,')):
        text, with_ids = start + '"first":0,"next":0,"ids":[]}', start + '"first":1,"next":3,"ids":[["a",0]]}'
        expect(name, (encode_header(shape), encode_header(shape, 1, 3, [["a", 0]])), (text, with_ids))
        expect(name, decode_shape(text), (None, shape))
        yield {"name": name, "shape": shape, "text": text, "withIds": with_ids}


def invalidShapes():
    rest = '"first":0,"next":0,"ids":[]}'
    for name, start, part in (
        ("no shape", '{"version":1,', "shape"),
        ("shape 0", '{"version":1,"shape":0,', "shape"),
        ("a shape as a text", '{"version":1,"shape":"1",', "shape"),
        ("version 2", '{"version":2,"shape":1,', "version"),
    ):
        expect(name, decode_shape(start + rest), (part, None))
        yield {"name": name, "text": start + rest, "part": f"ids-header.{part}"}


if __name__ == "__main__":
    lists = (keys, ignored, values, accepted, invalid, logs, shapes, invalidShapes)
    print("{\n" + ",\n".join(f'  "{each.__name__}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
