"""Encodes the fields of each valid vector of notes-v0 by ../notes.md, and compares the bytes. Ends with 1 if any differ."""
import json
import struct
import sys
from pathlib import Path

KINDS = ["note", "due", "run"]
OUTCOMES = ["running", "done", "failed", "interrupted", "skipped"]
REASONS = ["no-leader", "overlap", "late"]


def sized(data, size=">h"):
    return struct.pack(size, len(data)) + data


def encode(thing, fields):
    if thing == "key":
        slot = struct.pack(">h", fields["slot"]) if fields["kind"] == "run" else b""
        return struct.pack(">hh", 0, KINDS.index(fields["kind"])) + sized(fields["role"].encode()) + slot
    row = struct.pack(">h", 0) + sized(fields["memberId"].encode()) + struct.pack(">q", int(fields["term"]))
    row += sized(fields["text"].encode(), ">i") if thing == "note" else struct.pack(">q", fields["dueAt"])
    if thing == "run":
        row += struct.pack(">qih", fields["number"], fields["attempt"], OUTCOMES.index(fields["outcome"]))
    times = enumerate(["beganAt", "endedAt", "lastDueAt"])
    tagged = [struct.pack(">hhq", tag, 8, fields[name]) for tag, name in times if name in fields]
    if "reason" in fields:
        tagged.append(struct.pack(">hhh", 3, 2, REASONS.index(fields["reason"])))
    repeats = enumerate(["retryAt", "failures", "stalls"], 4 if thing == "run" else 0)
    tagged += [struct.pack(">hhq", tag, 8, fields[name]) for tag, name in repeats if name in fields]
    return row + struct.pack(">h", len(tagged)) + b"".join(tagged)


if __name__ == "__main__":
    valid = json.loads((Path(__file__).resolve().parent.parent / "notes-v0" / "vectors.json").read_bytes())["valid"]
    wrong = [one["name"] for one in valid if encode(one["thing"], one["fields"]).hex() != one["hex"]]
    print(f"{len(valid) - len(wrong)} of {len(valid)} agree", *wrong, sep="\n")
    sys.exit(1 if wrong else 0)
