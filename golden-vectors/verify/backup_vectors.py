#!/usr/bin/env python3
"""Second implementation of the format of backups, and keeper of its golden vectors.

Python 3.8 or newer, standard library only. It follows ../backup.md, and shares no code with the TypeScript library. It
prints the text of ../backups-v0/vectors.json. Each expected outcome is written down, and must equal the computed one.
"""

import base64
import json
import zlib

from mandate_vectors import partition
from message_vectors import NEW_YEAR
from partition_vectors import expect, render

KINDS = ("backup", "state", "ids", "message", "timers", "attempts", "again", "end")


# The format


def compact(value, is_ascii=False):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=is_ascii)


def encode_bytes(data):
    try:
        if all(byte >= 0x20 for byte in data):
            return data.decode("utf-8")
    except UnicodeDecodeError:
        pass
    return {"base64": base64.b64encode(data).decode()}


def decode_bytes(value):
    return value.encode() if isinstance(value, str) else base64.b64decode(value["base64"], validate=True)


def encode_file(entries):
    crc, text = 0, ""
    for entry in entries:
        start = compact(entry, is_ascii=True)[:-1]
        crc = zlib.crc32(start.encode(), crc)
        text += f'{start},"crc":"{crc:08x}"}}\n'
    return text


def read_file(text):
    """The identity of the file, or the number of the line at which it is refused."""
    crc, entries, lines = 0, [], text.splitlines()
    for number, line in enumerate(lines, 1):
        start, _, end = line.strip().rpartition(',"crc":')
        crc = zlib.crc32(start.encode(), crc)
        if end != f'"{crc:08x}"}}' or (entries and entries[-1]["kind"] == "end"):
            return number
        entry = json.loads(line)
        if entry["kind"] not in KINDS or (entry["kind"] == "backup") != (not entries) or entry.get("version", 0) != 0:
            return number
        entries.append(entry)
    return f"{entries[0]['id']}-{crc:08x}" if entries and entries[-1]["kind"] == "end" else len(lines) + 1


def stored_ids(ids, now):
    results = [[json.loads(one["result"])] if "result" in one else [] for one in ids]
    fields = {"ids": [[one["id"], now - one["at"], *result] for one, result in zip(ids, results)]}
    if any("fingerprint" in one for one in ids):
        fields["fingerprints"] = [one.get("fingerprint") for one in ids]
    return {**fields, "clocks": [now, now]}


def record_of(entry, partitions, now):
    entity, kind, headers = entry["entity"], entry["kind"], []
    if kind == "ids":
        key, value = f"/ids/{entry['number']}/{entity}", compact({"version": 0, **stored_ids(entry["ids"], now)}).encode()
    else:
        key, value = entity, decode_bytes(entry["value"])
    if kind == "timers":
        key = f"/t/{entity}"
    if kind == "message":
        key = f"/m/{max(1, entry['dueAt'] - now) if 'dueAt' in entry else 0}/{entry['id']}/{entity}"
        headers = [[name, None if data is None else decode_bytes(data).hex()] for name, data in entry["headers"]]
    if kind == "state" and ("ids" in entry or "shape" in entry):
        first, after = entry.get("idRecords", (0, 0))
        version = {"version": 1, "shape": entry["shape"]} if "shape" in entry else {"version": 0}
        ids = stored_ids(entry["ids"], now) if "ids" in entry else {"ids": []}
        headers = [["mandate-ids", compact({**version, "first": first, "next": after, **ids}).encode().hex()]]
    return {"partition": partition(entity, partitions), "key": key, "value": value.hex(), "headers": headers}


def queue_records(entries, partitions, now):
    """The records of one entity's attempts, timers and messages, if no time has to move."""
    attempts = {one["id"]: decode_bytes(one["value"]).hex() for one in entries if one["kind"] == "attempts"}
    for entry in sorted(entries, key=lambda one: one["kind"] == "timers"):
        if entry["kind"] == "attempts":
            continue
        record = record_of(entry, partitions, now)
        yield record
        if entry["kind"] == "message":
            paths = [(entry["id"], record["key"][len("/m/"):])]
        else:
            paths = [(one[2], f"t/{one[2]}/{entry['entity']}") for one in json.loads(entry["value"])["timers"]]
        for id_, path in paths:
            if id_ in attempts:
                yield {**record, "key": f"/a/{path}", "value": attempts[id_], "headers": []}


# The vectors

HEAD = {
    "kind": "backup", "version": 0, "id": "7Zk2pQ0aLx9RtB4w", "fleet": "accounts", "placement": "partition",
    "partitions": 32, "startedAt": NEW_YEAR,
}
END = {"kind": "end", "isSnapshot": True}
FEEDS = [{"topic": "deposits", "groupId": "mandate-feed-accounts", "clusterId": "c1", "offsets": ["9007199254740993", None]}]
FED = {"fedTopics": {"deposits": NEW_YEAR - 7000, "refunds": None}, "hasAllFedTopics": True}
BODY = '{"version":0,"body":1}'
RECORDS = [
    {"kind": "state", "entity": "acme", "value": '{"balance":70}'},
    {"kind": "state", "entity": "eu/Zo\u00eb \U0001f600", "value": {"base64": "AP8="}, "shape": 2},
    {"kind": "ids", "entity": "bolt", "number": 3, "ids": [{"id": "old", "at": NEW_YEAR - 9000}]},
    {
        "kind": "state", "entity": "bolt", "value": "{}", "idRecords": [3, 4],
        "ids": [{"id": "new", "at": NEW_YEAR - 5, "result": '{"ok":true}', "fingerprint": "47DEQpj8HBSa-_TImW-5JA"}],
    },
    {"kind": "message", "entity": "acme", "id": "a", "value": BODY, "headers": [["mandate-role", "shop/x"], ["none", None]]},
    {"kind": "message", "entity": "acme", "id": "b", "dueAt": NEW_YEAR - 1, "value": BODY, "headers": []},
    {"kind": "message", "entity": "acme", "id": "c", "dueAt": NEW_YEAR + 60000, "value": BODY, "headers": []},
    {"kind": "timers", "entity": "bolt", "value": compact({"version": 0, "timers": [[NEW_YEAR, "bill", "d", None]]})},
]
COUNTS = {"version": 0, "failures": 1, "caused": 1, "deaths": 0, "unfinished": 0}
HELD = compact({**COUNTS, "journal": {"calls": [{"key": "k.0", "isChange": True, "result": "10"}], "held": "it has strayed"}})
PAUSED = compact({**COUNTS, "postponed": {"count": 1, "until": NEW_YEAR + 3600000}})
QUEUE = [
    *({"kind": "attempts", "entity": "acme", "id": id_, "value": value} for id_, value in zip("abcx", (HELD, PAUSED, PAUSED, HELD))),
    {"kind": "timers", "entity": "acme", "value": compact({"version": 0, "timers": [[NEW_YEAR - 9000, "bill", "c", None]]})},
    {"kind": "message", "entity": "acme", "id": "a", "sentAt": NEW_YEAR - 5000, "value": BODY, "headers": []},
    {"kind": "message", "entity": "acme", "id": "b", "dueAt": NEW_YEAR + 60000, "value": BODY, "headers": []},
]


def bytes_():
    for name, data, wanted in (
        ("nothing", b"", ""),
        ("JSON", b'{"a":"\\n"}', '{"a":"\\n"}'),
        ("UTF-8 with a byte order mark and a replacement character", "\ufeff\u00e9\ufffd".encode(), "\ufeff\u00e9\ufffd"),
        ("a control character", b"a\n", {"base64": "YQo="}),
        ("no UTF-8", b"\xff", {"base64": "/w=="}),
        ("a surrogate", b"\xed\xa0\x80", {"base64": "7aCA"}),
    ):
        expect(name, (encode_bytes(data), decode_bytes(wanted)), (wanted, data))
        yield {"name": name, "hex": data.hex(), "json": wanted}


def files():
    again = [RECORDS[4], {"kind": "again", "entity": "acme"}, RECORDS[0], {"kind": "end", "isSnapshot": False}]
    for name, entries in (
        ("an empty fleet", [HEAD, END]),
        ("each record", [HEAD, *RECORDS, END]),
        ("live", [HEAD, *again]),
        ("with terms", [HEAD, {**END, "termsBelow": 2**40, "fleetTopicId": "5f0c1d2e3a4b4c5d8e6f708192a3b4c5"}]),
        ("with terms of a topic without an id", [HEAD, {**END, "termsBelow": 0}]),
        ("with feeds", [HEAD, {**END, "feeds": FEEDS, **FED}]),
        ("live with fed topics", [HEAD, {**END, "isSnapshot": False, **FED, "wasImported": True}]),
        ("with attempts and a time of sending", [HEAD, *QUEUE, END]),
    ):
        text = encode_file(entries)
        expect(name, read_file(text.replace("\n", "\r\n")), f"{HEAD['id']}-{text[-11:-3]}")
        yield {"name": name, "entries": entries, "text": text, "identity": read_file(text)}


def invalid():
    text = encode_file([HEAD, RECORDS[0], RECORDS[4], END])
    head, state, message, end = text.splitlines(keepends=True)
    for name, damaged, line in (
        ("nothing", "", 1),
        ("no first line", encode_file([RECORDS[0], END]), 1),
        ("a later version", encode_file([{**HEAD, "version": 1}, END]), 1),
        ("a changed value", text.replace(":70}", ":71}"), 2),
        ("a line left out", head + message + end, 2),
        ("two lines swapped", head + message + state + end, 2),
        ("cut within a line", head + state + message[:30], 3),
        ("no last line", head + state + message, 4),
        ("a line behind the last", text + end, 5),
        ("an unknown kind", encode_file([HEAD, {"kind": "other"}, END]), 2),
        ("a second first line", encode_file([HEAD, HEAD, END]), 2),
    ):
        expect(name, read_file(damaged), line)
        yield {"name": name, "text": damaged, "line": line}


def records():
    now = NEW_YEAR + 1000
    written = [record_of(entry, 7, now) for entry in RECORDS]
    expect("delays", [one["key"] for one in written[4:7]], ["/m/0/a/acme", "/m/1/b/acme", "/m/59000/c/acme"])
    yield {"name": "each record", "entries": RECORDS, "partitions": 7, "now": now, "records": written}
    written = list(queue_records(QUEUE, 7, now))
    keys = ["/m/0/a/acme", "/a/0/a/acme", "/m/59000/b/acme", "/a/59000/b/acme", "/t/acme", "/a/t/c/acme"]
    expect("attempts", [one["key"] for one in written], keys)
    yield {"name": "attempts", "entries": QUEUE, "partitions": 7, "now": now, "records": written}


def imports():
    origin = {"fleet": "accounts", "startedAt": NEW_YEAR, "feeds": FEEDS, **FED}
    for name, rest in (
        ("unfinished", {"isDone": False}),
        ("finished", {"isDone": True}),
        ("with an origin", {"isDone": True, "origin": origin}),
    ):
        fields = {"file": "7Zk2pQ0aLx9RtB4w-0a1b2c3d", "partitions": 64, **rest}
        yield {"name": name, "fields": fields, "text": compact({"version": 0, **fields})}


if __name__ == "__main__":
    lists = (bytes_, files, invalid, records, imports)
    print("{\n" + ",\n".join(f'  "{each.__name__.rstrip("_")}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
