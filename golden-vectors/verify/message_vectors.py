#!/usr/bin/env python3
"""Second implementation of messages and timers, and keeper of their golden vectors.

Python 3.8 or newer, standard library only. It follows ../messages.md and shares no code with the TypeScript library.
It prints the text of ../messages-v0/vectors.json. Each expected outcome is written down, and must equal the computed one.
"""

import base64
import hashlib
import json
import string

from mandate_vectors import partition
from partition_vectors import FLEET, expect, render

KINDS = {"m": "message", "d": "discard"}
LONGEST_AFTER_MS = 3155760000000
ID_CHARACTERS = set(string.ascii_letters + string.digits + "_-")
MAX_ENTITY_BYTES = 249 - len(f"{FLEET}/".encode())
REQUEST = '{"version":0}'
MARK_KEY = "/received"
MAX_EXCEPTIONS = 1000


# The format


def encode_key(kind, after_ms, ident, entity):
    return f"/{kind[0]}/{after_ms}/{ident}/{entity}"


def decode_key(data):
    """(kind, delay, id, entity), or None for a key that is ignored."""
    try:
        before, letter, digits, ident, entity = data.decode().split("/", 4)
    except ValueError:
        return None
    is_delay = digits.isascii() and digits.isdigit() and str(int(digits)) == digits and int(digits) <= LONGEST_AFTER_MS
    is_id = 1 <= len(ident) <= 64 and set(ident) <= ID_CHARACTERS
    is_entity = 1 <= len(entity.encode()) <= MAX_ENTITY_BYTES and not entity.startswith("/")
    if before == "" and letter in KINDS and is_delay and is_id and is_entity:
        return KINDS[letter], int(digits), ident, entity
    return None


def encode_value(body):
    return f'{{"version":0,"body":{body}}}'


def refuse_constant(text):
    raise ValueError(f"{text} is not JSON")


def decode_value(data):
    """(None, body), or (the refused part, None)."""
    try:
        fields = json.loads(data.decode(), parse_constant=refuse_constant)
    except ValueError:
        return "message.json", None
    if type(fields) is not dict or type(fields.get("version")) is not int or fields["version"] != 0:
        return "message.version", None
    return (None, fields["body"]) if "body" in fields else ("message.body", None)


def is_policy(policy):
    if type(policy) is not dict or type(policy.get("error")) is not str:
        return False
    numbers = ((policy.get("step"), 1), (policy.get("nextAt", 0), 0))
    return all(type(number) is int and least <= number < 2**53 for number, least in numbers)


def encode_mark(fields):
    return json.dumps({"version": 0, **fields}, separators=(",", ":"))


def decode_mark(text):
    """(None, fields), or (the refused part, None)."""
    try:
        fields = json.loads(text, parse_constant=refuse_constant)
    except ValueError:
        return "mark.json", None
    if type(fields) is not dict or type(fields.get("version")) is not int or fields["version"] != 0:
        return "mark.version", None
    if type(fields.get("topicId")) is not str:
        return "mark.topicId", None
    for name in ("offset", "dueAt"):
        if type(fields.get(name)) is not int or not 0 <= fields[name] < 2**53:
            return f"mark.{name}", None
    listed = fields.get("except")
    if type(listed) is not list or len(listed) > MAX_EXCEPTIONS:
        return "mark.except", None
    if not all(type(one) is int and 0 <= one < fields["offset"] for one in listed):
        return "mark.except", None
    return None, {name: fields[name] for name in ("topicId", "offset", "dueAt", "except")}


def is_stopped(text, mark_offset, topic_id, offset, due):
    refused, mark = decode_mark(text)
    if refused is not None or mark["topicId"] != topic_id or mark["offset"] > mark_offset:
        return False
    return offset < mark["offset"] and due < mark["dueAt"] and offset not in mark["except"]


def due_at(key, append_time):
    return append_time + decode_key(key.encode())[1]


def outcome_of(records, partitions, now):
    """The bodies that each entity receives, and the keys that keep a value. Offsets rise with the index of a record."""
    newest = {(place, key): (offset, time, value) for offset, (place, time, key, value) in enumerate(records)}
    left = {where: record for where, record in newest.items() if record[2] is not None}
    own = {}
    for place, key in left:
        fields = decode_key(key.encode())
        if fields is not None and partition(fields[3], partitions) == place:
            own[place, key] = fields
    for (place, key), (kind, *fields) in own.items():
        if kind == "discard":
            left.pop((place, encode_key("message", *fields)), None)
            del left[place, key]
    due = {}
    for where, (_, after_ms, _, entity) in own.items():
        if where not in left:
            continue
        offset, time, _ = left[where]
        rank = due_at(where[1], time) if after_ms else 0
        if rank <= now:
            due.setdefault(entity, []).append((rank, offset, where))
    received = {}
    for entity, messages in due.items():
        expect(f"kinds of {entity}, which have no common order", len({rank == 0 for rank, _, _ in messages}), 1)
        for _, _, where in sorted(messages):
            refused, body = decode_value(left[where][2].encode())
            if refused is not None:
                break
            received.setdefault(entity, []).append(body)
            del left[where]
    return received, sorted(key for _, key in left)


# The vectors


def keys():
    drawn = "4fQz0Lk9XbT2mWc7"
    longest = "é" * (MAX_ENTITY_BYTES // 2)
    for name, fields, key, count in (
        ("undelayed", ("message", 0, drawn, "acme"), f"/m/0/{drawn}/acme", 32),
        ("a timer", ("message", 600000, drawn, "acme"), f"/m/600000/{drawn}/acme", 32),
        ("a request", ("discard", 600000, drawn, "acme"), f"/d/600000/{drawn}/acme", 32),
        ("shortest", ("message", 1, "a", "b"), "/m/1/a/b", 1),
        ("longest delay", ("message", LONGEST_AFTER_MS, drawn, "acme"), f"/m/3155760000000/{drawn}/acme", 16),
        ("longest id", ("message", 0, "_-" * 32, "acme"), f"/m/0/{'_-' * 32}/acme", 7),
        ("longest entity", ("message", 0, drawn, longest), f"/m/0/{drawn}/{longest}", 32),
        ("not ASCII", ("message", 0, drawn, "größe"), f"/m/0/{drawn}/größe", 32),
        ("slashes in the entity", ("message", 5, drawn, "eu/0/4711/"), f"/m/5/{drawn}/eu/0/4711/", 10000),
        ("line feeds in the entity", ("discard", 0, drawn, "a\nb\n"), f"/d/0/{drawn}/a\nb\n", 32),
    ):
        expect(name, (encode_key(*fields), decode_key(key.encode())), (key, fields))
        kind, after_ms, ident, entity = fields
        given = {"kind": kind, "afterMs": str(after_ms), "id": ident, "entity": entity}
        yield {"name": name, **given, "key": key, "partitions": count, "partition": partition(entity, count)}


def ignored():
    for name, key in (
        ("a state", "m/0/a/acme"),
        ("an id record", "/ids/0/acme"),
        ("another kind", "/x/0/a/acme"),
        ("a longer kind", "/md/0/a/acme"),
        ("a capital kind", "/M/0/a/acme"),
        ("a byte order mark", "\ufeff/m/0/a/acme"),
        ("no delay", "/m//a/acme"),
        ("a leading zero", "/m/01/a/acme"),
        ("a negative delay", "/m/-1/a/acme"),
        ("a plus", "/m/+1/a/acme"),
        ("a fraction", "/m/1.5/a/acme"),
        ("an exponent", "/m/1e3/a/acme"),
        ("other digits", "/m/\u0661/a/acme"),
        ("too long a delay", "/m/3155760000001/a/acme"),
        ("no id", "/m/0//acme"),
        ("too long an id", f"/m/0/{'a' * 65}/acme"),
        ("a dot in the id", "/m/0/a.b/acme"),
        ("an id that is not ASCII", "/m/0/é/acme"),
        ("cut off", "/m/0/a"),
        ("no entity", "/d/0/a/"),
        ("a shard", "/m/0/a//orders/0"),
        ("too long an entity", f"/m/0/a/x{'é' * (MAX_ENTITY_BYTES // 2)}"),
        ("not UTF-8", b"/m/0/a/\xff"),
        ("a surrogate", b"/m/0/a/\xed\xa0\x80"),
    ):
        data = key if type(key) is bytes else key.encode()
        expect(name, decode_key(data), None)
        yield {"name": name, "hex": data.hex()}


def values():
    for name, body in (
        ("an object", '{"kind":"credit","amount":5}'),
        ("a list", "[1,-2.5,[]]"),
        ("a text", '"größe \\"A\\"\\n"'),
        ("zero", "0"),
        ("false", "false"),
        ("null", "null"),
    ):
        text = encode_value(body)
        expect(name, decode_value(text.encode()), (None, json.loads(body)))
        yield {"name": name, "body": body, "text": text}


def accepted():
    for name, text, body in (
        ("a later field", '{"version":0,"later":[1],"body":7}', "7"),
        ("another order and blanks", ' { "body" : [ 1 ] ,\n"version" : 0 }\n', "[1]"),
        ("escapes", '{"version":0,"body":"\\u00e9\\/"}', '"é/"'),
    ):
        expect(name, decode_value(text.encode()), (None, json.loads(body)))
        yield {"name": name, "text": text, "body": body}


def invalid():
    for name, data, part in (
        ("empty", b"", "json"),
        ("cut off", b'{"version":0,"body":1', "json"),
        ("trailing bytes", b'{"version":0,"body":1}1', "json"),
        ("not UTF-8", b'{"version":0,"body":"\xff"}', "json"),
        ("a byte order mark", b'\xef\xbb\xbf{"version":0,"body":1}', "json"),
        ("NaN", b'{"version":0,"body":NaN}', "json"),
        ("null", b"null", "version"),
        ("a list", b"[0,1]", "version"),
        ("no version", b'{"body":1}', "version"),
        ("version 1", b'{"version":1,"body":1}', "version"),
        ("version as a text", b'{"version":"0","body":1}', "version"),
        ("no body", b'{"version":0}', "body"),
    ):
        expect(name, decode_value(data), (f"message.{part}", None))
        yield {"name": name, "hex": data.hex(), "part": f"message.{part}"}


def requests():
    yield {"name": "discard", "text": REQUEST}


NEW_YEAR = 1767225600000


def times():
    for name, key, wanted in (
        ("shortest", "/m/1/a/acme", 1767225600001),
        ("ten minutes", "/m/600000/a/acme", 1767226200000),
        ("beyond 32 bits", "/m/4294967296/a/acme", 1771520567296),
        ("longest", "/m/3155760000000/a/acme", 4922985600000),
    ):
        expect(name, due_at(key, NEW_YEAR), wanted)
        yield {"name": name, "key": key, "appendTime": str(NEW_YEAR), "dueAt": str(wanted)}


def logs():
    partitions, now = 4, NEW_YEAR + 100_000
    home = partition("acme", partitions)
    away = (home + 1) % partitions
    neighbour = next(f"e{number}" for number in range(99) if partition(f"e{number}", partitions) == home)

    def record(key, value, second=0, place=home):
        return place, NEW_YEAR + 1000 * second, key, value

    def message(ident, second=0, after=0, entity="acme", place=home):
        return record(encode_key("message", 1000 * after, ident, entity), encode_value(f'"{ident}"'), second, place)

    a, b, c = (message(ident) for ident in "abc")
    key_a, key_b, key_c = (one[2] for one in (a, b, c))
    bad, discard = record(key_b, '{"version":1,"body":"b"}'), record("/d/0/b/acme", REQUEST)
    late = message("late", after=200)
    for name, records, bodies, left in (
        ("by offset and not by id", [c, a, b], "c a b", []),
        ("by offset and not by time", [message("a", 50), message("b", 10)], "a b", []),
        ("undelayed and appended in the future", [message("a", 500)], "a", []),
        ("timers by their time", [message("a", 0, 60), message("b", 10, 20), message("c", 40, 5)], "b c a", []),
        ("timers of one time by offset", [message("c", 0, 30), message("a", 10, 20), message("b", 20, 10)], "c a b", []),
        ("a delay counts from the append", [message("a", 0, 60), message("b", 60, 60)], "a", ["/m/60000/b/acme"]),
        ("a timer that is not due holds nothing back", [late, a], "a", [late[2]]),
        ("received before", [a, b, record(key_a, None)], "b", []),
        ("a tombstone whose message is compacted", [record(key_a, None), b], "b", []),
        ("one key twice", [a, b, record(key_a, encode_value('"again"'))], "b again", []),
        ("a deleted state", [a, record("acme", "{}"), record("acme", None)], "a", []),
        ("in the wrong partition", [message("a", place=away), b], "b", [key_a]),
        ("a key that is ignored", [record("/m/00/a/acme", a[3]), b], "b", ["/m/00/a/acme"]),
        ("a bad value", [a, bad, c], "a", [key_b, key_c]),
        ("an empty value", [record(key_a, ""), b], "", [key_a, key_b]),
        ("a bad value of a neighbour", [record(f"/m/0/x/{neighbour}", "?"), a], "a", [f"/m/0/x/{neighbour}"]),
        ("discarded", [a, b, c, discard], "a c", []),
        ("a bad value discarded", [a, bad, c, discard], "a c", []),
        ("discarded before it is due", [late, record("/d/200000/late/acme", REQUEST)], "", []),
        ("any value requests", [a, b, record(discard[2], "?")], "a", []),
        ("a request that came too late", [b, record(key_b, None), discard], "", []),
        ("a deleted request", [b, discard, record(discard[2], None)], "b", []),
        ("a request with another delay", [b, record("/d/1/b/acme", REQUEST)], "b", []),
        ("a request in the wrong partition", [b, record(discard[2], REQUEST, place=away)], "b", [discard[2]]),
    ):
        received = {"acme": bodies.split()} if bodies else {}
        expect(name, outcome_of(records, partitions, now), (received, left))
        given = [[place, str(time), key, value] for place, time, key, value in records]
        yield {"name": name, "partitions": partitions, "records": given, "now": str(now), "received": received, "left": left}


def attempts():
    counts = ("failures", "caused", "deaths", "unfinished")
    for name, given, more, text in (
        ("announced", (0, 0, 0, 1), {}, '{"version":0,"failures":0,"caused":0,"deaths":0,"unfinished":1}'),
        (
            "alone",
            (0, 0, 0, 2),
            {"aloneIn": "c0ffee"},
            '{"version":0,"failures":0,"caused":0,"deaths":0,"unfinished":2,"aloneIn":"c0ffee"}',
        ),
        (
            "thrown",
            (4, 3, 0, 0),
            {"error": 'größe "x"'},
            '{"version":0,"failures":4,"caused":3,"deaths":0,"unfinished":0,"error":"größe \\"x\\""}',
        ),
        (
            "held back",
            (1, 1, 1, 2),
            {"retryAt": 1800000015000, "error": "ended"},
            '{"version":0,"failures":1,"caused":1,"deaths":1,"unfinished":2,"retryAt":1800000015000,"error":"ended"}',
        ),
        (
            "paused by a policy",
            (3, 2, 0, 0),
            {"error": "503", "policy": {"step": 2, "error": "503", "nextAt": 1800000600000}},
            '{"version":0,"failures":3,"caused":2,"deaths":0,"unfinished":0,"error":"503",'
            '"policy":{"step":2,"error":"503","nextAt":1800000600000}}',
        ),
        (
            "failed without advancing its policy",
            (4, 1, 0, 0),
            {"error": "outage", "policy": {"step": 1, "error": ""}},
            '{"version":0,"failures":4,"caused":1,"deaths":0,"unfinished":0,"error":"outage","policy":{"step":1,"error":""}}',
        ),
        (
            "held back and paused",
            (1, 1, 1, 2),
            {"retryAt": 1800000015000, "error": "ended", "policy": {"step": 1, "error": "ended", "nextAt": 1800000060000}},
            '{"version":0,"failures":1,"caused":1,"deaths":1,"unfinished":2,"retryAt":1800000015000,"error":"ended",'
            '"policy":{"step":1,"error":"ended","nextAt":1800000060000}}',
        ),
        (
            "the sole suspect",
            (0, 0, 0, 3),
            {"isSoleSuspect": True},
            '{"version":0,"failures":0,"caused":0,"deaths":0,"unfinished":3,"isSoleSuspect":true}',
        ),
        (
            "alone beside slow calls",
            (0, 0, 0, 4),
            {"isSoleSuspect": True, "aloneIn": "c0ffee", "isBesideSlow": True},
            '{"version":0,"failures":0,"caused":0,"deaths":0,"unfinished":4,"isSoleSuspect":true,"aloneIn":"c0ffee",'
            '"isBesideSlow":true}',
        ),
        (
            "with reasons",
            (2, 1, 0, 0),
            {"error": "outage", "policy": {"step": 1, "error": "fetch failed", "reason": "E_RESET: é"}, "reason": "E_AWAY"},
            '{"version":0,"failures":2,"caused":1,"deaths":0,"unfinished":0,"error":"outage",'
            '"policy":{"step":1,"error":"fetch failed","reason":"E_RESET: é"},"reason":"E_AWAY"}',
        ),
    ):
        fields = {**dict(zip(counts, given)), **more}
        expect(name, json.dumps({"version": 0, **fields}, separators=(",", ":"), ensure_ascii=False), text)
        expect(name, "policy" not in fields or is_policy(fields["policy"]), True)
        key = encode_key("attempts", 600000, "a", "eu/acme")
        expect(name, (key, decode_key(key.encode())), ("/a/600000/a/eu/acme", None))
        yield {"name": name, "key": key, "fields": fields, "text": text}


def invalidPolicies():
    for name, policy in (
        ("null", "null"),
        ("no step", '{"error":"503"}'),
        ("step 0", '{"step":0,"error":"503"}'),
        ("no error", '{"step":1}'),
        ("a time as a text", '{"step":1,"error":"503","nextAt":"5"}'),
        ("a negative time", '{"step":1,"error":"503","nextAt":-1}'),
    ):
        expect(name, is_policy(json.loads(policy)), False)
        yield {"name": name, "text": f'{{"version":0,"failures":1,"caused":1,"deaths":0,"unfinished":0,"policy":{policy}}}'}


def call_key(method, text_of_input, ident, count):
    subject = compact([FLEET, "ann", method, ident]) + text_of_input
    return f"{base64.urlsafe_b64encode(hashlib.sha256(subject.encode()).digest()[:16]).decode().rstrip('=')}.{count}"


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def callKeys():
    for name, method, text_of_input, ident, count in (
        ("a charge", "charge", "10", None, 0),
        ("the same again", "charge", "10", None, 1),
        ("with an id", "charge", '{"é":10}', "order-1", 0),
        ("no input", "balance", "", None, 0),
        ("forgetting", None, "", None, 0),
    ):
        key = call_key(method, text_of_input, ident, count)
        yield {"name": name, "entity": "ann", "method": method, "input": text_of_input, "id": ident, "count": count, "key": key}


def journals():
    counts = {"failures": 1, "caused": 1, "deaths": 0, "unfinished": 0}
    change = {"key": call_key("charge", "10", None, 0), "isChange": True, "target": "accounts/ann"}
    read = {"key": call_key("balance", "", None, 0)}
    failed = {**read, "error": {"name": "RangeError", "message": "Too much", "code": "POOR"}}
    unknown = {**change, "origin": "rZtD10wmUVKNINw3aYhtFw.0"}
    kept = {"key": change["key"], "target": "accounts/ann", "result": "", "isKept": True}
    for name, more, journal, wait in (
        ("a read and a change", {}, {"calls": [{**read, "result": '{"é":0}'}, {**change, "result": "10"}]}, 0),
        ("an error and an unknown outcome", {}, {"calls": [failed, unknown]}, 0),
        ("a call that has called", {}, {"calls": [{**unknown, "expiresAt": NEW_YEAR + 540000}]}, 0),
        ("a kept change without a result", {}, {"calls": [read, kept]}, 0),
        ("held", {}, {"calls": [], "held": "the outcomes of its inner calls take over 64 kB"}, 0),
        ("paused by a policy", {"policy": {"step": 1, "error": "503", "nextAt": NEW_YEAR + 60000}}, {"calls": [unknown]}, 60000),
        ("postponed", {"postponed": {"count": 1, "until": NEW_YEAR + 5000}}, {"calls": [unknown]}, 5000),
        ("held back", {"retryAt": NEW_YEAR + 15000}, {"calls": [unknown]}, 15000),
        ("a poll of a stored answer", {"postponed": {"count": 4, "firstRound": 0, "until": NEW_YEAR + 5000}}, {"calls": [{**change, "result": "false", "waits": 3}], "polled": "accounts/ann"}, 5000),
        ("a poll with an own id", {}, {"calls": [{"key": call_key("isOpen", "", "order-1", 0), "waits": 0}]}, 0),
        ("postponed since its first round", {"postponed": {"count": 1, "firstRound": 0, "until": NEW_YEAR + 5000}}, {"calls": [unknown]}, 5000),
        ("after a release with repeat", {"postponed": {"count": 3, "firstRound": 2, "until": NEW_YEAR + 5000}}, {"calls": [unknown]}, 5000),
    ):
        pauses = {field: value for field, value in more.items() if field != "retryAt"}
        ends = [more.get("retryAt", 0), *(pause.get("nextAt", pause.get("until")) for pause in pauses.values())]
        old_retry_at = max(NEW_YEAR, *ends) + 3600000
        expect(name, old_retry_at, NEW_YEAR + wait + 3600000)
        stored = {**journal, **{field: value for field, value in more.items() if field == "retryAt"}}
        text = compact({"version": 0, **counts, "retryAt": old_retry_at, **pauses, "journal": stored})
        yield {"name": name, "now": NEW_YEAR, "fields": {**counts, **more, "journal": journal}, "text": text}


def invalidJournals():
    for name, journal in (
        ("null", "null"),
        ("no calls", '{"held":"why"}'),
        ("a call without a key", '{"calls":[{"result":"1"}]}'),
        ("a reason that is no text", '{"calls":[],"held":true}'),
    ):
        yield {"name": name, "text": f'{{"version":0,"failures":1,"caused":1,"deaths":0,"unfinished":0,"journal":{journal}}}'}


def counts():
    calls = [{"key": call_key("charge", "10", None, 0), "isChange": True, "target": "accounts/ann", "result": "10"}]

    def attempts_with(failures, journal):
        return {"failures": failures, "caused": failures, "deaths": 0, "unfinished": 0, **({"journal": journal} if journal else {})}

    def record(offset, fields):
        return fields and {"offset": offset, "text": compact({"version": 0, **fields})}

    whole, later = attempts_with(1, {"calls": calls}), attempts_with(5, {"calls": []})
    for name, attempts_at, stored, counts_at, newer, fields in (
        ("later counts", 7, whole, 9, later, attempts_with(5, {"calls": calls})),
        ("earlier counts", 9, whole, 7, later, whole),
        ("counts without a journal", 7, whole, 9, attempts_with(5, None), whole),
        ("attempts without a journal", 7, attempts_with(1, None), 9, later, attempts_with(1, None)),
        ("counts that were left behind", 7, None, 9, later, attempts_with(0, None)),
    ):
        records = {"attempts": record(attempts_at, stored), "counts": record(counts_at, newer)}
        yield {"name": name, "key": "/n/600000/a/eu/acme", **records, "fields": fields}


def releases():
    for word in ("keep", "repeat"):
        yield {"name": word, "innerCalls": word, "text": compact({"version": 0, "kind": "release", "innerCalls": word})}


TOPIC_ID = "5f0c1d2e3a4b4c5d8e6f708192a3b4c5"
MARK = {"topicId": TOPIC_ID, "offset": 100, "dueAt": NEW_YEAR, "except": [7, 42]}


def marks():
    start = '{"version":0,"topicId":"5f0c1d2e3a4b4c5d8e6f708192a3b4c5",'
    for name, change, end in (
        ("with exceptions", {}, '"offset":100,"dueAt":1767225600000,"except":[7,42]}'),
        ("beyond 32 bits", {"offset": 2**40, "except": []}, '"offset":1099511627776,"dueAt":1767225600000,"except":[]}'),
    ):
        fields, text = {**MARK, **change}, start + end
        expect(name, (encode_mark(fields), decode_mark(text), decode_key(MARK_KEY.encode())), (text, (None, fields), None))
        yield {"name": name, "key": MARK_KEY, "fields": fields, "text": text}


def invalidMarks():
    for name, text, part in (
        ("cut off", encode_mark(MARK)[:-1], "json"),
        ("version 1", encode_mark({**MARK, "version": 1}), "version"),
        ("no topic id", encode_mark({**MARK, "topicId": None}), "topicId"),
        ("an offset as a text", encode_mark({**MARK, "offset": "100"}), "offset"),
        ("a negative time", encode_mark({**MARK, "dueAt": -1}), "dueAt"),
        ("no exceptions", encode_mark({**MARK, "except": None}), "except"),
        ("an exception at the mark", encode_mark({**MARK, "except": [100]}), "except"),
        ("too many exceptions", encode_mark({**MARK, "except": [1] * 1001}), "except"),
    ):
        expect(name, decode_mark(text), (f"mark.{part}", None))
        yield {"name": name, "text": text, "part": f"mark.{part}"}


def stops():
    usual = {"text": encode_mark(MARK), "markOffset": 100, "topicId": TOPIC_ID, "offset": 99, "dueAt": NEW_YEAR - 1}
    for name, change, wanted in (
        ("below both", {}, True),
        ("at the offset", {"offset": 100}, False),
        ("at the time", {"dueAt": NEW_YEAR}, False),
        ("an exception", {"offset": 42}, False),
        ("in a copy of the topic", {"topicId": TOPIC_ID[::-1]}, False),
        ("a mark beyond its own record", {"markOffset": 99}, False),
        ("a later version", {"text": encode_mark({**MARK, "version": 1})}, False),
        ("a later field", {"text": encode_mark({**MARK, "later": 1})}, True),
    ):
        given = {**usual, **change}
        expect(name, is_stopped(*given.values()), wanted)
        yield {"name": name, **{field: str(value) for field, value in given.items()}, "isStopped": wanted}


if __name__ == "__main__":
    lists = (keys, ignored, values, accepted, invalid, requests, times, logs, attempts, marks, invalidMarks, stops, invalidPolicies)
    lists += (callKeys, journals, invalidJournals, releases, counts)
    print("{\n" + ",\n".join(f'  "{each.__name__}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
