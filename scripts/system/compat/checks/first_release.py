"""Checks a build against the data directory and the OpenAPI document of 8b5baa8.

8b5baa8 wrote the data, but its answers were not recorded. `expected.json.xz` and the counts below were read with a
development build that followed ea85dc10. They show that later builds read the data as that build did, not that
8b5baa8 answered the same. Only the sandbox's payment ledger is independent of that build: 8b5baa8 wrote it.

The expected values leave out what changes with time: the status and availability of events, and unpaid bookings.

    answers   requests as in `answers.py`: every event that was created singly and every 20th of a bulk import of 3,421,
              and all paid bookings with their tickets and the money, admissions, refunds and terms of their events
    listed    the entries of all events in `GET /events`, by id

Entries in `listed` expire as their events are archived, from January 2027 to February 2028. `answers` never expire.
"""

import contextlib
import datetime
import json
import time
from collections import Counter
from collections.abc import Collection, Iterator
from pathlib import Path

from harness.api import at
from harness.errors import Failure
from harness.playground import Playground
from harness.ports import reserve
from harness.programs import Programs
from harness.timing import DAY, MARGIN, rfc3339
from harness.values import Json

from compat import openapi, records
from compat.api_server import api_server, other_server
from compat.checks.reads import all_organisations, answers_are_the_same
from compat.checks.routes import changing_routes_accept_old_requests
from compat.checks.session import Session
from compat.checks.steps import Step, replicas_agree, run_steps, upgrade_is_finalised
from compat.compare import ABSENT, Finding, differences, expect
from compat.report import Report

NAME = "8b5baa8"
PARTS = ["data", "routes"]
TOTALS = {"events": 3491, "seats_sold": 11}
BOOKINGS_BY_STATUS = {"CONFIRMED": 9, "REFUNDED": 1}
TICKETS_BY_STATUS = {"VALID": 8, "REDEEMED": 2, "TRANSFERRED": 1}
# Events are archived this long after their date, and then leave all lists and the totals of `rowctl verify`.
LISTED_SECONDS = 30 * DAY


@contextlib.contextmanager
def running_without_webhooks(playground: Playground) -> Iterator[None]:
    """Starts the nodes, and an API server that has no webhook key and so sends no webhook messages.

    The data has a webhook for a fixed loopback port. A playground's own API server would call whatever listens there.
    """
    with playground.running("--apis", 0), api_server(playground, "api", {}):
        yield


def listed_until(event: Json) -> float:
    return datetime.datetime.fromisoformat(event["date"]).timestamp() + LISTED_SECONDS - MARGIN


def totals_are_the_same(session: Session) -> Iterator[Finding]:
    if session.is_due({"until": min(map(listed_until, session.record["listed"].values()))}):
        shards = session.playground.rowctl("verify")["shards"]
        yield from expect("the total", {name: sum(shard[name] for shard in shards) for name in TOTALS}, TOTALS)
    bookings = [session.get(path, "admin") for path in session.known["bookings"]]
    tickets = [ticket for booking in bookings for ticket in booking.get("tickets", [])]
    yield from expect("the count of bookings", Counter(it["status"] for it in bookings), BOOKINGS_BY_STATUS)
    yield from expect("the count of tickets", Counter(it["status"] for it in tickets), TICKETS_BY_STATUS)


def listed_events(session: Session) -> Iterator[Json]:
    page = session.get("/events?limit=100", "admin")
    yield from page["events"]
    while cursor := page["pagination"].get("nextCursor"):
        page = session.get(f"/events?limit=100&cursor={cursor}", "admin")
        yield from page["events"]


def events_are_listed(session: Session) -> Iterator[Finding]:
    listed = {event["id"]: event for event in listed_events(session)}
    found: list[Finding] = []
    for event, old in session.record["listed"].items():
        if session.is_due({"until": listed_until(old)}):
            found += differences(old, listed.get(event, ABSENT), f"GET /events by admin: {event}")
    yield from session.report.shorten(found)


def payments_match_the_ledger(session: Session) -> Iterator[Finding]:
    lines = [json.loads(line) for line in session.record["ledger"].splitlines()]
    succeeded = {line["intent"] for line in lines if line["op"] == "succeed"}
    for line in lines:
        if line["op"] == "create" and line["intent"] in succeeded:
            booking = session.get(f"/bookings/{line['booking']}", "admin")
            # The ledger has minor units, and all its currencies have two decimals.
            found = [booking["paymentId"], round(booking["paidAmount"] * 100), booking["currency"]]
            wanted = [line["intent"], line["amount"], line["currency"]]
            yield from expect(f"the payment of {line['booking']}", found, wanted)


def no_route_is_gone(session: Session) -> Iterator[Finding]:
    """Newly required fields are checked against ea85dc10 only, which wins where the two releases differ."""
    yield from openapi.removals(session.record["openapi"], session.get("/openapi.json"))


def sell_and_admit(session: Session, event: str) -> Iterator[Finding]:
    held = session.post("/bookings", "buyer", {"eventId": event, "bestAvailable": {"quantity": 2}})
    session.pay(held, "buyer")
    sale = session.get(at(held), "buyer")
    yield from expect("a new sale", [sale["status"], len(sale["tickets"])], ["CONFIRMED", 2])
    scan = {"code": sale["tickets"][0]["code"], "door": "West"}
    statuses = [session.ask("POST", "/tickets/redeem", "admin", scan).status for _ in range(2)]
    yield from expect("scanning a new ticket twice", statuses, [200, 409])


def new_sales_work(session: Session) -> Iterator[Finding]:
    """Sells on the last stored event until its date, and always on a new event in its venue."""
    old = session.get(f"/events/{session.known['lastEvent']}", "admin")
    if session.is_due({"until": datetime.datetime.fromisoformat(old["date"]).timestamp() - MARGIN}):
        yield from sell_and_admit(session, old["id"])
    new = {name: old[name] for name in ["name", "description", "category", "currency", "prices", "organisationId"]}
    new |= {
        "venueId": old["venue"]["id"],
        "date": rfc3339(time.time() + 30 * DAY),
        "saleStartDate": rfc3339(time.time() - DAY),
    }
    event = session.post("/events", "admin", new)["id"]
    session.post(f"/events/{event}/publish", "admin")
    yield from sell_and_admit(session, event)


def remove_webhooks(session: Session) -> None:
    for organisation in all_organisations(session):
        base = f"/organisations/{organisation['id']}/webhooks"
        for webhook in session.get(base, "admin")["webhooks"]:
            session.delete(f"{base}/{webhook['id']}", "admin")
        if session.get(base, "admin")["webhooks"]:
            raise Failure(f"{base} is not empty")


def routes_accept_old_requests(session: Session) -> Iterator[Finding]:
    """Uses a second API server, which gets the webhook key only once the stored webhooks are gone."""
    remove_webhooks(session)
    folder = session.playground.folder
    flags = {
        "webhook-key": folder / "secrets/webhook.key",
        "webhook-anywhere": True,
        "mail-dir": folder / "mail",
        "pictures": folder / "pictures",
    }
    with other_server(session, flags, name="full-api"):
        yield from changing_routes_accept_old_requests(session)


STEPS: list[Step] = [
    replicas_agree,
    totals_are_the_same,
    answers_are_the_same,
    events_are_listed,
    payments_match_the_ledger,
    no_route_is_gone,
    upgrade_is_finalised,
    totals_are_the_same,
    answers_are_the_same,
    new_sales_work,
]


def check(programs: Programs, source: Path, scratch: Path, parts: Collection[str], report: Report) -> None:
    if "data" not in parts and "routes" not in parts:
        return
    data = records.unpack(source / "data.tar.xz", scratch / "data")
    record = records.read_json(source / "expected.json.xz") | {
        "openapi": records.read_json(source / "openapi.json.xz"),
        "ledger": (data / "sandbox-ledger.jsonl").read_text(),
    }
    with reserve() as ports:
        playground = Playground(programs, ports, data)
        playground.adopt_ports()
        steps = STEPS if "data" in parts else [replicas_agree, upgrade_is_finalised]
        steps = [*steps, *([routes_accept_old_requests] if "routes" in parts else []), replicas_agree]
        run_steps("data", running_without_webhooks(playground), steps, Session(playground, record, report))
