#!/usr/bin/env python3
"""Second implementation of the records of erasure, and keeper of their golden vectors.

Python 3.8 or newer, standard library only. It follows ../erasure.md and shares no code with the TypeScript library.
It prints the text of ../erasures-v0/vectors.json. Each expected outcome is written down, and must equal the computed one.
"""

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


if __name__ == "__main__":
    lists = (requests, ignored, lapses, rolls)
    print("{\n" + ",\n".join(f'  "{each.__name__}": [\n{render(each())}\n  ]' for each in lists) + "\n}")
