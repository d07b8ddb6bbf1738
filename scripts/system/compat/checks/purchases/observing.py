"""Compares what a buyer is owed with the door, their links, the money and their emails."""

import json
import time

from harness.errors import Failure
from harness.timing import TIMEOUT, read_until, wait_for
from harness.values import Json, JsonObject

from compat.checks.purchases.purchase import ENDED_REFUSALS, SEASON_DATES, Purchase, seat_name
from compat.checks.session import Session
from compat.compare import expect

REFUSED = "refused"


class Observer:
    """Each method raises a `Failure` for the first thing that is wrong."""

    def __init__(self, session: Session, purchase: Purchase) -> None:
        self.session = session
        self.purchase = purchase
        # Findings name it.
        self.last_operation = "the upgrade"

    def require(self, what: str, found: Json, wanted: Json) -> None:
        self.session.report.compared += 1
        for finding in expect(what, found, wanted):
            raise Failure(f"after {self.last_operation}, {finding}")

    def by_link(self, token: str) -> str:
        """Returns the name of a caller who has an order token."""
        self.session.bearers["a link"] = token
        return "a link"

    def staff_views(self) -> list[JsonObject]:
        return [self.session.get(date.path, self.purchase.staff) for date in self.purchase.dates]

    def scan(self, date: int, code: str) -> str:
        """Returns the seat to which a code or card admits, and undoes the admission."""
        scan = {"code": code, "eventId": self.purchase.dates[date].event, "door": "Foyer"}
        answer = self.session.ask("POST", "/tickets/redeem", self.purchase.staff, scan)
        if answer.status != 200:
            return REFUSED if answer.body["code"] in ENDED_REFUSALS else str(answer.body["code"])

        self.session.post(f"/tickets/{answer.body['ticketId']}/unredeem", self.purchase.staff)
        return seat_name(answer.body["seat"])

    def check_door(self, only_date: int | None = None) -> None:
        """Shows all codes and cards that anybody has ever had."""
        for date in range(len(self.purchase.dates)) if only_date is None else [only_date]:
            self.check_codes(date)
            self.check_cards(date)

    def check_codes(self, date: int) -> None:
        for ticket in self.purchase.tickets:
            if ticket.date == date and ticket.code:
                wanted = REFUSED if self.purchase.is_void else ticket.seat
                self.require(f"the scan of seat {ticket.seat} on date {date}", self.scan(date, ticket.code), wanted)

        for own_date, code in self.purchase.ended_codes:
            if own_date == date:
                self.require(f"the scan of an ended code on date {date}", self.scan(date, code), REFUSED)

    def check_cards(self, date: int) -> None:
        valid = [] if self.purchase.is_void else self.purchase.own_tickets()
        seats = {ticket.card: ticket.seat for ticket in valid if ticket.date == date}
        for card, code in enumerate(self.purchase.cards):
            wanted = seats.get(card, REFUSED)
            self.require(f"the scan of card {card} on date {date}", self.scan_card(date, code), wanted)

        for code in self.purchase.ended_cards:
            self.require(f"the scan of an ended card on date {date}", self.scan_card(date, code), REFUSED)

    def scan_card(self, date: int, code: str) -> str:
        """A date outside the season need not know a card that does not admit there."""
        result = self.scan(date, code)
        return REFUSED if date >= SEASON_DATES and result == "ticket-not-found" else result

    def check_links(self) -> None:
        for links, kind, status in [
            (self.purchase.links.items(), "a", 200),
            (self.purchase.ended_links, "an ended", 401),
        ]:
            for date, token in links:
                answer = self.session.ask("GET", self.purchase.dates[date].path, self.by_link(token))
                self.require(f"the status of {kind} link to date {date}", answer.status, status)

    def refunded_by_provider(self) -> int:
        """Reads the ledger of the playground's payment provider."""
        ledger = (self.session.playground.folder / "sandbox-ledger.jsonl").read_text()
        # The last line may be unfinished.
        entries = map(json.loads, ledger.split("\n")[:-1])
        return sum(it["amount"] for it in entries if it["op"] == "refund" and it["intent"] == self.purchase.charge)

    def owed_refunds(self) -> list[tuple[str, JsonObject]]:
        """Returns each refund with its path."""
        return [
            (f"/bookings/{booking['bookingId']}/refunds/{refund['number']}", refund)
            for booking in self.staff_views()
            for refund in booking.get("refunds", [])
            if refund["status"] == "OWED"
        ]

    def check_returned(self, amount: int) -> None:
        """Checks the sum of all refunds that have reached the buyer, and that no more is owed."""

        def read() -> list[int]:
            # In this order, no refund can be paid unnoticed between the two readings.
            owed = sum(refund["amountMinor"] for _, refund in self.owed_refunds())
            return [self.refunded_by_provider() + self.purchase.paid_out, owed]

        found = read_until(lambda it: it[1] == 0, read, time.monotonic() + TIMEOUT)
        self.require("the money returned and still owed", found, [amount, 0])

    def wait_for_feed_emails(self) -> None:
        """Waits until the emails about all changes so far are sent, apart from those that a request sends itself."""

        def has_caught_up() -> bool:
            consumers = self.session.playground.rowctl("feed", "consumers")
            return all(consumer["lag"] == 0 for consumer in consumers if consumer["name"] == "letters")

        wait_for("the emails of the change feed", has_caught_up)
