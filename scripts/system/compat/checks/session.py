"""A client of the build under test, together with the record that it is compared with."""

import re
import time
from collections.abc import Iterator
from functools import partial

from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import MARGIN, read_until
from harness.values import Json, JsonObject, short

from compat.answers import replay
from compat.compare import Finding
from compat.records import Record
from compat.report import Report

# Lists that follow the change feeds may lag for a while.
FOLLOWS_FEEDS = re.compile(r"/events/search|/events(\?|$)|/users/me/(guest-)?bookings")
# These leave out what only staff see if the permission check takes over 250 ms, as it can on a busy machine.
# All other answers must be right at once.
HAS_STAFF_VIEW = re.compile(r"/(events/[^/?]+(/dates)?|bookings/[^/?]+)(\?|$)")
STAFF_VIEW_SECONDS = 20
# Below this cluster version, servers refuse the changes of several records that the changelog lists.
OPERATIONS_VERSION = 5


class Session(Api):
    def __init__(self, playground: Playground, record: Record, report: Report, is_restored: bool = False) -> None:
        super().__init__(playground, record.stored["callers"])
        self.record = record.stored
        self.expected = record.expected
        self.format = record.format
        self.known: JsonObject = dict(record.stored["known"])
        self.report = report
        self.is_restored = is_restored

    def is_younger(self, seconds: int) -> bool:
        """Returns true if something in the record that lasts this long has not expired yet."""
        return self.is_due({"until": self.record["began"] + seconds - MARGIN})

    def is_due(self, request: JsonObject) -> bool:
        """Returns true unless the recorded answer has expired. Counts it either way."""
        if time.time() > (request.get("until") or float("inf")):
            self.report.expired += 1
            return False
        self.report.compared += 1
        return True

    def has_operations(self) -> bool:
        return bool(self.playground.rowctl("upgrade", "status")["cluster_version"] >= OPERATIONS_VERSION)

    def waits_for_upgrade(self, method: str, path: str, who: str, body: Json = None) -> bool:
        """Returns false if the cluster can make a change of several records. Otherwise it must refuse this request."""
        if self.has_operations():
            return False

        answer = self.ask(method, path, who, body)
        self.report.compared += 1
        if answer.status != 409 or answer.body["code"] != "upgrade-not-finalized":
            raise Failure(f"{method} {path} should wait for the upgrade, and got {answer.status} {short(answer.body)}")
        return True

    def staff_view_deadline(self, method: str, path: str, who: str | None) -> float:
        """Returns until when an unexpected answer is read again. A check that has failed already does not wait."""
        may_be_public = method == "GET" and who and HAS_STAFF_VIEW.match(path)
        return time.monotonic() + STAFF_VIEW_SECONDS if may_be_public and not self.report.failures else 0

    def compare(self, recorded: list[JsonObject], lag_seconds_max: float = 0) -> Iterator[Finding]:
        deadline = time.monotonic() + lag_seconds_max
        for request in filter(self.is_due, recorded):
            patience = self.staff_view_deadline(request["method"], request["path"], request["who"])
            found = read_until(
                lambda findings: all(map(self.report.is_excused, findings)),
                partial(replay, self, request),
                deadline if FOLLOWS_FEEDS.search(request["path"]) else patience,
            )
            yield from self.report.shorten(found)
