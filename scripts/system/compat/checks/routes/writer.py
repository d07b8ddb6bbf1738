"""A client that sends writes, checks their effects, and notes which routes it has checked."""

import traceback
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from harness.api import Answer, at
from harness.timing import read_until, wait_for
from harness.values import Json, JsonObject, full, short

from compat.checks.routes.patterns import matches
from compat.checks.session import Session
from compat.checks.steps import reporting
from compat.story import organisations, venues
from compat.story.client import Story

T = TypeVar("T")


class Writer(Story):
    """Works with the record's organisation, hall and accounts. Creates them if the record names none."""

    def __init__(self, session: Session, seed: str) -> None:
        super().__init__(session.playground, seed)
        self.session = session
        self.callers, self.bearers, self.known = dict(session.callers), session.bearers, dict(session.known)
        self.checked: list[tuple[str, str, int]] = []
        self.where = ""
        if "hall" not in self.known:
            for who in ["owner", "anna", "ben"]:
                self.register(who)
            self["organisation"] = organisations.create_organisation(self, "owner")
            plan = venues.hall_plan(self) | {"organisationId": self["organisation"]}
            venues.venue(self, "hall", "owner", venues.CITIES[0], ["Stalls", "Balcony", "Floor"], **plan)

    def run(self, name: str, steps: Iterable[Callable[["Writer"], None]]) -> None:
        for step in steps:
            with reporting(name, step.__name__, self.session.report) as self.where:
                step(self)

    def release_has(self, method: str, route: str) -> bool:
        """No program that was written against a release sends requests to a later route."""
        return method.lower() in self.session.record["openapi"]["paths"].get(route, {})

    def write(
        self, method: str, path: str, who: str | None = "owner", body: Json = None, headers: JsonObject | None = None
    ) -> "Write":
        """Sends a request that must be accepted. Its route counts as checked once its effect is."""
        return Write(self, method, path, who, self.accepted(method, path, who, body, headers))

    def expect(self, what: str, value: Json, pattern: Json) -> None:
        report = self.session.report
        report.compared += 1
        if not matches(value, pattern):
            if isinstance(value, dict) and isinstance(pattern, dict) and not report.full_values:
                value = {name: value.get(name) for name in pattern}
            # Predicates can't be printed, so the finding names the line that has the pattern.
            line = next(it for it in reversed(traceback.extract_stack()) if it.filename != __file__)
            shown, place = (full if report.full_values else short)(value), f"{Path(line.filename).name}:{line.lineno}"
            report.add(self.where, f"{what} is {shown}, which is not what {place} expects")

    def desk_sale(self, event: str, who: str = "owner") -> Json:
        held = self.post(f"/events/{event}/bookings", who, {"seatIds": self.free_seats(event, 2)})
        paid = {"tender": "card", "amount": held["totalAmount"], "reference": "terminal 1"}
        return self.post(at(held, "/confirm-direct"), who, paid)


@dataclass(frozen=True)
class Write:
    """An accepted request. Each method checks its effect in another way."""

    writer: Writer
    method: str
    path: str
    who: str | None
    answer: Answer

    def gives(self, pattern: Json) -> Json:
        """Checks the answer, and returns it."""
        return self.expect("the answer", self.answer.body, pattern)

    def then(self, path: str, pattern: Json, who: str | None = None) -> Json:
        """Checks a GET, or its status if it is refused. `path` may name fields of the answer, which is returned."""
        path = path.format_map(self.answer.body or {})

        def read() -> Json:
            answer = self.writer.ask("GET", path, who or self.who)
            return answer.body if answer.status < 300 else answer.status

        deadline = self.writer.session.staff_view_deadline("GET", path, who or self.who)
        return self.expect(f"GET {path}", read_until(lambda value: matches(value, pattern), read, deadline), pattern)

    def causes(self, what: str, find: Callable[[], T | None]) -> T:
        """Waits for an effect that follows the answer, and returns what `find` found."""
        found = wait_for(f"{what} after {self.method} {self.path}", find)
        self.expect(what, found, bool)
        return found

    def expect(self, what: str, value: Json, pattern: Json) -> Json:
        self.writer.expect(f"after {self.method} {self.path}, {what}", value, pattern)
        self.writer.checked.append((self.method, self.path, self.answer.status))
        return self.answer.body
