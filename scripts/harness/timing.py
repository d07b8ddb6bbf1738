"""Durations in seconds, and waiting for conditions."""

import datetime
import time
from collections.abc import Callable
from typing import TypeVar

from harness.errors import Failure

MINUTE, HOUR, DAY = 60, 3600, 86400
HOLD_SECONDS = 2 * HOUR
# Whatever expires is skipped this much earlier, so that it does not expire in the middle of a check.
MARGIN = 10 * MINUTE
# Long enough for unoptimised programs on a busy machine. Only a failing run waits this long.
TIMEOUT = 4 * MINUTE

T = TypeVar("T")


def wait_for(what: str, find: Callable[[], T | None], seconds: float = TIMEOUT) -> T:
    """Returns the first result of `find` that is true."""
    deadline = time.monotonic() + seconds
    while not (found := find()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {seconds} s waiting for {what}")
        time.sleep(0.1)
    return found


def sleep_past(unix: float) -> None:
    time.sleep(max(0, unix + 1 - time.time()))


def rfc3339(unix: float) -> str:
    return datetime.datetime.fromtimestamp(unix, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def read_until(is_expected: Callable[[T], object], read: Callable[[], T], deadline: float) -> T:
    """Returns the first result that is expected, or the last one before a time of the monotonic clock."""
    while not is_expected(result := read()) and time.monotonic() < deadline:
        time.sleep(0.2)
    return result
