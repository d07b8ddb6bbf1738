"""A client of the build under test, together with the record that it is compared with."""

import re
import time
from collections.abc import Iterator
from functools import partial

from harness.api import Api
from harness.playground import Playground
from harness.timing import DAY, MARGIN, read_until
from harness.values import JsonObject

from compat.answers import replay
from compat.checks.open_renewal import OpenRenewal
from compat.compare import Finding
from compat.report import Report

# Lists that follow the change feeds may lag for a while.
FOLLOWS_FEEDS = re.compile(r"/events/search|/events(\?|$)|/users/me/(guest-)?bookings")
# These leave out what only staff see if the permission check takes over 250 ms, as it can on a busy machine.
# All other answers must be right at once.
HAS_STAFF_VIEW = re.compile(r"/(events/[^/?]+(/dates)?|bookings/[^/?]+)(\?|$)")
STAFF_VIEW_SECONDS = 20


class Session(Api):
    def __init__(self, playground: Playground, record: JsonObject, report: Report, is_restored: bool = False) -> None:
        super().__init__(playground, record["callers"])
        self.record = record
        self.known: JsonObject = dict(record["known"])
        self.open_renewal = OpenRenewal.of(record)
        self.report = report
        self.is_restored = is_restored
        self.cluster_version: int = record.get("clusterVersion", 1)
        # That of the release, until a step finalises the upgrade.
        self.version_in_force = self.cluster_version

    def is_younger(self, seconds: int) -> bool:
        """Returns true if something in the record that lasts this long has not expired yet."""
        return self.is_due({"until": self.record["began"] + seconds - MARGIN})

    def resume_old_session(self) -> bool:
        """Makes the recorded session of the newcomer the caller `old session`. Returns false if it has expired."""
        if not self.is_younger(30 * DAY):
            return False
        tokens = self.post("/auth/refresh", None, {"refreshToken": self.known["refreshToken"]})
        self.known["refreshToken"], self.bearers["old session"] = tokens["refreshToken"], tokens["accessToken"]
        return True

    def is_due(self, request: JsonObject) -> bool:
        """Returns true unless the recorded answer has expired. Counts it either way."""
        if time.time() > (request.get("until") or float("inf")):
            self.report.expired += 1
            return False
        self.report.compared += 1
        return True

    def staff_view_deadline(self, method: str, path: str, who: str | None) -> float:
        """Returns until when an unexpected answer is read again. A check that has failed already does not wait."""
        may_be_public = method == "GET" and who and HAS_STAFF_VIEW.match(path)
        return time.monotonic() + STAFF_VIEW_SECONDS if may_be_public and not self.report.failures else 0

    def changes_in(self, request: JsonObject) -> list[Finding]:
        return [it for it in replay(self, request) if not (self.open_renewal and self.open_renewal.explains(it))]

    def compare(self, recorded: list[JsonObject], lag_seconds_max: float = 0) -> Iterator[Finding]:
        deadline = time.monotonic() + lag_seconds_max
        for request in filter(self.is_due, recorded):
            patience = self.staff_view_deadline(request["method"], request["path"], request["who"])
            found = read_until(
                lambda findings: all(map(self.report.is_excused, findings)),
                partial(self.changes_in, request),
                deadline if FOLLOWS_FEEDS.search(request["path"]) else patience,
            )
            yield from self.report.shorten(found)
