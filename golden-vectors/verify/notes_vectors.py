"""Encodes the fields of each valid vector of notes-v0 by ../notes.md, and compares the bytes. Ends with 1 if any differ."""
import json
import struct
import sys
from pathlib import Path

KINDS = ["note", "due", "run", "orders", "ack"]
OUTCOMES = ["running", "done", "failed", "interrupted", "skipped"]
REASONS = ["no-leader", "overlap", "late", "paused"]

i16, i32, i64 = (struct.Struct(form).pack for form in (">h", ">i", ">q"))


def string(text, length=i16):
    return length(len(text.encode())) + text.encode()


def flag(_):
    return b""


def tagged(*places):
    """Each place is (fields, name, encoder), and its index is its tag. A field that is absent has no entry."""
    given = [(tag, write(fields[name])) for tag, (fields, name, write) in enumerate(places) if name in fields]
    return i16(len(given)) + b"".join(i16(tag) + i16(len(data)) + data for tag, data in given)


def failure(why):
    errors = [string(error["name"]) + string(error.get("code", "")) for error in why["errors"]]
    tags = tagged(
        (why, "exitCode", i32),
        (why, "signal", str.encode),
        (why, "text", str.encode),
        (why, "interruptions", i32),
    )
    return i16(len(errors)) + b"".join(errors) + tags


def note(row):
    return string(row["text"], i32) + tagged()


def due(row):
    return i64(row["dueAt"]) + tagged((row, "retryAt", i64))


def run(row):
    body = i64(row["dueAt"]) + i64(row["number"]) + i32(row["attempt"]) + i16(OUTCOMES.index(row["outcome"]))
    return body + tagged(
        (row, "beganAt", i64),
        (row, "endedAt", i64),
        (row, "lastDueAt", i64),
        (row, "reason", lambda reason: i16(REASONS.index(reason))),
        (row, "retryAt", i64),
        (row, "failures", i64),
        (row, "stalls", i64),
        (row, "triggerId", str.encode),
        (row, "uncounted", i64),
        (row, "countsAsCrash", flag),
        (row, "firstNumber", i64),
        (row, "failure", failure),
    )


def orders(row):
    return tagged(
        (row, "pause", lambda pause: string(pause["id"]) + i64(pause["pausedAt"])),
        (row.get("pause", {}), "resumedAt", i64),
        (row, "request", lambda request: string(request["id"]) + i64(request["orderedAt"])),
        (row.get("request", {}), "dueAt", i64),
        (row.get("request", {}), "onlyIfFailed", flag),
    )


def ack(row):
    served = [string(one["id"]) + i64(one["dueAt"]) + i32(one["attempt"]) for one in row["served"]]
    return i16(len(served)) + b"".join(served) + tagged((row, "pauseId", str.encode))


def encode(thing, fields):
    if thing == "key":
        slot = i16(fields["slot"]) if fields["kind"] == "run" else b""
        return i16(0) + i16(KINDS.index(fields["kind"])) + string(fields["role"]) + slot
    rest = [note, due, run, orders, ack][KINDS.index(thing)](fields)
    return i16(0) + string(fields["memberId"]) + i64(int(fields["term"])) + rest


if __name__ == "__main__":
    valid = json.loads((Path(__file__).resolve().parent.parent / "notes-v0" / "vectors.json").read_bytes())["valid"]
    wrong = [one["name"] for one in valid if encode(one["thing"], one["fields"]).hex() != one["hex"]]
    print(f"{len(valid) - len(wrong)} of {len(valid)} agree", *wrong, sep="\n")
    sys.exit(1 if wrong else 0)
