"""Reads a zone, expressions and windows as JSON, and prints cronsim's due times for each expression and window."""
import json
import sys
from datetime import datetime
from itertools import groupby
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

# For a minute or hour that begins with `*`, Debian's cron runs whenever the clock shows a matching time. cronsim does not
# in these zones: it steps over half an hour in the first, and runs at a midnight that does not exist in the others.
MISJUDGED = {"Australia/Lord_Howe", "America/Havana", "America/Santiago"}


def whenever_shown(expression, start):
    """cronsim matches local times without a zone, and zoneinfo says when the clocks show them."""
    for _, of_day in groupby(CronSim(expression, start.replace(tzinfo=None)), datetime.date):
        shown = set()
        for local in of_day:
            for fold in (0, 1):
                instant = local.replace(tzinfo=start.tzinfo, fold=fold).timestamp()
                if datetime.fromtimestamp(instant, start.tzinfo).replace(tzinfo=None) == local:
                    shown.add(instant)
        yield from sorted(shown)


def instants(expression, start):
    keeps_pace = any(field.startswith("*") for field in expression.split()[:2])
    if keeps_pace and start.tzinfo.key in MISJUDGED:
        return whenever_shown(expression, start)
    return (time.timestamp() for time in CronSim(expression, start))


def due_times(expression, zone, start, end, limit):
    """In ms since 1970. The last one may lie behind the window."""
    times = []
    for instant in instants(expression, datetime.fromtimestamp(start / 1000, zone)):
        times.append(int(instant) * 1000)
        if times[-1] >= end or len(times) == limit:
            break
    return times


def by_window(expression):
    try:
        return [due_times(expression, ZoneInfo(setup["zone"]), **window) for window in setup["windows"]]
    except CronSimError:
        return []


setup = json.load(sys.stdin)
json.dump([by_window(expression) for expression in setup["crons"]], sys.stdout)
