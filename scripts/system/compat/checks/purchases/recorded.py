"""Finds the story's purchases in a record, with the codes, cards and links that the release handed out."""

import base64
import re
from collections.abc import Callable

from harness.errors import Failure
from harness.values import JsonObject, full

from compat.checks.purchases.purchase import ENDED_REFUSALS, Date, Purchase, Ticket, seat_name
from compat.commands import bits


def newest_codes(text: str) -> dict[int, str]:
    """Returns the signed codes in a text by the bits of their ticket's id. Of several, it keeps the latest version."""
    found = []
    for code, encoded in set(re.findall(r"(RWL[12]\.([\w-]+)\.[\w-]+)", text)):
        payload = base64.urlsafe_b64decode(encoded + "==")
        ticket, version = int.from_bytes(payload[:16]), int.from_bytes(payload[45:49])
        found.append((version, ticket, code))
    return {ticket: code for _, ticket, code in sorted(found)}


class Recorded:
    """The purchases of a record. Each method names one, and the chapter of the story that has made it."""

    def __init__(self, record: JsonObject) -> None:
        self.record = record
        self.codes = newest_codes(full(record))

        by_staff = [answer for answer in record["answers"] if answer["who"] in ("owner", "director")]
        self.answers = {answer["path"]: answer["body"] for answer in by_staff}
        self.bookings = [body for path, body in self.answers.items() if re.fullmatch(r"/bookings/[^/?]+", path)]

    def season(self) -> Purchase:
        """`season_with_renewals`: an account's two seats on three dates. Seat 1/3 is refunded on the second."""
        answers = [answer for answer in self.record["answers"] if answer["who"] == "subscriber"]
        (ticket,) = [answer["body"] for answer in answers if answer["path"].endswith("/season")]
        purchase = self.purchase(self.booking(ticket["bookingId"]), customer="subscriber")

        purchase.cards = [card["code"] for card in ticket["cards"]]
        seats = [seat_name(card["seat"]) for card in ticket["cards"]]
        for held in purchase.tickets:
            held.card = seats.index(held.seat)
        return purchase

    def paid_renewal(self) -> Purchase:
        """`season_with_renewals`: one seat on three dates, paid in cash."""
        purchase = self.purchase(self.find("Cycle", lambda it: is_lead(it) and "receipts" in it))
        for ticket in purchase.tickets:
            ticket.card = 0
        return purchase

    def open_renewal(self) -> Purchase:
        """`season_with_renewals`: an offer of seat 1/2. It has one booking so far."""
        return self.purchase(self.answers[self.record["known"]["renewal"]["booking"]])

    def two_dates(self) -> Purchase:
        """`several_dates_and_moves`: an account's seat on two dates."""
        return self.purchase(self.answers[self.record["known"]["combined"][0]], customer="subscriber")

    def two_dates_with_move(self) -> Purchase:
        """`several_dates_and_moves`: two seats on two dates. The second was moved to a third, and half refunded."""
        lead = self.find("Trilogy", lambda it: is_lead(it) and len(it["seats"]) == 2)
        return self.purchase(lead, customer="subscriber")

    def two_dates_at_desk(self) -> Purchase:
        """`several_dates_and_moves`: a seat on two dates, paid in cash by a buyer without a name or an address."""
        return self.printed(self.find("Trilogy", lambda it: is_lead(it) and it.get("atDesk")))

    def partly_moved(self) -> Purchase:
        """`run_of_dates`: one of two seats was moved to a cheaper date, without its payment."""
        first = self.find("Comedy", lambda it: "movedTo" in it and it["status"] == "CONFIRMED")
        return self.printed(first, customer="patron")

    def exchanged(self) -> Purchase:
        """`taxes_rounding_and_refunds`: two seats, of which one was exchanged and so has the third place."""
        booking = self.find("Pantomime", lambda it: any(seat["place"] == 2 for seat in it["seats"]))
        return self.printed(booking, customer="patron")

    def sent(self) -> Purchase:
        """`sent_tickets_and_visits`: six seats. Two are with friends, one was taken back, and two are used."""
        return self.printed(self.find("Musical", lambda _: True), customer="patron")

    def guest(self) -> Purchase:
        """`buyer_rules`: a guest's two seats."""
        address = self.record["known"]["limited"]["addresses"][1]
        purchase = self.printed(self.find("Monologue", lambda it: address_of(it) == address))
        purchase.links[0] = self.record["callers"]["visitor"]["secret"]
        return purchase

    def imported(self) -> Purchase:
        """`imported_orders`: the seat that is left of the second order, with the other system's barcode."""
        purchase = self.purchase(self.find("Operetta", lambda it: it["oldOrderNumber"] == "A-101"))
        table = self.record["known"]["orderImport"]["request"]["orderList"]
        purchase.ticket(0, "2/3").code = re.findall(r"^A-101,Stalls,2,3,[^,]+,(\d+),", table, re.M)[0]
        return purchase

    def of_own_shop(self) -> Purchase:
        """`own_shop`: one seat, paid at the shop's own provider."""
        return self.printed(self.find("Revue", lambda it: it.get("reference") == "order-1"), customer="ownShop")

    def charged_back(self) -> Purchase:
        """`refunds_and_chargebacks`: one seat, whose whole price the bank has taken back."""
        booking = self.find("Gala", lambda it: any("reversedAt" not in part for part in it.get("chargebacks", [])))
        purchase = self.printed(booking, customer="ben")
        purchase.staff, purchase.is_void = "owner", True
        return purchase

    def paid_minor(self, purchase: Purchase, date: int = 0) -> int:
        """Returns the price of a date at its sale. The story draws most prices at random."""
        return int(self.booking(purchase.dates[date].booking)["paidMinor"])

    def ticket_link(self) -> str:
        """Returns the path at which a friend without an account sees their ticket of `sent`."""
        links = [answer for answer in self.record["answers"] if answer["path"].startswith("/ticket-links/")]
        (path,) = [link["path"] for link in links if link["body"]["tickets"]]
        return str(path)

    def booking(self, identifier: str) -> JsonObject:
        return dict(self.answers[f"/bookings/{identifier}"])

    def find(self, kind: str, is_wanted: Callable[[JsonObject], object]) -> JsonObject:
        """Returns the one booking that is wanted, among those of the events whose name ends in `kind`."""
        of_kind = [it for it in self.bookings if self.answers[f"/events/{it['eventId']}"]["name"].endswith(kind)]
        found = [booking for booking in of_kind if is_wanted(booking)]
        if len(found) != 1:
            raise Failure(f"the record has {len(found)} matching bookings of a {kind} instead of one")
        return dict(found[0])

    def printed(self, first: JsonObject, customer: str | None = None) -> Purchase:
        """Like `purchase`, for one whose codes must all be in the record."""
        purchase = self.purchase(first, customer)
        if not all(ticket.code for ticket in purchase.tickets):
            raise Failure(f"the record lacks a code of {first['bookingId']}")
        return purchase

    def purchase(self, first: JsonObject, customer: str | None = None) -> Purchase:
        """Returns the bookings that were paid together with `first`, followed by those to which they were moved."""
        shares = first.get("combined", {}).get("shares", [first])
        paid = [self.booking(share["bookingId"]) for share in shares]
        moved = [self.booking(move["bookingId"]) for booking in paid for move in booking.get("movedTo", [])]

        dates, tickets = [], []
        for date, booking in enumerate(paid + moved):
            dates.append(Date(booking["eventId"], booking["bookingId"]))
            for ticket in filter(is_unused, booking.get("tickets", [])):
                code = self.codes.get(bits(ticket["ticketId"]))
                is_with_friend = ticket["status"] == "TRANSFERRED"
                tickets.append(Ticket(date, seat_name(ticket["seat"]), code, is_with_friend=is_with_friend))

        purchase = Purchase(dates, tickets, "director", customer, address_of(first), charge=first.get("paymentId"))
        purchase.ended_codes = [(at, code) for at, date in enumerate(dates) for code in self.ended_codes(date.event)]
        return purchase

    def ended_codes(self, event: str) -> list[str]:
        """Returns the codes that the release has ended for an event. No later operation may revive one."""
        scans = [it["request"] for it in self.record["refusals"] if it["body"]["code"] in ENDED_REFUSALS]
        return [scan["code"] for scan in scans if scan.get("eventId") == event]


def is_lead(booking: JsonObject) -> bool:
    return bool(booking.get("combined", {}).get("leadBookingId") == booking["bookingId"])


def is_unused(ticket: JsonObject) -> bool:
    return ticket["status"] != "REDEEMED" and "leftAt" not in ticket


def address_of(booking: JsonObject) -> str | None:
    address: str | None = booking.get("buyer", {}).get("email")
    return address
