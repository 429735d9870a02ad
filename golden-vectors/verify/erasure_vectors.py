#!/usr/bin/env python3
"""Second implementation of the records of erasure, and keeper of their golden vectors.

Python 3.8 or newer, standard library only. It follows ../erasure.md and shares no code with the TypeScript library.
It prints the text of ../erasures-v0/vectors.json. Each expected outcome is written down, and must equal the computed one.
"""

import json
import re
import struct

from partition_vectors import expect, render

KIND, MESSAGES_TAG, WINDOW_MS = 10, 5, 60000
NEW_YEAR = 1767225600000


def string(text):
    return struct.pack(">h", len(text.encode())) + text.encode()


def receipt_id(key):
    found = re.fullmatch(r"/f/(0|[1-9][0-9]{0,18})", key)
    return found and found[1]


def needs_roll(records, segment_ms):
    erased = [time for time, key, is_tombstone in records if is_tombstone and (key[0] != "/" or receipt_id(key))]
    return bool(erased) and max(time for time, _, _ in records) <= max(erased) + segment_ms


def canary_number(key):
    found = re.fullmatch(r"/canary/(0|[1-9][0-9]{0,18})", key)
    return found and int(found[1])


def names_topic(value, topic_id):
    try:
        fields = json.loads(value)
    except ValueError:
        return False
    return isinstance(fields, dict) and fields.get("version") == 0 and fields.get("topicId") == topic_id


def read_canaries(records, topic_id):
    """The keys of the canaries that have no tombstone, and of those among them that another one denies."""
    live, denied_below = {}, 0
    for offset, key, value in records:
        number = canary_number(key)
        if number is None:
            continue
        if value is None:
            live.pop(key, None)
            continue
        live[key] = offset
        if number <= offset and names_topic(value, topic_id):
            denied_below = max(denied_below, number)
    return list(live), [key for key, offset in live.items() if offset < denied_below]


def requests():
    for name, entity, ident, with_messages, key, value in (
        ("plain", "acme", 7, False, "0000000a00066f7264657273000461636d65", "000000000000000000070000"),
        ("with messages", "é/1", 2**63 - 1, True, "0000000a00066f72646572730004c3a92f31", "00007fffffffffffffff000100050000"),
    ):
        tags = struct.pack(">hhh", 1, MESSAGES_TAG, 0) if with_messages else struct.pack(">h", 0)
        expect(name, (struct.pack(">hh", 0, KIND) + string("orders") + string(entity)).hex(), key)
        expect(name, (struct.pack(">hq", 0, ident) + tags).hex(), value)
        fields = {"fleet": "orders", "entity": entity, "id": str(ident), "withMessages": with_messages}
        yield {"name": name, **fields, "key": key, "value": value, "receipt": f"/f/{ident}"}


def ignored():
    for key in ("f/7", "/f/", "/f/07", "/f/-7", "/f/7/acme", "/f/7\n", "/fx/7", "/f/" + "9" * 20):
        expect(key, receipt_id(key), None)
        yield {"key": key}


def lapses():
    for after_ms, wanted in ((0, False), (59999, False), (60000, True)):
        expect(after_ms, after_ms >= WINDOW_MS, wanted)
        yield {"appendTime": NEW_YEAR, "now": NEW_YEAR + after_ms, "hasLapsed": wanted}


def rolls():
    erased = (100, "acme", True)
    for name, records, wanted in (
        ("no erasure", [(100, "acme", False), (101, "/m/0/a/acme", True)], False),
        ("a state", [erased], True),
        ("a receipt", [(100, "/f/7", True)], True),
        ("a write that is too early", [erased, (700, "other", False)], True),
        ("a later write", [erased, (701, "other", False)], False),
        ("the write for it", [erased, (701, "/segment", True)], False),
        ("a later erasure", [erased, (701, "other", True)], True),
    ):
        expect(name, needs_roll(records, 600), wanted)
        yield {"name": name, "records": records, "segmentMs": 600, "needsRoll": wanted}


def canaries():
    topic_id = "0f" * 16
    own, foreign = (json.dumps({"version": 0, "topicId": one}, separators=(",", ":")) for one in (topic_id, "a0" * 16))
    first = (3, "/canary/3", own)
    for name, records, wanted in (
        ("none", [(0, "acme", "{}")], []),
        ("replaced", [first, (9, "/canary/3", None), (10, "/canary/9", own)], []),
        ("compacted", [(10, "/canary/9", own)], []),
        ("a missed tombstone", [first, (10, "/canary/9", own)], ["/canary/3"]),
        ("a denial that was replaced", [first, (10, "/canary/9", own), (11, "/canary/9", None)], ["/canary/3"]),
        ("accepted", [first, (10, "/canary/9", own), (11, "/canary/3", None)], []),
        ("two writers", [first, (4, "/canary/2", own)], []),
        ("two writers of one key", [first, (4, "/canary/3", own)], []),
        ("a late writer", [(10, "/canary/9", own), (11, "/canary/3", own), (12, "/canary/9", None), (13, "/canary/11", own)], []),
        ("another topic", [first, (10, "/canary/9", foreign)], []),
        ("a number above its offset", [first, (8, "/canary/9", own)], []),
        ("an unreadable value", [first, (10, "/canary/9", "{")], []),
        ("a later version", [first, (10, "/canary/9", own.replace(":0,", ":1,"))], []),
        ("other keys", [(1, "/canary/", own), (2, "/canary/02", own), (3, "/canary/3/a", own), (10, "/canary/9", own)], []),
    ):
        live, survivors = read_canaries(records, topic_id)
        expect(name, survivors, wanted)
        batch = None if survivors else [[key, None] for key in live] + [["/canary/20", own]]
        yield {"name": name, "topicId": topic_id, "records": records, "survivors": wanted, "position": 20, "batch": batch}


if __name__ == "__main__":
    lists = (requests, ignored, lapses, rolls, canaries)
    print("{\n" + ",\n".join(f'  "{each.__name__}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
