"""A worker for wrapper scripts under `mandate run`. It prints its start, each TERM and its end as JSON lines.

Arguments: its name; `cleanup=SECONDS` that it takes after the first TERM; `lock=FILE`, whose lock tells it whether
another worker runs; `forks=N` children that it stops itself, as a pre-forking server does; `title=1` to
overwrite its variables, as a process title does. `at` is in ms on the
machine's monotonic clock.
"""
import ctypes
import fcntl
import json
import os
import signal
import sys
import time

name = sys.argv[1]
told = dict(word.split("=", 1) for word in sys.argv[2:])
terms = []
children = []


def say(event, **fields):
    line = {"event": event, "name": name, "pid": os.getpid(), "at": time.monotonic() * 1000, **fields}
    os.write(1, (json.dumps(line) + "\n").encode())


def on_term(*_):
    terms.append(time.monotonic())
    say("term")


def is_alone():
    try:
        fcntl.flock(os.open(told["lock"], os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    except BlockingIOError:
        return False


if "title" in told:
    with open("/proc/self/stat") as stat:
        first, end = map(int, stat.read().rsplit(")", 1)[1].split()[47:49])
    ctypes.memset(first, 0, end - first)
signal.signal(signal.SIGTERM, on_term)
for number in range(int(told.get("forks", 0))):
    child = os.fork()
    if child == 0:
        name, children = f"{name}-{number}", []
        break
    children.append(child)
say("started", isAlone=is_alone() if "lock" in told else None, term=os.environ.get("MANDATE_TERM"))
# The limit ends a worker that a failed test has left.
began = time.monotonic()
while time.monotonic() < (terms[0] + float(told.get("cleanup", 0)) if terms else began + 600):
    time.sleep(0.01)
for child in children:
    os.kill(child, signal.SIGTERM)
    os.waitpid(child, 0)
say("done")
